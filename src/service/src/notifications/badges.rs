//! Badge updates: when a user's unread count falls, only previously notified devices are updated.
//!
//! What each device shows is stored in a metadata record before the notification is sent, so the next leader knows it.
//! Feed events schedule checks. A slow sweep of all records finds changes without an event, such as retention, and those
//! that the last leader left.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use roost_cluster::{SubmitError, Wait};
use roost_protocol::ErrorBody;
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::limits::MAX_METADATA_BYTES;
use roost_storage::model::{ConversationId, DeviceId, UserId, WebhookId};
use roost_storage::store::{MetadataKey, View};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::access::{Judge, SIGN_IN_REQUIRED, Standing};
use super::push::{Notice, PushToken};
use crate::errors::submit_error;
use crate::policies::PushTokens;
use crate::settings::active;
use crate::{Service, presence};

/// The debounce window in milliseconds. Its changes make one update, half a window after its end.
const DEBOUNCE_MS: u64 = 2_000;
/// Maximum scheduled checks. The sweep covers any beyond that.
const MAX_WAITING: usize = 200_000;
/// Users checked, and records swept, per step.
const USERS_PER_STEP: usize = 200;
/// More records than this belong to a burst of notifications, which must not wait for other entries.
const MAX_LAZY_RECORDS: usize = 4;
const SWEEP_PAUSE: Duration = Duration::from_secs(3);
/// The sweep's pause as a multiple of a step's duration, and its maximum.
const SWEEP_THROTTLE: (u32, Duration) = (20, Duration::from_secs(10));

/// The notifications that a device displays.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct DeviceBadge {
    /// The id and the conversation of the latest notification.
    latest: (String, ConversationId),
    /// How many updates followed it.
    updates: u64,
    badge: u64,
    /// The conversations with notifications, each with the first and the last message; the latest one at the end.
    open: Vec<(ConversationId, u64, u64)>,
}

impl DeviceBadge {
    fn with(existing: Option<Self>, notice: &Notice, badge: u64) -> Self {
        let Notice { conversation, seq, event, .. } = notice;
        let mut open = existing.map_or_else(Vec::new, |existing| existing.open);
        let index = open.iter().position(|(id, ..)| id == conversation);
        let before = index.map(|index| open.remove(index));
        let (first, last) = before.map_or((*seq, *seq), |(_, first, last)| (first, last));
        open.push((conversation.clone(), first.min(*seq), last.max(*seq)));
        let id = event["id"].as_str().unwrap_or_default().to_owned();
        Self { latest: (id, conversation.clone()), updates: 0, badge, open }
    }

    /// Encodes the record, dropping the oldest conversations that do not fit.
    fn encode(mut self) -> Vec<u8> {
        loop {
            let record = serde_json::to_vec(&self).unwrap_or_default();
            if record.len() <= MAX_METADATA_BYTES || self.open.is_empty() {
                return record;
            }
            self.open.remove(0);
        }
    }

    /// Removes entries that are no longer unread. Returns, for each conversation, the sequence up to which notifications
    /// can be dismissed.
    fn withdraw(
        &mut self,
        view: &View<'_>,
        user: &UserId,
        badge: u64,
        now_ms: u64,
    ) -> Result<Vec<(ConversationId, u64)>, Fault> {
        let read = |id: &ConversationId| view.read_up_to(user, id).map(Option::unwrap_or_default);
        let mut withdrawn = Vec::new();
        for (id, first, last) in &mut self.open {
            let is_empty = view.unread_in(user, id, now_ms)? == 0;
            let to = read(id)?.max(if is_empty { *last } else { 0 });
            if to >= *first {
                withdrawn.push((id.clone(), to));
                *first = to + 1;
            }
        }
        self.open.retain(|(_, first, last)| first <= last);
        if withdrawn.is_empty() && badge < self.badge {
            withdrawn.push((self.latest.1.clone(), read(&self.latest.1)?));
        }
        Ok(withdrawn)
    }
}

/// Adds badges to notifications. With `should_persist`, also stores what each device is about to display.
pub async fn attach_badges(
    service: &Service,
    id: &WebhookId,
    notices: Vec<Notice>,
    should_persist: bool,
) -> Result<Vec<Value>, ErrorBody> {
    let (id, now_ms) = (id.clone(), service.cluster.unix_ms());
    let read = service.reads.view(move |view| {
        let (mut badges, mut device_badges) = (BTreeMap::new(), BTreeMap::new());
        let mut events = Vec::with_capacity(notices.len());
        for mut notice in notices {
            if notice.event.get(SIGN_IN_REQUIRED).is_some() {
                events.push(notice.event);
                continue;
            }
            let badge = match badges.entry(notice.user.clone()) {
                Entry::Occupied(existing) => *existing.get(),
                Entry::Vacant(new) => *new.insert(view.unread_in_all(&notice.user, now_ms)?),
            };
            let key = MetadataKey::Badge(notice.user.clone(), notice.device.clone(), id.clone());
            let existing = match device_badges.remove(&key) {
                Some(existing) => existing,
                None => {
                    view.metadata(&key)?.and_then(|metadata| serde_json::from_slice(&metadata).ok())
                }
            };
            device_badges.insert(key, Some(DeviceBadge::with(existing, &notice, badge)));
            notice.event["badge"] = badge.into();
            events.push(notice.event);
        }
        Ok((events, device_badges))
    });
    let (events, device_badges) = read.await?;
    if should_persist {
        record(service, device_badges).await?;
    }
    Ok(events)
}

async fn record(
    service: &Service,
    state: BTreeMap<MetadataKey, Option<DeviceBadge>>,
) -> Result<(), ErrorBody> {
    let wait = if state.len() <= MAX_LAZY_RECORDS { Wait::Brief } else { Wait::None };
    let deadline = service.deadline();
    let submitted = state.into_iter().map(|(about, state)| {
        let value = state.map(|state| state.encode().into());
        service.cluster.submit_lazily(Command::SetMetadata { about, value }, wait, deadline)
    });
    for result in join_all(submitted.collect::<Vec<_>>()).await {
        match result {
            // A device may have been removed meanwhile.
            Ok(_) | Err(SubmitError::Rejected(_)) => {}
            Err(why) => return Err(submit_error(&why)),
        }
    }
    Ok(())
}

/// What changes on one device.
struct Update {
    user: UserId,
    device: DeviceId,
    events: Vec<Value>,
    /// Its display state after the update, if any.
    display_state: Option<DeviceBadge>,
    /// Whether it has acknowledged its whole queue.
    is_caught_up: bool,
}

/// The updates that a user's devices are due.
fn updates(
    view: &View<'_>,
    (hook, policy, judge): (&WebhookId, PushTokens, &Judge),
    user: &UserId,
    now_ms: u64,
) -> Result<Vec<Update>, Fault> {
    let records = view.badges(user, hook)?;
    if records.is_empty() || view.access(user)?.is_locked_out(view.shown_ms()) {
        return Ok(Vec::new());
    }
    let (badge, tail) = (view.unread_in_all(user, now_ms)?, view.queue_bounds(user)?.tail);
    let mut updates = Vec::new();
    for (device, metadata) in records {
        let token = view.metadata(&MetadataKey::Device(user.clone(), device.clone()))?;
        let token = token.map(|metadata| PushToken::read(view, policy, (user, &device), &metadata));
        let existing =
            token.transpose()?.flatten().zip(serde_json::from_slice::<DeviceBadge>(&metadata).ok());
        let (mut events, mut remaining) = (Vec::new(), None);
        if let Some((token, mut display_state)) = existing
            && judge.standing(view, user, &device)? == Standing::Valid
        {
            for (conversation, to) in display_state.withdraw(view, user, badge, now_ms)? {
                display_state.updates += 1;
                // The ID depends on the content, which may change before a retry.
                let content =
                    crate::webhooks::digest(&[&format!("{conversation} {to} {badge}")]) >> 32;
                let id =
                    format!("{}-{:x}{content:08x}", display_state.latest.0, display_state.updates);
                let fields =
                    json!({ "conversation": conversation, "withdrawn": to, "badge": badge });
                events.push(token.event(&id, (user, &device), fields));
            }
            if events.is_empty() {
                continue;
            }
            remaining = (badge > 0).then_some(DeviceBadge { badge, ..display_state });
        }
        let is_caught_up = view.device(user, &device)?.is_some_and(|record| record.cursor >= tail);
        updates.push(Update {
            user: user.clone(),
            device,
            events,
            display_state: remaining,
            is_caught_up,
        });
    }
    Ok(updates)
}

/// One webhook's schedule of badge checks.
#[derive(Debug, Default)]
pub struct Badges {
    /// Users by the time of their check, in milliseconds since the Unix epoch.
    waiting: BTreeSet<(u64, UserId)>,
    /// The sweep's cursor, and the time of its next step.
    sweep_cursor: Option<UserId>,
    next_sweep: Option<Instant>,
}

impl Badges {
    /// Schedules a check of a user's badges shortly after `at_ms`.
    pub fn check_after(&mut self, user: UserId, at_ms: u64) {
        let slot_ends_ms = at_ms.div_ceil(DEBOUNCE_MS).saturating_mul(DEBOUNCE_MS);
        self.waiting.insert((slot_ends_ms.saturating_add(DEBOUNCE_MS / 2), user));
        if self.waiting.len() > MAX_WAITING {
            self.waiting.pop_last();
        }
    }

    /// Whether no check becomes due within this time.
    pub fn can_sleep(&self, service: &Service, time: Duration) -> bool {
        let until_ms = service.cluster.unix_ms() + time.as_millis() as u64;
        self.waiting.first().is_none_or(|(at_ms, _)| *at_ms > until_ms)
    }

    /// The next badge updates to send. They stay pending until marked as [sent](Self::sent).
    pub async fn due(
        &self,
        service: &Service,
        id: &WebhookId,
    ) -> Result<Option<DueUpdates>, ErrorBody> {
        let now_ms = service.cluster.unix_ms();
        let checks =
            self.waiting.iter().take_while(|(at_ms, _)| *at_ms <= now_ms).take(USERS_PER_STEP);
        let checks: Vec<_> = checks.cloned().collect();
        if checks.is_empty() {
            return Ok(None);
        }
        let updates =
            find_updates(service, id, checks.iter().map(|(_, user)| user.clone()).collect())
                .await?;
        // A device that is connected and has its whole queue knows the count itself.
        let caught_up = updates.iter().filter(|update| update.is_caught_up);
        let caught_up: BTreeSet<UserId> = caught_up.map(|update| update.user.clone()).collect();
        let online = presence::online(service, &caught_up).await;
        let mut due = DueUpdates { events: Vec::new(), badge_records: BTreeMap::new(), checks };
        for Update { user, device, events, display_state, is_caught_up } in updates {
            let mut devices = online.iter().filter(|it| it.user == user).flat_map(|it| &it.devices);
            if !(is_caught_up && devices.any(|it| it.device == device)) {
                due.events.extend(events);
            }
            due.badge_records.insert(MetadataKey::Badge(user, device, id.clone()), display_state);
        }
        Ok(Some(due))
    }

    /// Records updates that were sent.
    pub async fn sent(&mut self, service: &Service, due: DueUpdates) -> Result<(), ErrorBody> {
        record(service, due.badge_records).await?;
        for check in &due.checks {
            self.waiting.remove(check);
        }
        Ok(())
    }

    /// Sweeps the next records, if due. Changes that it finds are debounced like any other.
    pub async fn sweep(&mut self, service: &Service, id: &WebhookId) -> Result<(), ErrorBody> {
        let (started, after) = (Instant::now(), self.sweep_cursor.clone());
        if self.next_sweep.is_some_and(|at| at > started) {
            return Ok(());
        }
        let now_ms = service.cluster.unix_ms();
        let users =
            service.reads.view(move |view| view.users_with_badges(after.as_ref(), USERS_PER_STEP));
        let users = users.await?;
        let last = users.last().cloned();
        for update in find_updates(service, id, users.into_iter().collect()).await? {
            self.check_after(update.user, now_ms);
        }
        let pause = (started.elapsed() * SWEEP_THROTTLE.0).min(SWEEP_THROTTLE.1);
        self.next_sweep = Some(Instant::now() + if last.is_some() { pause } else { SWEEP_PAUSE });
        self.sweep_cursor = last;
        Ok(())
    }
}

/// Updates to send, and what to record afterwards.
pub struct DueUpdates {
    pub events: Vec<Value>,
    badge_records: BTreeMap<MetadataKey, Option<DeviceBadge>>,
    checks: Vec<(u64, UserId)>,
}

async fn find_updates(
    service: &Service,
    id: &WebhookId,
    users: BTreeSet<UserId>,
) -> Result<Vec<Update>, ErrorBody> {
    let judge = Judge::new(service)?;
    let (id, now_ms) = (id.clone(), service.cluster.unix_ms());
    let policy = active::load(service)?.policies.push_tokens;
    let read = service.reads.view(move |view| {
        let mut found = Vec::new();
        for user in &users {
            found.extend(updates(view, (&id, policy, &judge), user, now_ms)?);
        }
        Ok(found)
    });
    read.await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metadata_record_keeps_the_newest_conversations_that_fit() {
        let notice = |n: u64| Notice {
            user: UserId::new("bob").unwrap(),
            device: DeviceId::new("phone").unwrap(),
            conversation: ConversationId::new(format!("{:064}", n / 2)).unwrap(),
            seq: n,
            expires_at_ms: None,
            due_ms: 0,
            event: json!({ "id": "evt" }),
        };
        let display_state =
            (0..400).fold(None, |existing, n| Some(DeviceBadge::with(existing, &notice(n), n)));
        let record = display_state.unwrap().encode();
        assert!((MAX_METADATA_BYTES - 100..=MAX_METADATA_BYTES).contains(&record.len()));
        let DeviceBadge { badge, mut open, .. } = serde_json::from_slice(&record).unwrap();
        assert_eq!((badge, open.pop()), (399, Some((notice(399).conversation, 398, 399))));
    }
}
