//! The leader's scheduler for replies to WeChat followers. When a follower's state changes, it starts a [turn]: a task
//! that sends that follower's pending replies. Each follower has at most one at a time.
//!
//! The scheduler has no durable state. A new leader reads all followers' link records, and resumes from each device's
//! cursor.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use roost_cluster::jobs::{self, Job};
use roost_outbound::Backoff;
use roost_protocol::ErrorBody;
use roost_storage::model::{ConversationId, DeviceId, UserId};
use tokio::task::{Id, JoinSet};
use tokio::time::Instant;

use super::account::{Account, FOLLOWER_PREFIX};
use super::follower::Follower;
use super::turn::{self, Next};
use crate::WeChat;
use crate::needs::outbound::WECHAT;

/// Poll interval for accounts, leadership and timers.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Maximum concurrent turns. Retries may use half of them.
const MAX_CONCURRENT_TURNS: usize = 64;
/// Links that are read at a time.
const PAGE: usize = 500;
pub(super) const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));

/// A follower who is watched, or waits for a turn.
#[derive(Default)]
struct TrackedFollower {
    /// The user whose queue is watched, and the streams in it.
    user: Option<UserId>,
    streams: Vec<ConversationId>,
    /// When its next turn is due at the latest.
    timer: Option<Instant>,
    failures: u32,
    strikes: u32,
    is_running: bool,
    /// Whether the follower is queued, or will be after its current turn.
    is_due: bool,
}

struct Replies {
    service: Arc<WeChat>,
    /// The accounts that this node replies for, and the version of the settings that they were read at.
    accounts: Vec<Arc<Account>>,
    version: Option<u64>,
    /// The cursor of the scan of all links.
    sweep: Option<Option<DeviceId>>,
    known: HashMap<DeviceId, TrackedFollower>,
    ready_queue: VecDeque<DeviceId>,
    timers: BTreeSet<(Instant, DeviceId)>,
    turns: JoinSet<(Option<UserId>, Next)>,
    running: HashMap<Id, DeviceId>,
}

pub(crate) fn job() -> Job {
    Job::every("wechat_replies", POLL_INTERVAL).on_leader().sleeps_when_idle()
}

pub(crate) async fn run(service: &Arc<WeChat>) {
    let (known, ready_queue, timers, turns, running) = Default::default();
    let (accounts, version, sweep) = Default::default();
    let mut replies = Replies {
        service: Arc::clone(service),
        accounts,
        version,
        sweep,
        known,
        ready_queue,
        timers,
        turns,
        running,
    };
    while jobs::is_wanted() {
        // A store that cannot be read now is tried again.
        let is_sweeping = replies.poll().await.is_ok() && replies.sweep.is_some();
        replies.start_turns();
        let pause = if is_sweeping { Duration::ZERO } else { POLL_INTERVAL };
        let has_work = is_sweeping || !replies.timers.is_empty() || !replies.running.is_empty();
        tokio::select! {
            Some(ended) = replies.turns.join_next_with_id() => {
                let (id, (user, next)) = ended.unwrap_or_else(|why| (why.id(), (None, Next::Failed(Duration::ZERO, 0))));
                replies.end_turn(id, user, next);
            }
            () = service.hub().wechat_watches.changed.notified() => {}
            _ = if has_work { jobs::tick_after(pause) } else { jobs::tick() } => {}
        }
    }
    drop(replies.follow_accounts());
    while replies.turns.join_next().await.is_some() {}
}

impl Replies {
    /// Finds out whose turn is due.
    async fn poll(&mut self) -> Result<(), ErrorBody> {
        self.follow_accounts()?;
        let changes = self.service.hub().wechat_watches.take();
        if changes.needs_full_scan {
            self.sweep = Some(None);
        }
        let mut due = Vec::from_iter(changes.devices);
        if !changes.streams.is_empty() {
            // The streams of one whose turn is running are not known yet.
            let reads = |it: &TrackedFollower| {
                it.is_running || it.streams.iter().any(|id| changes.streams.contains(id))
            };
            due.extend(
                self.known.iter().filter(|(_, it)| reads(it)).map(|(device, _)| device.clone()),
            );
        }
        due.iter().for_each(|device| self.wake(device));
        while self.ready_queue.len() + self.running.len() < MAX_CONCURRENT_TURNS / 2
            && self.timers.first().is_some_and(|(at, _)| *at <= Instant::now())
            && let Some((_, device)) = self.timers.pop_first()
        {
            self.known.entry(device.clone()).and_modify(|state| state.timer = None);
            self.wake(&device);
        }
        if let Some(after) = self.sweep.clone().filter(|_| self.ready_queue.len() < PAGE) {
            let links = self
                .service
                .reads
                .view(move |view| view.links(FOLLOWER_PREFIX, after.as_ref(), PAGE))
                .await?;
            self.sweep = links.last().map(|(device, _)| Some(device.clone()));
            let now_ms = self.service.cluster().unix_ms();
            for (device, link) in links {
                let follower = Follower::of(Some(&link));
                if follower.allowance(now_ms).is_some() || follower.left_at_ms.is_some() {
                    self.wake(&device);
                }
            }
        }
        Ok(())
    }

    /// Restarts if the accounts have changed, or the leader has. Running turns end by themselves: aborting one could
    /// repeat its reply.
    fn follow_accounts(&mut self) -> Result<(), ErrorBody> {
        let service = &self.service;
        let version = service.cluster().store().settings_version().filter(|_| jobs::is_wanted());
        if version == self.version {
            return Ok(());
        }
        let all =
            if version.is_some() { service.reads.read_inline(Account::all)? } else { Vec::new() };
        let active: Vec<_> =
            all.into_iter().filter(|it| it.paused.is_none()).map(Arc::new).collect();
        self.version = version;
        if active != self.accounts {
            for ended in self.accounts.iter().filter(|it| !active.contains(it)) {
                service.health().forget(WECHAT, &ended.name);
            }
            service.hub().wechat_watches.reset(!active.is_empty());
            self.sweep = (!active.is_empty()).then_some(None);
            // A change of one account ends no pause of another's followers.
            self.accounts.retain(|it| active.contains(it));
            self.known.retain(|device, state| {
                let is_pausing = state.failures > 0 && state.timer.is_some();
                state.is_due = state.is_running;
                state.is_running
                    || is_pausing && self.accounts.iter().any(|it| it.openid(device).is_some())
            });
            self.timers.retain(|(_, device)| self.known.contains_key(device));
            self.ready_queue.clear();
            self.accounts = active;
        }
        Ok(())
    }

    /// Schedules a turn for a follower, unless it is backing off after a failure.
    fn wake(&mut self, device: &DeviceId) {
        let state = self.known.entry(device.clone()).or_default();
        let is_pausing = state.failures > 0 && state.timer.is_some();
        if !is_pausing && !std::mem::replace(&mut state.is_due, true) && !state.is_running {
            self.ready_queue.push_back(device.clone());
        }
    }

    fn start_turns(&mut self) {
        while self.running.len() < MAX_CONCURRENT_TURNS
            && let Some(device) = self.ready_queue.pop_front()
        {
            let account = self.accounts.iter().find(|account| account.openid(&device).is_some());
            let (Some(account), Some(state)) = (account, self.known.get_mut(&device)) else {
                self.known.remove(&device);
                continue;
            };
            (state.is_running, state.is_due) = (true, false);
            if let Some(at) = state.timer.take() {
                self.timers.remove(&(at, device.clone()));
            }
            let turn = turn::take(
                Arc::clone(&self.service),
                Arc::clone(account),
                device.clone(),
                state.user.take(),
                state.strikes,
            );
            self.running.insert(self.turns.spawn(turn).id(), device);
        }
    }

    fn end_turn(&mut self, id: Id, user: Option<UserId>, next: Next) {
        let Some(device) = self.running.remove(&id) else { return };
        let Some(state) = self.known.get_mut(&device) else { return };
        let (was_woken, failures) = (state.is_due, state.failures);
        *state = TrackedFollower { user, ..TrackedFollower::default() };
        let pause = match next {
            Next::Nothing => None,
            Next::After(pause, streams) => {
                state.streams = streams;
                Some(pause)
            }
            Next::Failed(min, strikes) => {
                (state.failures, state.strikes) = (failures + 1, strikes);
                Some(BACKOFF.pause(failures, min))
            }
        };
        state.timer = pause.map(|pause| Instant::now() + pause);
        match state.timer {
            Some(at) => drop(self.timers.insert((at, device.clone()))),
            None => drop(self.known.remove(&device)),
        }
        if was_woken {
            self.wake(&device);
        }
    }
}
