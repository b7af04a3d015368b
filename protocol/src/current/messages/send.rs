//! Sending a message.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Serialize, Serializer};

use super::body::Body;
use crate::current::files::FileRef;
use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::{MAX_CONTENT_TYPE_BYTES, MAX_MENTIONS};
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::serialize::serialize_fields;

/// Where a message goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// Into this conversation.
    Conversation(CompactString),
    /// Into the direct conversation with this user.
    User(CompactString),
}

impl Default for Target {
    fn default() -> Self {
        Self::Conversation(CompactString::default())
    }
}

impl Target {
    pub(crate) fn read(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        match (f.optional_id("conversation")?, f.optional_id("to")?) {
            (Some(conversation), None) => Ok(Self::Conversation(conversation)),
            (None, Some(user)) => Ok(Self::User(user)),
            (Some(_), Some(_)) => {
                Err(Refusal::bad("conversation", "and `to` are mutually exclusive"))
            }
            (None, None) => Err(Refusal::bad("conversation", "or `to` is missing")),
        }
    }
}

/// Sends a message.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SendMessage {
    pub target: Target,
    /// The idempotency key, which retries must reuse.
    pub client_id: CompactString,
    pub body: Body,
    /// The body's media type.
    pub content_type: Option<CompactString>,
    /// How long the message is shown, in milliseconds.
    pub ttl_ms: Option<u64>,
    /// The message of the same conversation that this one replies to.
    pub reply_to: Option<u64>,
    pub mentions: Vec<CompactString>,
    /// Whether it mentions all members.
    pub mention_all: bool,
    /// The application's own data.
    pub data: BTreeMap<CompactString, CompactString>,
    /// Whether it neither counts as unread nor causes a notification.
    pub silent: bool,
    pub files: Vec<FileRef>,
    /// For a thread reply, the root message.
    pub thread: Option<u64>,
    /// Whether its text follows by `append`, until an `edit` brings all of it.
    pub streaming: bool,
    /// Has no effect: a send never marks earlier messages as read.
    pub keep_unread: bool,
    /// Like `silent`, and it is from the application. Only the HTTP API and bots can set it: frames do not carry it.
    pub system: bool,
    /// With `system`: it counts as unread and causes a notification all the same.
    pub notify: bool,
}

impl Serialize for SendMessage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let body = Some(self.body.field(serializer.is_human_readable()));
        let target = Some(match &self.target {
            Target::Conversation(id) => ("conversation", id),
            Target::User(id) => ("to", id),
        });
        serialize_fields!(self, serializer;
            target(as target), client_id, body(as body), content_type(if set), ttl_ms(if set), reply_to(if set),
            mentions(if set), data(if set), silent(if set), files(if set), thread(if set), streaming(if set),
            keep_unread(if set), mention_all(if set), system(never), notify(never),
        )
    }
}

impl FromFields for SendMessage {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let (target, client_id, files) = (Target::read(f)?, f.id("client_id")?, FileRef::list(f)?);
        let (thread, streaming) = (f.optional_u64("thread")?, f.flag("streaming")?);
        let is_optional = streaming || !files.is_empty();
        let body = if is_optional && f.lacks_body() { Body::default() } else { Body::read(f)? };
        Ok(Self {
            target,
            client_id,
            body,
            files,
            thread,
            streaming,
            content_type: f.optional_text("content_type", MAX_CONTENT_TYPE_BYTES)?,
            ttl_ms: f.optional_u64("ttl_ms")?,
            reply_to: f.optional_u64("reply_to")?,
            mentions: f.optional_ids("mentions", MAX_MENTIONS)?,
            data: f.message_data()?.unwrap_or_default(),
            silent: f.flag("silent")?,
            keep_unread: f.flag("keep_unread")?,
            mention_all: f.flag("mention_all")?,
            system: false,
            notify: false,
        })
    }
}

#[cfg(feature = "schema")]
/// Sends a message into a `conversation`, or `to` a user.
#[derive(utoipa::ToSchema)]
#[expect(dead_code, reason = "it exists only for its schema")]
struct WireSend {
    /// An idempotency key: the same in each retry of this request.
    client_id: schema::ClientId,
    #[schema(nullable = false)]
    conversation: Option<schema::Id>,
    #[schema(nullable = false)]
    to: Option<schema::Id>,
    #[schema(nullable = false)]
    body: Option<schema::Text>,
    #[schema(nullable = false)]
    body_base64: Option<schema::Base64>,
    #[schema(nullable = false)]
    content_type: Option<schema::ContentType>,
    /// How long the message is shown, in milliseconds.
    #[schema(nullable = false, minimum = 1)]
    ttl_ms: Option<u64>,
    /// The message of the same conversation that this one replies to.
    #[schema(nullable = false)]
    reply_to: Option<schema::Seq>,
    /// The users that it mentions.
    #[schema(nullable = false)]
    mentions: Option<schema::Mentions>,
    /// The application's own data.
    #[schema(nullable = false)]
    data: Option<schema::Data>,
    /// Whether it neither counts as unread nor causes a notification.
    #[schema(nullable = false)]
    silent: Option<bool>,
    /// Its files. With any, the body may be left out.
    #[schema(nullable = false, max_items = 10)]
    files: Option<Vec<FileRef>>,
    /// For a thread reply, the root message.
    #[schema(nullable = false)]
    thread: Option<schema::Seq>,
    /// Whether its text follows by `append`, until an `edit` brings all of it. The body may then be left out.
    #[schema(nullable = false)]
    streaming: Option<bool>,
    /// Has no effect: a send never marks earlier messages as read.
    #[schema(nullable = false)]
    keep_unread: Option<bool>,
    /// Whether it mentions all members, which needs the permission of that name.
    #[schema(nullable = false)]
    mention_all: Option<bool>,
}

#[cfg(feature = "schema")]
crate::impl_schema!(SendMessage as WireSend);

response! {
    /// The message is in every recipient's queue.
    pub struct Sent {
        /// The message's conversation.
        conversation: id,
        /// The message's sequence in it.
        seq: number,
        /// The message's time, in milliseconds since the Unix epoch.
        at_ms: number,
        /// Whether an earlier attempt had stored it.
        duplicate: plain(bool),
        /// A node that applied this log index shows the message.
        applied: defaulted(u64),
    }
}
