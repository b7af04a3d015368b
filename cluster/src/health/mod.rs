//! What a node knows about its own health and that of its peers. The [monitor](crate::monitor) updates it.

pub(crate) mod agreement;
pub(crate) mod clock_check;
pub(crate) mod digests;
pub(crate) mod reachability;
pub(crate) mod hung_disk;
