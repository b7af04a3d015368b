//! A certificate that is not a member's gets only the means to join, and a member that a node has missed is still heard.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use roost_cluster::{NodeChange, NodeId, fuzzing};
use roost_launcher::free_address;

use crate::common::{TestCluster, eventually, send, test_deadline};
use crate::membership::{Net, change, start, three};

/// An ID that no member has had.
const OUTSIDER: NodeId = 9;
/// The second bytes of the calls `Hello`, `Greeting` and `Members`.
const TO_JOIN: [u8; 3] = [0, 15, 17];
/// The call `Raft`, and the call `State` from the start.
const RAFT: &[u8] = &[1, 1, 0, 0];
const STATE: &[u8] = &[1, 11, 0, 0, 0];

async fn is_refused(net: &Net, node: NodeId, call: &[u8]) -> bool {
    let server = net.servers.lock()[&node].clone();
    let answer = server.answer(OUTSIDER, &Bytes::copy_from_slice(call)).await.unwrap();
    answer.ends_with(b"node 9 is not a member")
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outsider_gets_only_the_means_to_join_and_no_data_from_a_node_that_is_cut_off() {
    let (harness, net) = (TestCluster::new(3), Arc::new(Net::default()));
    let nodes = three(&harness, &net).await;
    for node in &nodes {
        node.read_barrier(test_deadline()).await.unwrap();
    }
    // The samples of calls come first, and end with a claim.
    let samples = fuzzing::samples();
    let claim = samples.iter().position(|call| call[1] == 19).unwrap();
    assert!(claim > 15);
    let notices = [&[1, 10, 0][..], &[1, 16, 0], &[1, 17], STATE];
    for call in samples[..=claim].iter().map(Vec::as_slice).chain(notices) {
        for node in 1..=3 {
            assert_eq!(is_refused(&net, node, call).await, !TO_JOIN.contains(&call[1]), "{call:?}");
        }
    }
    for node in &nodes {
        node.read_barrier(test_deadline()).await.unwrap();
        assert_eq!(node.status().nodes.len(), 3);
    }

    net.cut.lock().extend([(1, 3), (2, 3)]);
    eventually("the caller might lead", async || !is_refused(&net, 3, RAFT).await).await;
    assert!(is_refused(&net, 3, STATE).await);
    assert!(is_refused(&net, 1, RAFT).await, "two of three are a majority");
    net.cut.lock().clear();
    eventually("it is an outsider again", async || is_refused(&net, 3, RAFT).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_votes_for_a_member_that_joined_while_it_was_away_though_nobody_can_confirm_it() {
    let (mut harness, net) = (TestCluster::new(3), Arc::new(Net::default()));
    let [one, two, away] = three(&harness, &net).await;
    away.read_barrier(test_deadline()).await.unwrap();
    net.cut.lock().extend([(1, 3), (2, 3), (3, 4)]);
    harness.peers.insert(4, free_address().to_string());
    let four = start(&harness, &net, 4, 4).await;
    change(&two, NodeChange::Add { node: 4, peer_addr: harness.peers[&4].clone() }).await.unwrap();
    change(&two, NodeChange::Remove { node: 1 }).await.unwrap();
    four.submit(send("alice", "bob", "with two of three"), test_deadline()).await.unwrap();
    for node in [one, two] {
        node.shutdown(Duration::ZERO).await;
    }
    assert!(!away.status().nodes.contains_key(&4));

    net.cut.lock().clear();
    away.read_barrier(test_deadline()).await.unwrap();
    assert_eq!(away.store().counts().messages, 2);
}
