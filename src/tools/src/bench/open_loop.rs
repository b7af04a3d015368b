//! Open-loop load: sends at a fixed rate, regardless of responses.
//!
//! A pacing thread wakes every millisecond and submits all due sends; that delay counts towards their latency. Waking
//! for each send would cost more than the send, on a machine that nodes may share. One task per send awaits the
//! response. If too many are pending, further sends are dropped and counted as `not_sent`.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use parking_lot::Mutex;
use rand::rngs::SmallRng;
use roost_client::protocol::{Request, Response};
use roost_client::{ClientError, PendingReply};
use roost_cluster::host;
use tokio::runtime::Handle;
use tokio::time::sleep;

use super::send::Senders;
use super::tally::Tally;
use super::window::Window;

/// Maximum sends in flight, across all connections.
const MAX_PENDING: usize = 50_000;
/// The pacing interval.
const TICK: Duration = Duration::from_millis(1);
/// Poll interval while the last sends drain.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
const DRAIN_TIMEOUT: Duration = Duration::from_secs(35);

/// The sends in flight, and the results of completed ones.
struct InFlight {
    count: AtomicUsize,
    /// One per session, to avoid lock contention.
    tallies: Vec<Mutex<Tally>>,
}

#[derive(Clone, Copy)]
struct ScheduledSend {
    at: Instant,
    session_index: usize,
    references: u64,
}

impl Senders {
    /// Sends bursts at a fixed rate until the window ends, then waits for the sends in flight.
    ///
    /// # Errors
    /// A task has panicked.
    pub(crate) async fn open_loop(
        self: &Arc<Self>,
        rate: f64,
        burst: usize,
        window: Window,
    ) -> anyhow::Result<Tally> {
        let tallies = self.sessions.iter().map(|_| Mutex::default()).collect();
        let in_flight = Arc::new(InFlight { count: AtomicUsize::new(0), tallies });
        let pace = {
            let burst = burst as u64;
            let (senders, in_flight, runtime) =
                (self.clone(), in_flight.clone(), Handle::current());
            let due = move |count: u64| {
                window.start + Duration::from_secs_f64((count - count % burst) as f64 / rate)
            };
            host::run_blocking(move || senders.pace(due, window, &in_flight, &runtime))
        };
        let not_sent = pace.await.context("the clock has stopped")?;
        let deadline = Instant::now() + DRAIN_TIMEOUT;
        while in_flight.count.load(Ordering::Relaxed) > 0 && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
        let mut sum = Tally::default();
        for tally in &in_flight.tallies {
            sum.add(std::mem::take(&mut tally.lock()));
        }
        sum.errors.count_as("not_sent", not_sent);
        sum.errors.count_as("no_answer", in_flight.count.load(Ordering::Relaxed) as u64);
        Ok(sum)
    }

    /// The pacing loop; returns how many sends it dropped.
    fn pace(
        self: &Arc<Self>,
        due_at: impl Fn(u64) -> Instant,
        window: Window,
        in_flight: &Arc<InFlight>,
        runtime: &Handle,
    ) -> u64 {
        let mut rng = rand::make_rng::<SmallRng>();
        let mut not_sent = 0;
        for count in 0_u64.. {
            let at = due_at(count);
            if at >= window.end {
                break;
            }
            if let Some(early) = at.checked_duration_since(Instant::now()) {
                std::thread::sleep(early.max(TICK));
            }
            if in_flight.count.load(Ordering::Relaxed) >= MAX_PENDING {
                not_sent += 1;
                self.counters.failed();
                continue;
            }
            let session_index = count as usize % self.sessions.len();
            let draw = self.plan.draw(session_index, &mut rng);
            let client_id = self.plan.client_id(session_index, count);
            let operation = self.message(draw.conversation, client_id, &mut rng);
            let due = ScheduledSend { at, session_index, references: draw.references };
            let submitted = self.sessions[session_index].try_submit(&operation);
            in_flight.count.fetch_add(1, Ordering::Relaxed);
            runtime.spawn(self.clone().await_response(
                due,
                operation,
                submitted,
                window,
                in_flight.clone(),
            ));
        }
        not_sent
    }

    /// Waits for one send's answer and counts it.
    async fn await_response(
        self: Arc<Self>,
        due: ScheduledSend,
        operation: Request,
        submitted: Result<Option<PendingReply>, ClientError>,
        window: Window,
        in_flight: Arc<InFlight>,
    ) {
        let session = &self.sessions[due.session_index];
        let answer: Result<Response, ClientError> = match submitted {
            Ok(Some(pending)) => pending.wait().await,
            // The send uses HTTP, or the connection is full. Its wait counts towards its latency.
            Ok(None) => session.ask(&operation).await,
            Err(error) => Err(error),
        };
        let ended = Instant::now();
        if let Err(error) = &answer {
            self.counters.failed();
            in_flight.tallies[due.session_index].lock().failed(error);
            session.recover(error).await;
        } else {
            self.counters.done();
            let mut tally = in_flight.tallies[due.session_index].lock();
            tally.all += 1;
            if window.contains(ended) {
                tally.completed += 1;
                tally.references += due.references;
            }
            if window.contains(due.at) {
                tally.latencies.record(ended - due.at);
            }
        }
        in_flight.count.fetch_sub(1, Ordering::Relaxed);
    }
}
