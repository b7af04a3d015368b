//! A [cache](crate::store::summaries) of a thread's unexpired replies, so that reads need not skip many expired ones.

use std::collections::BTreeSet;

use super::keys;
use crate::Fault;
use crate::limits::MAX_PAGE;
use crate::model::ConversationId;
use crate::store::lookup::Lookup as _;
use crate::store::{View, records};

/// How far a reader's time may be behind another's without a rebuild, in milliseconds.
const LAG_MS: u64 = 5_000;
/// Approximate memory per reply in one of the trees.
const ENTRY_BYTES: usize = 24;

#[derive(Debug, Default)]
pub(crate) struct ThreadSummary {
    /// The conversation's tail and the journal's end, before the replies were read.
    tail: u64,
    journal: u64,
    /// The replies that have not expired at `at_ms`.
    unexpired: BTreeSet<u64>,
    at_ms: u64,
    /// The ends after `earliest_ms`, each with its reply. Those in `removed` no longer count.
    ends: BTreeSet<(u64, u64)>,
    earliest_ms: u64,
    removed: BTreeSet<u64>,
}

impl ThreadSummary {
    fn move_to(&mut self, now_ms: u64) {
        let between = (self.at_ms.min(now_ms), u64::MAX)..(self.at_ms.max(now_ms), u64::MAX);
        for (ends_ms, seq) in self.ends.range(between) {
            if *ends_ms <= now_ms {
                self.unexpired.remove(seq);
            } else if !self.removed.contains(seq) {
                self.unexpired.insert(*seq);
            }
        }
        (self.at_ms, self.earliest_ms) =
            (now_ms, self.earliest_ms.max(now_ms.saturating_sub(LAG_MS)));
        self.ends = self.ends.split_off(&(self.earliest_ms, u64::MAX));
    }

    fn bytes(&self) -> usize {
        (self.unexpired.len() + self.ends.len() + self.removed.len()) * ENTRY_BYTES
    }
}

impl View<'_> {
    /// How many stored replies of a thread have expired; `None` if its summary is to be used.
    pub(super) fn few_expired(
        &self,
        (id, root): (&ConversationId, u64),
        now_ms: u64,
    ) -> Result<Option<u64>, Fault> {
        if self.summaries.threads.contains(&(id.clone(), root)) {
            return Ok(None);
        }
        let (many, mut expired) = (self.thresholds().scan_step, 0);
        for (_, value) in self.metadata_after(keys::reply_ends(id, root), &[], many)? {
            expired += usize::from(records::record::<u64>("the end of a reply", &value)? <= now_ms);
        }
        Ok((expired < many).then_some(expired as u64))
    }

    /// Calls a closure with the sequences of the replies whose own lifetime has not ended.
    pub(super) fn with_unexpired<T>(
        &self,
        (id, root): (&ConversationId, u64),
        now_ms: u64,
        read: impl FnOnce(&BTreeSet<u64>) -> T,
    ) -> Result<T, Fault> {
        let work = |known: Option<ThreadSummary>| {
            let mut summary = self.without_removed(id, known.filter(|it| it.earliest_ms <= now_ms));
            summary.move_to(now_ms);
            let tail = self.conversation(id)?.map_or(0, |record| record.tail);
            while summary.tail < tail {
                let new =
                    self.stored_replies((id, root), &(summary.tail + 1..tail + 1), true, MAX_PAGE)?;
                summary.tail = new.get(MAX_PAGE - 1).map_or(tail, |(seq, _)| *seq);
                for (seq, ends_ms) in new {
                    summary.unexpired.extend(ends_ms.is_none_or(|ms| now_ms < ms).then_some(seq));
                    summary
                        .ends
                        .extend(ends_ms.filter(|ms| *ms > summary.earliest_ms).map(|ms| (ms, seq)));
                }
            }
            let answer = read(&summary.unexpired);
            Ok((summary, answer))
        };
        self.summaries.threads.with_large(&(id.clone(), root), work, ThreadSummary::bytes)
    }

    /// A summary without the replies that were removed since; an empty one if the journal no longer tells which.
    fn without_removed(&self, id: &ConversationId, known: Option<ThreadSummary>) -> ThreadSummary {
        self.in_hot(|hot| {
            let journal = &hot.journals.removed_replies;
            let known = known.filter(|it| it.removed.len() <= it.unexpired.len() + MAX_PAGE);
            let updated = known.and_then(|mut summary| {
                for (_, seq) in journal.after(summary.journal)?.filter(|(of, _)| of == id) {
                    summary.unexpired.remove(seq);
                    summary.removed.insert(*seq);
                }
                Some(summary)
            });
            ThreadSummary { journal: journal.end, ..updated.unwrap_or_default() }
        })
    }
}
