//! The duration of a node's backup or repair, and its effect on sends.
//!
//! Three fresh nodes are saturated with sends. Once they have enough messages, the operation runs on a follower, and
//! again after the sends have ended.

use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use anyhow::{anyhow, ensure};
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::cluster::{Cluster, POLL_INTERVAL, Roost, until};

const MESSAGES: &str = r#"roost_stored{kind="messages"}"#;
/// How long sends are counted before the work: several checkpoints.
const BASELINE_TIME: Duration = Duration::from_secs(15);
const TIMEOUT: Duration = Duration::from_secs(300);

/// The benchmark's options.
#[derive(Debug, Args)]
pub(crate) struct Upkeep {
    /// The maintenance operation to run
    work: Work,
    /// Messages that are stored before anything is measured
    #[arg(long, default_value_t = 600_000)]
    messages: u32,
    /// Total duration of the send load, in seconds
    #[arg(long, default_value_t = 115)]
    seconds: u32,
    #[command(flatten)]
    roost: Roost,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Work {
    Backup,
    Mend,
}

impl Upkeep {
    /// Prints one line of JSON.
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        let cluster = self.roost.start(3)?;
        let (node, others) =
            if cluster.metric(3, "roost_is_leader")? > 0.0 { (2, "1,3") } else { (3, "1,2") };
        let work = || match self.work {
            Work::Backup => cluster.back_up(node),
            Work::Mend => rebuild_node(&cluster, node),
        };
        let load = [format!("--seconds={}", self.seconds), format!("--nodes={others}")];
        let line = scope(|scope| {
            let bench = scope.spawn(|| cluster.bench(&load));
            let enough = f64::from(self.messages);
            until(TIMEOUT, || Ok(bench.is_finished() || cluster.metric(1, MESSAGES)? >= enough))?;
            let before = measure_sends(&cluster, || {
                sleep(BASELINE_TIME);
                Ok(())
            })?;
            let during = measure_sends(&cluster, work)?;
            let load_still_running = !bench.is_finished();
            let sent = bench.join().map_err(|_| anyhow!("the bench broke off"))??;
            ensure!(
                load_still_running,
                "the sends ended before the work ({during}): give more --seconds"
            );
            Ok(json!({
                "before": before,
                "during": during,
                "at_rest": measure_sends(&cluster, work)?,
                "errors": sent["errors"],
                "lat": sent["lat"],
                "rss_peak_mb": sent["rss_peak_mb"],
            }))
        })?;
        println!("{line}");
        Ok(())
    }
}

/// Destroys a node's store, and waits until it has installed a peer's state and caught up.
fn rebuild_node(cluster: &Cluster, node: u16) -> anyhow::Result<()> {
    cluster.kill_and_delete_store(node)?;
    until(TIMEOUT, || {
        let all = cluster.metric(1, MESSAGES)?;
        sleep(POLL_INTERVAL);
        Ok(cluster.metric(node, MESSAGES).is_ok_and(|own| own >= all))
    })
}

/// Returns the work's duration, the message count at its start, and the sends during it.
fn measure_sends(
    cluster: &Cluster,
    work: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<Value> {
    let (messages, began) = (cluster.metric(1, MESSAGES)?, Instant::now());
    work()?;
    let (sent, seconds) = (cluster.metric(1, MESSAGES)? - messages, began.elapsed().as_secs_f64());
    Ok(json!({ "messages": messages, "seconds": seconds, "sends_per_s": (sent / seconds).round() }))
}
