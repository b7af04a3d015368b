//! Per-node query caches that keep a request's cost proportional to its result: a user's unread total and conversation
//! order, long runs of ended messages, and a thread's remaining replies.
//!
//! Summaries are derived, not replicated. The first query that needs one builds it, and later ones update it
//! incrementally. For a user, the queue has an item for nearly every change of a count or the order; the rest is in the
//! [`Journals`]. So a send does no work here, however many members it has.
//!
//! A conversation's [read positions](crate::receipts::readers::summary) are a summary too, but `apply` updates that one.
//!
//! Memory is bounded, and the least used summary is evicted first.

use std::collections::VecDeque;
use std::hash::Hash;
use std::sync::Arc;

use parking_lot::Mutex;
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{OptionsBuilder, Weighter};

use super::lookup::Lookup as _;
use super::query::View;
use super::thresholds::Thresholds;
use crate::Fault;
use crate::conversations::activity::ActivityOrder;
use crate::messages::ending_summaries::EndingSummaries;
use crate::model::{ConversationId, UserId};
use crate::queues::runs::Span;
use crate::receipts::readers::summary::{ReadSubscriptions, ReadSummary};
use crate::receipts::unread_total::UnreadTotal;
use crate::threads::summary::ThreadSummary;

/// References that are read at a time.
pub(crate) const READ_REFERENCES: u64 = 1_000;
/// At this many new references, a summary is rebuilt instead of updated.
const MAX_NEW_REFERENCES: u64 = 100_000;
/// Approximate memory overhead of a summary, excluding its conversations.
pub(crate) const SUMMARY_BYTES: usize = 384;

/// The newest changes of one kind.
#[derive(Debug)]
pub(crate) struct Journal<T> {
    entries: VecDeque<T>,
    /// The total ever appended.
    pub(crate) end: u64,
}

impl<T> Default for Journal<T> {
    fn default() -> Self {
        Self { entries: VecDeque::new(), end: 0 }
    }
}

impl<T> Journal<T> {
    pub(crate) fn push(&mut self, entry: T, thresholds: &Thresholds) {
        if self.entries.len() == thresholds.journal_entries {
            self.entries.pop_front();
        }
        self.entries.push_back(entry);
        self.end += 1;
    }

    /// The entries after the first `known`; `None` if some were dropped.
    pub(crate) fn after(&self, known: u64) -> Option<impl Iterator<Item = &T>> {
        let new = usize::try_from(self.end - known).ok()?;
        Some(self.entries.range(self.entries.len().checked_sub(new)?..))
    }
}

/// Journals of changes that affect summaries but add no queue item.
#[derive(Debug, Default)]
pub(crate) struct Journals {
    /// Conversations that purged messages, or in which a message's indexed end time changed.
    pub(crate) fewer_unread: Journal<ConversationId>,
    /// The members of imported conversations, and of direct ones that were created without a message.
    pub(crate) silent_joins: Journal<(UserId, ConversationId)>,
    /// Replies in threads that lost their content before they were due.
    pub(crate) removed_replies: Journal<(ConversationId, u64)>,
    pub(crate) read_positions: ReadSubscriptions,
}

/// Values with their sizes in bytes.
pub(crate) type Bounded<K, V> = Cache<K, (V, usize), BySize, ahash::RandomState>;

#[derive(Debug, Clone, Copy)]
pub(crate) struct BySize;

impl<K, V> Weighter<K, (V, usize)> for BySize {
    fn weight(&self, _: &K, (_, bytes): &(V, usize)) -> u64 {
        *bytes as u64
    }
}

/// A single-shard cache, so that one large summary can use all of it.
pub(crate) fn bounded<K: Eq + Hash, V: Clone>(bytes: usize) -> Bounded<K, V> {
    let options = OptionsBuilder::new()
        .estimated_items_capacity(bytes / (8 * SUMMARY_BYTES))
        .weight_capacity(bytes as u64)
        .shards(1)
        .build()
        .expect("all that it asks for is set");
    Cache::with_options(options, BySize, ahash::RandomState::new(), DefaultLifecycle::default())
}

/// One kind of summaries, by user or by conversation.
#[derive(Debug)]
pub(crate) struct SummaryCache<K, T>(Bounded<K, Arc<Mutex<Option<T>>>>);

impl<K: Eq + Hash + Clone, T> SummaryCache<K, T> {
    pub(crate) fn contains(&self, key: &K) -> bool {
        self.0.contains_key(key)
    }

    /// Updates a summary, which is initially `None`. `size` returns its cache weight, if it is to be kept. Concurrent
    /// queries for the key wait instead of rebuilding it.
    pub(crate) fn with<A>(
        &self,
        key: &K,
        work: impl FnOnce(Option<T>) -> Result<(T, A), Fault>,
        size: impl FnOnce(&T) -> Option<usize>,
    ) -> Result<A, Fault> {
        let (shared, before) = self.0.get(key).unwrap_or_default();
        let mut kept = shared.lock();
        let (summary, answer) = work(kept.take())?;
        let bytes = size(&summary).map(|bytes| SUMMARY_BYTES + bytes);
        *kept = Some(summary);
        match bytes {
            Some(bytes) if bytes == before => {}
            Some(bytes) => self.0.insert(key.clone(), (Arc::clone(&shared), bytes)),
            None if before > 0 => drop(self.0.remove(key)),
            None => {}
        }
        Ok(answer)
    }

    /// Like [`Self::with`], for a summary that is too costly to build per query. Other queries also wait for its first
    /// build, and one summary is kept even if it exceeds the cache's size.
    pub(crate) fn with_large<A>(
        &self,
        key: &K,
        work: impl FnOnce(Option<T>) -> Result<(T, A), Fault>,
        size: impl FnOnce(&T) -> usize,
    ) -> Result<A, Fault> {
        self.0.get_or_insert_with(key, || Ok::<_, Fault>((Arc::default(), SUMMARY_BYTES)))?;
        let max = usize::try_from(self.0.capacity() / 4 * 3).unwrap_or(usize::MAX);
        self.with(key, work, |summary| Some(size(summary).min(max)))
    }
}

/// All summaries of a store.
#[derive(Debug)]
pub(crate) struct Summaries {
    pub(crate) unread: SummaryCache<UserId, UnreadTotal>,
    pub(crate) activity: SummaryCache<UserId, Vec<ActivityOrder>>,
    pub(crate) endings: EndingSummaries,
    pub(crate) readers: SummaryCache<ConversationId, ReadSummary>,
    pub(crate) threads: SummaryCache<(ConversationId, u64), ThreadSummary>,
}

impl Summaries {
    /// One that keeps up to about `bytes`, half as much again of read positions, and a quarter of threads.
    pub(crate) fn with_capacity(bytes: usize) -> Self {
        Self {
            unread: SummaryCache(bounded(bytes / 8 * 3)),
            activity: SummaryCache(bounded(bytes / 2)),
            endings: EndingSummaries::with_capacity(bytes / 8),
            readers: SummaryCache(bounded(bytes / 2)),
            threads: SummaryCache(bounded(bytes / 4)),
        }
    }

    /// Clears all summaries.
    pub(crate) fn clear(&self) {
        self.unread.0.clear();
        self.activity.0.clear();
        self.endings.clear();
        self.readers.0.clear();
        self.threads.0.clear();
    }
}

impl View<'_> {
    /// The references in `from..=to`; `None` if the queue no longer has them all.
    pub(crate) fn kept_spans(
        &self,
        user: &UserId,
        from: u64,
        to: u64,
    ) -> Result<Option<Vec<Span>>, Fault> {
        if self.queue_bounds(user)?.head > from {
            return Ok(None);
        }
        match self.spans(user, from, to) {
            Err(_) if self.queue_bounds(user)?.head > from => Ok(None),
            spans => spans.map(Some),
        }
    }

    /// Visits the references of a queue after `known` up to `tail`, the newest first. Says whether that was all of them.
    pub(crate) fn each_new_span(
        &self,
        user: &UserId,
        (known, mut tail): (u64, u64),
        mut visit: impl FnMut(&Span),
    ) -> Result<bool, Fault> {
        if tail.saturating_sub(known) > MAX_NEW_REFERENCES {
            return Ok(false);
        }
        while tail > known {
            let from = tail.saturating_sub(READ_REFERENCES).max(known) + 1;
            let Some(spans) = self.kept_spans(user, from, tail)? else { return Ok(false) };
            spans.iter().rev().for_each(&mut visit);
            tail = from - 1;
        }
        Ok(true)
    }
}
