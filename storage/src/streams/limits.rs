//! The limits of streams.

/// A conversation with more members gets a stream.
pub const STREAM_MEMBERS: usize = 5_000;
/// Maximum streams that a user subscribes to. In further large conversations it gets references of its own.
pub const MAX_SUBSCRIPTIONS: usize = 64;
/// Events in one stored block of a new stream.
pub const STREAM_BLOCK_EVENTS: u64 = 64;
/// Blocks that a stream removes at a time.
pub const TRIMMED_BLOCKS: usize = 256;
/// Most members, or records about them, that one step of a conversion or of a conversation's deletion takes.
pub const MEMBERS_PER_STEP: u32 = 250;
