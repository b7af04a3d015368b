//! A user's conversations, ordered by latest activity: the newest message, or the user's join if that is later.
//!
//! Sends maintain no index for this. Every message and join has a reference in the user's queue, so a backward scan
//! finds the most recent conversations: those not yet seen were active before all that were. If the queue does not reach
//! back far enough, all memberships are read.
//!
//! An imported conversation's queue item is later than its activity. It keeps its own time, and implies nothing about
//! the others.
//!
//! A cached [`ActivityOrder`] records the scan's progress. Each page advances it only as far as needed.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use compact_str::CompactString;

use super::query::ConversationSummary;
use crate::Fault;
use crate::limits::MAX_PAGE;
use crate::members::MembershipRecord;
use crate::model::{ConversationId, UserId};
use crate::queues::item::SpanContent;
use crate::retention::retained::Retained as _;
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::store::query::lists::MembershipLookup as _;
use crate::store::summaries::READ_REFERENCES;

/// Beyond this many references, reading all memberships is cheaper than scanning further.
const MAX_REFERENCES: u64 = 20_000;
/// A user's cached orders: the unfiltered one, and those of the labels asked for last.
const MAX_ORDERS: usize = 8;
/// Approximate bytes per conversation in both trees.
const ENTRY_BYTES: usize = 176;

/// A conversation's sort key: latest first, then by ID.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Activity {
    /// The activity time, in milliseconds since the Unix epoch. It is clamped to agree with queue order if a clock was
    /// ahead.
    pub at_ms: Reverse<u64>,
    pub id: ConversationId,
}

/// A set of conversations, sorted by activity.
#[derive(Debug, Default)]
struct Positions {
    order: BTreeSet<Activity>,
    times: BTreeMap<ConversationId, u64>,
}

impl Positions {
    fn insert(&mut self, id: ConversationId, at_ms: u64) {
        self.remove(&id);
        self.times.insert(id.clone(), at_ms);
        self.order.insert(Activity { at_ms: Reverse(at_ms), id });
    }

    fn remove(&mut self, id: &ConversationId) {
        if let Some(at_ms) = self.times.remove(id) {
            self.order.remove(&Activity { at_ms: Reverse(at_ms), id: id.clone() });
        }
    }

    fn has_later_than(&self, at_ms: u64) -> bool {
        self.order.first().is_some_and(|first| first.at_ms.0 > at_ms)
    }

    fn after(&self, after: Option<&Activity>) -> impl Iterator<Item = &Activity> {
        self.order.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
    }
}

#[derive(Debug, Default)]
pub(crate) struct ActivityOrder {
    /// If set, conversations with any other label count as those of other users.
    label: Option<CompactString>,
    /// How many of those were among all memberships.
    skipped: usize,
    /// The queue's tail and the journal's end, before the conversations were read.
    tail: u64,
    journal: u64,
    /// The queue range that is still to be scanned: exclusive start, inclusive end.
    unscanned: (u64, u64),
    /// The conversations referenced by the scanned part of the queue.
    scanned: Positions,
    /// The scanned conversations that were imported and have had no activity since.
    imported: Positions,
    /// All others, with their own times, once the search has ended.
    others: Option<Positions>,
    /// Whether a conversation took the time of the one before it, because a clock was ahead. Such an order is not updated:
    /// it would keep that time after the other has moved, and disagree with a new scan between two pages.
    is_clamped: bool,
}

impl ActivityOrder {
    /// An upper bound on the activity time of conversations not yet seen.
    fn unscanned_bound_ms(&self) -> u64 {
        self.scanned.order.last().map_or(u64::MAX, |position| position.at_ms.0)
    }

    /// Up to `limit` positions after `after`; `None` if the scan must continue first.
    fn page(&self, after: Option<&Activity>, limit: usize) -> Option<Vec<Activity>> {
        let mut page = self.page_without_imported(after, limit)?;
        page.extend(self.imported.after(after).take(limit).cloned());
        page.sort();
        page.truncate(limit);
        Some(page)
    }

    fn page_without_imported(
        &self,
        after: Option<&Activity>,
        limit: usize,
    ) -> Option<Vec<Activity>> {
        let unscanned_bound_ms = self.unscanned_bound_ms();
        let certain =
            self.scanned.after(after).take_while(|position| position.at_ms.0 > unscanned_bound_ms);
        let mut page: Vec<Activity> = certain.take(limit).cloned().collect();
        if page.len() == limit {
            return Some(page);
        }
        let others = self.others.as_ref()?;
        let is_tied = |position: &&Activity| position.at_ms.0 >= unscanned_bound_ms;
        let scanned = self
            .scanned
            .order
            .iter()
            .rev()
            .take_while(|position| position.at_ms.0 == unscanned_bound_ms);
        let tied = scanned.chain(others.order.iter().take_while(is_tied));
        let tied = tied.map(|position| Activity {
            at_ms: Reverse(unscanned_bound_ms),
            id: position.id.clone(),
        });
        let mut tied: Vec<_> =
            tied.filter(|position| after.is_none_or(|after| position > after)).collect();
        tied.sort_unstable();
        let older = others.after(after).skip_while(is_tied).cloned();
        page.extend(tied.into_iter().chain(older).take(limit - page.len()));
        Some(page)
    }

    fn remove(&mut self, id: &ConversationId) {
        self.scanned.remove(id);
        self.imported.remove(id);
        self.others.iter_mut().for_each(|others| others.remove(id));
    }

    fn clamp(&mut self, at_ms: u64, limit_ms: u64) -> u64 {
        self.is_clamped |= at_ms > limit_ms;
        at_ms.min(limit_ms)
    }

    fn has_found(&self, id: &ConversationId) -> bool {
        self.scanned.times.contains_key(id) || self.imported.times.contains_key(id)
    }

    fn has(&self, id: &ConversationId) -> bool {
        self.has_found(id) || self.others.as_ref().is_some_and(|it| it.times.contains_key(id))
    }

    fn len(&self) -> usize {
        self.scanned.times.len()
            + self.imported.times.len()
            + self.others.as_ref().map_or(0, |others| others.times.len())
    }
}

impl View<'_> {
    /// A user's conversations behind `after`, newest activity first, and whether there are more. With a label, only those
    /// that have it.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn labelled_by_activity(
        &self,
        (user, label): (&UserId, Option<&str>),
        after: Option<&Activity>,
        limit: usize,
        now_ms: u64,
    ) -> Result<(Vec<(Activity, ConversationSummary)>, bool), Fault> {
        let limit = limit.min(MAX_PAGE);
        let read_page = |cached: Option<Vec<ActivityOrder>>| {
            let mut orders = cached.unwrap_or_default();
            let cached = orders.extract_if(.., |it| it.label.as_deref() == label).next();
            let updated =
                cached.map(|cached| self.update_order(user, cached, limit + 1)).transpose()?;
            let mut order = updated.flatten().map_or_else(|| self.begin_order(user, label), Ok)?;
            let positions = self.positions(user, &mut order, after, limit + 1)?;
            // Also cache a small order if it took a long scan.
            let has_searched_long = order.tail - order.unscanned.1 > READ_REFERENCES / 4;
            if order.len() + order.skipped >= self.thresholds().summary_conversations
                || has_searched_long
            {
                orders.truncate(MAX_ORDERS - 1);
                orders.insert(0, order);
            }
            Ok((orders, positions))
        };
        let cache_size = |orders: &Vec<ActivityOrder>| {
            let bytes = orders.iter().map(|it| size_of::<ActivityOrder>() + it.len() * ENTRY_BYTES);
            bytes.reduce(|all, one| all + one)
        };
        let mut positions = self.summaries.activity.with(user, read_page, cache_size)?;
        let more = positions.len() > limit;
        positions.truncate(limit);
        let mut found = Vec::with_capacity(positions.len());
        for (position, membership) in positions {
            if let Some(summary) = self.summary(&position.id, user, membership, now_ms)? {
                found.push((position, summary));
            }
        }
        Ok((found, more))
    }

    /// When a conversation was last active for a member, in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn active_at_ms(&self, user: &UserId, id: &ConversationId) -> Result<Option<u64>, Fault> {
        match self.imported_ms(user, id)? {
            Some(at_ms) => Ok(Some(at_ms)),
            None => self.membership(user, id)?.map(|it| self.activity_ms(id, &it)).transpose(),
        }
    }

    fn begin_order(&self, user: &UserId, label: Option<&str>) -> Result<ActivityOrder, Fault> {
        let journal = self.in_hot(|hot| hot.journals.silent_joins.end);
        let bounds = self.queue_bounds(user)?;
        let unscanned =
            (bounds.tail.saturating_sub(MAX_REFERENCES).max(bounds.head - 1), bounds.tail);
        let label = label.map(CompactString::from);
        Ok(ActivityOrder {
            label,
            tail: bounds.tail,
            journal,
            unscanned,
            ..ActivityOrder::default()
        })
    }

    /// A user's membership, if the conversation belongs in this order.
    fn listed(
        &self,
        user: &UserId,
        id: &ConversationId,
        order: &ActivityOrder,
    ) -> Result<Option<MembershipRecord>, Fault> {
        match self.has_label(id, user, order.label.as_deref())? {
            true => self.membership(user, id),
            false => Ok(None),
        }
    }

    /// Up to `limit` positions after `after`.
    fn positions(
        &self,
        user: &UserId,
        order: &mut ActivityOrder,
        after: Option<&Activity>,
        limit: usize,
    ) -> Result<Vec<(Activity, MembershipRecord)>, Fault> {
        loop {
            self.drop_trailing_departed(user, order)?;
            let Some(page) = order.page(after, limit) else {
                self.continue_scan(user, order, limit)?;
                continue;
            };
            let (count, mut positions) = (page.len(), Vec::with_capacity(page.len()));
            for position in page {
                match self.listed(user, &position.id, order)? {
                    Some(membership) => positions.push((position, membership)),
                    None => order.remove(&position.id),
                }
            }
            if positions.len() == count {
                return Ok(positions);
            }
        }
    }

    /// Removes conversations that the user is no longer in from the end of the scanned ones. The last one gives the others
    /// their time, which must be the same for each page and at each node.
    fn drop_trailing_departed(
        &self,
        user: &UserId,
        order: &mut ActivityOrder,
    ) -> Result<(), Fault> {
        while let Some(id) = order.scanned.order.last().map(|position| position.id.clone())
            && self.listed(user, &id, order)?.is_none()
        {
            order.remove(&id);
        }
        Ok(())
    }

    /// Continues the queue scan for a limited number of conversations. At the queue's end, reads all memberships.
    fn continue_scan(
        &self,
        user: &UserId,
        order: &mut ActivityOrder,
        mut remaining: usize,
    ) -> Result<(), Fault> {
        let (last, to) = order.unscanned;
        // Read larger batches when many references have yielded few conversations.
        let references_per_conversation =
            (order.tail - to) / (order.scanned.times.len() as u64 + 1) + 1;
        let from = to
            .saturating_sub(
                READ_REFERENCES.min(references_per_conversation * (remaining as u64 + 1)),
            )
            .max(last)
            + 1;
        let head = self.queue_bounds(user)?.head;
        let spans =
            if from.max(head) <= to { self.kept_spans(user, from.max(head), to)? } else { None };
        let Some(spans) = spans else {
            let mut others = Positions::default();
            for (id, membership) in self.memberships(user, None, usize::MAX)? {
                if !self.has_label(&id, user, order.label.as_deref())? {
                    order.skipped += 1;
                } else if !order.has_found(&id) {
                    let at_ms = self.activity_ms(&id, &membership)?;
                    others.insert(id, at_ms);
                }
            }
            order.others = Some(others);
            return Ok(());
        };
        // Read one extra to rule out a tie with the last.
        remaining += 1;
        let mut changed = BTreeSet::new();
        let mut active = BTreeSet::new();
        for span in spans.iter().rev() {
            order.unscanned.1 = span.first - 1;
            if let SpanContent::Conversation { conversation: id, .. } = &span.content
                && !order.has_found(id)
                && changed.insert(id)
                && self.has_label(id, user, order.label.as_deref())?
                && let Some(at_ms) = self.imported_ms(user, id)?
            {
                let at_ms = order.clamp(at_ms, order.unscanned_bound_ms());
                order.imported.insert(id.clone(), at_ms);
            }
            if let Some(id) = span.content.active_in(user)
                && !order.has_found(id)
                && active.insert(id)
                && let Some(membership) = self.listed(user, id, order)?
            {
                let at_ms =
                    order.clamp(self.activity_ms(id, &membership)?, order.unscanned_bound_ms());
                order.scanned.insert(id.clone(), at_ms);
                remaining -= 1;
                if remaining == 0 {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Moves the conversations that were active since to the front; `None` where a new search is needed, or costs less.
    fn update_order(
        &self,
        user: &UserId,
        mut order: ActivityOrder,
        limit: usize,
    ) -> Result<Option<ActivityOrder>, Fault> {
        let (silent_joins, journal) = self.in_hot(|hot| {
            let journal = &hot.journals.silent_joins;
            let own = journal.after(order.journal).map(|new| {
                new.filter(|(member, _)| member == user)
                    .map(|(_, id)| id.clone())
                    .collect::<Vec<_>>()
            });
            (own, journal.end)
        });
        let tail = self.queue_bounds(user)?.tail;
        if order.is_clamped && tail != order.tail {
            return Ok(None);
        }
        let (mut seen, mut active) = (BTreeSet::new(), Vec::new());
        let mut changed = BTreeSet::new();
        let is_complete = self.each_new_span(user, (order.tail, tail), |span| {
            if let (SpanContent::Conversation { conversation, .. }, Some(_)) =
                (&span.content, &order.label)
            {
                changed.insert(conversation.clone());
            }
            active.extend(
                span.content.active_in(user).filter(|id| seen.insert((*id).clone())).cloned(),
            );
        })?;
        // A conversation that has just received the label may belong anywhere.
        for id in changed.iter().filter(|id| !seen.contains(*id) && !order.has(id)) {
            if self.listed(user, id, &order)?.is_some() {
                return Ok(None);
            }
        }
        for id in std::mem::take(&mut active) {
            match self.has_label(&id, user, order.label.as_deref())? {
                true => active.push(id),
                false => order.remove(&id),
            }
        }
        let Some(silent_joins) =
            silent_joins.filter(|_| is_complete && active.len() <= limit.max(order.len() / 2))
        else {
            return Ok(None);
        };
        for id in &silent_joins {
            if self.import(id)?.is_some() {
                return Ok(None);
            }
        }
        (order.tail, order.journal) = (tail, journal);
        let (mut oldest_ms, mut front) = (u64::MAX, Vec::new());
        for id in active {
            order.remove(&id);
            if let Some(membership) = self.membership(user, &id)? {
                oldest_ms = order.clamp(self.activity_ms(&id, &membership)?, oldest_ms);
                front.push((id, oldest_ms));
            }
        }
        // Only after a clock was ahead.
        if order.scanned.has_later_than(oldest_ms) || order.imported.has_later_than(oldest_ms) {
            return Ok(None);
        }
        front.into_iter().for_each(|(id, at_ms)| order.scanned.insert(id, at_ms));
        for id in silent_joins.into_iter().filter(|id| !order.scanned.times.contains_key(id)) {
            order.imported.remove(&id);
            // The queue may refer to a conversation that was recreated.
            if Lookup::conversation(self, &id)?.is_some_and(|record| record.tail > 0) {
                return Ok(None);
            }
            let membership = self.listed(user, &id, &order)?;
            if let Some((others, membership)) = order.others.as_mut().zip(membership) {
                others.insert(id, membership.joined_at_ms);
            }
        }
        Ok(Some(order))
    }

    /// When a conversation was last active, if neither it nor this membership has changed since its import.
    fn imported_ms(&self, user: &UserId, id: &ConversationId) -> Result<Option<u64>, Fault> {
        let Some(import) = self.import(id)? else { return Ok(None) };
        let tail = Lookup::conversation(self, id)?.map_or(0, |record| record.tail);
        let joined_ms = self.membership(user, id)?.map(|membership| membership.joined_at_ms);
        let is_unchanged =
            |ms: &u64| *ms <= import.changed_ms && tail == import.base + import.position.messages;
        Ok(joined_ms.filter(is_unchanged).map(|ms| ms.max(import.newest_ms)))
    }

    fn activity_ms(
        &self,
        id: &ConversationId,
        membership: &MembershipRecord,
    ) -> Result<u64, Fault> {
        loop {
            let tail = Lookup::conversation(self, id)?.map_or(0, |record| record.tail);
            if tail == 0 {
                return Ok(membership.joined_at_ms);
            }
            // The newest message is always stored, but a newer one may have arrived by now.
            if let Some(newest) = self.remaining_messages(id, tail, tail)?.pop() {
                return Ok(newest.at_ms.max(membership.joined_at_ms));
            }
        }
    }
}
