//! What the cluster leaves to its users.

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::response::Response;
use roost_config::auth::Identity;
use roost_service::errors::bad_request;
use roost_service::policies::Policies;
use roost_service::settings;
use roost_service::settings::change::change;

use super::ApiError;
use super::input::JsonBody;
use super::tags::{IfMatch, tagged};
use crate::Context;

/// `GET /v1/policies`.
pub(super) async fn show(State(context): State<Arc<Context>>) -> Result<Response, ApiError> {
    context.refreshed(false).await?;
    let policies: Policies = settings::read(&context, Policies::about()).await?.unwrap_or_default();
    Ok(tagged(&policies, &policies))
}

/// `PUT /v1/policies`: what is not named goes back to what it is by default.
pub(super) async fn set(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    expected: IfMatch,
    JsonBody(wanted): JsonBody<Policies>,
) -> Result<Response, ApiError> {
    wanted.check().map_err(bad_request)?;
    change(&context, Policies::about(), |policies: &mut Option<Policies>| {
        expected.check(&policies.replace(wanted.clone()).unwrap_or_default())
    })
    .await?;
    tracing::info!(by = by.user.as_str(), policies = ?wanted, "changed the policies");
    Ok(tagged(&wanted, &wanted))
}
