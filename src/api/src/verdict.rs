//! HTTP API types for the verdict: whether sends work, why not, and what to run next.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub const VERDICT_PATH: &str = "/v1/cluster/verdict";
pub const CLOCK_PATH: &str = "/v1/cluster/clock";

/// One node's conclusion about its cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Verdict {
    /// Whether sends work.
    pub sends: bool,
    /// The situation, such as `ok`, `node_down`, `no_quorum` or `repairing`. More may be added.
    pub code: String,
    /// What is wrong; empty for `ok`.
    pub reason: String,
    /// What to do or consider before the command.
    pub advice: String,
    /// The safest command to run next.
    #[schema(required)]
    pub next: Option<String>,
    /// The node that it concerns, on whose machine to run the command.
    #[schema(required)]
    pub node: Option<u64>,
    /// Of several nodes' verdicts, the one with the greatest rank holds. Compare the numbers in their order.
    pub rank: Vec<u64>,
    /// What remains if the advice cannot be followed.
    pub last_resort: Option<LastResort>,
    /// All findings, the verdict's own first. A node without Raft gives none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub findings: Option<Vec<Finding>>,
    /// What the node judged by, besides its status. `roost status` judges all nodes' together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub evidence: Option<Evidence>,
}

/// One cause of trouble, and what to do about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Finding {
    /// A verdict's or a warning's code, or another one such as `disk_low`. More may be added.
    pub code: String,
    /// How much it matters.
    pub severity: Severity,
    /// The nodes that it concerns; none if it concerns the whole cluster. Run `next` on the first one's machine.
    pub nodes: Vec<u64>,
    /// The job, push sender, WeChat bridge, webhook or site that it concerns.
    #[schema(required)]
    pub name: Option<String>,
    /// What is wrong.
    pub reason: String,
    /// What to do or consider before the command.
    pub advice: String,
    /// The safest command to run next.
    pub next: String,
    /// What remains if the advice cannot be followed.
    #[schema(required)]
    pub last_resort: Option<LastResort>,
}

/// How much a finding matters, the least first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// It needs no action.
    Info,
    /// Something may fail later.
    Warning,
    /// A feature fails. From here on, `roost status` exits with status 7.
    Failure,
    /// A node or the data is at risk, so no further node should be stopped.
    Degraded,
    /// The cluster commits no send.
    Outage,
}

impl Severity {
    /// Its name in JSON and in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Failure => "failure",
            Self::Degraded => "degraded",
            Self::Outage => "outage",
        }
    }
}

/// A step that gives something up for good, such as a node or the latest writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LastResort {
    /// When it is right.
    pub advice: String,
    /// The command.
    pub command: String,
    /// The node on whose machine to run it.
    pub node: u64,
}

/// What a node knows or has tested, beyond its status.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Evidence {
    /// The node's ID.
    pub node: u64,
    /// What a command needs to find its data directory: a space and `--data` with the path, or nothing.
    pub data_flag: String,
    /// Why it stopped, if it did.
    pub fault: Option<String>,
    /// Whether its store is being rebuilt, or replaced by a snapshot.
    pub is_rebuilding: bool,
    /// Whether the active state machine version is too old for this build to serve, although there is a leader.
    pub awaits_upgrade: bool,
    /// Whether it is up to date with a leader that has a quorum.
    pub is_current: bool,
    /// Whether it leads, and its log was not committed in time.
    pub is_stalled: bool,
    /// A voter whose disk is full.
    pub full_node: Option<u64>,
    /// The members that have no disk space for its state.
    pub without_space: BTreeSet<u64>,
    /// The members that it cannot reach, although their client port accepts connections.
    pub listening: BTreeSet<u64>,
}

/// How much a verdict's source knows, the least first.
#[derive(Debug, Clone, Copy)]
pub enum Weight {
    /// A node that has stopped, or was removed.
    Outside,
    /// A node that waits for another one.
    Waiting,
    /// A node without Raft, about itself.
    Phase,
    /// A node that has not enough running peers.
    NoQuorum,
    /// A node that is up to date with a leader.
    Serving,
    /// Such a node, with something to fix.
    Degraded,
    /// A node that knows why a leader commits nothing.
    Blocked,
}

impl Verdict {
    /// A verdict without advice.
    pub fn new(weight: Weight, code: &str, reason: impl Into<String>) -> Self {
        let sends = matches!(weight, Weight::Serving | Weight::Degraded);
        let (code, reason, rank) = (code.to_owned(), reason.into(), vec![weight as u64]);
        Self { sends, code, reason, rank, ..Self::default() }
    }

    /// Adds what to do, and the command after that.
    #[must_use]
    pub fn advise(self, advice: impl Into<String>, next: impl Into<String>) -> Self {
        Self { advice: advice.into(), next: Some(next.into()), ..self }
    }

    /// Adds what remains if that advice cannot be followed.
    #[must_use]
    pub fn or_at_last(self, advice: &str, command: String, node: u64) -> Self {
        Self { last_resort: Some(LastResort { advice: advice.to_owned(), command, node }), ..self }
    }
}

/// The cluster's clocks are accepted as right.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ClockAccepted {
    /// The time by which tokens expire from now on, in milliseconds since the Unix epoch.
    pub now_ms: u64,
}
