//! Notifications for large conversations, which must not delay all others.
//!
//! One such event requires a scan of many members. So a webhook's calls skip these events, and add them to its *backlog*
//! before they count as delivered. One slice of the backlog is processed between two calls. Progress is replicated, so
//! the next leader repeats at most one slice.

use std::ops::RangeInclusive;

use roost_storage::Fault;
use roost_storage::model::{UserId, WebhookId};
use roost_storage::store::{MetadataKey, View};
use serde::{Deserialize, Serialize};

use super::badges::Badges;
use super::notify::{BATCH_SIZE, send_notices, style};
use super::push::{self, Notices};
use crate::settings;
use crate::webhooks::batch::Source;
use crate::webhooks::call::Failure;
use crate::webhooks::receiver::Receiver;

/// Maximum store scans per slice, if they do not fill a call.
const MAX_SCANS: usize = 8;

/// The range of feed events that may still need notifications.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Backlog {
    first: u64,
    /// The member after which the first event resumes.
    after: Option<UserId>,
    last: u64,
}

fn metadata_key(to: &Receiver<'_>) -> MetadataKey {
    MetadataKey::WebhookBacklog(to.id.clone())
}

/// How many events a webhook's backlog spans.
pub(crate) fn len(view: &View<'_>, id: &WebhookId) -> Result<u64, Fault> {
    let record = view.metadata(&MetadataKey::WebhookBacklog(id.clone()))?;
    let backlog = settings::decode::<Backlog>(record.as_ref());
    Ok(backlog.map_or(0, |it| it.last.saturating_add(1).saturating_sub(it.first)))
}

/// Adds events to the backlog.
pub(crate) async fn add(to: &Receiver<'_>, events: RangeInclusive<u64>) -> Result<(), Failure> {
    let (first, last) = events.into_inner();
    let backlog = match settings::read::<Backlog>(to.service, metadata_key(to)).await? {
        Some(known) if known.first <= first => Backlog { last: last.max(known.last), ..known },
        known => Backlog { first, after: None, last: known.map_or(last, |it| it.last.max(last)) },
    };
    Ok(settings::keep(to.service, metadata_key(to), Some(&backlog)).await?)
}

/// Sends the backlog's next slice. Returns whether there was a backlog.
pub(crate) async fn send_next(
    to: &Receiver<'_>,
    source: &Source,
    badges: &mut Badges,
) -> Result<bool, Failure> {
    let service = to.service;
    let Some(mut backlog) = settings::read::<Backlog>(service, metadata_key(to)).await? else {
        return Ok(false);
    };
    let (style, mut waiting) = (style(to).await?, Vec::new());
    for _ in 0..MAX_SCANS {
        let (source, now_ms) = (source.clone(), service.cluster.unix_ms());
        let Backlog { first, after, last } = backlog;
        let read =
            service.reads.view(move |view| match push::next_large(view, first..=last, now_ms)? {
                Ok(seq) => {
                    let after = after.as_ref().filter(|_| seq == first);
                    Ok((seq, push::notices_for_event(view, &source, seq, after, style, now_ms)?))
                }
                Err(passed) => Ok((passed, Notices::default())),
            });
        let (seq, Notices { found, badge_checks, next, .. }) = read.await?;
        waiting.extend(found);
        badge_checks.into_iter().for_each(|(user, at_ms)| badges.check_after(user, at_ms));
        backlog = Backlog { first: seq + u64::from(next.is_none()), after: next, last };
        if backlog.first > last || waiting.len() >= BATCH_SIZE {
            break;
        }
    }
    if !waiting.is_empty() {
        send_notices(to, waiting).await?;
    }
    let left = Some(&backlog).filter(|backlog| backlog.first <= backlog.last);
    settings::keep(service, metadata_key(to), left).await?;
    Ok(true)
}
