//! What a client asks: [`Request`], one id and one [`Operation`], and the fields of each.
//!
//! Encoding is serde's. Decoding is by name, beside each type, because a server must answer a request that it
//! cannot read with its id and the name of the field.

mod conversation;
mod messages;
mod people;
mod relations;

use std::fmt;

use compact_str::CompactString;
use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};

pub use self::conversation::{
    Arrange, Ban, Mute, OneConversation, Pin, Reactions, SetRetention, Unread,
};
pub use self::messages::{Edit, React, Recall, SendMessage, Target};
pub use self::people::{ChangeConversation, Profile, QueryProfiles, SetRole};
pub use self::relations::{Relations, SetRelation};
use crate::fields::{Fields, FromFields, Refusal};
use crate::limits::{MAX_NAME_BYTES, MAX_PLACE_BYTES, MAX_PUSH_TOKEN_BYTES, MAX_TOKEN_BYTES};
use crate::model::{ConversationKind, ConversationOrder, Device, Retention};
pub use crate::operation::{Operation, OperationKind};

/// One request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The client's own number for it, unique among its requests in flight.
    pub id: u64,
    /// What is asked.
    pub operation: Operation,
}

/// A request whose operation is borrowed: one operation may be encoded for several attempts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RequestRef<'a> {
    /// The client's own number for it.
    pub id: u64,
    /// What is asked.
    pub operation: &'a Operation,
}

impl<'a> From<&'a Request> for RequestRef<'a> {
    fn from(request: &'a Request) -> Self {
        Self { id: request.id, operation: &request.operation }
    }
}

impl Serialize for RequestRef<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(2))?;
        map.serialize_entry("id", &self.id)?;
        self.operation.serialize_entry(&mut map)?;
        map.end()
    }
}

/// A credential. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Token(String);

impl Token {
    /// The token's text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl<T: Into<String>> From<T> for Token {
    fn from(text: T) -> Self {
        Self(text.into())
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token(hidden)")
    }
}

/// The first request of a connection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Connect {
    /// Who the client is.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub token: Token,
    /// Which of the user's devices it is.
    pub device: Device,
    /// Pushes start after this queue sequence; the device's cursor by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub after: Option<u64>,
    /// How many items the node may push ahead of the acknowledged one; 0 for none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub window: Option<u32>,
    /// An applied index that the client saw: the node answers once it has applied that much.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
    /// The resume token that came with `after`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Mark))]
    pub mark: Option<CompactString>,
}

impl FromFields for Connect {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let token = f.text("token", MAX_TOKEN_BYTES)?.ok_or_else(|| Refusal::missing("token"))?;
        Ok(Self {
            token: Token::from(token.into_owned()),
            device: f.device()?,
            after: f.optional_u64("after")?,
            window: f.optional_u32("window")?,
            applied: f.optional_u64("applied")?,
            mark: f.mark(),
        })
    }
}

/// Reads the queue above a sequence.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Pull {
    /// The sequence below the first item wanted.
    pub after: u64,
    /// Most items wanted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::PageLimit))]
    pub limit: Option<u32>,
    /// Whether the page must reflect every operation that completed before.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub linearizable: bool,
    /// An applied index that the client saw: the node answers once it has applied that much.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
}

impl FromFields for Pull {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            after: f.u64("after")?,
            limit: f.optional_u32("limit")?,
            linearizable: f.flag("linearizable")?,
            applied: f.optional_u64("applied")?,
        })
    }
}

/// Acknowledges the queue, cumulatively, for this device.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Ack {
    /// The highest sequence that the device has taken over.
    pub seq: u64,
}

impl FromFields for Ack {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self { seq: f.u64("seq")? })
    }
}

/// Reads a conversation's messages. Without `before` and `after`: the newest page.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct History {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// The newest messages below this sequence.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub before: Option<u64>,
    /// The oldest messages above this sequence.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub after: Option<u64>,
    /// Most messages wanted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::PageLimit))]
    pub limit: Option<u32>,
    /// An applied index that the client saw: the node answers once it has applied that much.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
}

impl FromFields for History {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let history = Self {
            conversation: f.id("conversation")?,
            before: f.optional_u64("before")?,
            after: f.optional_u64("after")?,
            limit: f.optional_u32("limit")?,
            applied: f.optional_u64("applied")?,
        };
        if history.before.is_some() && history.after.is_some() {
            return Err(Refusal::bad("before", "and `after` are mutually exclusive"));
        }
        Ok(history)
    }
}

/// Moves the user's read marker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct MarkRead {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// The newest message that was read.
    pub seq: u64,
}

impl FromFields for MarkRead {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self { conversation: f.id("conversation")?, seq: f.u64("seq")? })
    }
}

/// Shows online members that the user is typing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Typing {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
}

impl FromFields for Typing {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self { conversation: f.id("conversation")? })
    }
}

/// Says how the device is notified while it is away.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SetPush {
    /// What its push service calls the application there; none to be notified no more.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::PushToken))]
    pub token: Option<CompactString>,
    /// The service, by the application's own name for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub service: Option<CompactString>,
}

impl FromFields for SetPush {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            token: f.text("token", MAX_PUSH_TOKEN_BYTES)?.map(CompactString::from),
            service: f.optional_id("service")?,
        })
    }
}

/// Turns the notifications of a conversation off or on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SetNotifications {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// Whether the user is notified.
    pub on: bool,
}

impl FromFields for SetNotifications {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            on: f.optional_flag("on")?.ok_or_else(|| Refusal::missing("on"))?,
        })
    }
}

/// Lists the user's conversations.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Conversations {
    /// In which order; by id by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false, default = "id"))]
    pub order: Option<ConversationOrder>,
    /// The last page's `next`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub after: Option<CompactString>,
    /// Most conversations wanted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::PageLimit))]
    pub limit: Option<u32>,
    /// An applied index that the client saw: the node answers once it has applied that much.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
}

impl FromFields for Conversations {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            order: f.optional_word("order", ConversationOrder::from_text)?,
            after: f.text("after", MAX_PLACE_BYTES)?.map(CompactString::from),
            limit: f.optional_u32("limit")?,
            applied: f.optional_u64("applied")?,
        })
    }
}

/// Lists a conversation's members, in the order of their ids.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Members {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// The last page's `next`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub after: Option<CompactString>,
    /// Most members wanted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::PageLimit))]
    pub limit: Option<u32>,
    /// An applied index that the client saw: the node answers once it has applied that much.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
}

impl FromFields for Members {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            after: f.optional_id("after")?,
            limit: f.optional_u32("limit")?,
            applied: f.optional_u64("applied")?,
        })
    }
}

/// Creates a conversation that the user owns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CreateConversation {
    /// What to make.
    pub kind: ConversationKind,
    /// The other members.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Users))]
    pub members: Vec<CompactString>,
    /// Its display name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Name))]
    pub name: Option<CompactString>,
    /// How long it keeps messages; forever by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub retention: Option<Retention>,
    /// An idempotency key: the same in each retry of this request.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::ClientId))]
    pub client_id: CompactString,
}

impl FromFields for CreateConversation {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            kind: f.word("kind", ConversationKind::from_text)?,
            members: f.ids("members")?,
            name: f.text("name", MAX_NAME_BYTES)?.map(CompactString::from),
            retention: f.retention()?,
            client_id: f.id("client_id")?,
        })
    }
}

/// Adds or removes members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ChangeMembers {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// Whom.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Users))]
    pub members: Vec<CompactString>,
}

impl FromFields for ChangeMembers {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self { conversation: f.id("conversation")?, members: f.ids("members")? })
    }
}

/// Ends the user's own membership.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Leave {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
}

impl FromFields for Leave {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self { conversation: f.id("conversation")? })
    }
}

/// Asks which devices of users are connected, and to be told when that changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct QueryPresence {
    /// The users.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Users))]
    pub users: Vec<CompactString>,
}

impl FromFields for QueryPresence {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self { users: f.ids("users")? })
    }
}

/// Asks for nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Ping {}

impl FromFields for Ping {
    fn from_fields(_: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {})
    }
}
