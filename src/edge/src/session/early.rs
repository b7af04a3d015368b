//! What comes while `connect` is being looked at.
//!
//! The link is read all the same, for only so is it seen that a client has left: one that gave up
//! waiting must not be let in, for it would take the seat of its own next connection.

use std::collections::VecDeque;

use crate::listeners::transport::Inbound;

/// Bytes that may wait; past that, the link is not read any more.
const MAX_BYTES: usize = 64 * 1024;
/// What a frame costs besides its own bytes.
const FRAME_BYTES: usize = 128;

/// Frames that wait for the session, in order.
#[derive(Debug, Default)]
pub(super) struct Early {
    waiting: VecDeque<Inbound>,
    bytes: usize,
}

impl Early {
    /// Whether more may be read.
    pub(super) fn has_room(&self) -> bool {
        self.bytes < MAX_BYTES
    }

    /// Keeps what was read. After what is no frame, nothing can be read.
    pub(super) fn push(&mut self, inbound: Inbound) {
        self.bytes += match &inbound {
            Inbound::Frame(bytes) => bytes.len() + FRAME_BYTES,
            _ => MAX_BYTES,
        };
        self.waiting.push_back(inbound);
    }

    /// What came first.
    #[inline]
    pub(super) fn next(&mut self) -> Option<Inbound> {
        let next = self.waiting.pop_front()?;
        if self.waiting.is_empty() {
            *self = Self::default();
        }
        Some(next)
    }
}
