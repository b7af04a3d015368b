//! Backfills the index of references to users (*traces*), which user deletion needs, for data from before
//! [`version::FULL_DELETION`].
//!
//! A deletion follows the user's memberships, departures, relations and [traces](Trace). Data from before version 6
//! lacks some of these: version 1 recorded no departures, and none recorded bans and remarks by whom they name. So
//! an upgraded store is searched once. Until that has ended, no deletion ends and no name is reused.

use std::collections::BTreeSet;
use std::ops::Range;

use super::keys;
use super::limits::MAX_TRACES;
use crate::command::{Command, Reply, Retired};
use crate::conversations::{ConversationKind, ConversationRecord};
use crate::limits::MAX_PAGE;
use crate::members::query::MemberLookup as _;
use crate::messages::Change;
use crate::model::{ConversationId, UserId};
use crate::relations::{Relation, RelationLookup as _};
use crate::retention::retained::Retained as _;
use crate::store::apply::check_size;
use crate::store::keys::Parts;
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata, records};
use crate::users::Trace;
use crate::users::query::DeletionLookup as _;
use crate::{Fault, codec, members, relations, store, users, version};

/// The cost of one lookup, counted as bytes.
const LOOKUP_BYTES: usize = 256;

/// The progress of the scan for traces.
#[derive(Debug, Default)]
pub struct TraceSearch {
    stage: Stage,
    found: Vec<(UserId, Trace)>,
    /// Bytes read in the current step.
    bytes: usize,
}

#[derive(Debug, Default)]
enum Stage {
    #[default]
    Begin,
    /// In the first of these groups, after this message, with the senders that were seen there.
    Messages(Range<u64>, u64, BTreeSet<UserId>),
    /// After this key.
    Bans(Vec<u8>),
    /// After this key.
    Remarks(Vec<u8>),
    End,
}

impl TraceSearch {
    /// Whether the scan is complete.
    pub fn has_ended(&self) -> bool {
        matches!(self.stage, Stage::End)
    }
}

/// Schedules the backfill, when the version that introduced traces is activated.
pub(crate) fn begin_migration(tx: &mut Tx<'_>, version: u32) -> Result<(), Fault> {
    let state = &tx.ledger.state;
    if version >= version::FULL_DELETION
        && !state.since(version::FULL_DELETION)
        && state.shown_counts(state.counts).users > 0
    {
        metadata::put(tx, keys::unindexed(), Some(codec::encode(&true).into()))?;
    }
    Ok(())
}

/// Whether the backfill is unfinished.
pub(crate) fn are_missing(tx: &Tx<'_>) -> Result<bool, Fault> {
    Ok(tx.metadata_at(&keys::unindexed())?.is_some())
}

/// Records what the search found. If a trace names a deleted user, that deletion restarts to remove it.
pub(crate) fn index(
    tx: &mut Tx<'_>,
    found: Vec<(UserId, Trace)>,
    done: bool,
) -> Result<Reply, Refusal> {
    check_size("traces", found.len(), MAX_TRACES)?;
    if !are_missing(tx)? {
        return Ok(Reply::Done);
    }
    for (user, trace) in found {
        let deletion = tx.deletion(&user)?;
        let is_successor = deletion.as_ref().is_some_and(|deletion| deletion.successor == user);
        if !is_successor && record_trace(tx, &user, &trace)? && deletion.is_some() {
            users::delete::begin(tx, &user)?;
        }
    }
    if done {
        metadata::put(tx, keys::unindexed(), None)?;
    }
    Ok(Reply::Done)
}

/// Records a trace if it is still valid, and returns whether it was.
fn record_trace(tx: &mut Tx<'_>, user: &UserId, trace: &Trace) -> Result<bool, Fault> {
    let exists = match trace {
        Trace::Wrote(id) => {
            let is_missing = tx.head(id)?.is_some_and(|head| !head.deleted)
                && !id.is_direct()
                && tx.user(user)?.is_some()
                && tx.membership(user, id)?.is_none()
                && tx.departure(user, id)?.is_none();
            if is_missing {
                let (conversation, user) = (tx.conversation_slot(id)?, tx.user_slot(user)?);
                // Use the time that readers assume where no departure is recorded.
                tx.write(|to| to.record_departure(conversation, user, None, Change::FIRST));
            }
            return Ok(is_missing);
        }
        Trace::Banned(id) => tx.banned(id)?.contains(user),
        Trace::Remarked(by) => tx.relation(by, user)?.remark.is_some(),
    };
    if exists {
        users::traces::set(tx, user, trace, true)?;
    }
    Ok(exists)
}

impl View<'_> {
    /// Takes the next step of the search for traces; returns what has to be proposed, in this order.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn unindexed(&self, search: &mut TraceSearch) -> Result<Vec<Command>, Fault> {
        if self.metadata_at(&keys::unindexed())?.is_none() {
            search.stage = Stage::End;
            return Ok(Vec::new());
        }
        search.bytes = 0;
        let step_bytes = self.thresholds().trace_step_bytes;
        while !search.has_ended() && search.bytes < step_bytes && search.found.len() < MAX_TRACES {
            search.stage = match std::mem::take(&mut search.stage) {
                Stage::Begin => Stage::Messages(self.group_numbers(), 0, BTreeSet::new()),
                Stage::Messages(groups, after, seen) => {
                    self.scan_senders(search, groups, after, seen)?
                }
                Stage::Bans(after) => self.scan_bans(search, &after)?,
                Stage::Remarks(after) => self.scan_remarks(search, &after)?,
                Stage::End => Stage::End,
            };
        }
        let found = std::mem::take(&mut search.found);
        let index_command = |found: &[_]| {
            Command::Retired(Retired::IndexUsers { found: found.to_vec(), done: false })
        };
        let last = search
            .has_ended()
            .then(|| Command::Retired(Retired::IndexUsers { found: Vec::new(), done: true }));
        Ok(found.chunks(MAX_TRACES).map(index_command).chain(last).collect())
    }

    /// Whether every record that names a user can be found from that user.
    pub(crate) fn has_all_traces(&self) -> Result<bool, Fault> {
        // The record is there before the version shows as active.
        Ok(self.in_hot(|hot| hot.state.since(version::FULL_DELETION))
            && self.metadata_at(&keys::unindexed())?.is_none())
    }

    /// A range that includes the numbers of all groups and channels.
    pub(crate) fn group_numbers(&self) -> Range<u64> {
        1..self.in_hot(|hot| hot.state.assigned) + 1
    }

    /// The group or channel that has this number, unless it was deleted.
    pub(crate) fn group(
        &self,
        number: u64,
    ) -> Result<Option<(ConversationId, ConversationRecord)>, Fault> {
        for kind in [ConversationKind::Group, ConversationKind::Channel] {
            let id = ConversationId::assigned(kind, self.cold.shard(), number);
            if let Some(record) = self.conversation(&id)? {
                return Ok(Some((id, record)));
            }
        }
        Ok(None)
    }

    /// Scans the next messages for senders who left without a departure record.
    fn scan_senders(
        &self,
        search: &mut TraceSearch,
        groups: Range<u64>,
        after: u64,
        mut seen: BTreeSet<UserId>,
    ) -> Result<Stage, Fault> {
        if groups.is_empty() {
            return Ok(Stage::Bans(Vec::new()));
        }
        search.bytes += LOOKUP_BYTES;
        let Some((id, record)) =
            self.group(groups.start)?.filter(|(_, record)| after < record.tail)
        else {
            return Ok(Stage::Messages(groups.start + 1..groups.end, 0, BTreeSet::new()));
        };
        let from = record.head().max(after + 1);
        let to = record.tail.min(from + MAX_PAGE as u64 - 1);
        for message in self.remaining_messages(&id, from, to)? {
            search.bytes += codec::encoded_len(&message);
            let sender = message.sender;
            if seen.insert(sender.clone()) {
                search.bytes += LOOKUP_BYTES;
                if self.membership(&sender, &id)?.is_none()
                    && self.departure(&sender, &id)?.is_none()
                {
                    search.found.push((sender, Trace::Wrote(id.clone())));
                }
            }
        }
        Ok(Stage::Messages(groups, to, seen))
    }

    /// Scans the next conversation that has bans.
    fn scan_bans(&self, search: &mut TraceSearch, after: &[u8]) -> Result<Stage, Fault> {
        let Some((key, value)) = self.metadata_after(members::keys::all_banned(), after, 1)?.pop()
        else {
            return Ok(Stage::Remarks(Vec::new()));
        };
        search.bytes += LOOKUP_BYTES + value.len();
        let id: ConversationId = store::keys::id(&key[members::keys::all_banned().len()..])?;
        let banned: BTreeSet<UserId> = records::record("who is banned", &value)?;
        search.found.extend(banned.into_iter().map(|user| (user, Trace::Banned(id.clone()))));
        Ok(Stage::Bans(key))
    }

    /// Scans the next relations for remarks.
    fn scan_remarks(&self, search: &mut TraceSearch, after: &[u8]) -> Result<Stage, Fault> {
        let mut stage = Stage::End;
        for (key, value) in
            self.metadata_after(relations::keys::all_relations(), after, MAX_PAGE)?
        {
            search.bytes += LOOKUP_BYTES + value.len();
            if records::record::<Relation>("a relation", &value)?.remark.is_some() {
                let mut parts = Parts::of_metadata(&key)?;
                let by = parts.id()?;
                search.found.push((parts.last_id()?, Trace::Remarked(by)));
            }
            stage = Stage::Remarks(key);
        }
        Ok(stage)
    }
}
