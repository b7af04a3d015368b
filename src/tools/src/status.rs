//! `roost status`: the nodes' replication state and health.

mod bundle;
mod latency;
pub(crate) mod verdict;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use clap::Args;
use roost_api::Warning;
use roost_api::backups::{BackupHealth, BackupState};
use roost_api::cluster::ClockTrust;
use roost_cluster::DiskSpace;
use tokio::time::{Instant, sleep};

use super::exit::{Cause, Failure};
use super::output::{aligned, name, note, pretty_json, say};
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
        while broken_links(&answers).next().is_some() && Instant::now() < until {
            sleep(RETRY_INTERVAL).await;
            answers = self.target.survey().await?;
        }
        let (found_problems, judged) =
            (problems(&answers), verdict::find(&self.target, &answers).await);
        verdict::print(&judged);
        if self.json {
            let entries = answers.iter().map(|answer| Entry { answer, verdict: &judged });
            pretty_json(&entries.collect::<Vec<_>>())?;
        } else {
            print_tables(&answers);
        }
        found_problems.iter().for_each(|trouble| note!("{trouble}"));
        let notices = notices(&answers);
        notices.iter().for_each(|notice| note!("warning: {notice}"));
        if let Some(path) = &self.bundle {
            bundle::write(path, &self.target, &answers, &judged).await?;
            note!("wrote the support bundle {}", path.display());
            return Ok(());
        }
        match verdict(
            &answers,
            found_problems.len() + unhealthy(&answers) + usize::from(!judged.sends),
        ) {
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

pub(crate) fn verdict(answers: &[Answer], problems: usize) -> Option<Failure> {
    let (cause, message) = if answers.iter().all(|answer| answer.refuses) {
        (
            Cause::Unauthorized,
            "the nodes refuse this token; an administrator token is required".to_owned(),
        )
    } else if answers.iter().all(|answer| answer.status.is_none()) {
        let hint = "is one running? (start one with `roost serve` or `roost dev`, or specify it with \
             --addr or --data)";
        (Cause::Unreachable, format!("no node answers; {hint}"))
    } else if problems > 0 {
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
            BackupState::Paused => format!(
                "paused ({})",
                super::output::one_line(reason.as_deref().unwrap_or_default())
            ),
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

/// A problem that needs an operator, and its remedy.
#[derive(Debug)]
pub(crate) struct Problem {
    pub(crate) what: String,
    pub(crate) remedy: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}. {}", self.what, self.remedy)
    }
}

fn problem(what: impl Into<String>, fix: impl Into<String>) -> Problem {
    Problem { what: what.into(), remedy: fix.into() }
}

/// The nodes that cannot reach a peer that answers here, each with that peer.
fn broken_links(answers: &[Answer]) -> impl Iterator<Item = (u64, u64)> {
    let answers_here = |peer: &u64| statuses(answers).any(|status| status.node == *peer);
    statuses(answers).flat_map(move |status| {
        let cut =
            status.peers.iter().filter(move |(peer, seen)| !seen.reached && answers_here(peer));
        cut.map(|(peer, _)| (status.node, *peer))
    })
}

/// The problems that need an operator.
pub(crate) fn problems(answers: &[Answer]) -> Vec<Problem> {
    let mut problems: Vec<Problem> = answers.iter().filter_map(|it| silence(it, answers)).collect();
    for status in statuses(answers) {
        let cut = broken_links(answers).filter(|(node, _)| *node == status.node);
        let cut = cut.map(|(_, peer)| {
            problem(format!("it cannot reach node {peer}"), "Check the network between them")
        });
        for Problem { what, remedy } in warnings(status).chain(cut) {
            problems.push(problem(format!("node {}: {what}", status.node), remedy));
        }
    }
    let outdated: BTreeSet<_> = statuses(answers).flat_map(|it| &it.outdated_nodes).collect();
    problems.extend(outdated.into_iter().map(|node| {
        problem(
            format!(
                "node {node} runs on an older copy of its data directory, and its votes are refused"
            ),
            format!(
                "It rejoins with a new node ID if most of the other nodes are running; \
                 otherwise: roost node replace {node}"
            ),
        )
    }));
    problems.extend(divergence(answers));
    if let Some(BackupHealth { state: BackupState::Failing, reason, .. }) = backups(answers) {
        let why = super::output::one_line(reason.as_deref().unwrap_or_default());
        let remedy = "Fix the cause; the leader retries within ten minutes";
        problems.push(problem(format!("scheduled backups fail: {why}"), remedy));
    }
    problems
}

/// The warnings that the nodes report, each once. They are no [`problems`]: none is a reason to postpone a restart.
pub(crate) fn notices(answers: &[Answer]) -> Vec<Problem> {
    notices_where(answers, |_| true)
}

/// The warnings about a push sender or WeChat bridge, whose codes start with `caller`.
pub(crate) fn failures(answers: &[Answer], caller: &str, name: &str) -> Vec<Problem> {
    notices_where(answers, |it| it.code.starts_with(caller) && it.name.as_deref() == Some(name))
}

fn notices_where(answers: &[Answer], is_wanted: impl Fn(&Warning) -> bool) -> Vec<Problem> {
    let mut nodes = BTreeMap::<_, Vec<String>>::new();
    for status in statuses(answers) {
        for warning in status.warnings.iter().filter(|it| is_wanted(it)) {
            let key = (&warning.message, &warning.action);
            nodes.entry(key).or_default().push(status.node.to_string());
        }
    }
    let notices = nodes.into_iter().map(|((message, action), nodes)| {
        let plural = if nodes.len() > 1 { "s" } else { "" };
        // A message may quote an outside service.
        let [message, action] = [message, action].map(|text| text.replace(char::is_control, " "));
        problem(format!("node{plural} {}: {message}", nodes.join(", ")), action)
    });
    notices.collect()
}

/// The number of warnings that report a current failure.
pub(crate) fn unhealthy(answers: &[Answer]) -> usize {
    statuses(answers).flat_map(|status| &status.warnings).filter(|it| it.unhealthy).count()
}

/// The problem of a node that returned no status.
fn silence(answer: &Answer, all: &[Answer]) -> Option<Problem> {
    let why = answer.error.as_ref()?;
    if answer.refuses {
        let what = format!("{} refuses the token: {why}", answer.address);
        return Some(problem(what, "Specify this cluster's keys with --keys or --data"));
    }
    let what = format!("{} does not answer: {why}", answer.address);
    let mut transfers =
        statuses(all).flat_map(|it| &it.warnings).filter(|it| it.code == "state_transfer");
    if answer
        .node()
        .is_some_and(|node| transfers.any(|it| it.message.contains(&format!("node {node}:"))))
    {
        return Some(problem(
            what,
            "It may be repairing its store: wait while that transfer advances, and start it otherwise",
        ));
    }
    // A replacement needs a quorum. Without one, the verdict says what to do.
    let has_quorum = statuses(all).any(|status| status.ready != Some(false));
    let instead = answer.node().filter(|_| has_quorum).map_or(String::new(), |node| {
        format!("; if its disk is lost, replace it: roost node replace {node}")
    });
    Some(problem(
        what,
        format!("Start that node, unless it waits for disk space or a repair{instead}"),
    ))
}

/// How full a node's disk is.
pub(crate) fn disk_usage(status: &NodeStatus) -> Option<DiskSpace> {
    // `room` is the disk space: `used` bytes of a limit of `most`.
    status.room.map(|space| DiskSpace { used: space.used, most: space.most })
}

/// A node's warnings for the operator.
fn warnings(status: &NodeStatus) -> impl Iterator<Item = Problem> + use<> {
    let removed = status.removed.as_ref().map(|reason| {
        problem(format!("it was removed: {reason}"), "Stop it, and empty its data directory")
    });
    let unready = (status.ready == Some(false) && removed.is_none()).then(|| match status.leader {
        _ if status.warnings.iter().any(|it| it.code == "disk_hung") => problem(
            "it can't serve now: its disk is hung",
            "Wait until that disk works again before you stop another node",
        ),
        None => problem(
            "it can't serve now: it knows no leader",
            "A majority of the nodes must run, and reach each other",
        ),
        _ if status.warnings.iter().any(|it| it.code.ends_with("_not_serving")) => problem(
            "it can't serve now, and redirects its clients",
            "See its other warning for the cause",
        ),
        Some(_) => problem("it can't serve now: it is catching up", "Wait; no action is needed"),
    });
    let time = status.time.filter(|time| time.clock == ClockTrust::Contradicted).map(|time| {
        let (seconds, side) =
            (time.ahead_ms.abs() / 1_000, if time.ahead_ms > 0 { "ahead" } else { "behind" });
        problem(
            format!(
                "its clock is {seconds} s {side}, according to a majority of the nodes: it does \
                 not lead"
            ),
            "Synchronize its clock with NTP",
        )
    });
    let space = disk_usage(status).filter(|space| space.is_scarce()).map(|space| {
        let what = match space.is_full() {
            true if status.role == "replica" => "its disk is full".to_owned(),
            true => "its disk is full: sends are refused until there is disk space".to_owned(),
            false => format!(
                "its disk is nearly full, with {} of {} MiB",
                space.used >> 20,
                space.most >> 20
            ),
        };
        let what = match status.eviction_blocked {
            Some(why) => {
                format!("{what}, and nothing is evicted: {}", super::disk::why_blocked(why))
            }
            None => what,
        };
        problem(
            what,
            "Free up disk space there, or reduce retention: roost check shows what uses the \
             space",
        )
    });
    let alarm = status.alarm.as_ref().map(|alarm| {
        problem(alarm.clone(), "Find the corrupt node with roost check, and replace it")
    });
    removed.into_iter().chain(unready).chain(time).chain(space).chain(alarm)
}

/// Two nodes that applied the same entries and have different states, if there are such.
fn divergence(answers: &[Answer]) -> Option<Problem> {
    let mut seen: BTreeMap<u64, (u64, &str)> = BTreeMap::new();
    for status in statuses(answers) {
        let Some(digest) = &status.digest else { continue };
        let Some(applied) = digest.applied else { continue };
        let (node, other) = *seen.entry(applied).or_insert((status.node, &digest.value));
        if other != digest.value {
            let what = format!(
                "nodes {node} and {} have different states at entry {applied}: one of them is corrupt",
                status.node
            );
            return Some(problem(what, "Find out which with roost check, and replace it"));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::super::survey::tests::{answer, silence};
    use super::*;
    use roost_api::cluster::DiskUsage;

    const MEMBERS: [&str; 3] = ["a:1", "a:2", "a:3"];

    fn with_digest(node: u64, applied: u64, value: &str) -> Answer {
        let mut response = answer(MEMBERS[node as usize - 1], node, MEMBERS);
        let digest = response.status.as_mut().unwrap().digest.as_mut().unwrap();
        (digest.applied, digest.value) = (Some(applied), value.to_owned());
        response
    }

    fn failure_cause(answers: &[Answer]) -> Option<Cause> {
        verdict(answers, problems(answers).len()).map(|failure| failure.cause)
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
        assert!(divergence(&differ).unwrap().what.contains("nodes 1 and 2"));
        assert_eq!(failure_cause(&[with_digest(1, 9, "aa"), with_digest(2, 8, "bb")]), None);
    }

    #[test]
    fn a_wrong_clock_and_an_alarm_are_reported() {
        let mut status = with_digest(1, 9, "aa").status.unwrap();
        assert_eq!(warnings(&status).count(), 0);
        let time = serde_json::json!({
            "clock": "contradicted", "ahead_ms": -90_000, "stamped_ms": 1, "settled_ms": 1,
        });
        status.time = Some(serde_json::from_value(time).unwrap());
        status.room = Some(DiskUsage { used: 90 << 20, most: 100 << 20 });
        status.alarm = Some("states differ".to_owned());
        let reported: Vec<_> = warnings(&status).map(|problem| problem.what).collect();
        assert!(
            reported[0].contains("90 s behind") && reported[2] == "states differ",
            "{reported:?}"
        );
        assert!(reported[1].contains("nearly full, with 90 of 100 MiB"), "{reported:?}");
        status.eviction_blocked = Some(roost_api::disk::EvictionBlocked::OtherFiles);
        assert!(warnings(&status).any(|it| it.what.contains("nothing is evicted: other files")));
    }
}
