//! The index of messages that were recalled or have their own lifetime.
//!
//! An unread count is the distance between two positions, minus hidden messages. For conversation-wide retention, the
//! first remaining message is enough. Messages that end individually are listed here with their end times, in blocks by
//! sequence, so a conversation list reads neither messages nor per-member data. [`ended`](crate::messages::ended) reads
//! them.
//!
//! Recorded since version 2. An older message gets its entry when its content is removed; one recalled earlier counts
//! until it is read.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use super::limits::ENDINGS_BLOCK;
use crate::model::ConversationId;
use crate::store::hot::{Generation, TREE_RECORD_BYTES};
use crate::store::lookup;
use crate::store::lookup::Lookup;
use crate::store::tx::Tx;
use crate::{Fault, store};

/// End times by sequence, in milliseconds since the Unix epoch; 0 for a recalled message. See also [`never_counted`].
pub(crate) type Endings = BTreeMap<u64, u64>;

/// Marks a message that is visible but never counted.
const NEVER_COUNTED: u64 = 1;
/// Added to the end of a message that is never counted; since version 8.
const UNCOUNTED: u64 = 1 << 63;
/// Memory used by one message's end time.
const ENDING_BYTES: usize = 32;

/// The entry of a message that is never counted as unread, and that may have an end.
pub(crate) fn never_counted(ends_ms: Option<u64>) -> u64 {
    ends_ms.map_or(NEVER_COUNTED, |ends_ms| ends_ms | UNCOUNTED)
}

/// The time from which the message with this index entry is hidden.
pub(super) fn hidden_from_ms(entry: u64) -> u64 {
    if entry == NEVER_COUNTED { u64::MAX } else { entry & !UNCOUNTED }
}

/// The time from which the message with this index entry no longer counts as unread.
pub(super) fn uncounted_from_ms(entry: u64) -> u64 {
    if entry == NEVER_COUNTED || entry & UNCOUNTED != 0 { 0 } else { entry }
}

/// The first sequence of the block that a message belongs to.
pub(crate) fn block_of(seq: u64) -> u64 {
    seq - seq % ENDINGS_BLOCK
}

/// A block's summary, which suffices for most reads. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BlockSummary {
    /// The number of entries in the block.
    pub(crate) entry_count: u64,
    /// The time from which all their messages are hidden.
    pub(super) hidden_ms: u64,
    /// The entries that count as unread until some time, and the first and the last of these times.
    pub(super) timed: u64,
    pub(super) first_ms: u64,
    pub(super) last_ms: u64,
}

impl BlockSummary {
    pub(crate) fn of(ends: &Endings) -> Self {
        let timed = || ends.values().map(|entry| uncounted_from_ms(*entry)).filter(|ms| *ms > 0);
        Self {
            entry_count: ends.len() as u64,
            hidden_ms: ends.values().map(|entry| hidden_from_ms(*entry)).max().unwrap_or(0),
            timed: timed().count() as u64,
            first_ms: timed().min().unwrap_or(u64::MAX),
            last_ms: timed().max().unwrap_or(0),
        }
    }
}

/// A block of endings in memory.
#[derive(Debug, Clone, Default)]
pub(crate) struct EndingBlock {
    ends: Endings,
    /// Computed lazily, so that sends do not pay for it.
    summary: OnceLock<BlockSummary>,
}

impl EndingBlock {
    pub(crate) fn ends(&self) -> &Endings {
        &self.ends
    }

    pub(crate) fn summary(&self) -> BlockSummary {
        *self.summary.get_or_init(|| BlockSummary::of(&self.ends))
    }
}

/// The block that begins at this sequence; empty if there is none.
pub(crate) fn block(
    store: &impl Lookup,
    id: &ConversationId,
    first: u64,
) -> Result<Arc<EndingBlock>, Fault> {
    store.count_read(1);
    if let Some(known) = store.in_hot(|hot| hot.find(|tier| tier.endings(id, first).cloned())) {
        return Ok(known);
    }
    let ends = lookup::stored(store.cold(), "ends of messages", &store::keys::endings(id, first))?;
    Ok(Arc::new(EndingBlock { ends: ends.unwrap_or_default(), summary: OnceLock::new() }))
}

impl Tx<'_> {
    /// Loads a message's block of end times into the active generation.
    pub(crate) fn load_endings(&mut self, id: &ConversationId, seq: u64) -> Result<(), Fault> {
        let first = block_of(seq);
        if self.hot.active.endings(id, first).is_none() {
            let known = block(self, id, first)?;
            self.write(|to| {
                to.active.bytes += TREE_RECORD_BYTES + known.ends.len() * ENDING_BYTES;
                to.active.endings.entry(id.clone()).or_default().insert(first, known);
            });
        }
        Ok(())
    }
}

impl Generation {
    fn endings(&self, id: &ConversationId, block: u64) -> Option<&Arc<EndingBlock>> {
        self.endings.get(id)?.get(&block)
    }

    /// The block of a message, to be changed.
    fn endings_mut(&mut self, id: &ConversationId, seq: u64) -> Option<&mut Endings> {
        let block = Arc::make_mut(self.endings.get_mut(id)?.get_mut(&block_of(seq))?);
        block.summary.take();
        Some(&mut block.ends)
    }

    /// Sets a message's end in a loaded block. Returns the previous value.
    pub(crate) fn set_ending(
        &mut self,
        id: &ConversationId,
        seq: u64,
        ends_ms: u64,
    ) -> Option<u64> {
        self.bytes += ENDING_BYTES;
        let block = self.endings_mut(id, seq);
        block.expect("endings are loaded before they change").insert(seq, ends_ms)
    }

    /// Removes a message's end from a loaded block, and returns it.
    pub(crate) fn forget_ending(&mut self, id: &ConversationId, seq: u64) -> Option<u64> {
        self.endings_mut(id, seq)?.remove(&seq)
    }
}
