//! Faults: what stops a node.
//!
//! A `Rejection` is a deterministic answer to a command and the same
//! on every node. A [`Fault`] is this node's own trouble: a failed write, a checksum that does not
//! match, bytes of an unknown version. It is never retried: the node stops with a clear message.

use std::io;

/// Why this node can't go on.
#[derive(Debug, thiserror::Error)]
pub enum Fault {
    /// The operating system refused to read or write.
    #[error("{what}: {source}")]
    Io {
        /// What was being done, with the file's name.
        what: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// Bytes on disk are not what was written.
    #[error("corrupt data: {0}")]
    Corrupt(String),
    /// A value is over a limit, or records contradict each other, although no checksum failed. Every node that applied the
    /// same log is likely to have the same, so a peer's copy does not help.
    #[error("broken invariant (a defect in Roost, not a disk error): {0}")]
    Invariant(String),
    /// Bytes on disk are of a version that this build does not read.
    #[error("{what} has version {found}, this build reads {supported}")]
    Version {
        /// Which file or record.
        what: String,
        /// The version found.
        found: u8,
        /// The newest version that this build reads.
        supported: u8,
    },
    /// What this node has is not what the others have, and perhaps of another past.
    #[error("{0}")]
    Foreign(String),
    /// A comparison with other nodes has found a difference.
    #[error("{1}")]
    Diverged(Divergence, String),
    /// The engine below the cold tier reported an error.
    #[error("storage engine: {0}")]
    Engine(String),
    /// A caller broke a rule of the interface; nothing was changed.
    #[error("refused: {0}")]
    Misuse(String),
    /// An earlier fault already stopped the store.
    #[error("the store stopped at an earlier fault: {0}")]
    Stopped(String),
}

/// How a node differs from others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Divergence {
    /// Its leader has a different history.
    Leader,
    /// It leads, and a follower has a different history.
    Follower,
    /// A majority has applied the same entries, and has a different state. This counts as damage.
    State,
}

impl Fault {
    /// Whether what lies on this node's disk is not what was written there: another try will not help, another node's copy
    /// will.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Corrupt(_) | Self::Diverged(Divergence::State, _))
    }

    /// Whether a write found the disk full. Another try helps once there is space.
    pub fn is_out_of_space(&self) -> bool {
        matches!(self, Self::Io { source, .. } if crate::fs::is_out_of_space(source))
    }

    /// An [`Fault::Io`] that says what was being done.
    pub fn io(what: impl Into<String>, source: io::Error) -> Self {
        Self::Io { what: what.into(), source }
    }

    /// A [`Fault::Corrupt`] with its description.
    pub fn corrupt(what: impl Into<String>) -> Self {
        Self::Corrupt(what.into())
    }

    /// A [`Fault::Invariant`] with its description.
    pub fn invariant(what: impl Into<String>) -> Self {
        Self::Invariant(what.into())
    }

    /// A [`Fault::Misuse`] with its description.
    pub fn misuse(what: impl Into<String>) -> Self {
        Self::Misuse(what.into())
    }
}

impl From<Fault> for io::Error {
    fn from(fault: Fault) -> Self {
        Self::other(fault)
    }
}
