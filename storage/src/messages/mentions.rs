//! Tracks the messages that mention each member.

use super::keys;
use super::limits::MAX_MENTIONS_KEPT;
use crate::Fault;
use crate::conversations::ConversationRecord;
use crate::model::{ConversationId, UserId};
use crate::retention::retained::Retained as _;
use crate::store::View;
use crate::store::metadata::Metadata;

/// Which messages mention a member, in ascending order.
pub(super) fn mentions(store: &impl Metadata, key: &[u8]) -> Result<Vec<u64>, Fault> {
    store.decoded_or_default("a member's mentions", key)
}

impl View<'_> {
    /// How many unread messages mention a member, of the newest ones.
    pub(crate) fn mentions_after(
        &self,
        user: &UserId,
        id: &ConversationId,
        record: &ConversationRecord,
        read: u64,
        now_ms: u64,
    ) -> Result<u64, Fault> {
        let mut unread = mentions(self, &keys::mentions(user, id))?;
        unread.retain(|seq| *seq > read.max(record.gone_to()));
        debug_assert!(unread.len() <= MAX_MENTIONS_KEPT);
        let mut shown = 0;
        for seq in unread {
            let message = self.retained_messages(id, record, seq, seq)?.pop();
            shown += u64::from(
                message.is_some_and(|message| message.counts() && message.is_shown(now_ms)),
            );
        }
        Ok(shown)
    }
}
