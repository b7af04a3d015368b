//! The limits of members.

/// Maximum members that one command may name.
pub const MAX_MEMBERS_PER_COMMAND: usize = 1_000;
/// Maximum members that a group or channel may have.
pub const MAX_MEMBERS: usize = 200_000;
/// Up to this many members, all are notified of joins and departures. Before version 4 this was the member limit.
pub const MAX_MEMBERS_TOLD_OF_CHANGES: usize = 5_000;
/// Up to this many members are stored as one list. Above it, each member has a separate record.
pub const MAX_LISTED_MEMBERS: usize = 1_024;
/// Maximum users that are banned from a conversation.
pub const MAX_BANNED: usize = 1_000;
