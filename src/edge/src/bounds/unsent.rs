//! Accounts for unsent bytes across the node's connections.
//!
//! Each connection may buffer some. Many slow readers would add up, so above a node-wide limit each gets only a small
//! buffer, until the others drain or are closed as too slow.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::session::machine::MAX_QUEUED_BYTES;

/// The per-connection limit while the node-wide limit is exceeded.
const REDUCED_LIMIT_BYTES: usize = 4 * 1024;

/// The node's unsent bytes.
#[derive(Debug)]
pub(crate) struct Unsent(Arc<Total>);

#[derive(Debug)]
struct Total {
    bytes: AtomicUsize,
    /// Past this, each connection may leave only [`REDUCED_LIMIT_BYTES`].
    max: usize,
}

impl Unsent {
    /// An empty count, with a limit of `max` across all connections.
    pub(crate) fn within(max: usize) -> Self {
        Self(Arc::new(Total { bytes: AtomicUsize::new(0), max }))
    }

    /// Creates a counter for one connection.
    pub(crate) fn share(&self) -> UnsentBytes {
        UnsentBytes { all: Arc::clone(&self.0), own: 0 }
    }
}

/// The unsent bytes of one connection; they count no more when it is dropped.
#[derive(Debug)]
pub(crate) struct UnsentBytes {
    all: Arc<Total>,
    own: usize,
}

impl UnsentBytes {
    /// Updates the connection's count.
    pub(crate) fn set(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.own, bytes);
        if bytes != before {
            // The addition wraps, so it also subtracts.
            self.all.bytes.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
        }
    }

    /// This connection's current limit of unsent bytes.
    pub(crate) fn capacity(&self) -> usize {
        match self.all.bytes.load(Ordering::Relaxed) < self.all.max {
            true => MAX_QUEUED_BYTES,
            false => REDUCED_LIMIT_BYTES,
        }
    }
}

impl Drop for UnsentBytes {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn room_is_tight_while_others_leave_too_much() {
        let unsent = Unsent::within(1_000);
        let (mut greedy, other) = (unsent.share(), unsent.share());
        greedy.set(1_000);
        assert_eq!(other.capacity(), REDUCED_LIMIT_BYTES);
        greedy.set(999);
        assert_eq!(other.capacity(), MAX_QUEUED_BYTES);
        greedy.set(1_000);
        drop(greedy);
        assert_eq!(other.capacity(), MAX_QUEUED_BYTES);
    }
}
