//! `roost status`: the nodes' replication state and health.

mod bundle;
mod latency;
pub(crate) mod verdict;

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use roost_api::backups::{BackupHealth, BackupState};
use roost_api::verdict::Severity;
use tokio::time::{Instant, sleep};

use super::exit::{Cause, Failure};
use super::output::{aligned, name, note, one_line, pretty_json, say};
use super::survey::{Answer, NodeStatus};
use super::target::Target;
use super::watch;

/// The columns of the replication table.
const REPLICATION_COLUMNS: [&str; 8] =
    ["node", "address", "role", "leader", "term", "log", "committed", "applied"];
/// The columns of the storage table.
const STORAGE_COLUMNS: [&str; 6] =
    ["node", "checkpoint", "users", "conversations", "messages", "references"];

/// How long peers may take to reconnect to a restarted node.
const RECONNECT_GRACE: Duration = Duration::from_secs(3);
/// Poll interval during that time.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// Show the status of the cluster's nodes
///
/// Begins with a verdict on standard error: whether sends work, why not, and the command to run next. Then it
/// shows roles, leader, term, log positions, stored data, latency, and whether the nodes' states are equal. Exits with
/// status 0 if all nodes respond, can serve and agree; otherwise reports the problems and exits with status 7.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost status
  roost status --watch
  roost status --bundle support.zip
  roost status --json --data ./roost-data
  roost status --addr 10.0.0.1:7070,10.0.0.2:7070")]
pub struct Status {
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Show a live view of the cluster; press q to quit
    #[arg(long, conflicts_with = "json")]
    watch: bool,
    /// Also write a support bundle: a ZIP file without messages, tokens or keys. It works for a stopped node too, and
    /// the exit status then only says whether the file was written
    #[arg(long, value_name = "FILE", conflicts_with = "watch", value_parser = roost_config::path_parser())]
    bundle: Option<std::path::PathBuf>,
    #[command(flatten)]
    target: Target,
}

impl Status {
    /// Prints the tables, and fails if the cluster is unhealthy.
    pub async fn run(self) -> anyhow::Result<()> {
        if self.watch {
            return watch::run(self.target.addresses()?, &self.target.access()?).await;
        }
        let mut answers = match self.target.survey().await {
            // A directory without keys is worth a bundle too.
            Err(why) if self.bundle.is_some() => {
                note!("warning: {why:#}");
                Vec::new()
            }
            answers => answers?,
        };
        let until = Instant::now() + RECONNECT_GRACE;
        while has_broken_link(&answers) && Instant::now() < until {
            sleep(RETRY_INTERVAL).await;
            answers = self.target.survey().await?;
        }
        let judged = verdict::find(&self.target, &answers).await;
        let others = verdict::print(&judged);
        if self.json {
            let entries = answers.iter().map(|answer| Entry { answer, verdict: &judged });
            pretty_json(&entries.collect::<Vec<_>>())?;
        } else {
            print_tables(&answers);
        }
        print_errors(&answers);
        verdict::print_findings(others);
        if let Some(path) = &self.bundle {
            bundle::write(path, &self.target, &answers, &judged).await?;
            note!("wrote the support bundle {}", path.display());
            return Ok(());
        }
        let is_unhealthy =
            judged.findings.iter().flatten().any(|it| it.severity >= Severity::Failure);
        match failure(&answers, is_unhealthy) {
            Some(failure) => Err(failure.into()),
            None => Ok(()),
        }
    }
}

/// A node's entry in the JSON output. The output is an array, so each entry repeats the verdict.
#[derive(serde::Serialize)]
struct Entry<'a> {
    #[serde(flatten)]
    answer: &'a Answer,
    verdict: &'a roost_api::verdict::Verdict,
}

/// Prints why addresses gave no status.
pub(crate) fn print_errors(answers: &[Answer]) {
    for Answer { address, error, refuses, .. } in answers {
        let what = if *refuses { "refuses the token" } else { "does not answer" };
        error.iter().for_each(|why| note!("{address} {what}: {why}"));
    }
}

/// Why the command fails, if it does.
pub(crate) fn failure(answers: &[Answer], is_unhealthy: bool) -> Option<Failure> {
    let (cause, message) = if answers.iter().all(|answer| answer.refuses) {
        (
            Cause::Unauthorized,
            "the nodes refuse this token; an administrator token is required".to_owned(),
        )
    } else if answers.iter().all(|answer| answer.status.is_none()) {
        let hint = "is one running? (start one with `roost serve` or `roost dev`, or specify it with \
             --addr or --data)";
        (Cause::Unreachable, format!("no node answers; {hint}"))
    } else if is_unhealthy {
        (Cause::Unhealthy, "this cluster needs attention: see above".to_owned())
    } else {
        return None;
    };
    Some(Failure::new(cause, message))
}

fn print_tables(answers: &[Answer]) {
    let shown = |number: Option<u64>| number.map_or_else(|| "-".to_owned(), |n| n.to_string());
    let mut positions = vec![REPLICATION_COLUMNS.map(str::to_owned)];
    let mut storage_rows = vec![STORAGE_COLUMNS.map(str::to_owned)];
    for answer in answers {
        let mut row = REPLICATION_COLUMNS.map(|_| "-".to_owned());
        row[0] = shown(answer.node());
        row[1] = name(&answer.address).into_owned();
        let Some(status) = &answer.status else {
            row[2] = if answer.refuses { "refuses" } else { "unreachable" }.to_owned();
            if answer.node().is_some_and(|node| replicas(answers).contains(&node)) {
                row[2] += " replica";
            }
            positions.push(row);
            continue;
        };
        row[2] = name(&status.role).into_owned();
        row[3] = shown(status.leader);
        row[4] = status.term.to_string();
        row[5] = shown(status.last_log);
        row[6] = shown(status.committed);
        row[7] = shown(status.applied);
        positions.push(row);
        let counts = &status.counts;
        let counts = [counts.users, counts.conversations, counts.messages, counts.references];
        let [users, conversations, messages, references] = counts.map(|count| count.to_string());
        let (node, checkpoint) = (status.node.to_string(), shown(status.checkpoint));
        storage_rows.push([node, checkpoint, users, conversations, messages, references]);
    }
    aligned(&positions).iter().for_each(|line| say!("{line}"));
    if storage_rows.len() > 1 {
        say!("");
        aligned(&storage_rows).iter().for_each(|line| say!("{line}"));
        say!("");
    }
    latency::print(answers);
    for status in statuses(answers) {
        if let Some(digest) = &status.digest {
            say!("node {}: state {} at {}", status.node, digest.value, shown(digest.applied));
        }
    }
    let newest = statuses(answers).max_by_key(|status| status.applied);
    if let Some(rotation) = newest.and_then(|status| status.ca_rotation.as_ref()) {
        say!("{}", super::rotate_ca::progress(rotation));
    }
    if let Some(BackupHealth { state, last_ms, reason }) = backups(answers) {
        let risks = ["backup_key_missing", "backup_destination_unusable", "backup_not_shared"];
        let is_at_risk = statuses(answers)
            .flat_map(|it| &it.warnings)
            .any(|it| risks.contains(&it.code.as_str()));
        let state = match state {
            BackupState::Ok if is_at_risk => "made, but at risk (see the warnings)".to_owned(),
            BackupState::Ok => "ok".to_owned(),
            BackupState::Pending if reason.is_some() => "copying files".to_owned(),
            BackupState::Pending => "waiting for the first one at this destination".to_owned(),
            BackupState::Paused => {
                format!("paused ({})", one_line(reason.as_deref().unwrap_or_default()))
            }
            BackupState::Failing => "failing".to_owned(),
        };
        let last = last_ms.map_or_else(|| "never".to_owned(), super::output::time);
        say!("scheduled backups: {state}; last success: {last}");
    }
}

/// The health of scheduled backups, according to the most up-to-date node.
fn backups(answers: &[Answer]) -> Option<&BackupHealth> {
    let nodes = statuses(answers).filter(|status| status.backups.is_some());
    nodes.max_by_key(|status| status.applied)?.backups.as_ref()
}

/// The replicas, according to the most up-to-date node.
pub(crate) fn replicas(answers: &[Answer]) -> BTreeSet<u64> {
    let newest = statuses(answers).max_by_key(|status| status.applied);
    let members = newest.into_iter().flat_map(|status| &status.nodes);
    members.filter(|(_, member)| member.replica).map(|(id, _)| *id).collect()
}

/// The statuses of the nodes that responded.
pub(crate) fn statuses(answers: &[Answer]) -> impl Iterator<Item = &NodeStatus> {
    answers.iter().filter_map(|answer| answer.status.as_ref())
}

/// Whether a node cannot reach a peer that answers here.
fn has_broken_link(answers: &[Answer]) -> bool {
    let answers_here = |peer: &u64| statuses(answers).any(|status| status.node == *peer);
    let mut links = statuses(answers).flat_map(|status| &status.peers);
    links.any(|(peer, seen)| !seen.reached && answers_here(peer))
}

/// The findings about a push sender or WeChat bridge, whose codes start with `caller`, each as a line.
pub(crate) fn failures(answers: &[Answer], caller: &str, name: &str) -> Vec<String> {
    let findings = verdict::findings(answers).into_iter();
    let own = findings.filter(|it| it.code.starts_with(caller) && it.name.as_deref() == Some(name));
    own.map(|it| one_line(&format!("{}. {}", it.reason, it.advice))).collect()
}

#[cfg(test)]
mod tests {
    use super::super::survey::tests::{answer, silence};
    use super::*;

    const MEMBERS: [&str; 3] = ["a:1", "a:2", "a:3"];

    fn with_digest(node: u64, applied: u64, value: &str) -> Answer {
        let mut response = answer(MEMBERS[node as usize - 1], node, MEMBERS);
        let digest = response.status.as_mut().unwrap().digest.as_mut().unwrap();
        (digest.applied, digest.value) = (Some(applied), value.to_owned());
        response
    }

    fn failure_cause(answers: &[Answer]) -> Option<Cause> {
        failure(answers, !verdict::findings(answers).is_empty()).map(|failure| failure.cause)
    }

    #[test]
    fn all_is_well_only_if_every_node_answers_and_agrees() {
        let well = || [1, 2, 3].map(|node| with_digest(node, 9, "aa"));
        assert_eq!(failure_cause(&well()), None);
        let mut one_down = well();
        one_down[1] = silence("a:2");
        assert_eq!(failure_cause(&one_down), Some(Cause::Unhealthy));
        assert_eq!(failure_cause(&[silence("a:1"), silence("a:2")]), Some(Cause::Unreachable));
        let refused = Answer { refuses: true, ..silence("a:1") };
        assert_eq!(failure_cause(&[refused]), Some(Cause::Unauthorized));
        let mut unready = well();
        unready[0].status.as_mut().unwrap().ready = Some(false);
        assert_eq!(failure_cause(&unready), Some(Cause::Unhealthy));
        let differ = [with_digest(1, 9, "aa"), with_digest(2, 9, "bb"), with_digest(3, 8, "cc")];
        assert_eq!(failure_cause(&differ), Some(Cause::Unhealthy));
        assert_eq!(failure_cause(&[with_digest(1, 9, "aa"), with_digest(2, 8, "bb")]), None);
    }
}
