//! Findings about single nodes: at most one for why a node does not take part, and one each for its disk and its clock.

use std::collections::BTreeSet;

use super::{Survey, View, is_full, named};
use crate::cluster::ClockTrust;
use crate::verdict::Severity::{Degraded, Outage, Warning};
use crate::verdict::{Finding, Severity};

/// How far a node that serves may be behind. A busy cluster writes thousands of entries a second.
const MAX_LAG_ENTRIES: u64 = 20_000;

/// `judge` is the view that counts, if the cluster has a quorum. Without one, missing and waiting nodes are no findings of their own.
pub(super) fn findings(survey: &Survey<'_>, judge: Option<&View<'_>>) -> Vec<Finding> {
    let members = survey.views.iter().flat_map(|view| &view.status.outdated_nodes);
    let members = members.chain(judge.iter().flat_map(|view| view.status.nodes.keys())).copied();
    let known: BTreeSet<u64> =
        members.chain(survey.reports.iter().filter_map(|report| report.node)).collect();
    let mut found: Vec<Finding> = Vec::new();
    for &node in &known {
        let cause = own_cause(survey, node);
        found.extend(match judge {
            Some(judge)
                if judge.status.nodes.contains_key(&node) && !judge.reached.contains(&node) =>
            {
                Some(down(survey, judge, node, cause))
            }
            Some(judge) => cause.or_else(|| lagging(survey, judge, node)),
            None => cause,
        });
    }
    if judge.is_some() {
        add_unreached(survey, &mut found);
    }
    found.extend(survey.views.iter().filter_map(|view| disk(survey, view)));
    found.extend(survey.views.iter().filter_map(clock));
    found
}

/// Adds the broken links between nodes, and the addresses that did not answer, unless a finding explains them.
fn add_unreached(survey: &Survey<'_>, found: &mut Vec<Finding>) {
    let is_explained = |found: &[Finding], node: u64| {
        found.iter().any(|it| it.severity >= Degraded && it.nodes.contains(&node))
    };
    for view in &survey.views {
        let members = view.status.nodes.keys().copied();
        let cut: BTreeSet<u64> = members
            .filter(|id| !view.reached.contains(id) && survey.view(*id).is_some())
            .filter(|id| !is_explained(found, *id))
            .collect();
        if !cut.is_empty() && !is_explained(found, view.status.node) {
            found.push(broken_link(survey, view, &cut, Degraded));
        }
    }
    for report in survey.reports.iter().filter(|report| report.status.is_none()) {
        let (code, what, advice) = match report.refuses {
            true => (
                "unauthorized",
                "refuses the token",
                "Name this cluster's keys with --keys or --data",
            ),
            false => (
                "unreachable",
                "does not answer here",
                "Check that its node runs, and the network to it",
            ),
        };
        if report.node.is_none_or(|node| !is_explained(found, node)) {
            let reason = format!("{} {what}", report.address);
            found.push(
                Finding::new(Degraded, code, report.node, reason).advise(advice, "roost status"),
            );
        }
    }
}

/// Why a node does not take part, as far as that lies with itself.
fn own_cause(survey: &Survey<'_>, node: u64) -> Option<Finding> {
    if survey.views.iter().any(|view| view.status.outdated_nodes.contains(&node)) {
        let reason = format!(
            "node {node} runs on an older copy of its data directory, and its votes are refused"
        );
        let advice = "Start the other nodes: it then rejoins with a new node ID";
        let finding = Finding::new(Degraded, "outdated", [node], reason);
        return Some(finding.advise(advice, survey.command("status", node)));
    }
    if let Some(view) = survey.view(node) {
        return outside(survey, view).or_else(|| paused(survey, view));
    }
    let phase = survey.reports.iter().find(|report| report.node == Some(node))?.verdict?;
    // Whether a quorum is left is for the verdict to say.
    Finding::told(Degraded, phase).filter(|_| !phase.sends && phase.code != "no_quorum")
}

/// A node that is no working member.
pub(super) fn outside(survey: &Survey<'_>, view: &View<'_>) -> Option<Finding> {
    let node = view.status.node;
    let (code, what, advice) = match (&view.status.removed, &view.evidence.fault) {
        (Some(why), _) => (
            "removed",
            format!("was removed: {why}"),
            "Stop it, and empty its data directory. To add the machine again, use `roost node invite` at a member",
        ),
        (_, Some(why)) => ("fault", format!("has stopped: {why}"), "It repairs itself if it can"),
        _ if view.voters.is_empty() => (
            "forming",
            "belongs to no cluster yet".to_owned(),
            "Start all nodes in `peers`, or add this one to its cluster",
        ),
        _ => return None,
    };
    let finding = Finding::new(Degraded, code, [node], format!("node {node} {what}"));
    Some(finding.advise(advice, survey.command("status", node)))
}

/// A member whose disk or store does not work for now.
pub(super) fn paused(survey: &Survey<'_>, view: &View<'_>) -> Option<Finding> {
    let node = view.status.node;
    let (code, reason, advice) = match view.warning("disk_hung") {
        Some(hung) => ("disk_hung", format!("node {node}: {}", hung.message), hung.action.as_str()),
        None if view.evidence.is_rebuilding => (
            "rebuilding",
            format!("node {node} is rebuilding its store, or installing a peer's state"),
            "Wait, and stop no node",
        ),
        None => return None,
    };
    Some(
        Finding::new(Degraded, code, [node], reason).advise(advice, survey.command("status", node)),
    )
}

/// A member that the cluster does not reach, with the best explanation that is known.
fn down(survey: &Survey<'_>, judge: &View<'_>, node: u64, cause: Option<Finding>) -> Finding {
    let code = if judge.voters.contains(&node) { "node_down" } else { "replica_down" };
    let runs = judge.evidence.listening.contains(&node) || survey.answering().contains(&node);
    if let Some(cause) =
        cause.or_else(|| runs.then(|| broken_link(survey, judge, &[node].into(), Degraded)))
    {
        return Finding { code: code.to_owned(), ..cause };
    }
    let advice = "Start it, or repair the network. This shows why it stopped, and how to start it";
    let replace = survey.command(&format!("node replace {node}"), judge.status.node);
    Finding::new(Degraded, code, [node], format!("node {node} cannot be reached"))
        .advise(advice, "roost status")
        .or_at_last("Only if its disk is lost, replace it", replace, judge.status.node)
}

/// Nodes that run, and that this one does not reach.
pub(super) fn broken_link(
    survey: &Survey<'_>,
    view: &View<'_>,
    peers: &BTreeSet<u64>,
    severity: Severity,
) -> Finding {
    let node = view.status.node;
    let moves = peers.iter().filter_map(|id| {
        let (known, peer) = (view.status.nodes.get(id)?, survey.view(*id)?);
        let (old, new) = (&known.client_addr, &peer.status.nodes.get(id)?.client_addr);
        (old != new).then(|| format!("node {id} has moved from {old} to {new}"))
    });
    let (why, advice) = match moves.collect::<Vec<_>>().join(", ") {
        moves if moves.is_empty() => (
            ", although the client port is open".to_owned(),
            "Wait while a node starts or repairs itself. If that lasts, check the network and the nodes' clocks, keys and `peers`",
        ),
        moves => {
            (format!(": {moves}"), "Start each node with all the new peer addresses in `--peers`")
        }
    };
    let reason = format!("node {node} cannot reach {} on the peer port{why}", named(peers));
    let next = survey.command("status", peers.first().copied().unwrap_or(node));
    Finding::new(severity, "peers_unreachable", peers.clone(), reason).advise(advice, next)
}

/// A member that the cluster reaches, and that does not keep up.
fn lagging(survey: &Survey<'_>, judge: &View<'_>, node: u64) -> Option<Finding> {
    let next = survey.command("status", node);
    let view = survey.view(node);
    if let Some(view) = view.filter(|view| view.status.ready == Some(false)) {
        let warning = view.warning("voter_not_serving").or(view.warning("replica_not_serving"));
        let (code, reason, advice) = match warning {
            // Its disk has a finding.
            Some(_) if is_full(view.status) => return None,
            Some(it) => {
                (it.code.as_str(), format!("node {node}: {}", it.message), it.action.as_str())
            }
            None => ("catching_up", format!("node {node} is catching up"), "Wait"),
        };
        return Some(Finding::new(Degraded, code, [node], reason).advise(advice, next));
    }
    let matched = judge.status.nodes.get(&node).and_then(|member| member.matched);
    let unsent = judge.status.last_log.zip(matched).map(|(last, it)| last.saturating_sub(it.index));
    let unapplied = view.and_then(|it| it.status.committed?.checked_sub(it.status.applied?));
    let lag = unsent.max(unapplied).filter(|lag| *lag > MAX_LAG_ENTRIES)?;
    let finding = Finding::new(
        Warning,
        "node_behind",
        [node],
        format!("node {node} is {lag} entries behind"),
    );
    Some(finding.advise("If that number does not fall, check its disk, its CPU and its link", next))
}

const FREE_SPACE: &str = "Free up disk space there, raise `max_disk`, or reduce retention. This shows what uses the space";

pub(super) fn disk_full(survey: &Survey<'_>, node: u64, severity: Severity) -> Finding {
    let reason = format!("the disk of node {node} is full{}", not_evicting(survey.view(node)));
    Finding::new(severity, "disk_full", [node], reason)
        .advise(FREE_SPACE, survey.command("check", node))
}

fn not_evicting(view: Option<&View<'_>>) -> String {
    let obstacle = view.and_then(|view| view.report.eviction_obstacle.as_ref());
    obstacle.map(|why| format!(", and nothing is evicted: {why}")).unwrap_or_default()
}

fn disk(survey: &Survey<'_>, view: &View<'_>) -> Option<Finding> {
    let (node, space) = (view.status.node, view.status.disk_space?);
    if is_full(view.status) {
        let severity = if view.status.role == "replica" { Degraded } else { Outage };
        return Some(disk_full(survey, node, severity));
    }
    let code = if view.status.eviction_blocked.is_some() { "eviction_blocked" } else { "disk_low" };
    let reason = format!(
        "the disk of node {node} is nearly full, with {} of {} MiB{}",
        space.used >> 20,
        space.max >> 20,
        not_evicting(Some(view))
    );
    let finding = Finding::new(Degraded, code, [node], reason);
    view.report.is_short_of_space.then(|| finding.advise(FREE_SPACE, survey.command("check", node)))
}

fn clock(view: &View<'_>) -> Option<Finding> {
    let node = view.status.node;
    let ahead_ms = view.status.time.filter(|time| time.clock == ClockTrust::Contradicted)?.ahead_ms;
    let reason = format!(
        "the clock of node {node} is {} s {}, according to a majority of the nodes, so it does not lead",
        ahead_ms.abs() / 1_000,
        if ahead_ms > 0 { "ahead" } else { "behind" }
    );
    let finding = Finding::new(Degraded, "clock_wrong", [node], reason);
    Some(finding.advise("Synchronize its clock with NTP", super::features::SET_CLOCK))
}
