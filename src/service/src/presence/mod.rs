//! Presence queries and subscriptions.
//!
//! The cost depends on watches, not connections. A node queries its peers only about users that its clients watch
//! ([`watches`]), and reports only users that a peer recently queried. Polling recovers lost updates and detects dead
//! nodes. Each round covers some of the watched users, first those that a peer reported, and all within [`ROUND_INTERVAL`] ×
//! 10.

mod recent;
mod recheck;
mod watches;
mod withheld;
pub(crate) mod typing;
pub(crate) mod last_seen;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use parking_lot::Mutex;
use roost_cluster::jobs::{self, Job};
use roost_cluster::{MAX_USERS_PER_CALL, NodeId, OnlineUser};
use roost_config::{MemoryBudget, Share};
use roost_protocol as protocol;
use roost_protocol::size::MAX_PAGE_BYTES;
use roost_protocol::{
    CompactString, ErrorBody, ErrorCode, OnlineDevice, QueryPresence, build, presence_bound,
};
use roost_storage::Gather as _;
use roost_storage::model::UserId;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use self::recheck::Rechecks;
use self::watches::{LimitReached, MAX_USERS, Watches};
use crate::convert::user_ids;
use crate::devices::device_kind_out;
use crate::errors::{OVERLOADED_RETRY_MS, error};
use crate::hub::mailbox::{Full, WATCH_BYTES};
use crate::hub::notifier::Notifier;
use crate::requests::query::{Query, Reader};
use crate::settings::active;
use crate::{Service, policies};

pub(crate) use recent::RecentSet;

/// Maximum users that one connection may watch.
pub const MAX_WATCHED: usize = 5_000;
/// Peer response timeout.
const TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for a peer that did not answer the last query.
const SILENT_PEER_TIMEOUT: Duration = Duration::from_millis(200);
/// A node that is silent for so long has lost its clients.
const PEER_LOST_AFTER: Duration = Duration::from_secs(4);
/// Interval between polling rounds.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// Minimum time that a query subscribes a peer to a user.
const SUBSCRIPTION_TTL: Duration = Duration::from_secs(60);

/// This node's presence state and subscribers.
#[derive(Debug, Default)]
pub(crate) struct Presence {
    state: Mutex<State>,
    /// Signalled when a watched user's device connects or disconnects, or its grace period begins.
    moved: Notify,
    /// Signalled when a device that a peer watches connects or disconnects.
    has_updates: Notify,
    /// Signalled when a user is watched.
    watched: Notify,
    /// Signalled when a watch is refused.
    refused: Notify,
    /// Whose watches the policy may no longer allow.
    pub(crate) rechecks: Rechecks,
    /// The users to which one peer can subscribe. It learns of the others by polling.
    max_subscriptions: usize,
}

#[derive(Debug, Default)]
struct State {
    watches: Watches,
    withheld: withheld::Withheld,
    /// Watched users with a local connect or disconnect.
    moved: HashSet<UserId>,
    peers: BTreeMap<NodeId, Peer>,
    /// Counts how often a user was hidden from a session.
    hidden: u64,
}

#[derive(Debug)]
struct Peer {
    /// The users that it subscribed to.
    subscriptions: RecentSet<UserId>,
    /// The subscribed users with a local presence change.
    moved: HashSet<UserId>,
    /// When it answered last.
    answered: Option<Instant>,
    /// Whether it failed to answer the last query.
    silent: bool,
}

impl Peer {
    fn new(max_subscriptions: usize) -> Self {
        let subscriptions = RecentSet::new(SUBSCRIPTION_TTL, max_subscriptions);
        Self { subscriptions, moved: HashSet::new(), answered: None, silent: false }
    }
}

impl Presence {
    pub(crate) fn within(budget: MemoryBudget) -> Self {
        let max_subscriptions = MAX_USERS.min(budget.of(Share::Watches) / WATCH_BYTES / 4);
        Self { max_subscriptions, ..Self::default() }
    }

    /// Records that a device of this user connected or disconnected here.
    pub(crate) fn moved(&self, user: &UserId) {
        let mut state = self.state.lock();
        let State { watches, moved, peers, .. } = &mut *state;
        if watches.has(user) {
            moved.insert(user.clone());
            self.moved.notify_one();
        }
        let now = Instant::now();
        for peer in peers.values_mut() {
            if peer.subscriptions.has(user, now) {
                peer.moved.insert(user.clone());
                self.has_updates.notify_one();
            }
        }
    }

    /// Temporarily subscribes a peer to these users.
    pub(crate) fn asked(&self, peer: NodeId, users: &[UserId]) {
        let now = Instant::now();
        let mut state = self.state.lock();
        let peer = state.peers.entry(peer).or_insert_with(|| Peer::new(self.max_subscriptions));
        for user in users {
            peer.subscriptions.put(user.clone(), now);
        }
    }

    /// Refreshes these users' local devices.
    fn refresh_local(&self, service: &Service, users: &[UserId]) {
        // Under the lock, so that older data cannot overwrite this.
        let mut state = self.state.lock();
        state.watches.changed(None, service.hub.online(users), Instant::now());
        self.moved.notify_one();
    }

    /// Handles a peer's presence update.
    pub(crate) fn on_peer_update(&self, peer: NodeId, online: Vec<OnlineUser>) {
        self.state.lock().watches.changed(Some(peer), online, Instant::now());
        self.moved.notify_one();
    }

    /// Ends all watches of a session.
    pub(crate) fn unwatch(&self, notifier: &Arc<Notifier>) {
        let mut state = self.state.lock();
        state.withheld.forget(notifier);
        state.watches.unwatch(notifier, &notifier.mail.unwatch());
    }

    /// Hides a user from a session, which sees all of that user's devices go offline.
    pub(crate) fn hide(&self, notifier: &Arc<Notifier>, user: &UserId) {
        let mut state = self.state.lock();
        state.hidden += 1;
        if notifier.mail.unwatch_one(user) {
            state.watches.hide(notifier, user);
        }
    }

    /// Ends a peer's subscriptions until its next query.
    fn forget(&self, peer: NodeId) {
        if let Some(peer) = self.state.lock().peers.get_mut(&peer) {
            let Peer { subscriptions, moved, .. } = Peer::new(self.max_subscriptions);
            (peer.subscriptions, peer.moved) = (subscriptions, moved);
        }
    }

    /// Drops the state of peers that have left the cluster.
    fn retain_members(&self, members: &[NodeId]) {
        let mut state = self.state.lock();
        let State { watches, peers, .. } = &mut *state;
        peers.retain(|peer, _| {
            let is_member = members.contains(peer);
            if !is_member {
                watches.lost(Some(*peer), Instant::now());
                self.moved.notify_one();
            }
            is_member
        });
    }

    /// How long to wait for a peer.
    fn peer_timeout(&self, peer: NodeId) -> Duration {
        let state = self.state.lock();
        let silent = state.peers.get(&peer).is_some_and(|peer| peer.silent);
        if silent { SILENT_PEER_TIMEOUT } else { TIMEOUT }
    }

    /// Records the result of a query to a peer.
    fn answered(
        &self,
        query_id: u64,
        peer: NodeId,
        users: &[UserId],
        online: Option<Vec<OnlineUser>>,
    ) {
        let now = Instant::now();
        let mut state = self.state.lock();
        let peer_state =
            state.peers.entry(peer).or_insert_with(|| Peer::new(self.max_subscriptions));
        peer_state.silent = online.is_none();
        if online.is_some() {
            peer_state.answered = Some(now);
        } else if peer_state
            .answered
            .is_some_and(|at| now.saturating_duration_since(at) < PEER_LOST_AFTER)
        {
            return;
        }
        state.watches.answered(query_id, Some(peer), users, online.unwrap_or_default(), now);
        self.moved.notify_one();
    }
}

impl Query for QueryPresence {
    /// # Errors
    /// `too_large` if the connection watches too many users, or the answer fits into no frame;
    /// `overloaded` if the node's clients do; `not_available` if the node cannot confirm which policy is in force.
    async fn answer(self, by: Reader<'_>) -> Result<protocol::Presence, ErrorBody> {
        let (service, user, notifier, deadline) = (by.service, &by.user, &by.notifier, by.deadline);
        let presence = &service.hub.presence;
        let mut requested = user_ids(&self.users)?;
        requested.sort_unstable();
        requested.dedup();
        if requested.is_empty() {
            presence.unwatch(notifier);
            return Ok(protocol::Presence::default());
        }
        let round = presence.rechecks.round();
        let settings = active::fresh(service, deadline).await?;
        loop {
            let hidden = presence.state.lock().hidden;
            let users =
                policies::visible(service, settings.policies.presence, user, requested.clone())
                    .await?;
            let _query = ask(service, &users).await.map_err(|LimitReached| watch_limit_error())?;
            // No await from here on, so later changes are pushed after this response.
            let mut state = presence.state.lock();
            if state.hidden == hidden {
                let answer = watch(&mut state, &by, &requested, &users);
                if !state.withheld.is_empty() {
                    presence.refused.notify_one();
                }
                // A recheck that began meanwhile has missed these watches.
                if presence.rechecks.round() != round {
                    presence.rechecks.add(user);
                }
                return answer;
            }
        }
    }
}

/// Reads and watches the users that the caller may see; the others appear offline.
fn watch(
    state: &mut State,
    by: &Reader<'_>,
    requested: &[UserId],
    users: &[UserId],
) -> Result<protocol::Presence, ErrorBody> {
    let mut online: BTreeMap<CompactString, _> =
        requested.iter().map(|user| (user.clone().into(), Vec::new())).gather();
    online.extend(online_out(state.watches.online_devices(users, Instant::now())));
    if presence_bound(&online) > MAX_PAGE_BYTES {
        let message = "these users' online devices do not fit in one frame; request fewer users";
        return Err(error(ErrorCode::TooLarge, message));
    }
    let Reader { service, user: watcher, notifier, .. } = by;
    if !notifier.is_quiet() {
        let count = notifier.mail.count_unwatched(requested);
        notifier.reserve_watches(&service.hub.memory.watches, watcher, count)?;
        // Earlier watches of those who are hidden by now end.
        for user in requested.iter().filter(|user| users.binary_search(user).is_err()) {
            if notifier.mail.unwatch_one(user) {
                state.watches.hide(notifier, user);
            }
            state.withheld.add(notifier, watcher, user);
        }
        let new = notifier.mail.watch(watcher, users, MAX_WATCHED).map_err(|Full| too_many())?;
        state.watches.watch(notifier, &new);
    }
    Ok(build!(protocol::Presence { users: online }))
}

/// These users' online devices, on all nodes that respond.
pub(crate) async fn online(service: &Service, users: &BTreeSet<UserId>) -> Vec<OnlineUser> {
    let users: Vec<UserId> = users.iter().cloned().collect();
    let mut online = Vec::new();
    for users in users.chunks(MAX_USERS_PER_CALL) {
        // Users count as offline if the watch limit prevents the query.
        if let Ok(_query) = ask(service, users).await {
            online.extend(
                service.hub.presence.state.lock().watches.online_devices(users, Instant::now()),
            );
        }
    }
    online
}

fn watch_limit_error() -> ErrorBody {
    error(ErrorCode::Overloaded, "too many users are being watched on this node")
        .after_ms(OVERLOADED_RETRY_MS)
}

fn too_many() -> ErrorBody {
    let message = format!(
        "a connection can watch at most {MAX_WATCHED} users; `presence` with no users ends all watches"
    );
    error(ErrorCode::TooLarge, message)
}

/// Devices that are online, for clients.
pub(crate) fn online_out(online: Vec<OnlineUser>) -> BTreeMap<CompactString, Vec<OnlineDevice>> {
    let device_out = |device: roost_cluster::OnlineDevice| {
        build!(OnlineDevice {
            device: device.device.into(),
            kind: device_kind_out(device.kind),
            since_ms: device.since_ms,
        })
    };
    let users = online.into_iter().map(|OnlineUser { user, devices }| {
        (user.into(), devices.into_iter().map(device_out).collect())
    });
    users.gather()
}

/// A query in progress. Its users' state is kept until it is dropped.
struct PendingQuery<'a> {
    presence: &'a Presence,
    users: &'a [UserId],
    number: u64,
}

impl<'a> PendingQuery<'a> {
    fn begin(presence: &'a Presence, users: &'a [UserId]) -> Result<Self, LimitReached> {
        let number = presence.state.lock().watches.ask(users)?;
        presence.watched.notify_one();
        Ok(Self { presence, users, number })
    }
}

impl Drop for PendingQuery<'_> {
    fn drop(&mut self) {
        self.presence.state.lock().watches.done(self.users);
    }
}

/// Queries all nodes, including this one, and waits until each has responded or timed out.
async fn ask<'a>(
    service: &'a Service,
    users: &'a [UserId],
) -> Result<PendingQuery<'a>, LimitReached> {
    let presence = &service.hub.presence;
    let query_id = PendingQuery::begin(presence, users)?;
    presence.refresh_local(service, users);
    let peers = service.cluster.peers();
    presence.retain_members(&peers);
    let peers = peers.into_iter().map(async |peer| {
        let deadline = Instant::now() + service.cluster.timing().scale(presence.peer_timeout(peer));
        let online = service.cluster.ask_online(peer, users.to_vec(), deadline).await;
        presence.answered(query_id.number, peer, users, online.ok());
    });
    join_all(peers).await;
    Ok(query_id)
}

/// Keeps watchers and peers informed.
pub(crate) fn start(service: &Arc<Service>) {
    service.spawn(Job::on_demand("presence"), |it| follow(it).boxed());
    service.spawn(Job::every("presence_polls", ROUND_INTERVAL), |it| poll_watched(it).boxed());
    service.spawn(Job::on_demand("presence_rights").critical(), |it| recheck::run(it).boxed());
    service
        .spawn(Job::on_demand("presence_reports").finishes_step(), |it| notify_peers(it).boxed());
    service.spawn(Job::on_demand("presence_withheld"), |it| withheld::run(it).boxed());
    service.spawn(last_seen::job(), |it| last_seen::run(it).boxed());
}

/// Notifies local watchers of local presence changes and expired grace periods.
async fn follow(service: &Service) {
    let presence = &service.hub.presence;
    loop {
        let leaving = presence.state.lock().watches.next_grace_expiry();
        let due = async {
            match leaving {
                Some(at) => sleep_until(at).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = jobs::idle(presence.moved.notified()) => {}
            () = due => {}
        }
        let moved: Vec<UserId> = presence.state.lock().moved.drain().collect();
        for users in moved.chunks(MAX_USERS_PER_CALL) {
            presence.refresh_local(service, users);
        }
        presence.state.lock().watches.expire_grace_periods(Instant::now());
    }
}

/// Polls the watched users in rounds, while there are any.
async fn poll_watched(service: &Service) {
    let presence = &service.hub.presence;
    loop {
        if presence.state.lock().watches.is_empty() {
            jobs::idle(presence.watched.notified()).await;
        }
        jobs::tick().await;
        let users = presence.state.lock().watches.next_round();
        for users in users.chunks(MAX_USERS_PER_CALL) {
            // This cannot hit the limit, since these users are already watched.
            drop(ask(service, users).await);
        }
    }
}

/// Sends local presence changes to subscribed peers, until the node stops.
async fn notify_peers(service: &Service) {
    let mut stopping = std::pin::pin!(service.stopping());
    loop {
        tokio::select! {
            () = jobs::idle(service.hub.presence.has_updates.notified()) => send_changes(service).await,
            () = &mut stopping => return,
        }
    }
}

/// Sends peers the local changes since the last update.
pub(crate) async fn send_changes(service: &Service) {
    let presence = &service.hub.presence;
    let moved: Vec<(NodeId, Vec<UserId>)> = {
        let mut state = presence.state.lock();
        let updates = state.peers.iter_mut().filter(|(_, peer)| !peer.moved.is_empty());
        updates.map(|(id, peer)| (*id, peer.moved.drain().collect())).collect()
    };
    let calls = moved.into_iter().map(async |(peer, users)| {
        for users in users.chunks(MAX_USERS_PER_CALL) {
            let online = service.hub.online(users);
            if service.cluster.tell_online(peer, online).await.is_err() {
                // A live peer will query again; until then it delays nobody.
                presence.forget(peer);
                return;
            }
        }
    });
    join_all(calls).await;
}
