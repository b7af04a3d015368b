//! The history of events that clients observed.
//!
//! A call has an `invoke` before its request is sent, and one completion: `ok`, `fail` (definitely no effect) or
//! `unknown`. A call without a completion is also unknown. Events are in real-time order, so "A ended before B began"
//! compares their indices. An unsolicited occurrence, such as a push or the start of a fault, is a standalone event with
//! its own `op`.

mod answer;

use std::collections::BTreeMap;
use std::io::{self, BufRead, Write};

use roost_protocol::Retention;
use serde::{Deserialize, Serialize};

pub use self::answer::Answer;

/// The stage of a call that an event records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Stage {
    /// The request is about to leave.
    Invoke,
    /// The operation succeeded.
    Ok,
    /// It had no effect, and never will.
    Fail,
    /// The outcome is unknown.
    Unknown,
}

/// One line of a history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Nanoseconds since the history began.
    pub time_ns: u64,
    /// The client: one logical actor that makes one call at a time and carries the applied index.
    pub process: u64,
    /// The node that was asked; 0 if none.
    #[serde(default)]
    pub node: u64,
    /// Which call; unique in the history.
    pub call: u64,
    /// The call's stage.
    #[serde(rename = "type")]
    pub stage: Stage,
    /// The request, in a call's first event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub op: Option<Op>,
    /// The response, in an `ok`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<Answer>,
    /// The protocol's error code or the transport's message, in a `fail` or `unknown`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A client operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(tag = "f", rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Op {
    /// Creates a group; `members` includes the owner.
    Create {
        /// The calling user.
        user: String,
        /// The idempotency key.
        client_id: String,
        /// The initial members.
        members: Vec<String>,
        /// Whether it keeps messages only until all devices of all members have them.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        until_delivered: bool,
        /// Or for how long it keeps them, in milliseconds.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ttl_ms: Option<u64>,
    },
    /// Sends, to a conversation or directly to a user.
    Send {
        /// The calling user.
        user: String,
        /// The idempotency key, reused by retries.
        client_id: String,
        /// The body's text.
        body: String,
        /// The conversation.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        conversation: Option<String>,
        /// Or the other user.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<String>,
        /// The message's lifetime in milliseconds; `None` is unlimited.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ttl_ms: Option<u64>,
        /// Its other fields, if it has any.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        extras: Option<Box<Extras>>,
    },
    /// Adds members to a group.
    AddMembers {
        /// The calling user.
        user: String,
        /// The conversation ID.
        conversation: String,
        /// The affected users.
        members: Vec<String>,
    },
    /// Removes members from a group.
    RemoveMembers {
        /// The calling user.
        user: String,
        /// The conversation ID.
        conversation: String,
        /// The affected users.
        members: Vec<String>,
    },
    /// Leaves a group.
    Leave {
        /// The calling user.
        user: String,
        /// The conversation ID.
        conversation: String,
    },
    /// Reads the queue above a sequence.
    Pull {
        /// The owning user.
        user: String,
        /// The sequence to read after.
        after: u64,
        /// Whether the read must reflect all previously completed writes.
        #[serde(default)]
        linearizable: bool,
        /// The applied index that the client carried.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        applied: Option<u64>,
        /// Whether it is part of the final read of this node, after all faults.
        #[serde(default)]
        last: bool,
    },
    /// Items that a node pushed; an event of its own.
    Push {
        /// The owning user.
        user: String,
        /// The `call` of the `connect` on whose connection they came.
        connection: u64,
    },
    /// Acknowledges the queue.
    Ack {
        /// The owning user.
        user: String,
        /// Which device's cursor.
        device: String,
        /// Up to which sequence.
        seq: u64,
    },
    /// Opens a connection.
    Connect {
        /// The owning user.
        user: String,
        /// Which device.
        device: String,
        /// After which sequence the pushes shall start; the cursor if none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        after: Option<u64>,
        /// How many items may be pushed ahead of the acknowledged one; the protocol's number if none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        window: Option<u32>,
    },
    /// Reads a conversation above a sequence.
    History {
        /// The calling user.
        user: String,
        /// The conversation ID.
        conversation: String,
        /// The sequence to read after.
        after: u64,
        /// As with `pull`.
        #[serde(default)]
        last: bool,
    },
    /// Reads the next feed events, as a backend.
    Follow {},
    /// Reads a node's status.
    Status {},
    /// A fault: it begins at the `invoke` and has ended at the `ok`.
    Fault {
        /// The fault's name.
        name: String,
        /// The nodes that it hits.
        nodes: Vec<u64>,
    },
    /// Replaces a message's body.
    Edit {
        /// The calling user.
        user: String,
        /// The conversation ID.
        conversation: String,
        /// The message sequence.
        seq: u64,
        /// The idempotency key, reused by retries.
        client_id: String,
        /// The new body's text.
        body: String,
    },
    /// Recalls a message.
    Recall {
        /// The calling user.
        user: String,
        /// The conversation ID.
        conversation: String,
        /// The message sequence.
        seq: u64,
    },
    /// Adds or removes a reaction.
    React {
        /// The calling user.
        user: String,
        /// The conversation ID.
        conversation: String,
        /// The message sequence.
        seq: u64,
        /// The reaction's text.
        reaction: String,
        /// Whether it is added.
        on: bool,
    },
    /// Changes how long a conversation keeps its messages.
    SetRetention {
        /// The conversation ID.
        conversation: String,
        /// The new retention.
        retention: Retention,
    },
    /// Bans a user from a conversation, which ends the membership.
    Ban {
        /// The conversation ID.
        conversation: String,
        /// The affected user.
        member: String,
    },
    /// Clears a conversation's history for one user.
    Clear {
        /// The calling user.
        user: String,
        /// The conversation ID.
        conversation: String,
        /// Up to which message.
        to: u64,
    },
    /// Hides from new members what was sent before they joined.
    HidePast {
        /// The conversation ID.
        conversation: String,
    },
    /// Lists a conversation, so that users may read it without joining.
    List {
        /// The conversation ID.
        conversation: String,
    },
    /// Makes earlier history visible to new members again.
    ShowPast {
        /// The conversation ID.
        conversation: String,
    },
    /// Changes a contact, a remark or a block.
    Relate {
        /// The calling user.
        user: String,
        /// The other user.
        other: String,
    },
    /// Reads the replies in a thread above a sequence.
    Thread {
        /// The calling user.
        user: String,
        /// The conversation ID.
        conversation: String,
        /// The thread's first message.
        root: u64,
        /// The sequence to read after.
        after: u64,
    },
    /// Adds a piece to a streaming message.
    Append {
        /// The conversation ID.
        conversation: String,
        /// The message sequence.
        seq: u64,
        /// Where the piece begins in the whole text, in bytes.
        offset: u64,
        /// The piece.
        body: String,
    },
    /// Reads a streaming message's text so far; as an event of its own, a piece that a node pushed.
    Piece {
        /// The conversation ID.
        conversation: String,
        /// The message sequence.
        seq: u64,
    },
    /// Searches messages.
    Search {
        /// The calling user.
        user: String,
        /// The query.
        text: String,
    },
    /// Limits how much queues keep.
    LimitQueue {
        /// The queue's owner; `None` for all queues.
        user: Option<String>,
        /// The number of items.
        items: Option<u64>,
        /// Their age, in milliseconds.
        ms: Option<u64>,
    },
    /// Deletes a conversation.
    DeleteConversation {
        /// The conversation ID.
        conversation: String,
    },
    /// Starts the deletion of a user, which goes on after the answer.
    DeleteUser {
        /// The affected user.
        user: String,
        /// Whether the user's messages stay, under another name.
        keeps_messages: bool,
    },
    /// Removes a device with its cursor.
    RemoveDevice {
        /// The owning user.
        user: String,
        /// The device.
        device: String,
    },
    /// Creates a webhook that receives every message.
    SetWebhook {
        /// Its name.
        name: String,
        /// Restricts the webhook to messages in this user's queue.
        user: Option<String>,
    },
    /// Removes, pauses or changes a webhook: messages no longer wait for it.
    RemoveWebhook {
        /// Its name.
        name: String,
    },
    /// A webhook's receiver was called; an event of its own, with `heard` as its answer.
    Webhook {
        /// Its name.
        name: String,
    },
    /// Eviction may happen from the `invoke` on. Messages that are sent after the `ok` stay.
    Evict {},
    /// A standalone clock reading, from which the checker knows that a TTL has not expired yet.
    Clock {
        /// No node's clock has shown a later time so far, in milliseconds since the Unix epoch.
        latest_ms: u64,
    },
    /// A call that changes neither messages nor who gets them.
    Other {
        /// The operation.
        name: String,
    },
}

/// A send's optional fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Extras {
    /// The body's media type.
    pub content_type: Option<String>,
    /// The message that it replies to.
    pub reply_to: Option<u64>,
    /// Whom it mentions.
    pub mentions: Vec<String>,
    /// The application's own data.
    pub data: BTreeMap<String, String>,
    /// Whether it is silent.
    pub silent: bool,
    /// The first message of the thread that it is a reply in.
    pub thread: Option<u64>,
    /// Whether its body is the start of a streamed reply.
    pub streaming: bool,
}

/// Why a history could not be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// An I/O error.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A line is not a valid event.
    #[error("line {line}: {reason}")]
    Line {
        /// The line number, from 1.
        line: usize,
        /// The parse error.
        reason: serde_json::Error,
    },
}

/// A whole history, in the order in which its events happened.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    /// The events.
    pub events: Vec<Event>,
}

/// An injected fault.
#[derive(Debug)]
pub struct Fault {
    /// What was done.
    pub name: String,
    /// To which nodes.
    pub nodes: Vec<u64>,
    /// When it began.
    pub began_ns: u64,
    /// When it ended, if it did.
    pub ended_ns: Option<u64>,
}

impl History {
    /// Reads JSON lines; empty lines are passed over.
    ///
    /// # Errors
    /// [`ReadError`] at the first line that is no event.
    pub fn read(lines: impl BufRead) -> Result<Self, ReadError> {
        let mut events = Vec::new();
        for (n, line) in lines.lines().enumerate() {
            let line = line?;
            if line.trim().is_empty() {
                continue;
            }
            let event = serde_json::from_str(&line)
                .map_err(|reason| ReadError::Line { line: n + 1, reason })?;
            events.push(event);
        }
        Ok(Self { events })
    }

    /// Writes JSON lines.
    ///
    /// # Errors
    /// The writer's.
    pub fn write(&self, mut out: impl Write) -> io::Result<()> {
        for event in &self.events {
            write_event(event, &mut out)?;
        }
        Ok(())
    }

    /// The faults, in the order in which they began.
    pub fn faults(&self) -> Vec<Fault> {
        let faults = self.events.iter().filter_map(|event| {
            let Some(Op::Fault { name, nodes }) = &event.op else { return None };
            let end = self.events.iter().find(|it| it.call == event.call && it.op.is_none());
            let ended_ns = end.map(|end| end.time_ns);
            Some(Fault {
                name: name.clone(),
                nodes: nodes.clone(),
                began_ns: event.time_ns,
                ended_ns,
            })
        });
        faults.collect()
    }
}

/// Writes one line.
///
/// # Errors
/// The writer's.
pub fn write_event(event: &Event, mut out: impl Write) -> io::Result<()> {
    serde_json::to_writer(&mut out, event)?;
    out.write_all(b"\n")
}
