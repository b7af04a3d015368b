//! A node that lost its log goes on under a new number, as its own successor.
//!
//! The log had its votes and the entries that it had acknowledged, so it must never count under its number again. But its
//! certificate still proves that it is a member. With that, and without a replica, it
//!
//! 1. has the leader add a learner under the next number, which takes a majority of the others: they have all that was
//!    committed, so its own data may go;
//! 2. has that number certified where the cluster's authority is;
//! 3. starts empty as that learner, has its old number removed, and only then asks for a vote, unless it is a replica.
//!
//! Each step may be repeated: the successor's store id follows from the old one, and the leader knows it by that. A
//! successor that has voted can't be claimed a second time, since its predecessor is refused by then.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use roost_raft::{MemberNode, NodeId, Timing, host};
use roost_storage::model::ShardId;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout};

use crate::forward::Route;
use crate::mending::caller;
use crate::nodes::{is_anywhere, newest_number};
use crate::transport::{self, Transport};
use crate::wire::{Answer, Call};
use crate::{Cluster, ClusterOptions, NodeChange, NodeChangeError, NodeChanged, PeerTls};

/// Time for the leader to change the members.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for a neighbour's answer, with such a change.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(6);
/// Time for a node to say that it is there.
const GREETING: Duration = Duration::from_secs(1);
/// Between two attempts to take the place.
const PAUSE: Duration = Duration::from_millis(500);

/// The cluster's certificate authority, as a node has it. All calls may wait for the disk.
pub trait Authority: Send + Sync + 'static {
    /// Whether its key is on this machine.
    fn is_here(&self) -> bool;

    /// The private key of the authority with this fingerprint in PEM, if it is on this machine.
    fn key(&self, fingerprint: &str) -> Option<String>;

    /// Certifies that a key is this node's, in PEM.
    ///
    /// # Errors
    /// Why not, in words.
    fn certify(&self, node: NodeId, request: &CertificateRequest) -> Result<String, String>;
}

/// What a successor wants certified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateRequest {
    /// Its public key, in PEM.
    pub public_key: String,
    /// The names and addresses by which it is reached.
    pub hosts: Vec<String>,
}

/// What a node without a log asks of a neighbour.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Wish {
    /// Can you certify?
    Authority,
    /// If you lead, add my successor as a learner, at this address.
    Number { peer_addr: String },
    /// Certify my successor.
    Certificate { node: NodeId, request: CertificateRequest },
}

/// The answer to each [`Wish`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Granted {
    Authority,
    Number(NodeId),
    Certificate(String),
}

/// The store id of the successor of a node with this one.
pub fn successor_store(store_id: u64) -> u64 {
    store_id.wrapping_add(1)
}

/// The members that the node at a peer address knows. A node that lost all of its data finds its place among them.
///
/// # Errors
/// Why there is no answer.
pub fn members_at<'a>(
    tls: &'a PeerTls,
    address: &'a str,
    timing: Timing,
) -> BoxFuture<'a, Result<BTreeMap<NodeId, MemberNode>, String>> {
    Box::pin(async move {
        let asked =
            timeout(timing.scale(GREETING * 2), transport::members_at(tls, address, timing)).await;
        asked.unwrap_or_else(|_| Err(format!("{address} does not respond")))
    })
}

/// Gets a number and a certificate for the successor of a node that does not run.
///
/// # Errors
/// What each neighbour said. The same call may be repeated, and gives the same number.
pub fn name_successor<'a>(
    options: &'a ClusterOptions,
    neighbours: &'a BTreeMap<NodeId, String>,
    request: CertificateRequest,
) -> BoxFuture<'a, Result<(NodeId, String), String>> {
    Box::pin(async move {
        let asking =
            Asking { transport: caller(options, neighbours)?, shard: options.shard, neighbours };
        let named = asking.successor(options, request).await;
        asking.transport.close().await;
        named
    })
}

struct Asking<'a> {
    transport: Transport,
    shard: ShardId,
    neighbours: &'a BTreeMap<NodeId, String>,
}

impl Asking<'_> {
    async fn successor(
        &self,
        options: &ClusterOptions,
        request: CertificateRequest,
    ) -> Result<(NodeId, String), String> {
        let own = at_hand(options.authority.clone()).await.ok();
        if own.is_none() {
            // First, or a learner would be left that can never start.
            self.any(Wish::Authority).await?;
        }
        let peer_addr = options.peer_addr.clone();
        let Granted::Number(node) = self.any(Wish::Number { peer_addr }).await? else {
            return Err("unexpected response".to_owned());
        };
        let certified = match own {
            Some(authority) => certify(authority, node, request).await,
            None => self.any(Wish::Certificate { node, request }).await,
        };
        match certified? {
            Granted::Certificate(certificate) => Ok((node, certificate)),
            _ => Err("unexpected response".to_owned()),
        }
    }

    /// Asks one neighbour after the other, until one grants it.
    async fn any(&self, wish: Wish) -> Result<Granted, String> {
        let call = Call::Succeed { shard: self.shard, wish };
        let mut refusals = Vec::new();
        for &neighbour in self.neighbours.keys() {
            let deadline = Instant::now() + self.transport.scale(ANSWER_TIMEOUT);
            let why = match self.transport.call(neighbour, None, &call, deadline).await {
                Ok(Answer::Granted(granted)) => return Ok(granted),
                Ok(Answer::Refused(why)) => why,
                Ok(_) => "unexpected response".to_owned(),
                Err(why) => why.to_string(),
            };
            refusals.push(format!("node {neighbour}: {why}"));
        }
        Err(refusals.join("; "))
    }
}

/// Answers a member that lost its log.
pub(crate) async fn grant(
    route: &Route,
    authority: Option<Arc<dyn Authority>>,
    from: NodeId,
    wish: Wish,
) -> Result<Granted, String> {
    match wish {
        Wish::Authority => at_hand(authority).await.map(|_| Granted::Authority),
        Wish::Number { peer_addr } => reserve(route, from, peer_addr)
            .await
            .map(Granted::Number)
            .map_err(|why| why.to_string()),
        Wish::Certificate { node, request } if successor_of(route, from) == Some(node) => {
            certify(at_hand(authority).await?, node, request).await
        }
        Wish::Certificate { node, .. } => Err(format!("it knows no successor with node ID {node}")),
    }
}

async fn at_hand(authority: Option<Arc<dyn Authority>>) -> Result<Arc<dyn Authority>, String> {
    let looked = host::apart(move || authority.filter(|it| it.is_here()));
    looked.await.ok().flatten().ok_or_else(|| "it has no ca.key".to_owned())
}

async fn certify(
    authority: Arc<dyn Authority>,
    node: NodeId,
    request: CertificateRequest,
) -> Result<Granted, String> {
    let made = host::apart(move || authority.certify(node, &request));
    made.await.map_err(|why| why.to_string())?.map(Granted::Certificate)
}

fn successor_of(route: &Route, node: NodeId) -> Option<NodeId> {
    let members = route.replica.members();
    let store_id = successor_store(members.get(&node)?.store_id);
    members.range(node..).find(|(_, member)| member.store_id == store_id).map(|(id, _)| *id)
}

/// Makes a member's successor a learner, if this node leads.
async fn reserve(route: &Route, old: NodeId, peer_addr: String) -> Result<NodeId, NodeChangeError> {
    let deadline = route.deadline(CHANGE_TIMEOUT);
    let next = newest_number(route, deadline).await? + 1;
    let stays = !route.replica.store().retired_nodes().contains(&old);
    let known = route.replica.members().remove(&old).filter(|_| stays);
    let known = known.ok_or(NodeChangeError::NotFound(old))?;
    if is_running(route, old, &known).await {
        // The caller runs on a copy of its folder or of its keys.
        return Err(NodeChangeError::Refused(format!(
            "node {old} is still running at {}",
            known.peer_addr
        )));
    }
    let member = MemberNode {
        peer_addr: if is_anywhere(&peer_addr) { known.peer_addr } else { peer_addr },
        client_addr: known.client_addr,
        store_id: successor_store(known.store_id),
        replica: known.replica,
    };
    // Also where it is known already: only this shows that it is committed.
    let node = successor_of(route, old).unwrap_or(next);
    route.replica.add_learner(node, member, deadline).await?;
    // Another newcomer may have come first.
    if successor_of(route, old) != Some(node) {
        return Err(NodeChangeError::NotAvailable);
    }
    tracing::warn!("node {old} has lost its log, and rejoins as node {node}");
    Ok(node)
}

/// Whether a member answers, on the data folder that it joined with.
async fn is_running(route: &Route, node: NodeId, member: &MemberNode) -> bool {
    let greeted = route.transport.greet(node, Some(member), route.deadline(GREETING));
    node == route.node_id
        || matches!(greeted.await, Ok(Answer::Hello(hello)) if hello.store_id == member.store_id)
}

impl Cluster {
    /// Has the numbers removed that this node had before, and then gets its vote, unless it is a replica. Returns once both are done, by this
    /// call or earlier.
    pub fn succeed(&self, formerly: Vec<NodeId>) -> BoxFuture<'static, ()> {
        let cluster = self.clone();
        Box::pin(async move {
            loop {
                match cluster.take_place(&formerly).await {
                    Ok(NodeChanged::Done) => return,
                    not_yet => tracing::debug!(?not_yet, "this node is not a voter yet"),
                }
                sleep(PAUSE).await;
            }
        })
    }

    async fn take_place(&self, formerly: &[NodeId]) -> Result<NodeChanged, NodeChangeError> {
        let deadline = || self.inner.route.deadline(CHANGE_TIMEOUT);
        self.read_barrier(deadline()).await.map_err(|_| NodeChangeError::NotAvailable)?;
        let mut members = self.inner.route.replica.members();
        for &node in formerly.iter().filter(|node| members.contains_key(node)) {
            self.change_nodes(NodeChange::Remove { node }, deadline()).await?;
        }
        let node = self.node_id();
        if self.inner.route.replica.has_vote(node) || self.is_replica(node) {
            return Ok(NodeChanged::Done);
        }
        let peer_addr = members.remove(&node).ok_or(NodeChangeError::NotFound(node))?.peer_addr;
        self.change_nodes(NodeChange::Add { node, peer_addr }, deadline()).await
    }
}
