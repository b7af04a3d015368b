//! A conversation's [`ReadIndex`] as a [summary](crate::store::summaries): a query builds it, and `apply` keeps it current.
//!
//! Other summaries catch up when they are asked. Here that would make one page pay for all the members who have read since
//! the last one. Instead a query subscribes the index to its conversation's changes. The subscription ends when the summary
//! is evicted, or when nobody has asked for so long that a rebuild is cheaper.
//!
//! `apply` locks a subscription while it holds the hot tier's lock, so code that holds a subscription must not read the
//! store.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};

use super::index::{Position, ReadIndex};
use crate::Fault;
use crate::limits::MAX_PAGE;
use crate::members::query::MemberLookup as _;
use crate::model::{ConversationId, UserId};
use crate::store::View;
use crate::store::lookup::Lookup as _;
use crate::store::writer::Writer;

/// Updates per member after which an index that nobody queries is dropped.
const IDLE_CHANGES_PER_MEMBER: usize = 16;
/// The cache learns an index's size only from a query. Without one it may reach this many times that size.
const IDLE_GROWTH: usize = 2;
/// Changes that may wait for a build, besides one for each member.
const EXTRA_PENDING_CHANGES: usize = 8_192;
/// Maximum buffered changes that are replayed while `apply` is blocked, at the end of a build.
const MAX_BLOCKING_REPLAY: usize = 64;

/// What happens to a member's read position. Replaying changes in order over a newer state has the same result.
#[derive(Debug, Clone, Copy)]
pub(crate) enum PositionChange {
    Joined { after: u64, read: u64 },
    Read(u64),
    Left,
}

impl PositionChange {
    fn apply(self, user: &UserId, index: &mut ReadIndex) {
        index.update(user, |old| match self {
            Self::Joined { after, read } => Some(Position { joined: after, read }),
            Self::Read(seq) => old.map(|old| Position { read: old.read.max(seq), ..old }),
            Self::Left => None,
        });
    }
}

/// A conversation's entry in the summary cache.
pub(crate) type ReadSummary = Arc<Mutex<Subscription>>;

#[derive(Debug, Default)]
pub(crate) struct Subscription {
    /// `None` during the build, whose changes wait in `pending`.
    index: Option<ReadIndex>,
    pending: Vec<(UserId, PositionChange)>,
    /// Updates left until the subscription ends and the index becomes stale.
    changes_left: usize,
    max_bytes: usize,
}

impl Subscription {
    /// Returns whether the subscription continues.
    fn apply_change(&mut self, user: &UserId, change: PositionChange) -> bool {
        self.changes_left = self.changes_left.saturating_sub(1);
        if let Some(index) = &mut self.index {
            change.apply(user, index);
            if index.bytes() > self.max_bytes {
                self.changes_left = 0;
            }
        } else {
            self.pending.push((user.clone(), change));
        }
        self.changes_left > 0
    }

    /// Extends it for a query, unless it has ended. Returns whether it continues.
    fn renew(&mut self, members: usize) -> bool {
        if let Some(index) = self.index.as_ref().filter(|_| self.changes_left > 0) {
            self.changes_left = IDLE_CHANGES_PER_MEMBER * members;
            self.max_bytes = IDLE_GROWTH * index.bytes();
        }
        self.changes_left > 0
    }
}

/// The conversations whose indexes `apply` keeps current.
#[derive(Debug, Default)]
pub(crate) struct ReadSubscriptions(
    Mutex<HashMap<ConversationId, Weak<Mutex<Subscription>>, ahash::RandomState>>,
);

impl ReadSubscriptions {
    fn add(&self, id: &ConversationId, summary: &ReadSummary) {
        let mut all = self.0.lock();
        if all.len() == all.capacity() {
            all.retain(|_, summary| summary.strong_count() > 0);
            let live = all.len();
            all.reserve(live);
        }
        if let Some(old) =
            all.insert(id.clone(), Arc::downgrade(summary)).and_then(|it| it.upgrade())
        {
            old.lock().changes_left = 0;
        }
    }
}

impl Writer<'_> {
    /// Updates a conversation's index of read positions, if it has one.
    #[inline]
    pub(crate) fn index_position(
        &mut self,
        conversation: usize,
        user: usize,
        change: PositionChange,
    ) {
        let all = self.journals.read_positions.0.get_mut();
        if !all.is_empty()
            && let Some((id, _)) = self.active.conversations.get_index(conversation)
            && let Some(summary) = all.get(id)
            && let Some((user, _)) = self.active.users.get_index(user)
            && !summary.upgrade().is_some_and(|summary| summary.lock().apply_change(user, change))
        {
            all.remove(id);
        }
    }
}

impl View<'_> {
    /// Looks at a conversation's current index. `read` must be short, and must not read the store.
    pub(super) fn with_read_index<T>(
        &self,
        id: &ConversationId,
        read: impl FnOnce(&ReadIndex) -> T,
    ) -> Result<T, Fault> {
        let members = self.member_count(id)?;
        // As for a user with few conversations, a summary is not worth its memory.
        if members < self.thresholds().summary_conversations {
            return Ok(read(&self.load_positions(id)?));
        }
        let work = |cached: Option<ReadSummary>| {
            let current = cached.filter(|cached| cached.lock().renew(members));
            let summary = current.map_or_else(|| self.build_read_summary(id, members), Ok)?;
            let answer = summary.lock().index.as_ref().map(read);
            Ok((summary, answer.ok_or_else(|| Fault::invariant("a summary has no index"))?))
        };
        self.summaries.readers.with_large(id, work, |summary| {
            summary.lock().index.as_ref().map_or(0, ReadIndex::bytes)
        })
    }

    /// Subscribes first, and then reads the positions while `apply` continues.
    fn build_read_summary(
        &self,
        id: &ConversationId,
        members: usize,
    ) -> Result<ReadSummary, Fault> {
        let changes_left = members + EXTRA_PENDING_CHANGES;
        let summary =
            Arc::new(Mutex::new(Subscription { changes_left, ..Subscription::default() }));
        self.in_hot(|hot| hot.journals.read_positions.add(id, &summary));
        let mut index = self.load_positions(id)?;
        let mut replay = |changes: Vec<(UserId, PositionChange)>| {
            changes.into_iter().for_each(|(user, change)| change.apply(&user, &mut index));
        };
        let mut subscription = summary.lock();
        while subscription.pending.len() > MAX_BLOCKING_REPLAY {
            let changes = std::mem::take(&mut subscription.pending);
            MutexGuard::unlocked(&mut subscription, || replay(changes));
        }
        replay(std::mem::take(&mut subscription.pending));
        subscription.index = Some(index);
        subscription.renew(members);
        drop(subscription);
        Ok(summary)
    }

    fn load_positions(&self, id: &ConversationId) -> Result<ReadIndex, Fault> {
        let (mut positions, mut after) = (Vec::new(), None);
        loop {
            let page = self.members_after(id, after.as_ref(), MAX_PAGE)?;
            after = page.get(MAX_PAGE - 1).map(|(user, _)| user.clone());
            for (user, _) in page {
                let Some(read) = self.membership(&user, id)?.map(|it| it.read) else { continue };
                // The member may have rejoined between the two lookups.
                let joined = if read == 0 { 0 } else { self.stay(id, &user)?.after.min(read) };
                positions.push((user, Position { joined, read }));
            }
            if after.is_none() {
                return Ok(ReadIndex::new(positions));
            }
        }
    }
}
