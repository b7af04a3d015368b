//! The released message types, whose fields are spread over several structs.

use std::collections::BTreeMap;

use compact_str::CompactString;

use super::body::{Body, Status};
use super::convert::{Released, encoded_as, frozen, released_as};
use crate::current;
use crate::current::{Attachment, Target};

/// A message: stored once, in its conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    /// Its sequence in the conversation.
    pub seq: u64,
    /// The sender's user ID.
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
    /// Rarely used fields.
    pub more: Option<Box<More>>,
}

/// A message's rarely used fields.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct More {
    /// Optional fields set by the sender.
    pub extras: Extras,
    /// Whether it is a system message from the application.
    pub system: bool,
    /// When it was edited last, in milliseconds since the Unix epoch.
    pub edited_at_ms: Option<u64>,
    /// Members' reactions.
    pub reactions: Vec<Reaction>,
}

/// Optional message fields set by the sender.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Extras {
    /// The sequence of the message that it answers, in the same conversation.
    pub reply_to: Option<u64>,
    /// The mentioned users.
    pub mentions: Vec<CompactString>,
    /// The application's own data.
    pub data: BTreeMap<CompactString, CompactString>,
    /// Whether it neither counts as unread nor causes a notification.
    pub silent: bool,
}

/// Sends a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SendMessage {
    /// The destination.
    pub target: Target,
    /// The idempotency key, which retries must reuse.
    pub client_id: CompactString,
    pub body: Body,
    /// The body's media type.
    pub content_type: Option<CompactString>,
    /// How long the message is shown, in milliseconds.
    pub ttl_ms: Option<u64>,
}

/// A message with fields that [`SendMessage`] lacks. On the wire both are a `send`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Post {
    /// The message.
    pub message: SendMessage,
    /// Its optional fields.
    pub extras: Box<Extras>,
}

/// Replaces a message's body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edit {
    pub conversation: CompactString,
    /// The message.
    pub seq: u64,
    /// The idempotency key of this edit.
    pub client_id: CompactString,
    /// The new body.
    pub body: Body,
}

frozen! {
    Reaction = Reaction + Deserialize { text: CompactString, count: u32, mine: bool }
}

released_as!(Message = Message);
encoded_as!(Message = Message + Deserialize);
encoded_as!(SendMessage = SendMessage);
encoded_as!(Post = SendMessage);
encoded_as!(Edit = Edit);

impl Message {
    /// An upper bound of its encoded length, in bytes; it may be far off.
    pub fn encoded_most(&self) -> usize {
        current::Message::from(self.clone()).encoded_most()
    }

    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        current::Message::from(self.clone()).encoded_bound()
    }

    /// Its files.
    pub fn files(&self) -> &[Attachment] {
        self.body.attachments()
    }

    /// Its thread and streaming state.
    pub fn status(&self) -> Status {
        self.body.status().copied().unwrap_or_default()
    }
}

impl From<Message> for current::Message {
    fn from(message: Message) -> Self {
        let Status { thread, reply_count, last_reply, streaming, interrupted, notify } =
            message.status();
        let Message { seq, sender, at_ms, body, content_type, client_id, expires_at_ms, more } =
            message;
        let More { extras, system, edited_at_ms, reactions } =
            more.map(|more| *more).unwrap_or_default();
        let Extras { reply_to, mentions, data, silent } = extras;
        let (files, reactions) = (body.attachments().to_vec(), reactions.upgrade());
        crate::build!(Self {
            seq,
            sender,
            at_ms,
            body: body.into_bytes().into(),
            content_type,
            client_id,
            expires_at_ms,
            reply_to,
            mentions,
            data,
            silent,
            system,
            edited_at_ms,
            reactions,
            files,
            thread,
            reply_count,
            last_reply,
            streaming,
            interrupted,
            notify
        })
    }
}

impl From<current::Message> for Message {
    fn from(message: current::Message) -> Self {
        let current::Message { seq, sender, at_ms, content_type, client_id, expires_at_ms, .. } =
            message;
        let current::Message { reply_to, mentions, data, silent, system, edited_at_ms, .. } =
            message;
        let current::Message { thread, reply_count, last_reply, streaming, interrupted, .. } =
            message;
        let status = Status {
            thread,
            reply_count,
            last_reply,
            streaming,
            interrupted,
            notify: message.notify,
        };
        let body = Body::from(message.body.into_bytes()).sent_with(message.files, status);
        let extras = Extras { reply_to, mentions, data, silent };
        let more =
            More { extras, system, edited_at_ms, reactions: Vec::downgrade(message.reactions) };
        let more = (more != More::default()).then(|| Box::new(more));
        Self { seq, sender, at_ms, body, content_type, client_id, expires_at_ms, more }
    }
}

impl From<SendMessage> for current::SendMessage {
    fn from(SendMessage { target, client_id, body, content_type, ttl_ms }: SendMessage) -> Self {
        Self {
            target,
            client_id,
            content_type,
            ttl_ms,
            files: body.wanted_files().to_vec(),
            thread: body.wanted_thread(),
            streaming: body.wants_streaming(),
            body: body.into_bytes().into(),
            ..Self::default()
        }
    }
}

impl From<Post> for current::SendMessage {
    fn from(Post { message, extras }: Post) -> Self {
        let Extras { reply_to, mentions, data, silent } = *extras;
        Self { reply_to, mentions, data, silent, ..message.into() }
    }
}

impl From<current::SendMessage> for Post {
    fn from(send: current::SendMessage) -> Self {
        let current::SendMessage { target, client_id, content_type, ttl_ms, .. } = send;
        let current::SendMessage { reply_to, mentions, data, silent, .. } = send;
        let body = Body::from(send.body.into_bytes())
            .with_files(send.files)
            .in_thread(send.thread)
            .streaming(send.streaming);
        Self {
            message: SendMessage { target, client_id, body, content_type, ttl_ms },
            extras: Box::new(Extras { reply_to, mentions, data, silent }),
        }
    }
}

impl From<Edit> for current::Edit {
    fn from(Edit { conversation, seq, client_id, body }: Edit) -> Self {
        Self {
            conversation,
            seq,
            client_id,
            body: Some(body.into_bytes().into()),
            ..Self::default()
        }
    }
}
