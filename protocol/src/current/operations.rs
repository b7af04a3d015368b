//! The table of operations, and the request and response enums generated from it.

use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize};

use super::conversations::*;
use super::devices::*;
use super::members::*;
use super::messages::*;
use super::notifications::*;
use super::presence::*;
use super::profiles::*;
use super::queues::*;
use super::reactions::*;
use super::receipts::*;
use super::relations::*;
use super::reports::*;
use super::responses::*;
use super::retention::*;
use super::search::*;
use super::signals::*;
use crate::wire::fields::{Fields, FromFields as _, Refusal};
#[cfg(feature = "schema")]
use crate::wire::schema;

/// Passes the table of all operations to the macro `$consumer`. From it, this crate generates
/// [`Request`] and the codecs, and the server its checks and dispatch. Not part of the stable
/// interface.
///
/// A row is `Variant(Fields) = "name" => Response`, and then these columns, of which none may be left out:
///
/// | column | meaning |
/// | --- | --- |
/// | `effect` | an [`Effect`] |
/// | `policy` | which of the cluster's policies governs it |
/// | `filter` | as which kind of content the message filter sees it |
/// | `budget` | which of its user's rate limits it counts towards. Every write also counts towards the node's command budget |
/// | `since` | the state machine version that it needs. Optional fields may need a later one |
///
/// Operations other than writes have `None` or `Handler` for `policy`, `filter` and `budget`: their
/// handlers run the checks that depend on stored state.
#[macro_export]
macro_rules! operations {
    ($consumer:ident) => {
        $consumer! {
            Connect(Connect) = "connect" => Connected
                { effect: Connection, policy: None, filter: None, budget: None, since: INITIAL }
            Send(SendMessage) = "send" => Sent
                { effect: Idempotent, policy: Direct, filter: Message, budget: Changes, since: INITIAL }
            Pull(Pull) = "pull" => QueuePage
                { effect: Query, policy: None, filter: None, budget: None, since: INITIAL }
            Ack(Ack) = "ack" => Acked
                { effect: Connection, policy: None, filter: None, budget: Handler, since: INITIAL }
            History(History) = "history" => HistoryPage
                { effect: Query, policy: None, filter: None, budget: None, since: INITIAL }
            Conversations(Conversations) = "conversations" => ConversationsPage
                { effect: Query, policy: None, filter: None, budget: None, since: INITIAL }
            Members(Members) = "members" => MembersPage
                { effect: Query, policy: Handler, filter: None, budget: None, since: INITIAL }
            CreateConversation(CreateConversation) = "create_conversation" => Created
                { effect: Idempotent, policy: Creation, filter: Conversation, budget: Changes, since: INITIAL }
            AddMembers(AddMembers) = "add_members" => MembersCount
                { effect: Logged, policy: Add, filter: None, budget: Changes, since: INITIAL }
            RemoveMembers(RemoveMembers) = "remove_members" => MembersCount
                { effect: Logged, policy: None, filter: None, budget: Changes, since: INITIAL }
            Leave(Leave) = "leave" => MembersCount
                { effect: Logged, policy: None, filter: None, budget: Changes, since: INITIAL }
            Ping(Ping) = "ping" => Pong
                { effect: Connection, policy: None, filter: None, budget: None, since: INITIAL }
            Read(MarkRead) = "read" => ReadMark
                { effect: Logged, policy: None, filter: None, budget: ReadMarks, since: INITIAL }
            Edit(Edit) = "edit" => Changed
                { effect: Idempotent, policy: Edits, filter: Edit, budget: Changes, since: INITIAL }
            Recall(Recall) = "recall" => Changed
                { effect: Idempotent, policy: None, filter: None, budget: Changes, since: INITIAL }
            Typing(Typing) = "typing" => Empty
                { effect: Query, policy: Handler, filter: None, budget: Handler, since: INITIAL }
            Presence(QueryPresence) = "presence" => Presence
                { effect: Query, policy: Handler, filter: None, budget: None, since: INITIAL }
            React(React) = "react" => Done
                { effect: Logged, policy: None, filter: Reaction, budget: Changes, since: METADATA }
            ChangeConversation(ChangeConversation) = "change_conversation" => ConversationVersion
                { effect: Logged, policy: None, filter: Conversation, budget: Changes, since: METADATA }
            SetRetention(SetRetention) = "set_retention" => Done
                { effect: Logged, policy: None, filter: None, budget: Changes, since: RETENTION }
            SetRole(SetRole) = "set_role" => Done
                { effect: Logged, policy: None, filter: None, budget: Changes, since: METADATA }
            SetProfile(Profile) = "set_profile" => Done
                { effect: Logged, policy: Profiles, filter: Profile, budget: Changes, since: METADATA }
            Profiles(QueryProfiles) = "profiles" => Profiles
                { effect: Query, policy: Handler, filter: None, budget: None, since: INITIAL }
            SetPush(SetPush) = "set_push" => Done
                { effect: Logged, policy: PushToken, filter: None, budget: Changes, since: METADATA }
            SetNotifications(SetNotifications) = "set_notifications" => Done
                { effect: Logged, policy: None, filter: None, budget: Changes, since: METADATA }
            SetRelation(SetRelation) = "set_relation" => Done
                { effect: Logged, policy: Relation, filter: Relation, budget: Changes, since: METADATA }
            Relations(Relations) = "relations" => RelationsPage
                { effect: Query, policy: None, filter: None, budget: None, since: INITIAL }
            Conversation(OneConversation) = "conversation" => ConversationShown
                { effect: Query, policy: None, filter: None, budget: None, since: INITIAL }
            Unread(Unread) = "unread" => UnreadCount
                { effect: Query, policy: None, filter: None, budget: None, since: INITIAL }
            Arrange(Arrange) = "arrange" => Done
                { effect: Logged, policy: None, filter: None, budget: Changes, since: METADATA }
            Mute(Mute) = "mute" => Done
                { effect: Logged, policy: None, filter: None, budget: Changes, since: METADATA }
            Ban(Ban) = "ban" => Done
                { effect: Logged, policy: None, filter: None, budget: Changes, since: METADATA }
            Pin(Pin) = "pin" => Done
                { effect: Logged, policy: None, filter: None, budget: Changes, since: METADATA }
            Reactions(Reactions) = "reactions" => ReactionsPage
                { effect: Query, policy: None, filter: None, budget: None, since: INITIAL }
            Join(Join) = "join" => MembersCount
                { effect: Logged, policy: None, filter: None, budget: Changes, since: DIRECTORY }
            Report(Report) = "report" => Done
                { effect: Logged, policy: None, filter: None, budget: Changes, since: REPORTS }
            Signal(Signal) = "signal" => Empty
                { effect: Relayed, policy: Handler, filter: None, budget: Handler, since: THREADS }
            Append(Append) = "append" => Appended
                { effect: Relayed, policy: None, filter: Handler, budget: None, since: INITIAL }
            Partial(Partial) = "partial" => PartialText
                { effect: Query, policy: None, filter: None, budget: None, since: INITIAL }
            Search(Search) = "search" => SearchPage
                { effect: Query, policy: None, filter: None, budget: Handler, since: INITIAL }
            Readers(Readers) = "readers" => ReadersPage
                { effect: Query, policy: Handler, filter: None, budget: None, since: INITIAL }
            Browse(Browse) = "browse" => BrowsePage
                { effect: Query, policy: None, filter: None, budget: Handler, since: INITIAL }
            Notification(Notification) = "notification" => Notify
                { effect: Query, policy: None, filter: None, budget: None, since: INITIAL }
            SetQuietHours(QuietHours) = "set_quiet_hours" => Done
                { effect: Logged, policy: None, filter: None, budget: Changes, since: CHANNELS }
            QuietHours(QueryQuietHours) = "quiet_hours" => QuietHours
                { effect: Query, policy: None, filter: None, budget: None, since: INITIAL }
        }
    };
}

/// An operation's side effects, which determine its retry semantics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Effect {
    /// It concerns the connection, whose session handles it.
    Connection,
    /// The node answers by itself, and stores nothing.
    Query,
    /// Stores nothing, and is relayed to others in the order of its connection's requests.
    Relayed,
    /// A write. A retry changes nothing more.
    Logged,
    /// A write with a `client_id`. A retry gets the first attempt's response, even a refusal.
    Idempotent,
}

/// The fields of an operation, which determine the type of its response.
pub trait Operation: Into<Request> + Send {
    type Response: Into<Response> + Send;

    /// `None` for the response to another operation.
    fn response(response: Response) -> Option<Self::Response>;
}

macro_rules! requests {
    ($($variant:ident($fields:ident) = $name:literal => $response:ident { effect: $effect:ident, $($checks:tt)* })*) => {
        /// An operation with its fields.
        #[derive(Debug, Clone, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Request {
            $($variant($fields),)*
        }

        /// An operation without its fields.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum RequestKind {
            $($variant,)*
        }

        impl Request {
            pub fn kind(&self) -> RequestKind {
                match self { $(Self::$variant(_) => RequestKind::$variant,)* }
            }

            pub(crate) fn serialize_entry<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
                match self { $(Self::$variant(fields) => map.serialize_entry($name, fields),)* }
            }

            pub(crate) fn read(kind: RequestKind, fields: &mut Fields<'_>) -> Result<Self, Refusal> {
                match kind { $(RequestKind::$variant => $fields::from_fields(fields).map(Self::$variant),)* }
            }
        }

        impl RequestKind {
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Its position in [`ALL`](Self::ALL).
            pub fn index(self) -> usize {
                self as usize
            }

            /// The operation's key in the envelope.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }

            pub fn from_text(text: &str) -> Option<Self> {
                match text { $($name => Some(Self::$variant),)* _ => None }
            }

            pub fn effect(self) -> Effect {
                match self { $(Self::$variant => Effect::$effect,)* }
            }

            /// The schema of its fields, and the name of its response's schema. What they refer to is added to `found`.
            #[cfg(feature = "schema")]
            pub(crate) fn schemas(self, found: &mut schema::Found) -> (schema::Schema, String) {
                match self { $(Self::$variant => (schema::inline::<$fields>(found), schema::add::<$response>(found)),)* }
            }

            pub(crate) fn read_response<'de, D: Deserializer<'de>>(self, ok: D) -> Result<Response, D::Error> {
                match self { $(Self::$variant => Deserialize::deserialize(ok).map(Response::$response),)* }
            }
        }

        $(
            impl From<$fields> for Request {
                fn from(fields: $fields) -> Self {
                    Self::$variant(fields)
                }
            }

            impl Operation for $fields {
                type Response = $response;

                fn response(response: Response) -> Option<$response> {
                    $response::from_response(response)
                }
            }
        )*
    };
}

operations!(requests);

impl RequestKind {
    /// Whether it changes the state through the log.
    pub fn is_write(self) -> bool {
        matches!(self.effect(), Effect::Logged | Effect::Idempotent)
    }

    /// Whether it concerns a device or a connection, so that a backend cannot request it in a user's name.
    pub fn needs_connection(self) -> bool {
        self.effect() == Effect::Connection || matches!(self, Self::SetPush | Self::Presence)
    }
}

impl Request {
    /// Whether the request's change refers to a sequence that the caller learned earlier. After a
    /// restore from backup, that sequence may identify a different message or item.
    pub fn names_sequence(&self) -> bool {
        match self {
            Self::Send(send) => send.reply_to.or(send.thread).is_some(),
            Self::Report(report) => report.seq.is_some(),
            Self::Ack(_)
            | Self::Read(_)
            | Self::Edit(_)
            | Self::Recall(_)
            | Self::React(_)
            | Self::Arrange(_)
            | Self::Pin(_)
            | Self::Append(_) => true,
            _ => false,
        }
    }
}

macro_rules! responses {
    (inline: $($inline:ident $(.$applied:ident)?),*; boxed: $($boxed:ident.applied),*;) => {
        /// The `ok` of a response's envelope.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize)]
        #[serde(untagged)]
        #[non_exhaustive]
        pub enum Response {
            $($inline($inline),)*
            $($boxed(Box<$boxed>),)*
        }

        impl Response {
            /// The log index that later reads must reflect; 0 if it has none.
            pub fn applied(&self) -> u64 {
                match self {
                    $(Self::$inline(_ok) => 0 $(+ _ok.$applied)?,)*
                    $(Self::$boxed(ok) => ok.applied,)*
                }
            }
        }

        $(responses!(@convert $inline, ok, ok, ok);)*
        $(responses!(@convert $boxed, ok, Box::new(ok), *ok);)*
    };
    (@convert $type:ident, $ok:ident, $wrapped:expr, $unwrapped:expr) => {
        impl From<$type> for Response {
            fn from($ok: $type) -> Self {
                Self::$type($wrapped)
            }
        }

        impl $type {
            fn from_response(response: Response) -> Option<Self> {
                if let Response::$type($ok) = response { Some($unwrapped) } else { None }
            }
        }
    };
}

responses! {
    inline:
        Sent.applied,
        QueuePage.applied,
        Acked.applied,
        HistoryPage.applied,
        ConversationsPage.applied,
        MembersPage.applied,
        Created.applied,
        MembersCount.applied,
        Pong,
        ReadMark.applied,
        Changed.applied,
        Empty,
        Presence,
        Done.applied,
        ConversationVersion.applied,
        Profiles,
        RelationsPage.applied,
        UnreadCount.applied,
        ReactionsPage.applied,
        ReadersPage.applied,
        Appended,
        PartialText,
        BrowsePage.applied,
        Notify,
        QuietHours,
        SearchPage;
    boxed:
        Connected.applied,
        ConversationShown.applied;
}
