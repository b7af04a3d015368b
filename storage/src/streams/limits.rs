//! Limits for streams. A *stream* is a large conversation's shared event log. Members subscribe to it, so that a send is
//! stored once instead of being fanned out to every member's queue.

/// The member count above which a conversation uses a stream.
pub const STREAM_MEMBERS: usize = 5_000;
/// Maximum stream subscriptions per user. Further large conversations reach the user by ordinary fan-out.
pub const MAX_SUBSCRIPTIONS: usize = 64;
/// Events per storage block, fixed when a stream is created.
pub const STREAM_BLOCK_EVENTS: u64 = 64;
/// Maximum old blocks that one command removes from a stream.
pub const TRIMMED_BLOCKS: usize = 256;
/// Maximum members or member records processed per command, when switching a conversation to a stream or deleting it.
pub const MEMBERS_PER_STEP: u32 = 250;
/// Members that are switched to a stream for each one that joins meanwhile.
pub(super) const CONVERTED_PER_JOIN: usize = 4;
