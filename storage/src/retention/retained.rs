//! Which of a conversation's messages are still visible.
//!
//! Messages are removed oldest first, so one sequence number covers most cases. A conversation's retention gives all its
//! messages the same maximum lifetime, so a binary search finds the first one left.

use crate::Fault;
use crate::conversations::ConversationRecord;
use crate::messages::Message;
use crate::model::ConversationId;
use crate::store::lookup::Lookup;

/// Reads messages with their conversation's retention applied, for handlers and queries.
pub(crate) trait Retained: Lookup {
    /// The messages in `from..=to` with their effective expiry times, except those purged concurrently.
    fn retained_messages(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        from: u64,
        to: u64,
    ) -> Result<Vec<Message>, Fault> {
        let lifetimes = record.lifetimes();
        let messages = self.remaining_messages(id, from, to)?;
        Ok(messages.into_iter().map(|message| lifetimes.with_effective_expiry(message)).collect())
    }

    /// The messages in `from..=to`, except those removed since the caller read the conversation.
    fn remaining_messages(
        &self,
        id: &ConversationId,
        from: u64,
        to: u64,
    ) -> Result<Vec<Message>, Fault> {
        match self.messages(id, from, to) {
            Err(gap) => match self.conversation(id)?.map_or(1, |record| record.head()) {
                head if head > to => Ok(Vec::new()),
                head if head > from => self.remaining_messages(id, head, to),
                _ => Err(gap),
            },
            messages => messages,
        }
    }

    /// The first sequence that may be visible, given deletions and retention. Timestamp order is unreliable while the
    /// range includes a forward clock jump.
    fn first_visible(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        now_ms: u64,
    ) -> Result<u64, Fault> {
        let first = record.gone_to() + 1;
        match record.retention.ttl_ms() {
            Some(ttl_ms) if !self.is_out_of_order(ttl_ms, now_ms) => {
                self.first_after(id, first, record.tail, now_ms.checked_sub(ttl_ms))
            }
            _ => Ok(first),
        }
    }

    /// The first message in `from..=to` that was sent after this time, or the sequence after them.
    fn first_after(
        &self,
        id: &ConversationId,
        from: u64,
        to: u64,
        cutoff_ms: Option<u64>,
    ) -> Result<u64, Fault> {
        let (mut low, mut high) = (from, to + 1);
        let Some(cutoff_ms) = cutoff_ms else { return Ok(low) };
        // Probe the oldest message first, since it usually qualifies.
        let mut middle = low;
        while low < high {
            let message = self.remaining_messages(id, middle, middle)?.pop();
            if message.is_none_or(|message| message.at_ms <= cutoff_ms) {
                low = middle + 1;
            } else {
                high = middle;
            }
            middle = low + (high - low) / 2;
        }
        Ok(low)
    }

    /// Whether a clock rollback may have left timestamps out of order among messages younger than `age_ms`.
    fn is_out_of_order(&self, age_ms: u64, now_ms: u64) -> bool {
        self.in_hot(|hot| hot.state.is_out_of_order(age_ms, now_ms))
    }
}

impl<L: Lookup> Retained for L {}
