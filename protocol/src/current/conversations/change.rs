//! Creating and changing conversations.

use std::collections::BTreeMap;

use compact_str::CompactString;

use super::summary::ConversationKind;
use super::terms::Terms;
use crate::current::retention::Retention;
use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::{MAX_DATA_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES};
#[cfg(feature = "schema")]
use crate::wire::schema;

wire_struct! {
    /// Creates a conversation that the user owns.
    pub struct CreateConversation {
        /// The kind to create.
        kind: plain(ConversationKind),
        /// The other members.
        members: users,
        /// Its display name.
        name: text_if_set(schema::Name),
        /// How long it keeps messages; forever by default.
        retention: optional(Retention),
        /// An idempotency key: the same in each retry of this request.
        client_id: client_id,
        #[serde(skip_serializing_if = "Option::is_none")]
        data: described((Option<BTreeMap<CompactString, CompactString>>) as schema::Data),
        picture: text_if_set(schema::Picture),
        #[serde(skip_serializing_if = "Terms::are_none")]
        terms: plain(Terms),
        /// The application's own name for it. Only `POST /v1/conversations` may set it.
        #[serde(skip_serializing_if = "Option::is_none")]
        key: described((Option<CompactString>) as String, ignore),
        /// Its label. Only the HTTP API sets labels.
        #[serde(skip)]
        label: plain(Option<CompactString>),
        /// Single members' labels.
        #[serde(skip)]
        labels: plain(BTreeMap<CompactString, CompactString>),
    }
}

impl FromFields for CreateConversation {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        if let Some(name) = ["key", "label", "labels"].into_iter().find(|name| f.has(name)) {
            return Err(Refusal::bad(name, "can only be set by `POST /v1/conversations`"));
        }
        Ok(Self {
            data: f.optional_texts("data", MAX_DATA_BYTES)?,
            picture: f.optional_text("picture", MAX_PICTURE_BYTES)?,
            terms: Terms::read(f)?,
            kind: f.word("kind", ConversationKind::from_text)?,
            members: f.ids("members")?,
            name: f.optional_text("name", MAX_NAME_BYTES)?,
            retention: Retention::read(f)?,
            client_id: f.id("client_id")?,
            ..Self::default()
        })
    }
}

response! {
    /// The conversation exists.
    pub struct Created {
        conversation: id,
        /// Whether it already existed.
        duplicate: defaulted(bool),
        /// A node that applied this log index shows the conversation.
        applied: defaulted(u64),
    }
}

wire_struct! {
    /// Changes a conversation's name, picture, data or permissions. Omitted fields stay; an empty string clears one.
    pub struct ChangeConversation {
        conversation: id,
        /// Changes it only if it still has this version.
        version: optional_number,
        /// Its display name.
        name: text_if_set(schema::Name),
        /// Its picture's address.
        picture: text_if_set(schema::Picture),
        /// Replaces all application data.
        #[serde(skip_serializing_if = "Option::is_none")]
        data: described((Option<BTreeMap<CompactString, CompactString>>) as schema::Data),
        /// Its permissions.
        #[serde(skip_serializing_if = "Terms::are_none")]
        terms: plain(Terms),
        /// Its label. Only the HTTP API sets labels.
        #[serde(skip)]
        label: plain(Option<CompactString>),
        /// Single members' labels.
        #[serde(skip)]
        labels: plain(BTreeMap<CompactString, CompactString>),
    }
}

impl FromFields for ChangeConversation {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        if let Some(name) = ["label", "labels"].into_iter().find(|name| f.has(name)) {
            return Err(Refusal::bad(name, "can only be set by `PATCH /v1/conversations/{id}`"));
        }
        Ok(Self {
            terms: Terms::read(f)?,
            conversation: f.id("conversation")?,
            version: f.optional_u64("version")?,
            name: f.optional_text("name", MAX_NAME_BYTES)?,
            picture: f.optional_text("picture", MAX_PICTURE_BYTES)?,
            data: f.optional_texts("data", MAX_DATA_BYTES)?,
            ..Self::default()
        })
    }
}

response! {
    /// The result of a change to a conversation.
    #[derive(Copy)]
    pub struct ConversationVersion {
        /// Its version now.
        version: number,
        /// False if the request's `version` did not match.
        done: plain(bool),
        /// A node that applied this log index shows it.
        applied: defaulted(u64),
    }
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
