//! Service methods with which a backend reads or long-polls the event feed.

use std::time::Duration;

use roost_api::events::{EventKind, EventsPage, EventsQuery};
use roost_protocol::{CompactString, ErrorBody, ErrorCode};

use super::{FeedPosition, Filter, Question};
use crate::convert::conversation_id;
use crate::errors::{bad_request, error, field};
use crate::reads::page_limit;
use crate::{Backend, Service, webhooks};

/// A backend's position in the feed, and the events that it wants.
#[derive(Debug)]
pub struct FeedReader {
    by: Backend,
    question: Question,
    /// How long the backend asked to wait for an event.
    pub wait: Duration,
}

impl Service {
    /// Validates a query of the feed.
    pub fn feed_reader(&self, by: &Backend, query: &EventsQuery) -> Result<FeedReader, ErrorBody> {
        by.check_conversation(query.conversation.as_deref())?;
        let after = query.after.as_deref().map(FeedPosition::of).transpose()?;
        let wait = query.wait.as_deref().map_or(Ok(Duration::ZERO), roost_config::duration::parse);
        let wait =
            wait.map_err(|why| bad_request(format!("`wait` is not a valid duration: {why}")))?;
        let kinds = query.kinds.iter().flat_map(|kinds| kinds.split(','));
        let kinds: Vec<CompactString> = kinds.map(|kind| kind.trim().into()).collect();
        check_kinds(kinds.iter().map(CompactString::as_str))?;
        let conversation = query.conversation.as_deref().map(conversation_id).transpose();
        let conversation = field("conversation", conversation)?;
        let limit = page_limit(query.limit)?;
        Ok(FeedReader {
            by: by.clone(),
            question: Question { after, filter: Filter { kinds, conversation }, limit },
            wait,
        })
    }

    /// Waits up to `wait` for events after the reader's cursor, and advances the cursor. Without a cursor, starts at the
    /// feed's end. The first such read enables the feed.
    ///
    /// If the token expires meanwhile, the page is empty and only the next read fails. SDKs renew a token once for each
    /// request, which would not be enough for tokens that are shorter than the wait.
    pub async fn read_feed(
        &self,
        reader: &mut FeedReader,
        wait: Duration,
    ) -> Result<EventsPage, ErrorBody> {
        let FeedReader { by, question, .. } = reader;
        by.check(self)?;
        let page = tokio::select! {
            biased;
            page = webhooks::next(self, question.clone(), wait) => Some(page?),
            _ = by.ended(self) => None,
        };
        by.check_not_revoked(self)?;
        match (page.filter(|_| by.check(self).is_ok()), question.after) {
            (Some(page), _) => {
                question.after = Some(page.place);
                Ok(webhooks::page_out(page))
            }
            (None, Some(after)) => {
                Ok(EventsPage { events: Vec::new(), next: after.to_text(), more: false })
            }
            (None, None) => Err(error(ErrorCode::Unauthorized, "the token is no longer valid")),
        }
    }
}

/// Rejects names that are not kinds of events.
pub(crate) fn check_kinds<'a>(mut kinds: impl Iterator<Item = &'a str>) -> Result<(), ErrorBody> {
    if kinds.all(|kind| EventKind::NAMES.contains(&kind)) {
        return Ok(());
    }
    Err(bad_request(format!("`kinds` may only contain {}", EventKind::NAMES.join(", "))))
}
