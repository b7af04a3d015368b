//! A member's preferences for a conversation.

use serde::{Deserialize, Serialize};

/// A member's preferences for a conversation, shared by all of its devices.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preferences {
    /// Whether notifications are muted.
    pub is_quiet: bool,
    /// Whether the conversation is pinned to the top of the list.
    pub is_pinned: bool,
    /// The last sequence when the conversation was hidden. The next message unhides it.
    pub hidden_at: Option<u64>,
    /// The read position when it was marked unread. The mark lasts until more is read.
    pub unread_at: Option<u64>,
    /// The newest message when its history was cleared; 0 for never.
    pub cleared_to: u64,
}

impl Preferences {
    /// Whether the conversation is out of the list, while its newest message is `tail`.
    pub fn is_hidden(&self, tail: u64) -> bool {
        self.hidden_at == Some(tail)
    }

    /// Whether it is marked as unread, while the read position is `read`.
    pub fn is_marked_unread(&self, read: u64) -> bool {
        self.unread_at == Some(read)
    }
}

/// A change of a member's preferences. Unset fields are unchanged.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreferencesUpdate {
    /// Enables or mutes notifications.
    pub notifications: Option<bool>,
    /// Pins the conversation to the top of the list.
    pub pinned: Option<bool>,
    /// Hides the conversation until the next message.
    pub hidden: Option<bool>,
    /// Marked as unread.
    pub unread: Option<bool>,
    /// Permanently clears the history up to this message, for this member only.
    pub cleared_to: Option<u64>,
}
