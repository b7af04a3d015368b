//! Permanently lost nodes: a survivor recovers alone, and abandoned or removed nodes cannot rejoin.

use std::fs;
use std::process::Output;

use roost_client::protocol::CloseCode;
use roost_cluster::SubmitError;
use serde_json::{Value, json};

use crate::harness::{Cluster, Sender, bobs_messages, connected, eventually, output_text, roost};

fn recover(cluster: &Cluster, node: usize, arguments: &[&str]) -> Output {
    let mut command = roost();
    command.arg("recover").arg("--data").arg(cluster.data(node)).args(arguments);
    command.output().unwrap()
}

/// Waits until a node reports its removal, and so stops serving.
fn await_removed(cluster: &Cluster, node: usize) {
    eventually("the node knows that it was removed", || {
        cluster.status(node)?["removed"].as_str().map(drop)
    });
    assert_eq!(cluster.ask(node, "GET", "/readyz", &Value::Null).unwrap().0, 503);
    assert_eq!(cluster.ask(node, "GET", "/healthz", &Value::Null).unwrap().0, 200);
    assert!(cluster.log_output(node).contains("does not belong to this cluster any more"));
    for (method, path) in [("DELETE", "/v1/conversations/g-0-1"), ("GET", "/v1/webhooks")] {
        let (status, refused) = cluster.ask(node, method, path, &Value::Null).unwrap();
        assert_eq!((status, &refused["error"]["code"]), (503, &json!("not_available")), "{path}");
        // A node that had waited for a leader would give another reason.
        assert_eq!(refused["error"]["message"], SubmitError::Stopped.to_string(), "{path}");
    }
}

#[test]
fn the_last_survivor_recovers_with_all_its_data() {
    let mut cluster = Cluster::start(3, &[]);
    let mut alice = Sender::new(&cluster, "alice");
    let mut sent: Vec<String> = (0..20).map(|n| format!("before {n}")).collect();
    for body in &sent {
        alice.send(&cluster, "bob", body);
    }
    cluster.await_equal_states();
    let running = recover(&cluster, 0, &["--yes"]);
    assert!(!running.status.success() && output_text(&running).contains("another node runs"));
    for node in 0..3 {
        cluster.kill(node);
    }
    // The third one is wiped; the second one's machine will be back.
    fs::remove_dir_all(cluster.data(2)).unwrap();

    let unasked = recover(&cluster, 0, &[]);
    assert!(!unasked.status.success() && output_text(&unasked).contains("nothing was changed"));
    assert!(
        output_text(&unasked).contains("its newest message is from"),
        "{}",
        output_text(&unasked)
    );
    for _ in 0..2 {
        // As after a crash at an unknown time.
        let done = recover(&cluster, 0, &["--yes"]);
        assert!(done.status.success(), "{}", output_text(&done));
        assert!(output_text(&done).contains("may be missing"), "{}", output_text(&done));
    }

    // Its settings still list the lost nodes.
    cluster.restart(0);
    cluster.await_ready(0);
    assert_eq!(bobs_messages(&cluster, 0), sent);
    let status = cluster.status(0).unwrap();
    assert_eq!(status["nodes"].as_object().unwrap().len(), 1, "{status}");

    // One with its data, one wiped: together they would be a majority of three.
    cluster.restart(1);
    cluster.restart(2);
    await_removed(&cluster, 1);
    await_removed(&cluster, 2);
    assert!(cluster.log_output(0).contains("refused a removed node: node 2"));

    let mut alice = Sender::new(&cluster, "alicia");
    alice.send(&cluster, "bob", "after");
    sent.push("after".to_owned());
    let new = cluster.start_another();
    let peer_addr = cluster.peer_address(new).to_string();
    let refused = json!({ "node": 3, "peer_addr": cluster.peer_address(2).to_string() });
    assert_eq!(cluster.ask(0, "POST", "/v1/cluster/nodes", &refused).unwrap().0, 400);
    let added = json!({ "node": 4, "peer_addr": peer_addr });
    eventually("the new node has its vote", || {
        // It is refused until the node listens.
        let (status, _) = cluster.ask(0, "POST", "/v1/cluster/nodes", &added)?;
        (status == 200).then_some(())
    });
    cluster.await_ready(new);
    assert_eq!(bobs_messages(&cluster, new), sent);
}

#[test]
fn a_node_that_was_removed_sends_its_clients_to_others() {
    let cluster = Cluster::start(3, &[]);
    let removed = usize::from(cluster.leader() == 0);
    let options = cluster.options(removed, "bob", "phone");
    let (bob, _pushes) = cluster.run(connected(&options));
    let path = format!("/v1/cluster/nodes/{}", removed + 1);
    eventually("the node is removed", || {
        let (status, _) = cluster.ask(2, "DELETE", &path, &Value::Null)?;
        matches!(status, 200 | 404).then_some(())
    });
    let reason = cluster.run(bob.closed());
    assert_eq!(reason.code, Some(CloseCode::ShuttingDown), "{reason}");
    assert!(reason.reconnect);
    await_removed(&cluster, removed);
}

#[test]
fn a_removal_that_would_lose_quorum_is_refused() {
    let mut cluster = Cluster::start(3, &[]);
    let leader = cluster.leader();
    let (lost, other) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.kill(lost);
    let remove = |cluster: &Cluster, node: usize| {
        let path = format!("/v1/cluster/nodes/{}", node + 1);
        eventually("an answer", || cluster.ask(leader, "DELETE", &path, &Value::Null))
    };
    let (status, refusal) = remove(&cluster, other);
    assert_eq!(status, 400, "{refusal}");
    assert!(refusal["error"]["message"].as_str().unwrap().contains("1 of the 2"), "{refusal}");
    assert_eq!(remove(&cluster, lost).0, 200);
    assert_eq!(remove(&cluster, other).0, 200, "the leader is enough now");
}
