//! Events for backends: pages of the feed, and its [`delivery`] to webhooks. The built-in push
//! [senders](crate::notifications::senders) read it too.

pub mod batch;
pub(crate) mod receiver;
pub(crate) mod call;
pub mod delivery;
pub mod feed;
pub mod incoming;
pub(crate) mod admin;

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_api::events::EventsPage;
use roost_protocol::{CompactString, ErrorBody, ErrorCode};
use roost_storage::Fault;
use roost_storage::command::{Command, Condition};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::{Mark, View};
use roost_storage::webhooks::FeedLimits;
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, timeout_at};

use self::batch::{Batch, Source, batch};
use crate::Service;
use crate::errors::{bad_request, error, submit_error};
use crate::reads::shown_ms;
use crate::settings::change::update;

/// Maximum duration of a long poll.
pub const MAX_WAIT: Duration = Duration::from_secs(60);

const RESTORED: &str = "the cluster was restored from a backup that predates this cursor";

/// An opaque feed cursor, which detects a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FeedPosition {
    /// The resume token from when the cursor was issued.
    mark: Mark,
    /// The sequence of the last event before the cursor.
    pub seq: u64,
}

impl FeedPosition {
    pub(crate) fn to_text(self) -> String {
        // In a `Mark`, `life` is the epoch and `at` the log position.
        let numbers = [self.mark.epoch, self.mark.at, self.seq];
        URL_SAFE_NO_PAD.encode(numbers.map(u64::to_be_bytes).concat())
    }

    /// The cursor's sequence, unless a restore has invalidated it. Call after a read barrier.
    pub(crate) fn seq_in(self, service: &Service) -> Result<u64, ErrorBody> {
        if service.cluster.store().lineage().has_issued(self.mark) {
            return Ok(self.seq);
        }
        Err(error(ErrorCode::NotFound, format!("{RESTORED}: omit `after` to replay all events")))
    }

    /// Parses a feed cursor.
    pub fn of(text: &str) -> Result<Self, ErrorBody> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok().filter(|bytes| bytes.len() == 24);
        let bytes = bytes.ok_or_else(|| bad_request("`after` is not a valid feed cursor"))?;
        let mut numbers = bytes.as_chunks().0.iter().copied().map(u64::from_be_bytes);
        let mut next = || numbers.next().unwrap_or_default();
        Ok(Self { mark: Mark { epoch: next(), at: next() }, seq: next() })
    }
}

/// Selects events by kind and conversation.
#[derive(Debug, Clone, Default)]
pub struct Filter {
    /// Their kinds; empty for all.
    pub kinds: Vec<CompactString>,
    /// Their conversation.
    pub conversation: Option<ConversationId>,
}

/// A backend's feed query.
#[derive(Debug, Clone)]
pub struct Question {
    /// The cursor to read after; `None` for the end of the feed.
    pub after: Option<FeedPosition>,
    /// The event filter.
    pub filter: Filter,
    /// Maximum events per response.
    pub limit: usize,
}

/// A page of the feed.
pub struct Page {
    batch: Batch,
    /// The cursor after the page.
    pub place: FeedPosition,
}

/// Waits up to `wait` for events after the question's cursor.
pub async fn next(
    service: &Service,
    question: Question,
    wait: Duration,
) -> Result<Page, ErrorBody> {
    let Question { after, filter, limit } = question;
    let Some(mut after) = after else { return subscribe_at_end(service).await };
    let deadline = Instant::now() + wait.min(MAX_WAIT);
    let mut feed_growth = service.hub.queue_grew(&UserId::feed());
    loop {
        feed_growth.mark_unchanged();
        // The feed grows elsewhere, so an empty page would mislead.
        service.check_fit()?;
        if service.has_stopped() {
            return Err(submit_error(&roost_cluster::SubmitError::Stopped));
        }
        let page = read(service, after, filter.clone(), limit).await?;
        if !page.batch.events.is_empty() || Instant::now() >= deadline {
            return Ok(page);
        }
        after = page.place;
        if !page.batch.more {
            tokio::select! {
                // Read again, whether it changed or timed out.
                _ = timeout_at(deadline, feed_growth.changed()) => {}
                () = service.stopping() => return Ok(page),
            }
        }
    }
}

/// A page as the API shows it.
pub(crate) fn page_out(
    Page { batch: Batch { events, more, .. }, place: position }: Page,
) -> EventsPage {
    EventsPage { events, next: position.to_text(), more }
}

/// A hash of some texts that is the same at every node, for ids.
pub(crate) fn digest(parts: &[&str]) -> u64 {
    let hash = parts.iter().fold(Sha256::new(), |hash, part| {
        hash.chain_update((part.len() as u64).to_be_bytes()).chain_update(part)
    });
    hash.finalize().first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// Enables the feed if needed, and returns its end.
async fn subscribe_at_end(service: &Service) -> Result<Page, ErrorBody> {
    service.read_barrier().await?;
    if service.cluster.store().feed().retention_limits.is_none() {
        // An administrator may be setting other bounds right now.
        update(service, || {
            let write = (
                Command::Feed { retention_limits: Some(FeedLimits::default()) },
                Condition::Feed(None),
            );
            Ok::<_, ErrorBody>((
                service.cluster.store().feed().retention_limits.is_none().then_some(write),
                (),
            ))
        })
        .await?;
        // An earlier cursor would be accepted by nodes that have no feed yet.
        service.read_barrier().await?;
    }
    let found =
        service.reads.view(|view| Ok((view.queue_bounds(&UserId::feed())?.tail, mark(view))));
    let (seq, mark) = found.await?;
    let batch = Batch { events: Vec::new(), last: seq, more: false, missed: false };
    Ok(Page { batch, place: FeedPosition { mark, seq } })
}

/// The cursor before the oldest event that a queue has.
pub fn oldest(service: &Service, queue: &UserId) -> Result<u64, ErrorBody> {
    Ok(service.reads.queue_bounds(queue)?.head - 1)
}

/// The current resume token. Every state machine version with a feed has one.
fn mark(view: &View<'_>) -> Mark {
    view.mark().unwrap_or(Mark { epoch: 0, at: 0 })
}

async fn read(
    service: &Service,
    after: FeedPosition,
    filter: Filter,
    limit: usize,
) -> Result<Page, ErrorBody> {
    let read = || {
        let (filter, clock_ms) = (filter.clone(), service.cluster.unix_ms());
        service.reads.view(move |view| {
            let status = view.feed();
            let (is_token_known, is_enabled) =
                (view.has_issued(after.mark), status.retention_limits.is_some());
            Ok((
                is_token_known,
                is_enabled,
                page(view, &Source::Feed(status), after, &filter, limit, clock_ms)?,
            ))
        })
    };
    let mut found = read().await?;
    if !found.0 {
        // This node may be behind the one that issued the cursor.
        service.read_barrier().await?;
        found = read().await?;
    }
    match found {
        (false, ..) => Err(cursor_error(RESTORED)),
        (_, false, _) => Err(cursor_error("the feed was disabled")),
        (.., page) if page.batch.missed => {
            Err(cursor_error("the feed was trimmed past this cursor"))
        }
        (.., page) => Ok(page),
    }
}

/// The error for an unusable cursor, with how to recover.
fn cursor_error(why: &str) -> ErrorBody {
    let message = format!("{why}: omit `after` to get a new cursor, then list the current state");
    error(ErrorCode::NotFound, message)
}

fn page(
    view: &View<'_>,
    feed: &Source,
    after: FeedPosition,
    filter: &Filter,
    limit: usize,
    clock_ms: u64,
) -> Result<Page, Fault> {
    let batch = batch(view, feed, after.seq, u64::MAX, limit, filter, shown_ms(view, clock_ms))?;
    // A cursor issued in the middle of an entry has the mark of the entry before. A node that has applied only that one
    // accepts the mark, and must not lead back to the end of its own feed.
    let position = FeedPosition { mark: mark(view), seq: batch.last.max(after.seq) };
    Ok(Page { batch, place: position })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_round_trip_and_other_input_is_rejected() {
        let position = FeedPosition { mark: Mark { epoch: u64::MAX, at: 7 }, seq: 300 };
        assert_eq!(FeedPosition::of(&position.to_text()), Ok(position));
        for invalid in ["", "7", "AAAA", &format!("{}A", position.to_text())] {
            assert!(FeedPosition::of(invalid).is_err(), "{invalid}");
        }
    }
}
