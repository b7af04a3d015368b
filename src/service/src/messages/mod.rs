//! Messages: sending, editing, recalling and reading them, also in threads.

pub mod send;
pub(crate) mod edit;
pub(crate) mod history;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roost_api::incoming::BOT_KEY;
use roost_protocol::{Body, CompactString, ErrorBody, Message, Origin, build};
use roost_storage::Fault;
use roost_storage::messages::{MessageDetails, Progress, Tone};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::View;
use serde_json::Value;

use crate::errors::bad_request;
use crate::files::attachment_out;
use crate::reactions::{mark_own, reactions_out};

/// A message, for clients.
pub(crate) fn message_out(stored: roost_storage::messages::Message) -> Message {
    let mut message = build!(Message {
        files: stored.files().iter().map(attachment_out).collect(),
        version: stored.version(),
        seq: stored.seq,
        sender: stored.sender.into(),
        at_ms: stored.at_ms,
        body: stored.body.into(),
        content_type: stored.content_type,
        client_id: stored.client_id.into(),
        expires_at_ms: stored.expires_at_ms
    });
    if let Some(optional) = stored.more {
        let MessageDetails { extras, edited_at_ms, reactions } = *optional;
        message.reply_to = extras.reply_to;
        message.mentions = extras.mentions.into_iter().map(Into::into).collect();
        message.mention_all = extras.mention_all;
        message.alerts = extras.alerts.into_iter().map(Into::into).collect();
        message.data = extras.data;
        message.silent = extras.tone == Tone::Silent;
        message.system = matches!(extras.tone, Tone::System | Tone::Notice);
        message.notify = extras.tone == Tone::Notice;
        message.edited_at_ms = edited_at_ms;
        message.reactions = reactions_out(reactions);
        message.thread = extras.thread;
        message.origin = extras.origin.map(|origin| {
            Box::new(build!(Origin {
                id: origin.id.to_string(),
                written_at_ms: origin.written_at_ms
            }))
        });
        (message.reply_count, message.last_reply) = (extras.replies.count, extras.replies.last);
        message.streaming = extras.progress == Progress::Streaming;
        message.interrupted = matches!(extras.progress, Progress::Interrupted { .. });
    }
    message
}

/// Converts a stored message, adding its current reply count and the reader's own reactions.
pub(crate) fn message_for_reader(
    view: &View<'_>,
    reader: Option<&UserId>,
    id: &ConversationId,
    mut message: roost_storage::messages::Message,
    now_ms: u64,
) -> Result<Message, Fault> {
    view.count_replies(id, &mut message, now_ms)?;
    let own = reader.map(|reader| view.reacts(reader, id, &message)).transpose()?;
    let mut message = message_out(message);
    mark_own(&mut message, &own.unwrap_or_default());
    Ok(message)
}

/// A sender's `data`, without the mark that only a site's webhook gets.
fn without_bot_mark(
    mut data: BTreeMap<CompactString, CompactString>,
) -> BTreeMap<CompactString, CompactString> {
    data.remove(BOT_KEY);
    data
}

/// Decodes a message body from its JSON fields: text or base64.
pub(crate) fn message_body(
    text: Option<String>,
    base64: Option<String>,
) -> Result<Body, ErrorBody> {
    match (text, base64) {
        (Some(text), None) => Ok(text.into()),
        (None, Some(base64)) => STANDARD
            .decode(base64)
            .map(Body::from)
            .map_err(|_| bad_request("`body_base64` is not base64")),
        (Some(_), Some(_)) => Err(bad_request("`body` and `body_base64` are mutually exclusive")),
        (None, None) => Err(bad_request("`body` or `body_base64` is missing")),
    }
}

/// A body's JSON field name and value: `body` for text, otherwise `body_base64`.
pub(crate) fn body_field(body: &[u8]) -> (String, Value) {
    match std::str::from_utf8(body) {
        Ok(text) => ("body".to_owned(), text.into()),
        Err(_) => ("body_base64".to_owned(), STANDARD.encode(body).into()),
    }
}
