//! `roost upgrade`: checks whether the next node of a rolling upgrade can be stopped safely.

pub mod changes;

use clap::{Args, Subcommand};
use roost_api::verdict::Severity;
use roost_storage::version;

use super::exit::{Cause, Failure};
use super::output::{aligned, name, note, say};
use super::status::{failure, print_errors, replicas, statuses, verdict};
use super::survey::{Answer, NodeStatus};
use super::target::Target;

/// Entries that a node may be behind the others.
const MAX_LAG_ENTRIES: u64 = 1_000;

/// Upgrade a cluster node by node
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost upgrade check
  roost upgrade check --addr 10.0.0.1:7070")]
pub struct Upgrade {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Check whether a node can be stopped now, and which one is next
    ///
    /// Exits with status 0 if all voters respond, can serve, agree and are caught up; otherwise reports what to wait
    /// for and exits with status 7. It also refuses a cluster older than 0.1.5, whose nodes must all be stopped first. While a
    /// node runs 0.1.5 or older, it lists what this build changes for the cluster.
    Check(Target),
}

impl Upgrade {
    pub async fn run(self) -> anyhow::Result<()> {
        let Action::Check(target) = self.action;
        let mut answers = target.survey().await?;
        table(&answers).iter().for_each(|line| say!("{line}"));
        changes::show_for_cluster(&answers, &target).await;
        if let Some(active) = statuses(&answers)
            .filter_map(|it| it.active_version)
            .max()
            .filter(|it| *it < version::FLOOR)
        {
            let message = format!(
                "a rolling upgrade needs state machine version {}, which 0.1.5 activates, and this cluster has {active}: stop all \
                 nodes, then start them with this build",
                version::FLOOR
            );
            return Err(Failure::new(Cause::Unhealthy, message).into());
        }
        let (failure, advice, replicas) =
            (failure(&answers, false), advice(&answers), replicas(&answers));
        let mut problems = verdict::findings(&answers);
        problems.retain(|finding| finding.severity >= Severity::Degraded);
        print_errors(&answers);
        verdict::print_findings(&problems);
        lagging_nodes(&answers).iter().for_each(|reason| note!("{reason}"));
        // Stopping a node is safe whatever the replicas do.
        answers.retain(|answer| answer.node().is_none_or(|node| !replicas.contains(&node)));
        problems
            .retain(|it| it.nodes.is_empty() || it.nodes.iter().any(|id| !replicas.contains(id)));
        if let Some(failure) = failure {
            return Err(failure.into());
        }
        if !problems.is_empty() || !lagging_nodes(&answers).is_empty() {
            let message = "don't stop another node yet: see above".to_owned();
            return Err(Failure::new(Cause::Unhealthy, message).into());
        }
        say!("");
        advice.iter().for_each(|line| say!("{line}"));
        Ok(())
    }
}

/// A table of each node's version.
fn table(answers: &[Answer]) -> Vec<String> {
    let mut rows = vec![["node", "address", "role", "build", "rules known"].map(str::to_owned)];
    let unknown = || "-".to_owned();
    for answer in answers {
        let status = answer.status.as_ref();
        let of = |text: Option<&String>| text.map_or_else(unknown, |text| name(text).into_owned());
        let supported =
            status.map(|status| status.supported_version.unwrap_or(version::INITIAL).to_string());
        rows.push([
            answer.node().map_or_else(unknown, |node| node.to_string()),
            name(&answer.address).into_owned(),
            of(status.map(|status| &status.role)),
            of(status.and_then(|status| status.build.as_ref())),
            supported.unwrap_or_else(unknown),
        ]);
    }
    aligned(&rows)
}

/// Nodes that lag too far to catch up quickly.
fn lagging_nodes(answers: &[Answer]) -> Vec<String> {
    let applied = |status: &NodeStatus| status.applied.unwrap_or(0);
    let newest = statuses(answers).map(applied).max().unwrap_or(0);
    // Whoever lacks a purged entry needs a whole snapshot.
    let purged = statuses(answers).filter_map(|status| status.purged).max().unwrap_or(0);
    let needed = newest.saturating_sub(MAX_LAG_ENTRIES).max(purged.min(newest));
    let lagging = statuses(answers).filter(|status| applied(status) < needed);
    lagging
        .map(|status| {
            format!("node {} is {} entries behind", status.node, newest - applied(status))
        })
        .collect()
}

/// The numbers of a node's release, which tell builds of one state machine version apart.
fn release(status: &NodeStatus) -> Vec<u32> {
    let numbers = status.build.as_deref().unwrap_or_default().split(['.', ' ', '+', '-']);
    numbers.take(3).map_while(|number| number.parse().ok()).collect()
}

/// The next upgrade steps, if nothing blocks them.
fn advice(answers: &[Answer]) -> Vec<String> {
    let supported = |status: &NodeStatus| status.supported_version.unwrap_or(version::INITIAL);
    let newest = statuses(answers).map(supported).max().unwrap_or(version::INITIAL);
    let active_version = statuses(answers)
        .filter_map(|status| status.active_version)
        .max()
        .unwrap_or(version::INITIAL);
    let voters =
        statuses(answers).map(|status| status.nodes.values().filter(|node| node.voter).count());
    let mut lines = match voters.max().unwrap_or(0) {
        0 | 1 => vec![
            "This node may be stopped. The cluster is unavailable until it is back.".to_owned(),
        ],
        2 => vec!["A node may be stopped. Writes are unavailable until it is back.".to_owned()],
        _ => vec!["One node may be stopped. Check again before you stop the next.".to_owned()],
    };
    // The leader goes last, so that leadership moves only once. Replicas go first: nobody waits for them.
    let age = |status: &NodeStatus| (supported(status), release(status));
    let latest = statuses(answers).map(age).max().unwrap_or_default();
    let mut old: Vec<&NodeStatus> =
        statuses(answers).filter(|status| age(status) < latest).collect();
    old.sort_by_key(|status| (status.role != "replica", status.role == "leader", status.node));
    if let Some(next) = old.first() {
        lines.push(format!("Next is node {}: it runs an older build than others.", next.node));
        if old.iter().any(|status| supported(status) < newest) {
            lines.push(format!(
                "Until the last voter is upgraded, each can be rolled back to its previous build. \
                 Then state machine version {newest} takes effect automatically."
            ));
        }
    } else {
        lines.push(format!(
            "Builds that do not support state machine version {active_version} can no longer join."
        ));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::super::survey::tests::answer;
    use super::*;

    const MEMBERS: [&str; 3] = ["a:1", "a:2", "a:3"];

    fn node(id: u64, knows: Option<u32>, applied: u64) -> Answer {
        let mut response = answer(MEMBERS[id as usize - 1], id, MEMBERS);
        let status = response.status.as_mut().unwrap();
        status.role = if id == 1 { "leader" } else { "follower" }.to_owned();
        (status.supported_version, status.applied) = (knows, Some(applied));
        response
    }

    #[test]
    fn the_leader_is_upgraded_last() {
        let of = |answers: [Answer; 3]| advice(&answers)[1].clone();
        let next = of([node(1, None, 9), node(2, Some(5), 9), node(3, None, 9)]);
        assert!(next.contains("node 3"), "{next}");
        let next = of([node(1, None, 9), node(2, Some(5), 9), node(3, Some(5), 9)]);
        assert!(next.contains("node 1"), "{next}");
        let mut replica = node(3, None, 9);
        replica.status.as_mut().unwrap().role = "replica".to_owned();
        assert!(of([node(1, Some(5), 9), node(2, None, 9), replica]).contains("node 3"));
        let done = of([1, 2, 3].map(|id| node(id, Some(5), 9)));
        assert!(done.contains("can no longer join"), "{done}");
    }

    #[test]
    fn an_older_release_of_the_same_state_machine_version_is_next() {
        let mut answers = [1, 2, 3].map(|id| node(id, Some(5), 9));
        for (answer, build) in answers.iter_mut().zip(["0.1.10", "0.1.9 (abc)", "0.1.10 (12)"]) {
            answer.status.as_mut().unwrap().build = Some(build.to_owned());
        }
        assert_eq!(advice(&answers)[1..], ["Next is node 2: it runs an older build than others."]);
    }

    #[test]
    fn a_node_that_is_far_behind_is_waited_for() {
        let mut answers = [node(1, None, 5_000), node(2, None, 4_500), node(3, None, 900)];
        assert_eq!(lagging_nodes(&answers), ["node 3 is 4100 entries behind"]);
        answers[0].status.as_mut().unwrap().purged = Some(4_501);
        assert_eq!(lagging_nodes(&answers)[0], "node 2 is 500 entries behind");
    }
}
