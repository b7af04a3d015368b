//! Periodic health reports between nodes: clocks, digests, disk space and latency.

use std::time::Duration;

use roost_raft::history::Elected;
use serde::{Deserialize, Serialize};

use crate::disk::space::DiskSpace;

/// A value that all nodes must agree on: the state digest after an entry, or the leader of a term.
pub(crate) type HistorySample = (u64, u128);

/// A node's health report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Health {
    /// The newest state machine version that it supports.
    pub(crate) version: u32,
    /// Its clock, in milliseconds since the Unix epoch.
    pub(crate) unix_ms: u64,
    /// State digests, at log indexes that the other nodes sample too.
    pub(crate) digests: Vec<HistorySample>,
    /// The newest leader that it followed, or was.
    pub(crate) elected: Option<Elected>,
    /// How full its disk is.
    pub(crate) space: Option<DiskSpace>,
}

impl Health {
    /// The elected leader as a comparison point.
    pub(crate) fn leaders(&self) -> Vec<HistorySample> {
        self.elected.iter().map(|(term, leader)| (*term, u128::from(*leader))).collect()
    }
}

/// A node's latency report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// Its configured latency.
    pub(crate) expected: Duration,
    /// Its sync latency, given enough samples.
    pub(crate) sync: Option<Duration>,
    /// Its longest round trip to a voter, plus the longer sync of the two nodes.
    pub(crate) measured: Option<Duration>,
    pub(crate) avoids_leading: bool,
    /// Whether it is willing to lead, has the right time and a working disk, and reaches a majority.
    pub(crate) can_lead: bool,
}
