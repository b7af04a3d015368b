//! A conversation as one member sees it.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::terms::Terms;
use crate::current::members::Role;
use crate::current::messages::Message;
use crate::current::retention::Retention;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::serialize::{is_zero, text_enum};
use crate::wire::size::text;

text_enum! {
    /// A conversation's type.
    ConversationKind {
        /// Two users. Its ID derives from theirs, unless a backend gave it a key.
        Direct = "direct",
        /// Members who all read and write.
        #[default]
        Group = "group",
        /// Many readers; its owner and admins write.
        Channel = "channel",
    }
}

/// One conversation in its member's list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ConversationSummary {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub id: CompactString,
    pub kind: ConversationKind,
    /// Its display name.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>, required))]
    pub name: Option<CompactString>,
    /// The user's role.
    pub role: Role,
    /// The newest message's sequence.
    pub tail: u64,
    /// The newest sequence that the user has read.
    pub read: u64,
    /// How many visible messages after `read` are neither silent nor the user's own.
    pub unread: u64,
    /// The newest message that is still shown.
    #[cfg_attr(feature = "schema", schema(required))]
    pub last: Option<Message>,
    /// In a direct conversation: the other user, or the user itself in a note to self.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub with: Option<CompactString>,
    /// How many members it has.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub member_count: u64,
    /// Present, and false, if the user turned notifications off.
    #[serde(default = "yes", skip_serializing_if = "is_true")]
    pub notifications: bool,
    /// How many of the unread messages mention the user; absent if none does.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub mentions: u64,
    /// Its picture's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Picture))]
    pub picture: Option<CompactString>,
    /// The application's own data.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Data))]
    pub data: BTreeMap<CompactString, CompactString>,
    /// How often name, picture or data were changed.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub version: u64,
    /// Messages that are pinned for all, by their sequences.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<schema::Seq>))]
    pub pins: Vec<u64>,
    /// The permissions that were set. In `write`, `add` and `change`, `backend` is shown as `admins`; see `may`.
    #[serde(default, skip_serializing_if = "Terms::are_none")]
    pub terms: Terms,
    /// Until when the user may not write, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub muted_until_ms: Option<u64>,
    /// Present, and true, if the user pinned it to the top of the list.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pinned: bool,
    /// Present, and true, if the user hid it until the next message.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hidden: bool,
    /// Present, and true, if the user marked it as unread.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub marked_unread: bool,
    /// The newest message cleared for this user only.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub cleared_to: u64,
    /// How long it keeps its messages; forever by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub retention: Option<Retention>,
    /// The lifetime of messages from now on, in milliseconds: a user's shorter retention in a direct conversation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub new_ttl_ms: Option<u64>,
    /// Present, and true, if notifications are off except for messages that mention the user.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(feature = "schema", schema(default = false))]
    pub mentions_only: bool,
    /// With `times`: its sort key in the list by activity, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub active_at_ms: Option<u64>,
    /// With `times`: when an expiry or the end of a mute next changes this summary, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub stale_at_ms: Option<u64>,
    /// With `times`: the newest message that an earlier `until_delivered` retention removed. Devices may hold the only copies up to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub delivered_to: Option<u64>,
    /// The backend's label for it in this user's list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::LabelText))]
    pub label: Option<CompactString>,
    /// What the user may do: `write`, `attach`, `edit`, `recall`, `recall_others`, `react`, `pin`, `clear`, `delete`, `change`, `add`,
    /// `remove`, `leave`, `mute`, `set_role` and `set_terms`. Nodes before 0.1.5 omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>))]
    pub may: Option<Vec<CompactString>>,
}

impl ConversationSummary {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        SUMMARY_FIELDS
            + text(&self.id)
            + self.name.as_deref().map_or(0, text)
            + self.last.as_ref().map_or(0, Message::encoded_bound)
            + self.with.as_deref().map_or(0, text)
            + self.picture.as_deref().map_or(0, text)
            + self.data.iter().map(|(name, value)| text(name) + text(value) + 2).sum::<usize>()
            + self.label.as_deref().map_or(0, text)
            + self.may.iter().flatten().map(|action| text(action) + 1).sum::<usize>()
            + LONGEST_NUMBER * self.pins.len()
            + TIME_FIELD
                * [self.active_at_ms, self.stale_at_ms, self.delivered_to, self.new_ttl_ms]
                    .iter()
                    .flatten()
                    .count()
    }
}

/// Field names, punctuation and numbers of a conversation, without its last message.
const SUMMARY_FIELDS: usize = 940;

/// One of the optional fields with a time.
const TIME_FIELD: usize = 36;

/// A number in a list.
const LONGEST_NUMBER: usize = 21;

fn yes() -> bool {
    true
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks like this")]
fn is_true(value: &bool) -> bool {
    *value
}
