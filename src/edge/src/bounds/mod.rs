//! Limits on clients' connections.
//!
//! Excess clients are rejected at once, with a retry delay; admitted work is completed.

pub(crate) mod slot_pool;

pub(crate) mod admission;

pub(crate) mod load;
