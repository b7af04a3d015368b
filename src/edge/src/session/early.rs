//! Buffers the frames that arrive during admission.
//!
//! The link is still read, to detect a disconnect: admitting a client that gave up would replace its own next
//! connection.

use std::collections::VecDeque;

use crate::listeners::transport::Inbound;

/// Maximum buffered bytes, beyond which reading pauses.
const MAX_BYTES: usize = 64 * 1024;
/// Memory overhead per frame.
const FRAME_BYTES: usize = 128;

/// Frames that wait for the session, in order.
#[derive(Debug, Default)]
pub(super) struct EarlyFrames {
    waiting: VecDeque<Inbound>,
    bytes: usize,
}

impl EarlyFrames {
    /// The memory of the frames that wait.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether more may be read.
    pub(super) fn has_capacity(&self) -> bool {
        self.bytes < MAX_BYTES
    }

    /// Buffers an input. Nothing can be read after an invalid frame.
    pub(super) fn push(&mut self, inbound: Inbound) {
        self.bytes += match &inbound {
            Inbound::Frame(bytes) => bytes.len() + FRAME_BYTES,
            _ => MAX_BYTES,
        };
        self.waiting.push_back(inbound);
    }

    /// Takes the oldest input.
    #[inline]
    pub(super) fn next(&mut self) -> Option<Inbound> {
        let next = self.waiting.pop_front()?;
        if self.waiting.is_empty() {
            *self = Self::default();
        }
        Some(next)
    }
}
