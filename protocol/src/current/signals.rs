//! Signals and the pieces of streamed replies, which are relayed and not stored.

use std::collections::BTreeMap;

use compact_str::CompactString;

use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::{MAX_BODY_BYTES, MAX_SIGNAL_BYTES};
#[cfg(feature = "schema")]
use crate::wire::schema;

wire_struct! {
    /// Pushes a signal to the other connected devices of a conversation's members. It is not stored.
    pub struct Signal {
        conversation: id,
        /// The application's own name for this kind of signal.
        #[serde(rename = "type")]
        kind: described((CompactString) as schema::Id),
        /// The application's own data.
        #[serde(skip_serializing_if = "BTreeMap::is_empty")]
        data: described((BTreeMap<CompactString, CompactString>) as schema::SignalData, required = false),
        /// The only member who gets it.
        to: optional_id,
    }
}

impl FromFields for Signal {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            kind: f.id("type")?,
            data: f.texts("data", MAX_SIGNAL_BYTES)?,
            to: f.optional_id("to")?,
        })
    }
}

response! {
    /// A member sent a signal.
    pub struct SignalPush {
        conversation: id,
        user: id,
        /// From which device; absent if a backend sent it for the user.
        device: optional_id,
        /// The application's own name for this kind of signal.
        #[serde(rename = "type")]
        kind: described((CompactString) as schema::Id),
        /// The application's own data.
        data: described((BTreeMap<CompactString, CompactString>) as schema::SignalData),
    }
}

response! {
    /// A piece of a streaming message's text. An empty one keeps the message from being marked as interrupted.
    #[cfg_attr(feature = "schema", schema(as = Piece))]
    pub struct Append {
        conversation: id,
        /// The message.
        seq: seq,
        /// Where the piece begins in the whole text, in bytes of UTF-8. That text begins with the body that was sent.
        offset: number,
        /// The piece.
        body: described((String) as schema::Text),
        /// In a message that streams again: its `edited_at_ms`, which is the `at_ms` of the edit that restarted it.
        edited_at_ms: optional_number,
    }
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

response! {
    /// How much of a streaming message's text the node has.
    #[derive(Copy)]
    pub struct Appended {
        /// Its length in bytes: the next piece's `offset`.
        offset: number,
    }
}

request! {
    /// Reads the text that a streaming message has so far.
    pub struct Partial {
        conversation: id,
        /// The message.
        seq: seq,
    }
}

response! {
    /// The text of a message so far.
    pub struct PartialText {
        body: plain(String),
        /// Whether more may follow.
        streaming: plain(bool),
        /// While the message streams again: its `edited_at_ms`, as in each of its pieces.
        edited_at_ms: optional_number,
    }
}
