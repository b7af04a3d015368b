//! A node's disk space, as it reports it to its peers.

use serde::{Deserialize, Serialize};

/// A node's disk usage, for log and store together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskSpace {
    /// Bytes on its disk.
    pub used: u64,
    /// The maximum usage in bytes, at which writes are rejected. Space beyond it is reserved for operations that free
    /// space.
    pub max: u64,
}
