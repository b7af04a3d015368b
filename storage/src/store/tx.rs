//! The transaction of a command handler: fallible reads, then infallible writes.
//!
//! A handler first reads and decides through [`Tx`], where all faults and rejections occur, and then changes the state
//! through a [`Writer`], which cannot fail. So commands are atomic, and a rejected one changes nothing. Reads do not
//! block queries, even while waiting for the cold tier; only the short writes do.
//!
//! Copying an unchanged record into the active generation ([`Tx::user_slot`] and similar) is not a state change: the
//! digest is unaffected, and a checkpoint stores the same value again.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};

use parking_lot::RwLockUpgradableReadGuard;

use super::admission::DedupSegment;
use super::dedup::{DedupHash, DedupKey};
use super::hot::Hot;
use super::lookup::Lookup;
use super::recent::Recent;
use super::records::State;
use super::seen::DedupFilter;
use super::writer::Writer;
use crate::cold::Cold;
use crate::command::{Attempt, Effect, Fingerprint, Rejection, Reply};
use crate::conversations::direct::DirectIds;
use crate::conversations::{ConversationKind, ConversationRecord, Existence, Terms};
use crate::members::{MembershipRecord, Role};
use crate::messages::Change;
use crate::model::{ConversationId, ShardId, UserId};
use crate::retention::Retention;
use crate::retention::model::ExpiryPolicy;
use crate::sites::Place;
use crate::{Fault, version};

/// Why a handler ends without a reply.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    /// The command is rejected, deterministically on every node.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// A local fault that stops this node.
    #[error(transparent)]
    Fault(#[from] Fault),
}

/// The apply path's state during and between batches.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// The state, including the current batch's changes so far.
    pub(crate) state: State,
    /// The times of the running batch.
    pub(crate) batch_times: BatchTimes,
    /// Slots of the users whose records the running batch changed.
    pub(super) changed_users: Vec<u32>,
    /// The effects that the running batch has emitted so far.
    pub(crate) effects: Vec<Effect>,
    /// Whether the running batch reports which messages it changes.
    pub(super) reports_messages: bool,
    /// The streams that the running batch changed, and whether each grew.
    pub(crate) changed_streams: BTreeMap<ConversationId, bool>,
    /// Records that the running batch has read.
    pub(crate) read: Cell<u64>,
    /// The last dedup segment read for expiry and for retries, so that a retry of an old request does not evict the segment that
    /// every command checks for expiry.
    pub(super) dedup_segments: [Option<DedupSegment>; 2],
    /// The hashes that a dry run has computed for the running batch's requests, in order.
    pub(super) dedup_hashes: VecDeque<(DedupKey, DedupHash)>,
    /// The Bloom filter over the dedup window.
    pub(crate) dedup_filter: DedupFilter,
    pub(crate) direct_ids: DirectIds,
    /// Whether some user is being deleted, once that was looked up.
    pub(crate) is_deleting: Option<bool>,
    /// The cluster's part in its sites, once that was looked up.
    pub(crate) place: Option<Place>,
    /// The ID that a site has given the conversation which the running command creates.
    pub(crate) relayed_id: Option<ConversationId>,
    /// Whether the running command is a backend's, in a user's name.
    pub(crate) by_backend: bool,
    /// How many more records of [garbage](crate::store::garbage) the running batch may remove.
    pub(crate) garbage_budget: usize,
}

impl Ledger {
    /// The initial value for a store opened at a checkpoint with this state.
    pub(crate) fn from_cold(state: State, filter_capacity: usize) -> Self {
        Self {
            dedup_filter: DedupFilter::from(state.dedup_next, filter_capacity),
            state,
            ..Self::default()
        }
    }
}

/// The times of a batch, in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct BatchTimes {
    /// The state's time before the batch, up to its first command.
    pub(crate) before_ms: u64,
    /// The batch's timestamp, from the leader's clock.
    pub(crate) at_ms: u64,
}

/// The conversation fields that handlers check first.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Head {
    pub(crate) kind: ConversationKind,
    pub(crate) retention: Retention,
    pub(crate) tail: u64,
    pub(crate) deleted: bool,
    /// The oldest stored message.
    pub(crate) first: u64,
    /// The highest deleted or purged sequence.
    pub(crate) gone_to: u64,
    /// The last sequence before the conversation was deleted and recreated.
    pub(crate) recreated_after: u64,
    pub(crate) terms: Terms,
    pub(crate) lifetimes: ExpiryPolicy,
    pub(crate) new_ttl_ms: Option<u64>,
}

impl From<&ConversationRecord> for Head {
    fn from(record: &ConversationRecord) -> Self {
        let ConversationRecord { kind, retention, tail, terms, new_ttl_ms, .. } = *record;
        let (first, gone_to, lifetimes) = (record.head(), record.gone_to(), record.lifetimes());
        Self {
            kind,
            retention,
            tail,
            deleted: record.is_deleted(),
            first,
            gone_to,
            recreated_after: match record.existence {
                Existence::Renewed { after } => after,
                Existence::Lasting | Existence::Deleted => 0,
            },
            terms,
            lifetimes,
            new_ttl_ms,
        }
    }
}

/// A new request admitted by the dedup window, to be recorded with its outcome.
#[derive(Debug)]
pub(crate) struct Ticket {
    pub(crate) key: DedupKey,
    pub(crate) hash: DedupHash,
    pub(crate) fingerprint: Fingerprint,
    pub(crate) attempt: Attempt,
}

/// The active generation's slots for the records that a member's send changes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SenderSlot {
    pub(crate) conversation: usize,
    pub(crate) user: usize,
    pub(crate) membership: u32,
}

/// The result of a dedup lookup.
pub(crate) enum Admission {
    /// It was accepted before: this is its reply.
    Duplicate(Reply),
    /// It is new.
    New(Ticket),
}

/// One batch's access to the state.
pub(crate) struct Tx<'a> {
    pub(crate) hot: RwLockUpgradableReadGuard<'a, Hot>,
    pub(crate) recent: &'a Recent,
    pub(crate) cold: &'a Cold,
    pub(crate) ledger: &'a mut Ledger,
    pub(crate) shard: ShardId,
}

impl Lookup for Tx<'_> {
    fn in_hot<T>(&self, read: impl FnOnce(&Hot) -> T) -> T {
        read(&self.hot)
    }

    fn recent(&self) -> &Recent {
        self.recent
    }

    fn cold(&self) -> &Cold {
        self.cold
    }

    fn count_read(&self, records: usize) {
        self.ledger.read.update(|read| read + records as u64);
    }
}

impl Tx<'_> {
    /// The time of the running batch, in milliseconds since the Unix epoch.
    pub(crate) fn now_ms(&self) -> u64 {
        self.ledger.state.now_ms
    }

    /// Changes the state; readers wait.
    pub(crate) fn write<T>(&mut self, change: impl FnOnce(&mut Writer<'_>) -> T) -> T {
        let ledger = &mut *self.ledger;
        RwLockUpgradableReadGuard::with_upgraded(&mut self.hot, |hot| {
            change(&mut Writer::new(hot, ledger))
        })
    }

    /// Shows readers a new settings version before a later command writes what a revoked token must not see.
    pub(super) fn publish_settings_version(&mut self) {
        let version = self.ledger.state.settings_version;
        if self.hot.settings_version != version {
            RwLockUpgradableReadGuard::with_upgraded(&mut self.hot, |hot| {
                hot.settings_version = version;
            });
        }
    }

    /// Has this node check a user's tokens again. Call it after the records have changed.
    pub(crate) fn publish_access_change(&mut self, user: &UserId) {
        RwLockUpgradableReadGuard::with_upgraded(&mut self.hot, |hot| hot.access.count(user));
    }

    /// Sets the copies of the cluster's part, for commands and for readers.
    pub(crate) fn publish_place(&mut self, place: Place) {
        self.ledger.place = Some(place.clone());
        RwLockUpgradableReadGuard::with_upgraded(&mut self.hot, |hot| hot.place = Some(place));
    }

    /// Ends the batch: readers see its state as applied.
    pub(super) fn publish(&mut self) -> Vec<Effect> {
        let ledger = &mut *self.ledger;
        RwLockUpgradableReadGuard::with_upgraded(&mut self.hot, |hot| {
            let effects = Writer::new(hot, ledger).settle();
            hot.state.clone_from(&ledger.state);
            effects
        })
    }

    /// A conversation's header, even if it is deleted.
    pub(crate) fn head(&self, id: &ConversationId) -> Result<Option<Head>, Fault> {
        let known = self.hot.find(|tier| Some(Head::from(&tier.conversations.get(id)?.record)));
        if known.is_some() {
            return Ok(known);
        }
        Ok(self.conversation(id)?.as_ref().map(Head::from))
    }

    /// A conversation's header. Rejects a missing or deleted conversation.
    pub(crate) fn require_conversation(&self, id: &ConversationId) -> Result<Head, Refusal> {
        match self.head(id)? {
            Some(head) if !head.deleted => Ok(head),
            _ => Err(Rejection::NotFound("conversation".to_owned()).into()),
        }
    }

    /// A user's membership. Rejects a non-member.
    pub(crate) fn require_membership(
        &self,
        user: &UserId,
        conversation: &ConversationId,
    ) -> Result<MembershipRecord, Refusal> {
        Ok(self.membership(user, conversation)?.ok_or(Rejection::NotAMember)?)
    }

    /// Whether this entry is [replayed](crate::replay) under a state machine version before that one.
    pub(crate) fn before(&self, version: u32) -> bool {
        !self.ledger.state.since(version)
    }

    /// The current logical time for changes and departures; `None` under versions that record none.
    pub(crate) fn logical_time(&self) -> Option<Change> {
        let state = &self.ledger.state;
        state.since(version::EPOCHS).then(|| Change::after(state.dedup_next))
    }

    /// Loads an existing conversation into the active generation, and returns its slot.
    pub(crate) fn conversation_slot(&mut self, id: &ConversationId) -> Result<usize, Fault> {
        if let Some(slot) = self.hot.active.conversations.get_index_of(id) {
            return Ok(slot);
        }
        let missing = || Fault::invariant(format!("conversation {id} has no record"));
        let record = self.conversation(id)?.ok_or_else(missing)?;
        Ok(self.write(|to| to.active.insert_conversation(id.clone(), record)))
    }

    /// Loads or creates a user, and returns its slot. Only for commands that are accepted.
    pub(crate) fn user_slot(&mut self, id: &UserId) -> Result<usize, Fault> {
        if let Some(slot) = self.hot.active.users.get_index_of(id) {
            return Ok(slot);
        }
        let record = self.stored_user(id)?;
        Ok(self.write(|to| match record {
            Some(record) => to.active.insert_user(id.clone(), record),
            None => to.create_user(id),
        }))
    }

    /// Makes a membership, if there is one, part of the active generation.
    pub(crate) fn load_membership(
        &mut self,
        user: &UserId,
        conversation: &ConversationId,
    ) -> Result<usize, Fault> {
        let slot = self.user_slot(user)?;
        if !self.hot.active.users[slot].memberships.contains_key(conversation) {
            let record = self.stored_membership(user, conversation)?;
            let _slot = self.write(|to| to.active.set_membership(slot, conversation, record));
        }
        Ok(slot)
    }

    /// Fast path for a member who already sent to this live conversation in the active generation: nothing needs
    /// loading.
    pub(crate) fn known_sender(
        &self,
        user: &UserId,
        conversation: &ConversationId,
    ) -> Option<(Head, Role, SenderSlot)> {
        let active = &self.hot.active;
        let (conversation, _, entry) = active.conversations.get_full(conversation)?;
        let user = active.users.get_index_of(user)?;
        let recipient = entry.fan_out.iter().find(|recipient| recipient.user as usize == user)?;
        let membership = recipient.membership?;
        let role = active.membership(membership)?.role;
        let head = Head::from(&entry.record);
        (!head.deleted).then_some((head, role, SenderSlot { conversation, user, membership }))
    }

    /// Loads everything that a member's send touches into the active generation, including the membership.
    pub(crate) fn load_sender(
        &mut self,
        conversation: usize,
        user: &UserId,
        id: &ConversationId,
        found: Option<MembershipRecord>,
    ) -> Result<SenderSlot, Fault> {
        self.load_members(conversation)?;
        let slot = self.load_reader(conversation, user, id, found)?;
        let SenderSlot { user, membership, .. } = slot;
        self.write(|to| {
            let fan_out = &mut to.active.conversations[conversation].fan_out;
            if let Some(sender) = fan_out.iter_mut().find(|sender| sender.user as usize == user) {
                sender.membership = Some(membership);
            }
        });
        Ok(slot)
    }

    /// Like [`Self::load_sender`] for a member who only reads, which touches no other user.
    pub(crate) fn load_reader(
        &mut self,
        conversation: usize,
        user: &UserId,
        id: &ConversationId,
        found: Option<MembershipRecord>,
    ) -> Result<SenderSlot, Fault> {
        let user = self.user_slot(user)?;
        let membership = match self.hot.active.membership_slot(user, id) {
            Some(known) => known,
            None => self.write(|to| to.active.set_membership(user, id, found)),
        };
        Ok(SenderSlot { conversation, user, membership })
    }
}
