//! Command batches, and the headers by which the state machine deduplicates batches that were forwarded to the leader.
//!
//! A batch is *settled* once the forwarding node has answered or abandoned it, and so will not resend it.

use serde::{Deserialize, Serialize};

use super::Command;
use crate::version;

/// One log entry's payload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The leader's clock when it proposed the batch, in milliseconds since the Unix epoch.
    /// The store never lets its own time go back.
    pub at_ms: u64,
    /// The commands, applied in this order.
    pub commands: Vec<Command>,
}

/// The header of a range of commands from one forwarded batch. Each is applied once, even if the log has duplicates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forwarded {
    /// The random ID of the process that forwarded the batch.
    pub origin: u64,
    /// The batch's sequence number in that process. Unless it is [`Pipelined`], all earlier batches are settled.
    pub batch: u64,
    /// The range's offset in the batch. A large batch spans several log entries.
    pub first: u32,
    /// The number of commands in the range.
    pub count: u32,
}

impl Forwarded {
    /// The state machine version that introduced this header.
    pub const VERSION: u32 = version::FORWARDED_BATCHES;

    /// The commands at these positions of a batch.
    pub fn new(origin: u64, batch: u64, positions: std::ops::Range<usize>) -> Self {
        let [first, count] =
            [positions.start, positions.len()].map(|n| u32::try_from(n).unwrap_or(u32::MAX));
        Self { origin, batch, first, count }
    }
}

/// The header of a batch that was forwarded while its predecessor was in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pipelined {
    /// The range of commands.
    pub run: Forwarded,
    /// The process has answered or abandoned every batch up to this number.
    pub settled: u64,
    /// How many commands the predecessor has.
    pub previous_len: u32,
}

impl Pipelined {
    /// A header whose commands are applied only after the whole preceding batch, unless that is settled.
    pub fn new(run: Forwarded, settled: u64, previous_len: u32) -> Self {
        Self { run, settled, previous_len }
    }
}
