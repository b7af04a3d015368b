//! Threads: reply validation, counts and paging. Also maintains the index entries of replies and streaming messages,
//! which are removed with the message's content.

pub(crate) mod summary;

use std::ops::Range;

use crate::command::Rejection;
use crate::limits::MAX_PAGE;
use crate::members::rights::Rights as _;
use crate::messages::ended::Direction;
use crate::messages::revise::visible_message;
use crate::messages::{
    Extras, HistoryPage, HistoryRange, Message, Progress, REPLY_LOOKBACK, Replies,
};
use crate::model::{ConversationId, UserId};
use crate::queues::query::page;
use crate::retention::retained::Retained as _;
use crate::retention::{EXPIRED_KEPT_MS, Retention};
use crate::store::lookup::Lookup;
use crate::store::tx::{Head, Refusal, Tx};
use crate::store::{View, metadata, records};
use crate::{Fault, messages, signals, store, version};

/// Replies that are read at a time.
const REPLY_BATCH: usize = 64;

/// The data of one message's index records.
#[derive(Debug, Clone, Copy)]
pub(crate) struct IndexEntries {
    seq: u64,
    root: Option<u64>,
    ends_ms: Option<u64>,
    streaming_since_ms: Option<u64>,
}

impl IndexEntries {
    /// `None` for a message that is neither a reply in a thread nor streaming.
    pub(crate) fn of(message: &Message) -> Option<Self> {
        let (seq, root, ends_ms) = (message.seq, message.thread(), message.expires_at_ms);
        let streaming_since_ms =
            (message.progress() == Progress::Streaming).then(|| message.streaming_since_ms());
        let is_recorded = root.is_some() || streaming_since_ms.is_some();
        is_recorded.then_some(Self { seq, root, ends_ms, streaming_since_ms })
    }

    /// Writes the records of a message that was sent, or removes them, and counts it in its thread's first message.
    pub(crate) fn set(
        self,
        tx: &mut Tx<'_>,
        conversation: &ConversationId,
        exists: bool,
    ) -> Result<(), Fault> {
        let Self { seq, root, ends_ms, streaming_since_ms } = self;
        if let Some(at_ms) = streaming_since_ms {
            metadata::put_value(
                tx,
                signals::keys::streaming(conversation, seq),
                exists.then_some(&at_ms),
            )?;
        }
        let Some(root) = root else { return Ok(()) };
        metadata::put_value(tx, keys::reply(conversation, root, seq), exists.then_some(&ends_ms))?;
        if let Some(ends_ms) = ends_ms {
            let key = keys::reply_end(conversation, root, ends_ms, seq);
            metadata::put_value(tx, key, exists.then_some(&ends_ms))?;
        }
        // No summary still counts a reply that is erased because it has expired.
        let settled_ms = tx.ledger.state.settled_ms();
        if !exists && ends_ms.is_none_or(|ms| settled_ms < ms.saturating_add(EXPIRED_KEPT_MS)) {
            tx.write(|to| {
                to.journals.removed_replies.push((conversation.clone(), seq), to.thresholds);
            });
        }
        if tx.head(conversation)?.is_none_or(|head| root <= head.gone_to) {
            return Ok(());
        }
        let Some(old) = tx.messages(conversation, root, root)?.pop() else { return Ok(()) };
        let replies = match (exists, old.replies()) {
            // A root with replies but no count has had its content removed.
            (true, Replies { last: 0, .. })
                if old.expires_at_ms.is_some()
                    && !tx.before(version::THREAD_REPLIES)
                    && !newest_replies(tx, (conversation, root), 0..seq)?.is_empty() =>
            {
                return Ok(());
            }
            (true, Replies { count, .. }) => Replies { count: count + 1, last: seq },
            // The root's content was removed, and its count with it.
            (false, Replies { count: 0, .. }) => return Ok(()),
            (false, Replies { count, last }) => Replies { count: count - 1, last },
        };
        let mut new = old.clone();
        new.more.get_or_insert_default().extras.replies = replies;
        let slot = tx.conversation_slot(conversation)?;
        tx.write(|to| to.replace(slot, &old, new));
        Ok(())
    }
}

/// Rejects fields that only the store may set.
pub(crate) fn check_requested(extras: &Extras) -> Result<(), Rejection> {
    if extras.replies == Replies::default()
        && extras.alerts.is_empty()
        && extras.origin.is_none()
        && matches!(extras.progress, Progress::Whole | Progress::Streaming)
    {
        return Ok(());
    }
    Err(Rejection::BadRequest("a new message has no replies, and has not ended".to_owned()))
}

pub(crate) fn no_root() -> Rejection {
    Rejection::NotFound("the message that starts this thread".to_owned())
}

/// The newest few of a thread's stored replies among these messages, the newest first.
pub(crate) fn newest_replies(
    state: &impl Lookup,
    (id, root): (&ConversationId, u64),
    seqs: Range<u64>,
) -> Result<Vec<u64>, Fault> {
    let key = |seq| keys::reply(id, root, seq);
    let replies = state.metadata_before(&key(seqs.start), key(seqs.end), REPLY_LOOKBACK)?;
    replies.iter().map(|(key, _)| store::keys::last_number(key)).collect()
}

/// Checks that the root is not itself a reply, and that the sender can see the root or one of its replies.
pub(crate) fn check_root(
    tx: &Tx<'_>,
    sender: &UserId,
    (conversation, head): (&ConversationId, &Head),
    root: u64,
) -> Result<(), Refusal> {
    let hidden_to = tx.hidden_to(conversation, head.terms, sender)?.max(head.recreated_after);
    let visible =
        |seq| visible_message(tx, conversation, head, seq).map(|it| it.filter(|_| seq > hidden_to));
    // Messages released after delivery still exist on the devices.
    let is_on_devices = (head.recreated_after + 1..=head.gone_to).contains(&root)
        && matches!(head.retention, Retention::UntilDelivered { .. });
    match visible(root)? {
        Some(message) if message.thread().is_none() => return Ok(()),
        Some(_) => {
            return Err(
                Rejection::BadRequest("`thread` names a reply in a thread".to_owned()).into()
            );
        }
        None if is_on_devices && root > hidden_to => return Ok(()),
        None if tx.before(version::THREAD_REPLIES) => return Err(no_root().into()),
        None => {}
    }
    let replies =
        newest_replies(tx, (conversation, root), hidden_to.max(head.gone_to) + 1..head.tail + 1)?;
    // A visible reply may be among the older ones, or only on the sender's devices.
    if replies.len() == REPLY_LOOKBACK || is_on_devices && hidden_to < head.gone_to {
        return Ok(());
    }
    for seq in replies {
        if visible(seq)?.is_some() {
            return Ok(());
        }
    }
    Err(no_root().into())
}

/// Updates the indexes when a message's content is removed. This modifies the thread's root, so the caller must not
/// write back an earlier copy of the root.
pub(crate) fn forget(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    old: &Message,
) -> Result<(), Fault> {
    if old.has_stopped_streaming() {
        metadata::put(tx, messages::keys::stopped(conversation, old.seq), None)?;
    }
    messages::regeneration::forget(tx, conversation, old)?;
    messages::conflicts::forget(tx, conversation, old)?;
    IndexEntries::of(old).map_or(Ok(()), |index_entries| index_entries.set(tx, conversation, false))
}

impl View<'_> {
    /// [`View::history`] of the replies in the thread that starts at `root`, whatever has become of that message.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn thread(
        &self,
        (id, root): (&ConversationId, u64),
        reader: Option<&UserId>,
        range: HistoryRange,
        limit: usize,
        now_ms: u64,
    ) -> Result<HistoryPage, Fault> {
        let Some(record) = self.conversation(id)? else {
            return Ok(HistoryPage { messages: Vec::new(), more: false });
        };
        let first = self.first_readable(id, &record, reader, now_ms)?;
        let (mut seqs, direction) = range.within(first..record.tail + 1);
        let is_forward = direction == Direction::Newer;
        // Read one extra to detect whether more follow.
        let max = usize::try_from(page(limit)).unwrap_or(MAX_PAGE) + 1;
        let mut messages = Vec::new();
        let has_summary = self.few_expired((id, root), now_ms)?.is_none();
        while !seqs.is_empty() && messages.len() < max {
            let count = (max - messages.len()).max(REPLY_BATCH);
            let replies = if has_summary {
                self.with_unexpired((id, root), now_ms, |unexpired| {
                    let replies = unexpired.range(seqs.clone()).map(|seq| (*seq, None));
                    if is_forward {
                        replies.take(count).collect()
                    } else {
                        replies.rev().take(count).collect()
                    }
                })?
            } else {
                self.stored_replies((id, root), &seqs, is_forward, count)?
            };
            let is_last = replies.len() < count;
            for (seq, ends_ms) in replies {
                if messages.len() < max && ends_ms.is_none_or(|ms| now_ms < ms) {
                    let reply = self.retained_messages(id, &record, seq, seq)?.pop();
                    messages.extend(reply.filter(|reply| reply.is_shown(now_ms)));
                }
                seqs = if is_forward { seq + 1..seqs.end } else { seqs.start..seq };
            }
            if is_last {
                break;
            }
        }
        Ok(HistoryPage::of(messages, max, direction))
    }

    /// The next replies among these messages, each with the end of its own lifetime.
    fn stored_replies(
        &self,
        (id, root): (&ConversationId, u64),
        seqs: &Range<u64>,
        is_forward: bool,
        count: usize,
    ) -> Result<Vec<(u64, Option<u64>)>, Fault> {
        let key = |seq| keys::reply(id, root, seq);
        let entries = match is_forward {
            true => self.metadata_after(keys::replies_to(id, root), &key(seqs.start - 1), count)?,
            false => self.metadata_before(&key(seqs.start), key(seqs.end), count)?,
        };
        let end = key(seqs.end);
        let entries = entries.iter().take_while(|(key, _)| *key < end);
        entries
            .map(|(key, value)| {
                Ok((store::keys::last_number(key)?, records::record("a reply", value)?))
            })
            .collect()
    }

    /// Subtracts from a message's reply count the replies that have expired but are not purged yet.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn count_replies(
        &self,
        id: &ConversationId,
        message: &mut Message,
        now_ms: u64,
    ) -> Result<(), Fault> {
        let Some(more) = message.more.as_mut().filter(|it| it.extras.replies.count > 0) else {
            return Ok(());
        };
        let (Replies { count, last }, thread) = (more.extras.replies, (id, message.seq));
        more.extras.replies.count = match self.few_expired(thread, now_ms)? {
            Some(expired) => count.saturating_sub(expired),
            None => self.with_unexpired(thread, now_ms, |unexpired| {
                (unexpired.len() - unexpired.range(last + 1..).count()) as u64
            })?,
        };
        Ok(())
    }
}

pub(crate) mod keys {

    use crate::catalogue::Kind;
    use crate::model::ConversationId;
    use crate::store::keys::{all_of, key_for, with_number};

    /// Records that a message is a reply in a thread.
    pub(crate) fn reply(id: &ConversationId, root: u64, seq: u64) -> Vec<u8> {
        with_number(replies_to(id, root), seq)
    }

    /// The prefix of the `reply` keys for a thread.
    pub(super) fn replies_to(id: &ConversationId, root: u64) -> Vec<u8> {
        with_number(key_for(Kind::ThreadReply, id.as_str(), ""), root)
    }

    /// The prefix of the `reply` keys for all threads.
    pub(crate) fn all_replies() -> Vec<u8> {
        all_of(Kind::ThreadReply)
    }

    /// Records that a reply has a lifetime of its own, which ends at this time.
    pub(crate) fn reply_end(id: &ConversationId, root: u64, ends_ms: u64, seq: u64) -> Vec<u8> {
        with_number(with_number(reply_ends(id, root), ends_ms), seq)
    }

    /// The prefix of the `reply_end` keys for a thread.
    pub(super) fn reply_ends(id: &ConversationId, root: u64) -> Vec<u8> {
        with_number(key_for(Kind::ThreadReplyEnd, id.as_str(), ""), root)
    }
}
