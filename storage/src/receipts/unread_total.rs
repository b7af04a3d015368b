//! A user's total unread count. It is cached, and only conversations that changed are recounted.

use std::collections::{BTreeMap, BTreeSet};

use compact_str::CompactString;

use crate::Fault;
use crate::limits::MAX_PAGE;
use crate::messages::ended::Unread;
use crate::model::{ConversationId, UserId};
use crate::store::lookup::Lookup as _;
use crate::store::query::lists::MembershipLookup as _;
use crate::store::{Thresholds, View};

/// Approximate bytes per conversation in one of the trees.
const ENTRY_BYTES: usize = 112;

#[derive(Debug, Default)]
pub(crate) struct UnreadTotal {
    /// The queue's tail and the journal's end, before the counts were read.
    tail: u64,
    journal: u64,
    /// How many conversations the user had when it was built.
    conversations: usize,
    total: u64,
    /// Those that have unread messages, or had them at some time.
    counts: BTreeMap<ConversationId, Unread>,
    /// Counts indexed by the start and the end of their validity period.
    starts: BTreeSet<(u64, ConversationId)>,
    ends: BTreeSet<(u64, ConversationId)>,
    /// Kept once a label's total was asked for.
    by_label: Option<LabelTotals>,
}

#[derive(Debug, Default)]
struct LabelTotals {
    /// The label and count of each labelled conversation with unread messages.
    counted: BTreeMap<ConversationId, (CompactString, u64)>,
    totals: BTreeMap<CompactString, u64>,
}

impl LabelTotals {
    fn set(&mut self, id: &ConversationId, label: Option<CompactString>, count: u64) {
        if let Some((label, count)) = self.counted.remove(id)
            && let Some(total) = self.totals.remove(&label).filter(|total| *total > count)
        {
            self.totals.insert(label, total - count);
        }
        if let Some(label) = label {
            *self.totals.entry(label.clone()).or_default() += count;
            self.counted.insert(id.clone(), (label, count));
        }
    }
}

impl UnreadTotal {
    fn set(&mut self, id: ConversationId, new: Unread) {
        if let Some(old) = self.counts.remove(&id) {
            self.total -= old.count;
            self.starts.remove(&(old.valid_ms.start, id.clone()));
            self.ends.remove(&(old.valid_ms.end, id.clone()));
        }
        self.total += new.count;
        if new.valid_ms.start > 0 {
            self.starts.insert((new.valid_ms.start, id.clone()));
        }
        if new.valid_ms.end < u64::MAX {
            self.ends.insert((new.valid_ms.end, id.clone()));
        }
        if new != Unread::NONE {
            self.counts.insert(id, new);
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
        self.unread_with_label(user, None, now_ms)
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
    ) -> Result<u64, Fault> {
        let work = |cached: Option<UnreadTotal>| {
            let cached = cached.filter(|it| label.is_none() || it.by_label.is_some());
            let updated =
                cached.map(|cached| self.update_total(user, cached, now_ms)).transpose()?;
            let count_all = || self.count_all(user, label.is_some(), now_ms);
            let summary = updated.flatten().map_or_else(count_all, Ok)?;
            let total = match label.zip(summary.by_label.as_ref()) {
                Some((label, by_label)) => by_label.totals.get(label).copied().unwrap_or(0),
                None => summary.total,
            };
            Ok((summary, total))
        };
        self.summaries.unread.with(user, work, |summary| summary.size(self.thresholds()))
    }

    fn record_unread(
        &self,
        summary: &mut UnreadTotal,
        (user, id): (&UserId, ConversationId),
        unread: Unread,
    ) -> Result<(), Fault> {
        if let Some(by_label) = &mut summary.by_label {
            let label = if unread.count > 0 { self.label_for(&id, user)? } else { None };
            by_label.set(&id, label, unread.count);
        }
        summary.set(id, unread);
        Ok(())
    }

    /// A user's unread count in a conversation; none for a non-member.
    pub(super) fn unread_of(
        &self,
        user: &UserId,
        id: &ConversationId,
        now_ms: u64,
    ) -> Result<Unread, Fault> {
        match self.read_up_to(user, id)?.zip(self.conversation(id)?) {
            Some((read, record)) => self.unread(id, &record, (user, read), now_ms),
            None => Ok(Unread::NONE),
        }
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
                if let Some(record) = self.conversation(&id)? {
                    let unread = self.unread(&id, &record, (user, membership.read), now_ms)?;
                    self.record_unread(&mut summary, (user, id), unread)?;
                }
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
            let unread = self.unread_of(user, &id, now_ms)?;
            self.record_unread(&mut summary, (user, id), unread)?;
        }
        Ok(Some(summary))
    }
}
