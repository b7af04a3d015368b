//! Joins and removals that are interrupted at the worst moment, on a network that a test can cut.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use roost_cluster::{
    Cluster, Link, LinkConnection, NodeChange, NodeChangeError, NodeChanged, NodeId, PeerServer,
    TransportError,
};
use roost_launcher::free_address;
use roost_storage::command::{Actor, Attempt, Command, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::model::ConversationId;
use roost_storage::retention::Retention;
use roost_storage::version;

use crate::common::{NodeStorage, TestCluster, eventually, send, test_deadline, user};

/// Nodes that call each other directly.
#[derive(Default)]
pub(crate) struct Net {
    pub(crate) servers: Mutex<BTreeMap<NodeId, PeerServer>>,
    /// Partitioned node pairs, with the lower ID first.
    pub(crate) cut: Mutex<BTreeSet<Pair>>,
    /// A node whose forwarded batches are carried out, but get no response.
    unanswered: Mutex<Option<NodeId>>,
    /// A node that receives no Raft messages.
    without_raft: Mutex<Option<NodeId>>,
    /// Pairs of a caller and a peer whose connection breaks during their next greeting.
    pub(crate) breaks_at_greeting: Mutex<BTreeSet<Pair>>,
    /// A caller whose next greeting is the last request that its peer responds to.
    pub(crate) last_greeting_by: Mutex<Option<NodeId>>,
    /// Pairs that are cut as soon as anybody connects to this node.
    cut_on_connect: Mutex<Option<(NodeId, Vec<Pair>)>>,
}

/// The byte prefixes of requests that forward a batch.
const FORWARD: [[u8; 2]; 2] = [[1, 2], [1, 29]];
/// The byte prefix of a greeting on an open connection.
const HELLO: [u8; 2] = [1, 0];
/// The byte prefix of Raft messages.
const RAFT: [u8; 2] = [1, 1];

type Pair = (NodeId, NodeId);

pub(crate) struct TestLink(pub(crate) Arc<Net>, pub(crate) NodeId);

struct Connection {
    net: Arc<Net>,
    ends: (NodeId, NodeId),
    /// The peer's server at connect time, and whether the handshake is done; `None` once closed.
    peer: Mutex<Option<(PeerServer, bool)>>,
}

#[async_trait]
impl Link for TestLink {
    async fn connect(&self, target: NodeId, _: &str) -> Result<Arc<dyn LinkConnection>, String> {
        let server = self.0.servers.lock().get(&target).cloned().ok_or("down")?;
        if let Some((_, pairs)) = self.0.cut_on_connect.lock().take_if(|(node, _)| *node == target)
        {
            self.0.cut.lock().extend(pairs);
        }
        let peer = Mutex::new(Some((server, false)));
        Ok(Arc::new(Connection { net: self.0.clone(), ends: (self.1, target), peer }))
    }

    async fn serve(&self, server: PeerServer) {
        self.0.servers.lock().insert(self.1, server);
    }

    async fn close(&self) {
        self.0.servers.lock().remove(&self.1);
    }
}

#[async_trait]
impl LinkConnection for Connection {
    async fn exchange(&self, request: Vec<Bytes>) -> Result<Bytes, TransportError> {
        let ((from, to), request) = (self.ends, Bytes::from(request.concat()));
        if request.starts_with(&RAFT) && *self.net.without_raft.lock() == Some(to) {
            return Err(TransportError::Unreachable("dropped".to_owned()));
        }
        if request.starts_with(&HELLO) && self.net.breaks_at_greeting.lock().remove(&self.ends) {
            return Err(TransportError::Lost("closed".to_owned()));
        }
        let is_open = !self.net.cut.lock().contains(&(from.min(to), from.max(to)))
            && self.net.servers.lock().contains_key(&to);
        let peer = self
            .peer
            .lock()
            .as_mut()
            .map(|(server, greeted)| (server.clone(), std::mem::replace(greeted, true)));
        let answer = match peer.filter(|_| is_open) {
            None => Err("cut".to_owned()),
            Some((server, false)) => server.greet(from, &request).await.map(|(answer, _)| answer),
            Some((server, true)) => server.answer(from, &request).await,
        };
        let is_caller = |caller: &mut NodeId| *caller == from && request.starts_with(&HELLO);
        if self.net.last_greeting_by.lock().take_if(is_caller).is_some() {
            self.net.servers.lock().remove(&to);
        }
        let is_unanswered = || {
            FORWARD.iter().any(|it| request.starts_with(it))
                && *self.net.unanswered.lock() == Some(from)
        };
        if is_unanswered() {
            while is_unanswered() {
                tokio::time::sleep(roost_launcher::POLL).await;
            }
            return Err(TransportError::Lost("no response".to_owned()));
        }
        answer.map(Bytes::from).map_err(TransportError::Lost)
    }

    fn is_closed(&self) -> bool {
        self.peer.lock().is_none()
    }

    fn close(&self) {
        self.peer.lock().take();
    }
}

/// Starts a node on an empty disk.
pub(crate) async fn start(
    harness: &TestCluster,
    net: &Arc<Net>,
    id: NodeId,
    store_id: u64,
) -> Cluster {
    let link = Arc::new(TestLink(net.clone(), id));
    let (node, _) = harness.start_on(id, &NodeStorage::new(store_id), Some(link)).await;
    eventually("it listens", async || net.servers.lock().contains_key(&id)).await;
    node
}

/// Three nodes that have stored a message.
pub(crate) async fn three(harness: &TestCluster, net: &Arc<Net>) -> [Cluster; 3] {
    let nodes = [
        start(harness, net, 1, 1).await,
        start(harness, net, 2, 2).await,
        start(harness, net, 3, 3).await,
    ];
    nodes[0].submit(send("alice", "bob", "m"), test_deadline()).await.unwrap();
    nodes
}

/// Repeats a change as an operator does, until it is done or refused.
pub(crate) async fn change(at: &Cluster, change: NodeChange) -> Result<(), String> {
    let deadline = test_deadline();
    loop {
        // A transfer of leadership is one election, which a node that lags loses.
        let ends = match change {
            NodeChange::Lead { .. } => tokio::time::Instant::now() + Duration::from_secs(3),
            _ => deadline,
        };
        match at.change_nodes(change.clone(), ends).await {
            Ok(NodeChanged::Done) => return Ok(()),
            Err(NodeChangeError::Refused(why)) => return Err(why),
            other => assert!(tokio::time::Instant::now() < deadline, "{change:?}: {other:?}"),
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_whose_leader_was_lost_before_it_committed_completes_at_the_next_one() {
    let (mut harness, net) = (TestCluster::new(3), Arc::new(Net::default()));
    let [one, two, _three] = three(&harness, &net).await;
    change(&one, NodeChange::Lead { node: 1 }).await.unwrap();
    harness.peers.insert(4, free_address().to_string());
    let four = start(&harness, &net, 4, 4).await;
    let add = NodeChange::Add { node: 4, peer_addr: harness.peers[&4].clone() };

    *net.cut_on_connect.lock() = Some((4, vec![(1, 2), (1, 3)]));
    let has_entries = eventually("it is a learner", async || four.status().nodes.contains_key(&4));
    tokio::select! {
        ended = one.change_nodes(add.clone(), test_deadline()) => panic!("without a majority: {ended:?}"),
        () = has_entries => {}
    }
    one.shutdown(Duration::ZERO).await;
    eventually("another node leads", async || {
        two.status().leader.is_some_and(|leader| leader != 1)
    })
    .await;
    assert!(!two.status().nodes.contains_key(&4));

    change(&two, add).await.unwrap();
    four.submit(send("alice", "bob", "with its vote"), test_deadline()).await.unwrap();
    four.read_barrier(test_deadline()).await.unwrap();
    assert_eq!(four.store().counts().messages, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_that_moves_before_it_receives_the_membership_announces_its_address() {
    let (mut harness, net) = (TestCluster::new(3), Arc::new(Net::default()));
    let [one, _two, _three] = three(&harness, &net).await;
    eventually("the newest version is active", async || {
        one.store().active_version() == version::NEWEST
    })
    .await;
    *net.without_raft.lock() = Some(4);
    let (storage, link) = (NodeStorage::new(4), Arc::new(TestLink(net.clone(), 4)));
    let peer_addr = free_address().to_string();
    harness.peers.insert(4, peer_addr.clone());
    let (four, _) = harness.start_on(4, &storage, Some(link.clone())).await;
    eventually("it listens", async || net.servers.lock().contains_key(&4)).await;
    let join = NodeChange::Join { node: 4, peer_addr, replica: true, replaces: None };
    change(&one, join).await.unwrap();
    four.shutdown(Duration::ZERO).await;

    // Its configuration does not name the leader.
    change(&one, NodeChange::Lead { node: 1 }).await.unwrap();
    harness.peers.remove(&1);
    harness.peers.insert(4, free_address().to_string());
    let (four, _) = harness.start_on(4, &storage, Some(link)).await;
    eventually("the membership has its new address", async || {
        one.status().nodes.get(&4).is_some_and(|node| node.peer_addr == harness.peers[&4])
    })
    .await;
    assert!(four.status().nodes.is_empty());

    *net.without_raft.lock() = None;
    eventually("it catches up", async || four.store().counts().messages == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_moves_announces_its_address_to_a_leader_that_joined_while_it_was_down() {
    let (mut harness, net) = (TestCluster::new(3), Arc::new(Net::default()));
    let (one, _two) = (start(&harness, &net, 1, 1).await, start(&harness, &net, 2, 2).await);
    let (storage, link) = (NodeStorage::new(3), Arc::new(TestLink(net.clone(), 3)));
    let (three, _) = harness.start_on(3, &storage, Some(link.clone())).await;
    eventually("the newest version is active", async || {
        three.store().active_version() == version::NEWEST
    })
    .await;
    three.shutdown(Duration::ZERO).await;
    *net.without_raft.lock() = Some(3);

    let peer_addr = free_address().to_string();
    harness.peers.insert(4, peer_addr.clone());
    let four = start(&harness, &net, 4, 4).await;
    change(&one, NodeChange::Add { node: 4, peer_addr }).await.unwrap();
    change(&one, NodeChange::Lead { node: 4 }).await.unwrap();

    harness.peers.remove(&4);
    harness.peers.insert(3, free_address().to_string());
    let (three, _) = harness.start_on(3, &storage, Some(link)).await;
    eventually("the membership has its new address", async || {
        four.status().nodes[&3].peer_addr == harness.peers[&3]
    })
    .await;
    assert!(!three.status().nodes.contains_key(&4));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_another_cluster_is_not_added_and_stops_nobody() {
    let (harness, net) = (TestCluster::new(3), Arc::new(Net::default()));
    let nodes = three(&harness, &net).await;
    let mut other = TestCluster::new(0);
    other.peers.insert(4, free_address().to_string());
    let alone = start(&other, &net, 4, 4).await;
    alone.submit(send("carol", "dave", "m"), test_deadline()).await.unwrap();
    let add = NodeChange::Add { node: 4, peer_addr: other.peers[&4].clone() };
    let refused = change(&nodes[0], add).await.unwrap_err();
    assert!(refused.contains("already belongs to a cluster"), "{refused}");
    // It assumes that every node with a lower ID has been removed.
    for (node, name) in nodes.iter().zip(["a", "b", "c"]) {
        node.submit(send("alice", "bob", name), test_deadline()).await.unwrap();
        assert_eq!(node.removed(), None);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_a_majority_never_reports_that_another_is_gone() {
    let (harness, net) = (TestCluster::new(3), Arc::new(Net::default()));
    let [one, _two, _three] = three(&harness, &net).await;
    change(&one, NodeChange::Lead { node: 1 }).await.unwrap();
    net.cut.lock().extend([(1, 2), (1, 3)]);
    let deadline = tokio::time::Instant::now() + Duration::from_secs(1);
    let answer = one.change_nodes(NodeChange::Remove { node: 4 }, deadline).await;
    assert!(answer.is_err() && !matches!(answer, Err(NodeChangeError::NotFound(_))), "{answer:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_node_without_a_log_learns_of_it_from_any_configured_peer() {
    let (harness, net) = (TestCluster::new(3), Arc::new(Net::default()));
    let [one, two, three] = three(&harness, &net).await;
    change(&three, NodeChange::Lead { node: 3 }).await.unwrap();
    one.shutdown(Duration::ZERO).await;
    change(&three, NodeChange::Remove { node: 1 }).await.unwrap();
    // The first node would form a cluster, and the first peer that it asks is down.
    two.shutdown(Duration::ZERO).await;
    let wiped = start(&harness, &net, 1, 99).await;
    eventually("it knows that it was removed", async || wiped.removed().is_some()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_that_is_forwarded_again_undoes_no_removal_at_the_same_leader_or_the_next() {
    let (harness, net) = (TestCluster::new(3), Arc::default());
    let [one, _two, three] = three(&harness, &net).await;
    eventually("the newest version is active", async || {
        three.store().active_version() == version::NEWEST
    })
    .await;
    let create = Command::CreateConversation {
        owner: user("ann"),
        kind: ConversationKind::Group,
        members: Vec::new(),
        name: None,
        retention: Retention::Forever,
        client_id: "group".parse().unwrap(),
        attempt: Attempt(1),
    };
    one.submit(create, test_deadline()).await.unwrap();
    let id: ConversationId = "g-0-1".parse().unwrap();
    let count = || one.store().members(&id).unwrap().len();
    for next_leader in [1, 2, 3] {
        change(&three, NodeChange::Lead { node: 1 }).await.unwrap();
        *net.unanswered.lock() = Some(3);
        let (actor, conversation, members) = (Actor::Admin, id.clone(), vec![user("eve")]);
        let add = Command::AddMembers {
            actor: actor.clone(),
            conversation: id.clone(),
            members: members.clone(),
        };
        let adding = three.submit(add, test_deadline());
        eventually("she is a member", async || count() == 2).await;
        one.submit(Command::RemoveMembers { actor, conversation, members }, test_deadline())
            .await
            .unwrap();
        change(&one, NodeChange::Lead { node: next_leader }).await.unwrap();
        *net.unanswered.lock() = None;
        assert_eq!(adding.await.unwrap().reply, Reply::Members { count: 2 });
        one.read_barrier(test_deadline()).await.unwrap();
        assert_eq!(count(), 1, "led by {next_leader}");
    }
}
