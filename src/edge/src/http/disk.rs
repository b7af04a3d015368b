//! The settings of eviction: whether the oldest messages go when they fill a disk, and from which age on.

use std::sync::Arc;

use axum::extract::State;
use axum::{Extension, Json};
use roost_cluster::EvictionBlocked;
use roost_config::auth::Identity;
use roost_protocol::ErrorCode;
use roost_service::errors::bad_request;
use roost_service::events::submit;
use roost_storage::command::Command;
use roost_storage::eviction::Eviction;
use roost_storage::limits::MAX_TTL_MS;
use roost_storage::note::{About, Oldest};
use serde::{Deserialize, Deserializer, Serialize};

use super::ApiError;
use super::input::JsonBody;
use crate::Context;

/// What happens near the end of a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum WhenFull {
    /// Nothing more is taken in.
    Refuse,
    /// What is oldest goes.
    #[serde(alias = "evict")]
    LetGo,
}

#[derive(Debug, Serialize)]
pub(super) struct Shown {
    when_full: WhenFull,
    /// Nothing that was sent since has been evicted, in milliseconds since the Unix epoch.
    kept_from_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    min_age_ms: Option<u64>,
}

/// What is not named stays as it is.
#[derive(Debug, Clone, Copy, Deserialize)]
pub(super) struct Wanted {
    when_full: Option<WhenFull>,
    #[serde(default, deserialize_with = "null_as_zero")]
    min_age_ms: Option<u64>,
}

fn null_as_zero<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    Ok(Some(Option::deserialize(from)?.unwrap_or(0)))
}

impl Wanted {
    /// Whether eviction is to be enabled, if that is named.
    fn enabled(self) -> Result<Option<bool>, ApiError> {
        if self.min_age_ms > Some(MAX_TTL_MS) {
            return Err(bad_request(format!("`min_age_ms` must be at most {MAX_TTL_MS}")).into());
        }
        Ok(self.when_full.map(|when_full| when_full == WhenFull::LetGo))
    }
}

/// What a setting would evict now, for the node that answers.
#[derive(Debug, Default, Serialize)]
pub(super) struct Forecast {
    node: u64,
    messages: u64,
    bytes: u64,
    before_ms: Option<u64>,
    blocked: Option<EvictionBlocked>,
}

async fn read(context: &Context) -> Result<(Oldest, Eviction), ApiError> {
    context.refreshed(false).await?;
    Ok(context.reads.view(|view| Ok((view.oldest()?, view.eviction()?))).await?)
}

/// `GET /v1/disk`.
pub(super) async fn show(State(context): State<Arc<Context>>) -> Result<Json<Shown>, ApiError> {
    let (Oldest { goes, before_ms }, Eviction { min_age_ms, .. }) = read(&context).await?;
    let when_full = if goes { WhenFull::LetGo } else { WhenFull::Refuse };
    let [kept_from_ms, min_age_ms] = [before_ms, min_age_ms].map(|ms| (ms > 0).then_some(ms));
    Ok(Json(Shown { when_full, kept_from_ms, min_age_ms }))
}

/// `PUT /v1/disk`.
pub(super) async fn set(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    JsonBody(wanted): JsonBody<Wanted>,
) -> Result<Json<Shown>, ApiError> {
    let (known, _) = read(&context).await?;
    let command = match (wanted.enabled()?, wanted.min_age_ms) {
        (None, None) => {
            return Err(bad_request("specify `when_full`, `min_age_ms`, or both").into());
        }
        // In the middle of an upgrade, only the older command is understood by all nodes.
        (Some(goes), None | Some(0)) if context.cluster.store().rules() < 6 => {
            Command::Note { about: About::Oldest, value: Some(Oldest { goes, ..known }.note()) }
        }
        (enabled, min_age_ms) => Command::SetEviction { enabled, min_age_ms },
    };
    submit(&context, command).await?;
    tracing::info!(by = by.user.as_str(), ?wanted, "changed the full-disk policy");
    show(State(context)).await
}

/// `POST /v1/disk/dry-run`.
pub(super) async fn dry_run(
    State(context): State<Arc<Context>>,
    JsonBody(wanted): JsonBody<Wanted>,
) -> Result<Json<Forecast>, ApiError> {
    let (oldest, eviction) = read(&context).await?;
    let nothing = Forecast { node: context.cluster.node_id(), ..Forecast::default() };
    if !wanted.enabled()?.unwrap_or(oldest.goes) {
        return Ok(Json(nothing));
    }
    let forecast = context.cluster.would_evict(wanted.min_age_ms.unwrap_or(eviction.min_age_ms));
    let stopped = |_| ApiError::new(ErrorCode::NotAvailable, "this node's store has stopped");
    Ok(Json(match forecast.await.map_err(stopped)? {
        Ok(Some(plan)) => {
            let before_ms = Some(plan.before_ms);
            Forecast { messages: plan.messages, bytes: plan.bytes, before_ms, ..nothing }
        }
        Ok(None) => nothing,
        Err(blocked) => Forecast { blocked: Some(blocked), ..nothing },
    }))
}
