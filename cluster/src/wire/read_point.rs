//! The result of a read barrier: a Raft read index, and a logical timestamp that orders barriers across the cluster.

use serde::{Deserialize, Serialize};

/// A logical timestamp that decides which of a device's connections is the newest, without wall clocks.
///
/// The leader numbers the read barriers that it confirms, so a barrier requested after another has finished gets a
/// greater value. Barriers that one node batches share a value.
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
