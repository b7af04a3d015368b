//! The notifications that a sender has not finished. Each device gets one at a time and backs off alone.
//!
//! Of a burst in one conversation only the newest is sent. Some before it are kept until then, in case it is recalled.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::hash::BuildHasher as _;
use std::time::Duration;

use roost_outbound::Backoff;
use roost_storage::model::{ConversationId, DeviceId, UserId};
use serde_json::Value;
use tokio::time::Instant;

use crate::needs::limits::{MAX_PUSH_AGE_MS, MAX_PUSH_RETRIES};
use crate::needs::notifications::scan::Origin;

const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(2 * 60));
/// Maximum queued notifications per device and conversation.
const PER_CONVERSATION: usize = 20;
/// This many notifications count as a burst.
const BURST: usize = 4;
/// Minimum interval between a conversation's notifications, so that a steady stream uses a third of FCM's 240 per
/// minute.
const SPACING: Duration = Duration::from_millis(750);

/// A user's device.
pub(super) type Recipient = (UserId, DeviceId);

/// A pending notification. Its content is read again for each attempt.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Job {
    pub(super) conversation: ConversationId,
    /// When it arose, in milliseconds since the Unix epoch.
    pub(super) at_ms: u64,
    pub(super) subject: Subject,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Subject {
    /// A message, with where the feed was read to find it.
    Message(Origin),
    /// An update of the badge, as a webhook's event.
    Badge(Value),
}

impl Job {
    /// Whether one replaces the other on the device.
    fn collapses_with(&self, other: &Self) -> bool {
        self.conversation == other.conversation && self.seq().is_some() == other.seq().is_some()
    }

    /// The feed's event, for a message.
    pub(super) fn seq(&self) -> Option<u64> {
        if let Subject::Message(origin) = &self.subject { Some(origin.position.seq) } else { None }
    }
}

#[derive(Debug, Default)]
struct Device {
    in_flight: Option<Job>,
    waiting: VecDeque<Job>,
    /// Delays, as (job, deadline, whether it was sent). A deferred job waits itself; a sent one delays jobs that would
    /// replace it.
    holds: Vec<(Job, Instant, bool)>,
    /// When the first of those ends, while nothing else can be sent.
    wake_at: Option<Instant>,
    /// Failures in a row.
    failures: u32,
    /// When its last pause ends.
    retry_at: Option<Instant>,
    /// A hash of the token of its newest notification.
    token: Option<u64>,
}

impl Device {
    /// The index of the oldest notification that may be sent, or of the newest of its burst.
    fn next(&self) -> Option<usize> {
        let is_sendable = |job: &Job| {
            self.holds.iter().all(|(held, _, is_sent)| {
                !held.collapses_with(job) || !is_sent && job.seq() > held.seq()
            })
        };
        let oldest = self.waiting.iter().position(is_sendable)?;
        let collapses = |it: &Job| it.seq().is_some() && it.collapses_with(&self.waiting[oldest]);
        match self.waiting.iter().filter(|it| collapses(it)).count() >= BURST {
            true => self.waiting.iter().rposition(collapses),
            false => Some(oldest),
        }
    }
}

/// Each device is either in flight or in one of the three waiting lists.
#[derive(Debug, Default)]
pub(super) struct Queue {
    devices: HashMap<Recipient, Device>,
    ready: VecDeque<Recipient>,
    retries: BTreeSet<(Instant, Recipient)>,
    held: BTreeSet<(Instant, Recipient)>,
    len: usize,
}

impl Queue {
    /// Unfinished notifications.
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Devices that wait for a first attempt.
    pub(super) fn ready(&self) -> usize {
        self.ready.len()
    }

    /// Adds a notification; says whether it replaced an older one.
    pub(super) fn push(&mut self, to: Recipient, job: Job) -> bool {
        let device = self.devices.entry(to.clone()).or_insert_with_key(|to| {
            self.ready.push_back(to.clone());
            Device::default()
        });
        if job.seq().is_some()
            && device.in_flight.iter().chain(&device.waiting).any(|it| it.seq() == job.seq())
        {
            return false;
        }
        let woken = device.wake_at.take().and_then(|at| self.held.take(&(at, to)));
        self.ready.extend(woken.map(|(_, to)| to));
        let collapses = |it: &Job| it.collapses_with(&job);
        let is_full = device.waiting.iter().filter(|it| collapses(it)).count() >= PER_CONVERSATION;
        match device.waiting.iter().position(collapses).filter(|_| is_full) {
            Some(oldest) => drop(device.waiting.remove(oldest)),
            None => self.len += 1,
        }
        device.waiting.push_back(job);
        is_full
    }

    /// The next notification to attempt, whose result must be reported. With `may_retry`, retries that are due come first.
    pub(super) fn take(&mut self, now: Instant, may_retry: bool) -> Option<(Recipient, Job)> {
        let is_due =
            |timers: &BTreeSet<(Instant, Recipient)>| timers.first().is_some_and(|it| it.0 <= now);
        while is_due(&self.held) {
            self.ready.push_back(self.held.pop_first()?.1);
        }
        loop {
            let to = match may_retry && is_due(&self.retries) {
                true => self.retries.pop_first()?.1,
                false => self.ready.pop_front()?,
            };
            let device = self.devices.get_mut(&to)?;
            device.holds.retain(|(_, until, _)| now < *until);
            device.in_flight = device.next().and_then(|position| device.waiting.remove(position));
            if let Some(job) = device.in_flight.clone() {
                return Some((to, job));
            }
            device.wake_at = device.holds.iter().map(|(_, until, _)| *until).min();
            match device.wake_at {
                Some(at) => drop(self.held.insert((at, to))),
                None => drop(self.devices.remove(&to)),
            }
        }
    }

    /// Drops a notification that has become obsolete.
    pub(super) fn finish(&mut self, to: Recipient) {
        let Some(device) = self.devices.get_mut(&to) else { return };
        self.len -= usize::from(device.in_flight.take().is_some());
        device.failures = 0;
        self.ready.push_back(to);
    }

    /// Completes a notification after its final response. Returns how many older ones it superseded.
    pub(super) fn sent(&mut self, to: Recipient, now: Instant) -> usize {
        let Some(device) = self.devices.get_mut(&to) else { return 0 };
        let before = device.waiting.len();
        if let Some(job) = device.in_flight.clone().filter(|job| job.seq().is_some()) {
            device.waiting.retain(|it| !(it.collapses_with(&job) && it.seq() < job.seq()));
            device.holds.push((job, now + SPACING, true));
        }
        let merged = before - device.waiting.len();
        self.len -= merged;
        self.finish(to);
        merged
    }

    /// Defers a notification by at least `min`, without blocking the device's others. A newer one may replace it.
    pub(super) fn defer(&mut self, to: Recipient, min: Duration, now: Instant) {
        let Some(device) = self.devices.get_mut(&to) else { return };
        if let Some(job) = device.in_flight.clone() {
            device.holds.push((job, now + BACKOFF.pause(device.failures, min), false));
        }
        self.retry(to, Duration::ZERO, now);
    }

    /// Backs off a device for at least `min`.
    pub(super) fn retry(&mut self, to: Recipient, min: Duration, now: Instant) {
        let Some(device) = self.devices.get_mut(&to) else { return };
        if let Some(job) = device.in_flight.take() {
            let older = device
                .waiting
                .iter()
                .rposition(|it| it.collapses_with(&job) && it.seq() < job.seq());
            device.waiting.insert(older.map_or(0, |position| position + 1), job);
        }
        let at = now + BACKOFF.pause(device.failures, min);
        device.failures += 1;
        device.retry_at = Some(at);
        self.retries.insert((at, to));
    }

    /// Records a device's token. A new one does not wait for the pause of the one before.
    pub(super) fn set_token(&mut self, to: Recipient, token: &str) {
        let token = self.devices.hasher().hash_one(token);
        let Some(device) = self.devices.get_mut(&to) else { return };
        if device.token.replace(token) != Some(token) {
            device.failures = 0;
            let paused = device.retry_at.and_then(|at| self.retries.take(&(at, to)));
            self.ready.extend(paused.map(|(_, to)| to));
        }
    }

    /// Drops what is too old, and the oldest retries past their limit; returns how many.
    pub(super) fn shed(&mut self, now_ms: u64) -> usize {
        let before = self.len;
        let failing = self.devices.values().filter(|device| device.failures > 0);
        let mut times: Vec<u64> = failing.flat_map(|it| &it.waiting).map(|job| job.at_ms).collect();
        times.sort_unstable();
        let excess = &times[..times.len().saturating_sub(MAX_PUSH_RETRIES)];
        let cutoff_ms = excess.last().copied();
        let mut ties = excess.iter().filter(|at_ms| Some(**at_ms) == cutoff_ms).count();
        for device in self.devices.values_mut() {
            let (is_failing, previous_len) = (device.failures > 0, device.waiting.len());
            device.waiting.retain(|job| {
                let is_tie = is_failing && Some(job.at_ms) == cutoff_ms && ties > 0;
                ties -= usize::from(is_tie);
                let is_excess = is_tie || is_failing && Some(job.at_ms) < cutoff_ms;
                !is_excess && now_ms.saturating_sub(job.at_ms) <= MAX_PUSH_AGE_MS
            });
            self.len -= previous_len - device.waiting.len();
        }
        if self.len < before {
            let devices = &mut self.devices;
            self.retries.retain(|(_, to)| {
                !devices.get(to).is_some_and(|it| it.waiting.is_empty())
                    || devices.remove(to).is_none()
            });
        }
        before - self.len
    }

    /// All unfinished notifications.
    pub(super) fn jobs(&self) -> impl Iterator<Item = (&Recipient, &Job)> {
        self.devices
            .iter()
            .flat_map(|(to, it)| it.in_flight.iter().chain(&it.waiting).map(move |job| (to, job)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::notifications::scan::ScanPosition;

    const LONG: Duration = Duration::from_secs(120);

    fn to(n: usize) -> Recipient {
        (format!("u{n}").parse().unwrap(), "phone".parse().unwrap())
    }

    fn job(seq: u64, at_ms: u64) -> Job {
        let subject = Subject::Message(Origin { position: ScanPosition::at(seq), is_large: false });
        Job { conversation: "g".parse().unwrap(), at_ms, subject }
    }

    #[test]
    fn a_failing_device_waits_alone_and_keeps_its_newest_notifications() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        queue.push(to(0), job(1, 0));
        assert_eq!(queue.take(now, true), Some((to(0), job(1, 0))));
        queue.retry(to(0), Duration::from_secs(30), now);
        let collapsed = (1..=50).filter(|seq| queue.push(to(0), job(*seq, 0))).count();
        assert_eq!((collapsed, queue.len()), (30, 20));
        for seq in 1..=3 {
            assert!(!queue.push(to(1), job(seq, 0)));
        }
        for seq in 1..=3 {
            let at = now + Duration::from_secs(26 + seq);
            assert_eq!(queue.take(at, true), Some((to(1), job(seq, 0))));
            assert_eq!(queue.take(at, true), None, "one at a time");
            assert_eq!(queue.sent(to(1), at), 0);
        }
        let later = now + Duration::from_secs(31);
        assert_eq!(queue.take(later, true), Some((to(0), job(50, 0))));
        // It was recalled.
        queue.finish(to(0));
        assert_eq!(queue.take(later, true), Some((to(0), job(49, 0))));
        assert_eq!((queue.sent(to(0), later), queue.len()), (18, 0));
        assert_eq!((queue.take(later + SPACING, true), queue.devices.len()), (None, 0));
    }

    #[test]
    fn a_steady_stream_leaves_most_of_a_devices_allowance() {
        let (mut queue, start, mut sent) = (Queue::default(), Instant::now(), Vec::new());
        for step in 0..640 {
            let now = start + Duration::from_millis(100 * step);
            if step < 600 {
                queue.push(to(0), job(step, 0));
            }
            if let Some((to, job)) = queue.take(now, true) {
                sent.extend(job.seq());
                queue.sent(to, now);
            }
        }
        assert!(sent.len() <= 80 && sent.is_sorted() && sent.ends_with(&[599]), "{sent:?}");
    }

    #[test]
    fn a_deferred_notification_waits_unless_a_newer_one_replaces_it() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        for n in 0..2 {
            queue.push(to(n), job(1, 0));
            queue.take(now, true).unwrap();
            queue.defer(to(n), 2 * LONG, now);
        }
        assert_eq!(queue.take(now + LONG, true), None);
        queue.push(to(0), job(2, 0));
        assert_eq!(queue.take(now + LONG, true), Some((to(0), job(2, 0))));
        assert_eq!(queue.sent(to(0), now + LONG), 1);
        assert_eq!(queue.take(now + 3 * LONG, true), Some((to(1), job(1, 0))));
    }

    #[test]
    fn only_a_new_token_ends_a_pause() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        queue.push(to(0), job(1, 0));
        queue.set_token(to(0), "old");
        queue.take(now, false).unwrap();
        queue.retry(to(0), LONG, now);
        queue.push(to(0), job(2, 0));
        queue.set_token(to(0), "old");
        assert_eq!(queue.take(now, true), None);
        queue.set_token(to(0), "new");
        assert_eq!(queue.take(now, true), Some((to(0), job(1, 0))));
        queue.set_token(to(0), "newer");
        assert_eq!(queue.take(now + LONG, true), None, "one at a time");
    }

    #[test]
    fn the_oldest_retries_go_past_the_limit_and_all_after_an_hour() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        for n in 0..MAX_PUSH_RETRIES + 7 {
            queue.push(to(n), job(1, n as u64 / 5));
            let (to, _) = queue.take(now, false).unwrap();
            queue.retry(to, Duration::ZERO, now);
        }
        queue.push(to(usize::MAX), job(1, 0));
        assert_eq!((queue.shed(0), queue.shed(MAX_PUSH_AGE_MS)), (7, 0));
        let oldest: Vec<_> =
            queue.jobs().filter(|(_, job)| job.at_ms == 0).map(|(to, _)| to).collect();
        assert_eq!(oldest, [&to(usize::MAX)], "it has not failed");
        assert_eq!(queue.shed(2 * MAX_PUSH_AGE_MS), MAX_PUSH_RETRIES + 1);
        assert_eq!((queue.take(now + LONG, true), queue.len(), queue.devices.len()), (None, 0, 0));
    }
}
