//! A restored cluster's nodes, identifiers and keys, and data folders mixed from different backups.

use std::fs;
use std::path::Path;
use std::process::Command;

use roost_client::{ConnectOptions, Connection};
use serde_json::{Value, json};

use super::restore_in_place;
use crate::authority::{key_file, pinned_options};
use crate::harness::{Cluster, Sender, connected, eventually, roost};
use crate::programs::{node_command, run_ok};

fn copy(from: &Path, to: &Path) {
    run_ok(Command::new("cp").arg("-a").args([from, to]));
}

#[test]
fn a_node_from_a_later_backup_refuses_its_peers_and_keeps_its_messages() {
    let mut cluster = Cluster::start(3, &[]);
    let mut alice = Sender::new(&cluster, "alice");
    alice.send(&cluster, "bob", "in both backups");
    cluster.await_equal_states();
    (0..3).for_each(|node| cluster.kill(node));
    let backups = [0, 1].map(|node| cluster.data(node).with_extension("backup"));
    (0..2).for_each(|node| copy(&cluster.data(node), &backups[node]));

    (0..3).for_each(|node| cluster.restart(node));
    for n in 0..20 {
        alice.send(&cluster, "bob", &format!("in the later one {n}"));
    }
    cluster.await_equal_states();
    let index = |status: Value| status["last_log"].as_u64();
    let reached = eventually("the third node's status", || index(cluster.status(2)?));
    (0..3).for_each(|node| cluster.kill(node));

    for (node, backup) in backups.iter().enumerate() {
        fs::remove_dir_all(cluster.data(node)).unwrap();
        copy(backup, &cluster.data(node));
        cluster.restart(node);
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
    Sender::new(&cluster, "alice").send(&cluster, "bob", "before");
    eventually("numbers are retired", || (cluster.status(1)?["rules"].as_u64()? > 1).then_some(()));
    for words in ["node lead 2", "node remove 1", "node remove 3"] {
        run_ok(&mut node_command(&cluster, 1, words));
    }
    let saved = cluster.folder().join("saved");
    run_ok(node_command(&cluster, 1, "backup").arg(&saved));
    for node in 1..3 {
        cluster.kill(node);
        fs::remove_dir_all(cluster.data(node)).unwrap();
    }

    restore_in_place(&mut cluster, &saved, &[]);
    for node in 1..3 {
        cluster.restart(node);
        eventually("it answers", || cluster.status(node));
        run_ok(&mut node_command(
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
        restore_in_place(&mut cluster, &saved, &[]);
    }
}

#[test]
fn keys_without_the_authority_restore_to_a_node_that_takes_old_tokens_until_they_are_retired() {
    let mut cluster = Cluster::start(1, &[]);
    let tokens = |cluster: &Cluster| cluster.ask(0, "GET", "/v1/token-keys", &Value::Null);
    eventually("its keys are published", || tokens(&cluster)?.1["keys"].get(1).map(drop));
    let minted = cluster.ask(0, "POST", "/v1/tokens", &json!({ "user": "bob" })).unwrap().1;
    let token = minted["token"].as_str().unwrap().to_owned();
    // As an earlier release left the keys of a node that joined.
    for name in ["ca.key", "node-1.crt", "node-1.key"] {
        fs::remove_file(cluster.keys().join(name)).unwrap();
    }
    let location = cluster.folder().join("backups");
    run_ok(cluster.command("backup --encrypt --with-keys").arg(&location));
    let key = cluster.keys().join("backup.key");
    let flags = ["--with-keys", "--backup-key", key.to_str().unwrap()];
    let restored = restore_in_place(&mut cluster, &location, &flags);
    assert!(restored.contains("the cluster has a new CA"), "{restored}");
    let ca = key_file(&cluster, 0, "ca.crt").unwrap();
    let options = ConnectOptions { token: token.into(), ..pinned_options(&cluster, 0, &ca) };
    cluster.run(connected(&options));

    eventually("its new key is published", || tokens(&cluster)?.1["keys"].get(2).map(drop));
    let lines = restored.lines().filter(|line| line.starts_with("  roost keys retire"));
    assert_eq!(lines.clone().count(), 2, "{restored}");
    for line in lines {
        // The command signs with the key folder's key, until it hears that this is retired.
        eventually(line, || {
            let retired = roost().args(line.split_whitespace().skip(1)).output().unwrap();
            retired.status.success().then_some(())
        });
    }
    assert!(cluster.run(Connection::open(&options)).is_err());
}
