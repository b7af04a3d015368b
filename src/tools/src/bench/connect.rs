//! The `connect` phase: measures a node's cost per idle connection.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::stream::{self, StreamExt as _};
use roost_client::protocol::limits::DEFAULT_WINDOW;
use roost_client::{ClientError, Connection, Pushes};
use serde_json::json;
use tokio::time::sleep;

use super::progress::Progress;
use super::report::Outcome;
use super::session::{Nodes, SessionSpec};
use super::stage::PhaseContext;
use super::tally::{Counters, Tally};
use super::usage::{Usage, format_optional, growth_per_operation, mib, round_to_tenth};
use super::window::Window;
use crate::output::number;

/// Settling time before memory is measured.
const SETTLE_TIME: Duration = Duration::from_secs(1);
/// Maximum attempts per connection.
const ATTEMPTS: usize = 5;
/// Delay between attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Opens `count` connections, then measures them while idle.
///
/// # Errors
/// None of its own; failures are counted.
pub(crate) async fn measure(stage: &PhaseContext, count: usize) -> anyhow::Result<Outcome> {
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
    let opened = open.len() as u64;
    let rate = round_to_tenth(opened as f64 / seconds);
    let latency = tally.latencies.summary();
    let bytes_each = growth_per_operation(&before, &settled, opened, |node| node.resident);

    let mut outcome = Outcome::default();
    outcome.add_figures(json!({
        "connects_per_s": rate,
        "lat": latency,
        "opened": opened,
        "alive": alive,
        "rss_bytes_each": bytes_each,
        "rss_mb": mib(&last, |node| node.resident),
    }));
    let [opened, rate, alive] = [opened, rate as u64, alive as u64].map(number);
    outcome.add_line(format!(
        "connect: {opened} connections, {rate} a second; {alive} open at the end"
    ));
    outcome.add_line(format!("  connected after {latency}"));
    outcome.add_failures(&tally);
    outcome.add_line("  then, while idle:");
    Usage::new(&first, &last, window.seconds(), 1).report(&stage.meter, &last, &mut outcome);
    let bytes_each = format_optional(bytes_each);
    outcome.add_line(format!("  per connection: {bytes_each} bytes of a node's memory"));
    Ok(outcome)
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
