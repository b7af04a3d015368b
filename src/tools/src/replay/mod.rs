//! `roost replay`: replays a real chat trace into a cluster, and verifies the result.
//!
//! The [`trace`] is read by [`lines`](crate::lines) and enlarged by [`full_size`]. [`play`] sends it, [`ledger`] records
//! the acknowledgements, [`verify`] reads every queue back, [`check`] finds its faults, and [`report`] prints the
//! result.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::bail;
use clap::{Args, ValueEnum};
use roost_config::path_parser;
use tokio::time::Instant;

use super::api::Api;
use super::exit::{Cause, Failure};
use super::output::pretty_json;
use super::target::Target;

mod trace;
mod text;
mod full_size;
mod ledger;
mod play;
mod check;
mod verify;
mod report;

use crate::progress::Progress;
use ledger::Ledger;
use play::{PlayResult, Player};
use report::{PlayedReport, Report, percentile_ms};
use trace::Trace;
use verify::Reader;

/// Longest prefix of client ids; line numbers follow it.
const MAX_PREFIX_BYTES: usize = 32;

/// Replay a chat trace into a cluster, then verify every queue
///
/// Creates a group for each day, with that day's speakers as members, and sends each day's messages in order. Then
/// reads every member's queue and compares it with what was acknowledged. Nodes may fail meanwhile. The command
/// fails if anything is lost, duplicated, out of order or otherwise wrong.
///
/// A trace is a plain or gzipped file with five tab-separated columns: day, clock (HH:MM), kind (say, join or
/// part), user, text. Byte order marks and any style of line ending are accepted. Replaying the same file stores no
/// duplicates.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost replay chat.tsv.gz
  roost replay chat.tsv --limit 10000 --senders 16 --json
  roost replay chat.tsv --speed 60                 an hour of chat a minute
  roost replay chat.tsv --full-size --verify-members 3
  roost replay chat.tsv --verify-only --verify-nodes all")]
pub struct Replay {
    /// The trace file; - reads it from stdin
    #[arg(value_parser = path_parser())]
    file: PathBuf,
    /// The number of days replayed concurrently
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = at_least_one)]
    senders: usize,
    /// Follow the trace's timestamps, sped up by this factor [default: full speed]
    #[arg(long, value_name = "N", value_parser = positive)]
    speed: Option<f64>,
    /// Replay only the first N messages
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
    /// Add 2 KiB of `data` to every message, and 50 mentions and 32 reactions to every hundredth, and check them too
    #[arg(long)]
    full_size: bool,
    /// The prefix of client IDs; a different prefix stores the same file's messages again [default: derived from
    /// the content]
    #[arg(long, value_name = "TEXT", value_parser = prefix)]
    prefix: Option<String>,
    /// How long a message may go without an acknowledgement before the replay fails
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = roost_config::duration::parse)]
    give_up: Duration,
    /// Send nothing; verify an earlier, complete replay that is still within the deduplication window
    #[arg(long)]
    verify_only: bool,
    /// Read each queue from one node (taking the nodes in turn), or from all nodes
    #[arg(long, value_enum, default_value = "one")]
    verify_nodes: VerifyNodes,
    /// Read the queues of only N members of each day's group; each holds all of its messages [default: all]
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    verify_members: Option<usize>,
    /// Print the results as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

/// Which nodes a queue is read from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum VerifyNodes {
    One,
    All,
}

fn at_least_one(text: &str) -> Result<usize, String> {
    text.parse().ok().filter(|number| *number > 0).ok_or_else(|| "not a number above 0".into())
}

fn positive(text: &str) -> Result<f64, String> {
    let number = text.parse::<f64>().ok().filter(|number| number.is_finite() && *number > 0.0);
    number.ok_or_else(|| "not a number above 0".into())
}

fn prefix(text: &str) -> Result<String, String> {
    if (1..=MAX_PREFIX_BYTES).contains(&text.len()) {
        Ok(text.to_owned())
    } else {
        Err(format!("a prefix has 1 to {MAX_PREFIX_BYTES} bytes"))
    }
}

impl Replay {
    /// Replays the trace, verifies the queues and prints the report.
    pub async fn run(self) -> anyhow::Result<()> {
        let mut trace = Trace::read(&self.file, self.limit.unwrap_or(usize::MAX))?;
        if self.full_size {
            trace.full_size = true;
            // Different message contents need different client IDs.
            trace.fingerprint.push_str("full");
        }
        let trace = Arc::new(trace);
        if trace.messages() == 0 {
            bail!("{} has no messages", self.file.display());
        }
        let (addresses, access) = (self.target.addresses()?, self.target.access()?);
        let player = Arc::new(self.player(trace.clone(), Api::new(&addresses, &access)?));
        let (day_records, played) = if self.verify_only {
            (play::expected_records(&player).await?, None)
        } else {
            let PlayResult { day_records, latencies_us, elapsed } =
                play::play(&player, self.senders).await?;
            (day_records, Some((latencies_us, elapsed)))
        };
        let ledger = Arc::new(Ledger::new(&trace, day_records));
        let nodes = verify::wait_for_convergence(&addresses, &access, self.give_up).await?;

        let queues_of =
            if self.verify_nodes == VerifyNodes::All { addresses.len() as u64 } else { 1 };
        let references = ledger.references(&trace);
        let users = verify::members(&trace, self.verify_members.unwrap_or(usize::MAX));
        let days = users.iter().flat_map(|user| ledger.days_of(*user));
        let to_read: usize =
            days.map(|day| ledger.day_records[*day as usize].acknowledged.len()).sum();
        let reader = Arc::new(Reader {
            api: player.api.clone(),
            trace: trace.clone(),
            ledger: ledger.clone(),
            prefix: player.prefix.clone(),
            users,
            all_nodes: self.verify_nodes == VerifyNodes::All,
            timeout: self.give_up,
            progress: Progress::new("reading queues", to_read as u64 * queues_of),
            next: AtomicUsize::new(0),
        });
        let reading = Instant::now();
        let queues = verify::read_queues(reader).await?;
        let mut report = Report {
            days: trace.days.len(),
            users: (0..trace.users.len() as u32)
                .filter(|user| !ledger.days_of(*user).is_empty())
                .count(),
            messages: ledger.messages(),
            references,
            played: played
                .map(|(latencies_us, elapsed)| rates(&player, &ledger, &latencies_us, elapsed)),
            nodes,
            shared_sequences: ledger.shared_sequences(),
            queues,
            read_s: reading.elapsed().as_secs_f64(),
            ok: false,
        };
        report.ok = report.is_consistent();
        if self.json {
            pretty_json(&report)?;
        } else {
            report.print();
        }
        if !report.ok {
            let message = "the cluster does not hold what it acknowledged";
            return Err(Failure::new(Cause::Unhealthy, message).into());
        }
        Ok(())
    }

    fn player(&self, trace: Arc<Trace>, api: Api) -> Player {
        Player {
            prefix: self.prefix.as_deref().unwrap_or(&trace.fingerprint).into(),
            speed: self.speed,
            ack_timeout: self.give_up,
            started: Instant::now(),
            progress: Progress::new("sending", trace.messages() as u64),
            order: play::order(&trace, self.speed),
            next: AtomicUsize::new(0),
            retries: AtomicU64::new(0),
            known: AtomicU64::new(0),
            api,
            trace,
        }
    }
}

fn rates(
    player: &Player,
    ledger: &Ledger,
    latencies_us: &[u32],
    elapsed: Duration,
) -> PlayedReport {
    let seconds = elapsed.as_secs_f64().max(f64::MIN_POSITIVE);
    PlayedReport {
        elapsed_s: seconds,
        messages_per_s: ledger.messages() as f64 / seconds,
        references_per_s: ledger.references(&player.trace) as f64 / seconds,
        p50_ms: percentile_ms(latencies_us, 50),
        p99_ms: percentile_ms(latencies_us, 99),
        retries: player.retries.load(Ordering::Relaxed),
        known: player.known.load(Ordering::Relaxed),
    }
}
