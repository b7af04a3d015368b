//! A message, as items, histories and lists hold it.

use std::collections::BTreeMap;
use std::fmt;

use compact_str::CompactString;
use serde::de::{self, Visitor};
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::body::{Body, Status, serialize_files};
use crate::file::Attachment;
use crate::more::{Extras, More, Reaction};

/// A message: stored once, in its conversation.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "WireMessage")]
pub struct Message {
    /// Its sequence in the conversation.
    pub seq: u64,
    /// Who sent it.
    pub sender: CompactString,
    /// When the leader stamped it, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The body.
    pub body: Body,
    /// The body's media type, if the sender gave one.
    pub content_type: Option<CompactString>,
    /// The sender's own name for the send.
    pub client_id: CompactString,
    /// From when on it is no longer shown, in milliseconds since the Unix epoch.
    pub expires_at_ms: Option<u64>,
    /// What few have.
    pub more: Option<Box<More>>,
}

impl Message {
    /// Its files.
    pub fn files(&self) -> &[Attachment] {
        self.body.attachments()
    }

    /// Where it stands in threads, and whether its text is complete.
    pub fn status(&self) -> Status {
        self.body.status().copied().unwrap_or_default()
    }
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (body_key, body) = self.body.field(serializer.is_human_readable());
        let optional = usize::from(self.content_type.is_some())
            + usize::from(self.expires_at_ms.is_some())
            + usize::from(!self.files().is_empty())
            + self.body.status().map_or(0, Status::fields)
            + self.more.as_ref().map_or(0, |more| more.fields());
        let mut map = serializer.serialize_map(Some(5 + optional))?;
        map.serialize_entry("seq", &self.seq)?;
        map.serialize_entry("sender", &self.sender)?;
        map.serialize_entry("at_ms", &self.at_ms)?;
        map.serialize_entry(body_key, &body)?;
        if let Some(content_type) = &self.content_type {
            map.serialize_entry("content_type", content_type)?;
        }
        map.serialize_entry("client_id", &self.client_id)?;
        if let Some(expires_at_ms) = &self.expires_at_ms {
            map.serialize_entry("expires_at_ms", expires_at_ms)?;
        }
        if let Some(more) = &self.more {
            more.serialize_entries(&mut map)?;
        }
        serialize_files(&mut map, self.files())?;
        self.body.status().map_or(Ok(()), |status| status.serialize_entries(&mut map))?;
        map.end()
    }
}

/// A message. It has either `body` or `body_base64`.
#[derive(Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = Message))]
pub(crate) struct WireMessage {
    /// Its sequence in the conversation.
    pub(crate) seq: u64,
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub(crate) sender: CompactString,
    /// When it was sent, in milliseconds since the Unix epoch.
    pub(crate) at_ms: u64,
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Text))]
    body: Option<WireBody>,
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Base64))]
    body_base64: Option<String>,
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::ContentType))]
    content_type: Option<CompactString>,
    /// The sender's idempotency key.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::ClientId, required))]
    client_id: Option<CompactString>,
    /// When it expires, in milliseconds since the Unix epoch.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    expires_at_ms: Option<u64>,
    /// The message of the same conversation that this one replies to.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Seq))]
    reply_to: Option<u64>,
    /// The users that it mentions.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Mentions))]
    mentions: Vec<CompactString>,
    /// The application's own data.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Data))]
    data: BTreeMap<CompactString, CompactString>,
    /// Whether it neither counts as unread nor causes a notification.
    #[serde(default)]
    silent: bool,
    /// Like `silent`, and it is from the application rather than the sender.
    #[serde(default)]
    system: bool,
    /// When it was last edited.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    edited_at_ms: Option<u64>,
    #[serde(default)]
    reactions: Vec<Reaction>,
    /// Its files.
    #[serde(default)]
    files: Vec<Attachment>,
    /// The first message of the thread that it is a reply in.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Seq))]
    thread: Option<u64>,
    /// How many replies the thread that it starts has; absent for none.
    #[serde(default)]
    reply_count: u64,
    /// The newest reply that was sent in that thread, even if it is gone.
    #[serde(default)]
    last_reply: u64,
    /// Whether its text is still arriving, in `piece` pushes. An edit ends that.
    #[serde(default)]
    streaming: bool,
    /// Whether its text stopped arriving before it was complete.
    #[serde(default)]
    interrupted: bool,
    /// Whether it counts as unread and causes a notification, although it is a `system` message.
    #[serde(default)]
    notify: bool,
}

impl TryFrom<WireMessage> for Message {
    type Error = &'static str;

    fn try_from(wire: WireMessage) -> Result<Self, &'static str> {
        let body = match (wire.body, wire.body_base64) {
            (Some(WireBody(body)), None) => body,
            (None, Some(text)) => {
                Body::from_base64(text.as_bytes()).ok_or("`body_base64` is not base64")?
            }
            _ => return Err("a message must have either `body` or `body_base64`"),
        };
        let WireMessage { reply_to, mentions, data, silent, .. } = wire;
        let WireMessage { system, edited_at_ms, reactions, .. } = wire;
        let WireMessage { thread, reply_count, last_reply, streaming, interrupted, notify, .. } =
            wire;
        let status = Status { thread, reply_count, last_reply, streaming, interrupted, notify };
        let extras = Extras { reply_to, mentions, data, silent };
        let more = More { extras, system, edited_at_ms, reactions };
        Ok(Self {
            seq: wire.seq,
            sender: wire.sender,
            at_ms: wire.at_ms,
            body: body.sent_with(wire.files, status),
            content_type: wire.content_type,
            client_id: wire.client_id.ok_or("a message must have a `client_id`")?,
            expires_at_ms: wire.expires_at_ms,
            more: (more.fields() > 0).then(|| Box::new(more)),
        })
    }
}

/// Text, or MessagePack's binary.
struct WireBody(Body);

impl<'de> Deserialize<'de> for WireBody {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct BodyVisitor;
        impl Visitor<'_> for BodyVisitor {
            type Value = WireBody;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("text or binary")
            }
            fn visit_str<E: de::Error>(self, text: &str) -> Result<WireBody, E> {
                Ok(WireBody(text.into()))
            }
            fn visit_string<E: de::Error>(self, text: String) -> Result<WireBody, E> {
                Ok(WireBody(text.into()))
            }
            fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<WireBody, E> {
                Ok(WireBody(bytes.to_vec().into()))
            }
        }
        deserializer.deserialize_any(BodyVisitor)
    }
}
