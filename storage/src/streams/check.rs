//! Integrity check of large conversations' event streams, during a [full scan](crate::store::recount).
//!
//! Every subscription, and every span of stream events in a queue, must refer to stored events. Every member must get
//! each event exactly once: by subscription, or by ordinary fan-out.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::keys;
use super::model::{Event, Run, Stage, StreamRecord, Streams, decode_block};
use super::subscriptions::Subscriptions;
use crate::cold::Pairs;
use crate::members::Role;
use crate::model::{ConversationId, UserId};
use crate::store::records;
use crate::store::recount::each_pair;
use crate::{Fault, store};

/// The scan's findings for one stream.
#[derive(Default)]
struct Found {
    /// The subscriptions and runs that begin in each block.
    holders: BTreeMap<u64, u64>,
    subscribers: BTreeSet<UserId>,
    members: BTreeMap<UserId, Role>,
}

/// Collects what refers to streams, and then compares it with them.
pub(crate) struct StreamCheck {
    streams: Streams,
    found: BTreeMap<ConversationId, Found>,
}

fn corruption(id: &ConversationId, what: &str) -> Fault {
    Fault::corrupt(format!("the stream of {id} {what}"))
}

impl StreamCheck {
    pub(crate) fn new(cold: &dyn Pairs) -> Result<Self, Fault> {
        let streams = Streams::load(cold)?;
        let found = streams.all.keys().map(|id| (id.clone(), Found::default())).collect();
        Ok(Self { streams, found })
    }

    /// Records a membership.
    pub(crate) fn member(&mut self, id: &ConversationId, user: &UserId, role: Role) {
        if let Some(found) = self.found.get_mut(id) {
            found.members.insert(user.clone(), role);
        }
    }

    /// Records a user's subscriptions. Returns how many items they add to its queue.
    pub(crate) fn subscriber(
        &mut self,
        user: &UserId,
        subscriptions: &Subscriptions,
    ) -> Result<u64, Fault> {
        for (id, written) in subscriptions.iter() {
            self.hold(id, *written, 0)?.subscribers.insert(user.clone());
        }
        Ok(self.streams.computed(subscriptions))
    }

    /// Records a stream span that still has items in a queue.
    pub(crate) fn stream_span(&mut self, runs: &[Run]) -> Result<(), Fault> {
        runs.iter().try_for_each(|run| self.hold(&run.stream, run.first, run.count).map(drop))
    }

    fn hold(&mut self, id: &ConversationId, first: u64, count: u64) -> Result<&mut Found, Fault> {
        let has = |record: &&StreamRecord| {
            first / record.block_events >= record.floor
                && first.saturating_add(count) <= record.tail
        };
        let known = self.streams.record(id).filter(has).zip(self.found.get_mut(id));
        let (record, found) =
            known.ok_or_else(|| corruption(id, "lacks events that a queue has"))?;
        *found.holders.entry(first / record.block_events).or_default() += 1;
        Ok(found)
    }

    /// Compares the collected references with the streams. `tail_of` returns a conversation's last sequence.
    pub(crate) fn finish(
        self,
        cold: &dyn Pairs,
        last_global_seq: u64,
        tail_of: impl Fn(&ConversationId) -> Option<u64>,
    ) -> Result<(), Fault> {
        for ((id, stream), found) in self.streams.all.iter().zip(self.found.into_values()) {
            let record = &stream.record;
            let tail = tail_of(id).ok_or_else(|| corruption(id, "has no conversation"))?;
            let (mut global_seq, mut next) = (0, record.floor);
            let mut check = |events: &[Event]| {
                events.iter().try_for_each(|event| {
                    let reference = event.reference(id, &UserId::feed());
                    let exists = reference.needs().is_some_and(|(_, seq)| seq <= tail);
                    let follows =
                        std::mem::replace(&mut global_seq, event.global_seq) < event.global_seq;
                    let is_valid = exists && follows && event.global_seq <= last_global_seq;
                    if is_valid { Ok(()) } else { Err(corruption(id, "has an impossible event")) }
                })
            };
            each_record(cold, keys::stream_blocks(id), |number, bytes| {
                let block = decode_block(&bytes)?;
                if number != next.to_be_bytes() || block.len() as u64 != record.block_events {
                    return Err(corruption(id, "has a gap"));
                }
                next += 1;
                check(&block)
            })?;
            check(&stream.open)?;
            if next != record.open_block() {
                return Err(corruption(id, "ends elsewhere"));
            }
            check_holders(cold, id, record, &found)?;
            check_members(cold, id, record, &found)?;
        }
        Ok(())
    }
}

fn check_holders(
    cold: &dyn Pairs,
    id: &ConversationId,
    record: &StreamRecord,
    found: &Found,
) -> Result<(), Fault> {
    let mut recorded = Vec::new();
    each_record(cold, keys::holders_of_blocks(id), |number, bytes| {
        recorded.push((number.to_vec(), records::record("a block's holders", &bytes)?));
        Ok(())
    })?;
    let open = (record.open_block().to_be_bytes().to_vec(), record.holders);
    recorded.extend(Some(open).filter(|(_, holders)| *holders > 0));
    let expected =
        found.holders.iter().map(|(block, count)| (block.to_be_bytes().to_vec(), *count));
    if expected.eq(recorded) {
        Ok(())
    } else {
        Err(corruption(id, "miscounts the queues that need it"))
    }
}

fn check_members(
    cold: &dyn Pairs,
    id: &ConversationId,
    record: &StreamRecord,
    Found { subscribers, members, .. }: &Found,
) -> Result<(), Fault> {
    if subscribers.len() as u64 != record.subscribers
        || !subscribers.iter().all(|user| members.contains_key(user))
    {
        return Err(corruption(id, "has other subscribers than it counts"));
    }
    if matches!(record.stage, Stage::RemovingMembers(_) | Stage::RemovingMetadata(_)) {
        return Ok(());
    }
    let check = |prefix, is_listed: &dyn Fn(&UserId, Role) -> bool| {
        let mut listed: Vec<UserId> = Vec::new();
        each_record(cold, prefix, |user, _| store::keys::id(user).map(|user| listed.push(user)))?;
        let expected = members
            .iter()
            .filter(|(user, role)| record.stage.indexes(user) && is_listed(user, **role));
        let is_right = expected.map(|(user, _)| user).eq(&listed);
        if is_right { Ok(()) } else { Err(corruption(id, "has a wrong index of members")) }
    };
    check(keys::written_members(id), &|user, _| !subscribers.contains(user))?;
    [Role::Owner, Role::Admin]
        .into_iter()
        .try_for_each(|role| check(keys::members_with_role(id, role), &|_, has| has == role))
}

/// Visits the stored records with a prefix, passing the rest of each key.
fn each_record(
    cold: &dyn Pairs,
    prefix: Vec<u8>,
    mut visit: impl FnMut(&[u8], Bytes) -> Result<(), Fault>,
) -> Result<(), Fault> {
    let (begins, end) = (prefix.len(), store::keys::after_prefix(prefix.clone()));
    each_pair(cold, (prefix, end), &mut |key, value| {
        visit(&key[begins..], records::record("a note", value)?)
    })
}
