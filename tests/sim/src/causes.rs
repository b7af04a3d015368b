//! Checks that every message deletion is justified, by inspecting the [reference store](crate::reference) around each
//! log entry.
//!
//! A visible message may be deleted (*released*) only if it is older than the eviction cutoff, or if its
//! conversation has `until_delivered` retention and no device or webhook awaits it. The cutoff may advance only when
//! Roost's own data filled a disk. A justification (*cause*) counts if it holds before or after the entry.

use std::collections::{BTreeMap, BTreeSet};

use roost_storage::Fault;
use roost_storage::command::{Batch, Command, Retired};
use roost_storage::conversations::ConversationRecord;
use roost_storage::limits::MAX_PAGE;
use roost_storage::messages::HistoryRange;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::queues::ItemContent;
use roost_storage::retention::Retention;
use roost_storage::store::View;
use roost_storage::webhooks::PAUSED_BY_RESTORE;

use crate::space::Disks;

/// State carried between entries.
pub(crate) struct DeletionChecker {
    /// Unconditional deletions that the backend requested, which need no other cause.
    requested: BTreeSet<(ConversationId, u64)>,
    /// The highest timestamp of any entry. Expiry by a wrong clock still counts.
    latest_ms: u64,
    /// Older messages may be evicted: they precede the eviction cutoff, and have the minimum age.
    cutoff_ms: u64,
    disks: Disks,
}

/// A message that must be retained, according to the state before an entry.
pub(crate) struct RequiredMessage {
    conversation: ConversationId,
    record: ConversationRecord,
    seq: u64,
    at_ms: u64,
    /// The queue that awaits it, and its position there; none if its conversation keeps it anyway.
    awaited_by: Option<(UserId, u64)>,
}

/// The conversation that a command purges, and the last sequence purged.
fn released(command: &Command) -> Option<(ConversationId, u64)> {
    match command.unguarded() {
        Command::Retired(Retired::Release { conversation, to })
        | Command::ReleaseDue { conversation, to } => Some((conversation.clone(), *to)),
        _ => None,
    }
}

fn may_change_causes(command: &Command) -> bool {
    released(command).is_none() && !matches!(command, Command::Forwarded(_) | Command::Pipelined(_))
}

impl DeletionChecker {
    /// Before the first entry.
    pub(crate) fn new(disks: Disks) -> Self {
        Self { requested: BTreeSet::new(), latest_ms: 0, cutoff_ms: 0, disks }
    }

    /// Records a command of the backend.
    pub(crate) fn record_request(&mut self, command: &Command) {
        if let Command::Retired(Retired::Release { conversation, to }) = command.unguarded() {
            self.requested.insert((conversation.clone(), *to));
        }
    }

    /// The messages that this batch would purge but that must be retained.
    pub(crate) fn before(
        &mut self,
        view: &View<'_>,
        batch: &Batch,
    ) -> Result<Vec<RequiredMessage>, Fault> {
        self.latest_ms = self.latest_ms.max(batch.at_ms);
        let mut required = Vec::new();
        let releases = batch.commands.iter().filter_map(released);
        let requested = releases.filter(|release| self.requested.contains(release));
        let exempt: Vec<_> = requested.map(|(conversation, _)| conversation).collect();
        for (at, command) in batch.commands.iter().enumerate() {
            let Some((conversation, to)) = released(command) else { continue };
            // Between two other commands, a cause may hold that holds neither before the entry nor after it.
            let is_between = [&batch.commands[..at], &batch.commands[at + 1..]]
                .iter()
                .all(|side| side.iter().any(may_change_causes));
            if !is_between && !exempt.contains(&conversation) {
                required.extend(self.required(view, &conversation, to)?);
            }
        }
        Ok(required)
    }

    /// Describes any deletion by the entry that had no cause.
    pub(crate) fn after(
        &mut self,
        view: &View<'_>,
        required: &[RequiredMessage],
    ) -> Result<Option<String>, Fault> {
        let cutoff_ms = view.oldest()?.before_ms;
        if cutoff_ms > 0 {
            let Some(min_age_ms) = self.disks.evictable_after_ms() else {
                return Ok(Some("messages are evicted, although they filled no disk".to_owned()));
            };
            self.cutoff_ms = cutoff_ms.min((self.latest_ms + 1).saturating_sub(min_age_ms));
        }
        for RequiredMessage { conversation, record: before, seq, at_ms, awaited_by } in required {
            let Some(record) = view.conversation(conversation)? else { continue };
            let retention = before.retention;
            let has_changed = (record.retention, record.existence) != (retention, before.existence);
            if record.released.to < *seq || has_changed || *at_ms < self.cutoff_ms {
                continue;
            }
            let description = format!("message {seq} of {conversation} was released");
            let Some((owner, index)) = awaited_by else {
                return Ok(Some(format!("{description}, whose retention is {retention:?}")));
            };
            let is_reader = owner.is_feed() || view.role_of(owner, conversation)?.is_some();
            if is_reader && first_unacked_item(view, owner)?.is_some_and(|first| first <= *index) {
                return Ok(Some(format!("{description} before {owner:?} took item {index}")));
            }
        }
        Ok(None)
    }

    /// For each reader, the oldest message up to `to` that must be retained.
    fn required(
        &self,
        view: &View<'_>,
        id: &ConversationId,
        to: u64,
    ) -> Result<Vec<RequiredMessage>, Fault> {
        let Some(record) = view.conversation(id)? else { return Ok(Vec::new()) };
        let retained_timestamps = self.retained_timestamps(view, id, to)?;
        let Some((&oldest, _)) = retained_timestamps.first_key_value() else {
            return Ok(Vec::new());
        };
        let required = |seq, awaited_by| RequiredMessage {
            conversation: id.clone(),
            record: record.clone(),
            seq,
            at_ms: retained_timestamps[&seq],
            awaited_by,
        };
        if !matches!(record.retention, Retention::UntilDelivered { .. }) {
            return Ok(vec![required(oldest, None)]);
        }
        let mut all = Vec::new();
        for owner in view.members(id)?.keys().chain([&UserId::feed()]) {
            if let Some((seq, index)) =
                first_unacked_message(view, owner, id, &retained_timestamps)?
            {
                all.push(required(seq, Some((owner.clone(), index))));
            }
        }
        Ok(all)
    }

    /// The timestamps of messages up to `to` that are neither expired nor evictable, by sequence.
    fn retained_timestamps(
        &self,
        view: &View<'_>,
        id: &ConversationId,
        to: u64,
    ) -> Result<BTreeMap<u64, u64>, Fault> {
        let (mut retained_timestamps, mut after) = (BTreeMap::new(), 0);
        while after < to {
            let page =
                view.history(id, None, HistoryRange::After(after), MAX_PAGE, self.latest_ms)?;
            after = page.messages.last().filter(|_| page.more).map_or(to, |last| last.seq);
            let kept = page.messages.iter().filter(|it| it.seq <= to && it.at_ms >= self.cutoff_ms);
            retained_timestamps.extend(kept.map(|message| (message.seq, message.at_ms)));
        }
        Ok(retained_timestamps)
    }
}

/// The first of these messages that some reader of a queue has not acknowledged, and its queue position.
fn first_unacked_message(
    view: &View<'_>,
    owner: &UserId,
    id: &ConversationId,
    messages: &BTreeMap<u64, u64>,
) -> Result<Option<(u64, u64)>, Fault> {
    let Some(first) = first_unacked_item(view, owner)? else { return Ok(None) };
    let mut after = first - 1;
    loop {
        let page = view.queue_page(owner, after, MAX_PAGE, 0)?;
        for item in page.items {
            after = item.seq;
            if let ItemContent::Message { conversation, message } = item.content
                && conversation == *id
                && messages.contains_key(&message.seq)
            {
                return Ok(Some((message.seq, item.seq)));
            }
        }
        if !page.more {
            return Ok(None);
        }
    }
}

/// The first queue item that some reader has not acknowledged, if any. A user without a reader has acknowledged nothing.
fn first_unacked_item(view: &View<'_>, owner: &UserId) -> Result<Option<u64>, Fault> {
    let mut hooks = view.feed().webhooks;
    hooks.retain(|(_, hook)| hook.settings.queue() == *owner);
    let active = hooks.iter().filter(|(_, hook)| {
        hook.settings.paused.as_deref().is_none_or(|why| why == PAUSED_BY_RESTORE)
            && hook.settings.kinds.is_empty()
    });
    let devices = view.devices(owner)?;
    let cursors = devices.iter().map(|(_, device)| device.cursor);
    let cursor = cursors.chain(active.map(|(_, hook)| hook.taken)).min();
    let has_no_reader = !owner.is_feed() && hooks.is_empty() && view.deletion(owner)?.is_none();
    let head = view.queue_bounds(owner)?.head;
    Ok(cursor.or(has_no_reader.then_some(0)).map(|cursor| head.max(cursor + 1)))
}
