//! Threads and streaming messages: the notes that lead to them, which last as long as the message has its content.

use super::note;
use super::revise::shown;
use crate::Fault;
use crate::command::Rejection;
use crate::model::{ConversationId, Extras, Message, Progress, Replies, Retention, UserId};
use crate::store::keys;
use crate::store::lookup::Lookup as _;
use crate::store::rights::Rights as _;
use crate::store::tx::{Head, Refusal, Tx};

/// Refuses what only the store says of a message.
pub(super) fn check_asked(extras: &Extras) -> Result<(), Rejection> {
    if extras.replies == Replies::default()
        && matches!(extras.progress, Progress::Whole | Progress::Streaming)
    {
        return Ok(());
    }
    Err(Rejection::BadRequest("a new message has no replies, and has not ended".to_owned()))
}

pub(super) fn no_root() -> Rejection {
    Rejection::NotFound("the message that starts this thread".to_owned())
}

/// A thread starts at a message that the sender sees, and that is in no thread itself.
pub(super) fn check_root(
    tx: &Tx<'_>,
    sender: &UserId,
    (conversation, head): (&ConversationId, &Head),
    root: u64,
) -> Result<(), Refusal> {
    if root <= tx.hidden_to(conversation, head.terms, sender)?.max(head.renewed_after) {
        return Err(no_root().into());
    }
    // Devices keep what was removed here because all of them have it.
    if root <= head.gone_to && matches!(head.retention, Retention::UntilDelivered { .. }) {
        return Ok(());
    }
    match shown(tx, conversation, head, root) {
        Ok(message) if message.thread().is_none() => Ok(()),
        Ok(_) => Err(Rejection::BadRequest("`thread` names a reply in a thread".to_owned()).into()),
        Err(Refusal::Rejected(_)) => Err(no_root().into()),
        Err(fault) => Err(fault),
    }
}

/// What the notes about one message are made of.
#[derive(Debug, Clone, Copy)]
pub(super) struct Noted {
    seq: u64,
    root: Option<u64>,
    ends_ms: Option<u64>,
    streaming_since_ms: Option<u64>,
}

impl Noted {
    /// `None` for a message that is neither a reply in a thread nor streaming.
    pub(super) fn of(message: &Message) -> Option<Self> {
        let (seq, root, ends_ms) = (message.seq, message.thread(), message.expires_at_ms);
        let streaming_since_ms =
            (message.progress() == Progress::Streaming).then_some(message.at_ms);
        let is_noted = root.is_some() || streaming_since_ms.is_some();
        is_noted.then_some(Self { seq, root, ends_ms, streaming_since_ms })
    }

    /// Writes the notes of a message that was sent, or removes them, and counts it in its thread's first message.
    pub(super) fn set(
        self,
        tx: &mut Tx<'_>,
        conversation: &ConversationId,
        is_there: bool,
    ) -> Result<(), Fault> {
        let Self { seq, root, ends_ms, streaming_since_ms } = self;
        if let Some(at_ms) = streaming_since_ms {
            note::put_value(tx, keys::streaming(conversation, seq), is_there.then_some(&at_ms))?;
        }
        let Some(root) = root else { return Ok(()) };
        note::put_value(tx, keys::reply(conversation, root, seq), is_there.then_some(&ends_ms))?;
        if let Some(ends_ms) = ends_ms {
            let key = keys::reply_end(conversation, root, ends_ms, seq);
            note::put_value(tx, key, is_there.then_some(&ends_ms))?;
        }
        if tx.head(conversation)?.is_none_or(|head| root <= head.gone_to) {
            return Ok(());
        }
        let Some(old) = tx.messages(conversation, root, root)?.pop() else { return Ok(()) };
        let replies = match (is_there, old.replies()) {
            (true, Replies { count, .. }) => Replies { count: count + 1, last: seq },
            // It has lost its content, and the count with it.
            (false, Replies { count: 0, .. }) => return Ok(()),
            (false, Replies { count, last }) => Replies { count: count - 1, last },
        };
        let mut new = old.clone();
        new.more.get_or_insert_default().extras.replies = replies;
        let place = tx.conversation_slot(conversation)?;
        tx.write(|to| to.replace(place, &old, new));
        Ok(())
    }
}

/// Follows the removal of a message's content. It changes the thread's first message, so no earlier read of that
/// one may be written afterwards.
pub(super) fn forget(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    old: &Message,
) -> Result<(), Fault> {
    Noted::of(old).map_or(Ok(()), |noted| noted.set(tx, conversation, false))
}
