//! A node's disk space, as it reports it to its peers.

use serde::{Deserialize, Serialize};

/// A node's disk usage, for log and store together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskSpace {
    /// Bytes on its disk.
    pub used: u64,
    /// The maximum usage in bytes, at which writes are rejected. Space beyond it is reserved for operations that free
    /// space.
    pub most: u64,
}

impl DiskSpace {
    /// Whether nothing may be added.
    pub fn is_full(self) -> bool {
        self.used >= self.most
    }

    /// Whether replacing all of its data with this many bytes would leave a tenth free.
    pub(crate) fn holds(self, bytes: u64) -> bool {
        bytes < self.most - self.most / 10
    }

    /// Whether at least 80% is used.
    pub fn is_scarce(self) -> bool {
        self.used >= self.most - self.most / 5
    }
}
