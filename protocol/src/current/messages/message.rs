//! The message type used in queue items, history pages and conversation lists.

use std::collections::BTreeMap;
use std::fmt;

use compact_str::CompactString;
use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::body::Body;
use crate::current::files::Attachment;
use crate::current::reactions::Reaction;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::serialize::serialize_fields;
use crate::wire::size::{LONGEST_BYTE, MESSAGE_FIELDS, text};

/// A message: stored once, in its conversation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "WireMessage")]
#[non_exhaustive]
pub struct Message {
    /// Its sequence in the conversation.
    pub seq: u64,
    /// Who sent it.
    pub sender: CompactString,
    /// When the leader stamped it, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    pub body: Body,
    /// The body's media type, if the sender gave one.
    pub content_type: Option<CompactString>,
    /// The sender's idempotency key.
    pub client_id: CompactString,
    /// The expiry time, in milliseconds since the Unix epoch.
    pub expires_at_ms: Option<u64>,
    /// The message of the same conversation that this one replies to.
    pub reply_to: Option<u64>,
    pub mentions: Vec<CompactString>,
    /// The application's own data.
    pub data: BTreeMap<CompactString, CompactString>,
    /// Whether it neither counts as unread nor causes a notification.
    pub silent: bool,
    /// Like `silent`, and it is from the application rather than the sender.
    pub system: bool,
    pub edited_at_ms: Option<u64>,
    pub reactions: Vec<Reaction>,
    pub files: Vec<Attachment>,
    /// For a thread reply, the root message.
    pub thread: Option<u64>,
    /// For a thread root, the number of replies.
    pub reply_count: u64,
    /// The newest reply in that thread, even if removed; 0 for none.
    pub last_reply: u64,
    /// Whether its text is still arriving.
    pub streaming: bool,
    /// Whether its text stopped arriving before it was complete.
    pub interrupted: bool,
    /// Whether it counts as unread and causes a notification, although it is a system message.
    pub notify: bool,
    /// A number that grows with each edit; 0 before the first.
    pub version: u64,
    /// Whether it mentions all members.
    pub mention_all: bool,
    /// For a silent reply in a quiet thread: the members whom it alerts.
    pub alerts: Vec<CompactString>,
    /// Set if it was written at another site, or at the hub.
    pub origin: Option<Box<Origin>>,
}

impl Message {
    /// Whether it has no optional field other than `content_type` and `expires_at_ms`, like most messages.
    pub fn is_plain(&self) -> bool {
        self.reply_to.is_none()
            && self.mentions.is_empty()
            && self.data.is_empty()
            && !(self.silent || self.system)
            && self.edited_at_ms.is_none()
            && self.reactions.is_empty()
            && !self.has_files_or_status()
    }

    fn has_files_or_status(&self) -> bool {
        !self.files.is_empty()
            || self.thread.is_some()
            || self.reply_count > 0
            || self.last_reply > 0
            || self.streaming
            || self.interrupted
            || self.notify
            || self.version > 0
            || self.mention_all
            || !self.alerts.is_empty()
            || self.origin.is_some()
    }

    /// An upper bound of its encoded length, in bytes, found without scanning its body. It may be far off.
    pub fn encoded_max(&self) -> usize {
        let texts = self.sender.len()
            + self.client_id.len()
            + self.content_type.as_ref().map_or(0, |text| text.len());
        MESSAGE_FIELDS + LONGEST_BYTE * (texts + self.body.len()) + 16 + self.optional_bound()
    }

    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        MESSAGE_FIELDS
            + text(&self.sender)
            + text(&self.client_id)
            + self.content_type.as_deref().map_or(0, text)
            + self.body.encoded_bound()
            + self.optional_bound()
    }

    fn optional_bound(&self) -> usize {
        // Field names, punctuation and numbers, in JSON.
        const FIELDS: usize = 160;
        const STATUS_FIELDS: usize = 240;
        const REACTION_FIELDS: usize = 50;
        const ORIGIN_FIELDS: usize = 60;
        if self.is_plain() {
            return 0;
        }
        FIELDS
            + if self.has_files_or_status() { STATUS_FIELDS } else { 0 }
            + self.mentions.iter().chain(&self.alerts).map(|user| text(user) + 1).sum::<usize>()
            + self.data.iter().map(|(name, value)| text(name) + text(value) + 2).sum::<usize>()
            + self.reactions.iter().map(|one| text(&one.text) + REACTION_FIELDS).sum::<usize>()
            + self.files.iter().map(Attachment::encoded_bound).sum::<usize>()
            + self.origin.as_ref().map_or(0, |origin| text(&origin.id) + ORIGIN_FIELDS)
    }
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let body = Some(self.body.field(serializer.is_human_readable()));
        serialize_fields!(self, serializer;
            seq, sender, at_ms, body(as body), content_type(if set), client_id, expires_at_ms(if set),
            reply_to(if set), mentions(if set), data(if set), silent(if set), system(if set), edited_at_ms(if set),
            reactions(if set), files(if set), thread(if set), reply_count(if set), last_reply(if set),
            streaming(if set), interrupted(if set), notify(if set), version(if set), mention_all(if set), alerts(if set),
            origin(if set),
        )
    }
}

/// A message. It has either `body` or `body_base64`.
#[derive(Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = Message))]
pub(crate) struct WireMessage {
    /// Its sequence in the conversation.
    pub(crate) seq: u64,
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub(crate) sender: CompactString,
    /// When it was sent, in milliseconds since the Unix epoch.
    pub(crate) at_ms: u64,
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Text))]
    body: Option<WireBody>,
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Base64))]
    body_base64: Option<String>,
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = schema::ContentType))]
    content_type: Option<CompactString>,
    /// The sender's idempotency key.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = schema::ClientId, required))]
    client_id: Option<CompactString>,
    /// When it expires, in milliseconds since the Unix epoch.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    expires_at_ms: Option<u64>,
    /// The message of the same conversation that this one replies to.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Seq))]
    reply_to: Option<u64>,
    /// The users that it mentions.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Mentions))]
    mentions: Vec<CompactString>,
    /// The application's own data.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Data))]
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
    #[serde(default)]
    files: Vec<Attachment>,
    /// For a thread reply, the root message.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Seq))]
    thread: Option<u64>,
    /// The number of replies in its thread; absent for none.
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
    /// A number that grows with each edit, by any amount; absent before the first.
    #[serde(default)]
    version: u64,
    /// Whether it mentions all members.
    #[serde(default)]
    mention_all: bool,
    /// For a silent reply in a quiet thread: the members who take part there, whom it alerts like a mention.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<schema::Id>))]
    alerts: Vec<CompactString>,
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    origin: Option<Box<Origin>>,
    /// Only a recalled message has it.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(ignore))]
    pub(crate) refused: bool,
}

#[cfg(feature = "schema")]
crate::impl_schema!(Message as WireMessage);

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
        Ok(Self {
            seq: wire.seq,
            sender: wire.sender,
            at_ms: wire.at_ms,
            body,
            content_type: wire.content_type,
            client_id: wire.client_id.ok_or("a message must have a `client_id`")?,
            expires_at_ms: wire.expires_at_ms,
            reply_to: wire.reply_to,
            mentions: wire.mentions,
            data: wire.data,
            silent: wire.silent,
            system: wire.system,
            edited_at_ms: wire.edited_at_ms,
            reactions: wire.reactions,
            files: wire.files,
            thread: wire.thread,
            reply_count: wire.reply_count,
            last_reply: wire.last_reply,
            streaming: wire.streaming,
            interrupted: wire.interrupted,
            notify: wire.notify,
            version: wire.version,
            mention_all: wire.mention_all,
            alerts: wire.alerts,
            origin: wire.origin,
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

response! {
    /// A recalled message: its position, without its body.
    pub struct Recalled {
        /// The message's sequence in the conversation.
        seq: seq,
        /// Who had sent it.
        sender: id,
        /// When it had been sent, in milliseconds since the Unix epoch.
        at_ms: number,
        /// Whether this site has recalled it because its hub refused it.
        refused: flag_if_set,
    }
}

response! {
    /// Where a message comes from that was written at another site, or at the hub.
    pub struct Origin {
        /// Its ID in its conversation at every place. It begins with the place's name and a dot.
        id: plain(String),
        /// When it was written, in milliseconds since the Unix epoch. `at_ms` is when it arrived.
        written_at_ms: number,
    }
}
