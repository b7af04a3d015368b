//! Resolving two users' direct conversation, including after a user ID is reused.
//!
//! The first conversation's ID derives from the two names. If one user is deleted, the other keeps that conversation, so
//! since version 6 the name's next owner gets a new one.

use quick_cache::UnitWeighter;
use quick_cache::unsync::Cache;

use crate::imports::record::ImportLookup as _;
use crate::members::set::MemberSet;
use crate::model::{ConversationId, UserId};
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::store::metadata::Metadata as _;
use crate::users::Reuse;
use crate::users::query::DeletionLookup;
use crate::{Fault, users};

/// Pairs of users whose ID is cached: at most 2 MiB.
const CACHED_PAIRS: usize = 4_096;

/// Caches [`ConversationId::direct`], so that a send in an ongoing chat neither hashes nor allocates for it.
#[derive(Debug)]
pub(crate) struct DirectIds(Cache<[UserId; 2], ConversationId, UnitWeighter, ahash::RandomState>);

impl Default for DirectIds {
    fn default() -> Self {
        let (hasher, lifecycle) = Default::default();
        Self(Cache::with(CACHED_PAIRS as u64, UnitWeighter, hasher, lifecycle))
    }
}

impl DirectIds {
    pub(crate) fn get(&mut self, sender: &UserId, peer: &UserId) -> ConversationId {
        let pair = [sender.clone(), peer.clone()];
        if let Some(id) = self.0.get(&pair) {
            return id.clone();
        }
        let id = ConversationId::direct(sender, peer);
        self.0.insert(pair, id.clone());
        id
    }
}

/// Direct conversations, for handlers and queries.
pub(crate) trait Direct: Lookup + Sized {
    /// The record that a name was reused.
    fn reuse(&self, user: &UserId) -> Result<Option<Reuse>, Fault> {
        self.decoded("a reused name", &users::keys::reuse(user))
    }

    /// Whether both users are in this direct conversation.
    fn are_members(&self, id: &ConversationId, users: [&UserId; 2]) -> Result<bool, Fault> {
        let MemberSet::Inline(members) = self.member_set(id)? else { return Ok(false) };
        Ok(users.into_iter().all(|user| members.contains_key(user)))
    }

    /// The direct conversation that two users have or would get under version 6. `first` is the ID derived from their
    /// names.
    fn current_direct(
        &self,
        first: ConversationId,
        users: [&UserId; 2],
    ) -> Result<ConversationId, Fault> {
        if self.are_members(&first, users)? {
            return Ok(first);
        }
        let Some(record) = Lookup::conversation(self, &first)? else { return Ok(first) };
        if self.is_held(&first)? {
            return Ok(first);
        }
        let reuses = [self.reuse(users[0])?, self.reuse(users[1])?];
        let successors = reuses.each_ref().map(|reuse| Some(&reuse.as_ref()?.successor));
        let next = first.after_deletion(successors);
        // A conversation deleted by an administrator belongs to nobody, and can restart.
        let is_free = record.is_deleted() && Lookup::conversation(self, &next)?.is_none();
        Ok(if is_free { first } else { next })
    }
}

impl<L: Lookup> Direct for L {}

impl View<'_> {
    /// The direct conversation that both of these users are in.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn direct(&self, user: &UserId, other: &UserId) -> Result<Option<ConversationId>, Fault> {
        let id = self.current_direct(ConversationId::direct(user, other), [user, other])?;
        Ok(self.are_members(&id, [user, other])?.then_some(id))
    }

    /// The time until which this name belonged to a deleted user, in milliseconds since the Unix epoch; [`u64::MAX`]
    /// until it is reused.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn deleted_to_ms(&self, user: &UserId) -> Result<Option<u64>, Fault> {
        // In this order: a name is recorded as reused before its deletion is forgotten.
        if DeletionLookup::deletion(self, user)?.is_some() {
            return Ok(Some(u64::MAX));
        }
        Ok(self.reuse(user)?.map(|reuse| reuse.deleted_at_ms))
    }
}
