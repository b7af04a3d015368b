//! Removing deleted data from the engine's files: to return disk space, or to [erase](crate::retention::erasure) it.

use std::sync::atomic::Ordering;

use super::{Store, keys, lookup, lost, records};
use crate::activity::Activity;
use crate::conversations::ConversationRecord;
use crate::engine::{Change, Compacted, Goal};
use crate::limits::{RECLAIM_MIN_BYTES, RECLAIM_SHARE};
use crate::model::ConversationId;
use crate::retention::RELEASE_STEP;
use crate::{Fault, codec};

/// Approximate bytes rewritten per step of [`Store::trim_segments`].
const TRIM_STEP_BYTES: usize = 2 * 1024 * 1024;

impl Store {
    /// Whether checkpoints have deleted enough for [`Store::reclaim`] to be worth its writes.
    pub fn is_reclaim_due(&self) -> bool {
        self.is_worth_reclaiming(self.released.load(Ordering::Relaxed), RECLAIM_SHARE)
    }

    pub(super) fn is_worth_reclaiming(&self, bytes: u64, share: u64) -> bool {
        bytes >= RECLAIM_MIN_BYTES && bytes >= self.cold.disk_bytes().unwrap_or(u64::MAX) / share
    }

    /// Reclaims the disk space of data that checkpoints have deleted. It may block for long, but applies and queries
    /// continue.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier, which also stops the store.
    pub fn reclaim(&self) -> Result<(), Fault> {
        self.reclaim_for(Goal::Space)
    }

    /// [`Store::reclaim`] for any goal. If a snapshot, a full disk or a shutdown interrupts it, the bytes still count as
    /// unreclaimed.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier, which also stops the store.
    pub fn reclaim_for(&self, goal: Goal) -> Result<(), Fault> {
        let bytes = self.released.swap(0, Ordering::Relaxed);
        self.reclaiming.fetch_add(bytes, Ordering::Relaxed);
        let mut step = self.compact(&[], goal);
        while let Ok(Compacted::UpTo(next)) = &step
            && self.health.check_serving().is_ok()
        {
            step = self.compact(next, goal);
        }
        if !matches!(step, Ok(Compacted::Done | Compacted::Unsupported)) {
            self.add_unreclaimed(bytes);
        }
        self.reclaiming.fetch_sub(bytes, Ordering::Relaxed);
        step.map(drop)
    }

    /// One step of [`Engine::compact`](crate::engine::Engine::compact). An engine that cannot compact is
    /// rebuilt instead, in one step, unless the goal is routine; applies and queries then wait.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier, which also stops the store.
    pub fn compact(&self, from: &[u8], goal: Goal) -> Result<Compacted, Fault> {
        match goal {
            Goal::Space | Goal::Erasure if self.cold.needs_copy() => self.rebuild(),
            Goal::Erasure => self.guard(|| {
                self.cold.erase(from, &|key, values| lost::is_lost(&self.cold, key, values))
            }),
            _ => self.guard(|| self.cold.compact(from, goal)),
        }
    }

    /// Removes obsolete files that no reader references, and surfaces any compaction error.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier, which also stops the store.
    pub fn tidy(&self) -> Result<(), Fault> {
        self.guard(|| self.cold.tidy())
    }

    /// The steps of the engine's compaction thread.
    pub fn compaction(&self) -> Activity {
        self.cold.compaction()
    }

    /// About how many bytes of deleted content are still on the disk.
    pub fn released_bytes(&self) -> u64 {
        let hot = self.hot.read();
        let generations = std::iter::once(&hot.active).chain(hot.frozen.as_deref());
        let to_write: usize = generations.map(|generation| generation.obsolete_bytes).sum();
        to_write as u64
            + self.released.load(Ordering::Relaxed)
            + self.reclaiming.load(Ordering::Relaxed)
    }

    /// Adds to [`Store::released_bytes`] what an earlier process left.
    pub fn add_unreclaimed(&self, bytes: u64) {
        self.released.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Removes purged messages from the oldest segments of the conversations after `after`, which changes neither query
    /// results nor the digest. Returns the resume position; `None` at the end.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier, which also stops the store.
    pub fn trim_segments(
        &self,
        after: Option<&ConversationId>,
    ) -> Result<Option<ConversationId>, Fault> {
        let _no_checkpoint = self.maintenance.lock();
        let Some(meta) = self.cold.meta() else { return Ok(None) };
        self.guard_tier_change(|| {
            let (start, end) = keys::table(keys::Table::Conversation);
            let start = after.map_or(start, |id| keys::after(keys::conversation(id)));
            let (mut changes, mut bytes, mut last) = (Vec::new(), 0, None);
            for (key, value) in self.cold.scan(&start, &end, RELEASE_STEP)? {
                let id = &*last.insert(keys::Parts::of(&key)?.last_id::<ConversationId>()?);
                let head = records::record::<ConversationRecord>("a conversation", &value)?.head();
                if head > 1
                    && let (first, stored) = lookup::stored_run(&self.cold, id, head)?
                    && first < head
                {
                    let rest = codec::encode(&&stored[(head - first) as usize..]);
                    bytes += rest.len();
                    changes.push(Change::Delete(keys::messages(id, first)));
                    changes.push(Change::Put(keys::messages(id, head), rest));
                }
                if bytes >= TRIM_STEP_BYTES {
                    break;
                }
            }
            if !changes.is_empty() {
                changes.sort_unstable_by(|a, b| a.key().cmp(b.key()));
                let write = || {
                    self.cold.checkpoint(&meta, |sink| {
                        changes.iter().try_for_each(|it| sink(it.as_ref()))
                    })
                };
                // Otherwise a reader could miss a message that moves to another key.
                if self.cold.is_atomic() { write() } else { self.exclusively(write) }?;
            }
            Ok(last)
        })
    }
}
