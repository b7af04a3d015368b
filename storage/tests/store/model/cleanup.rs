//! Reference model: eviction, and the commands that delete old messages (`ReleaseDue`) and queue items (`TrimDue`) only
//! as far as retention or eviction allows.

use std::collections::BTreeMap;

use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::limits::MAX_FAN_OUT;
use roost_storage::messages::{MAX_TTL_MS, Message};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::retention::{
    EXPIRED_KEPT_MS, EvictStep, Eviction, Oldest, RELEASED_PER_COMMAND, Retention, RetentionLimits,
    Shortage, TRIM_STEP,
};
use roost_storage::store::MetadataKey;

use super::{Model, Reference, bad_request, no_conversation, unsupported_version};

#[derive(Debug, Default)]
pub(super) struct CleanupState {
    /// Whether version 6 is active.
    pub(super) is_supported: bool,
    eviction: Eviction,
    /// Per conversation, upper bounds on the send times of purged messages, as (index, time).
    marks: BTreeMap<ConversationId, Vec<(usize, u64)>>,
}

impl Model {
    pub(crate) fn eviction(&self) -> Eviction {
        self.cleanup.eviction
    }

    fn require_eviction_version(&self) -> Result<(), Rejection> {
        if self.cleanup.is_supported { Ok(()) } else { Err(unsupported_version()) }
    }

    pub(super) fn eviction_setting(&self) -> Oldest {
        self.metadata()
            .get(&MetadataKey::Oldest)
            .map(|record| Oldest::read(record))
            .unwrap_or_default()
    }

    pub(super) fn set_eviction(
        &mut self,
        enabled: Option<bool>,
        min_age_ms: Option<u64>,
    ) -> Outcome {
        self.require_eviction_version()?;
        if min_age_ms > Some(MAX_TTL_MS) {
            return Err(bad_request());
        }
        let before = self.eviction_setting();
        let (is_enabled, eviction) =
            (enabled.unwrap_or(before.is_enabled), &mut self.cleanup.eviction);
        let min_age_ms = min_age_ms.unwrap_or(eviction.min_age_ms);
        if (is_enabled, min_age_ms) != (before.is_enabled, eviction.min_age_ms) {
            (eviction.min_age_ms, eviction.cutoff_ms, eviction.waiting) = (min_age_ms, 0, None);
        }
        eviction.version += 1;
        self.set_metadata(MetadataKey::Oldest, Some(Oldest { is_enabled, ..before }.to_metadata()))
    }

    pub(super) fn evict(&mut self, version: u64, step: EvictStep) -> Outcome {
        self.require_eviction_version()?;
        let (setting, mut eviction) = (self.eviction_setting(), self.cleanup.eviction);
        if version != eviction.version {
            return Err(bad_request());
        }
        match step {
            EvictStep::Begin { .. } if !setting.is_enabled || eviction.cutoff_ms > 0 => {
                return Err(bad_request());
            }
            EvictStep::Begin { before_ms, node, held } => {
                eviction.cutoff_ms = before_ms.min(self.now_ms);
                eviction.rounds += 1;
                eviction.waiting = Some(Shortage { node, held });
                let before_ms = setting.before_ms.max(eviction.cutoff_ms);
                self.set_metadata(
                    MetadataKey::Oldest,
                    Some(Oldest { before_ms, ..setting }.to_metadata()),
                )?;
            }
            EvictStep::Finish => eviction.cutoff_ms = 0,
            EvictStep::Recovered => (eviction.cutoff_ms, eviction.waiting) = (0, None),
        }
        self.cleanup.eviction = Eviction { version: version + 1, ..eviction };
        Ok(Reply::Done)
    }

    /// Whether the current eviction round covers a message sent at `at_ms`.
    pub(super) fn is_evicted(&self, at_ms: u64) -> bool {
        let Eviction { cutoff_ms, min_age_ms, .. } = self.cleanup.eviction;
        let is_old_enough = min_age_ms == 0 || at_ms + min_age_ms <= self.settled_ms();
        self.eviction_setting().is_enabled
            && at_ms < cutoff_ms
            && cutoff_ms <= self.now_ms
            && is_old_enough
    }

    pub(super) fn release_due(&mut self, id: &ConversationId, to: u64) -> Outcome {
        self.require_eviction_version()?;
        let conversation = self.conversations.get(id).ok_or_else(no_conversation)?;
        let max = conversation
            .messages
            .len()
            .min(conversation.purged_seq + RELEASED_PER_COMMAND as usize);
        let last = max.min(to as usize);
        let is_expired = |message: &Message| {
            let ends_ms = conversation.retention.ttl_ms().map(|ttl_ms| message.at_ms + ttl_ms);
            ends_ms.is_some_and(|ends_ms| ends_ms + EXPIRED_KEPT_MS <= self.settled_ms())
                || self.is_evicted(message.at_ms) && !self.is_under_hold(id)
        };
        let mut to = conversation.soft_deleted_seq.min(last);
        to += conversation.messages[to..last]
            .iter()
            .take_while(|message| is_expired(message))
            .count();
        if matches!(conversation.retention, Retention::UntilDelivered { .. }) {
            let items_per_member =
                (MAX_FAN_OUT / conversation.members.len().max(1)).min(TRIM_STEP as usize);
            let streaming = self.streaming().into_iter().filter(|(target, ..)| target == id);
            let streaming =
                streaming.map(|(_, seq, _)| seq as usize - 1).find(|index| *index >= to);
            let mut delivered = last.min(streaming.unwrap_or(last));
            for (_, seq, _) in
                self.awaited_media().iter().filter(|it| it.0 == *id && it.1 > to as u64)
            {
                delivered = delivered.min(*seq as usize - 1);
            }
            for user in conversation.members.keys() {
                delivered = self.delivered_prefix_end(
                    id,
                    to..delivered,
                    &self.backlog(user),
                    items_per_member,
                );
            }
            to = self.delivered_prefix_end(
                id,
                to..delivered,
                &self.feed_backlog(),
                TRIM_STEP as usize,
            );
        }
        let purged = conversation.purged_seq..to.min(conversation.messages.len().saturating_sub(1));
        let sent: Vec<_> =
            purged.map(|index| (index, conversation.messages[index].at_ms)).collect();
        record_send_times(self.cleanup.marks.entry(id.clone()).or_default(), sent);
        self.release(id, to as u64)
    }

    /// The items that some reader of a user's queue has not acknowledged.
    fn backlog(&self, user: &UserId) -> Vec<Option<&Reference>> {
        let account = &self.users[user];
        let devices = account.devices.iter().map(|(id, device)| (id.as_str(), device.1));
        let readers = devices.filter(|device| !matches!(device, ("cli-send" | "cli-view", 0)));
        let cursor = readers.map(|(_, cursor)| cursor).chain(self.bot_cursors(user)).min();
        let from = account.trimmed.max(cursor.unwrap_or(0) as usize);
        account.queue.iter().skip(from).map(Some).collect()
    }

    /// The end of the prefix of these messages that a reader with this backlog has received. Only the start of a long
    /// backlog is inspected; the rest is judged by time.
    fn delivered_prefix_end(
        &self,
        id: &ConversationId,
        indexes: std::ops::Range<usize>,
        backlog: &[Option<&Reference>],
        inspected: usize,
    ) -> usize {
        let inspected_items = backlog.iter().take(inspected).flatten();
        let awaited = inspected_items.clone().filter_map(|reference| match reference {
            Reference::Message(target, index)
            | Reference::Revision(target, index)
            | Reference::Reaction(target, index, ..) => (target == id).then_some(*index),
            _ => None,
        });
        let end = awaited.fold(indexes.end, usize::min).max(indexes.start);
        if backlog.len() <= inspected {
            return end;
        }
        let mut messages = inspected_items.filter_map(|reference| match reference {
            Reference::Message(target, index) => Some((&self.conversations[target], *index)),
            _ => None,
        });
        let newest = messages.next_back().filter(|(target, index)| *index >= target.purged_seq);
        let newest_ms = newest.map(|(target, index)| target.messages[index].at_ms);
        let from_ms = newest_ms.filter(|at_ms| self.peak_ms() < *at_ms).unwrap_or(0);
        let conversation = &self.conversations[id];
        let may_be_awaited = |index: &usize| {
            let message = &conversation.messages[*index];
            let has_reactions = message.more.as_ref().is_some_and(|it| !it.reactions.is_empty());
            message.at_ms >= from_ms
                || conversation.changes.contains_key(index)
                || has_reactions
                || message.replies().last > 0
        };
        (indexes.start..end).find(may_be_awaited).unwrap_or(end)
    }

    pub(super) fn trim_due(&mut self, user: &UserId, head: u64) -> Outcome {
        self.require_eviction_version()?;
        let account = self.users.get(user).ok_or_else(|| Rejection::NotFound("user".to_owned()))?;
        let record = self
            .metadata()
            .get(&MetadataKey::Queue(user.clone()))
            .or(self.metadata().get(&MetadataKey::Queues));
        let RetentionLimits { items, ms } =
            record.map(|record| RetentionLimits::read(record)).unwrap_or_default();
        let requested = (head as usize).saturating_sub(1).min(account.queue.len());
        let is_old = match account.queue[..requested].last() {
            Some(Reference::Message(id, index)) => {
                let at_ms = self.send_time_bound_ms(id, *index);
                ms.is_some_and(|ms| ms <= self.settled_ms() && at_ms <= self.settled_ms() - ms)
                    || self.is_evicted(at_ms)
            }
            _ => false,
        };
        let surplus = items.map_or(0, |items| account.queue.len().saturating_sub(items as usize));
        let to = if is_old { requested } else { requested.min(surplus) };
        let account = self.users.get_mut(user).unwrap();
        account.trimmed = to.clamp(account.trimmed, account.trimmed + TRIM_STEP as usize);
        Ok(Reply::Done)
    }

    /// The best known upper bound on a message's send time.
    fn send_time_bound_ms(&self, id: &ConversationId, index: usize) -> u64 {
        let conversation = &self.conversations[id];
        let mark = self.cleanup.marks.get(id).into_iter().flatten().find(|(to, _)| index <= *to);
        let at_ms = mark.map_or(
            conversation.messages[index.max(conversation.purged_seq)].at_ms,
            |(_, at_ms)| *at_ms,
        );
        let restarted_ms =
            self.imports.restarted_ms.get(id).filter(|_| index < conversation.purged_seq);
        at_ms.max(restarted_ms.copied().unwrap_or(0))
    }
}

/// Records the send times of purged messages, merging those within a second or an eighth of their age.
fn record_send_times(marks: &mut Vec<(usize, u64)>, sent: Vec<(usize, u64)>) {
    if sent.is_empty() {
        return;
    }
    for (index, at_ms) in sent {
        marks.retain(|(_, earlier_ms)| *earlier_ms < at_ms);
        marks.push((index, at_ms));
    }
    let newest_ms = marks[marks.len() - 1].1;
    let mut middle = 1;
    while middle + 1 < marks.len() {
        let (before_ms, after_ms) = (marks[middle - 1].1, marks[middle + 1].1);
        if after_ms - before_ms <= ((newest_ms - after_ms) / 8).max(1_000) {
            marks.remove(middle);
        } else {
            middle += 1;
        }
    }
}
