//! Cached summaries of a conversation's blocks of [endings](crate::messages::endings) (message end times).
//!
//! The cache mirrors the cold tier: each checkpoint updates it. The hot tier overrides both.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::endings::BlockSummary;
use crate::model::ConversationId;
use crate::store::hot::Generation;
use crate::store::lookup::Lookup as _;
use crate::store::summaries::{Bounded, SUMMARY_BYTES, bounded};
use crate::store::{View, lookup, records, recount};
use crate::{Fault, store};

/// By the first sequence of each block.
type Blocks = BTreeMap<u64, BlockSummary>;

#[derive(Debug)]
pub(crate) struct EndingSummaries {
    cache: Bounded<ConversationId, Arc<Blocks>>,
    /// Counts the checkpoints, and is held while `cache` changes.
    checkpoints: Mutex<u64>,
}

impl EndingSummaries {
    pub(crate) fn with_capacity(bytes: usize) -> Self {
        Self { cache: bounded(bytes), checkpoints: Mutex::new(0) }
    }

    pub(crate) fn clear(&self) {
        self.cache.clear();
    }

    fn keep(&self, id: &ConversationId, blocks: Arc<Blocks>) {
        let bytes = SUMMARY_BYTES + blocks.len() * 2 * size_of::<BlockSummary>();
        self.cache.insert(id.clone(), (blocks, bytes));
    }

    /// Merges a checkpointed generation into the cache, before it leaves the hot tier.
    pub(crate) fn checkpointed(&self, generation: &Generation) {
        let mut checkpoints = self.checkpoints.lock();
        *checkpoints += 1;
        for (id, changed) in &generation.endings {
            if let Some((_, (blocks, _))) = self.cache.remove(id) {
                let mut blocks = Arc::unwrap_or_clone(blocks);
                blocks.extend(changed.iter().map(|(first, block)| (*first, block.summary())));
                blocks.retain(|_, summary| summary.entry_count > 0);
                self.keep(id, Arc::new(blocks));
            }
        }
    }
}

impl View<'_> {
    /// The summary of each block of endings that a conversation has, by its first sequence.
    pub(super) fn block_summaries(&self, id: &ConversationId) -> Result<Blocks, Fault> {
        self.count_read(1);
        let mut newer = BTreeMap::new();
        self.in_hot(|hot| {
            for blocks in hot.generations().rev().filter_map(|tier| tier.endings.get(id)) {
                newer.extend(blocks.iter().map(|(first, block)| (*first, Arc::clone(block))));
            }
        });
        let mut all = Arc::unwrap_or_clone(self.stored_summaries(id)?);
        all.extend(newer.into_iter().map(|(first, block)| (first, block.summary())));
        Ok(all)
    }

    fn stored_summaries(&self, id: &ConversationId) -> Result<Arc<Blocks>, Fault> {
        let summaries = &self.summaries.endings;
        let began = {
            let checkpoints = summaries.checkpoints.lock();
            if let Some((blocks, _)) = summaries.cache.get(id) {
                return Ok(blocks);
            }
            *checkpoints
        };
        let mut blocks = Blocks::new();
        let range = (store::keys::endings(id, 0), store::keys::endings(id, u64::MAX));
        recount::each_pair(self.cold(), range, &mut |key, value| {
            let ends = records::record("ends of messages", value)?;
            blocks.insert(lookup::number(key)?, BlockSummary::of(&ends));
            Ok(())
        })?;
        self.count_read(blocks.len());
        let (blocks, checkpoints) = (Arc::new(blocks), summaries.checkpoints.lock());
        if *checkpoints == began {
            summaries.keep(id, Arc::clone(&blocks));
        }
        Ok(blocks)
    }
}
