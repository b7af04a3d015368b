//! The `push` phase: latency from a sender at one node to a session at another.
//!
//! In each pair of users, one sends a message, waits for its acknowledgement and delivery, and sends the next. Both ends
//! are in this process, so they share a clock. A rate applies to all pairs together.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use rand::rngs::SmallRng;
use roost_client::protocol::limits::MAX_WINDOW;
use roost_client::protocol::{
    Ack, Body, CompactString, ItemContent, Push, Request, Response, SendMessage, Target, build,
};
use roost_client::{ClientError, Pushes};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep_until, timeout};

use super::prepare::CREATE_TIMEOUT;
use super::progress::Progress;
use super::report::Outcome;
use super::session::{Session, SessionSpec};
use super::stage::PhaseContext;
use super::tally::{Counters, Latencies, Tally};
use super::usage::Usage;
use super::window::Window;
use super::workload::{Workload, user_name};
use crate::output::number;

/// Pairs opened at once.
const CONCURRENT_CONNECTS: usize = 32;
/// Items that a receiver takes before it acknowledges them.
const ACK_EVERY: u64 = 256;
/// How long a push may take.
const PUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// A message that reached its receiver.
struct Arrival {
    client_id: CompactString,
    at: Instant,
}

/// A sender, and its receiver's arrivals.
struct Pair {
    index: usize,
    sender: Session,
    conversation: CompactString,
    arrivals: mpsc::Receiver<Arrival>,
    plan: Arc<Workload>,
}

/// One pair's statistics. The tally holds acknowledgement latencies.
#[derive(Default)]
struct PairStats {
    tally: Tally,
    /// From sending to push.
    end_to_end: Latencies,
    /// From acknowledgement to push; 0 if the push was first.
    after_ack: Latencies,
    /// Pushes that came before the sender's acknowledgement.
    before_ack: u64,
}

/// Runs the phase.
///
/// # Errors
/// The pairs cannot be made, or a task has panicked; what fails meanwhile is counted.
pub(crate) async fn measure(stage: &PhaseContext) -> anyhow::Result<Outcome> {
    let pairs = stage.concurrency.min(stage.plan.users / 2);
    if pairs == 0 {
        bail!("--users {}: the push phase needs at least two", stage.plan.users);
    }
    let opening = (0..pairs).map(|index| Pair::open(stage, index, pairs));
    let open: Vec<Pair> = stream::iter(opening).buffered(CONCURRENT_CONNECTS).try_collect().await?;
    let counters = Arc::new(Counters::default());
    let _progress = Progress::start("pushing", counters.clone());
    let window = stage.window();
    let interval = stage.rate.map(|rate| Duration::from_secs_f64(pairs as f64 / rate));
    let mut tasks = JoinSet::new();
    for pair in open {
        tasks.spawn(pair.send_loop(interval, counters.clone(), window));
    }
    let (first, last) = window.costs(&stage.meter).await;
    let mut sum = PairStats::default();
    while let Some(ended) = tasks.join_next().await {
        sum.add(ended.context("a pair has stopped")?);
    }
    let mut outcome = sum.outcome(pairs, window);
    let usage = Usage::new(&first, &last, window.seconds(), sum.tally.completed);
    usage.report(&stage.meter, &last, &mut outcome);
    Ok(outcome)
}

impl PairStats {
    fn add(&mut self, other: Self) {
        self.tally.add(other.tally);
        self.end_to_end.add(&other.end_to_end);
        self.after_ack.add(&other.after_ack);
        self.before_ack += other.before_ack;
    }

    fn outcome(&self, pairs: usize, window: Window) -> Outcome {
        let rate = window.rate(self.tally.completed);
        let [acknowledged, end_to_end, after_ack] =
            [&self.tally.latencies, &self.end_to_end, &self.after_ack].map(Latencies::summary);
        let mut outcome = Outcome::default();
        outcome.add_figures(json!({
            "pushes_per_s": rate,
            "ack_to_push": after_ack,
            "send_to_push": end_to_end,
            "lat": acknowledged,
            "before_ack": self.before_ack,
            "pairs": pairs,
        }));
        let [rate, early, all] = [rate as u64, self.before_ack, end_to_end.count].map(number);
        outcome.lines.extend([
            format!(
                "push: {rate} pushes/s to {pairs} sessions, each at another node than its sender"
            ),
            format!("  acknowledged after   {acknowledged}"),
            format!("  pushed after sending {end_to_end}"),
            format!("  pushed after the ack {after_ack}"),
            format!("  {early} of {all} came before the sender's acknowledgement"),
        ]);
        outcome.add_failures(&self.tally);
        outcome
    }
}

impl Pair {
    /// Connects the sender and the receiver to consecutive nodes, and creates their conversation.
    async fn open(stage: &PhaseContext, index: usize, pairs: usize) -> anyhow::Result<Self> {
        let spec = SessionSpec { user: index, device: "bench-push", node: index, window: 0 };
        let (sender, _pushes) = Session::open(&stage.nodes, spec).await?;
        let receiver = pairs + index;
        let to = Target::User(user_name(receiver));
        let client_id = stage.plan.client_id_for("push", index, 0);
        let first = send(to, client_id, "bench".into());
        let response = sender.retry(&first, CREATE_TIMEOUT).await;
        let Response::Sent(sent) = response.context("cannot create a conversation")? else {
            bail!("unexpected response type");
        };
        let spec = SessionSpec {
            user: receiver,
            device: "bench-push",
            node: index + 1,
            window: MAX_WINDOW,
        };
        let (receiver, pushes) = Session::open(&stage.nodes, spec).await?;
        let (arrivals_tx, arrivals) = mpsc::channel(16);
        tokio::spawn(receive(receiver, pushes, arrivals_tx));
        let plan = stage.plan.clone();
        Ok(Self { index, sender, conversation: sent.conversation, arrivals, plan })
    }

    async fn send_loop(
        mut self,
        interval: Option<Duration>,
        counters: Arc<Counters>,
        window: Window,
    ) -> PairStats {
        let mut counted = PairStats::default();
        let mut rng = rand::make_rng::<SmallRng>();
        // Stagger the pairs' start times.
        let offset = self.index as f64 * 0.618 % 1.0;
        let mut due = Instant::now() + interval.unwrap_or_default().mul_f64(offset);
        for count in 1.. {
            if let Some(interval) = interval {
                sleep_until(due.into()).await;
                due = (due + interval).max(Instant::now());
            }
            let started = Instant::now();
            if started >= window.end {
                break;
            }
            let client_id = self.plan.client_id_for("push", self.index, count);
            let target = Target::Conversation(self.conversation.clone());
            let message = send(target, client_id.clone(), self.plan.body(&mut rng));
            let acknowledged = self.sender.ask(&message).await.map(|_| Instant::now());
            let outcome = match acknowledged {
                Ok(acknowledged) => self.arrival(&client_id).await.map(|at| (acknowledged, at)),
                Err(error) => Err(error),
            };
            match outcome {
                Ok((acknowledged, arrived)) => {
                    counters.done();
                    counted.tally.all += 1;
                    if window.contains(arrived) {
                        counted.tally.completed += 1;
                        counted.tally.latencies.record(acknowledged - started);
                        counted.end_to_end.record(arrived - started);
                        counted.after_ack.record(arrived.saturating_duration_since(acknowledged));
                        counted.before_ack += u64::from(arrived < acknowledged);
                    }
                }
                Err(error) => {
                    counters.failed();
                    counted.tally.failed(&error);
                    self.sender.recover(&error).await;
                }
            }
        }
        counted
    }

    /// Waits for a message's arrival time, skipping arrivals from failed sends.
    async fn arrival(&mut self, client_id: &CompactString) -> Result<Instant, ClientError> {
        let found = async {
            while let Some(arrival) = self.arrivals.recv().await {
                if arrival.client_id == client_id {
                    return Some(arrival.at);
                }
            }
            None
        };
        match timeout(PUSH_TIMEOUT, found).await {
            Ok(Some(at)) => Ok(at),
            Ok(None) => Err(ClientError::Protocol("the receiver's connection has ended".into())),
            Err(_) => Err(ClientError::DeadlineExceeded),
        }
    }
}

fn send(target: Target, client_id: CompactString, body: Body) -> Request {
    Request::Send(build!(SendMessage { target, client_id, body }))
}

/// Timestamps pushes, and acknowledges them periodically.
async fn receive(session: Session, mut pushes: Pushes, arrivals: mpsc::Sender<Arrival>) {
    let session = Arc::new(session);
    let mut acknowledged = 0;
    while let Some(push) = pushes.next().await {
        let at = Instant::now();
        let Push::Items(items) = push else { continue };
        let Some(newest) = items.items.last().map(|item| item.seq) else { continue };
        for item in items.items {
            let ItemContent::Message { message, .. } = item.content else { continue };
            if arrivals.send(Arrival { client_id: message.client_id, at }).await.is_err() {
                return;
            }
        }
        if newest >= acknowledged + ACK_EVERY {
            acknowledged = newest;
            let session = session.clone();
            // If this fails, a later acknowledgement covers it.
            tokio::spawn(async move {
                drop(session.ask(&Request::Ack(build!(Ack { seq: newest }))).await);
            });
        }
    }
}
