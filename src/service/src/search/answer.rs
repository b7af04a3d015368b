//! Answering a search. Neither its text nor any part of it reaches a log, a trace or an error message.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use roost_cluster::host;
use roost_protocol::limits::{DEFAULT_SEARCH_HITS, MAX_SEARCH_BYTES, MAX_SEARCH_HITS};
use roost_protocol::size::MAX_PAGE_BYTES;
use roost_protocol::{
    ErrorBody, ErrorCode, FileHit, Reason, Search, SearchHit, SearchPage, format_compact,
};
use roost_search::limits::MAX_LAG;
use roost_search::{FindError, Hit, Index, Query, QueryError, Request};
use roost_storage::Fault;
use roost_storage::model::UserId;
use roost_storage::store::{Store, View};
use tokio::time::{Instant, sleep};

use super::admission::await_share;
use crate::Service;
use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, error, fault, field};
use crate::limits::check_bytes;
use crate::messages::message_for_reader;
use crate::policies::rates::Allowance;
use crate::reads::{blocking_task_error, check_viewer, shown_ms};
use crate::requests::query::{self, Reader};

impl query::Query for Search {
    async fn answer(self, by: Reader<'_>) -> Result<SearchPage, ErrorBody> {
        // A backend's request has passed a read barrier.
        let (searcher, seen) = match by.device {
            Some(_) => (Searcher::Device(by.user), by.seen),
            None => (Searcher::Backend(Some(by.user)), by.service.cluster.applied()),
        };
        Box::pin(search(by.service, searcher, self, seen, by.deadline)).await
    }
}

/// Maximum poll interval while waiting for the index.
const MAX_PAUSE: Duration = Duration::from_millis(20);

/// The caller of a search.
pub(crate) enum Searcher {
    /// A user's device, which is rate limited.
    Device(UserId),
    /// A backend, as this user or across everything.
    Backend(Option<UserId>),
}

/// A page of hits. `seen` is the log index that it must reflect to count as complete, besides the search's own `applied`.
pub(crate) async fn search(
    service: &Service,
    searcher: Searcher,
    params: Search,
    seen: u64,
    deadline: Instant,
) -> Result<SearchPage, ErrorBody> {
    let (started, admission) = (Instant::now(), &service.searches.admission);
    let mut request = validate(&params)?;
    let is_device = matches!(searcher, Searcher::Device(_));
    request.reader = match searcher {
        Searcher::Device(user) => {
            service.meter_fixed(&user, Allowance::Searches).map(|()| Some(user))?
        }
        Searcher::Backend(user) => user,
    };
    service.reads.wait(seen, deadline).await?;
    service.reads.catch_up(params.applied, deadline).await?;
    check_enabled(service).await?;
    if let Some(id) = &request.conversation {
        service.reads.read_inline(|view| check_viewer(view, id, request.reader.as_ref()))??;
    }
    let index_deadline = deadline.min(Instant::now() + MAX_LAG);
    let mut shares = Vec::new();
    if request.reader.is_some() {
        shares.push(await_share(service, request.reader.clone(), deadline).await?);
    }
    if !is_device {
        shares.push(await_share(service, None, deadline).await?);
    }
    let admitted = admission.admit()?;
    let (index, applied) = (Arc::clone(service.hub.search_index()), service.cluster.applied());
    // An `applied` from before a restore may be ahead of this cluster.
    let required = seen.max(params.applied.unwrap_or(0)).min(applied);
    // Changes gather until somebody searches.
    wait_for(&index, if index.is_outdated() { applied } else { required }, index_deadline).await;
    let run_permit = admission.run_permit().await;
    let (store, clock_ms) = (Arc::clone(service.cluster.store()), service.cluster.unix_ms());
    let (usage, user) = (Arc::clone(&service.hub.usage), request.reader.clone());
    let found = host::run_blocking(move || {
        // The caller may be gone by now; the search counts until it is done.
        let _permits = (run_permit, admitted, shares);
        let began = Instant::now();
        // Before and after: a build may end during the search, or begin.
        let was_complete = index.is_complete(required);
        let mut page = find(&index, &store, request, clock_ms)?;
        page.complete &= was_complete && index.is_complete(required);
        page.applied = applied;
        user.filter(|_| is_device).inspect(|user| usage.read(user, began.elapsed()));
        Ok(page)
    });
    let page = found.await.map_err(|why| blocking_task_error(&why))?.map_err(search_error)?;
    service.metrics.search.answered(page.complete, started.elapsed());
    Ok(page)
}

fn validate(params: &Search) -> Result<Request, ErrorBody> {
    check_bytes("text", params.text.len(), MAX_SEARCH_BYTES)?;
    let query = Query::parse(&params.text).map_err(|why| search_error(why.into()))?;
    let limit = params.limit.map_or(DEFAULT_SEARCH_HITS, |limit| limit as usize);
    if !(1..=MAX_SEARCH_HITS).contains(&limit) {
        return Err(bad_request(format!("`limit` must be between 1 and {MAX_SEARCH_HITS}")));
    }
    let mut request = Request::new(query, limit, 0);
    request.times = params.from_ms.unwrap_or(0)..=params.to_ms.unwrap_or(u64::MAX);
    if request.times.is_empty() {
        return Err(bad_request("`from_ms` must not be after `to_ms`").because(Reason::SearchDates));
    }
    let after = params.after.as_deref().map(str::parse).transpose();
    request.after =
        after.map_err(|()| bad_request("`after` must be the `next` value of a previous page"))?;
    request.conversation =
        field("conversation", params.conversation.as_deref().map(conversation_id).transpose())?;
    request.with_listed = params.listed || request.conversation.is_some();
    request.sender = field("sender", params.sender.as_deref().map(user_id).transpose())?;
    Ok(request)
}

/// Refuses unless search is on. It may have been turned on at another node a moment ago.
pub(crate) async fn check_enabled(service: &Service) -> Result<(), ErrorBody> {
    if !super::is_enabled(service)? {
        service.read_barrier().await?;
        if !super::is_enabled(service)? {
            let message = "search is off in this cluster; an administrator turns it on with `roost search enable`";
            return Err(error(ErrorCode::Forbidden, message));
        }
    }
    Ok(())
}

/// Waits until the index is complete up to a log index, unless it cannot catch up in time.
async fn wait_for(index: &Index, required: u64, until: Instant) {
    let mut pause = Duration::from_millis(1);
    while !index.is_complete(required) && Instant::now() + pause < until && index.hurry() {
        sleep(pause).await;
        pause = MAX_PAUSE.min(2 * pause);
    }
}

/// The hits that fit into a frame. The page is incomplete if the index turns out to be corrupt.
fn find(
    index: &Index,
    store: &Store,
    mut request: Request,
    clock_ms: u64,
) -> Result<SearchPage, FindError> {
    let now_ms =
        store.try_view(|view| Ok(shown_ms(view, clock_ms))).ok_or(FindError::Installing)?;
    request.now_ms = now_ms.map_err(roost_search::Error::from)?;
    let (mut page, mut bytes) = (SearchPage::default(), 0);
    let next = index.find(store, &request, &mut |view, hit| {
        let hit = hit_out(view, &request, hit)?;
        bytes += hit.encoded_bound() + 1;
        let fits = bytes <= MAX_PAGE_BYTES || page.hits.is_empty();
        page.hits.extend(fits.then_some(hit));
        Ok(fits)
    });
    page.complete = !matches!(next, Err(FindError::Failed(roost_search::Error::Index(_))));
    let next = if page.complete { next? } else { None };
    (page.more, page.next) = (next.is_some(), next.map(|next| format_compact!("{next}")));
    Ok(page)
}

fn hit_out(view: &View<'_>, request: &Request, hit: Hit) -> Result<SearchHit, Fault> {
    let Hit { conversation, message, body, files, .. } = hit;
    let offsets = |ranges: Vec<Range<usize>>| {
        ranges.into_iter().map(|range| (range.start as u32, range.end as u32)).collect()
    };
    let message =
        message_for_reader(view, request.reader.as_ref(), &conversation, message, request.now_ms)?;
    let mut hit = SearchHit::new(conversation.into(), message);
    hit.ranges = offsets(body);
    for (index, ranges) in (0..).zip(files).filter(|(_, ranges)| !ranges.is_empty()) {
        let mut file = FileHit::default();
        (file.index, file.ranges) = (index, offsets(ranges));
        hit.files.push(file);
    }
    Ok(hit)
}

fn search_error(why: FindError) -> ErrorBody {
    match why {
        FindError::Query(why @ QueryError::TooManyTerms) => {
            error(ErrorCode::TooLarge, why.to_string())
        }
        FindError::Query(why @ QueryError::Empty) => {
            bad_request(why.to_string()).because(Reason::SearchNoWord)
        }
        FindError::Query(why @ QueryError::ShortPrefix) => {
            bad_request(why.to_string()).because(Reason::SearchShortPrefix)
        }
        FindError::Installing => error(ErrorCode::NotAvailable, why.to_string()),
        FindError::Failed(roost_search::Error::Store(why)) => fault(&why),
        FindError::Failed(_) => error(ErrorCode::Internal, "the search failed"),
    }
}
