//! Limits on clients' connections and unsent bytes.
//!
//! Excess clients are rejected at once, with a retry delay; admitted work is completed.

pub(crate) mod slot_pool;

pub(crate) mod admission;

pub(crate) mod unsent;

pub(crate) mod load;
