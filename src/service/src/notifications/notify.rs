//! Calling a webhook with push notifications: one feed event may make none, or thousands.

use data_encoding::HEXLOWER;
use roost_protocol::ErrorBody;
use roost_storage::feed::{Webhook, WebhookSettings};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use tokio::time::sleep;

use super::badges::{self, Badges};
use super::push::{self, KINDS, Notice, Notices, RECONNECT_GRACE, Style};
use super::{backlog, senders};
use crate::settings::active;
use crate::webhooks::batch::Source;
use crate::webhooks::call::Failure;
use crate::webhooks::receiver::Receiver;

/// Maximum notifications per call.
pub(crate) const BATCH_SIZE: usize = 200;
/// Maximum scans in one read of the store.
const SCANS_PER_READ: usize = 32;

/// Whether a webhook wants notifications, and nothing else.
pub(crate) fn wants_only_notifications(settings: &WebhookSettings) -> bool {
    settings.kinds.iter().any(|kind| kind == KINDS[0])
}

impl From<ErrorBody> for Failure {
    fn from(why: ErrorBody) -> Self {
        why.message.into()
    }
}

/// Sends a webhook the notifications for the events up to its `next`, in batches. A retried batch keeps its ID.
pub(crate) async fn notify(
    to: &Receiver<'_>,
    source: &Source,
    hook: &Webhook,
    badges: &mut Badges,
) -> Result<(), Failure> {
    let service = to.service;
    let style = style(to).await?.without_large();
    let (mut waiting, mut skipped_large) = (Vec::new(), Vec::new());
    let (mut position, last) = (Some((hook.taken + 1, None)), hook.next);
    while position.is_some() {
        let (source, now_ms, mut count) =
            (source.clone(), service.cluster.unix_ms(), waiting.len());
        let read = service.reads.view(move |view| {
            let mut scans = Vec::new();
            while count < BATCH_SIZE
                && scans.len() < SCANS_PER_READ
                && let Some((seq, after)) = position
            {
                let mut notices =
                    push::notices_for_event(view, &source, seq, after.as_ref(), style, now_ms)?;
                position = match notices.next.take() {
                    Some(member) => Some((seq, Some(member))),
                    None => (seq < last).then_some((seq + 1, None)),
                };
                count += notices.found.len();
                scans.push((seq, notices));
            }
            Ok((scans, position))
        });
        let scans;
        (scans, position) = read.await?;
        for (seq, Notices { found, badge_checks, is_large, .. }) in scans {
            skipped_large.extend(is_large.then_some(seq));
            waiting.extend(found);
            badge_checks.into_iter().for_each(|(user, at_ms)| badges.check_after(user, at_ms));
        }
        if waiting.len() >= BATCH_SIZE || position.is_none() && !waiting.is_empty() {
            send_notices(to, std::mem::take(&mut waiting)).await?;
        }
    }
    match skipped_large.first().zip(skipped_large.last()) {
        Some((first, last)) => backlog::add(to, *first..=*last).await,
        None => Ok(()),
    }
}

/// The style of a webhook's notifications, once any are due.
pub(crate) async fn style(to: &Receiver<'_>) -> Result<Style, Failure> {
    // After a restart, clients need time to reconnect and acknowledge.
    sleep(RECONNECT_GRACE.saturating_sub(to.service.began.elapsed())).await;
    Ok(Style::new(
        &to.settings.kinds,
        &active::load(to.service)?.policies,
        to.supports_bot_replies(),
    ))
}

/// Calls a webhook with notifications and their badges.
pub(crate) async fn send_notices(to: &Receiver<'_>, notices: Vec<Notice>) -> Result<(), Failure> {
    send(to, badges::attach_badges(to.service, to.id, notices, to.supports_bot_replies()).await?)
        .await
}

/// Calls a webhook with the updates of badges that are due.
pub(crate) async fn update_badges(to: &Receiver<'_>, badges: &mut Badges) -> Result<(), Failure> {
    while let Some(mut due) = badges.due(to.service, to.id).await? {
        send(to, std::mem::take(&mut due.events)).await?;
        badges.sent(to.service, due).await?;
    }
    Ok(badges.sweep(to.service, to.id).await?)
}

/// Sends events to a webhook in order, in batches that its receiver accepts. Skips devices that use a built-in sender.
async fn send(to: &Receiver<'_>, mut events: Vec<Value>) -> Result<(), Failure> {
    let built_in = senders::all(to.service);
    events
        .retain(|event| event["service"].as_str().is_none_or(|name| !built_in.contains_key(name)));
    let (mut max, mut events) = (BATCH_SIZE, &events[..]);
    while !events.is_empty() {
        let (chunk, rest) = events.split_at(max.min(events.len()));
        match (to.post(&call_id(chunk), chunk, false).await, chunk) {
            (Ok(_), _) => {}
            (Err(Failure::TooLarge), [event]) => to.drop_event(event).await,
            (Err(Failure::TooLarge), _) => {
                max = chunk.len() / 2;
                continue;
            }
            (Err(why), _) => return Err(why),
        }
        events = rest;
    }
    Ok(())
}

/// Derives a call's ID from its content, so that receivers can safely deduplicate.
fn call_id(events: &[Value]) -> String {
    let ids = events.iter().filter_map(|event| event["id"].as_str());
    let hash = ids.fold(Sha256::new(), |hash, id| hash.chain_update(id)).finalize();
    format!("msg_{}", HEXLOWER.encode(&hash[..16]))
}
