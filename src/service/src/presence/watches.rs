//! Watched users: each node's report of their devices, and what watchers were last sent.
//!
//! A device is online while any node has it, so moving between nodes does not flicker. A disconnected device stays
//! online for [`OFFLINE_GRACE`], unless a client queries it: then both the response and the watchers get the actual state.
//!
//! Query responses and unsolicited updates may be reordered. Queries are numbered, and a response never overwrites an
//! update received after the query began, or the response to a later query. If it was in fact newer, another update is
//! on its way. Updates have no number and may arrive late, so their users are polled in the next round.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;
use std::time::Duration;

use roost_cluster::{NodeId, OnlineDevice, OnlineUser};
use roost_protocol::{PresencePush, Push, build};
use roost_storage::model::UserId;
use tokio::time::Instant;

use crate::devices::device_kind_out;
use crate::hub::notifier::Notifier;

/// A device that reconnects within this time is not reported as offline.
pub(crate) const OFFLINE_GRACE: Duration = Duration::from_secs(1);
/// Maximum users that clients of one node may watch together.
pub(crate) const MAX_USERS: usize = 256 * 1024;
/// Each user is polled once in this many rounds.
const ROUNDS_PER_CYCLE: usize = 10;
/// The maximum users per polling round.
const USERS_PER_ROUND: usize = 1_000;

/// Where a device is connected: another node, or this one.
pub(crate) type Location = Option<NodeId>;

/// The watch limit is reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LimitReached;

/// All watched users.
#[derive(Debug, Default)]
pub(crate) struct Watches {
    users: BTreeMap<UserId, Watched>,
    /// A logical clock that orders queries and updates.
    clock: u64,
    /// Users with a disconnected device, and when its grace period ends.
    grace_expiries: VecDeque<(Instant, UserId)>,
    /// The last user polled.
    poll_cursor: Option<UserId>,
    /// Users with an unsolicited update since then.
    needs_poll: BTreeSet<UserId>,
}

#[derive(Debug, Default)]
struct Watched {
    watchers: Vec<Arc<Notifier>>,
    reports: Vec<NodeReport>,
    visible: Vec<VisibleDevice>,
    /// Queries in flight for this user.
    pending_queries: u32,
}

/// A node's latest report.
#[derive(Debug)]
struct NodeReport {
    location: Location,
    /// The logical time of its query, or of the update's arrival.
    at: u64,
    devices: Vec<OnlineDevice>,
}

/// A device that counts as online.
#[derive(Debug)]
struct VisibleDevice {
    device: OnlineDevice,
    /// Since when no node has it.
    disconnected_at: Option<Instant>,
}

impl Watches {
    /// Whether this user is watched or being queried.
    pub(crate) fn has(&self, user: &UserId) -> bool {
        self.users.contains_key(user)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.users.is_empty()
    }

    /// Begins a query for distinct users, and returns its number. [`Watches::done`] must follow.
    ///
    /// # Errors
    /// [`LimitReached`] if too many are watched already.
    pub(crate) fn ask(&mut self, users: &[UserId]) -> Result<u64, LimitReached> {
        let new = users.iter().filter(|user| !self.has(user)).count();
        if self.users.len() + new > MAX_USERS {
            return Err(LimitReached);
        }
        for user in users {
            self.users.entry(user.clone()).or_default().pending_queries += 1;
        }
        self.clock += 1;
        Ok(self.clock)
    }

    /// Ends a query, and drops unwatched users.
    pub(crate) fn done(&mut self, users: &[UserId]) {
        for user in users {
            if let Some(watched) = self.users.get_mut(user) {
                watched.pending_queries -= 1;
            }
            self.remove_if_unused(user);
        }
    }

    fn remove_if_unused(&mut self, user: &UserId) {
        let is_in_use =
            |watched: &Watched| watched.pending_queries > 0 || !watched.watchers.is_empty();
        if !self.users.get(user).is_some_and(is_in_use) {
            self.users.remove(user);
        }
    }

    /// Records a node's response: its complete list of the devices of `users`.
    pub(crate) fn answered(
        &mut self,
        query_id: u64,
        location: Location,
        users: &[UserId],
        online: Vec<OnlineUser>,
        now: Instant,
    ) {
        let mut online: HashMap<UserId, Vec<OnlineDevice>> =
            online.into_iter().map(|online| (online.user, online.devices)).collect();
        for user in users {
            let devices = online.remove(user).unwrap_or_default();
            self.record_report(user, location, devices, Some(query_id), now);
        }
    }

    /// Records an unsolicited update: a node's complete list of these users' devices.
    pub(crate) fn changed(&mut self, location: Location, online: Vec<OnlineUser>, now: Instant) {
        for OnlineUser { user, devices } in online {
            self.record_report(&user, location, devices, None, now);
            if location.is_some() && self.has(&user) {
                self.needs_poll.insert(user);
            }
        }
    }

    /// Drops all devices of a lost node.
    pub(crate) fn lost(&mut self, location: Location, now: Instant) {
        let has = |report: &NodeReport| report.location == location && !report.devices.is_empty();
        let affected = self.users.iter().filter(|(_, watched)| watched.reports.iter().any(has));
        let affected: Vec<UserId> = affected.map(|(user, _)| user.clone()).collect();
        for user in affected {
            self.record_report(&user, location, Vec::new(), None, now);
        }
    }

    /// Records a node's report of a user, unless a newer one arrived since `query_id`.
    fn record_report(
        &mut self,
        user: &UserId,
        location: Location,
        devices: Vec<OnlineDevice>,
        query_id: Option<u64>,
        now: Instant,
    ) {
        let Some(watched) = self.users.get_mut(user) else { return };
        self.clock += 1;
        let at = query_id.unwrap_or(self.clock);
        match watched.reports.iter_mut().find(|report| report.location == location) {
            Some(report) if report.at > at => return,
            Some(report) => *report = NodeReport { location, at, devices },
            None => watched.reports.push(NodeReport { location, at, devices }),
        }
        if watched.publish_changes(user, now, OFFLINE_GRACE) {
            self.grace_expiries.push_back((now + OFFLINE_GRACE, user.clone()));
        }
    }

    /// When the next device that left counts as offline.
    pub(crate) fn next_grace_expiry(&self) -> Option<Instant> {
        self.grace_expiries.front().map(|(at, _)| *at)
    }

    /// Reports devices as offline once their grace period has expired.
    pub(crate) fn expire_grace_periods(&mut self, now: Instant) {
        while self.next_grace_expiry().is_some_and(|at| at <= now) {
            let Some((_, user)) = self.grace_expiries.pop_front() else { return };
            if let Some(watched) = self.users.get_mut(&user) {
                watched.publish_changes(&user, now, OFFLINE_GRACE);
            }
        }
    }

    /// These users' online devices. Ends any grace periods, and notifies the watchers.
    pub(crate) fn online_devices(&mut self, users: &[UserId], now: Instant) -> Vec<OnlineUser> {
        let online = users.iter().map(|user| {
            let devices = self.users.get_mut(user).map(|watched| {
                watched.publish_changes(user, now, Duration::ZERO);
                watched.visible.iter().map(|visible| visible.device.clone()).collect()
            });
            OnlineUser { user: user.clone(), devices: devices.unwrap_or_default() }
        });
        online.collect()
    }

    /// Subscribes a session to these users. It must not watch any of them yet, and a query for them must be in flight.
    pub(crate) fn watch(&mut self, notifier: &Arc<Notifier>, users: &[UserId]) {
        for user in users {
            if let Some(watched) = self.users.get_mut(user) {
                watched.watchers.push(Arc::clone(notifier));
            }
        }
    }

    /// Like [`Self::watch`], and tells the session of the devices that are online.
    pub(crate) fn reveal(&mut self, notifier: &Arc<Notifier>, users: &[UserId], now: Instant) {
        for OnlineUser { user, devices } in self.online_devices(users, now) {
            for device in &devices {
                notify(&[Arc::clone(notifier)], &user, device, true);
            }
        }
        self.watch(notifier, users);
    }

    /// Ends a session's watches of these users.
    pub(crate) fn unwatch<'a>(
        &mut self,
        notifier: &Arc<Notifier>,
        users: impl IntoIterator<Item = &'a UserId>,
    ) {
        for user in users {
            let Some(watched) = self.users.get_mut(user) else { continue };
            let index = watched.watchers.iter().position(|watcher| Arc::ptr_eq(watcher, notifier));
            if let Some(index) = index {
                watched.watchers.swap_remove(index);
                self.remove_if_unused(user);
            }
        }
    }

    /// Ends a session's watch of a user, and tells it that all of its devices are gone.
    pub(crate) fn hide(&mut self, notifier: &Arc<Notifier>, user: &UserId) {
        for visible in self.users.get(user).into_iter().flat_map(|watched| &watched.visible) {
            notify(&[Arc::clone(notifier)], user, &visible.device, false);
        }
        self.unwatch(notifier, [user]);
    }

    /// The sessions that watch a user.
    pub(crate) fn watchers_of(&self, user: &UserId) -> &[Arc<Notifier>] {
        self.users.get(user).map_or(&[], |watched| &watched.watchers)
    }

    /// The sessions that watch anybody, each once.
    pub(crate) fn watchers(&self) -> Vec<Arc<Notifier>> {
        let mut seen = HashSet::new();
        let all = self.users.values().flat_map(|watched| &watched.watchers);
        all.filter(|notifier| seen.insert(Arc::as_ptr(notifier))).cloned().collect()
    }

    /// The next users to poll.
    pub(crate) fn next_round(&mut self) -> Vec<UserId> {
        let count = USERS_PER_ROUND.max(self.users.len().div_ceil(ROUNDS_PER_CYCLE));
        let from = self.poll_cursor.take().map_or(Unbounded, Excluded);
        let next = self.users.range((from, Unbounded)).take(count);
        let next: Vec<UserId> = next.map(|(user, _)| user.clone()).collect();
        if next.len() == count {
            self.poll_cursor = next.last().cloned();
        }
        let mut users = std::mem::take(&mut self.needs_poll);
        users.retain(|user| self.has(user));
        users.extend(next);
        users.into_iter().collect()
    }
}

impl Watched {
    /// Notifies the watchers of changes. Returns whether a device has just disconnected and may still return within
    /// `grace`.
    fn publish_changes(&mut self, user: &UserId, now: Instant, grace: Duration) -> bool {
        let Self { watchers, reports, visible, .. } = self;
        let online = || reports.iter().flat_map(|reports| &reports.devices);
        for device in online() {
            match visible.iter_mut().find(|visible| visible.device.device == device.device) {
                Some(known) => {
                    known.disconnected_at = None;
                    known.device.since_ms = known.device.since_ms.max(device.since_ms);
                }
                None => {
                    visible.push(VisibleDevice { device: device.clone(), disconnected_at: None });
                    notify(watchers, user, device, true);
                }
            }
        }
        let mut has_new_disconnect = false;
        visible.retain_mut(|visible| {
            if online().any(|device| device.device == visible.device.device) {
                return true;
            }
            has_new_disconnect |= visible.disconnected_at.is_none();
            let disconnected_at = *visible.disconnected_at.get_or_insert(now);
            let is_in_grace = now.saturating_duration_since(disconnected_at) < grace;
            if !is_in_grace {
                notify(watchers, user, &visible.device, false);
            }
            is_in_grace
        });
        has_new_disconnect
    }
}

fn notify(watchers: &[Arc<Notifier>], user: &UserId, device: &OnlineDevice, online: bool) {
    if watchers.is_empty() {
        return;
    }
    let push = Arc::new(Push::Presence(build!(PresencePush {
        user: user.clone().into(),
        device: device.device.clone().into(),
        kind: device_kind_out(device.kind),
        online,
    })));
    for watcher in watchers {
        watcher.put(&push);
    }
}

#[cfg(test)]
mod tests {
    use roost_storage::devices::DeviceKind;
    use roost_storage::model::DeviceId;

    use roost_protocol::Push;

    use super::*;

    fn user(name: &str) -> UserId {
        UserId::new(name).unwrap()
    }

    fn bob(devices: &[&str]) -> Vec<OnlineUser> {
        let device = |name: &&str| OnlineDevice {
            device: DeviceId::new(name).unwrap(),
            kind: DeviceKind::App,
            since_ms: 1,
        };
        vec![OnlineUser { user: user("bob"), devices: devices.iter().map(device).collect() }]
    }

    /// A fixture in which one session watches Bob.
    fn watched() -> (Watches, Arc<Notifier>, Instant) {
        let (mut watches, notifier) = (Watches::default(), Arc::new(Notifier::default()));
        watches.ask(&[user("bob")]).unwrap();
        watches.watch(&notifier, &[user("bob")]);
        watches.done(&[user("bob")]);
        (watches, notifier, Instant::now())
    }

    /// The watcher's notifications: connects (`+`) and disconnects (`-`).
    fn notifications(notifier: &Notifier) -> Vec<String> {
        let visible = |push: &Arc<Push>| match &**push {
            Push::Presence(push) => {
                format!("{}{}", if push.online { '+' } else { '-' }, push.device)
            }
            other => panic!("{other:?}"),
        };
        notifier.take_mail().iter().map(visible).collect()
    }

    #[test]
    fn a_device_that_moves_between_nodes_does_not_flicker() {
        let (mut watches, notifier, now) = watched();
        watches.changed(Some(1), bob(&["phone"]), now);
        assert_eq!(notifications(&notifier), ["+phone"]);
        watches.changed(Some(2), bob(&["phone"]), now);
        watches.changed(Some(1), bob(&[]), now);
        watches.expire_grace_periods(now + OFFLINE_GRACE);
        assert!(notifications(&notifier).is_empty());
        watches.changed(Some(2), bob(&[]), now);
        watches.changed(None, bob(&["phone"]), now + OFFLINE_GRACE / 2);
        watches.expire_grace_periods(now + OFFLINE_GRACE * 9);
        assert!(notifications(&notifier).is_empty(), "it came back in time");
    }

    #[test]
    fn a_disconnect_is_reported_once_after_the_grace_period_or_on_a_query() {
        let (mut watches, notifier, now) = watched();
        watches.changed(None, bob(&["phone", "web"]), now);
        watches.changed(None, bob(&["phone"]), now);
        assert_eq!(notifications(&notifier), ["+phone", "+web"]);
        let due = watches.next_grace_expiry().expect("one is leaving");
        watches.expire_grace_periods(due);
        assert_eq!(notifications(&notifier), ["-web"]);
        watches.changed(None, bob(&[]), now);
        assert_eq!(watches.online_devices(&[user("bob")], now), bob(&[]));
        assert_eq!(notifications(&notifier), ["-phone"]);
        watches.expire_grace_periods(now + OFFLINE_GRACE * 9);
        assert!(notifications(&notifier).is_empty() && watches.next_grace_expiry().is_none());
    }

    #[test]
    fn a_node_that_is_gone_has_no_devices() {
        let (mut watches, notifier, now) = watched();
        watches.changed(Some(1), bob(&["phone"]), now);
        watches.changed(Some(2), bob(&["web"]), now);
        assert_eq!(notifications(&notifier), ["+phone", "+web"]);
        watches.lost(Some(2), now);
        watches.expire_grace_periods(now + OFFLINE_GRACE);
        assert_eq!(notifications(&notifier), ["-web"]);
    }

    #[test]
    fn a_response_does_not_override_a_newer_report() {
        let (mut watches, notifier, now) = watched();
        let bobs = [user("bob")];
        let query_id = watches.ask(&bobs).unwrap();
        watches.changed(Some(1), bob(&[]), now);
        watches.answered(query_id, Some(1), &bobs, bob(&["phone"]), now);
        watches.answered(query_id, Some(2), &bobs, bob(&["web"]), now);
        assert_eq!(notifications(&notifier), ["+web"]);
        let query_id = watches.ask(&bobs).unwrap();
        watches.answered(query_id, Some(1), &bobs, bob(&["phone"]), now);
        assert_eq!(notifications(&notifier), ["+phone"]);
    }

    #[test]
    fn the_response_to_the_later_query_wins() {
        let bobs = [user("bob")];
        for later_first in [false, true] {
            let (mut watches, notifier, now) = watched();
            let first = (watches.ask(&bobs).unwrap(), bob(&[]));
            let second = (watches.ask(&bobs).unwrap(), bob(&["phone"]));
            let answers = if later_first { [second, first] } else { [first, second] };
            for (query_id, devices) in answers {
                watches.answered(query_id, Some(1), &bobs, devices, now);
            }
            watches.expire_grace_periods(now + OFFLINE_GRACE);
            assert_eq!(notifications(&notifier), ["+phone"], "{later_first}");
        }
    }

    #[test]
    fn a_user_that_a_peer_reported_unasked_is_queried_next() {
        let (mut watches, _signal, now) = watched();
        watches.ask(&[user("alice"), user("zoe")]).unwrap();
        let users: Vec<UserId> = (0..25_000).map(|n| user(&format!("u{n}"))).collect();
        watches.ask(&users).unwrap();
        watches.next_round();
        watches.changed(None, bob(&["phone"]), now);
        assert!(!watches.next_round().contains(&user("bob")), "this node knows its own devices");
        watches.changed(Some(1), bob(&["phone"]), now);
        let poll_cursor = watches.next_round();
        assert_eq!(poll_cursor.iter().filter(|known| **known == user("bob")).count(), 1);
        assert!(!watches.next_round().contains(&user("bob")));
    }

    #[test]
    fn every_user_is_polled_and_unwatched_users_are_dropped() {
        let (mut watches, notifier, _) = watched();
        let users: Vec<UserId> = (0..25_000).map(|n| user(&format!("u{n}"))).collect();
        watches.ask(&users).unwrap();
        watches.watch(&notifier, &users);
        let mut requested: Vec<UserId> =
            (0..ROUNDS_PER_CYCLE).flat_map(|_| watches.next_round()).collect();
        requested.sort();
        requested.dedup();
        assert_eq!(requested.len(), 25_001);
        watches.unwatch(&notifier, &users);
        assert!(watches.has(&users[0]), "a query is in flight");
        watches.done(&users);
        assert_eq!((watches.users.len(), watches.watchers().len()), (1, 1));
        watches.unwatch(&notifier, &[user("bob")]);
        assert!(watches.is_empty());
    }
}
