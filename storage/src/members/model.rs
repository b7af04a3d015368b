//! The records of a membership.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::model::UserId;

/// A member's role in a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Role {
    /// Has all permissions. Initially the conversation's creator.
    Owner,
    /// May add and remove members.
    Admin,
    /// May read, and write unless the conversation is a channel.
    Member,
    /// A member who may only read for now. Since version 4. The mute's end is stored separately. In a direct
    /// conversation, this marks a blocked user.
    Muted,
}

impl Role {
    /// Whether this is the owner or an admin.
    pub fn runs(self) -> bool {
        matches!(self, Self::Owner | Self::Admin)
    }
}

/// A member, as stored with the conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The member's role.
    pub role: Role,
    /// When the member joined, in milliseconds since the Unix epoch.
    pub joined_at_ms: u64,
}

/// A conversation's members, in the order of their ids.
pub type Members = BTreeMap<UserId, Member>;

/// A membership, as stored with the user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MembershipRecord {
    /// The user's role.
    pub role: Role,
    /// When the user joined, in milliseconds since the Unix epoch.
    pub joined_at_ms: u64,
    /// The user's read position. Sending a message advances it to that message.
    pub read: u64,
}

/// How a conversation's membership changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum MemberChange {
    /// The user became a member.
    Joined,
    /// The user left voluntarily.
    Left,
    /// Somebody else removed the user.
    Removed,
    /// The member's role or mute changed. Only in a hub's feed, for its sites.
    Role,
}

/// The range of messages during which a user was a member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stay {
    /// The newest message when the user joined.
    pub after: u64,
    /// The newest message when the user left; `None` for a current member.
    pub to: Option<u64>,
}

/// A restriction on a user in a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MuteOrBan {
    /// The user may not write. A time in the past lifts the mute.
    Muted {
        /// The mute's end, in milliseconds since the Unix epoch.
        until_ms: u64,
    },
    /// The user may not be a member.
    Banned {
        /// Whether the ban is set or lifted.
        on: bool,
    },
}
