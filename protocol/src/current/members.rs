//! Members of conversations: roles, joining and leaving, mutes and bans.

use compact_str::CompactString;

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

response! {
    /// One member of a conversation.
    pub struct Member {
        user: id,
        /// The member's role.
        role: plain(Role),
        /// The newest message that it has read.
        read: number,
        /// Until when the member is muted, in milliseconds since the Unix epoch; absent if not muted.
        muted_until_ms: optional_number,
    }
}

impl Member {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        MEMBER_FIELDS + text(&self.user)
    }
}

request! {
    /// Lists a conversation's members, in the order of their ids.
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

response! {
    /// A page of a conversation's members.
    pub struct MembersPage {
        /// In the order of their ids.
        members: plain(Vec<Member>),
        /// Whether there are more.
        more: plain(bool),
        /// The next page's `after`; null on the last page.
        next: nullable_text,
        /// The log index that the node had applied.
        applied: defaulted(u64),
    }
}

request! {
    /// Adds members.
    pub struct AddMembers {
        conversation: id,
        members: users,
    }
}

request! {
    /// Removes members.
    pub struct RemoveMembers {
        conversation: id,
        members: users,
    }
}

request! {
    /// Joins a group or channel whose `terms.join` is `anyone`.
    pub struct Join {
        conversation: id,
    }
}

request! {
    /// Ends the user's own membership.
    pub struct Leave {
        conversation: id,
    }
}

response! {
    /// The result of a membership change.
    pub struct MembersCount {
        /// How many members the conversation has now.
        members: number,
        /// A node that applied this log index shows the change.
        applied: defaulted(u64),
    }
}

request! {
    /// Changes a member's role. A new owner replaces the previous one.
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

request! {
    /// Bans a user from a conversation, or lifts the ban.
    pub struct Ban {
        conversation: id,
        user: id,
        /// False lifts the ban.
        on: true_by_default,
    }
}
