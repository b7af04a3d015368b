//! The merge policy and background merges.
//!
//! Merging limits the number of segments, and is the only way that deleted text is removed from the files.
//!
//! A *part* is a segment together with its set of deleted documents.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use roost_storage::background;

use crate::folder::Folder;
use crate::segment::{Part, Segment};
use crate::{Error, Index, Space};

/// This many segments of similar weight are merged into one.
const FAN_IN: usize = 8;
/// All segments below this weight count as similar.
const BASE_TIER_WEIGHT: u64 = 4_096;

/// Selects parts of similar weight to merge, by index, once there are enough of them.
pub(crate) fn select_similar<'a>(
    parts: impl Iterator<Item = (usize, &'a Part)>,
    max_weight: u64,
) -> Option<Vec<usize>> {
    let mut tiers: BTreeMap<Option<u32>, Vec<(u64, usize)>> = BTreeMap::new();
    for (index, part) in parts.filter(|(_, part)| part.weight() <= max_weight / 2) {
        let tier = (part.weight() / BASE_TIER_WEIGHT).checked_ilog(FAN_IN as u64);
        tiers.entry(tier).or_default().push((part.weight(), index));
    }
    tiers.into_values().find_map(|mut tier| {
        tier.sort_unstable();
        let mut total = 0;
        let fits = |(weight, _): &&(u64, usize)| {
            total += weight;
            total <= max_weight
        };
        let chosen: Vec<usize> = tier.iter().take_while(fits).map(|(_, index)| *index).collect();
        (chosen.len() >= FAN_IN || chosen.len() < tier.len()).then_some(chosen)
    })
}

/// The part that should be rewritten first to be rid of its deleted documents, if any is due.
pub(crate) fn select_for_purge<'a>(
    parts: impl Iterator<Item = (usize, &'a Part)>,
    purge_after: Duration,
    space: Space,
) -> Option<usize> {
    // Many deletions also slow searches down, and waste space.
    let divisor = if space == Space::Ample { 3 } else { 20 };
    let is_due = |part: &Part| {
        part.is_overdue
            || part.stale_since.is_some_and(|since| since.elapsed() >= purge_after)
            || part.deletions > (part.segment.documents / divisor).max(BASE_TIER_WEIGHT as u32)
    };
    let due = parts.filter(|(_, part)| is_due(part));
    due.min_by_key(|(_, part)| part.stale_since).map(|(index, _)| index)
}

/// A merge on a thread of its own. Dropping it cancels the merge, and waits for the thread.
pub(crate) struct Merge {
    /// The new segment's number.
    pub(crate) number: u64,
    /// The source parts, with their deletions as of the start of the merge.
    sources: Vec<Part>,
    result: mpsc::Receiver<Result<Segment, Error>>,
    cancelled: Arc<AtomicBool>,
    _thread: background::Worker,
}

impl Merge {
    /// Starts merging the parts at these indexes. From now on, their `stale_since` is that of later deletions.
    pub(crate) fn start(
        (index, folder): (&Arc<Index>, &Folder),
        number: u64,
        parts: &mut [Part],
        indexes: &[usize],
    ) -> Result<Self, Error> {
        let sources: Vec<Part> = indexes.iter().map(|position| parts[*position].clone()).collect();
        let (cancelled, (done, result)) = (Arc::<AtomicBool>::default(), mpsc::channel());
        let work = {
            let (index, folder) = (Arc::clone(index), folder.clone());
            let (sources, cancelled) = (sources.clone(), Arc::clone(&cancelled));
            move || {
                // The receiver is gone if the merge was cancelled.
                let _ = done.send(Error::catch(|| {
                    let _step = index.merging.begin();
                    folder.merge(number, &sources, cancelled)
                }));
                index.journal.hurry();
            }
        };
        let thread = background::Worker::start("roost-merge", work)?;
        indexes.iter().for_each(|position| parts[*position].stale_since = None);
        Ok(Self { number, sources, result, cancelled, _thread: thread })
    }

    /// The time of the oldest deletion that this merge purges.
    pub(crate) fn stale_since(&self) -> Option<Instant> {
        self.sources.iter().filter_map(|source| source.stale_since).min()
    }

    /// Whether a part is among those that it merges.
    pub(crate) fn has(&self, part: &Part) -> bool {
        self.source_of(part).is_some()
    }

    fn source_of(&self, part: &Part) -> Option<&Part> {
        self.sources.iter().find(|source| Arc::ptr_eq(&source.segment, &part.segment))
    }

    /// Once finished, replaces the sources with the new segment, carrying over deletions made during the merge.
    pub(crate) fn finish(&self, parts: &mut Vec<Part>, waits: bool) -> Result<bool, Error> {
        let result = if waits { self.result.recv().ok() } else { self.result.try_recv().ok() };
        let Some(result) = result else { return Ok(false) };
        let mut merged = Part::new(result?);
        for part in parts.iter() {
            let Some((source, since)) = self.source_of(part).zip(part.stale_since) else {
                continue;
            };
            let mut deleted: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
            for document in part.deleted.iter().filter(|it| !source.deleted.contains(*it)) {
                let conversation = part.segment.conversation_number(document);
                deleted.entry(conversation).or_default().insert(part.segment.seq(document));
            }
            for (conversation, seqs) in deleted {
                let id = part.segment.conversation(conversation)?;
                for document in merged.segment.documents_of(&id, 0..merged.segment.documents)? {
                    if seqs.contains(&merged.segment.seq(document)) {
                        merged.delete(document, since);
                    }
                }
            }
        }
        parts.retain(|part| !self.has(part));
        parts.push(merged);
        Ok(true)
    }
}

impl Drop for Merge {
    fn drop(&mut self) {
        self.cancelled.store(true, Ordering::Relaxed);
    }
}
