//! The effects of backups and low disk space on files, on real nodes.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use futures_util::FutureExt as _;
use reqwest::Method;
use roost_backups::{Location, Name, Scratch, Source, Unsaved, save_files};
use serde_json::{Value, json};

use crate::files::{
    MIB, await_on_disk, content, file_id, header, nested_files, parts, recall, request, send_file,
    start,
};
use crate::harness::{Cluster, eventually, output_text, roost, within_deadline};
use crate::programs::{node_command, run_ok};

fn offline(cluster: &Cluster, words: &str, saved: &Path) -> Command {
    let mut command = roost();
    command.args(words.split(' ')).arg(saved).arg("--keys").arg(cluster.keys());
    command
}

fn get(cluster: &Cluster, node: usize, path: &str) -> Value {
    cluster.ask(node, "GET", path, &Value::Null).map_or(Value::Null, |(_, answer)| answer)
}

#[test]
fn a_deleted_file_waits_for_its_log_backup_through_a_restart_and_a_new_leader() {
    let mut cluster = start(3, &[]);
    let (saved, leader) = (cluster.folder().join("saved"), cluster.leader());
    let (other, old) = ((leader + 1) % 3, send_file(&cluster, 0, &content(500)));
    run_ok(
        node_command(&cluster, leader, "backup schedule every=1d log=1h")
            .arg(format!("to={}", saved.display())),
    );
    eventually("the first backup", || {
        get(&cluster, other, "/v1/backups")["last"]["name"].as_str().map(drop)
    });
    let new = send_file(&cluster, other, &content(700));
    // The time of a backup is rounded up to the second.
    std::thread::sleep(Duration::from_millis(1_100));
    let moment = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
    std::thread::sleep(Duration::from_millis(100));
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
    let saved = cluster.folder().join("saved");
    run_ok(
        node_command(&cluster, 0, "backup schedule every=1d log=1h")
            .arg(format!("to={}", saved.display())),
    );
    eventually("the first backup", || {
        get(&cluster, 0, "/v1/backups")["last"]["name"].as_str().map(drop)
    });
    let message = send_file(&cluster, 0, &vec![7; 65 * MIB]);
    run_ok(node_command(&cluster, 0, "file remove").arg(file_id(&message)));
    eventually("the parts leave the node", || parts(&cluster, 0).is_empty().then_some(()));
    assert_eq!(nested_files(&saved).len(), 65);
}

#[test]
fn a_failing_schedule_does_not_fill_the_disk_with_deleted_files() {
    let cluster = start(1, &[]);
    let [saved, away] = ["saved", "away"].map(|name| cluster.folder().join(name));
    run_ok(
        node_command(&cluster, 0, "backup schedule every=1d log=10s")
            .arg(format!("to={}", saved.display())),
    );
    eventually("the first backup", || {
        get(&cluster, 0, "/v1/backups")["last"]["name"].as_str().map(drop)
    });
    fs::rename(&saved, &away).unwrap();
    fs::write(&saved, "not a directory").unwrap();
    let message = send_file(&cluster, 0, &vec![7; 65 * MIB]);
    run_ok(node_command(&cluster, 0, "file remove").arg(file_id(&message)));
    // The schedule has this long to recover.
    std::thread::sleep(Duration::from_secs(30));
    eventually("the parts leave the node", || parts(&cluster, 0).is_empty().then_some(()));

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
    for command in [
        node_command(&cluster, 0, "backup --since-last").arg(&saved),
        &mut node_command(&cluster, 0, "status"),
    ] {
        let output = command.output().unwrap();
        assert!(
            !output.status.success() && output_text(&output).contains(file_id(&lost)),
            "{}",
            output_text(&output)
        );
    }
    run_ok(node_command(&cluster, 0, "file remove").arg(file_id(&lost)));
    backup("backup");
}

#[test]
fn declared_lengths_reserve_nothing_and_unsent_files_evict_nothing() {
    let cluster = start(1, &["--max-disk", "512MiB"]);
    cluster.admin_request(
        0,
        "PUT",
        "/v1/disk",
        &json!({ "when_full": "evict", "min_age_ms": 1_000 }),
    );
    assert!(run_ok(&mut node_command(&cluster, 0, "file quota eve 2GiB")).contains("this user's"));
    let declare = |metadata: &str| {
        let create =
            request(&cluster, 0, Method::POST, "/v1/uploads").header("upload-length", 100 * MIB);
        header(
            &cluster,
            create.header("upload-metadata", format!("user ZXZl{metadata}")),
            "location",
        )
    };
    let resumable = declare(",client_id aw==");
    assert!((0..10).all(|_| declare("").is_some()));
    let (message, chunk) = (send_file(&cluster, 0, &content(50 * MIB)), content(8 * MIB));
    let upload = || request(&cluster, 0, Method::POST, "/v1/files?user=eve").body(chunk.clone());
    assert!(
        (0..200).any(|_| header(&cluster, upload(), "content-type").is_none()),
        "the disk never fills"
    );
    assert_eq!(declare(",client_id aw=="), resumable);
    // A node measures its disk every few seconds.
    std::thread::sleep(Duration::from_secs(8));
    let list = format!("/v1/files?conversation={}", message["conversation"].as_str().unwrap());
    assert_eq!(get(&cluster, 0, &list)["files"][0]["file"]["id"], file_id(&message));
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
    let read = |_, _| all_asked.wait().map(|_| Ok(Some("same".into()))).boxed();
    let (location, never) =
        (Location::parse(copy.to_str().unwrap()).unwrap(), std::pin::pin!(std::future::pending()));
    let save = save_files(
        &location,
        Unsaved { file: file.clone(), name, key: None, scratch },
        &read,
        never,
    );
    assert!(cluster.run(within_deadline("three parts at once", save)).unwrap().is_empty());

    let config =
        roost::config::Settings { data: Some(data), ..Default::default() }.resolve().unwrap();
    let saved = roost::node::Saved { file, log: Vec::new(), until_ms: u64::MAX };
    let restored = roost::node::restore_in_batches(&config, &saved, &|parts| {
        assert_eq!(parts.len(), 3);
        Ok(vec![Some(b"same".to_vec()); 3])
    });
    assert!(restored.unwrap().missing_files.is_empty());
}
