//! An oracle for background deletion: computes the most that the documented settings allow a job to delete.
//!
//! It shares no code with the reference model's deletion commands, so it checks those too.

use std::collections::BTreeMap;

use roost_storage::messages::{Message, Progress};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::reports::REPORT_KEPT_MS;
use roost_storage::retention::{Eviction, Oldest, Retention, RetentionLimits};
use roost_storage::store::MetadataKey;

use super::feed::Event;
use super::{Model, Reference, User};

/// The position up to which each conversation and queue is deleted, or may be.
#[derive(Debug, Default)]
pub(crate) struct DeletionLimits {
    pub(crate) messages: BTreeMap<ConversationId, u64>,
    pub(crate) items: BTreeMap<UserId, u64>,
    /// The reports that must stay.
    pub(crate) kept_reports: Vec<u64>,
}

/// For each conversation, the latest time at which each of its purged messages can have been sent.
type PurgedSendTimes<'a> = BTreeMap<&'a ConversationId, Vec<u64>>;

impl Model {
    pub(crate) fn deletion_limits(&self) -> DeletionLimits {
        let evicted_before_ms = self.evicted_before_ms();
        let awaited = self.first_unacknowledged();
        let mut causes = DeletionLimits::default();
        for (id, known) in self.conversations.iter().filter(|(_, known)| !known.deleted) {
            let delivered_to = match known.retention {
                Retention::UntilDelivered { .. } => awaited.get(id).map_or(u64::MAX, |it| *it),
                Retention::Forever | Retention::Ttl { .. } => 0,
            };
            let ttl_ms = known.retention.ttl_ms();
            // What has expired does not return with the default.
            let time_ms = match self.due_default(id) {
                Some(_) => self.visibility_time_ms().max(self.settled_ms()),
                None => self.settled_ms(),
            };
            let has_cause = |message: &&Message| {
                // An expired streaming message will never be completed.
                let is_streaming = message.progress() == Progress::Streaming
                    && message.expires_at_ms.is_none_or(|ends_ms| self.settled_ms() < ends_ms);
                message.seq <= delivered_to && !is_streaming
                    || ttl_ms.is_some_and(|ttl_ms| message.at_ms + ttl_ms <= time_ms)
                    || message.at_ms < evicted_before_ms
            };
            let more =
                known.messages[known.soft_deleted_seq..].iter().take_while(has_cause).count();
            causes.messages.insert(id.clone(), (known.soft_deleted_seq + more) as u64);
        }
        let purged = self.purged_send_times();
        for (id, user) in &self.users {
            let count = self.trimmable(id, user, evicted_before_ms, &purged);
            causes.items.insert(id.clone(), count as u64);
        }
        let retained = self.reports().filter(|report| {
            self.settled_ms() < report.at_ms + REPORT_KEPT_MS
                && self.check_exist([&report.reporter]).is_ok()
                && (self.threads.supports_stops || self.check_exist([&report.user]).is_ok())
        });
        DeletionLimits { kept_reports: retained.map(|report| report.id).collect(), ..causes }
    }

    /// Eviction needs to be switched on, a running round, and the minimum age.
    fn evicted_before_ms(&self) -> u64 {
        let is_on = self
            .metadata()
            .get(&MetadataKey::Oldest)
            .is_some_and(|record| Oldest::read(record).is_enabled);
        let Eviction { cutoff_ms, min_age_ms, .. } = self.eviction();
        match (is_on, min_age_ms) {
            (false, _) => 0,
            (true, 0) => cutoff_ms,
            (true, _) => cutoff_ms.min((self.settled_ms() + 1).saturating_sub(min_age_ms)),
        }
    }

    /// For each conversation, the number of messages before the first unacknowledged one.
    fn first_unacknowledged(&self) -> BTreeMap<&ConversationId, u64> {
        let hooks = || self.feed.webhooks.values();
        let mut unacknowledged: Vec<(Option<&UserId>, &Reference)> = Vec::new();
        for (id, user) in &self.users {
            let bots = hooks().filter(|hook| hook.settings.user.as_ref() == Some(id));
            let cursors = user.devices.iter().map(|(id, (_, cursor))| (id.as_str(), *cursor));
            let cursors = cursors.filter(|device| *device != ("cli-send", 0)).map(|(_, it)| it);
            let acked_seq = cursors.chain(bots.map(|hook| hook.taken)).min().unwrap_or(0) as usize;
            unacknowledged
                .extend(user.queue[acked_seq.max(user.trimmed)..].iter().map(|it| (Some(id), it)));
        }
        let active = hooks().filter(|it| self.awaits_feed(&it.settings));
        if let Some(acked_seq) = active.map(|hook| hook.taken as usize).min() {
            let events = self.feed.events[acked_seq.max(self.feed.trimmed)..].iter();
            unacknowledged.extend(events.filter_map(Event::reference).map(|it| (None, it)));
        }
        let mut first = BTreeMap::new();
        for (reader, reference) in unacknowledged {
            if let Reference::Message(id, index)
            | Reference::Revision(id, index)
            | Reference::Reaction(id, index, ..) = reference
                && reader.is_none_or(|user| self.is_member(user, id))
                && *index >= self.conversations[id].soft_deleted_seq
            {
                let known = first.entry(id).or_insert(u64::MAX);
                *known = (*index as u64).min(*known);
            }
        }
        first
    }

    /// A message is no younger than a later one of its conversation, even if the clock was set back between them. The times
    /// come from the queues, since an imported message's timestamp proves nothing about earlier messages.
    fn purged_send_times(&self) -> PurgedSendTimes<'_> {
        let mut all = PurgedSendTimes::new();
        for (item, at_ms) in self.users.values().flat_map(|it| it.queue.iter().zip(&it.times)) {
            if let Reference::Message(id, index) = item
                && let purged @ 1.. = self.conversations[id].soft_deleted_seq
            {
                let times = all.entry(id).or_insert_with(|| vec![u64::MAX; purged]);
                let bound_ms = &mut times[(*index).min(purged - 1)];
                *bound_ms = (*at_ms).min(*bound_ms);
            }
        }
        for times in all.values_mut() {
            for index in (1..times.len()).rev() {
                times[index - 1] = times[index - 1].min(times[index]);
            }
        }
        all
    }

    /// How many items of a queue may be trimmed.
    fn trimmable(
        &self,
        id: &UserId,
        user: &User,
        evicted_before_ms: u64,
        purged: &PurgedSendTimes<'_>,
    ) -> usize {
        if self.check_exist([id]).is_err() {
            return usize::MAX;
        }
        let record = self
            .metadata()
            .get(&MetadataKey::Queue(id.clone()))
            .or(self.metadata().get(&MetadataKey::Queues));
        let RetentionLimits { items, ms } =
            record.map(|record| RetentionLimits::read(record)).unwrap_or_default();
        let by_count = items.map_or(0, |items| user.queue.len().saturating_sub(items as usize));
        let is_old = |at_ms: &u64| {
            *at_ms < evicted_before_ms
                || ms.is_some_and(|ms| at_ms.saturating_add(ms) <= self.settled_ms())
        };
        let mut times = user.queue.iter().zip(&user.times).map(|(item, at_ms)| match item {
            Reference::Message(id, index) => {
                purged.get(id).and_then(|times| times.get(*index)).unwrap_or(at_ms)
            }
            _ => at_ms,
        });
        // Items before an expired one are expired too, regardless of their timestamps.
        let by_age = times.rposition(is_old).map_or(0, |index| index + 1);
        user.trimmed.max(by_count).max(by_age)
    }
}
