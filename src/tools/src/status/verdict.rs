//! The first lines of `roost status`: the nodes' best-informed verdict, or else what the data directory says.

use std::time::Duration;

use futures_util::future::join_all;
use reqwest::Method;
use roost_api::verdict::{VERDICT_PATH, Verdict, Weight};
use roost_config::LAST_VERDICT_FILE;
use roost_config::quote::data_flag;
use tokio::time::Instant;

use super::statuses;
use crate::api::Api;
use crate::folder::{CLUSTER_FILE, NODE_FILE};
use crate::output::{note, one_line};
use crate::survey::Answer;
use crate::target::Target;

/// A node waits for an election, which `peer_latency` prolongs.
const TIMEOUT: Duration = Duration::from_secs(20);
/// The same for a node that gave no status, and so has no Raft.
const SILENT_TIMEOUT: Duration = Duration::from_secs(2);

/// Asks the surveyed nodes.
pub(crate) async fn find(target: &Target, answers: &[Answer]) -> Verdict {
    let ask = async |answer: &Answer| {
        let api = Api::new(std::slice::from_ref(&answer.address), &target.access().ok()?).ok()?;
        let deadline =
            Instant::now() + if answer.status.is_some() { TIMEOUT } else { SILENT_TIMEOUT };
        api.ask::<Verdict>(0, Method::GET, VERDICT_PATH, None, deadline).await.ok()
    };
    let verdicts = join_all(answers.iter().map(ask)).await;
    // Nodes of an earlier release give none, so only their readiness counts instead.
    let silent = answers.iter().zip(&verdicts).filter(|(_, verdict)| verdict.is_none());
    let is_ready = silent
        .filter_map(|(answer, _)| answer.status.as_ref())
        .any(|status| status.ready != Some(false) && status.leader.is_some());
    let best = verdicts.into_iter().flatten().max_by(|one, other| one.rank.cmp(&other.rank));
    match best {
        Some(verdict)
            if verdict.sends || verdict.rank >= vec![Weight::NoQuorum as u64] || !is_ready =>
        {
            verdict
        }
        _ if is_ready => Verdict::new(Weight::Serving, "ok", ""),
        _ => without_answer(target, answers),
    }
}

fn without_answer(target: &Target, answers: &[Answer]) -> Verdict {
    let unknown = |code, reason| Verdict::new(Weight::Outside, code, reason);
    if statuses(answers).next().is_some() {
        let advice = "Start a majority of the nodes. Only if they are lost, stop a survivor and run this there";
        return unknown("no_quorum", "no node has a leader").advise(advice, "roost recover");
    }
    if answers.iter().any(|answer| answer.refuses) {
        let advice = "Name this cluster's data directory or keys, or give an administrator's token";
        return unknown("unauthorized", "the nodes refuse this token")
            .advise(advice, "roost status --help");
    }
    let data = target.folders.data().ok().filter(|_| target.addr.is_empty());
    let Some(data) = data.and_then(|data| std::path::absolute(data).ok()) else {
        return unknown("unreachable", "no node answers")
            .advise("Run this on a node's machine", "roost status");
    };
    let last = roost_config::read_text(&data.join(LAST_VERDICT_FILE)).ok();
    last.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_else(|| {
        let command = if data.join(CLUSTER_FILE).exists() { "dev" } else { "serve" };
        let advice = match data.join(NODE_FILE).exists() {
            true => "Start this node as its service does, with its usual settings",
            false => "Name the data directory with --data, or start a node",
        };
        unknown("stopped", "no node answers")
            .advise(advice, format!("roost {command}{}", data_flag(&data)))
    })
}

/// Prints it on standard error.
pub(super) fn print(verdict: &Verdict) {
    let state = match (verdict.sends, verdict.code.as_str()) {
        (true, _) => "sends work",
        (false, "unauthorized") => "unknown",
        (false, _) => "sends do not work",
    };
    let Some(next) = &verdict.next else { return note!("verdict: {state}") };
    let [reason, advice, next] =
        [&verdict.reason, &verdict.advice, next].map(|text| one_line(text));
    let place = verdict
        .node
        .filter(|_| next.contains(" --data "))
        .map(|node| format!(" (on the machine of node {node})"));
    note!(
        "verdict: {state}{} {reason}. {advice}{}:",
        if verdict.sends { ", but" } else { ":" },
        place.unwrap_or_default()
    );
    note!("next: {next}");
}
