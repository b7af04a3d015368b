//! Editing and recalling a message.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Serialize, Serializer};

use super::body::Body;
use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::MAX_MENTIONS;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::serialize::serialize_fields;

/// Replaces a message's body, its data, or both.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Edit {
    pub conversation: CompactString,
    /// The message.
    pub seq: u64,
    /// The idempotency key of this edit.
    pub client_id: CompactString,
    /// The new body; `None` keeps the present one.
    pub body: Option<Body>,
    /// Ends a streaming message as incomplete.
    pub interrupted: bool,
    /// `final`: stops a streaming message, so that its sender cannot complete it.
    pub is_final: bool,
    /// The application's own data, which is replaced as a whole.
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    /// Edits only if the message still has this version.
    pub version: Option<u64>,
    /// With `version`: the client ID of the user's own earlier edit, whose resulting version is accepted too.
    pub follows: Option<CompactString>,
    /// Streams the message again, starting with `body`.
    pub streaming: bool,
    /// The users whom it mentions from now on; `None` keeps them, and `mention_all`.
    pub mentions: Option<Vec<CompactString>>,
    /// With `mentions`: whether it mentions all members from now on.
    pub mention_all: bool,
}

impl Serialize for Edit {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let body = self.body.as_ref().map(|body| body.field(serializer.is_human_readable()));
        let is_final = self.is_final.then_some(("final", true));
        serialize_fields!(self, serializer;
            conversation, seq, client_id, body(as body), interrupted(if set), is_final(as is_final), data(if set),
            version(if set), follows(if set), streaming(if set), mentions(if set), mention_all(if set),
        )
    }
}

impl FromFields for Edit {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let (interrupted, data) = (f.flag("interrupted")?, f.message_data()?);
        let streaming = f.flag("streaming")?;
        let keeps_body = (interrupted || streaming || data.is_some()) && f.lacks_body();
        Ok(Self {
            conversation: f.id("conversation")?,
            seq: f.u64("seq")?,
            client_id: f.id("client_id")?,
            body: if keeps_body { None } else { Some(Body::read(f)?) },
            interrupted,
            is_final: f.flag("final")?,
            data,
            version: f.optional_u64("version")?,
            follows: f.optional_id("follows")?,
            streaming,
            mentions: f
                .has("mentions")
                .then(|| f.optional_ids("mentions", MAX_MENTIONS))
                .transpose()?,
            mention_all: f.flag("mention_all")?,
        })
    }
}

#[cfg(feature = "schema")]
/// Replaces the body of a message, its data, or both.
#[derive(utoipa::ToSchema)]
#[expect(dead_code, reason = "it exists only for its schema")]
struct WireEdit {
    conversation: schema::Id,
    /// The message's sequence in the conversation.
    seq: schema::Seq,
    /// An idempotency key: the same in each retry of this request.
    client_id: schema::ClientId,
    #[schema(nullable = false)]
    body: Option<schema::Text>,
    #[schema(nullable = false)]
    body_base64: Option<schema::Base64>,
    /// The application's own data, which is replaced as a whole. With it, the body may be left out.
    #[schema(nullable = false)]
    data: Option<schema::Data>,
    /// Ends a streaming message as incomplete. With it, the body may be left out.
    #[schema(nullable = false)]
    interrupted: Option<bool>,
    /// Stops a streaming message, so that its sender cannot complete it. It goes with `interrupted` or a body.
    #[schema(nullable = false)]
    r#final: Option<bool>,
    /// Edits only if the message still has this version; 0 for one that has none. Otherwise the error is `already_exists`.
    #[schema(nullable = false)]
    version: Option<u64>,
    /// With `version`: the `client_id` of the user's own earlier edit, whose resulting version is accepted too.
    #[schema(nullable = false)]
    follows: Option<schema::ClientId>,
    /// Streams the message again. Its text is reset, to `body` if there is one.
    #[schema(nullable = false)]
    streaming: Option<bool>,
    /// With a body: the users whom the message mentions from now on.
    #[schema(nullable = false)]
    mentions: Option<schema::Mentions>,
    /// With `mentions`: whether it mentions all members from now on.
    #[schema(nullable = false)]
    mention_all: Option<bool>,
}

#[cfg(feature = "schema")]
crate::impl_schema!(Edit as WireEdit);

request! {
    /// Recalls a message: its body is deleted, and its sequence stays in use.
    pub struct Recall {
        conversation: id,
        /// The message.
        seq: seq,
        /// An idempotency key: the same in each retry of this request.
        client_id: client_id,
    }
}

response! {
    /// A message was edited or recalled.
    pub struct Changed {
        /// The item in the user's own queue that reports the change.
        seq: number,
        /// The change's time, in milliseconds since the Unix epoch.
        at_ms: number,
        /// A node that applied this log index shows the change.
        applied: defaulted(u64),
        /// The message's new version, after an edit with `version` or `streaming`.
        version: optional_number,
    }
}
