//! Keeps an index equal to the store, one bounded step at a time. It alone changes the segments and the files.
//!
//! New documents are published in memory. They are saved once the store has a newer checkpoint, because until then a
//! restart replays their log entries anyway.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use roost_storage::store::{AppliedState, Mark, Store};

use crate::folder::{self, Folder};
use crate::index::Published;
use crate::journal::{Backlog, Changes};
use crate::limits::{MAX_SEGMENT_DOCUMENTS, PURGE_AFTER, PURGE_DEADLINE};
use crate::manifest::{self, Entry, Manifest};
use crate::merging::{self, Merge};
use crate::reconcile::{Batch, FullScan};
use crate::segment::{self, Location, Part};
use crate::{Error, Index, Space, State};

/// Changes are saved after this long even without a checkpoint.
const MAX_SAVE_INTERVAL: Duration = Duration::from_secs(60);
/// A build that adds fewer documents than this goes on although the disk is nearly full.
const SMALL_BUILD_DOCUMENTS: u64 = 50_000;

/// How an index is maintained.
#[derive(Debug, Clone)]
pub struct Options {
    /// See [`PURGE_AFTER`].
    pub purge_after: Duration,
    /// See [`PURGE_DEADLINE`].
    pub purge_deadline: Duration,
    /// The minimum interval between saves triggered by checkpoints.
    pub save_every: Duration,
    /// The messages that one batch reads. The segments in memory are saved once they have half as many.
    pub batch_messages: u64,
    /// See [`MAX_SEGMENT_DOCUMENTS`].
    pub segment_documents: u64,
    /// How long a few changes wait for more, while nobody searches.
    pub gather_for: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            purge_after: PURGE_AFTER,
            purge_deadline: PURGE_DEADLINE,
            save_every: Duration::from_secs(2),
            batch_messages: 64_000,
            segment_documents: MAX_SEGMENT_DOCUMENTS,
            gather_for: Duration::from_secs(30),
        }
    }
}

/// Maintains an [`Index`] in a folder. After an error it must be dropped, and the folder [removed](crate::remove).
pub struct Indexer {
    index: Arc<Index>,
    store: Arc<Store>,
    folder: Folder,
    options: Options,
    parts: Vec<Part>,
    next_number: u64,
    /// The index that the store must reach before a saved index is modified, and the mark that it must then recognize.
    catch_up_target: Option<(u64, Option<Mark>)>,
    changes: Option<(Changes, Backlog)>,
    scan: Option<FullScan>,
    merge: Option<Merge>,
    /// The segments whose checksums are still to be verified.
    unverified: Vec<u64>,
    building_since: Option<Instant>,
    /// The saved manifest's `covered`, and when it was written.
    saved: (Option<u64>, Instant),
    is_dirty: bool,
}

/// The index after a state's newest entry.
fn end_of(state: &AppliedState) -> u64 {
    state.applied.map_or(0, |position| position.index + 1)
}

impl Indexer {
    /// Opens the index in `folder`, or starts an empty one if that is missing or cannot be used.
    ///
    /// # Errors
    /// The folder cannot be written.
    pub fn open(
        index: Arc<Index>,
        store: Arc<Store>,
        folder: PathBuf,
        options: Options,
    ) -> Result<Self, Error> {
        index.record(&store);
        let now = Instant::now();
        let mut indexer = Self {
            index,
            store,
            folder: Folder(folder),
            options,
            parts: Vec::new(),
            next_number: 1,
            catch_up_target: None,
            changes: None,
            scan: None,
            merge: None,
            unverified: Vec::new(),
            building_since: Some(now),
            saved: (None, now),
            is_dirty: false,
        };
        match indexer.load() {
            Ok(true) => indexer.publish(),
            Ok(false) => indexer.discard()?,
            Err(why) => {
                indexer.index.record_problem(&why);
                indexer.discard()?;
            }
        }
        Ok(indexer)
    }

    /// Loads the saved index, if there is one. Corrupt segments are left out.
    fn load(&mut self) -> Result<bool, Error> {
        let Some(manifest) = self.folder.manifest()? else { return Ok(false) };
        let Manifest { mut covered, seen, mark, segments, .. } = manifest;
        let log_end = self.index.control.lock().log_end.unwrap_or(0);
        if seen > log_end.max(end_of(&self.store.applied_state())) {
            return Err(Error::index("it is newer than this node's log"));
        }
        let now = Instant::now();
        for Entry { number, checksum, deleted } in segments {
            self.next_number = self.next_number.max(number + 1);
            match self.folder.open(number, checksum) {
                Ok(segment) => {
                    let mut part = Part { is_overdue: !deleted.is_empty(), ..Part::new(segment) };
                    let deleted = deleted.into_iter().flat_map(|(start, end)| start..end);
                    deleted.for_each(|document| part.delete(document, now));
                    self.parts.push(part);
                }
                Err(why) => {
                    self.index.record_problem(&why);
                    covered = None;
                }
            }
        }
        self.folder.remove_others(self.parts.iter().filter_map(|part| part.segment.number()))?;
        self.catch_up_target = Some((seen, mark.map(|(epoch, at)| Mark { epoch, at })));
        self.saved.0 = covered;
        if covered.is_none_or(|covered| covered < self.index.journal.first()) {
            self.compare_all(now);
        }
        Ok(true)
    }

    /// Deletes the index, and starts building it again.
    fn discard(&mut self) -> Result<(), Error> {
        (self.merge, self.changes, self.catch_up_target) = (None, None, None);
        self.parts.clear();
        self.scan = Some(FullScan::new(None));
        self.building_since = Some(Instant::now());
        self.publish();
        folder::remove(&self.folder.0)?;
        (self.saved.0, self.is_dirty) = (None, false);
        // The build reads a newer state than any of the waiting changes.
        self.index.journal.take(|| end_of(&self.store.applied_state()));
        self.index.journal.done();
        Ok(())
    }

    /// Starts comparing all messages, of which some may have left the store since `stale_since`.
    fn compare_all(&mut self, stale_since: Instant) {
        let earlier = self.scan.as_ref().and_then(|scan| scan.stale_since);
        self.scan =
            Some(FullScan::new(Some(earlier.map_or(stale_since, |it| it.min(stale_since)))));
        self.building_since.get_or_insert_with(Instant::now);
    }

    /// Does a bounded amount of work; returns whether more is ready.
    ///
    /// # Errors
    /// The store has stopped, or the index cannot be read or written.
    pub fn step(&mut self) -> Result<bool, Error> {
        let (rebuild_requested, space) = self.take_requests();
        let stale_since =
            self.stale_since().into_iter().chain(self.index.journal.stale_since()).min();
        if rebuild_requested {
            self.discard()?;
            self.index.control.lock().rebuild_requested = false;
        } else if stale_since.is_some_and(|since| since.elapsed() >= self.options.purge_deadline) {
            self.index.record_problem(&"deleted text could not be purged in time");
            self.discard()?;
        }
        if !self.has_store_caught_up()? {
            return Ok(false);
        }
        let is_caught_up = self.apply_changes()?;
        self.publish();
        if is_caught_up {
            self.index.journal.done();
        }
        self.verify_one();
        let has_built = self.build()?;
        self.merge_in_memory()?;
        self.publish();
        if self.is_save_due() {
            self.save()?;
        }
        self.start_merge(space)?;
        self.publish();
        Ok(!is_caught_up || has_built || !self.unverified.is_empty())
    }

    /// Whether a step is due, this long after the last one, although nobody searches and few changes wait.
    pub(crate) fn is_due(&self, elapsed: Duration) -> bool {
        let stale_since =
            self.stale_since().into_iter().chain(self.index.journal.stale_since()).min();
        let purge_before = self.index.control.lock().purge_before;
        elapsed >= self.options.gather_for
            || self.catch_up_target.is_some()
            || self.scan.is_some()
            || self.merge.is_some()
            || self.is_save_due()
            || stale_since.is_some_and(|since| {
                since.elapsed() >= self.options.purge_after || Some(since) <= purge_before
            })
    }

    /// Whether a rebuild is wanted, and the disk space.
    fn take_requests(&mut self) -> (bool, Space) {
        let mut control = self.index.control.lock();
        if std::mem::take(&mut control.verify_requested) {
            self.unverified = self.parts.iter().filter_map(|part| part.segment.number()).collect();
        }
        (control.rebuild_requested, control.space)
    }

    /// A store that replays its log is older than a saved index, and may turn out to have another history.
    fn has_store_caught_up(&mut self) -> Result<bool, Error> {
        let Some((seen, mark)) = self.catch_up_target else { return Ok(true) };
        if end_of(&self.store.applied_state()) < seen {
            return Ok(false);
        }
        self.catch_up_target = None;
        if mark.is_some_and(|mark| !self.store.lineage().has_issued(mark)) {
            self.index.record_problem(&"it is of another cluster, or from before a restore");
            self.discard()?;
        }
        Ok(true)
    }

    /// Indexes a batch of changes; returns whether all taken changes are done.
    fn apply_changes(&mut self) -> Result<bool, Error> {
        let applied = || end_of(&self.store.applied_state());
        let taken = self.changes.take().or_else(|| self.index.journal.take(applied));
        let Some((mut changes, backlog)) = taken else { return Ok(true) };
        if changes.all_changed {
            self.compare_all(backlog.stale_since.unwrap_or_else(Instant::now));
            return Ok(true);
        }
        let budget = self.options.batch_messages;
        let mut batch = Batch::new(&self.store, &mut self.parts, backlog.stale_since, budget);
        batch.apply_changes(&mut changes)?;
        self.is_dirty |= batch.finish()?;
        self.changes = (!changes.ranges.is_empty()).then_some((changes, backlog));
        Ok(self.changes.is_none())
    }

    /// Compares a batch of all messages, if that is under way; returns whether it did.
    fn build(&mut self) -> Result<bool, Error> {
        let is_paused = self.is_paused();
        let Some(scan) = self.scan.as_mut().filter(|_| !is_paused) else { return Ok(false) };
        // Removals that still wait in the journal may be found here first.
        let stale_since =
            scan.stale_since.into_iter().chain(self.index.journal.stale_since()).min();
        let mut batch =
            Batch::new(&self.store, &mut self.parts, stale_since, self.options.batch_messages);
        let has_ended = scan.advance(&mut batch, &|| self.index.control.lock().stop_requested)?;
        self.is_dirty |= batch.finish()?;
        if has_ended {
            tracing::info!(added = scan.added, "the search index is complete");
            self.scan = None;
            self.save()?;
            self.index.control.lock().problem = None;
        }
        Ok(true)
    }

    fn is_paused(&self) -> bool {
        let grows =
            |scan: &FullScan| scan.stale_since.is_none() || scan.added >= SMALL_BUILD_DOCUMENTS;
        self.scan.as_ref().is_some_and(grows)
            && self.index.control.lock().space == Space::NearlyFull
    }

    /// Verifies one segment's files. A corrupt or missing one is dropped, and its messages are indexed again.
    fn verify_one(&mut self) {
        // Mapped files stay readable after they are deleted.
        let mut numbers = self.parts.iter().filter_map(|part| part.segment.number());
        let missing = numbers.find(|number| !self.folder.has(*number));
        let Some(requested) = missing.or_else(|| self.unverified.pop()) else { return };
        let index = self.parts.iter().position(|part| part.segment.number() == Some(requested));
        if let Some(index) = index
            && let Location::Disk { number, checksum, .. } = self.parts[index].segment.location
            && let Err(why) = self.folder.verify(number, checksum)
        {
            self.index.record_problem(&why);
            let stale_since = self.stale_since().unwrap_or_else(Instant::now);
            self.cancel_merge();
            self.parts.remove(index);
            self.compare_all(stale_since);
            self.is_dirty = true;
        }
    }

    fn cancel_merge(&mut self) {
        let Some(merge) = self.merge.take() else { return };
        for part in self.parts.iter_mut().filter(|part| merge.has(part) && part.deletions > 0) {
            part.stale_since = part.stale_since.into_iter().chain(merge.stale_since()).min();
        }
    }

    /// The parts on disk or in memory, with their indices.
    fn parts_on(&self, disk: bool) -> impl Iterator<Item = (usize, &Part)> {
        self.parts
            .iter()
            .enumerate()
            .filter(move |(_, part)| part.segment.number().is_some() == disk)
    }

    /// Removes the parts at these indices, and returns the non-empty ones.
    fn take_parts(&mut self, mut indexes: Vec<usize>) -> Vec<Part> {
        indexes.sort_unstable();
        let taken = indexes.into_iter().rev().map(|index| self.parts.remove(index));
        taken.filter(|part| part.live() > 0).collect()
    }

    fn merge_in_memory(&mut self) -> Result<(), Error> {
        while let Some(indexes) =
            merging::select_similar(self.parts_on(false), self.options.segment_documents)
        {
            let sources = self.take_parts(indexes);
            if !sources.is_empty() {
                self.parts.push(Part::new(segment::merge_in_memory(&sources)?));
            }
        }
        Ok(())
    }

    fn is_save_due(&self) -> bool {
        let (covered, saved_at) = self.saved;
        let in_memory: u64 = self.parts_on(false).map(|(_, part)| part.weight()).sum();
        let is_behind =
            self.scan.is_none() && covered < Some(end_of(&self.store.checkpoint_state()));
        in_memory > self.options.batch_messages / 2
            || is_behind && saved_at.elapsed() >= self.options.save_every
            || self.is_dirty && saved_at.elapsed() >= MAX_SAVE_INTERVAL
    }

    /// Writes the segments in memory as one, and the manifest. Segments that were replaced leave the disk.
    fn save(&mut self) -> Result<(), Error> {
        let mut sources = self.take_parts(self.parts_on(false).map(|(index, _)| index).collect());
        if sources.len() > 1 || sources.iter().any(|part| part.deletions > 0) {
            sources = vec![Part::new(segment::merge_in_memory(&sources)?)];
        }
        if let Some(Location::Memory(files)) = sources.first().map(|part| &part.segment.location) {
            self.parts.push(Part::new(self.folder.write(self.next_number, files)?));
            self.next_number += 1;
        }
        let entry = |part: &Part| match part.segment.location {
            Location::Disk { number, checksum, .. } => {
                Some(Entry { number, checksum, deleted: part.deleted.runs() })
            }
            Location::Memory(_) => None,
        };
        let lineage = self.store.lineage();
        let manifest = Manifest {
            format: manifest::format(),
            covered: self.scan.is_none().then(|| self.index.journal.covered().0),
            seen: lineage.applied.map_or(0, |position| position.index + 1),
            mark: lineage.mark().map(|mark| (mark.epoch, mark.at)),
            segments: self.parts.iter().filter_map(entry).collect(),
        };
        self.folder.save(&manifest, self.merge.as_ref().map(|merge| merge.number))?;
        (self.saved, self.is_dirty) = ((manifest.covered, Instant::now()), false);
        Ok(())
    }

    fn start_merge(&mut self, space: Space) -> Result<(), Error> {
        let requested = self.index.control.lock().purge_before.map(|before| before.elapsed());
        let purge_after = self.options.purge_after.min(requested.unwrap_or(Duration::MAX));
        while self.merge.is_none() {
            let purged = merging::select_for_purge(self.parts_on(true), purge_after, space);
            let indexes = purged.map(|it| vec![it]).or_else(|| {
                merging::select_similar(self.parts_on(true), self.options.segment_documents)
            });
            let Some(indexes) = indexes else { break };
            if indexes.iter().all(|index| self.parts[*index].live() == 0) {
                self.take_parts(indexes);
                self.save()?;
                continue;
            }
            // A merge would give corrupt data a valid checksum.
            for index in &indexes {
                if let Location::Disk { number, checksum, .. } = self.parts[*index].segment.location
                {
                    self.folder.verify(number, checksum)?;
                }
            }
            let (shared, number) = ((&self.index, &self.folder), self.next_number);
            self.merge = Some(Merge::start(shared, number, &mut self.parts, &indexes)?);
            self.next_number += 1;
        }
        Ok(())
    }

    /// Applies the running merge's result, if it has finished or `waits` is set; returns whether it did.
    ///
    /// # Errors
    /// The merge failed, or its result cannot be saved.
    pub fn finish_merge(&mut self, waits: bool) -> Result<bool, Error> {
        let Some(merge) = &self.merge else { return Ok(false) };
        if !merge.finish(&mut self.parts, waits)? {
            return Ok(false);
        }
        self.merge = None;
        self.save()?;
        self.publish();
        Ok(true)
    }

    /// Indexes the last changes and saves the index, so that the next start need not compare it with the store.
    ///
    /// # Errors
    /// Those of [`Indexer::step`].
    pub fn close(mut self) -> Result<(), Error> {
        self.merge = None;
        if !self.has_store_caught_up()? {
            return Ok(());
        }
        // One pass for changes already taken, and one for newer ones. A longer backlog must not delay shutdown.
        for _ in 0..2 {
            if self.apply_changes()? {
                self.publish();
                self.index.journal.done();
            }
        }
        self.save()
    }

    /// The time of the oldest deletion whose text may still be in the files, excluding pending changes.
    fn stale_since(&self) -> Option<Instant> {
        let parts = self.parts_on(true).filter_map(|(_, part)| part.stale_since);
        let scan = self.scan.as_ref().and_then(|scan| scan.stale_since);
        parts.chain(scan).chain(self.merge.as_ref().and_then(Merge::stale_since)).min()
    }

    /// Publishes the current segments to searches.
    fn publish(&mut self) {
        let (state, percent) = match &self.scan {
            Some(scan) => {
                let state = if self.is_paused() { State::Paused } else { State::Building };
                (state, scan.percent(self.store.counts().messages))
            }
            None if self.catch_up_target.is_some() => (State::Building, 99),
            None => (State::Ready, 100),
        };
        self.building_since = self.building_since.filter(|_| state != State::Ready);
        self.index.publish(Published {
            parts: self.parts.clone(),
            state,
            percent,
            building_since: self.building_since,
            stale_since: self.stale_since(),
        });
    }
}
