//! Non-voting replicas: the role persists, changes on request, and never slows the voters.

use std::sync::Arc;
use std::time::Duration;

use roost_cluster::{Cluster, MAX_NODES, NodeChange, NodeId, Unfit};
use roost_storage::command::Command;
use roost_storage::model::ConversationId;
use roost_storage::store::Thresholds;
use roost_storage::version;

use crate::common::{NodeStorage, TestCluster, eventually, send, test_deadline, user};
use crate::membership::{Net, TestLink, change};

/// Nodes on a network that can be cut. The first ones are voters, and node 1 leads.
struct Fixture {
    harness: TestCluster,
    net: Arc<Net>,
    nodes: Vec<(Cluster, NodeStorage)>,
}

impl Fixture {
    async fn new(voters: u64) -> Self {
        Self::of(TestCluster::new(voters)).await
    }

    async fn of(harness: TestCluster) -> Self {
        let voters = harness.peers.len() as u64;
        let mut fixture = Self { harness, net: Arc::default(), nodes: Vec::new() };
        for id in 1..=voters {
            fixture.start(id, NodeStorage::new(id * 10)).await;
        }
        eventually("the newest version is active", async || {
            fixture.node(1).store().active_version() == version::NEWEST
        })
        .await;
        change(fixture.node(1), NodeChange::Lead { node: 1 }).await.unwrap();
        fixture
    }

    fn node(&self, id: NodeId) -> &Cluster {
        &self.nodes[id as usize - 1].0
    }

    async fn start(&mut self, id: NodeId, storage: NodeStorage) {
        self.harness.peers.entry(id).or_insert_with(|| roost_launcher::free_address().to_string());
        let link = Arc::new(TestLink(self.net.clone(), id));
        let (node, _) = self.harness.start_on(id, &storage, Some(link)).await;
        eventually("it listens", async || self.net.servers.lock().contains_key(&id)).await;
        self.nodes.push((node, storage));
    }

    async fn join(
        &mut self,
        storage: NodeStorage,
        replaces: Option<NodeId>,
    ) -> Result<NodeId, String> {
        let node = self.nodes.len() as u64 + 1;
        self.start(node, storage).await;
        let peer_addr = self.harness.peers[&node].clone();
        change(self.node(1), NodeChange::Join { node, peer_addr, replica: true, replaces }).await?;
        Ok(node)
    }

    async fn add_replica(&mut self) -> NodeId {
        let node = self.join(NodeStorage::new(7), None).await.unwrap();
        eventually("it knows its role", async || self.node(node).status().role == "replica").await;
        node
    }

    /// The voters, as a node knows them once it is up to date.
    async fn voters(&self, at: NodeId) -> Vec<NodeId> {
        self.node(at).read_barrier(test_deadline()).await.unwrap();
        let nodes = self.node(at).status().nodes;
        assert!(nodes.values().all(|node| node.voter != node.replica), "{nodes:?}");
        nodes.into_iter().filter(|(_, node)| node.voter).map(|(id, _)| id).collect()
    }

    async fn write(&self, at: NodeId, name: &str) {
        self.node(at).submit(send("alice", "bob", name), test_deadline()).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_voter_is_demoted_only_after_a_replica_was_promoted() {
    let mut fixture = Fixture::new(1).await;
    fixture.add_replica().await;
    fixture.write(2, "forwarded").await;
    let peer_addr = fixture.harness.peers[&2].clone();
    for (request, reason) in [
        (NodeChange::Demote { node: 1 }, "only voting node"),
        (NodeChange::Remove { node: 1 }, "only voting node"),
        (NodeChange::Lead { node: 2 }, "cannot lead"),
        (NodeChange::Add { node: 2, peer_addr }, "roost node promote 2"),
    ] {
        let refused = change(fixture.node(1), request).await.unwrap_err();
        assert!(refused.contains(reason), "{refused}");
    }
    assert_eq!(fixture.voters(2).await, [1]);

    for request in [NodeChange::Promote { node: 2 }, NodeChange::Demote { node: 1 }] {
        change(fixture.node(2), request.clone()).await.unwrap();
        change(fixture.node(1), request).await.unwrap();
    }
    assert_eq!(fixture.voters(1).await, [2]);
    assert_eq!(fixture.node(1).status().role, "replica");
    fixture.write(1, "at the former leader").await;
    fixture.node(1).shutdown(Duration::ZERO).await;
    fixture.write(2, "alone").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_stops_hands_over_to_a_voter() {
    let mut fixture = Fixture::new(3).await;
    fixture.add_replica().await;
    fixture.node(1).shutdown(Duration::from_secs(20)).await;
    assert!(matches!(fixture.node(1).status().leader, Some(2 | 3)));
    fixture.write(4, "m").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_misses_the_leader_or_all_voters_is_not_ready_and_is_not_promoted() {
    // Another leader, elected on a busy machine, would reach the replica.
    let mut harness = TestCluster::new(3);
    harness.leader = Some(1);
    let mut fixture = Fixture::of(harness).await;
    let (behind, alone) = (fixture.add_replica().await, fixture.add_replica().await);
    fixture.net.cut.lock().extend([(1, behind), (1, alone), (2, alone), (3, alone)]);
    let refused = change(fixture.node(2), NodeChange::Promote { node: alone }).await.unwrap_err();
    assert!(refused.contains("does not respond"), "{refused}");
    fixture.write(2, "m").await;
    eventually("it has no leader", async || fixture.node(behind).unfit() == Some(Unfit::CutOff))
        .await;
    eventually("it is cut off", async || fixture.node(alone).unfit() == Some(Unfit::CutOff)).await;
    assert!(!fixture.node(behind).is_ready() && !fixture.node(alone).is_ready());
    eventually("nothing waits for them", async || {
        fixture.node(1).awaited_members() == [1, 2, 3].into()
    })
    .await;
    fixture.net.cut.lock().clear();
    eventually("they serve", async || {
        fixture.node(behind).is_ready() && fixture.node(alone).is_ready()
    })
    .await;
    assert_eq!(fixture.voters(alone).await, [1, 2, 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_and_a_follower_in_a_minority_stop_serving_until_they_have_caught_up() {
    let fixture = Fixture::new(5).await;
    fixture
        .net
        .cut
        .lock()
        .extend([1, 2].into_iter().flat_map(|few| [(few, 3), (few, 4), (few, 5)]));
    fixture.write(3, "m").await;
    for id in [1, 2] {
        eventually("it is cut off", async || fixture.node(id).unfit() == Some(Unfit::CutOff)).await;
    }
    eventually("the majority serves", async || (3..=5).all(|id| fixture.node(id).is_ready())).await;
    fixture.net.cut.lock().clear();
    for id in [1, 2] {
        eventually("it serves", async || fixture.node(id).unfit().is_none()).await;
        assert_eq!(fixture.node(id).store().counts().messages, 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_replica_stops_no_send_and_evicts_nothing() {
    let mut fixture = Fixture::new(1).await;
    fixture.nodes[0].1.space.lock().store = 1_000_000;
    eventually("it has measured that", async || {
        fixture.node(1).status().disk_space.is_some_and(|it| it.used == 1_000_000)
    })
    .await;
    let evict = Command::SetEviction { enabled: Some(true), min_age_ms: None };
    fixture.node(1).submit(evict, test_deadline()).await.unwrap();
    let storage = NodeStorage::new(7);
    let space = storage.space.clone();
    (space.lock().store, space.lock().limit) = (850_000, 1_000_000);
    fixture.join(storage, None).await.unwrap();
    eventually("it knows its role", async || fixture.node(2).status().role == "replica").await;
    space.lock().store = 1_000_000;
    eventually("it is full", async || fixture.node(2).unfit() == Some(Unfit::DiskFull)).await;
    eventually("the leader knows", async || !fixture.node(1).awaited_members().contains(&2)).await;

    fixture.write(1, "m").await;
    let refused = change(fixture.node(1), NodeChange::Promote { node: 2 }).await.unwrap_err();
    assert!(refused.contains("disk is full"), "{refused}");
    assert_eq!(fixture.node(2).store().counts().messages, 0, "it takes no more of the log");
    assert_eq!(fixture.node(2).would_evict(0).await.unwrap(), Ok(None));
    assert_eq!(fixture.node(2).status().eviction_blocked, None, "it did not try to evict");
    space.lock().limit = u64::MAX;
    eventually("it serves", async || fixture.node(2).is_ready()).await;
    assert_eq!(fixture.node(2).store().counts().messages, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_of_the_largest_size_takes_a_replacement_but_no_further_node() {
    let mut fixture = Fixture::new(1).await;
    for _ in 1..MAX_NODES {
        fixture.join(NodeStorage::new(7), None).await.unwrap();
    }
    let refused = fixture.join(NodeStorage::new(7), None).await.unwrap_err();
    assert!(refused.contains("at most 16 nodes"), "{refused}");
    let new = fixture.join(NodeStorage::new(7), Some(2)).await.unwrap();
    change(fixture.node(1), NodeChange::Remove { node: 2 }).await.unwrap();
    fixture.write(new, "m").await;
    assert_eq!(fixture.node(1).status().nodes.len(), MAX_NODES);
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_with_different_thresholds_refuse_each_other() {
    let storage = |thresholds| NodeStorage { thresholds, ..NodeStorage::new(7) };
    let (small, shipped) = (Thresholds::SMALL, Thresholds::SHIPPED);
    for (own, other) in [(small, shipped), (shipped, small)] {
        let mut fixture =
            Fixture { harness: TestCluster::new(1), net: Arc::default(), nodes: Vec::new() };
        fixture.start(1, storage(own)).await;
        eventually("it is ready", async || fixture.node(1).is_ready()).await;
        let refused = fixture.join(storage(other), None).await.unwrap_err();
        assert!(refused.contains("different thresholds"), "{refused}");
        let same = fixture.join(storage(own), None).await.unwrap();
        fixture.write(same, "m").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_replica_serves_again_once_what_filled_it_is_deleted() {
    let mut fixture = Fixture::new(1).await;
    fixture.add_replica().await;
    for n in 0..40 {
        let mut message = send("alice", "bob", &n.to_string());
        if let Command::Send { body, .. } = &mut message {
            *body = vec![b'x'; 40_000].into();
        }
        fixture.node(1).submit(message, test_deadline()).await.unwrap();
    }
    for (node, _) in &fixture.nodes {
        node.read_barrier(test_deadline()).await.unwrap();
        node.store().checkpoint().unwrap();
    }
    eventually("it has measured that", async || {
        fixture.node(1).status().disk_space.is_some_and(|it| it.used > 1_000_000)
    })
    .await;
    fixture.nodes[1].1.space.lock().limit = 1_000_000;
    eventually("it is full", async || fixture.node(2).unfit() == Some(Unfit::DiskFull)).await;
    eventually("the leader knows", async || !fixture.node(1).awaited_members().contains(&2)).await;

    let conversation = ConversationId::direct(&user("alice"), &user("bob"));
    fixture
        .node(1)
        .submit(Command::DeleteConversation { conversation }, test_deadline())
        .await
        .unwrap();
    eventually("it has caught up", async || fixture.node(2).store().counts().messages <= 1).await;
    eventually("it serves", async || fixture.node(2).is_ready()).await;
}
