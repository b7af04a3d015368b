//! The cluster's certificate authority, and its rotation.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use roost_service::authority;
use serde_json::Value;

use super::ApiError;
use super::unknown::NoBody;
use crate::Context;

type Shown = Result<Json<Value>, ApiError>;

/// `GET /v1/cluster/ca`.
pub(super) async fn show(State(context): State<Arc<Context>>) -> Shown {
    Ok(Json(authority::shown(&context).await?))
}

/// `POST /v1/cluster/ca/rotation`.
pub(super) async fn start(State(context): State<Arc<Context>>, _: NoBody) -> Shown {
    authority::start(&context).await?;
    show(State(context)).await
}

/// `POST /v1/cluster/ca/rotation/finish`.
pub(super) async fn finish(State(context): State<Arc<Context>>, _: NoBody) -> Shown {
    authority::finish(&context).await?;
    show(State(context)).await
}

/// `DELETE /v1/cluster/ca/rotation`.
pub(super) async fn cancel(State(context): State<Arc<Context>>, _: NoBody) -> Shown {
    authority::cancel(&context).await?;
    show(State(context)).await
}
