//! Uploaded files in backups, and deleted ones that wait for a backup.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use futures_util::FutureExt as _;
use reqwest::Method;
use roost_backups::{Completion, Fetched, Location, Name, Scratch, Source, Unsaved};
use roost_launcher::within;
use serde_json::{Value, json};

use super::{names, restore_in_place, timestamp_after};
use crate::files::{
    MIB, await_on_disk, content, download, file_id, header, nested_files, parts, recall, request,
    send_file, start,
};
use crate::harness::{Cluster, DEADLINE, eventually, output_text, roost, within_deadline};
use crate::programs::{failure, node_command, run, run_ok, stdout};

fn offline(cluster: &Cluster, words: &str, saved: &Path) -> Command {
    let mut command = roost();
    command.args(words.split(' ')).arg(saved).arg("--keys").arg(cluster.keys());
    command
}

/// Runs a command that must fail, and print this text.
fn refused(command: &mut Command, text: &str) {
    let output = command.output().unwrap();
    assert!(
        !output.status.success() && output_text(&output).contains(text),
        "{}",
        output_text(&output)
    );
}

/// Sets a daily schedule with this interval for the log, and waits until all nodes know of its first backup.
fn schedule(cluster: &Cluster, log: &str) -> PathBuf {
    let saved = cluster.folder().join("saved");
    let words = format!("backup schedule every=1d log={log}");
    run_ok(node_command(cluster, 0, &words).arg(format!("to={}", saved.display())));
    for node in 0..cluster.len() {
        eventually("the first backup", || {
            cluster.ask(node, "GET", "/v1/backups", &Value::Null)?.1["last"]["name"]
                .as_str()
                .map(drop)
        });
    }
    saved
}

#[test]
fn backups_and_exports_have_the_files() {
    let mut cluster = start(1, &[]);
    let (saved, exported) = (cluster.folder().join("saved"), cluster.folder().join("exported"));
    let (first, second) = (content(MIB + 5), content(700));
    let early = send_file(&cluster, 0, &first);
    for _ in 0..2 {
        run_ok(node_command(&cluster, 0, "backup --encrypt").arg(&saved));
    }
    let late = send_file(&cluster, 0, &second);
    // Its part outlasts the recall under this hold, and is not restored.
    cluster.admin_request(0, "PUT", "/v1/backup/holds/7", &json!({}));
    recall(&cluster, 0, &send_file(&cluster, 0, &content(900)));
    run_ok(node_command(&cluster, 0, "backup --since-last").arg(&saved));
    let copies = nested_files(&saved);
    assert_eq!(copies.len(), 4, "each part is saved once: {copies:?}");
    assert!(
        copies
            .iter()
            .all(|copy| !fs::read(copy).unwrap().windows(200).any(|it| it == &first[..200]))
    );

    run_ok(node_command(&cluster, 0, "user export alice").arg("--files").arg(&exported));
    assert!(fs::read(exported.join(format!("{}-计划 1.pdf", file_id(&early)))).unwrap() == first);
    for file in fs::read_dir(&exported).unwrap() {
        assert_eq!(file.unwrap().metadata().unwrap().mode() & 0o077, 0, "others can read it");
    }

    assert!(run_ok(&mut offline(&cluster, "backup verify", &saved)).contains("with 2 files"));

    // A lost part is repaired from the backup, but only with its key.
    let is_early = |part: &&PathBuf| part.to_str().unwrap().contains(file_id(&early));
    fs::remove_file(parts(&cluster, 0).iter().find(is_early).unwrap()).unwrap();
    assert_eq!(download(&cluster, 0, file_id(&early)), None);
    let keys = cluster.keys();
    let key = fs::read(keys.join("backup.key")).unwrap();
    fs::remove_file(keys.join("backup.key")).unwrap();
    let other = cluster.folder().join("other");
    refused(node_command(&cluster, 0, "backup --encrypt").arg(other), file_id(&early));
    refused(node_command(&cluster, 0, "files repair").arg(&saved), "another key");
    fs::write(keys.join("backup.key"), key).unwrap();
    assert!(run_ok(node_command(&cluster, 0, "files repair").arg(&saved)).contains("1 repaired"));
    assert!(download(&cluster, 0, file_id(&early)).as_ref() == Some(&first));

    restore_in_place(&mut cluster, &saved, &["--keys", keys.to_str().unwrap()]);
    assert!(download(&cluster, 0, file_id(&early)) == Some(first));
    assert!(download(&cluster, 0, file_id(&late)) == Some(second));

    run_ok(&mut node_command(&cluster, 0, "check"));

    fs::write(copies.iter().find(is_early).unwrap(), "corrupt").unwrap();
    refused(&mut offline(&cluster, "backup verify", &saved), file_id(&early));
}

#[test]
fn a_recalled_file_leaves_no_gap_and_a_gap_is_refused() {
    let cluster = start(1, &[]);
    let saved = cluster.folder().join("saved");
    let backup = |words: &str| run_ok(node_command(&cluster, 0, words).arg(&saved));
    let send = |text| run_ok(node_command(&cluster, 0, "send --as alice --to bob").arg(text));
    let full = backup("backup");
    recall(&cluster, 0, &send_file(&cluster, 0, &content(700)));
    await_on_disk(&cluster, 0, &[]);
    send("before");
    let covered = timestamp_after(&full);
    let log = backup("backup --since-last");
    assert!(log.contains(".log"), "{log}");
    send("in no log");
    let gap = timestamp_after(&log);
    backup("backup");
    let restore = ["restore", "saved", "--until"];
    let why = failure(&run(cluster.folder(), &[&restore[..], &[&gap]].concat()));
    assert!(why.contains("no saved log reaches"), "{why}");
    let printed = stdout(cluster.folder(), &[&restore[..], &[&covered]].concat());
    assert!(printed.contains("has 2 messages"), "{printed}");
}

#[test]
fn a_deleted_file_waits_for_its_log_backup_through_a_restart_and_a_new_leader() {
    let mut cluster = start(3, &[]);
    let leader = cluster.leader();
    let other = (leader + 1) % 3;
    let old = send_file(&cluster, 0, &content(500));
    let saved = schedule(&cluster, "1h");
    let new = send_file(&cluster, other, &content(700));
    let full = names(&saved).into_iter().find(|name| name.ends_with(".backup")).unwrap();
    let moment = timestamp_after(&full);
    recall(&cluster, other, &new);
    recall(&cluster, other, &old);
    eventually("the saved file waits for nothing", || {
        let mut left = (0..3).flat_map(|node| parts(&cluster, node));
        left.all(|part| !part.to_str().unwrap().contains(file_id(&old))).then_some(())
    });
    cluster.kill(other);
    cluster.kill(leader);
    cluster.restart(other);
    await_on_disk(&cluster, other, &[]);
    let data = cluster.folder().join("restored");
    run_ok(offline(&cluster, "restore", &saved).args(["--until", &moment, "--data"]).arg(&data));
    assert_eq!(nested_files(&data.join(roost_storage::parts::FOLDER)).len(), 2);
}

#[test]
fn deleted_files_that_pile_up_bring_the_log_backup_forward() {
    let cluster = start(1, &[]);
    let saved = schedule(&cluster, "1h");
    let message = send_file(&cluster, 0, &vec![7; 65 * MIB]);
    run_ok(node_command(&cluster, 0, "file remove").arg(file_id(&message)));
    eventually("the parts leave the node", || parts(&cluster, 0).is_empty().then_some(()));
    assert_eq!(nested_files(&saved).len(), 65);
}

#[test]
fn a_failing_schedule_does_not_fill_the_disk_with_deleted_files() {
    let cluster = start(1, &[]);
    let saved = schedule(&cluster, "10s");
    let away = cluster.folder().join("away");
    fs::rename(&saved, &away).unwrap();
    fs::write(&saved, "not a directory").unwrap();
    let message = send_file(&cluster, 0, &vec![7; 65 * MIB]);
    run_ok(node_command(&cluster, 0, "file remove").arg(file_id(&message)));
    // The schedule has half a minute to recover.
    let limit = Duration::from_secs(30) + DEADLINE;
    within(limit, "the parts leave the node", || parts(&cluster, 0).is_empty());

    fs::remove_file(&saved).unwrap();
    fs::rename(&away, &saved).unwrap();
    eventually("the log is saved without the file", || {
        let is_saved = fs::read_dir(&saved)
            .unwrap()
            .any(|it| it.unwrap().file_name().to_str().unwrap().ends_with(".log.files"));
        (is_saved && node_command(&cluster, 0, "status").output().unwrap().status.success())
            .then_some(())
    });
    run_ok(&mut offline(&cluster, "backup verify --all", &saved));
}

#[test]
fn a_backup_is_complete_or_fails() {
    let cluster = start(1, &[]);
    let saved = cluster.folder().join("saved");
    let backup = |words: &str| run_ok(node_command(&cluster, 0, words).arg(&saved));
    send_file(&cluster, 0, &content(700));
    backup("backup");
    for (damaged, words) in [(9, "backup"), (700, "backup --repair")] {
        fs::write(&nested_files(&saved)[0], vec![0; damaged]).unwrap();
        backup(words);
        run_ok(&mut offline(&cluster, "backup verify", &saved));
    }

    // Neither an unfinished upload nor a cancelled one leaves a gap.
    for is_cancelled in [false, true] {
        let create = request(&cluster, 0, Method::POST, "/v1/uploads").header("upload-length", 9);
        let path = header(&cluster, create.header("upload-metadata", "user YWxpY2U="), "location")
            .unwrap();
        let patch =
            request(&cluster, 0, Method::PATCH, &path).header("upload-offset", 0).body("abc");
        header(
            &cluster,
            patch.header("content-type", "application/offset+octet-stream"),
            "upload-offset",
        )
        .unwrap();
        if is_cancelled {
            run_ok(node_command(&cluster, 0, "file remove").arg(path.rsplit('/').next().unwrap()));
        }
    }
    assert!(backup("backup --since-last").contains(".log"));
    assert_eq!(nested_files(&saved).len(), 1);
    run_ok(&mut offline(&cluster, "backup verify", &saved));
    run_ok(node_command(&cluster, 0, "file remove").arg(file_id(&send_file(
        &cluster,
        0,
        &content(800),
    ))));
    assert!(backup("backup --since-last").contains(".log"), "a deleted file costs no message");
    run_ok(&mut offline(&cluster, "backup verify", &saved));

    let lost = send_file(&cluster, 0, &content(900));
    assert!(
        run_ok(&mut node_command(&cluster, 0, "file list --user alice")).contains(file_id(&lost))
    );
    fs::remove_file(
        parts(&cluster, 0).iter().find(|it| it.to_str().unwrap().contains(file_id(&lost))).unwrap(),
    )
    .unwrap();
    run_ok(
        node_command(&cluster, 0, "backup schedule every=1d")
            .arg(format!("to={}", saved.display())),
    );
    eventually("the alert's metric and the status", || {
        (cluster.status(0)?["backups"]["state"] == "failing").then_some(())
    });
    refused(node_command(&cluster, 0, "backup --since-last").arg(&saved), file_id(&lost));
    refused(&mut node_command(&cluster, 0, "status"), file_id(&lost));
    run_ok(node_command(&cluster, 0, "file remove").arg(file_id(&lost)));
    backup("backup");
}

#[test]
fn backups_and_restores_move_several_parts_at_once() {
    let cluster = start(1, &[]);
    let [saved, copy, data] = ["saved", "copy", "restored"].map(|name| cluster.folder().join(name));
    (0..3).for_each(|_| drop(send_file(&cluster, 0, b"same")));
    let printed = run_ok(node_command(&cluster, 0, "backup").arg(&saved));
    let path = printed.split(" (").next().unwrap();
    let file = Source::new(path, Path::new(path), || unreachable!()).unwrap();
    let (name, scratch) =
        (&Name::parse(path.rsplit('/').next().unwrap()).unwrap(), &Scratch::new(&copy).unwrap());
    let all_asked = &tokio::sync::Barrier::new(3);
    let fetch = &|_, _, _| all_asked.wait().map(|_| Ok(Fetched::Bytes("same".into()))).boxed();
    let place = &Location::parse(copy.to_str().unwrap()).unwrap();
    std::fs::copy(path, copy.join(&name.text)).unwrap();
    let unsaved = Unsaved { file: file.clone(), name, key: None, scratch };
    assert!(cluster.run(unsaved.announce_files(place)).unwrap());
    let completion = Completion { place, key: None, scratch, fetch, rereads: false };
    let save = completion.run(&|_| true);
    let completed = cluster.run(within_deadline("three parts at once", save)).unwrap();
    assert!(matches!(&completed[..], [(_, gaps)] if gaps.deleted.is_empty()));

    let config =
        roost_config::Settings { data: Some(data), ..Default::default() }.resolve().unwrap();
    let saved = roost_node::Saved { file, log: Vec::new(), until_ms: u64::MAX };
    let restored = roost_node::restore_for_check(&config, (&saved, None), &|parts| {
        assert_eq!(parts.len(), 3);
        Ok(vec![Some(b"same".to_vec()); 3])
    });
    assert!(restored.unwrap().missing_files.is_empty());
}
