//! Nodes that start on a stale copy of their data folder, or with a diverged state.

use std::sync::Arc;
use std::time::Duration;

use roost_storage::Divergence;
use roost_storage::command::Command;
use roost_storage::fs::sim::CrashPolicy;

use crate::common::{NodeStorage, TestCluster, eventually, send, test_deadline};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_refuses_a_copy_that_was_made_while_the_node_ran() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let nodes = harness.start_three(&storages).await.map(|(node, _)| node);
    eventually("all are ready", async || nodes.iter().all(|node| node.is_ready())).await;
    let at = usize::from(nodes[0].status().role == "leader");
    let (id, node, storage) = (at as u64 + 1, &nodes[at], &storages[at]);
    let (engine, disk) =
        (Arc::new(storage.engine.crash(0)), storage.disk.crash(CrashPolicy::KeepAll));
    let copy = NodeStorage { disk, engine, ..NodeStorage::new(storage.store_id) };

    let index = node.submit(send("alice", "bob", "later"), test_deadline()).await.unwrap().index;
    eventually("the leader knows that it has the entry", async || {
        nodes.iter().any(|it| it.status().nodes[&id].matched.is_some_and(|at| at.index >= index))
    })
    .await;
    node.shutdown(Duration::ZERO).await;
    harness.wait_for_free_port(id).await;
    let (older, _) = harness.start(id, &copy).await;
    eventually("it stops", async || older.outdated().is_some() && older.fault().is_some()).await;
    assert!(nodes.iter().any(|node| node.status().outdated == [id]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_state_that_the_majority_contradicts_counts_as_damage() {
    let harness = TestCluster::new(3);
    let nodes = harness.start_three(&NodeStorage::three()).await.map(|(node, _)| node);
    eventually("all are ready", async || nodes.iter().all(|node| node.is_ready())).await;
    let diverged = &nodes[usize::from(nodes[0].status().role == "leader")];
    let retired = diverged.submit(Command::RetireNode { node: 9 }, test_deadline()).await.unwrap();
    diverged.wait_applied(retired.index, test_deadline()).await.unwrap();
    // Simulate silent data loss in the engine.
    diverged.store().forget_retired_nodes();
    eventually("it stops", async || diverged.fault().is_some()).await;
    assert!(diverged.store().damage().is_some());
    assert_eq!(diverged.store().divergence(), Some(Divergence::State));
}
