//! Service methods with which a backend reads or long-polls the event feed.

use std::time::Duration;

use roost_api::events::{EventKind, EventsPage, EventsQuery};
use roost_protocol::{CompactString, ErrorBody};

use super::{FeedPosition, Filter, Question};
use crate::convert::conversation_id;
use crate::errors::{bad_request, field};
use crate::reads::page_limit;
use crate::{Backend, Service, webhooks};

/// A backend's position in the feed, and the events that it wants.
#[derive(Debug)]
pub struct FeedReader {
    question: Question,
    /// How long the backend asked to wait for an event.
    pub wait: Duration,
}

impl Service {
    /// Validates a query of the feed.
    pub fn feed_reader(&self, _: &Backend, query: &EventsQuery) -> Result<FeedReader, ErrorBody> {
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
            question: Question { after, filter: Filter { kinds, conversation }, limit },
            wait,
        })
    }

    /// Waits up to `wait` for events after the reader's cursor, and advances the cursor. Without a cursor, starts at the
    /// feed's end. The first such read enables the feed.
    pub async fn read_feed(
        &self,
        reader: &mut FeedReader,
        wait: Duration,
    ) -> Result<EventsPage, ErrorBody> {
        let page = webhooks::next(self, reader.question.clone(), wait).await?;
        reader.question.after = Some(page.place);
        Ok(webhooks::page_out(page))
    }
}

/// Rejects names that are not kinds of events.
pub(crate) fn check_kinds<'a>(mut kinds: impl Iterator<Item = &'a str>) -> Result<(), ErrorBody> {
    if kinds.all(|kind| EventKind::NAMES.contains(&kind)) {
        return Ok(());
    }
    Err(bad_request(format!("`kinds` may only contain {}", EventKind::NAMES.join(", "))))
}
