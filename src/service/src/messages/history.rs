//! Reading the messages of a conversation or thread.

use roost_api::conversations::HistoryQuery;
use roost_protocol::size::MAX_PAGE_BYTES;
use roost_protocol::{ErrorBody, History, HistoryPage, Message, build};
use roost_storage::Fault;
use roost_storage::messages::HistoryRange;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::View;

use super::message_for_reader;
use crate::convert::conversation_id;
use crate::errors::bad_request;
use crate::reads::paging::{BATCH_SIZE, PageSpace};
use crate::reads::{Reads, check_viewer, page_limit, shown_ms};
use crate::requests::query::{Query, Reader};
use crate::{Backend, Service};

impl Query for History {
    async fn answer(self, by: Reader<'_>) -> Result<HistoryPage, ErrorBody> {
        by.catch_up(self.applied).await?;
        by.service.reads.history(Some(by.user), self).await
    }
}

impl Service {
    /// A page of a conversation's messages.
    pub async fn history(
        &self,
        _: &Backend,
        id: &str,
        query: HistoryQuery,
    ) -> Result<HistoryPage, ErrorBody> {
        let HistoryQuery { before, after, thread, limit, local } = query;
        self.read_barrier_unless(local).await?;
        let page = build!(History { conversation: id.into(), before, after, limit, thread });
        self.reads.history(None, page).await
    }
}

impl Reads {
    /// A page of a conversation or of one of its threads, for a member, or for a backend.
    pub async fn history(
        &self,
        reader: Option<UserId>,
        history: History,
    ) -> Result<HistoryPage, ErrorBody> {
        let limit = page_limit(history.limit)?;
        let id = conversation_id(&history.conversation)?;
        let range = match (history.before, history.after) {
            (None, None) => HistoryRange::Newest,
            (Some(before), None) => HistoryRange::Before(before),
            (None, Some(after)) => HistoryRange::After(after),
            (Some(_), Some(_)) => {
                return Err(bad_request("`before` and `after` are mutually exclusive"));
            }
        };
        let applied = self.cluster.applied();
        let clock_ms = self.cluster.unix_ms();
        let found = self.view(move |view| match check_viewer(view, &id, reader.as_ref())? {
            Ok(()) => {
                history_page(view, clock_ms, reader.as_ref(), (&id, history.thread), range, limit)
                    .map(Ok)
            }
            Err(rejection) => Ok(Err(rejection)),
        });
        let (messages, more) = found.await??;
        Ok(build!(HistoryPage { messages, more, applied, mark: self.mark_if(history.mark)? }))
    }
}

/// A page of a conversation's messages, as a reader sees them, and whether there are more.
fn history_page(
    view: &View<'_>,
    clock_ms: u64,
    reader: Option<&UserId>,
    (id, thread): (&ConversationId, Option<u64>),
    mut range: HistoryRange,
    limit: usize,
) -> Result<(Vec<Message>, bool), Fault> {
    let now_ms = shown_ms(view, clock_ms);
    let forward = matches!(range, HistoryRange::After(_));
    let mut space = PageSpace(MAX_PAGE_BYTES);
    // Collected in query order, and reversed at the end if needed.
    let mut messages: Vec<Message> = Vec::new();
    let more = loop {
        let chunk = BATCH_SIZE.min(limit - messages.len());
        let page = match thread {
            Some(root) => view.thread((id, root), reader, range, chunk, now_ms)?,
            None => view.history(id, reader, range, chunk, now_ms)?,
        };
        let empty = page.messages.is_empty();
        let mut found = Vec::with_capacity(page.messages.len());
        for message in page.messages {
            found.push(message_for_reader(view, reader, id, message, now_ms)?);
        }
        if !forward {
            found.reverse();
        }
        let before = messages.len();
        let chunk_len = found.len();
        for message in found {
            if !space.take(message.encoded_bound(), messages.is_empty()) {
                break;
            }
            messages.push(message);
        }
        if messages.len() - before < chunk_len {
            break true;
        }
        if !page.more || empty || messages.len() >= limit {
            break page.more;
        }
        let Some(last) = messages.last() else { break page.more };
        range =
            if forward { HistoryRange::After(last.seq) } else { HistoryRange::Before(last.seq) };
    };
    if !forward {
        messages.reverse();
    }
    Ok((messages, more))
}
