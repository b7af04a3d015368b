//! HTTP API types for the event feed, from which backends read all changes in order.

use roost_protocol::schema::{Id, ItemMessage, PageLimit};
use roost_protocol::{CompactString, Message, Reacted, ReadMarker, Recalled, Relation};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::reports::Report;

pub const EVENTS_PATH: &str = "/v1/events";

/// Which events to read.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct EventsQuery {
    /// The previous response's `next`.
    #[param(value_type = Option<String>)]
    pub after: Option<CompactString>,
    /// How long to wait for an event, such as `30s`; at most a minute.
    #[param(value_type = Option<String>)]
    pub wait: Option<CompactString>,
    /// Maximum events to return.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
    /// Kinds of events, separated by commas; all by default.
    #[param(value_type = Option<String>)]
    pub kinds: Option<CompactString>,
    /// Only the events of this conversation.
    #[param(value_type = Option<Id>)]
    pub conversation: Option<CompactString>,
}

/// A page of the feed.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct EventsPage {
    /// The events, oldest first.
    pub events: Vec<Event>,
    /// The cursor after them.
    pub next: String,
    /// Whether there are more already.
    pub more: bool,
}

/// What happened, as clients see it in their queues, with an `id` instead of a sequence. A `conversation` event has
/// `change`: `created`, `changed` or `deleted`. A `user` event has `user`, and `change`: `appeared`, `devices` or
/// `profile`. A `relation` event has its owner in `user`.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Event {
    /// Unique among all events.
    pub id: String,
    /// Says which other fields it has.
    pub kind: EventKind,
    /// The conversation.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Id)]
    pub conversation: Option<CompactString>,
    /// The message that was sent, edited or recalled.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = ItemMessage)]
    pub message: Option<EventMessage>,
    /// The user whose membership, relation or devices changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Id)]
    pub user: Option<CompactString>,
    /// How the membership, conversation or user changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub change: Option<EventChange>,
    /// Who has read, and the newest message that was read.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub read: Option<ReadMarker>,
    /// Who added or removed which reaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reaction: Option<Reacted>,
    /// The relation as it is now.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub relation: Option<Relation>,
    /// The report that was made.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub report: Option<Box<Report>>,
}

impl Event {
    /// An event without further fields.
    pub fn new(id: String, kind: EventKind) -> Self {
        Self {
            id,
            kind,
            conversation: None,
            message: None,
            user: None,
            change: None,
            read: None,
            reaction: None,
            relation: None,
            report: None,
        }
    }
}

/// The message of an [`Event`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "most events show a message")]
pub enum EventMessage {
    /// It was sent or edited.
    Shown(Message),
    /// It was recalled.
    Recalled(Recalled),
}

/// What an event is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// A message was sent.
    Message,
    /// A message was edited.
    Edit,
    /// A message was recalled.
    Recall,
    /// A member has read.
    Read,
    /// A membership changed.
    Member,
    /// A reaction was added or removed.
    Reaction,
    /// A conversation was created, changed or deleted.
    Conversation,
    /// A contact, block or remark changed.
    Relation,
    /// A user appeared, or its devices or profile changed.
    User,
    /// What the event referred to is gone.
    Expired,
    /// A user reported a message or another user.
    Report,
}

impl EventKind {
    /// The name of each kind, in the order of the variants.
    pub const NAMES: [&str; 11] = [
        "message",
        "edit",
        "recall",
        "read",
        "member",
        "reaction",
        "conversation",
        "relation",
        "user",
        "expired",
        "report",
    ];

    /// Its name.
    pub fn as_str(self) -> &'static str {
        Self::NAMES[self as usize]
    }
}

/// How a membership, a conversation or a user changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum EventChange {
    /// The user became a member.
    Joined,
    /// The member left.
    Left,
    /// The member was removed.
    Removed,
    /// The conversation was created.
    Created,
    /// The conversation was changed.
    Changed,
    /// The conversation was deleted.
    Deleted,
    /// The user ID was used for the first time.
    Appeared,
    /// The user's devices changed.
    Devices,
    /// The user's profile changed.
    Profile,
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use utoipa::PartialSchema as _;

    use super::*;

    #[test]
    fn the_names_are_those_of_the_variants() {
        assert_eq!(json!(EventKind::schema())["enum"], json!(EventKind::NAMES));
    }
}
