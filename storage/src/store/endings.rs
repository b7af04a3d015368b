//! Which messages of a conversation do not count: taken back, or with a lifetime of their own.
//!
//! What a member has not read is what lies between two positions, less what nobody is shown any more. Where a
//! conversation's own retention ends all messages after the same time, the first one that is left tells. Those that
//! end by themselves stand here, each with the time of its end, in blocks by their sequences: so a list of conversations
//! reads neither messages nor anything that was written for each member.
//!
//! Noted since the second [rules](super::rules). A message of before gets its entry when its content goes; one
//! that was taken back before counts until it is read.

use std::collections::BTreeMap;

use super::keys;
use super::lasting::Lasting as _;
use super::lookup::{self, Lookup};
use super::query::View;
use super::tx::Tx;
use crate::Fault;
use crate::Gather as _;
use crate::limits::{ENDINGS_BLOCK, LAST_MESSAGE_LOOKBACK, MAX_PAGE};
use crate::model::{ConversationId, ConversationRecord, Message};

/// The ends of messages by their sequences, in milliseconds since the Unix epoch; 0 for one that was taken back, and
/// [`NEVER_COUNTED`].
pub(super) type Endings = BTreeMap<u64, u64>;

/// Stands for a message that is shown, and never counted.
pub(super) const NEVER_COUNTED: u64 = 1;

/// Blocks read at once.
const SCAN_BLOCKS: usize = 64;

/// The first sequence of the block that a message belongs to.
pub(super) fn block_of(seq: u64) -> u64 {
    seq - seq % ENDINGS_BLOCK
}

impl Tx<'_> {
    /// Makes the block of endings to which a message belongs part of the active generation.
    pub(super) fn load_endings(&mut self, id: &ConversationId, seq: u64) -> Result<(), Fault> {
        let block = block_of(seq);
        if self.hot.active.endings(id, block).is_some() {
            return Ok(());
        }
        let known = self.hot.find(|tier| tier.endings(id, block).cloned());
        let known = match known {
            Some(known) => known,
            None => lookup::stored(self.cold, "ends of messages", &keys::endings(id, block))?
                .unwrap_or_default(),
        };
        self.write(|to| to.active.insert_endings(id, block, known));
        Ok(())
    }
}

impl View<'_> {
    /// How many messages above `read` a member is still shown.
    pub(super) fn unread(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        read: u64,
        now_ms: u64,
    ) -> Result<u64, Fault> {
        if read >= record.tail {
            return Ok(0);
        }
        let from = self.first_shown(id, record, now_ms)?.max(read + 1);
        let ttl_ms = record.retention.ttl_ms();
        if ttl_ms.is_some_and(|ttl_ms| self.is_out_of_order(ttl_ms, now_ms)) {
            return self.count_shown(id, record, from, now_ms);
        }
        let ended = self.endings(id, from, record.tail)?;
        let ended = ended.values().filter(|ends_ms| **ends_ms <= now_ms).count();
        Ok((record.tail + 1).saturating_sub(from).saturating_sub(ended as u64))
    }

    /// Counts the shown messages from `from` on one by one.
    fn count_shown(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        mut from: u64,
        now_ms: u64,
    ) -> Result<u64, Fault> {
        let mut shown = 0;
        while from <= record.tail {
            let last = record.tail.min(from + MAX_PAGE as u64 - 1);
            let messages = self.seen(id, record, from, last)?;
            shown += messages
                .iter()
                .filter(|message| message.counts() && message.is_shown(now_ms))
                .count() as u64;
            from = last + 1;
        }
        Ok(shown)
    }

    /// The newest message that is still shown.
    pub(super) fn last_shown(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        now_ms: u64,
    ) -> Result<Option<Message>, Fault> {
        let (mut next, mut missed, mut lowest) = (record.tail, 0, record.gone_to() + 1);
        let mut block = (u64::MAX, Endings::new());
        while next >= lowest && missed <= LAST_MESSAGE_LOOKBACK {
            if missed > 0 && block.0 != block_of(next) {
                block = (block_of(next), self.endings(id, block_of(next), next)?);
            }
            let ends_ms = block.1.get(&next).filter(|ends_ms| **ends_ms != NEVER_COUNTED);
            let has_ended = ends_ms.is_some_and(|ends_ms| *ends_ms <= now_ms);
            if !has_ended {
                let message = self.seen(id, record, next, next)?.pop();
                if let Some(message) = message.filter(|message| message.is_shown(now_ms)) {
                    return Ok(Some(message));
                }
                if missed == 0 {
                    lowest = self.first_shown(id, record, now_ms)?;
                }
                missed += 1;
            }
            next -= 1;
        }
        Ok(None)
    }

    /// The noted endings of messages in `from..=to`.
    fn endings(&self, id: &ConversationId, from: u64, to: u64) -> Result<Endings, Fault> {
        let mut blocks: BTreeMap<u64, Endings> = self.in_hot(|hot| {
            let oldest_first = hot.generations().rev();
            let known = oldest_first.filter_map(|tier| tier.endings.get(id));
            let blocks = known.flat_map(|blocks| blocks.range(block_of(from)..=to));
            blocks.map(|(block, endings)| (*block, endings.clone())).gather()
        });
        let mut start = keys::endings(id, block_of(from));
        let end = keys::endings(id, to.saturating_add(1));
        loop {
            let pairs = self.cold.scan(&start, &end, SCAN_BLOCKS)?;
            let full = pairs.len() == SCAN_BLOCKS;
            for (key, bytes) in pairs {
                let block = lookup::number(&key)?;
                let stored = super::records::record("ends of messages", &bytes)?;
                blocks.entry(block).or_insert(stored);
                start = keys::after(key);
            }
            if !full {
                break;
            }
        }
        Ok(blocks.into_values().flatten().filter(|(seq, _)| (from..=to).contains(seq)).gather())
    }
}
