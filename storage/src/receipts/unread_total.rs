//! A user's total unread count: the badge. It is cached, and only conversations that changed are recounted.
//!
//! It counts what the user's list shows: nothing for a hidden conversation, and at least 1 for one that is marked as unread.

use std::collections::{BTreeMap, BTreeSet};

use compact_str::CompactString;

use crate::Fault;
use crate::limits::MAX_PAGE;
use crate::messages::ended::Unread;
use crate::model::{ConversationId, UserId};
use crate::notifications::query::PreferenceLookup as _;
use crate::store::lookup::Lookup as _;
use crate::store::query::lists::MembershipLookup as _;
use crate::store::{Thresholds, View};

/// Approximate bytes per conversation in one of the trees.
const ENTRY_BYTES: usize = 128;

#[derive(Debug, Default)]
pub(crate) struct UnreadTotal {
    /// The queue's tail and the journal's end, before the counts were read.
    tail: u64,
    journal: u64,
    /// How many conversations the user had when it was built.
    conversations: usize,
    total: UnreadSum,
    /// Those that have unread messages, or had them at some time.
    counts: BTreeMap<ConversationId, (Unread, UnreadSum)>,
    /// Counts indexed by the start and the end of their validity period.
    starts: BTreeSet<(u64, ConversationId)>,
    ends: BTreeSet<(u64, ConversationId)>,
    /// Kept once a label's total was asked for.
    by_label: Option<LabelTotals>,
}

/// Unread messages in all conversations, and in those that are not muted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct UnreadSum {
    pub all: u64,
    pub unmuted: u64,
}

impl UnreadSum {
    fn add(&mut self, part: Self) {
        (self.all, self.unmuted) = (self.all + part.all, self.unmuted + part.unmuted);
    }

    fn subtract(&mut self, part: Self) {
        (self.all, self.unmuted) = (self.all - part.all, self.unmuted - part.unmuted);
    }
}

#[derive(Debug, Default)]
struct LabelTotals {
    /// The label and count of each labelled conversation with unread messages.
    counted: BTreeMap<ConversationId, (CompactString, UnreadSum)>,
    totals: BTreeMap<CompactString, UnreadSum>,
}

impl LabelTotals {
    fn set(&mut self, id: &ConversationId, label: Option<CompactString>, count: UnreadSum) {
        if let Some((label, count)) = self.counted.remove(id)
            && let Some(mut total) = self.totals.remove(&label).filter(|total| *total != count)
        {
            total.subtract(count);
            self.totals.insert(label, total);
        }
        if let Some(label) = label {
            self.totals.entry(label.clone()).or_default().add(count);
            self.counted.insert(id.clone(), (label, count));
        }
    }
}

impl UnreadTotal {
    fn set(&mut self, id: ConversationId, new: Unread, count: UnreadSum) {
        if let Some((old, count)) = self.counts.remove(&id) {
            self.total.subtract(count);
            self.starts.remove(&(old.valid_ms.start, id.clone()));
            self.ends.remove(&(old.valid_ms.end, id.clone()));
        }
        self.total.add(count);
        if new.valid_ms.start > 0 {
            self.starts.insert((new.valid_ms.start, id.clone()));
        }
        if new.valid_ms.end < u64::MAX {
            self.ends.insert((new.valid_ms.end, id.clone()));
        }
        if new != Unread::NONE || count.all > 0 {
            self.counts.insert(id, (new, count));
        }
    }

    /// The conversations whose cached counts are invalid at this time.
    fn outdated(&self, now_ms: u64) -> impl Iterator<Item = &ConversationId> {
        let not_yet_valid = self.starts.iter().rev().take_while(move |(at_ms, _)| *at_ms > now_ms);
        let expired = self.ends.iter().take_while(move |(at_ms, _)| *at_ms <= now_ms);
        not_yet_valid.chain(expired).map(|(_, id)| id)
    }

    fn size(&self, thresholds: Thresholds) -> Option<usize> {
        let entries = self.counts.len()
            + self.starts.len()
            + self.ends.len()
            + self.by_label.as_ref().map_or(0, |it| it.counted.len() + it.totals.len());
        (self.conversations >= thresholds.summary_conversations).then_some(entries * ENTRY_BYTES)
    }
}

impl View<'_> {
    /// How many messages a user has not read, in all conversations together.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn unread_in_all(&self, user: &UserId, now_ms: u64) -> Result<u64, Fault> {
        Ok(self.unread_with_label(user, None, now_ms)?.all)
    }

    /// Like [`Self::unread_in_all`], in the conversations with one label.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn unread_with_label(
        &self,
        user: &UserId,
        label: Option<&str>,
        now_ms: u64,
    ) -> Result<UnreadSum, Fault> {
        let work = |cached: Option<UnreadTotal>| {
            let cached = cached.filter(|it| label.is_none() || it.by_label.is_some());
            let updated =
                cached.map(|cached| self.update_total(user, cached, now_ms)).transpose()?;
            let count_all = || self.count_all(user, label.is_some(), now_ms);
            let summary = updated.flatten().map_or_else(count_all, Ok)?;
            let total = match label.zip(summary.by_label.as_ref()) {
                Some((label, by_label)) => by_label.totals.get(label).copied().unwrap_or_default(),
                None => summary.total,
            };
            Ok((summary, total))
        };
        self.summaries.unread.with(user, work, |summary| summary.size(self.thresholds()))
    }

    /// Counts a conversation, which the user has read up to `read` if it is a member.
    fn recount(
        &self,
        summary: &mut UnreadTotal,
        (user, id): (&UserId, ConversationId),
        read: Option<u64>,
        now_ms: u64,
    ) -> Result<(), Fault> {
        let (mut unread, mut count) = (Unread::NONE, UnreadSum::default());
        if let Some((read, record)) = read.zip(self.conversation(&id)?) {
            let preferences = self.preferences(&id, user)?;
            if !preferences.is_hidden(record.tail) {
                unread = self.unread(&id, &record, (user, read), now_ms)?;
                count.all = unread.count.max(preferences.is_marked_unread(read).into());
                count.unmuted = if preferences.is_quiet { 0 } else { count.all };
            }
        }
        if let Some(by_label) = &mut summary.by_label {
            let label = if count.all > 0 { self.label_for(&id, user)? } else { None };
            by_label.set(&id, label, count);
        }
        summary.set(id, unread, count);
        Ok(())
    }

    fn count_all(&self, user: &UserId, by_label: bool, now_ms: u64) -> Result<UnreadTotal, Fault> {
        let journal = self.in_hot(|hot| hot.journals.fewer_unread.end);
        let tail = self.queue_bounds(user)?.tail;
        let mut summary = UnreadTotal {
            tail,
            journal,
            by_label: by_label.then(LabelTotals::default),
            ..UnreadTotal::default()
        };
        let mut after = None;
        loop {
            let page = self.memberships(user, after.as_ref(), MAX_PAGE)?;
            after = page.get(MAX_PAGE - 1).map(|(id, _)| id.clone());
            summary.conversations += page.len();
            for (id, membership) in page {
                self.recount(&mut summary, (user, id), Some(membership.read), now_ms)?;
            }
            if after.is_none() {
                return Ok(summary);
            }
        }
    }

    /// Recounts the conversations that changed; `None` if the queue can no longer identify them.
    fn update_total(
        &self,
        user: &UserId,
        mut summary: UnreadTotal,
        now_ms: u64,
    ) -> Result<Option<UnreadTotal>, Fault> {
        let mut changed = BTreeSet::new();
        changed.extend(summary.outdated(now_ms).cloned());
        summary.journal = self.in_hot(|hot| {
            let journal = &hot.journals.fewer_unread;
            match journal.after(summary.journal) {
                Some(new) => {
                    changed.extend(new.filter(|id| summary.counts.contains_key(id)).cloned());
                }
                None => changed.extend(summary.counts.keys().cloned()),
            }
            journal.end
        });
        let tail = self.queue_bounds(user)?.tail;
        let is_complete = self.each_new_span(user, (summary.tail, tail), |span| {
            changed.extend(span.content.needs().map(|(id, _)| id.clone()));
        })?;
        if !is_complete {
            return Ok(None);
        }
        summary.tail = tail;
        for id in changed {
            let read = self.read_up_to(user, &id)?;
            self.recount(&mut summary, (user, id), read, now_ms)?;
        }
        Ok(Some(summary))
    }
}
