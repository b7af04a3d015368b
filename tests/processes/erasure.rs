//! `roost erasure` on real nodes, checked against the decompressed contents of their data directories.

use std::collections::BTreeSet;

use roost_storage::engine::fjall::testing::visit_contents;
use serde_json::{Value, json};

use crate::harness::{Cluster, eventually, output_text};

// The search index shares the beginnings and endings of words, so these have none in common.
const KEPT: &str = "kqzvwxjkeptm";
const ERASED: [&str; 6] = [
    "rxqjzrecalledq",
    "uzqxjauthorz",
    "xjqzvgroupx",
    "nvqzxtitlej",
    "bwqzjundonew",
    "dzqjvreactedv",
];

/// A word as the search index stores it: its middle backwards, with a code for each letter.
fn indexed(word: &str) -> Vec<u8> {
    const LETTERS: &[u8] = b"te/oasripcnw.hlm-du012g=:bf3y5&_4v9678k%?xCDASFIBEjPTzRNM+LOqHG";
    let code = |letter| 0xC1 + LETTERS.iter().position(|it| *it == letter).unwrap() as u8;
    word[3..word.len() - 3].bytes().rev().map(code).collect()
}

/// Which of a node's storage components contain a word.
fn parts_with(cluster: &Cluster, node: usize, word: &str) -> BTreeSet<String> {
    let (data, mut found, indexed) = (cluster.data(node), BTreeSet::new(), indexed(word));
    visit_contents(&data, &mut |path, content| {
        let is_index = path.starts_with(data.join("shards/0/search"));
        let text = String::from_utf8_lossy(content);
        if text.contains(word) || is_index && content.windows(indexed.len()).any(|it| it == indexed)
        {
            let part =
                path.strip_prefix(data.join("shards/0")).or_else(|_| path.strip_prefix(&data));
            found.insert(part.unwrap().iter().next().unwrap().to_string_lossy().into_owned());
        }
    });
    found
}

fn erasure(cluster: &Cluster, node: usize, arguments: &[&str]) -> (Option<i32>, String) {
    let mut command = crate::harness::roost();
    command.arg("erasure").args(arguments).arg("--data").arg(cluster.data(node));
    let output = command.output().unwrap();
    (output.status.code(), output_text(&output))
}

#[test]
fn deleted_text_leaves_every_file_on_request_also_at_a_node_that_was_down() {
    erase_on_request("fjall");
}

#[test]
fn so_it_does_on_sled() {
    erase_on_request("sled");
}

fn erase_on_request(engine: &str) {
    let mut cluster = Cluster::start(3, &["--engine", engine]);
    cluster.admin_request(0, "PUT", "/v1/search/settings", &json!({ "enabled": true }));
    let [kept, deleted] = ["team", ERASED[3]].map(|name| {
        let group = json!({ "kind": "group", "owner": "ann", "members": ["bob"], "name": name, "client_id": name.len().to_string() });
        let created = cluster.admin_request(0, "POST", "/v1/conversations", &group);
        format!("/v1/conversations/{}", created["conversation"].as_str().unwrap())
    });
    let sends = [
        (&kept, "ann", ERASED[0]),
        (&kept, "bob", ERASED[1]),
        (&kept, "ann", KEPT),
        (&deleted, "ann", ERASED[2]),
        (&deleted, "ann", "bye"),
    ];
    for (number, (to, sender, body)) in sends.into_iter().enumerate() {
        let message = json!({ "sender": sender, "body": body, "client_id": format!("m{number}") });
        cluster.admin_request(0, "POST", &format!("{to}/messages"), &message);
    }
    let conversation = kept.rsplit('/').next().unwrap();
    let react = |cluster: &Cluster, node, user: &str, reaction, on| {
        let react =
            json!({ "conversation": conversation, "seq": 3, "reaction": reaction, "on": on });
        cluster.admin_request(
            node,
            "POST",
            &format!("/v1/users/{user}/requests"),
            &json!({ "react": react }),
        );
    };
    react(&cluster, 0, "ann", ERASED[4], true);
    react(&cluster, 0, "bob", ERASED[5], true);
    cluster.await_equal_states();
    for node in 0..3 {
        // It writes a checkpoint.
        cluster.admin_request(node, "GET", "/v1/check", &Value::Null);
        eventually("the texts are in the tables, the log and the index", || {
            let parts = ERASED.map(|word| parts_with(&cluster, node, word));
            let is_stored = parts.iter().all(|it| it.contains("engine") && it.contains("log"));
            (is_stored && parts[..3].iter().all(|it| it.contains("search"))).then_some(())
        });
    }
    let (leader, away) = (cluster.leader(), (cluster.leader() + 1) % 3);
    let quarantine = cluster.data(leader).join("quarantine/copy");
    std::fs::create_dir_all(&quarantine).unwrap();
    std::fs::write(quarantine.join("table"), ERASED[0]).unwrap();
    cluster.kill(away);
    react(&cluster, leader, "ann", ERASED[4], false);
    cluster.admin_request(leader, "DELETE", &format!("{kept}/messages/1"), &Value::Null);
    cluster.admin_request(leader, "DELETE", "/v1/users/bob?messages=remove", &Value::Null);
    cluster.admin_request(leader, "DELETE", &deleted, &Value::Null);
    let (code, output) = erasure(&cluster, leader, &["now", "--wait"]);
    assert!(code == Some(7) && output.contains("no status from"), "{output}");

    cluster.restart(away);
    cluster.await_ready(away);
    let (code, output) = erasure(&cluster, leader, &["status", "--wait"]);
    assert_eq!(code, Some(0), "{output}");
    for node in 0..3 {
        for word in ERASED {
            assert_eq!(parts_with(&cluster, node, word), BTreeSet::new(), "{word} at node {node}");
        }
        eventually("the search finds what is kept", || {
            let parts = parts_with(&cluster, node, KEPT);
            (parts.contains("engine") && parts.contains("search")).then_some(())
        });
        assert_eq!(search(&cluster, node)["purge_age_ms"], 0);
    }
    let before = cluster.admin_request(leader, "GET", "/v1/erasure", &Value::Null);
    assert!(before["erased_before_ms"].as_u64() >= before["requested_ms"].as_u64(), "{before}");
    cluster.kill(leader);
    cluster.restart(leader);
    cluster.await_ready(leader);
    cluster.await_equal_states();
    assert_eq!(cluster.admin_request(leader, "GET", "/v1/erasure", &Value::Null), before);
}

#[test]
fn sled_nodes_rebuild_one_at_a_time_and_never_as_the_leader() {
    let cluster = Cluster::start(3, &["--engine", "sled"]);
    for number in 0..100 {
        let body = data_encoding::BASE64.encode(&rand::random::<[u8; 45_000]>());
        let send = json!({ "to": "bob", "client_id": number.to_string(), "body": body });
        cluster.admin_request(0, "POST", "/v1/users/ann/requests", &json!({ "send": send }));
    }
    cluster.await_equal_states();
    let first_leader = cluster.leader();
    let (code, output) = erasure(&cluster, 0, &["now", "--wait"]);
    assert_eq!(code, Some(0), "{output}");
    // Each line of a log begins with its time.
    let lines_with = |node, text: &str| {
        let log = cluster.log_output(node);
        log.lines().filter(|line| line.contains(text)).map(str::to_owned).collect::<Vec<_>>()
    };
    let mut events: Vec<String> =
        (0..3).flat_map(|node| lines_with(node, "turn to rebuild")).collect();
    events.sort();
    let begins: Vec<bool> = events.iter().map(|line| line.contains("began")).collect();
    assert_eq!(begins, [true, false].repeat(3), "{events:#?}");
    assert!(events.iter().all(|line| !line.contains("leads=true")), "{first_leader}: {events:#?}");
}

#[test]
fn a_node_that_is_briefly_down_gets_the_log_and_needs_no_snapshot() {
    let mut cluster = Cluster::start(3, &[]);
    let (leader, away) = (cluster.leader(), (cluster.leader() + 1) % 3);
    cluster.kill(away);
    cluster.admin_request(leader, "POST", "/v1/erasure", &Value::Null);
    eventually("the leader waits for it", || {
        let status = cluster.admin_request(leader, "GET", "/v1/erasure", &Value::Null);
        status["waiting_for"].as_str()?.contains("a peer that is down").then_some(())
    });
    cluster.restart(away);
    cluster.await_ready(away);
    assert_eq!(erasure(&cluster, leader, &["status", "--wait"]).0, Some(0));
    assert!(!cluster.log_output(away).contains("snapshot"), "{}", cluster.log_output(away));
}

#[test]
fn erasure_triggers_an_early_log_backup_and_erases_the_names_of_files() {
    let cluster = Cluster::start(1, &[]);
    let (file, backups) = (cluster.folder().join(ERASED[0]), cluster.folder().join("backups"));
    std::fs::write(&file, ERASED[1]).unwrap();
    std::fs::create_dir(&backups).unwrap();
    let mut send = crate::harness::roost();
    send.args(["send", "--as", "ann", "--to", "bob", "--json", "--file"]).arg(file);
    let sent = send.arg("--data").arg(cluster.data(0)).output().unwrap();
    let sent: Value = serde_json::from_slice(&sent.stdout).unwrap();
    let schedule = json!({ "to": backups, "every_ms": 86_400_000, "keep": 1, "log_ms": 3_600_000 });
    cluster.admin_request(0, "PUT", "/v1/backups", &schedule);
    eventually("a backup", || cluster.log_output(0).contains("created the backup").then_some(()));
    assert!(parts_with(&cluster, 0, ERASED[0]).contains("engine"));
    assert!(parts_with(&cluster, 0, ERASED[1]).contains("files"));

    let conversation = format!("/v1/conversations/{}", sent["conversation"].as_str().unwrap());
    cluster.admin_request(0, "DELETE", &conversation, &Value::Null);
    cluster.admin_request(0, "POST", "/v1/erasure", &Value::Null);
    eventually("the pass ends", || {
        cluster.admin_request(0, "GET", "/v1/erasure", &Value::Null)["erased_before_ms"].as_u64()
    });
    assert_eq!(parts_with(&cluster, 0, ERASED[0]), BTreeSet::new());
}

#[test]
#[ignore = "needs Debian's libfaketime"]
fn once_the_clocks_pass_half_the_deadline_expired_text_is_erased_unasked() {
    use std::os::unix::fs::PermissionsExt as _;
    let mut cluster = Cluster::start(1, &[]);
    let group = json!({ "kind": "group", "key": "codes", "members": ["ann"] });
    let group = cluster.admin_request(0, "POST", "/v1/conversations", &group);
    let messages =
        format!("/v1/conversations/{}/messages", group["conversation"].as_str().unwrap());
    cluster.admin_request(0, "PUT", "/v1/erasure", &json!({ "deadline_ms": 600_000 }));
    let message = json!({ "sender": "ann", "client_id": "1", "body": ERASED[0], "ttl_ms": 1_000 });
    cluster.admin_request(0, "POST", &messages, &message);
    cluster.stop(0);
    assert_eq!(parts_with(&cluster, 0, ERASED[0]).len(), 2);

    let script = cluster.folder().join("fast");
    let text = format!(
        "#!/bin/sh\nexport LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1)\n\
         FAKETIME='+0 x20' exec '{}' \"$@\"\n",
        env!("CARGO_BIN_EXE_roost")
    );
    std::fs::write(&script, text).unwrap();
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
    cluster.restart_program(0, Some(&script));
    eventually("a pass has finished", || {
        cluster.log_output(0).contains("erased deleted text").then_some(())
    });
    assert_eq!(parts_with(&cluster, 0, ERASED[0]), BTreeSet::new());
}

fn search(cluster: &Cluster, node: usize) -> Value {
    cluster.admin_request(node, "GET", "/v1/search/status", &Value::Null)
}

#[test]
fn the_deadline_has_limits() {
    let cluster = Cluster::start(1, &[]);
    assert!(erasure(&cluster, 0, &["status"]).1.contains("deadline: 30d"));
    for (deadline, is_valid) in [("599s", false), ("10min", true), ("365d", true), ("366d", false)]
    {
        let (code, output) = erasure(&cluster, 0, &["deadline", deadline]);
        assert_eq!(code == Some(0), is_valid, "{output}");
    }
    let (code, output) = erasure(&cluster, 0, &["now", "--wait"]);
    assert!(code == Some(0) && output.contains("deadline: 365d"), "{output}");
}
