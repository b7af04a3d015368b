//! Counting what another retention or queue limit would delete, without changing anything.
//!
//! These are routes of their own rather than a parameter, which an older node would ignore and then delete.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use roost_protocol::{CompactString, ErrorCode, Retention};
use roost_service::commands;
use roost_service::convert::{conversation_id, user_id};
use roost_storage::limits::MAX_MEMBERS_TOLD_OF_CHANGES;
use roost_storage::model;
use roost_storage::store::TrimSearch;
use serde::{Deserialize, Serialize};

use super::ApiError;
use super::input::JsonBody;
use super::queues::Bounds;
use crate::Context;

#[derive(Deserialize)]
pub(super) struct Wanted {
    retention: Retention,
}

#[derive(Serialize)]
pub(super) struct Released {
    messages: u64,
}

#[derive(Default, Serialize)]
pub(super) struct Trimmed {
    items: u64,
    queues: u64,
}

impl Trimmed {
    fn add(&mut self, items: u64) {
        self.items += items;
        self.queues += u64::from(items > 0);
    }
}

/// `POST /v1/conversations/{id}/retention/dry-run`.
pub(super) async fn retention(
    State(context): State<Arc<Context>>,
    Path(conversation): Path<CompactString>,
    JsonBody(Wanted { retention }): JsonBody<Wanted>,
) -> Result<Json<Released>, ApiError> {
    let (id, retention) = (conversation_id(&conversation)?, commands::retention(retention)?);
    context.refreshed(false).await?;
    let now_ms = context.cluster.unix_ms();
    let waits = matches!(retention, model::Retention::UntilDelivered { .. });
    let count = context.reads.view(move |view| {
        if waits && view.member_count(&id)? > MAX_MEMBERS_TOLD_OF_CHANGES {
            let why =
                format!("`until_delivered` supports at most {MAX_MEMBERS_TOLD_OF_CHANGES} members");
            return Ok(Err(ApiError::new(ErrorCode::TooLarge, why)));
        }
        let missing = || ApiError::new(ErrorCode::NotFound, "conversation not found");
        Ok(view.would_release(&id, retention, now_ms)?.ok_or_else(missing))
    });
    Ok(Json(Released { messages: count.await?? }))
}

/// `POST /v1/queues/dry-run`.
pub(super) async fn queues(
    State(context): State<Arc<Context>>,
    JsonBody(wanted): JsonBody<Bounds>,
) -> Result<Json<Trimmed>, ApiError> {
    let kept = wanted.checked()?;
    context.refreshed(false).await?;
    let now_ms = context.cluster.unix_ms();
    let (mut search, mut trimmed) = (TrimSearch::default(), Trimmed::default());
    while !search.has_ended() {
        let step = context
            .reads
            .view(move |view| Ok((view.would_trim_next(&mut search, kept, now_ms)?, search)));
        let (counts, further) = step.await?;
        counts.into_iter().for_each(|items| trimmed.add(items));
        search = further;
    }
    Ok(Json(trimmed))
}

/// `POST /v1/users/{user}/queue/dry-run`.
pub(super) async fn queue(
    State(context): State<Arc<Context>>,
    Path(user): Path<CompactString>,
    JsonBody(wanted): JsonBody<Bounds>,
) -> Result<Json<Trimmed>, ApiError> {
    let (user, kept) = (user_id(&user)?, wanted.checked()?);
    context.refreshed(false).await?;
    let now_ms = context.cluster.unix_ms();
    let mut trimmed = Trimmed::default();
    trimmed.add(context.reads.view(move |view| view.would_trim(&user, kept, now_ms)).await?);
    Ok(Json(trimmed))
}
