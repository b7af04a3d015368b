//! Fair sharing of the write path: a sender with more than its share in flight waits, and is not refused.
//!
//! All commands pass through the same links, disks and apply loop, so others keep their latency only while those queues are
//! short. The share therefore follows the queueing delay, as a congestion window does, whichever resource is the limit.

use std::collections::VecDeque;
use std::collections::hash_map::{Entry, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::SubmitError;
use roost_storage::model::UserId;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

/// Costs are in bytes. These are the equivalents of a command's fixed work, and of one reference in a queue.
const COMMAND_COST: usize = 1024;
const REFERENCE_COST: usize = 16;
const MIN_SHARE: usize = 32 * 1024;
const INITIAL_SHARE: usize = 1024 * 1024;
const MAX_SHARE: usize = 4 * 1024 * 1024;
/// The tolerated queueing delay is this part of the time without a heavy sender, plus [`MIN_TOLERANCE`].
const TOLERANCE: f64 = 0.4;
const MIN_TOLERANCE: Duration = Duration::from_millis(5);
/// Rounds within which an unusually fast one is forgotten.
const BASE_ROUNDS: u32 = 128;
const MEAN_COST_COMMANDS: usize = 64;
/// A decrease aims at this part of what the path holds without a queue. The queue must drain, or the base would creep up.
const DRAIN_FACTOR: f64 = 0.55;

pub(crate) fn cost(bytes: usize, references: usize) -> usize {
    COMMAND_COST + bytes + REFERENCE_COST * references
}

/// The owner of a share.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Sender {
    /// A user's devices.
    User(UserId),
    /// Writes over HTTP in one user's name.
    OnBehalfOf(UserId),
    /// All writes over HTTP, in whichever user's name.
    Backend,
    Import,
    /// The callbacks of all WeChat accounts.
    WeChat,
}

/// The in-flight cost of each sender on a node.
#[derive(Debug)]
pub(crate) struct Shares(Mutex<State>);

#[derive(Debug)]
struct State {
    accounts: HashMap<Sender, Account>,
    /// The number of [`Sender::User`] accounts.
    users: usize,
    /// A moving average over the last [`MEAN_COST_COMMANDS`] commands.
    mean_cost: usize,
    share: usize,
    max: usize,
    /// While the node's budget is half used, the cost that is divided among the users. The rest is kept for light senders.
    congested_capacity: Option<usize>,
    /// How long a command takes without a heavy sender.
    base_latency: Duration,
    round: Round,
    /// Whether the previous round, whose commands complete in this one, had no heavy sender.
    was_light: bool,
    was_lowered: bool,
}

/// Lasts until a command that began in it is done, so that it shows the effect of the last adjustment.
#[derive(Debug)]
struct Round {
    began: Instant,
    commands: u32,
    total: Duration,
    /// The highest in-flight cost that a sender had when it submitted another command.
    peak: usize,
}

#[derive(Debug, Default)]
struct Account {
    in_flight: usize,
    waiting: VecDeque<(usize, oneshot::Sender<Charge>)>,
}

/// A command's part of its sender's share, until it is dropped.
#[derive(Debug)]
pub(crate) struct Charge {
    shares: Arc<Shares>,
    sender: Sender,
    cost: usize,
    /// Whether it used up the share.
    pub(crate) is_last: bool,
}

impl Shares {
    /// For a node with a budget of `budget_bytes`.
    pub(crate) fn new(budget_bytes: usize) -> Arc<Self> {
        let max = (budget_bytes / 8).clamp(MIN_SHARE, MAX_SHARE);
        let (accounts, round) = (HashMap::new(), Round::from(Instant::now()));
        Arc::new(Self(Mutex::new(State {
            accounts,
            users: 0,
            mean_cost: COMMAND_COST,
            share: INITIAL_SHARE.min(max),
            max,
            congested_capacity: None,
            base_latency: Duration::MAX,
            round,
            was_light: true,
            was_lowered: false,
        })))
    }

    /// Charges a sender that will itself wait while its share [is used up](Self::is_exhausted).
    pub(crate) fn charge(self: &Arc<Self>, sender: Sender, cost: usize) -> Charge {
        self.0.lock().charge(self, sender, cost)
    }

    pub(crate) fn is_exhausted(&self, sender: &Sender) -> bool {
        let state = self.0.lock();
        state.accounts.get(sender).is_some_and(|it| it.in_flight >= state.limit(sender))
    }

    /// Charges a sender once it is within its share, in the order of the calls.
    pub(crate) async fn wait(
        self: &Arc<Self>,
        sender: Sender,
        cost: usize,
        deadline: Instant,
    ) -> Result<Charge, SubmitError> {
        let granted = {
            let mut state = self.0.lock();
            let limit = state.limit(&sender);
            let account = state.accounts.get_mut(&sender);
            let Some(account) =
                account.filter(|it| it.in_flight >= limit || !it.waiting.is_empty())
            else {
                return Ok(state.charge(self, sender, cost));
            };
            let (grant, granted) = oneshot::channel();
            account.waiting.push_back((cost, grant));
            granted
        };
        timeout_at(deadline, granted).await.ok().and_then(Result::ok).ok_or(SubmitError::Overloaded)
    }

    /// The number of users whose devices have commands in flight.
    pub(super) fn active_users(&self) -> usize {
        self.0.lock().users
    }

    pub(super) fn set_congested_capacity(&self, capacity: Option<usize>) {
        self.0.lock().congested_capacity = capacity;
    }

    /// Records a command's latency, and adjusts the share once per round.
    pub(super) fn record_latency(&self, started: Instant, now: Instant) {
        let mut state = self.0.lock();
        if started >= state.round.began && state.round.commands > 0 {
            state.adjust(now);
        }
        state.round.commands += 1;
        state.round.total += now.saturating_duration_since(started);
    }
}

impl From<Instant> for Round {
    fn from(started: Instant) -> Self {
        Self { began: started, commands: 0, total: Duration::ZERO, peak: 0 }
    }
}

impl State {
    fn limit(&self, sender: &Sender) -> usize {
        match (self.congested_capacity, sender) {
            (None, _) => self.share,
            // Every user gets one command, however large, so a sender of small ones gets several.
            (Some(capacity), Sender::User(_)) => {
                (capacity / self.users.max(1)).max(self.mean_cost / 2).min(MIN_SHARE)
            }
            (Some(_), _) => MIN_SHARE,
        }
    }

    fn charge(&mut self, shares: &Arc<Shares>, sender: Sender, cost: usize) -> Charge {
        self.mean_cost = (self.mean_cost * (MEAN_COST_COMMANDS - 1) + cost) / MEAN_COST_COMMANDS;
        let limit = self.limit(&sender);
        let account = self.accounts.entry(sender.clone()).or_insert_with(|| {
            self.users += usize::from(matches!(sender, Sender::User(_)));
            Account::default()
        });
        self.round.peak = self.round.peak.max(account.in_flight);
        account.in_flight += cost;
        Charge { shares: Arc::clone(shares), sender, cost, is_last: account.in_flight >= limit }
    }

    fn adjust(&mut self, now: Instant) {
        let Round { commands, total, peak, .. } = std::mem::replace(&mut self.round, now.into());
        let mean = total / commands;
        // Latency without a heavy sender is due to the links, the disks or the number of users.
        let is_light = peak.min(self.share) <= MIN_SHARE && self.was_light;
        self.was_light = peak.min(self.share) <= MIN_SHARE;
        self.base_latency = if is_light { mean } else { self.base_latency.min(mean) };
        let (delay, tolerated) = (
            mean.saturating_sub(self.base_latency),
            self.base_latency.mul_f64(TOLERANCE) + MIN_TOLERANCE,
        );
        self.base_latency += delay.min(tolerated) / BASE_ROUNDS;
        // The commands of the round after a decrease were admitted before it.
        if std::mem::take(&mut self.was_lowered) {
            return;
        }
        let share = if delay > tolerated {
            self.was_lowered = true;
            (self.share.min(peak) as f64 * DRAIN_FACTOR * self.base_latency.div_duration_f64(mean))
                as usize
        } else {
            let step = if delay > tolerated / 2 { self.share / 8 } else { self.share / 2 };
            (self.share + step).min(INITIAL_SHARE.max(2 * peak))
        };
        self.share = share.clamp(MIN_SHARE, self.max);
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let mut state = self.shares.0.lock();
        let (limit, mut released, mut grants) = (state.limit(&self.sender), self.cost, Vec::new());
        while let Entry::Occupied(mut entry) = state.accounts.entry(self.sender.clone()) {
            let account = entry.get_mut();
            account.in_flight -= std::mem::take(&mut released);
            if account.in_flight >= limit {
                break;
            }
            let Some((cost, grant)) = account.waiting.pop_front() else {
                if account.in_flight == 0 {
                    entry.remove();
                    state.users -= usize::from(matches!(self.sender, Sender::User(_)));
                }
                break;
            };
            if !grant.is_closed() {
                grants.push((grant, state.charge(&self.shares, self.sender.clone(), cost)));
            }
        }
        // A charge that nobody takes is dropped, which needs the lock.
        drop(state);
        for (grant, charge) in grants {
            drop(grant.send(charge));
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    /// Floods a path that takes `floor_ms`, behind a queue that serves a fixed number of bytes a millisecond. Returns
    /// the mean time in milliseconds, and the part of the capacity that was used, after the share has settled.
    fn flood(
        shares: &Arc<Shares>,
        now: &mut Instant,
        floor_ms: u64,
        bytes_per_ms: u32,
    ) -> (f64, f64) {
        const COMMANDS: u32 = 100_000;
        let service = Duration::from_millis(4_096) / bytes_per_ms;
        let (mut in_flight, mut free, mut since, mut total) =
            (VecDeque::new(), *now, *now, Duration::ZERO);
        for count in 0..2 * COMMANDS {
            while !shares.is_exhausted(&Sender::Import) {
                free = free.max(*now) + service;
                in_flight.push_back((
                    *now,
                    free + Duration::from_millis(floor_ms),
                    shares.charge(Sender::Import, 4_096),
                ));
            }
            let (started, done, _charge) = in_flight.pop_front().unwrap();
            *now = done;
            shares.record_latency(started, done);
            total += done - started;
            if count == COMMANDS {
                (since, total) = (done, Duration::ZERO);
            }
        }
        (
            (total / COMMANDS).as_secs_f64() * 1e3,
            (service * COMMANDS).div_duration_f64(*now - since),
        )
    }

    #[test]
    fn a_flood_keeps_the_queue_short_and_the_path_busy_as_the_path_changes() {
        let (shares, mut now) = (Shares::new(usize::MAX), Instant::now());
        for (floor_ms, bytes_per_ms) in
            [(2, 30_000), (200, 2_500), (20, 10_000), (100, 500), (2, 30_000)]
        {
            let (mean_ms, used) = flood(&shares, &mut now, floor_ms, bytes_per_ms);
            assert!(
                mean_ms < floor_ms as f64 * 1.5 + 15.0 && used > 0.8,
                "{floor_ms}: {mean_ms} ms, {used}"
            );
        }
    }

    #[test]
    fn small_commands_are_pipelined_while_many_users_have_one_large_one_each() {
        let shares = Shares::new(usize::MAX);
        shares.set_congested_capacity(Some(128 * COMMAND_COST));
        let send = |user: u32, bytes| {
            shares.charge(Sender::User(user.to_string().parse().unwrap()), cost(bytes, 0))
        };
        let large: Vec<_> = (1..=200).map(|user| send(user, 60_000)).collect();
        let small: Vec<_> = (0..10).map(|_| send(0, 200)).collect();
        assert!(large.iter().all(|it| it.is_last));
        assert!(small.iter().all(|it| !it.is_last));
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_heavy_sender_waits_in_order_and_until_its_deadline() {
        let (shares, deadline) = (Shares::new(usize::MAX), Instant::now() + Duration::from_secs(1));
        let wait = |sender| Box::pin(shares.wait(sender, MAX_SHARE, deadline));
        let first = wait(Sender::Backend).await.unwrap();
        let mut later = [(); 3].map(|()| wait(Sender::Backend));
        assert!(later.iter_mut().all(|it| it.now_or_never().is_none()));
        assert!(wait(Sender::Import).now_or_never().unwrap().is_ok());
        let [cancelled, second, third] = later;
        drop((cancelled, first));
        assert_eq!(third.await.unwrap_err(), SubmitError::Overloaded);
        drop(second.await.unwrap());
        assert!(shares.0.lock().accounts.is_empty());
    }
}
