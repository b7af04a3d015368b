//! The `connect` phase: measures a node's cost per idle connection.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::stream::{self, StreamExt as _};
use roost_client::protocol::limits::DEFAULT_WINDOW;
use roost_client::{ClientError, Connection, Pushes};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::costs::ResourceSample;
use super::progress::Progress;
use super::report::{extend, latency_line, print_failures};
use super::session::{Nodes, SessionSpec};
use super::stage::PhaseContext;
use super::tally::{Counters, LatencySummary, Tally};
use super::usage::{Usage, format_optional, growth_per_operation, mib, round_to_tenth};
use super::window::Window;
use crate::output::{number, say};

/// Settling time before memory is measured.
const SETTLE_TIME: Duration = Duration::from_secs(1);
/// Maximum attempts per connection.
const ATTEMPTS: usize = 5;
/// Delay between attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);

pub(crate) struct ConnectResults {
    tally: Tally,
    latency: LatencySummary,
    connects_per_s: f64,
    opened: usize,
    /// Connections still open at the end.
    alive: usize,
    bytes_per_connection: Option<f64>,
    usage: Usage,
    after: ResourceSample,
}

/// Opens `count` connections, then measures them while idle.
///
/// # Errors
/// None of its own; failures are counted.
pub(crate) async fn measure(stage: &PhaseContext, count: usize) -> anyhow::Result<ConnectResults> {
    let counters = Arc::new(Counters::default());
    let _progress = Progress::start("connecting", counters.clone());
    let before = stage.meter.read().await;
    let started = Instant::now();
    let opening = (0..count).map(|user| open(&stage.nodes, user, &counters));
    let mut opening = stream::iter(opening).buffer_unordered(stage.concurrency);
    let (mut tally, mut open) = (Tally::default(), Vec::with_capacity(count));
    while let Some(opened) = opening.next().await {
        match opened {
            Ok((connection, took)) => {
                tally.latencies.record(took);
                open.push(connection);
            }
            Err(error) => tally.failed(&error),
        }
    }
    let seconds = started.elapsed().as_secs_f64();
    sleep(SETTLE_TIME).await;
    let settled = stage.meter.read().await;
    let window = Window::from_now(Duration::ZERO, stage.seconds);
    let (first, last) = window.costs(&stage.meter).await;
    let alive = open.iter().filter(|(connection, _)| connection.close_reason().is_none()).count();
    Ok(ConnectResults {
        latency: tally.latencies.summary(),
        connects_per_s: round_to_tenth(open.len() as f64 / seconds),
        opened: open.len(),
        alive,
        bytes_per_connection: growth_per_operation(&before, &settled, open.len() as u64, |node| {
            node.resident
        }),
        usage: Usage::new(&first, &last, window.seconds(), 1),
        after: last,
        tally,
    })
}

/// Opens one connection, with retries. Also returns the time since the first attempt.
async fn open(
    nodes: &Nodes,
    user: usize,
    counters: &Counters,
) -> Result<((Connection, Pushes), Duration), ClientError> {
    let spec = SessionSpec { user, device: "bench-idle", node: user, window: DEFAULT_WINDOW };
    let options = nodes.options(spec).map_err(|error| ClientError::Invalid(error.to_string()))?;
    let started = Instant::now();
    let mut attempt = 1;
    loop {
        match super::session::open_connection(&options).await {
            Ok(opened) => {
                counters.done();
                return Ok((opened, started.elapsed()));
            }
            Err(error) if error.retry() && attempt < ATTEMPTS => {
                attempt += 1;
                sleep(error.retry_after().unwrap_or(RETRY_DELAY)).await;
            }
            Err(error) => {
                counters.failed();
                return Err(error);
            }
        }
    }
}

impl ConnectResults {
    pub(crate) fn json(&self) -> Value {
        let mut line = json!({
            "connects_per_s": self.connects_per_s,
            "lat": self.latency,
            "opened": self.opened,
            "alive": self.alive,
            "rss_bytes_each": self.bytes_per_connection,
            "rss_mb": mib(&self.after, |node| node.resident),
            "errors": self.tally.errors.total(),
            "errors_by_code": self.tally.errors,
            "first_error": self.tally.first_error,
        });
        extend(&mut line, self.usage.json());
        line
    }

    pub(crate) fn print(&self, addresses: &[String]) {
        say!(
            "connect: {} connections, {} a second; {} open at the end",
            number(self.opened as u64),
            number(self.connects_per_s as u64),
            number(self.alive as u64)
        );
        say!("  connected after {}", latency_line(&self.latency));
        print_failures(&self.tally);
        say!("  then, while idle:");
        self.usage.print(addresses, &self.after);
        say!(
            "  per connection: {} bytes of a node's memory",
            format_optional(self.bytes_per_connection)
        );
    }
}
