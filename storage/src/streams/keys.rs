//! Storage keys for streams: the shared event logs of large conversations, which are stored in blocks.

use crate::catalogue::Kind;
use crate::members::Role;
use crate::model::{ConversationId, UserId};
use crate::store::keys::key_for;

/// A stream's record and newest events.
pub(super) fn stream(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::Stream, "", id.as_str())
}

/// The prefix of the `stream` keys.
pub(super) fn all_streams() -> Vec<u8> {
    key_for(Kind::Stream, "", "")
}

/// A full block of a stream's events.
pub(super) fn stream_block(id: &ConversationId, block: u64) -> Vec<u8> {
    [&stream_blocks(id), &block.to_be_bytes()[..]].concat()
}

/// The prefix of the `stream_block` keys for a stream.
pub(super) fn stream_blocks(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::StreamBlock, id.as_str(), "")
}

/// A full block's reference count: the subscriptions and queue ranges that begin in it.
pub(super) fn block_holders(id: &ConversationId, block: u64) -> Vec<u8> {
    [&holders_of_blocks(id), &block.to_be_bytes()[..]].concat()
}

/// The prefix of the `block_holders` keys for a stream.
pub(super) fn holders_of_blocks(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::BlockHolders, id.as_str(), "")
}

/// Marks a member who is not subscribed to the stream, and so gets each event by ordinary fan-out.
pub(super) fn written_member(id: &ConversationId, user: &UserId) -> Vec<u8> {
    key_for(Kind::WrittenMember, id.as_str(), user.as_str())
}

/// The prefix of the `written_member` keys for a conversation.
pub(crate) fn written_members(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::WrittenMember, id.as_str(), "")
}

/// Records that a member of a conversation with a stream is its owner, or an admin.
pub(super) fn member_with_role(id: &ConversationId, role: Role, user: &UserId) -> Vec<u8> {
    [&members_with_role(id, role), user.as_str().as_bytes()].concat()
}

/// The prefix of the `member_with_role` keys for a conversation and a role.
pub(crate) fn members_with_role(id: &ConversationId, role: Role) -> Vec<u8> {
    key_for(
        if role == Role::Owner { Kind::StreamOwner } else { Kind::StreamAdmin },
        id.as_str(),
        "",
    )
}
