//! The delivery workload, independent of the server: devices that send, receive and acknowledge.
//!
//! `roost bench --phase deliver` runs it through the Rust client. `bench/` runs it against Roost and other
//! systems, with a [`Device`] for each protocol. A [`Plan`] says who writes to whom, and [`run`] measures it.
//!
//! A delivery is a message's arrival at a user other than its sender. A run fails unless every message reaches each of
//! its recipients once, intact and in its sender's order, and the server confirms every device's last acknowledgement.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::usage::round_to_tenth;

mod ledger;
mod device;

pub use device::{Device, Inbox};
pub(crate) use ledger::ID_BYTES;
use ledger::{Ledger, Period};

/// The JavaScript SDK's delay before it acknowledges.
pub const SDK_ACK_DELAY: Duration = Duration::from_secs(1);
/// Members of each group that send.
const GROUP_SENDERS: usize = 4;
/// How long the last messages, and then the last acknowledgements, may take.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);
/// Poll interval while waiting for the last messages.
const DRAIN_INTERVAL: Duration = Duration::from_millis(20);

/// A delivery workload. Users are numbered from 0, and each has one device online.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The number of users.
    pub users: usize,
    /// Online members of each group; `None` for direct chats.
    pub group: Option<usize>,
    /// The number of senders: the first users, or the first members of each group.
    pub senders: usize,
    /// A sender pauses while this many of its messages have not reached all recipients.
    pub ahead: usize,
    /// The least time between two sends of one sender.
    pub interval: Duration,
    /// The body size in bytes.
    pub body: usize,
    /// How long a device waits before it acknowledges, unless 128 items arrive first.
    pub ack_delay: Duration,
    /// The time before measuring begins.
    pub warmup: Duration,
    /// The measured time.
    pub measured: Duration,
}

impl Plan {
    /// Direct chats. Each sender writes to its own share of the other users in turn; at most half of the users send.
    pub fn direct(users: usize, senders: usize) -> Self {
        Self {
            users,
            group: None,
            senders: senders.min(users / 2),
            ahead: 4,
            interval: Duration::ZERO,
            body: 200,
            ack_delay: SDK_ACK_DELAY,
            warmup: Duration::ZERO,
            measured: Duration::ZERO,
        }
    }

    /// As many full groups of `size` as `users` allows, with four senders in each.
    pub fn groups(users: usize, size: usize) -> Self {
        let users = users / size * size;
        Self { group: Some(size), senders: GROUP_SENDERS.min(size), ..Self::direct(users, 0) }
    }

    /// The members of each group; none for direct chats.
    pub fn memberships(&self) -> Vec<Range<usize>> {
        let Some(size) = self.group else { return Vec::new() };
        (0..self.users).step_by(size).map(|first| first..first + size).collect()
    }

    /// The user's group, as an index into [`Self::memberships`].
    pub fn group_of(&self, user: usize) -> Option<usize> {
        self.group.map(|size| user / size)
    }

    /// The number of senders in all groups together.
    pub fn all_senders(&self) -> usize {
        self.senders * self.group.map_or(1, |size| self.users / size)
    }

    fn sends(&self, user: usize) -> bool {
        self.group.map_or(user, |size| user % size) < self.senders
    }

    /// The recipient of a sender's message number `count`, and that message's number among those for this recipient.
    fn destination(&self, sender: usize, count: usize) -> (Option<usize>, usize) {
        if self.group.is_some() {
            return (None, count);
        }
        let peers = (self.users - sender - 1) / self.senders;
        (Some(sender + (1 + count % peers) * self.senders), count / peers)
    }
}

/// The result of a run.
#[derive(Debug)]
pub struct Results<C> {
    /// The measured time in seconds.
    pub seconds: f64,
    /// Deliveries within the measured time.
    pub deliveries: u64,
    /// Messages sent in the whole run.
    pub messages: u64,
    /// The figures, as `roost bench --json` prints them.
    pub figures: Value,
    /// What the probe returned at the start and at the end of the measured time.
    pub probes: (C, C),
    pub(crate) latency: super::tally::LatencySummary,
}

/// Runs the plan. `devices[n]` is user `n`, connected and in its group. `probe` reads the server's resource use.
///
/// # Errors
/// A request or a connection failed, or a message was lost, duplicated, reordered or damaged.
pub async fn run<D: Device, C>(
    plan: &Plan,
    devices: Vec<D>,
    probe: impl AsyncFn() -> C,
) -> anyhow::Result<Results<C>> {
    ensure!(devices.len() == plan.users, "{} devices for {} users", devices.len(), plan.users);
    ensure!(plan.body >= ID_BYTES, "a body needs at least {ID_BYTES} bytes");
    let ledger = Arc::new(Ledger::new(plan.clone()));
    let mut tasks = JoinSet::new();
    for (user, device) in devices.into_iter().enumerate() {
        let running = device::run(device, Inbox::new(ledger.clone(), user));
        tasks.spawn(async move { running.await.with_context(|| format!("user {user}")) });
    }
    let schedule = async {
        sleep(plan.warmup).await;
        let first = probe().await;
        let started = Instant::now();
        ledger.enter(Period::Measuring);
        sleep(plan.measured).await;
        ledger.enter(Period::Draining);
        let ended = Instant::now();
        let last = probe().await;
        while let missing @ 1.. = ledger.missing() {
            ensure!(ended.elapsed() < DRAIN_TIMEOUT, "{missing} deliveries did not arrive");
            sleep(DRAIN_INTERVAL).await;
        }
        Ok(((ended - started).as_secs_f64(), (first, last)))
    };
    let (seconds, probes) = tokio::select! {
        measured = schedule => measured?,
        Some(ended) = tasks.join_next() => {
            ended??;
            bail!("a device stopped early");
        }
    };
    ledger.enter(Period::Finished);
    // The connections stay open until all are done, so that none competes with the others' disconnection.
    let mut finished = Vec::new();
    while let Some(ended) = timeout(DRAIN_TIMEOUT, tasks.join_next())
        .await
        .context("the server did not confirm every send and acknowledgement")?
    {
        finished.push(ended??);
    }
    let counts = ledger.counts();
    let latency = counts.latencies.summary();
    let items_per_frame = counts.items as f64 / counts.frames.max(1) as f64;
    let figures = json!({
        "online": plan.users,
        "group": plan.group.unwrap_or(2),
        "senders": plan.all_senders(),
        "ack_delay_ms": plan.ack_delay.as_millis(),
        "deliveries_per_s": round_to_tenth(latency.count as f64 / seconds),
        "acks_per_s": round_to_tenth(counts.acks as f64 / seconds),
        "items_per_frame": (items_per_frame * 100.0).round() / 100.0,
        "send_to_arrival": latency,
        "overloaded": counts.overloaded,
        "all_sends": counts.messages,
        "all_deliveries": counts.deliveries,
    });
    let (deliveries, messages) = (latency.count, counts.messages);
    Ok(Results { seconds, deliveries, messages, figures, probes, latency })
}
