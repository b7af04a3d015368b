//! Queries, which run concurrently with `apply` and checkpoints.
//!
//! A query locks the hot tier briefly, and reads the cold tier without that lock. This is sound because an item keeps
//! its sequence until its record says that it is gone: a later read returns the same data, except for messages edited,
//! recalled or released meanwhile. Every record is at least as new as the query's start.
//!
//! Only a snapshot install replaces everything at once. It waits for running queries and blocks new ones, which [`View`]
//! guarantees. That may take many seconds, so callers that cannot wait use
//! [`Store::try_view`](crate::store::Store::try_view).

pub(crate) mod lists;
mod requests;
mod weight;

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, RwLock, RwLockReadGuard};

use super::hot::Hot;
use super::lookup::Lookup;
use super::recent::Recent;
use super::summaries::Summaries;
use crate::Fault;
use crate::cold::Cold;
use crate::command::Command;
use crate::limits::{STEP_COMMANDS, STEP_RECORDS};
use crate::messages::Message;
use crate::messages::segments::SegmentCache;
use crate::model::ConversationId;

/// A read handle that excludes snapshot installs. Reads are monotonic: a later one may see newer data, never older.
pub struct View<'a> {
    pub(super) _gate: RwLockReadGuard<'a, ()>,
    pub(crate) hot: &'a RwLock<Hot>,
    pub(crate) recent: &'a Recent,
    pub(crate) cold: &'a Cold,
    pub(crate) segments: &'a Mutex<SegmentCache>,
    pub(crate) summaries: &'a Summaries,
    pub(crate) read: ReadCount<'a>,
}

/// The records that a view has read. They are added to the store's count when it ends.
pub(crate) struct ReadCount<'a> {
    own: Cell<u64>,
    all: &'a AtomicU64,
}

impl<'a> ReadCount<'a> {
    pub(crate) fn of(all: &'a AtomicU64) -> Self {
        Self { own: Cell::new(0), all }
    }
}

impl Drop for ReadCount<'_> {
    fn drop(&mut self) {
        self.all.fetch_add(self.own.get(), Ordering::Relaxed);
    }
}

impl View<'_> {
    /// Whether a background scan step, the view's only user, has exhausted its budget.
    pub(crate) fn is_step_over(&self, found: &[Command]) -> bool {
        found.len() >= STEP_COMMANDS || self.read.own.get() >= STEP_RECORDS
    }

    /// The time of the newest applied command, in milliseconds since the Unix epoch.
    pub fn now_ms(&self) -> u64 {
        self.in_hot(|hot| hot.state.now_ms)
    }
}

impl Lookup for View<'_> {
    fn in_hot<T>(&self, read: impl FnOnce(&Hot) -> T) -> T {
        read(&self.hot.read())
    }

    fn recent(&self) -> &Recent {
        self.recent
    }

    fn cold(&self) -> &Cold {
        self.cold
    }

    fn count_read(&self, records: usize) {
        self.read.own.update(|read| read + records as u64);
    }

    fn segment(&self, id: &ConversationId, seq: u64) -> Result<Arc<Vec<Message>>, Fault> {
        self.cached_segment(id, seq)
    }
}
