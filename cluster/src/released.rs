//! Aliases that keep the public names of earlier releases compiling.

use roost_storage::version;

use crate::disk::policy::DiskUsage;

pub use crate::disk::MeasureDisk as MeasureRoom;
pub use crate::disk::space::DiskSpace as Room;

/// A compatibility alias of [`version::REPLICAS`].
pub const REPLICA_RULES: u32 = version::REPLICAS;

impl DiskUsage {
    /// A compatibility alias of [`Self::space`].
    pub fn room(self) -> Room {
        self.space()
    }
}
