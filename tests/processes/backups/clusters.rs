//! Restores with folders mixed from different backups, and adding nodes to a restored cluster.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::harness::{Cluster, Sender, eventually, output_text, roost};

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        match entry.file_type().unwrap().is_dir() {
            true => copy(&entry.path(), &target),
            false => drop(fs::copy(entry.path(), target).unwrap()),
        }
    }
}

#[test]
fn a_node_from_a_later_backup_refuses_its_peers_and_keeps_its_messages() {
    let mut cluster = Cluster::start(3, &[]);
    let folder = |cluster: &Cluster, node: usize| cluster.folder().join(format!("node-{node}"));
    let mut alice = Sender::new(&cluster, "alice");
    alice.send(&cluster, "bob", "in both backups");
    cluster.await_equal_states();
    (0..3).for_each(|node| cluster.kill(node));
    let backup = cluster.folder().join("backup");
    (1..=2).for_each(|node| {
        copy(&folder(&cluster, node), &backup.join(node.to_string()));
    });

    (0..3).for_each(|node| cluster.restart(node));
    for n in 0..20 {
        alice.send(&cluster, "bob", &format!("in the later one {n}"));
    }
    cluster.await_equal_states();
    let index = |status: Value| status["last_log"].as_u64();
    let reached = eventually("the third node's status", || index(cluster.status(2)?));
    (0..3).for_each(|node| cluster.kill(node));

    for node in 1..=2 {
        fs::remove_dir_all(folder(&cluster, node)).unwrap();
        copy(&backup.join(node.to_string()), &folder(&cluster, node));
        cluster.restart(node - 1);
    }
    let mut carol = Sender::new(&cluster, "carol");
    for n in 0..30 {
        carol.send(&cluster, "bob", &format!("after the restore {n}"));
    }
    cluster.restart(2);
    // Both sides have acknowledged messages that the other lacks. Neither may replace the other: an operator decides.
    for node in 0..2 {
        eventually("the older copies are refused", || {
            cluster
                .log_output(node)
                .contains("runs on an older copy of its data directory")
                .then_some(())
        });
    }
    // Without a leader it may not learn how much of its log is committed, but the log is all there.
    let status = eventually("the third node's status", || cluster.status(2));
    let kept = status["counts"]["messages"].as_u64().unwrap();
    assert!(index(status) >= Some(reached));
    assert!(kept <= 21, "it took {kept} messages from the other history");
}

#[test]
fn a_restored_cluster_grows_whichever_nodes_the_old_one_had_removed() {
    let mut cluster = Cluster::start(3, &[]);
    let run_ok = |command: &mut Command| {
        let output = command.output().unwrap();
        assert!(output.status.success(), "{}", output_text(&output));
    };
    let at = |cluster: &Cluster, node: usize, words: &str| {
        let mut command = roost();
        command.args(words.split(' ')).arg("--keys").arg(cluster.keys());
        command.args(["--addr", &cluster.address(node).to_string()]);
        command
    };
    Sender::new(&cluster, "alice").send(&cluster, "bob", "before");
    eventually("numbers are retired", || (cluster.status(1)?["rules"].as_u64()? > 1).then_some(()));
    for words in ["node lead 2", "node remove 1", "node remove 3"] {
        run_ok(&mut at(&cluster, 1, words));
    }
    let saved = cluster.folder().join("saved");
    run_ok(at(&cluster, 1, "backup").arg(&saved));
    for node in 0..3 {
        cluster.kill(node);
        fs::remove_dir_all(cluster.data(node)).unwrap();
    }

    let mut restore = roost();
    restore.arg("restore").arg(&saved).arg("--data").arg(cluster.data(0));
    run_ok(restore.args(["--peer-listen", &cluster.peer_address(0).to_string()]));
    cluster.restart(0);
    cluster.await_ready(0);
    for node in 1..3 {
        cluster.restart(node);
        eventually("it answers", || cluster.status(node));
        run_ok(&mut at(
            &cluster,
            0,
            &format!("node add {} {}", node + 1, cluster.peer_address(node)),
        ));
    }
    Sender::new(&cluster, "carol").send(&cluster, "bob", "after");
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], 2);
    assert!(!cluster.log_output(0).rsplit("is ready").next().unwrap().contains("does not belong"));
}

#[test]
fn identifiers_from_a_lost_history_stay_invalid_across_repeated_restores() {
    let mut cluster = Cluster::start(1, &[]);
    let run_ok = |command: &mut Command| {
        let output = command.output().unwrap();
        assert!(output.status.success(), "{}", output_text(&output));
    };
    let hook = json!({ "url": "http://127.0.0.1:1/", "paused": true });
    cluster.admin_request(0, "PUT", "/v1/webhooks/archive", &hook);
    let saved = cluster.folder().join("saved");
    run_ok(cluster.command("backup").arg(&saved));
    let mut lost: Vec<(&str, String, Value)> = Vec::new();
    for customer in ["ann", "bob", "cat"] {
        let ask = |method, path, body| cluster.admin_request(0, method, path, &body);
        let group = ask(
            "POST",
            "/v1/conversations",
            json!({ "kind": "group", "key": customer, "members": ["shop", customer] }),
        );
        ask(
            "POST",
            "/v1/users/shop/requests",
            json!({ "report": { "user": customer, "reason": "rude" } }),
        );
        for (method, path, body) in &lost {
            let (status, response) = cluster.ask(0, method, path, body).unwrap();
            assert_eq!(status, 404, "{method} {path}: {response}");
        }
        let (reports, events) =
            (ask("GET", "/v1/reports", Value::Null), ask("GET", "/v1/events", Value::Null));
        let messages =
            format!("/v1/conversations/{}/messages", group["conversation"].as_str().unwrap());
        lost.extend([
            (
                "POST",
                messages,
                json!({ "sender": "shop", "client_id": "1", "body": "your door code" }),
            ),
            (
                "DELETE",
                format!("/v1/reports/{}", reports["reports"][0]["id"].as_u64().unwrap()),
                Value::Null,
            ),
            ("POST", "/v1/webhooks/archive/replay".to_owned(), json!({ "after": events["next"] })),
        ]);
        for (method, path, body) in &lost[lost.len() - 3..] {
            cluster.admin_request(0, method, path, body);
        }
        cluster.kill(0);
        fs::remove_dir_all(cluster.data(0)).unwrap();
        let mut restore = roost();
        restore.arg("restore").arg(&saved).arg("--data").arg(cluster.data(0));
        run_ok(restore.args(["--peer-listen", &cluster.peer_address(0).to_string()]));
        cluster.restart(0);
        cluster.await_ready(0);
    }
}
