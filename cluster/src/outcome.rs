//! Results and errors of commands and read barriers.

use std::future::Future;
use std::pin::Pin;

use roost_raft::NodeId;
use roost_storage::command::{Rejection, Reply};

/// A command that took effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committed {
    pub reply: Reply,
    /// The index of its log entry; a node that applied it shows the effect.
    pub index: u64,
}

/// Why a command or read failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// Refused, without any effect.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// No leader can be reached now; nothing was proposed.
    #[error("no leader is available")]
    NotAvailable,
    /// No answer by the deadline; the command may or may not take effect.
    #[error("the request timed out; the outcome is unknown")]
    DeadlineExceeded,
    /// Too many commands are waiting on this node; nothing was proposed.
    #[error("too many requests are waiting")]
    Overloaded,
    /// The user has too many high fan-out commands pending; nothing was proposed.
    #[error("your other writes with a large fan-out are still in progress")]
    RateLimited,
    /// This member's disk is full; nothing was proposed.
    #[error("the disk of node {0} is full: nothing is stored until disk space is freed")]
    NoDiskSpace(NodeId),
    /// This node stopped at a fault; nothing was proposed.
    #[error("this node has stopped")]
    Stopped,
}

/// A submitted command's future outcome.
pub type Pending = Pin<Box<dyn Future<Output = Result<Committed, SubmitError>> + Send>>;
