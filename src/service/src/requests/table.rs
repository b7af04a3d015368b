//! Dispatch derived from the protocol's table of operations: each write's checks, and each query's handler.
//!
//! A row whose operation lacks its handler, or names a check that does not fit it, does not compile.

use std::time::Duration;

use roost_api::filter::FilterKind;
use roost_protocol::{CompactString, ErrorBody, ErrorCode, Request, Response};
use roost_storage::version;
use tokio::time::timeout_at;

use super::query::{Query, Reader};
use super::{access, conceal};
use crate::errors::{OVERLOADED_RETRY_MS, error};
use crate::filter::question::Content;
use crate::policies::Policy;
use crate::policies::rates::Allowance;
use crate::requests::write::Write;

/// A write, with the checks that its row declares.
pub(super) struct Row<'a> {
    pub(super) write: &'a dyn Write,
    pub(super) client_id: Option<&'a str>,
    pub(super) policy: Option<Policy<'a>>,
    pub(super) content: Option<(FilterKind, &'a dyn Content)>,
    pub(super) allowance: Allowance,
    pub(super) since: u32,
}

/// The [`Row`] of one operation; `None` unless it is a write.
macro_rules! row {
    ($fields:ident Logged $($checks:ident)*) => { row!(@write $fields, None, $($checks)*) };
    ($fields:ident Idempotent $($checks:ident)*) => { row!(@write $fields, Some(&$fields.client_id), $($checks)*) };
    ($fields:ident $effect:ident $policy:ident $filter:ident $budget:ident $since:ident) => {{
        let _ = ($fields, row!(@unchecked $policy), row!(@unchecked $filter), row!(@unchecked $budget));
        None
    }};
    (@write $fields:ident, $client_id:expr, $policy:ident $filter:ident $budget:ident $since:ident) => {
        Some(Row {
            write: $fields,
            client_id: $client_id,
            policy: row!(@unless $policy, Policy::$policy($fields)),
            content: row!(@unless $filter, (FilterKind::$filter, $fields)),
            allowance: Allowance::$budget,
            since: version::$since,
        })
    };
    (@unless None, $check:expr) => { None };
    (@unless $name:ident, $check:expr) => { Some($check) };
    (@unchecked None) => { () };
    (@unchecked Handler) => { () };
}

/// The response to one operation, if it is a query.
macro_rules! answer {
    ($fields:ident $by:ident Relayed $since:ident) => { answer!($fields $by Query $since) };
    ($fields:ident $by:ident Query $since:ident) => { query($fields, $by, version::$since).await };
    ($fields:ident $by:ident $effect:ident $since:ident) => {{
        let _ = $fields;
        Err(misrouted())
    }};
}

macro_rules! dispatch {
    ($($variant:ident($fields:ident) = $name:literal => $response:ident
        { effect: $effect:ident, policy: $policy:ident, filter: $filter:ident, budget: $budget:ident, since: $since:ident }
    )*) => {
        // These rows also declare `Request`, so the wildcards that `non_exhaustive` requires are unreachable.
        pub(super) fn row(request: &Request) -> Result<Row<'_>, ErrorBody> {
            let row = match request {
                $(Request::$variant(fields) => row!(fields $effect $policy $filter $budget $since),)*
                _ => None,
            };
            row.ok_or_else(misrouted)
        }

        async fn dispatch(request: Request, by: Reader<'_>) -> Result<Response, ErrorBody> {
            match request {
                $(Request::$variant(fields) => answer!(fields by $effect $since),)*
                _ => Err(misrouted()),
            }
        }
    };
}

roost_protocol::operations!(dispatch);

async fn query(fields: impl Query, by: Reader<'_>, since: u32) -> Result<Response, ErrorBody> {
    if since > version::INITIAL {
        by.catch_up(None).await?;
        by.service.require_version(since)?;
    }
    fields.answer(by).await.map(Into::into)
}

fn misrouted() -> ErrorBody {
    error(ErrorCode::Internal, "the operation reached the wrong handler")
}

/// A query's extra time beyond its cluster deadline, so that the cluster's more specific error comes first.
const GRACE: Duration = Duration::from_millis(100);

/// Answers a query.
///
/// # Errors
/// Those of its handler; `overloaded` if its turn does not come by the deadline.
pub async fn answer(request: Request, by: Reader<'_>) -> Result<Response, ErrorBody> {
    let service = by.service;
    let named =
        access::of(&request).conversation.map(|id| (by.user.clone(), CompactString::from(id)));
    match (timeout_at(by.deadline + GRACE, dispatch(request, by)).await, named) {
        (Ok(Err(why)), Some((user, id))) => {
            Err(Box::pin(conceal::of_query(service, &user, &id, why)).await)
        }
        (Ok(result), _) => result,
        (Err(_), _) => {
            let message = "too many concurrent reads on this node";
            Err(error(ErrorCode::Overloaded, message).after_ms(OVERLOADED_RETRY_MS))
        }
    }
}
