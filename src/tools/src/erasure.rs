//! `roost erasure`: sets the deadline for erasing deleted text from disk, or starts an erasure.

use std::time::Duration;

use clap::{Args, Subcommand};
use reqwest::Method;
use roost_api::erasure::{ERASURE_PATH, ErasureSettings, ErasureStatus, WAITING_FOR_SPACE};
use roost_api::sites::SiteErasure;
use roost_config::duration;
use tokio::time::sleep;

use super::exit::{Cause, Failure};
use super::output::{json_line, note, print_table, say, text, time};
use super::target::Target;

/// The poll interval of `--wait`.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Polls between progress messages of `--wait`.
const POLLS_PER_MESSAGE: u32 = 60;
/// `--wait` gives up on a node after so many polls without disk space, in which it has tried twice.
const POLLS_WITHOUT_SPACE: u32 = 70;

/// Erase deleted text from the nodes' files, or show how far that is
///
/// Recalled, expired and deleted text is hidden at once. It leaves each node's tables, log, search index and uploaded
/// files, and the bucket, within the deadline, which is 30 days by default. Backups and open reports keep it. The exit status is 7 if a node does not answer,
/// is past the deadline, or has no disk space to erase its tables; and at a hub, if a site is past the deadline or was revoked.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost erasure status
  roost erasure now --wait
  roost erasure deadline 7d")]
pub struct Erasure {
    #[command(subcommand)]
    command: ErasureCommand,
}

#[derive(Debug, Subcommand)]
enum ErasureCommand {
    /// Show up to which time each node has erased
    Status(Nodes),
    /// Have all nodes erase now; one that is down does so when it returns
    Now(Nodes),
    /// Set how long deleted text may stay in the files
    Deadline {
        /// From 10min to 365d
        #[arg(value_name = "DURATION", value_parser = duration::millis)]
        deadline_ms: u64,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Debug, Args)]
struct Nodes {
    /// Wait until all nodes that answer have finished
    #[arg(long)]
    wait: bool,
    /// Print each node's status as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

impl Erasure {
    /// Runs the command.
    pub async fn run(self) -> anyhow::Result<()> {
        match self.command {
            ErasureCommand::Status(nodes) => nodes.show(None).await,
            ErasureCommand::Now(nodes) => {
                let status: ErasureStatus =
                    nodes.target.api()?.fetch(Method::POST, ERASURE_PATH).await?;
                nodes.show(status.requested_ms).await
            }
            ErasureCommand::Deadline { deadline_ms, target } => {
                let request = ErasureSettings { deadline_ms };
                print_deadline(&target.api()?.submit(Method::PUT, ERASURE_PATH, &request).await?);
                Ok(())
            }
        }
    }
}

impl Nodes {
    /// Each node's status, and why the others gave none. It fails only if no node answers.
    async fn query_nodes(
        &self,
        requested_ms: Option<u64>,
    ) -> anyhow::Result<(Vec<ErasureStatus>, Vec<String>)> {
        let (mut all, failures): (Vec<ErasureStatus>, _) =
            self.target.at_each_node(Method::GET, ERASURE_PATH, None).await?;
        // A follower may not have applied the request yet.
        let newest_ms = all.iter().filter_map(|it| it.requested_ms).chain(requested_ms).max();
        all.iter_mut().for_each(|status| status.running |= status.requested_ms < newest_ms);
        Ok((all, failures.iter().map(|why| format!("no status from {why:#}")).collect()))
    }

    async fn show(&self, requested_ms: Option<u64>) -> anyhow::Result<()> {
        let is_awaited = |it: &&ErasureStatus| {
            self.wait
                && it.running
                && (requested_ms.is_none() || it.erased_before_ms < requested_ms)
        };
        let (mut polls, mut polls_without_space) = (0, 0);
        let (all, mut problems) = loop {
            let (all, failures) = self.query_nodes(requested_ms).await?;
            let Some(awaited) = all.iter().find(is_awaited) else { break (all, failures) };
            let is_stuck = all.iter().filter(is_awaited).all(lacks_space);
            polls_without_space = if is_stuck { polls_without_space + 1 } else { 0 };
            if polls_without_space == POLLS_WITHOUT_SPACE {
                break (all, failures);
            }
            polls += 1;
            if polls % POLLS_PER_MESSAGE == 0 {
                note!("node {}: {}", awaited.node, state(awaited));
            }
            sleep(POLL_INTERVAL).await;
        };
        if self.json {
            all.iter().try_for_each(json_line)?;
        } else {
            print_statuses(&all);
        }
        problems.extend(all.iter().filter_map(problem));
        problems.extend(sites(&all).iter().filter_map(site_problem));
        match problems.is_empty() {
            true => Ok(()),
            false => Err(Failure::new(Cause::Unhealthy, problems.join("; ")).into()),
        }
    }
}

fn print_deadline(status: &ErasureStatus) {
    say!("deadline: {}", crate::output::period(status.deadline_ms));
}

fn print_statuses(all: &[ErasureStatus]) {
    all.first().into_iter().for_each(print_deadline);
    let row = |it: &ErasureStatus| {
        [it.node.to_string(), it.erased_before_ms.map_or("-".to_owned(), time), state(it)]
    };
    print_table(["node", "erased up to", "state"], all.iter().map(row));
    for site in sites(all) {
        say!(
            "site {} has heard of deletions up to {}",
            text(&site.name),
            time(site.heard_before_ms)
        );
    }
    if let Some(it) = all.first().filter(|it| it.holds > 0 || it.preserved > 0) {
        say!(
            "legal holds: {}. Deleted messages and earlier versions that they keep, with their files: {}. `roost hold list` names the holds",
            it.holds,
            crate::output::number(it.preserved)
        );
    }
}

/// A node whose store is being rebuilt lists none.
fn sites(all: &[ErasureStatus]) -> &[SiteErasure] {
    all.iter().map(|status| &status.sites[..]).max_by_key(|sites| sites.len()).unwrap_or_default()
}

fn site_problem(SiteErasure { name, overdue, revoked, .. }: &SiteErasure) -> Option<String> {
    match (revoked, overdue) {
        (true, _) => Some(format!(
            "site {name} was revoked and keeps its copies; once they are wiped, run `roost site forget {name}`"
        )),
        (_, true) => Some(format!("site {name} has not heard of deletions within the deadline")),
        _ => None,
    }
}

fn state(status: &ErasureStatus) -> String {
    match &status.waiting_for {
        Some(what) => format!("waiting for {}", text(what)),
        None if status.running => "erasing".to_owned(),
        None => format!("idle until {}", time(status.next_pass_ms)),
    }
}

fn lacks_space(status: &ErasureStatus) -> bool {
    status.waiting_for.as_deref() == Some(WAITING_FOR_SPACE)
}

fn problem(status: &ErasureStatus) -> Option<String> {
    let node = status.node;
    match (status.overdue, status.tables_skipped) {
        (true, _) => Some(format!("node {node} is past the deadline")),
        (_, true) => Some(format!(
            "node {node} has no disk space to rebuild sled's files, which keep deleted text"
        )),
        _ if lacks_space(status) => {
            Some(format!("node {node} has no disk space to erase, and continues once it has"))
        }
        _ => None,
    }
}
