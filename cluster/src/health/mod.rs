//! The health of this node and its peers, updated by the [monitor](crate::monitor).

pub(crate) mod agreement;
pub(crate) mod clock_check;
pub(crate) mod digests;
pub(crate) mod reachability;
pub(crate) mod reached_time;
pub(crate) mod hung_disk;
