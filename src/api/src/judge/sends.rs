//! Whether sends work according to one report, and how much that report knows.

use std::collections::BTreeSet;

use super::{Conclusion, Report, Survey, View, named, nodes, numbers};
use crate::verdict::Severity::{Degraded, Outage};
use crate::verdict::{Finding, Weight};

/// The conclusion from one node's view.
pub(super) fn conclude<'a>(survey: &Survey<'_>, view: &'a View<'a>) -> Conclusion<'a> {
    let (weight, obstacle) = obstacle(survey, view).unzip();
    let mut rank = vec![weight.unwrap_or(Weight::Serving) as u64];
    rank.extend(obstacle.is_none().then_some(u64::from(view.leads())));
    // Of two survivors, the one that is further goes on.
    rank.extend([view.status.applied.unwrap_or(0), view.status.last_log.unwrap_or(0)]);
    Conclusion { rank, obstacle, view: Some(view) }
}

/// A node's own verdict, if it knows more than its status tells.
pub(super) fn as_told<'a>(survey: &Survey<'_>, report: &Report<'_>) -> Option<Conclusion<'a>> {
    let verdict = report.verdict?;
    // A leader of 0.1.5 gives no evidence of why it commits nothing.
    let is_blocked = report.evidence.is_none()
        && verdict.rank >= vec![Weight::Blocked as u64]
        && verdict.code != "disk_full";
    let is_refuted = verdict.code == "no_quorum"
        && survey.views.iter().any(|view| view.is_quorum(&survey.answering()));
    let is_news = report.status.is_none() && (!verdict.sends || survey.views.is_empty());
    (is_news && !is_refuted || is_blocked).then(|| Conclusion {
        rank: verdict.rank.clone(),
        obstacle: Finding::told(Outage, verdict).filter(|_| !verdict.sends),
        view: None,
    })
}

fn obstacle(survey: &Survey<'_>, view: &View<'_>) -> Option<(Weight, Finding)> {
    if let Some(finding) = nodes::outside(survey, view) {
        return Some((Weight::Outside, finding));
    }
    if view.evidence.awaits_upgrade {
        let reason = "this build serves nobody while a voter runs a build older than 0.1.5";
        let advice = "Stop every node that runs an older build, and start it with this one. This lists their builds";
        let finding = Finding::new(Outage, "upgrade_pending", [view.status.node], reason);
        return Some((Weight::Blocked, finding.advise(advice, "roost upgrade check")));
    }
    // Followers cannot tell that their leader is not ready.
    let is_unready_leader = view.leads() && view.status.ready != Some(true);
    if view.evidence.is_rebuilding && view.leads() && view.is_quorum(&view.reached) {
        return nodes::paused(survey, view).map(|finding| (Weight::Blocked, finding));
    }
    if !view.evidence.is_current || view.evidence.is_rebuilding || is_unready_leader {
        return Some(not_current(survey, view));
    }
    let full = view.evidence.full_node.map(|node| nodes::disk_full(survey, node, Outage));
    let blocked = full.or_else(|| without_space(survey, view)).or_else(|| stalled(survey, view));
    blocked.map(|finding| (Weight::Blocked, finding))
}

/// The members whose process runs: a node answers on its client port even without Raft.
fn running(survey: &Survey<'_>, view: &View<'_>) -> BTreeSet<u64> {
    let mut running = &(&view.reached | &view.evidence.listening) | &survey.answering();
    running.retain(|id| view.status.nodes.contains_key(id));
    running
}

/// Adds the recovery on this node, which also removes the other members that run.
fn or_recover(finding: Finding, advice: &str, survey: &Survey<'_>, view: &View<'_>) -> Finding {
    let node = view.status.node;
    let others = &running(survey, view) - &[node].into();
    let drop = if others.is_empty() {
        String::new()
    } else {
        format!(" --drop {}", numbers(&others, ","))
    };
    finding.or_at_last(advice, survey.command("recover", node) + &drop, node)
}

fn not_current(survey: &Survey<'_>, view: &View<'_>) -> (Weight, Finding) {
    let (node, running) = (view.status.node, running(survey, view));
    if !view.is_quorum(&running) {
        let (lost, voters) = (&view.voters - &running, view.voters.len());
        let reason = format!(
            "there is no quorum: it needs {} of {voters} voters, and {} cannot be reached",
            voters / 2 + 1,
            named(&lost)
        );
        let advice = "Start what is down, repair the network, or give moved nodes the new addresses in `--peers`: then \
                      nothing is lost. This shows why a node stopped, and how to start it";
        let finding =
            Finding::new(Outage, "no_quorum", lost, reason).advise(advice, "roost status");
        let last = "Only if those nodes will never return, continue with one node alone";
        return (Weight::NoQuorum, or_recover(finding, last, survey, view));
    }
    if let Some(finding) = nodes::paused(survey, view) {
        return (Weight::Phase, finding);
    }
    if !view.is_quorum(&view.reached) {
        let unreached = &(&view.voters & &running) - &view.reached;
        return (Weight::Waiting, nodes::broken_link(survey, view, &unreached, Outage));
    }
    // A new leader is not current before it has committed an entry.
    if let Some(finding) = without_space(survey, view) {
        return (Weight::Blocked, finding);
    }
    let finding = match view.status.leader {
        None => Finding::new(Outage, "electing", [], "the nodes are electing a leader"),
        Some(_) => {
            Finding::new(Degraded, "catching_up", [node], format!("node {node} is catching up"))
        }
    };
    (Weight::Waiting, finding.advise("Wait", survey.command("status", node)))
}

/// The followers that a leader's quorum needs, among those that pass a test.
fn needed(view: &View<'_>, test: impl Fn(u64) -> bool) -> BTreeSet<u64> {
    let reached = view.voters.intersection(&view.reached).copied();
    let found = reached.filter(|id| *id != view.status.node && test(*id)).collect();
    if view.leads() && !view.is_quorum(&(&view.reached - &found)) { found } else { BTreeSet::new() }
}

/// A clause that names the voters that are down, if any.
fn also_down(view: &View<'_>) -> String {
    match &view.voters - &view.reached {
        down if down.is_empty() => String::new(),
        down => format!(", and {} cannot be reached", named(&down)),
    }
}

/// A leader's quorum needs a node that has no space for its state.
fn without_space(survey: &Survey<'_>, view: &View<'_>) -> Option<Finding> {
    let full = needed(view, |id| view.evidence.without_space.contains(&id));
    let next = survey.command("status", *full.first()?);
    let reason =
        format!("{} lacks the disk space for the leader's state{}", named(&full), also_down(view));
    let finding = Finding::new(Outage, "no_space_for_state", full, reason)
        .advise("Start what is down, or give that disk more space", next);
    let last = "Only if neither is possible, continue with the leader alone, which has every write";
    Some(or_recover(finding, last, survey, view))
}

/// A leader's quorum needs a node that is slow, or far behind.
fn stalled(survey: &Survey<'_>, view: &View<'_>) -> Option<Finding> {
    let matched = |id| view.status.nodes.get(&id)?.matched.map(|position| position.index);
    let behind = needed(view, |id| {
        view.evidence.without_space.contains(&id) || matched(id) < view.status.purged
    });
    let what = match behind.is_empty() {
        true if !view.evidence.is_stalled => return None,
        true => "the voters are slow to store the leader's log".to_owned(),
        false => format!("{} must first receive the leader's state", named(&behind)),
    };
    let next = survey.command("status", behind.first().copied().unwrap_or(view.status.node));
    let finding = Finding::new(Outage, "catching_up", behind, what + &also_down(view));
    Some(finding.advise("Wait, and stop no node", next))
}
