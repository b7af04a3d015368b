//! The event feed: a queue owned by a [pseudo-user](UserId::feed).
//!
//! It references every message, edit, recall, read position, and change of a membership, conversation or user, in apply
//! order. A send therefore costs one more recipient while the feed is on, and nothing otherwise. Later commands trim it
//! to its limits in steps.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::limits::{
    FEED_MARKS, MAX_URL_BYTES, MAX_WEBHOOK_KINDS, MAX_WEBHOOK_SECRETS, MAX_WEBHOOKS,
};
use super::model::{FeedLimits, FeedStatus, Webhook, WebhookSettings};
use crate::command::{Rejection, Reply};
use crate::limits::MAX_EPOCHS;
use crate::model::{UserId, WebhookId};
use crate::retention::{TRIM_STEP, trim};
use crate::store::lookup::Lookup as _;
use crate::store::records::State;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, View, metadata};
use crate::users::UserRecord;
use crate::{Fault, store, users, version};

/// The feed's state, apart from its queue.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Feed {
    /// The feed's retention; `None` without a feed.
    pub(crate) retention_limits: Option<FeedLimits>,
    /// Samples of the next event's number over time, ascending.
    samples: Vec<TailSample>,
    webhooks: BTreeMap<WebhookId, Webhook>,
    /// The first event of each epoch that wrote some, with the epoch's ID: after a restore the same
    /// numbers are given again, to other events.
    epochs: Vec<(u64, u64)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct TailSample {
    next: u64,
    at_ms: u64,
}

impl Feed {
    /// The oldest event that retention keeps, given the queue's bounds.
    fn first_kept(&self, record: UserRecord, now_ms: u64) -> u64 {
        let Some(retention) = self.retention_limits else { return record.tail + 1 };
        let is_old = |sample: &&TailSample| sample.at_ms.saturating_add(retention.ms) <= now_ms;
        let by_time = self.samples.iter().take_while(is_old).last().map_or(1, |sample| sample.next);
        by_time.max((record.tail + 1).saturating_sub(retention.events)).max(record.head)
    }

    /// Whether the next sample of the queue's tail is due.
    fn is_sample_due(&self, now_ms: u64) -> bool {
        let Some(retention) = self.retention_limits else { return false };
        let due = |sample: &TailSample| {
            sample.at_ms.saturating_add(retention.ms / FEED_MARKS as u64) <= now_ms
        };
        self.samples.last().is_none_or(due)
    }

    pub(crate) fn record_sample(&mut self, next: u64, at_ms: u64) {
        // Keep one more sample than the retention period has steps, so that the oldest lies outside the period.
        if self.samples.len() > FEED_MARKS {
            self.samples.remove(0);
        }
        self.samples.push(TailSample { next, at_ms });
    }

    /// Whether the feed's pseudo-user exists. It is excluded from user counts.
    pub(crate) fn has_queue(&self) -> bool {
        self.retention_limits.is_some() || !self.samples.is_empty()
    }

    /// The settings of a webhook, if it exists.
    pub(crate) fn settings_of(&self, id: &WebhookId) -> Option<&WebhookSettings> {
        self.webhooks.get(id).map(|hook| &hook.settings)
    }

    pub(crate) fn webhooks(&self) -> impl Iterator<Item = &Webhook> {
        self.webhooks.values()
    }

    /// The feed's public status.
    pub(crate) fn status(&self) -> FeedStatus {
        let webhooks = self.webhooks.iter().map(|(id, hook)| (id.clone(), hook.clone()));
        FeedStatus {
            retention_limits: self.retention_limits,
            webhooks: webhooks.collect(),
            epochs: self.epochs.clone(),
        }
    }

    /// Records to which epoch the events from `next` on belong.
    fn begin_epoch(&mut self, next: u64, epoch: u64) {
        self.epochs.retain(|(first, _)| *first != next);
        if self.epochs.len() >= MAX_EPOCHS {
            self.epochs.remove(0);
        }
        self.epochs.push((next, epoch));
    }
}

impl State {
    fn feed_mut(&mut self) -> &mut Feed {
        Arc::make_mut(&mut self.feed)
    }
}

/// Enables or disables the feed, or changes its retention.
pub(crate) fn set_retention(
    tx: &mut Tx<'_>,
    retention_limits: Option<FeedLimits>,
) -> Result<Reply, Refusal> {
    if retention_limits
        .is_some_and(|retention_limits| retention_limits.ms == 0 || retention_limits.events == 0)
    {
        return Err(Rejection::BadRequest("a feed keeps something".to_owned()).into());
    }
    let mut webhooks = tx.ledger.state.feed.webhooks.values();
    if retention_limits.is_none() && webhooks.any(|hook| hook.settings.user.is_none()) {
        return Err(Rejection::BadRequest("webhooks need the feed".to_owned()).into());
    }
    apply_retention(tx, retention_limits)?;
    Ok(Reply::Done)
}

fn apply_retention(tx: &mut Tx<'_>, retention_limits: Option<FeedLimits>) -> Result<(), Fault> {
    let enables_feed =
        retention_limits.is_some() && tx.ledger.state.feed.retention_limits.is_none();
    // A sample shows that a disabled feed once had a queue, even if it was enabled and disabled in one entry.
    if enables_feed && !tx.before(version::CONDITIONS) && tx.ledger.state.feed.samples.is_empty() {
        let (next, now_ms) =
            (queue_record(tx, &UserId::feed())?.tail + 1, tx.ledger.state.settled_ms());
        tx.ledger.state.feed_mut().record_sample(next, now_ms);
    }
    tx.ledger.state.feed_mut().retention_limits = retention_limits;
    if enables_feed {
        record_epoch(tx)?;
    }
    load_feed_queue(tx)
}

/// Records which epoch writes from now on, if there is a feed.
pub(crate) fn record_epoch(tx: &mut Tx<'_>) -> Result<(), Fault> {
    if let (Some(_), Some(mark)) = (tx.ledger.state.feed.retention_limits, tx.ledger.state.mark()) {
        let next = queue_record(tx, &UserId::feed())?.tail + 1;
        tx.ledger.state.feed_mut().begin_epoch(next, mark.epoch);
    }
    Ok(())
}

/// Creates or changes a webhook. `after` overrides its start, which is otherwise its current position or the next new
/// event.
pub(crate) fn set_webhook(
    tx: &mut Tx<'_>,
    id: WebhookId,
    settings: WebhookSettings,
    after: Option<u64>,
) -> Result<Reply, Refusal> {
    check_settings(&settings)?;
    if !tx.before(version::CONDITIONS) {
        users::delete::check_not_deleted(tx, &settings.user)?;
    }
    let UserRecord { tail, .. } = queue_record(tx, &settings.queue())?;
    let feed = &tx.ledger.state.feed;
    let existing = feed.webhooks.get(&id);
    if existing.is_none() && feed.webhooks.len() >= MAX_WEBHOOKS {
        return Err(Rejection::TooLarge(format!("{MAX_WEBHOOKS} webhooks are there")).into());
    }
    if after.is_some_and(|after| after > tail) {
        return Err(Rejection::BadRequest("there is no such event yet".to_owned()).into());
    }
    let on_same_queue = existing.filter(|existing| existing.settings.user == settings.user);
    let (taken, next, epoch) = match (after, on_same_queue) {
        (Some(after), _) => (after, after, 0),
        (None, Some(existing)) => (existing.taken, existing.next, existing.epoch),
        (None, None) => (tail, tail, 0),
    };
    let created_at_ms = existing.map_or(tx.now_ms(), |existing| existing.created_at_ms);
    let enables_feed = feed.retention_limits.is_none() && settings.user.is_none();
    let feed = tx.ledger.state.feed_mut();
    feed.webhooks.insert(id, Webhook { settings, created_at_ms, taken, next, epoch });
    if enables_feed {
        apply_retention(tx, Some(FeedLimits::default()))?;
    }
    Ok(Reply::Done)
}

fn check_settings(settings: &WebhookSettings) -> Result<(), Rejection> {
    let WebhookSettings { user: _, url, secrets, kinds, paused } = settings;
    let texts = secrets.iter().chain(kinds).chain(paused);
    let sizes = [
        ("bytes of the url", url.len(), MAX_URL_BYTES),
        ("secrets", secrets.len(), MAX_WEBHOOK_SECRETS),
        ("kinds", kinds.len(), MAX_WEBHOOK_KINDS),
        ("bytes of a text", texts.map(String::len).max().unwrap_or(0), 256),
    ];
    sizes.into_iter().try_for_each(|(what, size, max)| store::apply::check_size(what, size, max))
}

pub(crate) fn remove_webhook(tx: &mut Tx<'_>, id: WebhookId) -> Result<Reply, Refusal> {
    let removed = tx.ledger.state.feed_mut().webhooks.remove(&id);
    removed.ok_or_else(|| Rejection::NotFound("webhook".to_owned()))?;
    forget_webhook(tx, id)?;
    Ok(Reply::Deleted)
}

/// Removes the webhooks that read a user's queue; returns their names.
pub(crate) fn remove_user_webhooks(tx: &mut Tx<'_>, user: &UserId) -> Vec<WebhookId> {
    let all = tx.ledger.state.feed.webhooks.iter();
    let readers = all.filter(|(_, hook)| hook.settings.user.as_ref() == Some(user));
    let removed: Vec<WebhookId> = readers.map(|(id, _)| id.clone()).collect();
    for id in &removed {
        tx.ledger.state.feed_mut().webhooks.remove(id);
    }
    removed
}

/// Records that a receiver acknowledged the events up to `taken`, and that its next call ends at `next`. If its replies
/// are to be sent, returns the bot's user and the position at which the acknowledged call began.
pub(crate) fn deliver(
    tx: &mut Tx<'_>,
    id: &WebhookId,
    taken: u64,
    next: u64,
) -> Result<Option<(UserId, u64)>, Refusal> {
    let not_found = || Rejection::NotFound("webhook".to_owned());
    let hook = tx.ledger.state.feed.webhooks.get(id).ok_or_else(not_found)?;
    let UserRecord { tail, .. } = queue_record(tx, &hook.settings.queue())?;
    // Two nodes may both believe that they deliver. The stale one finds out here.
    let is_repeated = (taken, next) == (hook.taken, hook.next);
    if !(is_repeated || taken == hook.next) || next < taken || next > tail {
        return Err(Rejection::BadRequest("the webhook is elsewhere".to_owned()).into());
    }
    let replying_bot = hook.settings.user.clone().zip((taken > hook.taken).then_some(hook.taken));
    let epoch = tx.ledger.state.mark().map_or(0, |mark| mark.epoch);
    if let Some(hook) = tx.ledger.state.feed_mut().webhooks.get_mut(id).filter(|_| !is_repeated) {
        (hook.taken, hook.next, hook.epoch) = (taken, next, epoch);
    }
    Ok(replying_bot)
}

/// Makes the call under way, which ends at `next`, end at an earlier event.
pub(crate) fn shorten_call(
    tx: &mut Tx<'_>,
    id: &WebhookId,
    next: u64,
    to: u64,
) -> Result<Reply, Refusal> {
    let hook = tx.ledger.state.feed_mut().webhooks.get_mut(id);
    let hook = hook.ok_or_else(|| Rejection::NotFound("webhook".to_owned()))?;
    if hook.next != next || to <= hook.taken || to >= next {
        return Err(Rejection::BadRequest("the webhook is elsewhere".to_owned()).into());
    }
    hook.next = to;
    Ok(Reply::Done)
}

fn queue_record(tx: &Tx<'_>, owner: &UserId) -> Result<UserRecord, Fault> {
    Ok(tx.user(owner)?.unwrap_or(UserRecord { head: 1, tail: 0, devices: 0 }))
}

/// Loads the feed's queue into the active generation, if there is a feed, so that events can be appended.
pub(crate) fn load_feed_queue(tx: &mut Tx<'_>) -> Result<(), Fault> {
    let is_enabled = tx.ledger.state.feed.retention_limits.is_some();
    if is_enabled != tx.hot.active.feed.is_some() {
        let slot = if is_enabled { Some(tx.user_slot(&UserId::feed())?) } else { None };
        tx.write(|to| to.active.feed = slot);
    }
    Ok(())
}

/// Trims one batch of events past the feed's retention, once a full batch is due.
pub(crate) fn trim(tx: &mut Tx<'_>) -> Result<(), Fault> {
    if tx.ledger.state.feed.retention_limits.is_none() && tx.ledger.state.feed.samples.is_empty() {
        return Ok(());
    }
    let (owner, now_ms) = (UserId::feed(), tx.ledger.state.settled_ms());
    let record = queue_record(tx, &owner)?;
    let feed = &tx.ledger.state.feed;
    let first = feed.first_kept(record, now_ms).min(record.head + TRIM_STEP);
    if first == record.head + TRIM_STEP || feed.retention_limits.is_none() && first > record.head {
        trim::remove_before(tx, &owner, record.head, first)?;
    } else if feed.retention_limits.is_none() && tx.before(version::CONDITIONS) {
        tx.ledger.state.feed_mut().samples.clear();
    }
    if tx.ledger.state.feed.is_sample_due(now_ms) {
        tx.ledger.state.feed_mut().record_sample(record.tail + 1, now_ms);
    }
    Ok(())
}

/// Removes a deleted webhook's records. Its replied ranges remain, in case the name is reused.
pub(crate) fn forget_webhook(tx: &mut Tx<'_>, id: WebhookId) -> Result<(), Fault> {
    metadata::forget(tx, &MetadataKey::Webhook(id.clone()))?;
    metadata::forget(tx, &MetadataKey::WebhookBacklog(id.clone()))?;
    metadata::forget(tx, &MetadataKey::WebhookDrops(id))
}

impl View<'_> {
    /// Whether there is a feed of all that happens, and its webhooks.
    pub fn feed(&self) -> FeedStatus {
        self.in_hot(|hot| hot.state.feed.status())
    }
}
