//! Signals and the pieces of streamed replies, which are relayed and not stored.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::{MAX_BODY_BYTES, MAX_SIGNAL_BYTES};
use crate::wire::request::request;
#[cfg(feature = "schema")]
use crate::wire::schema;

/// Pushes a signal to the other connected devices of a conversation's members. It is not stored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Signal {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub conversation: CompactString,
    /// The application's own name for this kind of signal.
    #[serde(rename = "type")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub kind: CompactString,
    /// The application's own data.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::SignalData, required = false))]
    pub data: BTreeMap<CompactString, CompactString>,
    /// The only member who gets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub to: Option<CompactString>,
}

impl FromFields for Signal {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            kind: f.id("type")?,
            data: f.optional_texts("data", MAX_SIGNAL_BYTES)?.unwrap_or_default(),
            to: f.optional_id("to")?,
        })
    }
}

/// A member sent a signal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct SignalPush {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub conversation: CompactString,
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub user: CompactString,
    /// From which device; absent if a backend sent it for the user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub device: Option<CompactString>,
    /// The application's own name for this kind of signal.
    #[serde(rename = "type")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub kind: CompactString,
    /// The application's own data.
    #[cfg_attr(feature = "schema", schema(value_type = schema::SignalData))]
    pub data: BTreeMap<CompactString, CompactString>,
}

/// A piece of a streaming message's text. An empty one keeps the message from being marked as interrupted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = Piece))]
#[non_exhaustive]
pub struct Append {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub conversation: CompactString,
    /// The message.
    #[cfg_attr(feature = "schema", schema(value_type = schema::Seq))]
    pub seq: u64,
    /// Where the piece begins in the whole text, in bytes of UTF-8. That text begins with the body that was sent.
    pub offset: u64,
    /// The piece.
    #[cfg_attr(feature = "schema", schema(value_type = schema::Text))]
    pub body: String,
    /// In a message that streams again: its `edited_at_ms`, which is the `at_ms` of the edit that restarted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub edited_at_ms: Option<u64>,
}

impl FromFields for Append {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            seq: f.u64("seq")?,
            offset: f.u64("offset")?,
            edited_at_ms: f.optional_u64("edited_at_ms")?,
            body: f.text("body", MAX_BODY_BYTES)?.ok_or_else(|| Refusal::missing("body"))?.into(),
        })
    }
}

/// How much of a streaming message's text the node has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Appended {
    /// Its length in bytes: the next piece's `offset`.
    pub offset: u64,
}

request! {
    /// Reads the text that a streaming message has so far.
    #[derive(Default)]
    pub struct Partial {
        conversation: id,
        /// The message.
        seq: seq,
    }
}

/// The text of a message so far.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct PartialText {
    pub body: String,
    /// Whether more may follow.
    pub streaming: bool,
    /// While the message streams again: its `edited_at_ms`, as in each of its pieces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub edited_at_ms: Option<u64>,
}
