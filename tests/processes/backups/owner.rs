//! Tests that files keep the service user as their owner when root runs commands on that user's folders.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::{invite, read};
use crate::node::{Node, send};
use crate::programs::stdout;

const SERVICE_UID: u32 = 65_534;

/// A folder of root's, with an empty data folder of the service user in it.
fn machine() -> TempDir {
    let folder = TempDir::new().unwrap();
    let data = folder.path().join("roost-data");
    fs::create_dir(&data).unwrap();
    chown(data, Some(SERVICE_UID), Some(SERVICE_UID)).unwrap();
    folder
}

/// The paths under `path` that the service user does not own.
fn wrongly_owned(path: &Path) -> Vec<PathBuf> {
    let is_foreign =
        path.metadata().is_ok_and(|it| (it.uid(), it.gid()) != (SERVICE_UID, SERVICE_UID));
    let below =
        fs::read_dir(path).into_iter().flatten().flat_map(|it| wrongly_owned(&it.unwrap().path()));
    below.chain(is_foreign.then(|| path.to_owned())).collect()
}

#[test]
#[ignore = "needs root"]
fn root_leaves_only_files_of_the_folders_owner() {
    let (node, backups) = (Node::start_in(machine()), TempDir::new().unwrap());
    let location = backups.path().join("new");
    send(&node, "one");
    let invitation = invite(&node);
    node.lines(&["backup", location.to_str().unwrap(), "--encrypt", "--with-keys"]);
    node.lines(&["keys", "init", "--nodes", "7=127.0.0.1:1"]);
    let joined = machine();
    stdout(joined.path(), &["join", &invitation, "--no-start"]);
    let first = node.stop();
    stdout(first.path(), &["check", "--stopped"]);
    assert_eq!(
        wrongly_owned(&location),
        Vec::<std::path::PathBuf>::new(),
        "the schedule can prune it"
    );

    // Only root can read these, and a file names the data folder.
    let (new, key) = (machine(), backups.path().join("key"));
    fs::copy(first.path().join("roost-data/keys/backup.key"), &key).unwrap();
    let settings = backups.path().join("roost.toml");
    fs::write(&settings, format!("data = {:?}", new.path().join("roost-data"))).unwrap();
    let restore =
        ["restore", "new", "--backup-key", "key", "--with-keys", "--config", "roost.toml"];
    stdout(backups.path(), &restore);
    for machine in [&first, &joined, &new] {
        assert_eq!(
            wrongly_owned(&machine.path().join("roost-data")),
            Vec::<std::path::PathBuf>::new()
        );
    }
    assert_eq!(read(&Node::start_in(new)).len(), 1);
}
