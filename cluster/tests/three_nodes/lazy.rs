//! The lazy lane across nodes.

use std::time::Duration;

use futures_util::future::join_all;
use roost_cluster::Wait;
use tokio::time::sleep;

use crate::common::{NodeStorage, TestCluster, send, test_deadline};

/// A tick may fall between the commands, and a busy machine may delay a batch. One round in this many must escape both.
const ROUNDS: usize = 40;

#[tokio::test(flavor = "multi_thread")]
async fn the_lazy_commands_of_all_nodes_become_one_entry() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let nodes = harness.start_three(&storages).await;
    for round in 0..ROUNDS {
        let mut pending = Vec::new();
        for (n, (node, _)) in nodes.iter().enumerate() {
            let command = send("alice", "bob", &format!("m{round}-{n}"));
            pending.push(node.submit_lazily(command, Wait::Long, test_deadline()));
            sleep(Duration::from_millis(50)).await;
        }
        let indexes = join_all(pending).await.into_iter().map(|done| done.unwrap().index);
        if indexes.collect::<Vec<_>>().windows(2).all(|pair| pair[0] == pair[1]) {
            return;
        }
    }
    panic!("no round shared an entry");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hurried_command_waits_for_no_other() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let nodes = harness.start_three(&storages).await;
    let (node, mut streak) = (&nodes[0].0, 0);
    for round in 0..ROUNDS {
        let command = |name| send("alice", "bob", &format!("{name}{round}"));
        let lazy = node.submit_lazily(command("lazy"), Wait::Long, test_deadline());
        node.hurry();
        sleep(Duration::from_millis(100)).await;
        let later = node.submit(command("later"), test_deadline()).await.unwrap();
        streak = if lazy.await.unwrap().index < later.index { streak + 1 } else { 0 };
        // A tick alone would do that in one round of ten.
        if streak == 4 {
            return;
        }
    }
    panic!("the commands kept sharing an entry");
}
