//! Members of conversations: roles, joining and leaving, mutes and bans.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::wire::request::request;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::serialize::text_enum;
use crate::wire::size::{MEMBER_FIELDS, text};

text_enum! {
    /// A member's rights in a conversation.
    Role {
        /// Has every permission.
        Owner = "owner",
        /// May add and remove members.
        Admin = "admin",
        /// May read, and write unless the conversation is a channel.
        #[default]
        Member = "member",
    }
}

text_enum! {
    /// How a conversation's membership changed.
    MemberChange {
        /// The user became a member.
        #[default]
        Joined = "joined",
        /// The user left voluntarily.
        Left = "left",
        /// Somebody else removed the user.
        Removed = "removed",
    }
}

/// One member of a conversation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Member {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub user: CompactString,
    /// The member's role.
    pub role: Role,
    /// The newest message that it has read.
    pub read: u64,
    /// Until when the member is muted, in milliseconds since the Unix epoch; absent if not muted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub muted_until_ms: Option<u64>,
}

impl Member {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        MEMBER_FIELDS + text(&self.user)
    }
}

request! {
    /// Lists a conversation's members, in the order of their ids.
    #[derive(Default)]
    pub struct Members {
        conversation: id,
        /// The previous page's `next`.
        after: page_cursor,
        /// Maximum page size.
        limit: page_limit,
        /// A log index that the node must apply before it responds.
        applied: optional_number,
    }
}

/// A page of a conversation's members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct MembersPage {
    /// In the order of their ids.
    pub members: Vec<Member>,
    /// Whether there are more.
    pub more: bool,
    /// The next page's `after`; null on the last page.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>, required))]
    pub next: Option<CompactString>,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

request! {
    /// Adds members.
    #[derive(Default)]
    pub struct AddMembers {
        conversation: id,
        members: users,
    }
}

request! {
    /// Removes members.
    #[derive(Default)]
    pub struct RemoveMembers {
        conversation: id,
        members: users,
    }
}

request! {
    /// Joins a group or channel whose `terms.join` is `anyone`.
    #[derive(Default)]
    pub struct Join {
        conversation: id,
    }
}

request! {
    /// Ends the user's own membership.
    #[derive(Default)]
    pub struct Leave {
        conversation: id,
    }
}

/// The result of a membership change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct MembersCount {
    /// How many members the conversation has now.
    pub members: u64,
    /// A node that applied this log index shows the change.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

request! {
    /// Changes a member's role. A new owner replaces the previous one.
    #[derive(Default)]
    pub struct SetRole {
        conversation: id,
        user: id,
        /// The new role.
        role: word(Role),
    }
}

request! {
    /// Mutes or unmutes a member. Muted members cannot write.
    pub struct Mute {
        conversation: id,
        user: id,
        /// Until when, in milliseconds since the Unix epoch; indefinitely by default.
        until_ms: optional_number,
        /// False unmutes the member.
        on: true_by_default,
    }
}

impl Default for Mute {
    fn default() -> Self {
        Self {
            conversation: CompactString::default(),
            user: CompactString::default(),
            until_ms: None,
            on: true,
        }
    }
}

request! {
    /// Bans a user from a conversation, or lifts the ban.
    pub struct Ban {
        conversation: id,
        user: id,
        /// False lifts the ban.
        on: true_by_default,
    }
}

impl Default for Ban {
    fn default() -> Self {
        Self { conversation: CompactString::default(), user: CompactString::default(), on: true }
    }
}
