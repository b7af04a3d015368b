//! The registry of this node's sessions.
//!
//! The [`Hub`] observes applied entries and notifies the affected users' sessions. It runs on the apply path: one lock,
//! a lookup for each queue that grew, and a flag on each of its sessions. A few sessions are woken inline, many in
//! [`Waves`]. Notifications coalesce: a session flagged twice before it wakes reads its queue once.

mod foreground;
mod untimestamped;

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use roost_cluster::host::is_simulated;
use roost_cluster::{
    ClaimTime, Gap, LiveEvent, NodeId, Observer, OnlineDevice, OnlineUser, TextRequest,
};
use roost_config::MemoryBudget;
use roost_search::Index;
use roost_storage::Fault;
use roost_storage::command::Effect;
use roost_storage::devices::DeviceKind;
use roost_storage::members::Members;
use roost_storage::model::{ConversationId, DeviceId, UserId};
use roost_storage::planted::{self, Bug};
use roost_storage::store::{MetadataKey, View};
use tokio::sync::watch;

use self::foreground::Departures;
pub(crate) use self::untimestamped::UntimestampedSession;
use super::follow::QueueSubscribers;
use super::links::Watches;
use super::notifier::{GREW, Notifier, POLL, REMOVED, REPLACED, STATE_REPLACED, STOPPED};
use super::waves::{MIN_SIMULATED_WAVE, MIN_WAVE, Waves};
use crate::conversations::browse;
use crate::memory::Memory;
use crate::names;
use crate::policies;
use crate::presence::last_seen::PendingLastSeen;
use crate::presence::{Presence, typing};
use crate::profiles::watch::ProfileWatches;
use crate::signals::{self, Live};
use crate::streams::Subscribers;

/// Users that [`Hub::queues_grew`] looks up while it holds the lock that apply needs.
const USERS_PER_LOCK: usize = 1_024;

#[derive(Debug)]
struct SessionEntry {
    device: DeviceId,
    kind: DeviceKind,
    /// The connection time by this node's clock, for display.
    since_ms: u64,
    arrival: Arrival,
    since: ConnectedAt,
    notifier: Arc<Notifier>,
}

impl SessionEntry {
    /// The device, if it is in the foreground, and of a kind that is online while it is connected.
    fn online(&self) -> Option<OnlineDevice> {
        let is_online = matches!(self.kind, DeviceKind::App | DeviceKind::Web);
        (is_online && !self.notifier.is_background()).then(|| OnlineDevice {
            device: self.device.clone(),
            kind: self.kind,
            since_ms: self.since_ms,
        })
    }
}

/// Orders clients by their arrival at this node, before admission. Counted from the node's start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Arrival(u64);

/// When a session's client connected.
#[derive(Debug, Clone, Copy)]
enum ConnectedAt {
    /// The leader's timestamp.
    Known(ClaimTime),
    /// No leader has given a timestamp yet; until then, the newest claim from another node is kept.
    Open { claimed: Option<ClaimTime> },
}

/// The sessions of this node.
#[derive(Debug)]
pub struct Hub {
    users: Mutex<HashMap<UserId, Vec<SessionEntry>>>,
    arrivals: AtomicU64,
    departures: Departures,
    stopped: watch::Sender<Option<String>>,
    queue_subscribers: QueueSubscribers,
    waves: Waves,
    settings: watch::Sender<()>,
    search: Arc<Index>,
    quarantine: OnceLock<PathBuf>,
    pub(crate) memory: Memory,
    pub(crate) presence: Presence,
    pub(crate) subscribers: Subscribers,
    pub(crate) pending_last_seen: PendingLastSeen,
    pub(crate) live: Live,
    pub(crate) profiles: ProfileWatches,
    pub(crate) people: names::Index,
    pub(crate) listed: names::Index,
    pub(crate) links: crate::admin::Links,
    pub wechat_watches: Watches,
    pub(crate) usage: Arc<crate::usage::Counts>,
}

impl Hub {
    /// An empty hub of a node without a memory budget.
    pub fn new() -> Arc<Self> {
        Self::within(MemoryBudget::default())
    }

    /// An empty hub; hand a clone to the cluster as its observer.
    pub fn within(budget: MemoryBudget) -> Arc<Self> {
        let (users, arrivals, queue_subscribers, waves, subscribers) = Default::default();
        let memory = Memory::new(budget);
        let (stopped, settings) = (watch::Sender::new(None), watch::Sender::new(()));
        Arc::new(Self {
            users,
            arrivals,
            departures: Departures::new(),
            stopped,
            queue_subscribers,
            waves,
            settings,
            search: Arc::default(),
            quarantine: OnceLock::new(),
            presence: Presence::within(budget),
            subscribers,
            pending_last_seen: PendingLastSeen::default(),
            live: Live::within(&memory.streaming),
            profiles: ProfileWatches::default(),
            people: names::Index::new(
                crate::people::SOURCE,
                budget.of(roost_config::Share::People) / 8 * 7,
            ),
            listed: names::Index::new(browse::SOURCE, budget.of(roost_config::Share::People) / 8),
            links: crate::admin::Links::default(),
            wechat_watches: Watches::default(),
            usage: Arc::default(),
            memory,
        })
    }

    /// Names the folder with the corrupt files that repairs replaced, which each erasure deletes.
    pub fn set_quarantine(&self, folder: PathBuf) {
        self.quarantine.get_or_init(|| folder);
    }

    /// This node's search index, which is notified of applied changes.
    pub fn search_index(&self) -> &Arc<Index> {
        &self.search
    }

    /// How many devices are connected here.
    pub fn devices(&self) -> usize {
        self.users.lock().values().map(Vec::len).sum()
    }

    /// Wakes the sessions of these users, whose queues grew by an unknown amount. Users without a session here are skipped.
    pub fn queues_grew(&self, grown: &[UserId]) {
        for grown in grown.chunks(USERS_PER_LOCK) {
            let users = self.users.lock();
            let sessions = grown.iter().filter_map(|user| users.get(user)).flatten();
            let notifiers =
                sessions.map(|entry| &entry.notifier).filter(|notifier| notifier.grew(None));
            self.wake(&notifiers.collect::<Vec<_>>());
        }
    }

    /// Retains only the users with a local session.
    pub(crate) fn retain_connected(&self, candidates: &mut Vec<UserId>) {
        let users = self.users.lock();
        candidates.retain(|user| users.contains_key(user));
    }

    /// Wakes sessions whose queues grew.
    fn wake(&self, notifiers: &[&Arc<Notifier>]) {
        let min = if is_simulated() { MIN_SIMULATED_WAVE } else { MIN_WAVE };
        match notifiers.len() < min {
            true => notifiers.iter().for_each(|notifier| notifier.set_flag(GREW)),
            false => self.waves.add(notifiers),
        }
    }

    /// Runs the [`Waves`]. It never returns.
    pub(crate) async fn run_waves(&self) {
        self.waves.run().await;
    }

    /// Why this node stopped at a fault; none while it runs.
    pub fn stopped(&self) -> watch::Receiver<Option<String>> {
        self.stopped.subscribe()
    }

    /// Subscribes to a queue's growth, whether or not its owner is connected.
    pub(crate) fn queue_grew(&self, owner: &UserId) -> watch::Receiver<u64> {
        self.queue_subscribers.follow(owner)
    }

    /// Subscribes to changes of the cluster's settings.
    pub fn settings_changed(&self) -> watch::Receiver<()> {
        self.settings.subscribe()
    }

    /// Which devices of these users are connected here: each user, with or without any.
    pub(crate) fn online(&self, users: &[UserId]) -> Vec<OnlineUser> {
        let registered = self.users.lock();
        let online = users.iter().map(|user| OnlineUser {
            user: user.clone(),
            devices: registered
                .get(user)
                .into_iter()
                .flatten()
                .filter_map(SessionEntry::online)
                .collect(),
        });
        online.collect()
    }

    /// The sessions of these users.
    pub(crate) fn notifiers(&self, users: &[&UserId]) -> Vec<Arc<Notifier>> {
        let registered = self.users.lock();
        let sessions = users.iter().filter_map(|user| registered.get(*user)).flatten();
        sessions.map(|entry| Arc::clone(&entry.notifier)).collect()
    }

    /// The sessions of these users, except one device's.
    pub(crate) fn notifiers_except(
        &self,
        users: &[UserId],
        (sender, device): (&UserId, Option<&DeviceId>),
    ) -> Vec<Arc<Notifier>> {
        let registered = self.users.lock();
        let sessions = users.iter().flat_map(|user| {
            let is_other =
                move |entry: &&SessionEntry| user != sender || Some(&entry.device) != device;
            registered.get(user).into_iter().flatten().filter(is_other)
        });
        sessions.map(|entry| Arc::clone(&entry.notifier)).collect()
    }

    /// Records a client's arrival.
    pub(crate) fn arrival(&self) -> Arrival {
        Arrival(self.arrivals.fetch_add(1, Ordering::Relaxed))
    }

    /// Registers a device's session until the result is dropped. Of two sessions of one device, the later arrival
    /// replaces the other. Without a timestamp, [`UntimestampedSession::set_timestamp`] must follow once it is known.
    pub(crate) fn register(
        self: &Arc<Self>,
        user: &UserId,
        device: (&DeviceId, DeviceKind),
        (arrival, since): (Arrival, Option<ClaimTime>),
        since_ms: u64,
        notifier: Arc<Notifier>,
    ) -> Registration {
        let (device, kind) = device;
        let mut users = self.users.lock();
        let sessions = users.entry(user.clone()).or_default();
        if sessions.iter().any(|entry| entry.device == *device && entry.arrival > arrival) {
            notifier.set_flag(REPLACED);
        } else {
            sessions.retain(|entry| {
                let same = entry.device == *device;
                if same {
                    entry.notifier.set_flag(REPLACED);
                }
                !same
            });
            let since = since.map_or(ConnectedAt::Open { claimed: None }, ConnectedAt::Known);
            let (device, notifier) = (device.clone(), Arc::clone(&notifier));
            // Most users have one session, and a vector would allocate for four.
            sessions.reserve_exact(1);
            sessions.push(SessionEntry { device, kind, since_ms, arrival, since, notifier });
        }
        drop(users);
        if self.stopped.borrow().is_some() {
            // A node that was removed from its cluster still runs, and sends clients elsewhere.
            notifier.set_flag(STOPPED);
        }
        self.presence.moved(user);
        self.subscribers.changed([user]);
        self.record_foreground(user, &notifier);
        Registration { hub: Arc::clone(self), user: user.clone(), notifier }
    }

    /// Timestamps a session that was registered without a leader. Returns `false` if it is gone.
    fn set_timestamp(&self, user: &UserId, notifier: &Arc<Notifier>, time: ClaimTime) -> bool {
        let mut users = self.users.lock();
        let sessions = users.get_mut(user).into_iter().flatten();
        let Some(entry) = sessions.into_iter().find(|entry| Arc::ptr_eq(&entry.notifier, notifier))
        else {
            return false;
        };
        if let ConnectedAt::Open { claimed: Some(claimed) } = entry.since
            && claimed > time
        {
            entry.notifier.set_flag(REPLACED);
        }
        entry.since = ConnectedAt::Known(time);
        true
    }

    fn unregister(&self, user: &UserId, notifier: &Arc<Notifier>) {
        self.record_foreground(user, notifier);
        let mut users = self.users.lock();
        if let Some(sessions) = users.get_mut(user) {
            sessions.retain(|entry| !Arc::ptr_eq(&entry.notifier, notifier));
            if sessions.is_empty() {
                users.remove(user);
            }
        }
        drop(users);
        self.profiles.unwatch(notifier);
        self.presence.unwatch(notifier);
        self.presence.moved(user);
        self.subscribers.changed([user]);
    }

    /// Has every session check whether its access has ended, and poll its queue.
    pub(crate) fn recheck_sessions(&self) {
        self.flag_all(POLL | STATE_REPLACED);
    }

    fn flag_all(&self, flag: u16) {
        for entry in self.users.lock().values().flatten() {
            entry.notifier.set_flag(flag);
        }
    }
}

impl Observer for Hub {
    fn erase(&self, is_first: bool) -> bool {
        self.search.purge(is_first)
            && self.quarantine.get().is_none_or(|folder| {
                let removed = roost_config::disk::remove_folder(folder);
                removed
                    .inspect_err(|why| tracing::warn!(%why, "cannot delete {}", folder.display()))
                    .is_ok()
            })
    }

    fn applied(&self, index: u64, effects: &[Effect]) {
        self.search.applied(index, effects);
        self.queue_subscribers.applied(effects);
        self.wechat_watches.applied(effects);
        // `Noted` reports a change of the metadata record with the key `about`.
        for effect in effects {
            match effect {
                Effect::Noted { about: MetadataKey::Setting(_) } => self.settings.send_replace(()),
                Effect::Noted { about: MetadataKey::User(user) } => {
                    self.people.changed(user.as_str());
                }
                Effect::Listed { conversation } => self.listed.changed(conversation.as_str()),
                _ => {}
            }
        }
        let users = self.users.lock();
        if users.is_empty() || planted::is(Bug::HintLost) {
            return;
        }
        let (mut blocked, mut grown) = (Vec::new(), Vec::new());
        let end = |user, device: Option<&DeviceId>, flag| {
            let sessions = users.get::<UserId>(user).into_iter().flatten();
            let ended = sessions.filter(|entry| device.is_none_or(|it| *it == entry.device));
            ended.for_each(|entry| entry.notifier.set_flag(flag));
        };
        for effect in effects {
            match effect {
                Effect::QueueGrew { user, seq } => {
                    let notifiers =
                        users.get(user).into_iter().flatten().map(|entry| &entry.notifier);
                    grown.extend(notifiers.filter(|notifier| notifier.grew(Some(*seq))));
                }
                Effect::StreamGrew { conversation } => self.subscribers.grew(conversation),
                // A stream may have grown just before the subscription ended.
                Effect::SubscriptionsChanged { user } => {
                    if let Some(sessions) = users.get(user) {
                        let notifiers = sessions.iter().map(|entry| &entry.notifier);
                        grown.extend(notifiers.filter(|notifier| notifier.grew(None)));
                        self.subscribers.changed([user]);
                    }
                }
                Effect::DeviceRemoved { user, device } => end(user, Some(device), REMOVED),
                // A new device has taken its place.
                Effect::CursorMoved { user, device, cursor: 0 } => {
                    end(user, Some(device), REPLACED);
                }
                Effect::SignedOut { user } => end(user, None, REMOVED),
                Effect::Barred { user, by } => {
                    let sessions = users.get(user).into_iter().flatten();
                    blocked.extend(sessions.map(|entry| (Arc::clone(&entry.notifier), by)));
                }
                // Users may have lost the right to see each other's presence.
                Effect::Parted { user } => self.presence.rechecks.add(user),
                Effect::AllParted => self.presence.rechecks.add_all(),
                Effect::Noted { about: MetadataKey::User(user) } => self.profiles.changed(user),
                Effect::CursorMoved { .. }
                | Effect::Linked { .. }
                | Effect::Listed { .. }
                | Effect::Noted { .. }
                | Effect::FileChanged { .. }
                | Effect::MessagesChanged { .. } => {}
            }
        }
        self.wake(&grown);
        drop(users);
        for (notifier, by) in blocked {
            self.presence.hide(&notifier, by);
        }
    }

    fn state_replaced(&self) {
        self.search.state_replaced();
        self.recheck_sessions();
        self.subscribers.changed(self.users.lock().keys());
        self.queue_subscribers.wake_all();
        self.wechat_watches.state_replaced();
        self.profiles.all_changed();
        self.people.all_changed();
        self.listed.all_changed();
        self.presence.rechecks.add_all();
        self.settings.send_replace(());
    }

    fn device_claimed(&self, user: &UserId, device: &DeviceId, time: ClaimTime) {
        let mut users = self.users.lock();
        for entry in users.get_mut(user).into_iter().flatten() {
            if entry.device != *device {
                continue;
            }
            match &mut entry.since {
                ConnectedAt::Known(since) if *since < time => entry.notifier.set_flag(REPLACED),
                ConnectedAt::Known(_) => {}
                ConnectedAt::Open { claimed } => *claimed = (*claimed).max(Some(time)),
            }
        }
    }

    fn asked_online(&self, peer: NodeId, users: &[UserId]) -> Vec<OnlineUser> {
        // Subscribe before reading, so that no change is missed.
        self.presence.asked(peer, users);
        let mut online = self.online(users);
        online.retain(|user| !user.devices.is_empty());
        online
    }

    fn in_foreground(&self, users: Vec<UserId>) -> Vec<UserId> {
        self.recently_in_foreground(users)
    }

    fn peer_online(&self, peer: NodeId, users: Vec<OnlineUser>) {
        self.presence.on_peer_update(peer, users);
    }

    fn typing_audience(
        &self,
        view: &View<'_>,
        conversation: &ConversationId,
        user: &UserId,
    ) -> Result<Arc<Members>, Fault> {
        policies::typing_audience(view, conversation, user)
    }

    fn typing(&self, conversation: &ConversationId, user: &UserId, members: &Members) {
        typing::show(self, conversation, user, members);
    }

    fn text(
        &self,
        view: &View<'_>,
        message: &(ConversationId, u64),
        request: &TextRequest,
    ) -> Result<Option<String>, Fault> {
        signals::leader::answer(self, view, message, request)
    }

    fn live(&self, view: &View<'_>, events: Vec<LiveEvent>) -> Result<Vec<Gap>, Fault> {
        signals::deliver(self, view, events)
    }

    fn redeem_link(&self, secret: &str) -> Option<String> {
        serde_json::to_string(&self.links.redeem(secret)?).ok()
    }

    fn usage(&self) -> Vec<u8> {
        serde_json::to_vec(&self.usage.report()).unwrap_or_default()
    }

    fn turn_away(&self) {
        self.flag_all(STOPPED);
        self.queue_subscribers.wake_all();
    }

    fn stopped(&self, reason: &str) {
        self.stopped.send_replace(Some(reason.to_owned()));
        self.turn_away();
    }
}

/// Keeps a session registered until it is dropped.
#[derive(Debug)]
pub struct Registration {
    hub: Arc<Hub>,
    user: UserId,
    notifier: Arc<Notifier>,
}

impl Registration {
    /// A handle to timestamp this session later, which does not keep it registered.
    pub(crate) fn untimestamped(&self) -> UntimestampedSession {
        UntimestampedSession {
            hub: Arc::clone(&self.hub),
            user: self.user.clone(),
            notifier: Arc::clone(&self.notifier),
        }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.hub.unregister(&self.user, &self.notifier);
    }
}

#[cfg(test)]
mod tests;
