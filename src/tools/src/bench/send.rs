//! The `send` phase: messages to random conversations.
//!
//! Without a rate it is closed-loop, and latency counts from sending. With one it is [open-loop](super::open_loop), and
//! latency counts from the scheduled time, which avoids coordinated omission.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use roost_client::protocol::{CompactString, Request, SendMessage, Target, build};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::progress::Progress;
use super::report::{Outcome, whole};
use super::session::Session;
use super::stage::PhaseContext;
use super::tally::{Counters, Tally};
use super::usage::{Usage, format_optional, growth_per_operation, mib, stored};
use super::window::Window;
use super::workload::Workload;

/// Time for background writes to reach the disk before space is measured.
const SETTLE_TIME: Duration = Duration::from_millis(1_200);

/// State shared by all senders.
pub(crate) struct Senders {
    pub(crate) plan: Arc<Workload>,
    pub(crate) sessions: Vec<Arc<Session>>,
    pub(crate) counters: Arc<Counters>,
}

/// Runs the phase.
///
/// # Errors
/// A task has panicked; what a node refuses is counted.
pub(crate) async fn measure(
    stage: &PhaseContext,
    sessions: Vec<Arc<Session>>,
) -> anyhow::Result<Outcome> {
    let counters = Arc::new(Counters::default());
    let senders =
        Arc::new(Senders { plan: stage.plan.clone(), sessions, counters: counters.clone() });
    let _progress = Progress::start("sending", counters);
    let before = stage.meter.read().await;
    let window = stage.window();
    let sending = async {
        match stage.rate {
            Some(rate) => senders.open_loop(rate, stage.burst, window).await,
            None => senders.closed_loop(stage.concurrency, window).await,
        }
    };
    let (tally, (first, last)) = tokio::join!(sending, window.costs(&stage.meter));
    let tally = tally?;
    sleep(SETTLE_TIME).await;
    let after = stage.meter.read().await;
    let latency = tally.latencies.summary();
    let rates = [tally.completed, tally.references].map(|count| window.rate(count));
    let usage = Usage::new(&first, &last, window.seconds(), tally.completed);
    let disk = growth_per_operation(&before, &after, tally.all, |node| node.data);
    let written = growth_per_operation(&before, &after, tally.all, |node| node.written);

    let mut outcome = Outcome::default();
    outcome.add_figures(json!({
        "sends_per_s": rates[0],
        "refs_per_s": rates[1],
        "lat": latency,
        "all_sends": tally.all,
        "server_cpu_us_per_send": usage.node_us_per_request,
        "disk_bytes_per_send": disk,
        "written_bytes_per_send": written,
        "rss_mb": mib(&after, |node| node.resident),
        "rss_peak_mb": mib(&after, |node| node.peak),
        "disk_mb": mib(&after, |node| node.data),
        "stored": stored(&after),
    }));
    let [sends, references] = rates.map(whole);
    outcome.add_line(format!("send: {sends} sends/s, {references} references/s"));
    outcome.add_line(format!("  acknowledged after {latency}"));
    outcome.add_failures(&tally);
    usage.report(&stage.meter, &after, &mut outcome);
    let [cpu, disk, written] = [usage.node_us_per_request, disk, written].map(format_optional);
    outcome.add_line(format!(
        "  per send, all nodes together: {cpu} µs of CPU time, {disk} bytes more on disk, {written} bytes written"
    ));
    Ok(outcome)
}

impl Senders {
    /// A message for a conversation.
    pub(crate) fn message(
        &self,
        conversation: &CompactString,
        client_id: CompactString,
        rng: &mut SmallRng,
    ) -> Request {
        Request::Send(build!(SendMessage {
            target: Target::Conversation(conversation.clone()),
            client_id,
            body: self.plan.body(rng)
        }))
    }

    /// Runs concurrent senders, one send in flight each, until the window ends.
    async fn closed_loop(
        self: &Arc<Self>,
        senders: usize,
        window: Window,
    ) -> anyhow::Result<Tally> {
        let mut tasks = JoinSet::new();
        for sender in 0..senders {
            tasks.spawn(self.clone().send_loop(sender, senders, window));
        }
        let mut sum = Tally::default();
        while let Some(ended) = tasks.join_next().await {
            sum.add(ended.context("a sender has stopped")?);
        }
        Ok(sum)
    }

    async fn send_loop(self: Arc<Self>, sender: usize, senders: usize, window: Window) -> Tally {
        let indexes = connection_indexes(sender, senders, self.sessions.len());
        let mut rng = rand::make_rng::<SmallRng>();
        let mut tally = Tally::default();
        for count in 0.. {
            let started = Instant::now();
            if started >= window.end {
                break;
            }
            let index = indexes[rng.random_range(0..indexes.len())];
            let session = &self.sessions[index];
            let draw = self.plan.draw(index, &mut rng);
            let client_id = self.plan.client_id(sender, count);
            match session.ask(&self.message(draw.conversation, client_id, &mut rng)).await {
                Ok(_) => {
                    let ended = Instant::now();
                    tally.all += 1;
                    self.counters.done();
                    if window.contains(ended) {
                        tally.completed += 1;
                        tally.references += draw.references;
                        tally.latencies.record(ended - started);
                    }
                }
                Err(error) => {
                    tally.failed(&error);
                    self.counters.failed();
                    session.recover(&error).await;
                }
            }
        }
        tally
    }
}

/// The connections that a sender uses: several of its own, or one shared with others.
fn connection_indexes(sender: usize, senders: usize, connections: usize) -> Vec<usize> {
    (sender % connections..connections).step_by(senders).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_connection_has_a_sender_and_every_sender_a_connection() {
        for (senders, connections) in [(3, 7), (4, 4), (7, 3), (1, 5), (5, 1)] {
            let mut taken = vec![0; connections];
            for sender in 0..senders {
                let indexes = connection_indexes(sender, senders, connections);
                assert!(!indexes.is_empty());
                for index in indexes {
                    taken[index] += 1;
                }
            }
            let shared = senders.div_ceil(connections);
            assert!(taken.iter().all(|count| (1..=shared).contains(count)), "{taken:?}");
        }
    }
}
