//! The IDs and ordering of forwarded batches.

use serde::{Deserialize, Serialize};

/// Identifies a forwarded batch, so that a delayed duplicate can be detected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Origin {
    /// The sender's incarnation.
    pub(crate) incarnation: u64,
    /// Counts the sender's batches; a repeated batch keeps its number.
    pub(crate) batch: u64,
    /// Counts the attempts of one batch.
    pub(crate) attempt: u32,
}

/// The preceding batch, which was still in flight when a pipelined batch was sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Predecessor {
    /// The sender has answered or abandoned every batch up to this number.
    pub(crate) settled: u64,
    /// Its number of commands.
    pub(crate) len: u32,
    /// Its attempt that is in flight; `None` if it has its outcome.
    pub(crate) attempt: Option<u32>,
}
