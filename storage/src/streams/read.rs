//! Fan-out on read: merges the event streams of large conversations into a user's queue, and looks up their members.
//!
//! Events are merged by a global sequence number, which all streams share. A *run* is a range of one stream's events. A
//! *written* member has no subscription, and gets ordinary fan-out.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use super::keys;
use super::model::{Block, Event, Run, Stage, decode_block};
use super::subscriptions::Subscriptions;
use crate::limits::MAX_PAGE;
use crate::members::query::MemberLookup;
use crate::members::{Member, Role};
use crate::model::{ConversationId, UserId};
use crate::planted::Bug;
use crate::queues::item::SpanContent;
use crate::queues::runs;
use crate::queues::runs::Span;
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::{Fault, planted, store};

/// A cursor over a run's remaining events.
struct RunCursor<'a> {
    stream: &'a ConversationId,
    next: u64,
    end: u64,
    /// The block that was read last, with the number of its first event.
    block: Option<(u64, Block)>,
}

impl<'a> RunCursor<'a> {
    fn of(Run { stream, first, count }: &'a Run) -> Self {
        Self { stream, next: *first, end: first + count, block: None }
    }

    fn event(&mut self, store: &(impl Lookup + ?Sized), number: u64) -> Result<&Event, Fault> {
        let contains_event =
            |(first, block): &(u64, Block)| (*first..first + block.len() as u64).contains(&number);
        let known = match self.block.take().filter(contains_event) {
            Some(known) => known,
            None => load_block(store, self.stream, number)?,
        };
        let (first, block) = self.block.insert(known);
        block.get((number - *first) as usize).ok_or_else(|| missing_event(self.stream, number))
    }

    /// The global sequence number of the last of its next `count` events; `None` at its end.
    fn global_seq(
        &mut self,
        store: &(impl Lookup + ?Sized),
        count: u64,
    ) -> Result<Option<u64>, Fault> {
        if self.next == self.end {
            return Ok(None);
        }
        Ok(Some(self.event(store, self.end.min(self.next + count) - 1)?.global_seq))
    }
}

fn missing_event(stream: &ConversationId, number: u64) -> Fault {
    Fault::invariant(format!("the stream of {stream} has no event {number}"))
}

/// The block that has an event, with the number of its first one.
fn load_block(
    store: &(impl Lookup + ?Sized),
    id: &ConversationId,
    number: u64,
) -> Result<(u64, Block), Fault> {
    store.count_read(1);
    let known = store.in_hot(|hot| {
        let stream = hot.streams.all.get(id)?;
        let index = number / stream.record.block_events;
        let open = (index == stream.record.open_block()).then(|| Arc::clone(&stream.open));
        (index >= stream.record.floor).then_some((index, stream.record.block_events, open))
    });
    let (index, size, open) = known.ok_or_else(|| missing_event(id, number))?;
    if let Some(block) = open.or_else(|| store.recent().block(id, index)) {
        return Ok((index * size, block));
    }
    let value = store.metadata_at(&keys::stream_block(id, index))?;
    let block = decode_block(&value.ok_or_else(|| missing_event(id, number))?)?;
    store.recent().cache_block(id, index, &block);
    Ok((index * size, block))
}

/// The cursors that have events left, the one with the lowest [`RunCursor::global_seq`] first.
fn merge_heap(
    store: &(impl Lookup + ?Sized),
    cursors: &mut [RunCursor<'_>],
    step: u64,
) -> Result<BinaryHeap<Reverse<(u64, usize)>>, Fault> {
    let mut heap = BinaryHeap::with_capacity(cursors.len());
    for (index, cursor) in cursors.iter_mut().enumerate() {
        heap.extend(cursor.global_seq(store, step)?.map(|global_seq| Reverse((global_seq, index))));
    }
    Ok(heap)
}

/// Skips a number of events of all runs together, in ever smaller steps.
///
/// Take the run whose next `step` events end first. Each other run has fewer than `step` events before that end, so all
/// of these events are among the next `runs * (step - 1) + 1`.
fn skip(
    store: &(impl Lookup + ?Sized),
    cursors: &mut [RunCursor<'_>],
    mut count: u64,
) -> Result<(), Fault> {
    if let [only] = cursors {
        only.next += count;
        return Ok(());
    }
    let runs = cursors.len() as u64;
    while count > 0 {
        let step = (count / (2 * runs)).max(1);
        let mut heap = merge_heap(store, cursors, step)?;
        while count > runs * (step - 1) {
            let Some(Reverse((_, index))) = heap.pop() else { return Ok(()) };
            let cursor = &mut cursors[index];
            let skipped = step.min(cursor.end - cursor.next);
            (cursor.next, count) = (cursor.next + skipped, count - skipped);
            heap.extend(
                cursor.global_seq(store, step)?.map(|global_seq| Reverse((global_seq, index))),
            );
        }
    }
    Ok(())
}

/// Streams, for handlers and queries.
pub(crate) trait StreamLookup: Lookup {
    /// The items of a queue after its written ones, as the stream span that sealing would write; and the first one's sequence.
    fn computed_end(&self, user: &UserId) -> Result<Option<Span>, Fault> {
        if self.in_hot(|hot| hot.streams.is_empty()) {
            return Ok(None);
        }
        let end = self.with_user(user, |record, subscriptions, streams| {
            (record.tail + 1, streams.computed_end(subscriptions))
        })?;
        let Some((first, mut stream_span)) = end.filter(|(_, runs)| !runs.is_empty()) else {
            return Ok(None);
        };
        if planted::is(Bug::TailsOfTwoMoments) && stream_span.len() > 1 {
            // As if the first stream had been looked at before its newest event, and the last one after another.
            let last = stream_span.len() - 1;
            if stream_span[0].count > 1 && stream_span[last].first > 0 {
                stream_span[0].count -= 1;
                stream_span[last].first -= 1;
                stream_span[last].count += 1;
            }
        }
        Ok(Some(Span { first, content: SpanContent::StreamSpan(stream_span) }))
    }

    /// Appends those references of a stream span that begins at `first` which are in `from..=to`.
    fn expand(
        &self,
        user: &UserId,
        (first, stream_span): (u64, &[Run]),
        (from, to): (u64, u64),
        out: &mut Vec<Span>,
    ) -> Result<(), Fault> {
        let mut cursors: Vec<RunCursor<'_>> = stream_span.iter().map(RunCursor::of).collect();
        let from = from.max(first);
        skip(self, &mut cursors, from - first)?;
        let mut heap = merge_heap(self, &mut cursors, 1)?;
        for seq in from..=to {
            let Some(Reverse((_, index))) = heap.pop() else { break };
            let cursor = &mut cursors[index];
            let stream = cursor.stream;
            let content = cursor.event(self, cursor.next)?.reference(stream, user);
            runs::extend(out, [Span { first: seq, content }]);
            cursor.next += 1;
            heap.extend(cursor.global_seq(self, 1)?.map(|global_seq| Reverse((global_seq, index))));
        }
        Ok(())
    }

    /// A user's subscriptions.
    fn subscriptions(&self, user: &UserId) -> Result<Subscriptions, Fault> {
        Ok(self.with_user(user, |_, subscriptions, _| subscriptions.clone())?.unwrap_or_default())
    }

    /// The progress of a stream's conversion or deletion; `None` without a stream.
    fn stage(&self, id: &ConversationId) -> Option<Stage> {
        self.in_hot(|hot| Some(hot.streams.record(id)?.stage.clone()))
    }

    /// How many of a conversation's members get a reference of their own to each event.
    fn fan_out_count(&self, id: &ConversationId) -> Result<usize, Fault> {
        Ok(self
            .count_members(id, true)?
            .saturating_sub(self.in_hot(|hot| hot.streams.subscribers(id))))
    }

    /// The members without a subscription, in ID order. After conversion, no other members are read.
    fn written_members(&self, id: &ConversationId) -> Result<Vec<UserId>, Fault> {
        let Some(stage) = self.stage(id) else {
            return Ok(MemberLookup::members(self, id)?.keys().cloned().collect());
        };
        let mut written = indexed_users(self, keys::written_members(id), None, usize::MAX)?;
        if let Stage::Converting(after) = stage {
            let is_planted = planted::is(Bug::WrittenAndSubscribed)
                && self.in_hot(|hot| hot.streams.subscribers(id)) == 0;
            for (user, _) in self.members_after(id, after.as_ref(), usize::MAX)? {
                if is_planted || !self.subscriptions(&user)?.contains(id) {
                    written.push(user);
                }
            }
        }
        Ok(written)
    }

    /// The first member, in the order of their ids, that satisfies `accepts`.
    fn find_member(
        &self,
        id: &ConversationId,
        mut accepts: impl FnMut(&UserId, &Member) -> Result<bool, Fault>,
    ) -> Result<Option<UserId>, Fault> {
        let (mut after, mut step) = (None, 8);
        loop {
            let page = self.members_after(id, after.as_ref(), step)?;
            let is_last = page.len() < step;
            for (user, member) in page {
                if accepts(&user, &member)? {
                    return Ok(Some(user));
                }
                after = Some(user);
            }
            if is_last {
                return Ok(None);
            }
            step = MAX_PAGE.min(4 * step);
        }
    }

    /// The owner or the first admin that satisfies `accepts`. Of a converted conversation it reads no other members.
    fn find_with_role(
        &self,
        id: &ConversationId,
        role: Role,
        accepts: impl Fn(&UserId) -> bool,
    ) -> Result<Option<UserId>, Fault> {
        if self.stage(id) != Some(Stage::Converted) {
            return self.find_member(id, |user, member| Ok(member.role == role && accepts(user)));
        }
        let mut after = None;
        loop {
            match indexed_users(self, keys::members_with_role(id, role), after.as_ref(), 1)?.pop() {
                Some(user) if !accepts(&user) => after = Some(user),
                found => return Ok(found),
            }
        }
    }
}

impl<L: Lookup + ?Sized> StreamLookup for L {}

/// A page of users of an index, above `after`.
fn indexed_users(
    store: &(impl Lookup + ?Sized),
    prefix: Vec<u8>,
    after: Option<&UserId>,
    limit: usize,
) -> Result<Vec<UserId>, Fault> {
    let prefix_len = prefix.len();
    let after = after.map(|after| [&prefix, after.as_str().as_bytes()].concat());
    let entries = store.metadata_after(prefix, &after.unwrap_or_default(), limit)?;
    entries.into_iter().map(|(key, _)| store::keys::id(&key[prefix_len..])).collect()
}

impl View<'_> {
    /// The large conversations whose events reach a user's queue without an
    /// [`Effect::QueueGrew`](crate::command::Effect::QueueGrew).
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn streams_of(&self, user: &UserId) -> Result<Vec<ConversationId>, Fault> {
        Ok(self.subscriptions(user)?.iter().map(|(id, _)| id.clone()).collect())
    }

    /// Whether a conversation has a stream. Once it has, it keeps it until after its deletion.
    pub fn has_stream(&self, id: &ConversationId) -> bool {
        self.in_hot(|hot| hot.streams.record(id).is_some())
    }

    /// A conversation's owner.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn owner(&self, id: &ConversationId) -> Result<Option<UserId>, Fault> {
        self.find_with_role(id, Role::Owner, |_| true)
    }
}
