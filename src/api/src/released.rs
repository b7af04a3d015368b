//! Types from earlier releases, kept for source compatibility. The server no longer uses them.

use std::collections::BTreeMap;

use roost_protocol::current::{
    ConversationKind, ConversationOrder, ConversationsPage, Retention, Terms,
};
use roost_protocol::schema::{
    Base64, ClientId, ContentType, Data, Id, Key, Mentions, Name, PageLimit, Picture, Seq, Text,
    Users,
};
use roost_protocol::{CompactString, WholeAnswer, impl_schema};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::conversations::Membership;
use crate::policies::{Blocks, Edits, PushTokens, Whom};

/// The released form of a [`ConversationsPage`].
#[derive(Debug, Clone, Serialize)]
pub struct ConversationList(pub WholeAnswer);

impl_schema!(ConversationList as ConversationsPage);

/// The released form of a [`SendRequest`](crate::conversations::SendRequest).
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct NewMessage {
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Id)]
    pub sender: Option<CompactString>,
    #[schema(value_type = ClientId)]
    pub client_id: CompactString,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Text)]
    pub body: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Base64)]
    pub body_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = ContentType)]
    pub content_type: Option<CompactString>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, nullable = false)]
    pub ttl_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Seq)]
    pub reply_to: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Mentions)]
    pub mentions: Vec<CompactString>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = Data)]
    pub data: BTreeMap<CompactString, CompactString>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub silent: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub system: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub notify: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Seq)]
    pub thread: Option<u64>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub streaming: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 10)]
    pub files: Vec<roost_protocol::current::FileRef>,
}

/// The released form of an [`EditRequest`](crate::conversations::EditRequest).
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct MessageChange {
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Text)]
    pub body: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Base64)]
    pub body_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Data)]
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub interrupted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = ClientId)]
    pub client_id: Option<CompactString>,
}

/// The released form of a [`PolicySet`](crate::policies::PolicySet).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Policies {
    pub direct: Whom,
    pub groups: Whom,
    pub add: Whom,
    pub presence: Whom,
    pub profiles: Whom,
    pub user_rate: Option<u32>,
    pub connection_rate: Option<u32>,
    pub edits: Edits,
    pub blocks: Blocks,
    pub push_tokens: PushTokens,
}

/// The released form of a [`CreateRequest`](crate::conversations::CreateRequest).
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NewConversation {
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Id)]
    pub owner: Option<CompactString>,
    pub kind: ConversationKind,
    #[serde(default)]
    #[schema(value_type = Users)]
    pub members: Vec<CompactString>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Name)]
    pub name: Option<CompactString>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub retention: Option<Retention>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = ClientId)]
    pub client_id: Option<CompactString>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Key)]
    pub key: Option<CompactString>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Picture)]
    pub picture: Option<CompactString>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = Data)]
    pub data: BTreeMap<CompactString, CompactString>,
    #[serde(default, skip_serializing_if = "Terms::are_none")]
    pub terms: Terms,
}

/// The released form of a [`ConversationDetails`](crate::conversations::ConversationDetails).
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Conversation {
    #[schema(value_type = Id)]
    pub id: CompactString,
    pub kind: ConversationKind,
    #[schema(required)]
    pub name: Option<String>,
    pub retention: Retention,
    pub created_at_ms: u64,
    pub tail: u64,
    pub members: Vec<Membership>,
    #[serde(default)]
    #[schema(required)]
    pub more: bool,
    #[serde(default)]
    #[schema(required)]
    pub member_count: usize,
    #[schema(value_type = Option<String>, required)]
    pub picture: Option<CompactString>,
    #[serde(default)]
    #[schema(value_type = Data, required)]
    pub data: BTreeMap<CompactString, CompactString>,
    #[serde(default)]
    #[schema(required)]
    pub version: u64,
    #[serde(default)]
    #[schema(value_type = Vec<Seq>, required)]
    pub pins: Vec<u64>,
    #[serde(default)]
    #[schema(required)]
    pub terms: Terms,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Key)]
    pub key: Option<CompactString>,
    #[serde(default)]
    #[schema(value_type = Vec<Id>, required)]
    pub banned: Vec<CompactString>,
    pub applied: u64,
}

/// The released form of a [`ChangeRequest`](crate::conversations::ChangeRequest).
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ConversationChange {
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub version: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Name)]
    pub name: Option<CompactString>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Picture)]
    pub picture: Option<CompactString>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Data)]
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    #[serde(default)]
    pub terms: Terms,
}

/// The released form of a [`ListQuery`](crate::users::ListQuery).
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ConversationsQuery {
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(default = "id")]
    pub order: Option<ConversationOrder>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(value_type = String)]
    pub after: Option<CompactString>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(value_type = PageLimit)]
    pub limit: Option<u32>,
    #[serde(default)]
    #[param(default = false)]
    pub local: bool,
}
