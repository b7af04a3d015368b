//! Tests eviction of old messages on three nodes: it runs only if it can resolve the disk shortage, deletes no more than
//! needed, and does not repeat.

use std::time::Duration;

use roost_cluster::{Cluster, EvictionBlocked, NodeChange, SubmitError};
use roost_storage::command::{Actor, Attempt, Command};
use roost_storage::conversations::ConversationKind;
use roost_storage::limits::MESSAGE_SEGMENT_BYTES;
use roost_storage::messages::Target;
use roost_storage::model::ConversationId;
use roost_storage::retention::{EvictStep, Eviction, Retention};
use roost_storage::version;

use crate::common::{DISK_BYTES, NodeStorage, TestCluster, eventually, send, test_deadline, user};

const MESSAGES: u64 = 25;

/// Three nodes, led by the first, with eviction enabled and messages that are nearly all of their stores.
async fn start_with_messages(harness: &TestCluster, storages: &[NodeStorage; 3]) -> [Cluster; 3] {
    let nodes = harness.start_three(storages).await.map(|(node, _)| node);
    eventually("the newest version is active", async || {
        nodes[0].store().active_version() == version::NEWEST
    })
    .await;
    nodes[0].change_nodes(NodeChange::Lead { node: 1 }, test_deadline()).await.unwrap();
    for n in 0..MESSAGES {
        let mut message = send("alice", "bob", &n.to_string());
        if let Command::Send { body, .. } = &mut message {
            // A segment each: space returns in whole segments.
            *body = vec![b'x'; MESSAGE_SEGMENT_BYTES].into();
        }
        let stamped_ms = nodes[0].store().now_ms();
        eventually("the next message gets a time of its own", async || {
            nodes[0].unix_ms() > stamped_ms
        })
        .await;
        nodes[0].submit(message, test_deadline()).await.unwrap();
    }
    set(&nodes[0], None).await;
    for node in &nodes {
        node.read_barrier(test_deadline()).await.unwrap();
        node.store().checkpoint().unwrap();
    }
    nodes
}

async fn set(node: &Cluster, min_age_ms: Option<u64>) {
    node.submit(Command::SetEviction { enabled: Some(true), min_age_ms }, test_deadline())
        .await
        .unwrap();
}

/// Limits a node so that its store takes 95 %.
fn limit_disk(node: &Cluster, storage: &NodeStorage) {
    storage.space.lock().limit = node.store().tier_stats().cold_bytes * 100 / 95;
}

/// The state of eviction and the number of messages, as acknowledged anywhere.
async fn state(node: &Cluster) -> (Eviction, u64) {
    node.read_barrier(test_deadline()).await.unwrap();
    (node.store().view(|view| view.eviction()).unwrap(), node.store().counts().messages)
}

async fn wait_until_blocked(node: &Cluster, why: EvictionBlocked) {
    eventually(&format!("{why:?}"), async || node.status().eviction_blocked == Some(why)).await;
}

async fn wait_for_recovery(node: &Cluster) {
    let eviction = || node.store().view(|view| view.eviction()).unwrap();
    eventually("a round is over", async || eviction().rounds > 0 && eviction().waiting.is_none())
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_needed_is_evicted_once_the_minimum_age_allows_it() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let nodes = start_with_messages(&harness, &storages).await;
    set(&nodes[0], Some(3_600_000)).await;
    nodes.iter().zip(&storages).for_each(|(node, storage)| limit_disk(node, storage));
    wait_until_blocked(&nodes[1], EvictionBlocked::TooFewMessages).await;
    let forecast = nodes[1].would_evict(0).await.unwrap().unwrap().unwrap();
    assert_eq!(state(&nodes[1]).await.1, MESSAGES);

    set(&nodes[0], Some(0)).await;
    for node in &nodes {
        wait_for_recovery(node).await;
        let is_back = async || node.status().disk_space.is_some_and(|space| !space.is_scarce());
        eventually("the space is back", is_back).await;
    }
    let (eviction, left) = state(&nodes[2]).await;
    assert_eq!((eviction.rounds, left), (1, MESSAGES - forecast.messages));
    assert!((19..=20).contains(&left), "{left} are left of 95 %");
}

#[tokio::test(flavor = "multi_thread")]
async fn other_files_on_one_disk_refuse_writes_and_delete_nothing() {
    for is_foreign in [true, false] {
        let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
        let nodes = start_with_messages(&harness, &storages).await;
        {
            // Deleting a fifth of the messages would be enough.
            let added = DISK_BYTES - nodes[2].store().tier_stats().cold_bytes;
            let mut space = storages[2].space.lock();
            *(if is_foreign { &mut space.foreign } else { &mut space.other }) = added;
        }
        wait_until_blocked(&nodes[2], EvictionBlocked::OtherFiles).await;
        let refused = nodes[2].submit(send("alice", "bob", "more"), test_deadline()).await;
        assert_eq!(refused, Err(SubmitError::NoDiskSpace(3)));
        let (eviction, left) = state(&nodes[0]).await;
        assert_eq!((eviction.rounds, left), (0, MESSAGES));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_restart_nor_another_leader_evicts_again_before_the_space_is_back() {
    let (harness, storages) = (TestCluster::new(3), NodeStorage::three());
    let [one, two, three] = start_with_messages(&harness, &storages).await;
    // Its engine keeps its files for now.
    storages[1].space.lock().store = two.store().tier_stats().cold_bytes;
    limit_disk(&two, &storages[1]);
    wait_until_blocked(&two, EvictionBlocked::SpaceNotBack).await;
    let (eviction, left) = state(&two).await;
    assert!(eviction.rounds == 1 && left < MESSAGES, "{eviction:?}, {left}");

    two.shutdown(Duration::ZERO).await;
    drop(two);
    harness.wait_for_free_port(2).await;
    one.change_nodes(NodeChange::Lead { node: 3 }, test_deadline()).await.unwrap();
    let (two, _) = harness.start(2, &storages[1]).await;
    wait_until_blocked(&two, EvictionBlocked::SpaceNotBack).await;
    assert_eq!(state(&three).await, (eviction, left));

    storages[1].space.lock().store = 0;
    wait_for_recovery(&two).await;
    assert_eq!(state(&one).await.1, left);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_are_evicted_before_the_queues_of_many_users_are_trimmed() {
    const MEMBERS: u64 = 6_000;
    let (harness, storage) = (TestCluster::new(1), NodeStorage::new(1));
    let (node, _) = harness.start(1, &storage).await;
    eventually("the newest version is active", async || {
        node.store().active_version() == version::NEWEST
    })
    .await;
    let id: ConversationId = "c-0-1".parse().unwrap();
    let create = Command::CreateConversation {
        owner: user("ann"),
        kind: ConversationKind::Channel,
        members: Vec::new(),
        name: None,
        retention: Retention::Forever,
        client_id: "channel".parse().unwrap(),
        attempt: Attempt(1),
    };
    let members: Vec<_> = (0..MEMBERS).map(|n| user(&format!("m{n:04}"))).collect();
    let joins = members.chunks(1_000).map(|some| Command::AddMembers {
        actor: Actor::Admin,
        conversation: id.clone(),
        members: some.to_vec(),
    });
    let posts = ["1", "2"].map(|name| {
        let mut post = send("ann", "ann", name);
        if let Command::Send { target, .. } = &mut post {
            *target = Target::Conversation(id.clone());
        }
        post
    });
    for command in [create].into_iter().chain(joins).chain(posts) {
        node.submit(command, test_deadline()).await.unwrap();
    }
    let stamped_ms = node.store().now_ms();
    eventually("the posts are old", async || node.unix_ms() > stamped_ms).await;
    set(&node, None).await;
    let step = EvictStep::Begin { before_ms: u64::MAX, node: 2, held: 0 };
    let began =
        node.submit(Command::Evict { version: 1, step }, test_deadline()).await.unwrap().index;

    let is_trimmed = |member| node.store().queue_bounds(member).unwrap().head > 1;
    eventually("the first queue is trimmed", async || is_trimmed(&members[0])).await;
    // A queue changes during its entry, and the counts only at the entry's end.
    node.read_barrier(test_deadline()).await.unwrap();
    assert_eq!(node.store().counts().messages, 1);
    eventually("the round is over", async || {
        !node.store().view(|view| view.eviction()).unwrap().is_running()
    })
    .await;
    assert!(members.iter().all(is_trimmed));
    assert!(node.applied() - began < MEMBERS / 10, "{} entries", node.applied() - began);
}
