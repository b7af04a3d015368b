//! Stopping a streaming message (one whose text arrives incrementally, such as a bot's reply): who may stop it, and
//! which edits are rejected afterwards.
//!
//! Terminology: `Role::runs` is true for the owner and admins.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Amendment, Message, Progress, REPLY_LOOKBACK, keys};
use crate::command::{Rejection, maybe_copied};
use crate::conversations::ConversationKind;
use crate::model::{ConversationId, UserId};
use crate::retention::retained::Retained as _;
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::{Fault, signals, threads};

/// An edit that may end a streaming message. The text streamed so far is not in the log, so the proposer supplies it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamingEnd {
    pub edit: Amendment,
    /// The text so far. It becomes the body if the edit has none, and interrupts the streaming.
    #[serde(deserialize_with = "maybe_copied")]
    pub so_far: Option<Bytes>,
    /// Whether the new body does not continue what members were shown.
    pub replaces_shown: bool,
    /// Whether this is a stop, after which nobody completes the message.
    pub is_final: bool,
}

impl StreamingEnd {
    /// A plain edit.
    pub fn new(edit: Amendment) -> Self {
        Self { edit, so_far: None, replaces_shown: false, is_final: false }
    }

    /// Whether its actor supplies no content.
    pub(crate) fn only_interrupts(&self) -> bool {
        self.edit.interrupts && self.edit.body.is_none() && self.edit.data.is_none()
    }
}

pub(crate) fn is_stopped(
    store: &impl Lookup,
    id: &ConversationId,
    message: &Message,
) -> Result<bool, Fault> {
    Ok(message.has_stopped_streaming()
        && store.metadata_at(&keys::stopped(id, message.seq))?.is_some())
}

/// Whether a user may stop a message: its sender, the owner, an admin, or the member whom it answers.
pub(super) fn may_stop(
    store: &impl Lookup,
    user: &UserId,
    id: &ConversationId,
    message: &Message,
) -> Result<bool, Fault> {
    let (Some(member), Some(record)) = (store.membership(user, id)?, store.conversation(id)?)
    else {
        return Ok(false);
    };
    let extras = message.more.as_ref().map(|more| &more.extras);
    if message.sender == *user
        || member.role.runs()
        || record.kind == ConversationKind::Direct
        || extras.is_some_and(|extras| extras.mentions.contains(user))
    {
        return Ok(true);
    }
    let quoted = extras.and_then(|extras| extras.reply_to);
    // A system message, or a reply in another thread, may come between a question and its answer.
    let is_unrelated = |other: &Message| {
        other.thread().is_some_and(|root| Some(root) != message.thread()) || other.is_system()
    };
    let earlier: Vec<u64> = match (quoted, message.thread()) {
        (Some(quoted), _) => vec![quoted],
        (None, Some(root)) => {
            [threads::newest_replies(store, (id, root), 0..message.seq)?, vec![root]].concat()
        }
        (None, None) => (1..message.seq).rev().take(REPLY_LOOKBACK).collect(),
    };
    for seq in earlier.into_iter().filter(|seq| *seq > record.gone_to()) {
        let found = store
            .remaining_messages(id, seq, seq)?
            .pop()
            .filter(|it| quoted.is_some() || !is_unrelated(it));
        if let Some(question) = found.filter(|it| it.sender != message.sender) {
            return Ok(question.sender == *user);
        }
    }
    Ok(false)
}

impl Message {
    /// Whether it was streaming, and no longer is.
    pub(crate) fn has_stopped_streaming(&self) -> bool {
        matches!(self.progress(), Progress::Finished { .. } | Progress::Interrupted { .. })
    }
}

impl View<'_> {
    /// Why no more text can be appended to a message; `None` while it is streaming.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn why_not_streaming(
        &self,
        id: &ConversationId,
        message: &Message,
    ) -> Result<Option<Rejection>, Fault> {
        Ok(match message.progress() {
            Progress::Streaming => None,
            _ if is_stopped(self, id, message)? => Some(Rejection::stopped()),
            _ => Some(Rejection::BadRequest("this message is not streaming".to_owned())),
        })
    }

    /// Whether a user may stop a message that it sees.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn may_stop(
        &self,
        user: &UserId,
        id: &ConversationId,
        message: &Message,
    ) -> Result<bool, Fault> {
        may_stop(self, user, id, message)
    }

    /// Whether a message is streaming, or this node does not have it yet. Once false, it stays so unless it is restarted.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn may_be_streaming(&self, id: &ConversationId, seq: u64) -> Result<bool, Fault> {
        Ok(self.conversation(id)?.is_none_or(|record| record.tail < seq)
            || self.metadata_at(&signals::keys::streaming(id, seq))?.is_some())
    }
}
