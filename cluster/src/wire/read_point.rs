//! A confirmed read index, and its position among all others.

use serde::{Deserialize, Serialize};

/// When a device connected, comparable between nodes without their clocks: the leader numbers the
/// read barriers that it confirms, so a barrier asked for after another one's end has the greater
/// time. Barriers of one node that wait together share one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClaimTime {
    /// The leader's term.
    pub term: u64,
    /// The leader's number for the barrier.
    pub count: u64,
}

/// A confirmed read barrier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadPoint {
    /// The log index that shows everything acknowledged before the barrier was asked for.
    pub index: u64,
    /// Its position in the cluster-wide order of barriers.
    pub time: ClaimTime,
}
