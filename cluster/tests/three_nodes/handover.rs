//! A leader that stops hands over to a voter that runs, and waits for no successor that cannot win.

use std::sync::Arc;

use roost_cluster::{Cluster, NodeChange};
use roost_launcher::DEADLINE;
use tokio::time::timeout;

use crate::common::{NodeStorage, TestCluster, eventually};
use crate::membership::{Net, change, three};

/// Starts a cluster on TCP, where a stopped node refuses connections. Node 1 leads.
async fn start(voters: u64) -> Vec<Cluster> {
    let harness = TestCluster::new(voters);
    let mut nodes = Vec::new();
    for id in 1..=voters {
        nodes.push(harness.start(id, &NodeStorage::new(id)).await.0);
    }
    eventually("every node has a log", async || {
        nodes.iter().all(|node| node.status().last_log.is_some())
    })
    .await;
    change(&nodes[0], NodeChange::Lead { node: 1 }).await.unwrap();
    nodes
}

/// Stops a node with a grace period that outlasts the test's deadline.
async fn stop(node: &Cluster) {
    timeout(DEADLINE, node.shutdown(10 * DEADLINE)).await.expect("it waits for nobody");
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_stop_in_turn_and_each_leader_chooses_a_voter_that_runs() {
    let nodes = start(3).await;
    // Of two equal logs, the higher ID would be the successor.
    stop(&nodes[2]).await;
    stop(&nodes[0]).await;
    assert_eq!(nodes[0].status().leader, Some(2));
    stop(&nodes[1]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_does_not_wait_for_a_successor_without_a_majority() {
    let nodes = start(5).await;
    for node in nodes[2..].iter().chain(&nodes[..2]) {
        stop(node).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broken_connection_to_a_running_voter_does_not_end_the_handover() {
    let (harness, net) = (TestCluster::new(3), Arc::new(Net::default()));
    let nodes = three(&harness, &net).await;
    change(&nodes[0], NodeChange::Lead { node: 1 }).await.unwrap();
    net.breaks_at_greeting.lock().extend([(1, 2), (1, 3)]);
    stop(&nodes[0]).await;
    assert!(matches!(nodes[0].status().leader, Some(2 | 3)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_successor_that_is_lost_right_after_it_responds_is_replaced_by_another() {
    let (harness, net) = (TestCluster::new(3), Arc::new(Net::default()));
    let nodes = three(&harness, &net).await;
    change(&nodes[0], NodeChange::Lead { node: 1 }).await.unwrap();
    *net.last_greeting_by.lock() = Some(1);
    stop(&nodes[0]).await;
    assert!(matches!(nodes[0].status().leader, Some(2 | 3)));
}
