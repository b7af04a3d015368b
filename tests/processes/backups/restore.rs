//! Backing up a running node, and restoring a new cluster from it.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;

use roost_launcher::Process;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::engine::{Change, Engine as _};
use roost_storage::fs::real::RealDisk;
use roost_storage::store::{Store, StoreOptions};
use tempfile::TempDir;

use super::{names, read, restore, timestamp_after};
use crate::cli::search::search_texts;
use crate::harness::eventually;
use crate::node::{Node, send};
use crate::programs::{failure, roost_in, run, stdout};

/// The one file of a folder.
fn only_file(folder: &TempDir) -> PathBuf {
    let mut files = fs::read_dir(folder.path()).unwrap();
    let file = files.next().expect("there is a file").unwrap().path();
    assert!(files.next().is_none());
    file
}

#[test]
fn all_that_was_acknowledged_before_a_backup_is_in_the_new_cluster() {
    let node = Node::start();
    let backups = TempDir::new().unwrap();
    let folder = backups.path().to_str().unwrap();
    for text in ["one", "two", "three"] {
        send(&node, text);
    }
    node.lines(&["webhook", "set", "shop", "http://127.0.0.1:9/"]);
    node.lines(&["backup", folder]);
    send(&node, "after it");
    assert_eq!(read(&node).len(), 4);

    let file = only_file(&backups);
    let path = file.to_str().unwrap();
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o077, 0, "others read it");
    assert!(node.lines(&["backup", "verify", path])[0].contains("is intact"));
    let taken = node.failure(&["restore", path]);
    assert!(taken.contains("empty directory"), "{taken}");

    let new = TempDir::new().unwrap();
    let output = stdout(new.path(), &["restore", path]);
    assert!(output.contains("3 messages"), "{output}");
    let restored = Node::start_in(new);
    let messages = read(&restored);
    assert_eq!(messages.len(), 3, "{messages:?}");
    send(&restored, "goes on");
    assert_eq!(read(&restored).len(), 4);
    let hooks = restored.lines(&["webhook", "status"]).join("\n");
    assert!(hooks.contains("restored from a backup"), "{hooks}");
    restored.lines(&["check"]);
}

#[test]
fn a_restore_reaches_any_saved_point_in_time() {
    let node = Node::start();
    let backups = TempDir::new().unwrap();
    let folder = backups.path().to_str().unwrap();
    let save = || node.lines(&["backup", folder, "--since-last"]).join("");
    send(&node, "one");
    assert!(save().contains(".backup ("), "there is nothing that it could follow");
    send(&node, "two");
    let between = timestamp_after(&names(backups.path())[0]);
    send(&node, "three");
    assert!(save().contains(".log ("));
    send(&node, "four");
    let last = save();
    let last = last.split(" (").next().unwrap();
    assert!(node.lines(&["backup", "verify", last])[0].contains("is intact"));

    for (arguments, expected) in [(&["--until", &*between][..], 2), (&[], 4)] {
        let new = TempDir::new().unwrap();
        stdout(new.path(), &[&["restore", folder], arguments].concat());
        let restored = Node::start_in(new);
        assert_eq!(read(&restored).len(), expected, "{arguments:?}");
        send(&restored, "goes on");
        assert_eq!(read(&restored).len(), expected + 1);
        restored.lines(&["check"]);
    }

    let names = names(backups.path());
    fs::remove_file(backups.path().join(&names[1])).unwrap();
    let new = TempDir::new().unwrap();
    let why = failure(&run(new.path(), &["restore", folder]));
    assert!(why.contains("follows entry"), "{why}");
    assert!(node.failure(&["backup", "verify", last]).contains("follows entry"));
    assert_eq!(fs::read_dir(new.path()).unwrap().count(), 0, "nothing was written");
}

/// Asserts that `verify` and `restore` both reject the backup with `reason`, and leave nothing behind.
fn assert_refused(what: &Path, reason: &str) {
    for command in [&["backup", "verify"][..], &["restore"]] {
        let folder = TempDir::new().unwrap();
        let mut roost = roost_in(folder.path());
        let why =
            failure(&roost.args(command).arg(what).env("TMPDIR", folder.path()).output().unwrap());
        assert!(why.contains(reason), "{command:?}: {why}");
        assert_eq!(names(folder.path()), [""; 0], "{command:?}");
    }
}

#[test]
fn files_of_two_histories_are_never_spliced() {
    let save = |node: &Node, to: &TempDir| {
        // File names have one-second resolution, and this test relies on their order.
        let second = || std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
        let began = second();
        eventually("the next second", || second() > began);
        node.lines(&["backup", to.path().to_str().unwrap(), "--since-last"]).join("")
    };
    let [shared, apart] = [(); 2].map(|()| TempDir::new().unwrap());
    let original = Node::start();
    send(&original, "original");
    save(&original, &shared);
    let full = only_file(&shared);

    // Both use the same terms and indexes from here on.
    let (abandoned, current) = (restore(&full), restore(&full));
    send(&abandoned, "abandoned");
    assert!(save(&abandoned, &shared).contains(".backup ("), "it has a chain of its own");
    assert!(save(&current, &shared).contains(".backup ("));
    (0..5).for_each(|n| send(&current, &format!("current {n}")));
    assert!(save(&current, &shared).contains(".log ("));
    assert_eq!(read(&restore(shared.path())).len(), 6);

    // Without a cluster ID in the file names, the contents identify the cluster.
    let files = names(shared.path());
    for (file, name) in
        [(1, "roost-2026-01-01T000000Z.backup"), (3, "roost-2026-01-02T000000Z.log")]
    {
        fs::copy(shared.path().join(&files[file]), apart.path().join(name)).unwrap();
    }
    assert_refused(apart.path(), "another history");
}

#[test]
fn a_damaged_backup_is_refused_before_anything_is_written() {
    let node = Node::start();
    send(&node, "hi");
    let backups = TempDir::new().unwrap();
    node.lines(&["backup", backups.path().to_str().unwrap()]);
    let file = only_file(&backups);
    let intact = fs::read(&file).unwrap();
    let mut changed = intact.clone();
    changed[intact.len() / 2] ^= 1;
    for broken in [&intact[..intact.len() - 1], &intact[..10], &changed[..], &b"no backup"[..]] {
        fs::write(&file, broken).unwrap();
        assert_refused(&file, "can't be restored");
    }

    // Its checksums are right, but it was written from a store that had lost a record.
    let folder = TempDir::new().unwrap();
    let (disk, engine) =
        (RealDisk::open(folder.path().to_owned()).unwrap(), Arc::new(MemoryEngine::new()));
    let store =
        Store::open(Arc::new(disk), Path::new("state"), engine.clone(), StoreOptions::default())
            .unwrap();
    let incoming = store.incoming_snapshot_path();
    fs::write(folder.path().join(&incoming), intact).unwrap();
    store.import_snapshot(&incoming).unwrap();
    let (key, _) = engine.scan(&[], &[0xff; 3], 2).unwrap().pop().unwrap();
    engine.write(vec![Change::Delete(key)]).unwrap();
    fs::copy(folder.path().join(store.export_snapshot().unwrap().path), &file).unwrap();
    assert_refused(&file, "can't be restored");
}

/// Whether any file under this path contains the text.
fn has_text(path: &Path, text: &str) -> bool {
    let mut below = fs::read_dir(path).into_iter().flatten().flatten();
    fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text))
        || below.any(|entry| has_text(&entry.path(), text))
}

#[test]
fn an_encrypted_backup_writes_no_plaintext_and_needs_only_its_key() {
    let (node, location) = (Node::start(), TempDir::new().unwrap());
    let secret = "a private sentence";
    // An incremental backup in an encrypted chain is encrypted even without the flag.
    for flags in
        [&["--encrypt", "--with-keys"][..], &["--encrypt", "--since-last"], &["--since-last"]]
    {
        super::bucket::fill(&node, 10, secret);
        let mut command = roost_in(node.folder.path());
        command.arg("backup").args(flags).arg(location.path());
        let mut backup =
            Process::start(command.env("TMPDIR", location.path()).stdout(Stdio::null())).unwrap();
        while backup.try_wait().unwrap().is_none() {
            assert!(
                !has_text(location.path(), secret) && !has_text(location.path(), "PRIVATE KEY")
            );
        }
        assert!(backup.await_exit().success());
    }
    assert_eq!(names(location.path()).len(), 4);
    let verified = node.lines(&["backup", "verify", location.path().to_str().unwrap()]);
    assert!(verified[0].contains("2 log parts"), "{verified:?}");

    let files = names(location.path());
    assert!(files.iter().any(|name| name.ends_with(".keys.sealed")), "{files:?}");
    let full = files.iter().find(|name| name.ends_with(".backup.sealed")).unwrap();
    let path = location.path().join(full);
    let path = path.to_str().unwrap();
    node.lines(&["backup", "verify", path]);

    let keys = node.folder.path().join("roost-data/keys");
    let key = keys.join("backup.key");
    let new = TempDir::new().unwrap();
    let without = failure(&run(new.path(), &["restore", path]));
    assert!(without.contains("backup.key can't be read"), "{without}");
    let other = new.path().join("other.key");
    fs::write(&other, "0".repeat(64)).unwrap();
    let wrong = ["restore", path, "--backup-key", other.to_str().unwrap()];
    let wrong = failure(&run(new.path(), &wrong));
    assert!(wrong.contains("wrong key"), "{wrong}");
    fs::remove_file(other).unwrap();
    assert_eq!(names(new.path()), [""; 0], "nothing was written");

    stdout(new.path(), &["restore", path, "--backup-key", key.to_str().unwrap(), "--with-keys"]);
    let authority = |keys: &Path| fs::read(keys.join("ca.crt")).unwrap();
    assert_eq!(authority(&new.path().join("roost-data/keys")), authority(&keys));
    assert_eq!(read(&Node::start_in(new)).len(), 10);
}

#[test]
fn empty_incrementals_continue_a_chain_and_an_unreadable_one_ends_it() {
    let (node, location) = (Node::start(), TempDir::new().unwrap());
    let folder = location.path().to_str().unwrap();
    let save = || node.lines(&["backup", folder, "--since-last"]).join("");
    send(&node, "one");
    save();
    send(&node, "two");
    let parts = [(); 3].map(|()| save());
    let verified = node.lines(&["backup", "verify", folder]);
    assert!(verified[0].contains("3 log parts"), "{verified:?}");

    fs::write(parts[2].split(" (").next().unwrap(), "").unwrap();
    assert!(save().contains(".backup ("));
    assert_eq!(read(&restore(location.path())).len(), 2);
}

#[test]
fn a_restored_cluster_finds_its_own_messages_even_with_the_lost_clusters_index() {
    let (node, backups) = (Node::start(), TempDir::new().unwrap());
    node.lines(&["search", "enable", "--wait"]);
    send(&node, "word saved");
    node.lines(&["backup", backups.path().to_str().unwrap()]);
    send(&node, "word lost");
    let (lost, new) = (node.stop(), TempDir::new().unwrap());
    stdout(new.path(), &["restore", only_file(&backups).to_str().unwrap()]);
    let index = |folder: &TempDir| folder.path().join("roost-data").join(roost_search::FOLDER);
    assert!(!index(&new).exists());

    let node = Node::start_in(new);
    // It gets the lost message's sequence.
    send(&node, "word new");
    assert_eq!(search_texts(&node, &["word"]), ["word new", "word saved"]);

    let new = node.stop();
    fs::remove_dir_all(index(&new)).unwrap();
    fs::rename(index(&lost), index(&new)).unwrap();
    let node = Node::start_in(new);
    assert_eq!(search_texts(&node, &["word"]), ["word new", "word saved"]);
    assert!(!roost_search::stored_terms(&index(&node.stop())).unwrap().contains("lost"));
}
