//! Queries: concurrent with `apply` and with checkpoints.
//!
//! A query looks at the hot tier in short steps and reads the cold tier in between without holding
//! it. That is sound because what has a sequence stays there, or its record says that it is gone: a part read a moment
//! later is the same part, but for messages that were edited, taken back or let go of meanwhile. What a query sees of records is each at least as new as when the query began.
//!
//! Only a snapshot install replaces everything at once; it waits for the queries under way, and
//! holds back new ones ([`View`] is the proof of that). That may take many seconds: who must not
//! wait so long asks by [`Store::try_view`](super::Store::try_view).

pub(super) mod direct;
pub(super) mod directory;
pub(super) mod ended;
pub(super) mod extras;
pub(super) mod history;
pub(super) mod lists;
pub(super) mod messages;
pub(super) mod notes;
pub(super) mod queue;
pub(super) mod reach;
mod reports;
pub(super) mod requests;
mod search;
pub(super) mod threads;
pub(super) mod unseen;
pub(super) mod weight;
pub(super) mod writings;

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, RwLock, RwLockReadGuard};

use self::messages::SegmentCache;
use self::notes::Noted;
use super::hot::Hot;
use super::lookup::Lookup;
use super::recent::Recent;
use super::summaries::Summaries;
use crate::Fault;
use crate::cold::Cold;
use crate::command::Command;
use crate::limits::{MAX_MEMBERS_TOLD_OF_CHANGES, STEP_COMMANDS, STEP_RECORDS};
use crate::model::{ConversationId, ConversationRecord, Member, Members, Message, Role, UserId};

/// The state as one caller sees it: no snapshot install replaces it meanwhile. What is asked may be
/// newer than what was asked before, never older.
pub struct View<'a> {
    pub(super) _gate: RwLockReadGuard<'a, ()>,
    pub(super) hot: &'a RwLock<Hot>,
    pub(super) recent: &'a Recent,
    pub(super) cold: &'a Cold,
    pub(super) segments: &'a Mutex<SegmentCache>,
    pub(super) summaries: &'a Summaries,
    pub(super) read: ReadCount<'a>,
}

/// The records that a view has read. They are added to the store's count when it ends.
pub(super) struct ReadCount<'a> {
    own: Cell<u64>,
    all: &'a AtomicU64,
}

impl<'a> ReadCount<'a> {
    pub(super) fn of(all: &'a AtomicU64) -> Self {
        Self { own: Cell::new(0), all }
    }
}

impl Drop for ReadCount<'_> {
    fn drop(&mut self) {
        self.all.fetch_add(self.own.get(), Ordering::Relaxed);
    }
}

impl View<'_> {
    /// Whether a step of a background search, which has this view to itself, has done enough.
    pub(super) fn is_step_over(&self, found: &[Command]) -> bool {
        found.len() >= STEP_COMMANDS || self.read.own.get() >= STEP_RECORDS
    }

    /// The time of the newest applied command, in milliseconds since the Unix epoch.
    pub fn now_ms(&self) -> u64 {
        self.in_hot(|hot| hot.state.now_ms)
    }

    /// A conversation; `None` if there is none or it was deleted.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn conversation(&self, id: &ConversationId) -> Result<Option<ConversationRecord>, Fault> {
        Ok(Lookup::conversation(self, id)?.filter(|record| !record.is_deleted()))
    }

    /// All of a conversation's members, however many they are; empty if there is none.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn members(&self, id: &ConversationId) -> Result<Arc<Members>, Fault> {
        Noted::members(self, id)
    }

    /// Those who are told what passes by, such as that one of them types: nobody where they are too many.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn company(&self, id: &ConversationId) -> Result<Arc<Members>, Fault> {
        if self.member_count(id)? > MAX_MEMBERS_TOLD_OF_CHANGES {
            return Ok(Arc::default());
        }
        self.members(id)
    }

    /// At most so many of a conversation's members above `after`, in the order of their ids.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn members_after(
        &self,
        id: &ConversationId,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<(UserId, Member)>, Fault> {
        Noted::members_after(self, id, after, limit)
    }

    /// How many members a conversation has.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn member_count(&self, id: &ConversationId) -> Result<usize, Fault> {
        Ok(self.crowd(id)?.len())
    }

    /// A user's rights in a conversation; `None` for who is no member.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn role_of(&self, user: &UserId, id: &ConversationId) -> Result<Option<Role>, Fault> {
        Ok(self.membership(user, id)?.map(|membership| membership.role))
    }
}

impl Lookup for View<'_> {
    fn in_hot<T>(&self, look: impl FnOnce(&Hot) -> T) -> T {
        look(&self.hot.read())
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
        self.kept_segment(id, seq)
    }
}
