//! Runs the store's garbage collection scans step by step, like a leader.

use std::collections::{BTreeMap, VecDeque};

use roost_storage::command::{Command, Retired};
use roost_storage::files::FileSearch;
use roost_storage::replay::TraceSearch;
use roost_storage::retention::{ExpirySearch, ReleaseSearch, TrimSearch};
use roost_storage::store::Store;
use roost_storage::streams::StreamSearch;

/// A background job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Job {
    Release,
    Expiry,
    Trimming,
    /// Finds where data from before an upgrade names users.
    Indexing,
    Erasure,
    QueueEviction,
    MessageEviction,
    /// Converts large conversations, clears deleted ones, and removes old events.
    Streams,
    /// Deletes unreferenced files.
    Files,
    /// Indexes the names from before an upgrade.
    Names,
    /// Deletes expired reports.
    Reports,
    /// Removes the records that deletions and lifted legal holds have left for later.
    Garbage,
}

impl Job {
    pub(super) const ALL: [Self; 12] = [
        Self::Release,
        Self::Expiry,
        Self::Trimming,
        Self::Indexing,
        Self::Erasure,
        Self::QueueEviction,
        Self::MessageEviction,
        Self::Streams,
        Self::Files,
        Self::Names,
        Self::Reports,
        Self::Garbage,
    ];
}

/// A scan in progress.
enum Scan {
    Messages(ReleaseSearch),
    Expired(ExpirySearch),
    Queues(TrimSearch),
    Traces(TraceSearch),
    Deleted,
    Streams(StreamSearch),
    Files(FileSearch),
    Names,
    Reports,
    Garbage,
}

pub(super) struct Jobs {
    release_step: usize,
    searches: BTreeMap<Job, Scan>,
    /// Commands found but not yet applied.
    found: BTreeMap<Job, VecDeque<Command>>,
}

impl Jobs {
    pub(super) fn new(release_step: usize) -> Self {
        Self { release_step, searches: BTreeMap::new(), found: BTreeMap::new() }
    }

    /// Advances a job's scan by one step, starting a new scan if needed. No job runs below the floor.
    pub(super) fn search(&mut self, job: Job, store: &Store) {
        if store.is_below_floor() {
            return;
        }
        let now_ms = store.times().settled_ms;
        let search = self.searches.entry(job).or_insert_with(|| match job {
            Job::Release => Scan::Messages(ReleaseSearch::in_steps_of(self.release_step)),
            Job::Expiry => Scan::Expired(ExpirySearch::default()),
            Job::Trimming => Scan::Queues(TrimSearch::default()),
            Job::Indexing => Scan::Traces(TraceSearch::default()),
            Job::Streams => Scan::Streams(StreamSearch::default()),
            Job::Files => Scan::Files(FileSearch::default()),
            Job::Names => Scan::Names,
            Job::Reports => Scan::Reports,
            Job::Garbage => Scan::Garbage,
            Job::Erasure => Scan::Deleted,
            Job::QueueEviction => Scan::Queues(TrimSearch::for_eviction()),
            Job::MessageEviction => Scan::Messages(ReleaseSearch::for_eviction()),
        });
        let step = store.view(|view| {
            Ok(match search {
                Scan::Messages(search) => (view.needless(search, now_ms)?, search.has_ended()),
                Scan::Expired(search) => match view.expiry_migration_steps()? {
                    steps if steps.is_empty() => {
                        (view.expired(search, now_ms)?, search.has_ended())
                    }
                    steps => (steps, false),
                },
                Scan::Queues(search) => (view.overfull(search, now_ms)?, search.has_ended()),
                Scan::Files(search) => (view.unheld_files(search, now_ms)?, search.has_ended()),
                Scan::Traces(search) => (view.unindexed(search)?, search.has_ended()),
                Scan::Streams(search) => match view.stream_steps() {
                    steps if steps.is_empty() => (view.stream_upkeep(search)?, search.has_ended()),
                    steps => (steps, false),
                },
                Scan::Names => match view.has_unindexed_names()? {
                    true => (vec![Command::Retired(Retired::IndexNames)], false),
                    false => (Vec::new(), true),
                },
                Scan::Reports => match view.expired_reports(now_ms)? {
                    Some(command) => (vec![command], false),
                    None => (Vec::new(), true),
                },
                Scan::Garbage => match view.garbage_step()?.or(view.preserved_sweep()?) {
                    Some(command) => (vec![command], false),
                    None => (Vec::new(), true),
                },
                Scan::Deleted => {
                    let steps = view.erasures()?;
                    let has_ended = steps.is_empty();
                    (steps, has_ended)
                }
            })
        });
        let (commands, has_ended) = step.unwrap();
        self.found.entry(job).or_default().extend(commands);
        if has_ended {
            self.searches.remove(&job);
        }
    }

    pub(super) fn is_searching(&self, job: Job) -> bool {
        self.searches.contains_key(&job)
    }

    pub(super) fn has_found(&self, job: Job) -> bool {
        self.found.get(&job).is_some_and(|found| !found.is_empty())
    }

    /// Takes up to `count` of a job's commands.
    pub(super) fn found(&mut self, job: Job, count: usize) -> Vec<Command> {
        let found = self.found.entry(job).or_default();
        found.drain(..count.min(found.len())).collect()
    }
}
