//! A fast path that reads a queue's newest messages in place. It serves most pushes in direct chats and small groups.

use arrayvec::ArrayVec;

use super::query::QueueBounds;
use super::spans::HotContent;
use crate::messages::Message;
use crate::model::{ConversationId, UserId};
use crate::store::hot::{Generation, UserEntry};
use crate::store::lookup::Lookup as _;
use crate::store::{Mark, View};

const MAX_MESSAGES: usize = 16;
/// For more readers, it is cheaper to encode a message once and copy its bytes.
const MAX_READERS: usize = 16;

/// An unedited message without optional fields, which is therefore identical for all readers.
#[derive(Debug, Clone, Copy)]
pub struct PlainMessage<'a> {
    /// Its sequence in the queue.
    pub seq: u64,
    pub conversation: &'a ConversationId,
    pub message: &'a Message,
    /// Unlike the message's own field, this includes the conversation's retention.
    pub expires_at_ms: Option<u64>,
}

impl View<'_> {
    /// Passes all items above `after` to `read`, if they are a few plain messages in memory. Otherwise the result is `None`, and
    /// [`Self::queue_page`] has them. `read` must be quick and must not use the store, since `apply` waits for it.
    pub fn newest_messages<T>(
        &self,
        user: &UserId,
        after: u64,
        now_ms: impl FnOnce() -> u64,
        read: impl FnOnce(&[PlainMessage<'_>], QueueBounds, Option<Mark>) -> Option<T>,
    ) -> Option<T> {
        let (result, first_expiry_ms) = self.in_hot(|hot| {
            let queue = hot.active.users.get(user)?;
            let mut messages = ArrayVec::new();
            collect(&hot.active, queue, after, &mut messages)?;
            self.count_read(1 + messages.len());
            let bounds = QueueBounds { head: queue.record.head, tail: queue.record.tail };
            let first_expiry_ms = messages.iter().filter_map(|it| it.expires_at_ms).min();
            Some((read(&messages, bounds, hot.state.mark())?, first_expiry_ms))
        })?;
        first_expiry_ms.is_none_or(|expiry_ms| now_ms() < expiry_ms).then_some(result)
    }
}

fn collect<'a>(
    active: &'a Generation,
    queue: &UserEntry,
    after: u64,
    messages: &mut ArrayVec<PlainMessage<'a>, MAX_MESSAGES>,
) -> Option<()> {
    let max = queue.record.tail.checked_sub(after)?;
    if !(1..=MAX_MESSAGES as u64).contains(&max)
        || after + 1 < queue.record.head
        || !queue.subscriptions.is_empty()
    {
        return None;
    }
    let older = queue.spans.iter().rposition(|span| span.last() <= after).map_or(0, |at| at + 1);
    for span in queue.spans[older..].iter().chain(&queue.newest) {
        let HotContent::Messages { conversation, first_seq, count } = span.content else {
            return None;
        };
        let (conversation, entry) = active.conversations.get_index(conversation as usize)?;
        if entry.members.as_ref()?.len() > MAX_READERS {
            return None;
        }
        for offset in (after + 1).saturating_sub(span.first)..count {
            let seq = first_seq + offset;
            let message =
                entry.messages.get(usize::try_from(seq.checked_sub(entry.first)?).ok()?)?;
            let is_plain = message.more.is_none() && message.changed.is_none();
            if !is_plain || message.seq != seq || seq <= entry.record.gone_to() {
                return None;
            }
            let expires_at_ms = entry.record.lifetimes().end_of(message).map(|(at_ms, _)| at_ms);
            let seq = span.first + offset;
            messages.try_push(PlainMessage { seq, conversation, message, expires_at_ms }).ok()?;
        }
    }
    (messages.len() as u64 == max).then_some(())
}
