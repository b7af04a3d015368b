//! Three nodes over loopback: any node takes any command, a leader's death is survived, and a
//! wiped node is not let back in.

#![expect(clippy::unwrap_used, reason = "a failed helper is a failed test")]

mod common;
#[path = "three_nodes/eviction.rs"]
mod eviction;
#[path = "three_nodes/folders.rs"]
mod folders;
#[path = "three_nodes/handover.rs"]
mod handover;
#[path = "three_nodes/lazy.rs"]
mod lazy;
#[path = "three_nodes/membership.rs"]
mod membership;
#[path = "three_nodes/outsiders.rs"]
mod outsiders;
#[path = "three_nodes/replicas.rs"]
mod replicas;

use std::collections::BTreeMap;
use std::time::Duration;

use common::{NodeStorage, TestCluster, eventually, send, test_deadline, user};
use roost_cluster::{ClaimTime, Cluster, NodeChange, NodeChangeError, SubmitError};
use roost_launcher::free_address;
use roost_storage::command::{Attempt, Command, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::devices::DeviceKind;
use roost_storage::limits::TARGET_BATCH_REFERENCES;
use roost_storage::messages::Target;
use roost_storage::model::DeviceId;
use roost_storage::retention::Retention;
use tokio::time::sleep;

fn leader(nodes: &[&Cluster]) -> Option<usize> {
    nodes.iter().position(|node| node.status().role == "leader")
}

async fn tail(node: &Cluster, name: &str) -> u64 {
    node.read_barrier(test_deadline()).await.unwrap();
    node.store().queue_bounds(&user(name)).unwrap().tail
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_takes_commands_and_shows_what_was_acknowledged_elsewhere() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let [(one, seen_one), (two, seen_two), (three, seen_three)] =
        harness.start_three(&storages).await;

    for (n, node) in [&one, &two, &three].into_iter().enumerate() {
        let sent =
            node.submit(send("alice", "bob", &format!("m{n}")), test_deadline()).await.unwrap();
        assert!(
            matches!(sent.reply, Reply::Sent { seq, duplicate: false, .. } if seq == n as u64 + 1)
        );
    }
    for node in [&one, &two, &three] {
        assert_eq!(tail(node, "bob").await, 3);
    }
    // The leader may still be appending entries of its own.
    eventually("all nodes have the same state", async || {
        let digests = [&one, &two, &three].map(|node| node.store().digest());
        digests[0] == digests[1] && digests[1] == digests[2]
    })
    .await;
    for seen in [&seen_one, &seen_two, &seen_three] {
        assert!(!seen.effects.lock().is_empty());
    }
    let mut now = ClaimTime { term: 0, count: 0 };
    for node in [&two, &three, &one, &three, &two, &one] {
        let later = node.read_barrier(test_deadline()).await.unwrap().time;
        assert!(later > now, "with nothing applied between, {later:?} came after {now:?}");
        now = later;
    }
    one.claim_device(&user("bob"), &DeviceId::new("phone").unwrap(), now);
    eventually("the others hear of the device", async || {
        !seen_two.claims.lock().is_empty() && !seen_three.claims.lock().is_empty()
    })
    .await;
    assert!(seen_one.claims.lock().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_removed_learns_it_and_its_number_is_never_given_again() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let [(one, _), (two, _), (three, seen)] = harness.start_three(&storages).await;
    one.change_nodes(NodeChange::Lead { node: 1 }, test_deadline()).await.unwrap();
    // Simulate a leader that died halfway through a removal: the node stays a member until the request is retried.
    one.submit(Command::RetireNode { node: 3 }, test_deadline()).await.unwrap();
    three.submit(send("alice", "bob", "m"), test_deadline()).await.unwrap();
    assert_eq!(three.removed(), None);
    // The other two are a majority, so node 2 may not know of this leader yet.
    two.read_barrier(test_deadline()).await.unwrap();
    // Remove the highest ID, whose use cannot be inferred from the remaining ones.
    two.change_nodes(NodeChange::Remove { node: 3 }, test_deadline()).await.unwrap();
    eventually("it stops", async || seen.stopped.lock().is_some()).await;
    assert!(three.removed().is_some() && !three.is_ready());
    three.shutdown(std::time::Duration::ZERO).await;
    harness.wait_for_free_port(3).await;

    let (_wiped, _) = harness.start(3, &NodeStorage::new(4)).await;
    let again = NodeChange::Add { node: 3, peer_addr: harness.peers[&3].clone() };
    let refused = two.change_nodes(again, test_deadline()).await;
    assert!(matches!(refused, Err(NodeChangeError::Refused(_))), "{refused:?}");
    assert!(one.removed().is_none() && two.removed().is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_moved_while_nobody_led_is_found_by_whoever_needs_its_vote() {
    let (mut harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let [(one, _), (two, _), (three, _)] = harness.start_three(&storages).await;
    one.submit(send("alice", "bob", "1"), test_deadline()).await.unwrap();
    one.change_nodes(NodeChange::Lead { node: 1 }, test_deadline()).await.unwrap();
    three.shutdown(Duration::ZERO).await;
    // Now node 3 can't lead, and node 2 needs its vote.
    one.submit(send("alice", "bob", "2"), test_deadline()).await.unwrap();
    one.shutdown(Duration::ZERO).await;
    harness.peers.insert(3, free_address().to_string());
    let (three, _) = harness.start(3, &storages[2]).await;
    two.submit(send("alice", "bob", "3"), test_deadline()).await.unwrap();
    assert_eq!(tail(&three, "bob").await, 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_deleted_conversation_said_leaves_every_disk() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let nodes = harness.start_three(&storages).await;
    let checkpoint = || nodes.each_ref().map(|(node, _)| node.store().checkpoint().unwrap());
    let sent = nodes[0].0.submit(send("alice", "bob", "a secret"), test_deadline()).await.unwrap();
    let Reply::Sent { conversation, .. } = sent.reply else { panic!("{sent:?}") };
    for (node, _) in &nodes {
        node.read_barrier(test_deadline()).await.unwrap();
    }
    checkpoint();
    assert!(storages.iter().all(|storage| storage.contains_text("a secret from alice")));

    let delete = Command::DeleteConversation { conversation };
    nodes[1].0.submit(delete, test_deadline()).await.unwrap();
    eventually("the message is gone", async || {
        checkpoint();
        !storages.iter().any(|storage| storage.contains_text("a secret from alice"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_of_one_node_keep_their_order_through_a_change_of_leader() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let [(one, _), (two, _), (three, _)] = harness.start_three(&storages).await;
    let nodes = [&one, &two, &three];
    eventually("a leader", async || leader(&nodes).is_some()).await;
    let led = leader(&nodes).unwrap();
    let through = nodes[(led + 1) % 3];

    let first: Vec<_> = (0..50)
        .map(|n| through.submit(send("a", "b", &format!("x{n}")), test_deadline()))
        .collect();
    nodes[led].shutdown(std::time::Duration::from_millis(10)).await;
    let second: Vec<_> = (50..100)
        .map(|n| through.submit(send("a", "b", &format!("x{n}")), test_deadline()))
        .collect();
    for (n, pending) in first.into_iter().chain(second).enumerate() {
        let Reply::Sent { seq, duplicate, .. } = pending.await.unwrap().reply else {
            panic!("not a send")
        };
        assert_eq!((seq, duplicate), (n as u64 + 1, false));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_nothing_is_acknowledged_and_all_calls_end() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let [(one, _), (two, _), (three, _)] = harness.start_three(&storages).await;
    one.submit(send("a", "b", "first"), test_deadline()).await.unwrap();
    two.shutdown(std::time::Duration::from_millis(10)).await;
    three.shutdown(std::time::Duration::from_millis(10)).await;

    let brief = tokio::time::Instant::now() + std::time::Duration::from_millis(1_500);
    let outcome = one.submit(send("a", "b", "second"), brief).await;
    assert!(
        matches!(outcome, Err(SubmitError::DeadlineExceeded | SubmitError::NotAvailable)),
        "{outcome:?}"
    );
    let brief = tokio::time::Instant::now() + std::time::Duration::from_millis(500);
    assert_eq!(one.read_barrier(brief).await, Err(SubmitError::NotAvailable));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_comes_back_with_its_disk_but_not_with_an_empty_one() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let [(one, _), (two, _), (three, _)] = harness.start_three(&storages).await;
    one.submit(send("a", "b", "first"), test_deadline()).await.unwrap();
    three.shutdown(std::time::Duration::from_millis(10)).await;
    drop(three);
    harness.wait_for_free_port(3).await;
    one.submit(send("a", "b", "second"), test_deadline()).await.unwrap();

    let (three, _) = harness.start(3, &storages[2]).await;
    assert_eq!(tail(&three, "b").await, 2);
    three.shutdown(std::time::Duration::from_millis(10)).await;
    drop(three);
    harness.wait_for_free_port(3).await;

    let (wiped, _) = harness.start(3, &NodeStorage::new(99)).await;
    one.submit(send("a", "b", "third"), test_deadline()).await.unwrap();
    let brief = tokio::time::Instant::now() + std::time::Duration::from_secs(2);
    assert!(wiped.read_barrier(brief).await.is_err());
    assert_eq!(wiped.status().last_log, None, "the wiped node was given a log");
    assert_eq!(tail(&two, "b").await, 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn where_one_disk_is_full_nothing_is_added_and_all_else_goes_on() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let used = |percent| storages[1].space.lock().other = common::DISK_BYTES / 100 * percent;
    used(90);
    let [(one, _), (two, _), (three, _)] = harness.start_three(&storages).await;
    one.submit(send("a", "b", "first"), test_deadline()).await.unwrap();
    let space = || {
        [&one, &two, &three]
            .map(|node| node.status().disk_space.is_some_and(|space| space.is_scarce()))
    };
    eventually("the node itself says so", async || space() == [false, true, false]).await;
    let phone = || ("b".parse().unwrap(), DeviceId::new("phone").unwrap());
    let (user, device) = phone();
    let kind = DeviceKind::App;
    one.submit(Command::RegisterDevice { user, device, kind }, test_deadline()).await.unwrap();
    for (percent, is_full) in [(100, true), (90, false)] {
        used(percent);
        for (name, node) in [("one", &one), ("two", &two), ("three", &three)] {
            let mut n = 0;
            loop {
                n += 1;
                let outcome = node
                    .submit(send("a", "b", &format!("{name}-{percent}-{n}")), test_deadline())
                    .await;
                if outcome.is_err() == is_full {
                    break assert!(
                        !is_full || outcome == Err(SubmitError::NoDiskSpace(2)),
                        "{outcome:?}"
                    );
                }
                assert!(n < 1_000);
                sleep(Duration::from_millis(20)).await;
            }
            let (user, device) = phone();
            node.submit(Command::Acknowledge { user, device, seq: 1 }, test_deadline())
                .await
                .unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_entry_writes_more_references_than_its_bound_however_sends_arrive() {
    const MEMBERS: usize = 1_000;
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let nodes = harness.start_three(&storages).await.map(|(node, _)| node);
    nodes[0].submit(send("alice", "bob", "first"), test_deadline()).await.unwrap();
    let follower = nodes.iter().find(|node| node.status().role != "leader").unwrap();
    let deadline = test_deadline() + Duration::from_secs(120);
    let create = Command::CreateConversation {
        owner: user("alice"),
        kind: ConversationKind::Group,
        members: (1..MEMBERS).map(|n| user(&format!("u{n}"))).collect(),
        name: None,
        retention: Retention::Forever,
        client_id: "group".parse().unwrap(),
        attempt: Attempt(1),
    };
    let to_group = |n: usize| Command::Send {
        sender: user("alice"),
        target: Target::Conversation("g-0-1".parse().unwrap()),
        client_id: n.to_string().parse().unwrap(),
        attempt: Attempt(1),
        body: bytes::Bytes::new(),
        content_type: None,
        ttl_ms: None,
    };
    // Submit all at once, so that the first sends' fan-out is estimated before any node knows the group.
    let submit = |command| follower.submit(command, deadline);
    let mut in_progress = vec![submit(create)];
    in_progress.extend((1..=300).map(to_group).map(submit));
    // A new cluster's version may rise between two entries of one batch.
    let upgrade = submit(Command::Activate { version: roost_storage::version::NEWEST });
    in_progress.extend((301..=700).map(to_group).map(submit));
    upgrade.await.unwrap();
    let mut entries = BTreeMap::<u64, usize>::new();
    for (n, outcome) in (0..).zip(in_progress) {
        let committed = outcome.await.unwrap();
        if let Reply::Sent { seq, .. } = committed.reply {
            assert_eq!(seq, n);
        }
        *entries.entry(committed.index).or_default() += MEMBERS;
    }
    // A batch that the leader split is answered with the index of its last entry, so count entries too.
    let (first, last) = (entries.keys().min().unwrap(), entries.keys().max().unwrap());
    let written = 701 * MEMBERS;
    assert!(
        (last - first + 1) as usize >= written.div_ceil(TARGET_BATCH_REFERENCES),
        "{entries:?}"
    );
    assert_eq!(tail(follower, "u1").await, 701);
}
