//! The single definition of what may be deleted, shared by background scans and `apply`.
//!
//! A scan proposes a command for what [`DeletionPolicy`] allows. `apply` asks [`DeletionPolicy`] again, so writes in between are taken into
//! account.

use std::collections::HashMap;
use std::sync::Arc;

use quick_cache::unsync::Cache;

use super::ages;
use super::eviction_plan::Evictions as _;
use super::limits::{EXPIRED_KEPT_MS, RELEASED_PER_COMMAND, TRIM_STEP};
use super::model::{Retention, RetentionLimits};
use super::retained::Retained as _;
use crate::conversations::ConversationRecord;
use crate::legal_holds;
use crate::limits::MAX_FAN_OUT;
use crate::members::query::MemberLookup;
use crate::messages::Message;
use crate::model::{ConversationId, DeviceId, UserId};
use crate::planted::Bug;
use crate::queues::item::{Resolution, SpanContent};
use crate::queues::runs::Span;
use crate::store::MetadataKey;
use crate::store::lookup::Lookup;
use crate::store::records::State;
use crate::users::UserRecord;
use crate::webhooks::PAUSED_BY_RESTORE;
use crate::{Fault, planted, signals, sites, store, version, wechat};

/// Maximum queues that a [`Backlogs`] cache holds.
const MAX_CACHED: usize = 10_000;

/// Which reasons for deleting count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Reasons {
    /// A conversation's retention, and a queue's limits.
    #[default]
    Settings,
    /// The running eviction round.
    Eviction,
    /// Both.
    All,
}

/// The part of a queue that some reader has not acknowledged.
#[derive(Debug, Default)]
struct Backlog {
    /// The lowest message of each conversation that the inspected items refer to.
    first: HashMap<ConversationId, u64>,
    /// Set if the backlog goes on beyond the inspected items. The rest may refer to any message that was sent at or
    /// after this time, and to any message that changed.
    rest_from_ms: Option<u64>,
}

/// Cached backlogs. They may be stale, so they only indicate where a fresh read is worthwhile.
#[derive(Debug)]
pub(crate) struct Backlogs(Cache<UserId, Arc<Backlog>>);

impl Default for Backlogs {
    fn default() -> Self {
        Self(Cache::new(MAX_CACHED))
    }
}

/// Decides what may be deleted at one time.
pub(crate) struct DeletionPolicy<'a, L> {
    store: &'a L,
    state: &'a State,
    now_ms: u64,
    by_settings: bool,
    /// The newest send time that the running eviction round covers.
    evicted_to_ms: Option<u64>,
}

impl<'a, L: Lookup> DeletionPolicy<'a, L> {
    pub(crate) fn new(
        store: &'a L,
        state: &'a State,
        reasons: Reasons,
        now_ms: u64,
    ) -> Result<Self, Fault> {
        let evicted_to_ms = match reasons {
            Reasons::Settings => None,
            Reasons::Eviction | Reasons::All => store.evicted_to_ms(state.now_ms, now_ms)?,
        };
        Ok(Self { store, state, now_ms, by_settings: reasons != Reasons::Eviction, evicted_to_ms })
    }

    /// The highest sequence, at most `last`, up to which a conversation's messages are deleted or may be deleted.
    ///
    /// Without `cache`, the queues are read after `record` was, so the evidence is at least as new as the messages.
    pub(crate) fn messages_to(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        last: u64,
        cache: Option<&mut Backlogs>,
    ) -> Result<u64, Fault> {
        let last = last.min(record.tail);
        let mut to = record.gone_to().min(last);
        let retention = if self.by_settings { record.retention } else { Retention::Forever };
        // A reader whose clock is slightly behind may still read what has just expired.
        let purge_age_ms = retention.ttl_ms().map(|ttl_ms| ttl_ms.saturating_add(EXPIRED_KEPT_MS));
        let expired_ms =
            purge_age_ms.and_then(|purge_age_ms| self.now_ms.checked_sub(purge_age_ms));
        // Under a legal hold, eviction would only turn messages into copies.
        let evicted_to_ms = match self.evicted_to_ms {
            Some(_) if to < last && legal_holds::covers(self.store, id)? => None,
            to_ms => to_ms,
        };
        if let Some(cutoff_ms) = expired_ms.max(evicted_to_ms) {
            // Eviction spares what a site has yet to send to its hub.
            let unsent = evicted_to_ms.map(|_| sites::first_unsent(self.store, id));
            let unsent = unsent.transpose()?.flatten().unwrap_or(u64::MAX);
            to = self.advance_while(id, to, last, |message| {
                message.at_ms <= cutoff_ms
                    && (message.seq < unsent || Some(message.at_ms) <= expired_ms)
            })?;
        }
        if to < last && matches!(retention, Retention::UntilDelivered { .. }) {
            // A streaming message does not count as delivered.
            let (streaming, mut last) = (signals::keys::streaming_in(id), last);
            if let Some((key, _)) =
                self.store.metadata_after(streaming, &signals::keys::streaming(id, to), 1)?.pop()
            {
                last = last.min(store::keys::last_number(&key)? - 1);
            }
            // Nor does a message that awaits its file.
            if let Some(seq) = wechat::next_awaiting(self.store, id, to)? {
                last = last.min(seq - 1);
            }
            to = self.delivered_to(id, to, last, cache)?;
        }
        Ok(to)
    }

    /// The last message of the run after `to` that `is_due` accepts, `last` at most.
    fn advance_while(
        &self,
        id: &ConversationId,
        mut to: u64,
        last: u64,
        is_due: impl Fn(&Message) -> bool,
    ) -> Result<u64, Fault> {
        // The first message usually stays.
        let mut step = 1;
        while to < last {
            let end = last.min(to + step);
            let messages = self.store.remaining_messages(id, to + 1, end)?;
            if let Some(first_retained) = messages.iter().find(|message| !is_due(message)) {
                return Ok(first_retained.seq - 1);
            }
            (to, step) = (end, RELEASED_PER_COMMAND);
        }
        Ok(to)
    }

    /// The last message in `gone_to..=last` up to which all readers have all messages.
    fn delivered_to(
        &self,
        id: &ConversationId,
        gone_to: u64,
        mut last: u64,
        mut cache: Option<&mut Backlogs>,
    ) -> Result<u64, Fault> {
        let members = MemberLookup::members(self.store, id)?;
        // All members together cost no more references than the largest send.
        let items_per_member = ((MAX_FAN_OUT / members.len().max(1)) as u64).clamp(1, TRIM_STEP);
        let feed = UserId::feed();
        let queues =
            members.keys().map(|user| (user, items_per_member)).chain([(&feed, TRIM_STEP)]);
        let mut rest_from_ms: Option<u64> = None;
        for (owner, inspected) in queues {
            let backlog = match &mut cache {
                Some(Backlogs(cached)) => match cached.get(owner).cloned() {
                    Some(known) => known,
                    None => {
                        let backlog = Arc::new(self.backlog(owner, TRIM_STEP)?);
                        cached.insert(owner.clone(), backlog.clone());
                        backlog
                    }
                },
                None => Arc::new(self.backlog(owner, inspected)?),
            };
            last = backlog.first.get(id).map_or(last, |first| last.min(first - 1));
            if last <= gone_to {
                return Ok(gone_to);
            }
            rest_from_ms = rest_from_ms.into_iter().chain(backlog.rest_from_ms).min();
        }
        let Some(from_ms) = rest_from_ms else { return Ok(last) };
        self.advance_while(id, gone_to, last, |message| {
            message.at_ms < from_ms && !message.has_changed()
        })
    }

    /// The lowest cursor of a queue's readers; `None` if there is no reader to wait for.
    fn cursor(&self, owner: &UserId) -> Result<Option<u64>, Fault> {
        let hooks = self.state.feed.webhooks();
        if owner.is_feed() {
            // A webhook paused by a restore still counts as a reader: no operator chose to let it miss messages.
            let still_counts =
                |why: &str| why == PAUSED_BY_RESTORE && self.state.since(version::RESTORES);
            let active = hooks.filter(|hook| {
                hook.settings.user.is_none()
                    && hook.settings.paused.as_deref().is_none_or(still_counts)
            });
            return Ok(active.map(|hook| hook.taken).min());
        }
        let devices = self.store.devices(owner)?.into_iter();
        let is_reader = |id: &DeviceId, cursor| cursor > 0 || !id.is_passive();
        let devices = devices.filter(|(id, device)| is_reader(id, device.cursor));
        // A bot that answers in the user's name counts as a device.
        let bots = hooks.filter(|hook| hook.settings.user.as_ref() == Some(owner));
        let cursors = devices.map(|(_, device)| device.cursor).chain(bots.map(|hook| hook.taken));
        let cursor = if planted::is(Bug::DeliveredToOne) { cursors.max() } else { cursors.min() };
        // A user without a device has acknowledged nothing.
        Ok(Some(cursor.unwrap_or(0)))
    }

    /// Reads the first `inspected` items of a queue's backlog.
    fn backlog(&self, owner: &UserId, inspected: u64) -> Result<Backlog, Fault> {
        let mut backlog = Backlog::default();
        let Some(cursor) = self.cursor(owner)? else { return Ok(backlog) };
        let Some(UserRecord { head, tail, .. }) = self.store.user(owner)? else {
            return Ok(backlog);
        };
        let from = head.max(cursor + 1);
        let to = tail.min(from + inspected - 1);
        let spans = self.remaining_spans(owner, from, to)?;
        let mut newest = None;
        for span in &spans {
            if let Resolution::Messages { conversation, first_seq, count, .. } =
                span.content.resolution()
            {
                let first = backlog.first.entry(conversation.clone()).or_insert(first_seq);
                *first = first_seq.min(*first);
                if matches!(span.content, SpanContent::Messages { .. }) {
                    newest = Some((conversation, first_seq + (count - 1)));
                }
            }
        }
        if to < tail {
            let newest = match newest {
                Some((id, seq)) => self.store.remaining_messages(id, seq, seq)?.pop(),
                None => None,
            };
            // Later items were stamped no earlier, unless the clock was set back since.
            let at_ms = newest.map(|message| message.at_ms);
            let at_ms = at_ms.filter(|at_ms| !self.state.is_out_of_order(1, *at_ms));
            backlog.rest_from_ms = Some(at_ms.unwrap_or(0));
        }
        Ok(backlog)
    }

    /// The references in `from..=to`, without those that were trimmed since the caller read the queue's bounds.
    pub(super) fn remaining_spans(
        &self,
        user: &UserId,
        from: u64,
        to: u64,
    ) -> Result<Vec<Span>, Fault> {
        if from > to {
            return Ok(Vec::new());
        }
        self.store.spans(user, from, to).or_else(|gap| match self.store.user(user)? {
            Some(record) if record.head > from => self.remaining_spans(user, record.head, to),
            _ => Err(gap),
        })
    }

    /// The head that a queue's item limit requires, and the cutoff time for trimming by age.
    pub(super) fn queue_limits(
        &self,
        record: UserRecord,
        limits: RetentionLimits,
    ) -> (u64, Option<u64>) {
        let RetentionLimits { items, ms } =
            if self.by_settings { limits } else { RetentionLimits::default() };
        let head = items.map_or(0, |items| (record.tail + 1).saturating_sub(items));
        let cutoff_ms = ms.and_then(|ms| self.now_ms.checked_sub(ms));
        (head.max(record.head), cutoff_ms.max(self.evicted_to_ms))
    }

    /// How far a queue may be trimmed, at most to `target_head`. Items are trimmed by age only if the last of them is an
    /// old enough message, which takes a single lookup.
    pub(crate) fn queue_head(&self, user: &UserId, target_head: u64) -> Result<u64, Fault> {
        let Some(record) = self.store.user(user)? else { return Ok(0) };
        if user.is_feed() {
            return Ok(record.head);
        }
        let target_head = target_head.min(record.tail + 1);
        let (head, cutoff_ms) = self.queue_limits(record, configured_limits(self.store, user)?);
        if target_head > head
            && let Some(cutoff_ms) = cutoff_ms
            && let Some(span) = self.remaining_spans(user, target_head - 1, target_head - 1)?.pop()
            && let SpanContent::Messages { conversation, first_seq, .. } = &span.content
            && ages::send_time_bound(self.store, conversation, *first_seq)?.at_ms <= cutoff_ms
        {
            return Ok(target_head);
        }
        Ok(head.min(target_head))
    }
}

/// The limits of a user's queue.
pub(super) fn configured_limits(
    store: &impl Lookup,
    user: &UserId,
) -> Result<RetentionLimits, Fault> {
    let own = store.metadata_at(&store::keys::metadata(&MetadataKey::Queue(user.clone())))?;
    let value = if own.is_some() {
        own
    } else {
        store.metadata_at(&store::keys::metadata(&MetadataKey::Queues))?
    };
    Ok(value.map(|value| RetentionLimits::read(&value)).unwrap_or_default())
}
