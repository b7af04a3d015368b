//! The route that issues user tokens.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use roost_api::users::{NewToken, TOKENS_PATH, Token};
use roost_config::auth::Scope;
use roost_service::Backend;

use super::ApiError;
use super::audit::Audit;
use super::input::{By, JsonBody};
use super::route::{Route, group, post};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        post(TOKENS_PATH, "createToken", create)
            .scope(Scope::Tokens)
            .audit(Audit::PerPath)
            .summary("Issue a token for a user")
            .ok(201, "The token"),
    ];
    group("tokens", routes)
}

async fn create(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    JsonBody(request): JsonBody<NewToken>,
) -> Result<(StatusCode, Json<Token>), ApiError> {
    Ok((StatusCode::CREATED, Json(context.create_token(&by, &request).await?)))
}
