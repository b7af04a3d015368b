//! Creating and changing conversations.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::summary::ConversationKind;
use super::terms::Terms;
use crate::current::retention::Retention;
use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::{MAX_DATA_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES};
use crate::wire::request::request;
#[cfg(feature = "schema")]
use crate::wire::schema;

/// Creates a conversation that the user owns.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct CreateConversation {
    /// The kind to create.
    pub kind: ConversationKind,
    /// The other members.
    #[cfg_attr(feature = "schema", schema(value_type = schema::Users))]
    pub members: Vec<CompactString>,
    /// Its display name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Name))]
    pub name: Option<CompactString>,
    /// How long it keeps messages; forever by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub retention: Option<Retention>,
    /// An idempotency key: the same in each retry of this request.
    #[cfg_attr(feature = "schema", schema(value_type = schema::ClientId))]
    pub client_id: CompactString,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Data))]
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Picture))]
    pub picture: Option<CompactString>,
    #[serde(skip_serializing_if = "Terms::are_none")]
    pub terms: Terms,
    /// The application's own name for it. Only `POST /v1/conversations` may set it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = String, ignore))]
    pub key: Option<CompactString>,
    /// Its label. Only the HTTP API sets labels.
    #[serde(skip)]
    pub label: Option<CompactString>,
    /// Single members' labels.
    #[serde(skip)]
    pub labels: BTreeMap<CompactString, CompactString>,
}

impl FromFields for CreateConversation {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        if let Some(name) = ["key", "label", "labels"].into_iter().find(|name| f.has(name)) {
            return Err(Refusal::bad(name, "can only be set by `POST /v1/conversations`"));
        }
        Ok(Self {
            label: None,
            labels: BTreeMap::new(),
            key: None,
            data: f.optional_texts("data", MAX_DATA_BYTES)?,
            picture: f.optional_text("picture", MAX_PICTURE_BYTES)?,
            terms: Terms::read(f)?,
            kind: f.word("kind", ConversationKind::from_text)?,
            members: f.ids("members")?,
            name: f.optional_text("name", MAX_NAME_BYTES)?,
            retention: Retention::read(f)?,
            client_id: f.id("client_id")?,
        })
    }
}

/// The conversation exists.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Created {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub conversation: CompactString,
    /// Whether it already existed.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub duplicate: bool,
    /// A node that applied this log index shows the conversation.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// Changes a conversation's name, picture, data or permissions. Omitted fields stay; an empty string clears one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ChangeConversation {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub conversation: CompactString,
    /// Changes it only if it still has this version.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub version: Option<u64>,
    /// Its display name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Name))]
    pub name: Option<CompactString>,
    /// Its picture's address.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Picture))]
    pub picture: Option<CompactString>,
    /// Replaces all application data.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Data))]
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    /// Its permissions.
    #[serde(skip_serializing_if = "Terms::are_none")]
    pub terms: Terms,
    /// Its label. Only the HTTP API sets labels.
    #[serde(skip)]
    pub label: Option<CompactString>,
    /// Single members' labels.
    #[serde(skip)]
    pub labels: BTreeMap<CompactString, CompactString>,
}

impl FromFields for ChangeConversation {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        if let Some(name) = ["label", "labels"].into_iter().find(|name| f.has(name)) {
            return Err(Refusal::bad(name, "can only be set by `PATCH /v1/conversations/{id}`"));
        }
        Ok(Self {
            label: None,
            labels: BTreeMap::new(),
            terms: Terms::read(f)?,
            conversation: f.id("conversation")?,
            version: f.optional_u64("version")?,
            name: f.optional_text("name", MAX_NAME_BYTES)?,
            picture: f.optional_text("picture", MAX_PICTURE_BYTES)?,
            data: f.optional_texts("data", MAX_DATA_BYTES)?,
        })
    }
}

/// The result of a change to a conversation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ConversationVersion {
    /// Its version now.
    pub version: u64,
    /// False if the request's `version` did not match.
    pub done: bool,
    /// A node that applied this log index shows it.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

request! {
    /// Pins or unpins a message for all members.
    pub struct Pin {
        conversation: id,
        /// The message.
        seq: seq,
        /// False unpins it.
        on: true_by_default,
    }
}

impl Default for Pin {
    fn default() -> Self {
        Self { conversation: CompactString::default(), seq: 0, on: true }
    }
}
