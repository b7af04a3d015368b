//! Findings from the nodes' warnings, and about the cluster as a whole.

use std::collections::{BTreeMap, BTreeSet};

use super::{Survey, View, named};
use crate::Warning;
use crate::backups::BackupState;
use crate::verdict::{Finding, Severity};

pub(super) const SET_CLOCK: &str = "timedatectl set-ntp true";

/// Warnings that say why a node does not take part. Its one finding covers them.
const COVERED: [&str; 3] = ["disk_hung", "voter_not_serving", "replica_not_serving"];
/// Warnings that every node derives from the replicated state.
const OF_THE_CLUSTER: [&str; 3] = ["backups_paused", "backup_incomplete", "webhook_paused"];
/// Warnings that need no action.
const HARMLESS: [&str; 3] = ["state_transfer", "backup_transfer", "slow_clients"];
/// The command that shows more about a warning, by how its code begins.
const COMMANDS: [(&str, &str); 10] = [
    ("backup", "backup schedule"),
    ("bucket_", "backup schedule"),
    ("erasure_", "erasure status"),
    ("filter_", "filter status"),
    ("file_objects_", "files check"),
    ("push_", "push status"),
    ("search_", "search status"),
    ("store_corrupt", "check"),
    ("webhook_", "webhook status"),
    ("wechat_", "wechat status"),
];

/// Adds them to the findings about single nodes.
pub(super) fn add(survey: &Survey<'_>, found: &mut Vec<Finding>) {
    let mut distinct = BTreeMap::<_, (&Warning, BTreeSet<u64>)>::new();
    for view in &survey.views {
        for warning in view.status.warnings.iter().filter(|it| !COVERED.contains(&&*it.code)) {
            let key = (&warning.code, &warning.name, &warning.message);
            distinct.entry(key).or_insert((warning, BTreeSet::new())).1.insert(view.status.node);
        }
    }
    for (warning, reporters) in distinct.into_values() {
        let finding = from_warning(survey, warning, &reporters);
        let is_waiting = |it: &&mut Finding| {
            let waits = ["node_down", "replica_down", "node_behind", "catching_up", "rebuilding"];
            (waits.contains(&&*it.code) || it.code.ends_with("_not_serving"))
                && it.nodes == finding.nodes
        };
        match found.iter_mut().find(is_waiting).filter(|_| warning.code == "state_transfer") {
            // The transfer explains that node's finding.
            Some(waiting) => {
                waiting.reason = format!("{}; {}", waiting.reason, finding.reason);
                (waiting.advice, waiting.last_resort) = (finding.advice, None);
            }
            None => found.push(finding),
        }
    }
    found.extend(divergence(survey));
    found.extend(versions(survey));
    if let Some(newest) = survey.views.iter().max_by_key(|view| view.status.applied) {
        let is_new = |finding: &Finding| found.iter().all(|it| it.code != finding.code);
        let backups = backups(survey, newest).filter(is_new);
        found.extend(backups.into_iter().chain(two_voters(survey, newest)));
    }
}

fn from_warning(survey: &Survey<'_>, warning: &Warning, reporters: &BTreeSet<u64>) -> Finding {
    let Warning { code, message, action, name, .. } = warning;
    let is_of_site = code.starts_with("site_");
    let severity = match warning.unhealthy {
        true if is_of_site => Severity::Degraded,
        true => Severity::Failure,
        false if HARMLESS.contains(&code.as_str()) => Severity::Info,
        false => Severity::Warning,
    };
    let nodes = warning.node.map_or_else(|| reporters.clone(), |node| [node].into());
    let node = nodes.first().copied().unwrap_or_default();
    let finding = match OF_THE_CLUSTER.contains(&code.as_str()) || is_of_site {
        true => Finding::new(severity, code, [], message),
        false => Finding::new(severity, code, nodes, format!("{}: {message}", named(reporters))),
    };
    let finding = Finding { name: name.clone(), ..finding };
    if code == "clock_behind" {
        let last = "Only if they are right, and were ahead before, accept them";
        let accept = survey.command("node accept-clock", node);
        return finding.advise("Set the clocks with NTP", SET_CLOCK).or_at_last(last, accept, node);
    }
    let by_code = COMMANDS.iter().find(|(start, _)| code.starts_with(start));
    let command = warning.next.as_deref().or(by_code.map(|(_, name)| *name));
    finding.advise(action, survey.command(command.unwrap_or("status"), node))
}

/// Nodes that applied the same entries and have different states, as they or this survey found.
fn divergence(survey: &Survey<'_>) -> Option<Finding> {
    let mut seen = BTreeMap::new();
    let compared = survey.views.iter().find_map(|view| {
        let (node, digest) = (view.status.node, view.status.digest.as_ref()?);
        let applied = digest.applied?;
        let (first, value) = *seen.entry(applied).or_insert((node, &digest.value));
        let reason = format!(
            "nodes {first} and {node} have different states at entry {applied}: one of them is corrupt"
        );
        (*value != digest.value).then_some((vec![first, node], reason))
    });
    let alarm = || survey.views.iter().find_map(|it| Some((vec![], it.status.alarm.clone()?)));
    let (nodes, reason) = compared.or_else(alarm)?;
    let next = survey
        .command("check", nodes.first().copied().unwrap_or(survey.views.first()?.status.node));
    let advice = "Check each node. Replace the corrupt one, and keep its data directory";
    Some(Finding::new(Severity::Degraded, "states_differ", nodes, reason).advise(advice, next))
}

fn versions(survey: &Survey<'_>) -> Option<Finding> {
    let versions: BTreeSet<&str> = survey.views.iter().map(|it| &*it.status.version).collect();
    let reason =
        format!("the nodes run the versions {}", Vec::from_iter(versions.clone()).join(", "));
    let next = survey.command("upgrade check", survey.views.first()?.status.node);
    let finding = Finding::new(Severity::Info, "versions_differ", [], reason);
    (versions.len() > 1).then(|| finding.advise("Finish the upgrade", next))
}

fn backups(survey: &Survey<'_>, view: &View<'_>) -> Option<Finding> {
    let health = view.status.backups.as_ref()?;
    let why = health.reason.as_deref();
    let (severity, code, reason, advice) = match (health.state, why) {
        (BackupState::Failing, _) => (
            Severity::Degraded,
            "backups_failing",
            format!("scheduled backups fail: {}", why.unwrap_or_default()),
            "Fix the cause; the leader retries within ten minutes",
        ),
        (BackupState::Paused, _) => (
            Severity::Warning,
            "backups_paused",
            format!("scheduled backups are paused: {}", why.unwrap_or_default()),
            "Resume them with `roost backup schedule paused=no`",
        ),
        (BackupState::Pending, None) => (
            Severity::Info,
            "backups_pending",
            "no scheduled backup to this destination has succeeded yet".to_owned(),
            "Wait. If that lasts, read the leader's log",
        ),
        _ => return None,
    };
    let next = survey.command("backup schedule", view.status.node);
    Some(Finding::new(severity, code, [], reason).advise(advice, next))
}

fn two_voters(survey: &Survey<'_>, view: &View<'_>) -> Option<Finding> {
    let reason = "two voters are no safer than one, since sends need both";
    let next = survey.command("node invite", view.status.node);
    (view.voters.len() == 2)
        .then(|| Finding::new(Severity::Info, "two_voters", [], reason).advise("Add a third", next))
}
