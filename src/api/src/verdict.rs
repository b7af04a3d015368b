//! HTTP API types for the verdict: whether sends work, why not, and what to run next.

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
    /// The command to run next.
    #[schema(required)]
    pub next: Option<String>,
    /// The node on whose machine to run it.
    #[schema(required)]
    pub node: Option<u64>,
    /// Of several nodes' verdicts, the one with the greatest rank holds. Compare the numbers in their order.
    pub rank: Vec<u64>,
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
}

/// The cluster's clocks are accepted as right.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ClockAccepted {
    /// The time by which tokens expire from now on, in milliseconds since the Unix epoch.
    pub now_ms: u64,
}
