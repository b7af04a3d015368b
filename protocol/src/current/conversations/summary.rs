//! A conversation as one member sees it.

use std::collections::BTreeMap;

use compact_str::CompactString;

use super::terms::Terms;
use crate::current::members::Role;
use crate::current::messages::Message;
use crate::current::retention::Retention;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::serialize::text_enum;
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

response! {
    /// One conversation in its member's list.
    pub struct ConversationSummary {
        id: id,
        kind: plain(ConversationKind),
        /// Its display name.
        name: nullable_text,
        /// The user's role.
        role: plain(Role),
        /// The newest message's sequence.
        tail: number,
        /// The newest sequence that the user has read.
        read: number,
        /// How many visible messages after `read` are neither silent nor the user's own.
        unread: number,
        /// The newest message that is still shown.
        #[cfg_attr(feature = "schema", schema(required))]
        last: plain(Option<Message>),
        /// In a direct conversation: the other user, or the user itself in a note to self.
        with: optional_id,
        /// How many members it has.
        member_count: defaulted(u64),
        /// Present, and false, if the user turned notifications off.
        #[serde(default = "yes", skip_serializing_if = "is_true")]
        notifications: plain(bool),
        /// How many messages after `read` mention the user or all, or have the user in `alerts`; absent for none.
        mentions: number_if_set,
        /// Its picture's address.
        picture: text_if_set(schema::Picture),
        /// The application's own data.
        data: data,
        /// How often name, picture or data were changed.
        version: number_if_set,
        /// Messages that are pinned for all, by their sequences.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pins: described((Vec<u64>) as Vec<schema::Seq>),
        /// The permissions that were set. In `write`, `add` and `change`, `backend` is shown as `admins`; see `may`.
        #[serde(default, skip_serializing_if = "Terms::are_none")]
        terms: plain(Terms),
        /// Until when the user may not write, in milliseconds since the Unix epoch.
        muted_until_ms: optional_number,
        /// Present, and true, if the user pinned it to the top of the list.
        pinned: flag_if_set,
        /// Present, and true, if the user hid it until the next message.
        hidden: flag_if_set,
        /// Present, and true, if the user marked it as unread.
        marked_unread: flag_if_set,
        /// The newest message cleared for this user only.
        cleared_to: number_if_set,
        /// How long it keeps its messages; forever by default.
        retention: optional(Retention),
        /// The lifetime of messages from now on, in milliseconds: a user's shorter retention in a direct conversation.
        new_ttl_ms: optional_number,
        /// Present, and true, if notifications are off except for messages that mention the user.
        mentions_only: flag,
        /// With `times`: its sort key in the list by activity, in milliseconds since the Unix epoch.
        active_at_ms: optional_number,
        /// With `times`: when an expiry or the end of a mute next changes this summary, in milliseconds since the Unix epoch.
        stale_at_ms: optional_number,
        /// With `times`: the newest message that an earlier `until_delivered` retention removed. Devices may hold the only copies up to it.
        delivered_to: optional_number,
        /// The backend's label for it in this user's list.
        label: text_if_set(schema::LabelText),
        /// What the user may do: `write`, `attach`, `edit`, `recall`, `recall_others`, `react`, `pin`, `clear`, `delete`, `change`, `add`,
        /// `remove`, `leave`, `mute`, `set_role`, `set_terms` and `mention_all`. Nodes before 0.1.5 omit it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        may: described((Option<Vec<CompactString>>) as Vec<String>),
    }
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
const SUMMARY_FIELDS: usize = 1_040;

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
