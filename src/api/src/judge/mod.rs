//! The health model: one pure function from what nodes report to the verdict and all findings.
//!
//! A node passes its own report, for `GET /v1/cluster/verdict` and its metrics. The command line passes those of all nodes
//! that it reached. Features add their findings as the `warnings` of a node's status.
//!
//! - One cause is one finding. What follows from it, such as a node that serves nobody without a quorum, is left out.
//! - `next` destroys nothing. A recovery or a replacement is only a finding's last resort, and none while the missing nodes answer.

mod sends;
mod nodes;
mod features;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::Warning;
use crate::cluster::NodeStatus;
use crate::verdict::{Evidence, Finding, LastResort, Severity, Verdict, Weight};

/// The findings that the verdict names although sends work, the most urgent first.
const HEADLINES: [&str; 5] =
    ["store_corrupt", "clock_behind", "node_down", "site_paused", "site_stopped"];

/// What is known of one node, or of an address at which none answered.
#[derive(Debug, Clone, Default)]
pub struct Report<'a> {
    /// The node's ID, if that is known.
    pub node: Option<u64>,
    /// Where it was asked.
    pub address: &'a str,
    /// Whether it refused the token.
    pub refuses: bool,
    /// Its status. A node without Raft has none.
    pub status: Option<&'a NodeStatus>,
    /// Its own verdict, which counts where it gives no status or no evidence.
    pub verdict: Option<&'a Verdict>,
    /// Its evidence. Without it, the status alone decides.
    pub evidence: Option<&'a Evidence>,
    /// Whether its disk is nearly full, by the disk policy.
    pub is_short_of_space: bool,
    /// Why it evicts nothing, in words.
    pub eviction_obstacle: Option<String>,
}

/// The verdict on these reports, with all findings. The report that knows most decides whether sends work.
pub fn judge(reports: &[Report<'_>]) -> Verdict {
    let survey = Survey { reports, views: reports.iter().filter_map(View::new).collect() };
    let judged = survey.views.iter().map(|view| sends::conclude(&survey, view));
    let told = reports.iter().filter_map(|report| sends::as_told(&survey, report));
    let Conclusion { mut rank, obstacle, view } =
        judged.chain(told).max_by(|one, other| one.rank.cmp(&other.rank)).unwrap_or_else(|| {
            let silence = Finding::new(Severity::Outage, "unreachable", [], "no node answers");
            let obstacle = Some(silence.advise("Run this on a node's machine", "roost status"));
            Conclusion { rank: vec![Weight::Outside as u64], obstacle, view: None }
        });
    let sends = obstacle.is_none();
    // A full disk stops sends, but not the cluster.
    let has_quorum = obstacle.as_ref().is_none_or(|it| it.code == "disk_full");
    let mut findings = nodes::findings(&survey, view.filter(|_| has_quorum));
    features::add(&survey, &mut findings);
    if let Some(obstacle) = &obstacle {
        findings.retain(|it| (&it.code, &it.nodes) != (&obstacle.code, &obstacle.nodes));
        findings.retain(|it| it.code != "overloaded");
    }
    findings.sort_by_key(|it| Reverse(it.severity));
    let headline = obstacle.or_else(|| {
        let place = |code: &&str| findings.iter().position(|it| it.code == *code);
        let finding = findings.remove(HEADLINES.iter().find_map(place)?);
        // Only the leader's links decide whether a node takes part.
        if finding.code != "node_down" || view.is_some_and(View::leads) {
            rank.splice(..1, [Weight::Degraded as u64]);
        }
        Some(finding)
    });
    let mut verdict = Verdict { sends, rank, ..Verdict::new(Weight::Serving, "ok", "") };
    if let Some(Finding { code, nodes, reason, advice, next, last_resort, .. }) = headline.clone() {
        let node = nodes.first().copied();
        verdict = Verdict { code, reason, node, last_resort, ..verdict }.advise(advice, next);
    }
    Verdict { findings: Some(headline.into_iter().chain(findings).collect()), ..verdict }
}

/// What one report says about sends.
struct Conclusion<'a> {
    rank: Vec<u64>,
    /// Why they do not work.
    obstacle: Option<Finding>,
    view: Option<&'a View<'a>>,
}

/// All reports.
struct Survey<'a> {
    reports: &'a [Report<'a>],
    views: Vec<View<'a>>,
}

impl Survey<'_> {
    fn view(&self, node: u64) -> Option<&View<'_>> {
        self.views.iter().find(|view| view.status.node == node)
    }

    /// The nodes that answered, with or without Raft.
    fn answering(&self) -> BTreeSet<u64> {
        let answers = self.reports.iter().filter(|it| it.status.is_some() || it.verdict.is_some());
        answers.filter_map(|report| report.node).collect()
    }

    /// A command for this node's machine. It names the data directory if the node has told it.
    fn command(&self, name: &str, node: u64) -> String {
        format!("roost {name}{}", self.view(node).map_or("", |view| &view.evidence.data_flag))
    }
}

/// A report that has a status.
struct View<'a> {
    report: &'a Report<'a>,
    status: &'a NodeStatus,
    evidence: Evidence,
    voters: BTreeSet<u64>,
    /// The members that it reaches, itself included.
    reached: BTreeSet<u64>,
}

impl<'a> View<'a> {
    fn new(report: &'a Report<'a>) -> Option<Self> {
        let status = report.status?;
        let voters = status.nodes.iter().filter(|(_, it)| it.voter).map(|(id, _)| *id).collect();
        // A peer counts as reached until it has been silent for a while.
        let is_reached = |id: &u64| status.peers.get(id).is_none_or(|peer| peer.reached);
        let reached = status.nodes.keys().copied().filter(is_reached).collect();
        let evidence = report.evidence.cloned().unwrap_or_else(|| Evidence {
            is_current: status.ready == Some(true)
                && report.verdict.is_none_or(|it| it.rank >= vec![Weight::Serving as u64]),
            full_node: (is_full(status) && status.role != "replica").then_some(status.node),
            ..Evidence::default()
        });
        Some(Self { report, status, evidence, voters, reached })
    }

    fn leads(&self) -> bool {
        self.status.leader == Some(self.status.node)
    }

    fn is_quorum(&self, nodes: &BTreeSet<u64>) -> bool {
        (&self.voters & nodes).len() * 2 > self.voters.len()
    }

    fn warning(&self, code: &str) -> Option<&Warning> {
        self.status.warnings.iter().find(|warning| warning.code == code)
    }
}

fn is_full(status: &NodeStatus) -> bool {
    status.disk_space.is_some_and(|space| space.used >= space.max)
}

/// Such as "node 2" or "nodes 2 and 3".
fn named(nodes: &BTreeSet<u64>) -> String {
    format!("node{} {}", if nodes.len() > 1 { "s" } else { "" }, numbers(nodes, " and "))
}

fn numbers(nodes: &BTreeSet<u64>, separator: &str) -> String {
    nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(separator)
}

impl Finding {
    fn new(
        severity: Severity,
        code: &str,
        nodes: impl IntoIterator<Item = u64>,
        reason: impl Into<String>,
    ) -> Self {
        Self {
            code: code.to_owned(),
            severity,
            nodes: nodes.into_iter().collect(),
            name: None,
            reason: reason.into(),
            advice: String::new(),
            next: String::new(),
            last_resort: None,
        }
    }

    /// A verdict that has a command, as a finding.
    fn told(severity: Severity, verdict: &Verdict) -> Option<Self> {
        let finding = Self::new(severity, &verdict.code, verdict.node, &verdict.reason);
        let finding = Self { last_resort: verdict.last_resort.clone(), ..finding };
        Some(finding.advise(&verdict.advice, verdict.next.as_ref()?))
    }

    fn advise(self, advice: impl Into<String>, next: impl Into<String>) -> Self {
        Self { advice: advice.into(), next: next.into(), ..self }
    }

    fn or_at_last(self, advice: &str, command: String, node: u64) -> Self {
        Self { last_resort: Some(LastResort { advice: advice.to_owned(), command, node }), ..self }
    }
}

#[cfg(test)]
mod tests;
