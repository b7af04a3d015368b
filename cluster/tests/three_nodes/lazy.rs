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
