//! Unread and unacknowledged messages, for push notifications.

use crate::Fault;
use crate::model::{ConversationId, DeviceId, UserId};
use crate::queues::item::SpanContent;
use crate::store::View;
use crate::store::lookup::Lookup as _;

/// How many references after a device's cursor are scanned for a message.
const MAX_SCANNED: u64 = 1_000;

impl View<'_> {
    /// A member's read position; `None` for a non-member.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn read_up_to(&self, user: &UserId, id: &ConversationId) -> Result<Option<u64>, Fault> {
        Ok(self.membership(user, id)?.map(|membership| membership.read))
    }

    /// How many messages of a conversation a user has not read; none unless it is a member.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn unread_in(&self, user: &UserId, id: &ConversationId, now_ms: u64) -> Result<u64, Fault> {
        match self.read_up_to(user, id)?.zip(self.conversation(id)?) {
            Some((read, record)) => Ok(self.unread(id, &record, (user, read), now_ms)?.count),
            None => Ok(0),
        }
    }

    /// Whether a device has yet to acknowledge a message in the user's queue. Assumed true for a device that is far
    /// behind.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn awaits(
        &self,
        user: &UserId,
        device: &DeviceId,
        id: &ConversationId,
        seq: u64,
    ) -> Result<bool, Fault> {
        self.awaits_any(user, device, &|content| match content {
            SpanContent::Messages { conversation, first_seq, count } => {
                conversation == id && (*first_seq..first_seq + count).contains(&seq)
            }
            _ => false,
        })
    }

    /// Like [`Self::awaits`], for a change of the message.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn awaits_change(
        &self,
        user: &UserId,
        device: &DeviceId,
        id: &ConversationId,
        seq: u64,
    ) -> Result<bool, Fault> {
        let change = SpanContent::Revision { conversation: id.clone(), seq };
        self.awaits_any(user, device, &|content| *content == change)
    }

    fn awaits_any(
        &self,
        user: &UserId,
        device: &DeviceId,
        is_match: &dyn Fn(&SpanContent) -> bool,
    ) -> Result<bool, Fault> {
        let Some(record) = self.device(user, device)? else { return Ok(false) };
        let bounds = self.queue_bounds(user)?;
        let from = record.cursor.max(bounds.head - 1) + 1;
        if from > bounds.tail || bounds.tail - from >= MAX_SCANNED {
            return Ok(from <= bounds.tail);
        }
        let spans = match self.spans(user, from, bounds.tail) {
            // The items may have been trimmed concurrently.
            Err(_) if self.queue_bounds(user)?.head > from => {
                return self.awaits_any(user, device, is_match);
            }
            spans => spans?,
        };
        Ok(spans.iter().any(|span| is_match(&span.content)))
    }
}
