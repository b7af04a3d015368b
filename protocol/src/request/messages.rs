//! What a client does with messages: sends, edits, takes back, reacts.

use compact_str::CompactString;
use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};

use crate::body::Body;
use crate::fields::{Fields, FromFields, Refusal};
use crate::file::FileRef;
use crate::limits::{MAX_CONTENT_TYPE_BYTES, MAX_REACTION_BYTES};
use crate::more::Extras;

/// Where a message goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// Into this conversation.
    Conversation(CompactString),
    /// Into the direct conversation with this user.
    User(CompactString),
}

/// Sends a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SendMessage {
    /// Where to.
    pub target: Target,
    /// The sender's own name for this send, the same in each repetition.
    pub client_id: CompactString,
    /// The body.
    pub body: Body,
    /// The body's media type.
    pub content_type: Option<CompactString>,
    /// How long the message is shown, in milliseconds.
    pub ttl_ms: Option<u64>,
}

impl Serialize for SendMessage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.serialize_with(&Extras::default(), serializer)
    }
}

impl SendMessage {
    pub(crate) fn serialize_with<S: Serializer>(
        &self,
        extras: &Extras,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        let (body_key, body) = self.body.field(serializer.is_human_readable());
        let optional = usize::from(self.content_type.is_some())
            + usize::from(self.ttl_ms.is_some())
            + self.body.wanted_fields();
        let mut map = serializer.serialize_map(Some(3 + optional + extras.fields()))?;
        match &self.target {
            Target::Conversation(id) => map.serialize_entry("conversation", id)?,
            Target::User(id) => map.serialize_entry("to", id)?,
        }
        map.serialize_entry("client_id", &self.client_id)?;
        map.serialize_entry(body_key, &body)?;
        if let Some(content_type) = &self.content_type {
            map.serialize_entry("content_type", content_type)?;
        }
        if let Some(ttl_ms) = &self.ttl_ms {
            map.serialize_entry("ttl_ms", ttl_ms)?;
        }
        extras.serialize_entries(&mut map)?;
        self.body.serialize_wanted(&mut map)?;
        map.end()
    }
}

impl FromFields for SendMessage {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let (target, client_id, files) = (f.target()?, f.id("client_id")?, FileRef::list(f)?);
        let (thread, streaming) = (f.optional_u64("thread")?, f.flag("streaming")?);
        let is_optional = streaming || !files.is_empty();
        let body = if is_optional && f.lacks_body() { Body::default() } else { f.body()? };
        Ok(Self {
            target,
            client_id,
            body: body.with_files(files).in_thread(thread).streaming(streaming),
            content_type: f.text("content_type", MAX_CONTENT_TYPE_BYTES)?.map(CompactString::from),
            ttl_ms: f.optional_u64("ttl_ms")?,
        })
    }
}

/// Replaces a message's body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edit {
    /// The conversation.
    pub conversation: CompactString,
    /// The message.
    pub seq: u64,
    /// The sender's own name for this change.
    pub client_id: CompactString,
    /// The new body.
    pub body: Body,
}

impl Serialize for Edit {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (body_key, body) = self.body.field(serializer.is_human_readable());
        let mut map = serializer.serialize_map(Some(4))?;
        map.serialize_entry("conversation", &self.conversation)?;
        map.serialize_entry("seq", &self.seq)?;
        map.serialize_entry("client_id", &self.client_id)?;
        map.serialize_entry(body_key, &body)?;
        map.end()
    }
}

impl Edit {
    /// Reads one that leaves the body as it is.
    pub(crate) fn without_body(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let Recall { conversation, seq, client_id } = Recall::from_fields(f)?;
        Ok(Self { conversation, seq, client_id, body: Body::default() })
    }
}

impl FromFields for Edit {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            seq: f.u64("seq")?,
            client_id: f.id("client_id")?,
            body: f.body()?,
        })
    }
}

/// Recalls a message: its body is deleted, and its sequence stays in use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Recall {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// The message.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Seq))]
    pub seq: u64,
    /// An idempotency key: the same in each retry of this request.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::ClientId))]
    pub client_id: CompactString,
}

impl FromFields for Recall {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            seq: f.u64("seq")?,
            client_id: f.id("client_id")?,
        })
    }
}

/// Reacts to a message, or takes that back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct React {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// The message.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Seq))]
    pub seq: u64,
    /// An emoji, or the application's own word.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::ReactionText))]
    pub reaction: CompactString,
    /// Whether the user reacts so from now on.
    #[cfg_attr(feature = "schema", schema(required = false, default = true))]
    pub on: bool,
}

impl FromFields for React {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let reaction = f.text("reaction", MAX_REACTION_BYTES)?;
        Ok(Self {
            conversation: f.id("conversation")?,
            seq: f.u64("seq")?,
            reaction: reaction.ok_or_else(|| Refusal::missing("reaction"))?.into(),
            on: f.optional_flag("on")?.unwrap_or(true),
        })
    }
}
