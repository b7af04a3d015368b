//! What a node says: replies, errors and pushes.

mod people;
mod pushes;

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::de::IgnoredAny;
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub use self::people::{ConversationShown, Reacting, ReactionsPage, RelationsPage, UnreadCount};
pub use self::pushes::{Closing, ItemsPush, PresencePush, Push, TypingPush};
use crate::code::ErrorCode;
use crate::item::Item;
use crate::limits::Limits;
use crate::message::Message;
use crate::model::{ConversationSummary, Device, DeviceKind, Member};
use crate::request::Profile;

/// One envelope from a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServerFrame {
    /// A request was carried out.
    Reply {
        /// The request's id.
        id: u64,
        /// The answer.
        ok: OkBody,
    },
    /// A request was not carried out, or its outcome is unknown.
    Error {
        /// The request's id.
        id: u64,
        /// Why.
        error: ErrorBody,
    },
    /// Nobody asked for it.
    Push(Push),
}

/// The `error` of an error envelope.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ErrorBody {
    /// What kind of failure.
    pub code: ErrorCode,
    /// What went wrong, for people. It never quotes a message or a token.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub message: String,
    /// Whether the same request may succeed later, unchanged.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub retry: bool,
    /// How long to wait before a retry, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub retry_after_ms: Option<u64>,
}

impl ErrorBody {
    /// An error with its code's own `retry`.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), retry: code.retry(), retry_after_ms: None }
    }

    /// The same, with a time to wait.
    #[must_use]
    pub fn after_ms(mut self, retry_after_ms: u64) -> Self {
        self.retry_after_ms = Some(retry_after_ms);
        self
    }
}

/// The `ok` of a reply envelope, by the operation that it answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum OkBody {
    /// To `connect`.
    Connected(Box<Connected>),
    /// To `send`.
    Sent(Sent),
    /// To `pull`.
    Page(Page),
    /// To `ack`.
    Acked(Acked),
    /// To `history`.
    History(HistoryPage),
    /// To `read`.
    Read(ReadDone),
    /// To `edit` and `recall`.
    Changed(Changed),
    /// To `typing`.
    Typing(Nothing),
    /// To `conversations`.
    Conversations(ConversationsPage),
    /// To `members`.
    MembersPage(MembersPage),
    /// To `create_conversation`.
    Created(Created),
    /// To `add_members`, `remove_members` and `leave`.
    Members(MembersCount),
    /// To `presence`.
    Presence(Presence),
    /// To `ping`.
    Pong(Pong),
    /// To what is noted, such as `react` and `set_push`.
    Noted(Noted),
    /// To `change_conversation`.
    Described(Described),
    /// To `profiles`.
    Profiles(Profiles),
    /// To `relations`.
    Relations(RelationsPage),
    /// To `conversation`.
    Conversation(Box<ConversationShown>),
    /// To `unread`.
    Unread(UnreadCount),
    /// To `reactions`.
    Reactions(ReactionsPage),
}

impl OkBody {
    /// The log index by which a node shows what this answer tells of; 0 if it tells of nothing in the log.
    pub fn applied(&self) -> u64 {
        match self {
            Self::Connected(ok) => ok.applied,
            Self::Sent(ok) => ok.applied,
            Self::Page(ok) => ok.applied,
            Self::Acked(ok) => ok.applied,
            Self::History(ok) => ok.applied,
            Self::Read(ok) => ok.applied,
            Self::Changed(ok) => ok.applied,
            Self::Conversations(ok) => ok.applied,
            Self::MembersPage(ok) => ok.applied,
            Self::Created(ok) => ok.applied,
            Self::Members(ok) => ok.applied,
            Self::Noted(ok) => ok.applied,
            Self::Described(ok) => ok.applied,
            Self::Relations(ok) => ok.applied,
            Self::Conversation(ok) => ok.applied,
            Self::Unread(ok) => ok.applied,
            Self::Reactions(ok) => ok.applied,
            Self::Typing(_) | Self::Presence(_) | Self::Pong(_) | Self::Profiles(_) => 0,
        }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks so")]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// The connection is established.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Connected {
    /// Whom the token names.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub user: CompactString,
    /// Which device this connection is.
    pub device: Device,
    /// The node's id.
    pub node: u64,
    /// The oldest sequence that the queue still holds; 1 for a new queue.
    pub head: u64,
    /// The newest sequence; 0 for an empty queue.
    pub tail: u64,
    /// The highest sequence that the device has acknowledged.
    pub cursor: u64,
    /// Whether the pushes go on after `after` (or the cursor) without a hole. If not, they start at
    /// `head`.
    pub resumed: bool,
    /// How many items the device missed because the queue was trimmed. 0 if `restored` is set.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub missed: u64,
    /// Whether the cluster was restored from a backup that predates the client's position. Then `resumed` is false, and
    /// `head` may be lower than `after`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restored: bool,
    /// The log index that the node had applied.
    pub applied: u64,
    /// The resume token to store with the position.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Mark))]
    pub mark: Option<CompactString>,
    /// The node's clock, in milliseconds since the Unix epoch.
    pub server_time_ms: u64,
    /// The bounds in force.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub limits: Limits,
}

/// A message is in every recipient's queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Sent {
    /// The conversation that took it.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// The message's sequence in it.
    pub seq: u64,
    /// The message's time, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// Whether an earlier attempt had stored it.
    pub duplicate: bool,
    /// A node that applied this log index shows the message.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// A page of the queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = QueuePage))]
pub struct Page {
    /// Items in ascending order, without a gap.
    pub items: Vec<Item>,
    /// The oldest sequence that the queue still holds.
    pub head: u64,
    /// The newest sequence.
    pub tail: u64,
    /// Whether there are items above this page.
    pub more: bool,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
    /// The resume token to store with the newest item's sequence, and to pass with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Mark))]
    pub mark: Option<CompactString>,
}

/// The device's cursor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Acked {
    /// The highest sequence that the device has acknowledged.
    pub cursor: u64,
    /// A node that applied this log index shows the cursor.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// A page of a conversation's messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct HistoryPage {
    /// Messages in ascending order.
    pub messages: Vec<Message>,
    /// Whether there are more in the request's direction.
    pub more: bool,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// The user's read marker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = ReadMark))]
pub struct ReadDone {
    /// The newest message that the user has read. It never decreases.
    pub seq: u64,
    /// A node that applied this log index shows the marker.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// A message was edited or recalled.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Changed {
    /// The item in the user's own queue that reports the change.
    pub seq: u64,
    /// The change's time, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// A node that applied this log index shows the change.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// A response without fields. Any value decodes as one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = Empty))]
pub struct Nothing {}

impl<'de> Deserialize<'de> for Nothing {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        IgnoredAny::deserialize(deserializer).map(|_| Self {})
    }
}

/// A page of the user's conversations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConversationsPage {
    /// In the order that was asked for.
    pub conversations: Vec<ConversationSummary>,
    /// Whether there are more.
    pub more: bool,
    /// The next page's `after`; none when there is no more.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>, required))]
    pub next: Option<CompactString>,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// A page of a conversation's members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MembersPage {
    /// In the order of their ids.
    pub members: Vec<Member>,
    /// Whether there are more.
    pub more: bool,
    /// The next page's `after`; none when there is no more.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>, required))]
    pub next: Option<CompactString>,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// The conversation exists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Created {
    /// Its id.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// Whether it was there before.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub duplicate: bool,
    /// A node that applied this log index shows the conversation.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// The membership is changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MembersCount {
    /// How many members the conversation has now.
    pub members: u64,
    /// A node that applied this log index shows the change.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// The operation took effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = Done))]
pub struct Noted {
    /// A node that applied this log index shows the effect.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// The result of a change to a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = ConversationVersion))]
pub struct Described {
    /// Its version now.
    pub version: u64,
    /// False if it had another `version` than the request named.
    pub done: bool,
    /// A node that applied this log index shows it.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// What users show of themselves; who shows nothing is left out.
pub type Profiles = BTreeMap<CompactString, Profile>;

/// The devices of users that are online; a user without any has an empty list.
pub type Presence = BTreeMap<CompactString, Vec<OnlineDevice>>;

/// A device that is connected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OnlineDevice {
    /// The device's id.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub device: CompactString,
    /// What it is.
    pub kind: DeviceKind,
    /// Since when, in milliseconds since the Unix epoch.
    pub since_ms: u64,
}

/// The node is there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Pong {
    /// The node's clock, in milliseconds since the Unix epoch.
    pub server_time_ms: u64,
}

impl Serialize for ServerFrame {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Reply { id, ok } => {
                let mut map = serializer.serialize_map(Some(2))?;
                map.serialize_entry("id", id)?;
                map.serialize_entry("ok", ok)?;
                map.end()
            }
            Self::Error { id, error } => {
                let mut map = serializer.serialize_map(Some(2))?;
                map.serialize_entry("id", id)?;
                map.serialize_entry("error", error)?;
                map.end()
            }
            Self::Push(push) => push.serialize(serializer),
        }
    }
}
