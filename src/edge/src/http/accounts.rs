//! Deleting users, allowing their IDs again, and exporting their data.

use std::io;
use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use futures_util::StreamExt as _;
use roost_api::Freshness;
use roost_api::accounts::{Deletion, DeletionQuery, ExportLine, Restored};
use roost_service::Backend;
use utoipa::PartialSchema as _;

use super::ApiError;
use super::input::{By, Params, Path};
use super::route::{Route, delete, get, group, put};
use super::unknown::NoBody;
use crate::Context;

const JSON_LINES: &str = "application/x-ndjson";

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        put("/v1/users/{user}", "restoreUser", restore)
            .summary("Allow a deleted user's ID to be used again")
            .details(
                "Its tokens are valid again, and others may write to it. None of its data comes back. Other users \
                 need no such call: a user exists from when it is first named.",
            )
            .ok(200, "The ID can be used")
            .errors(&[429]),
        delete("/v1/users/{user}", "deleteUser", remove)
            .summary("Delete a user")
            .details(
                "From now on its tokens and messages to it are refused. The cluster removes it from its \
                 conversations, relations and queue by itself, whatever happens to nodes meanwhile; `GET \
                 /v1/users/{user}/deletion` shows the progress. Its messages stay, without its name, unless \
                 `messages` is `remove`.",
            )
            .ok(202, "The deletion has begun")
            .errors(&[404, 429]),
        get("/v1/users/{user}/deletion", "showDeletion", deletion)
            .summary("Read the progress of a user's deletion")
            .ok(200, "The progress")
            .errors(&[404]),
        get("/v1/users/{user}/export", "exportUser", export)
            .summary("Export everything that a user has or wrote")
            .details(
                "Lines of JSON, each an `ExportLine` with a `kind`: `user`, `device`, `relation`, `conversation`, \
                 `message`, `reactions`, `report`. The last one is `end`: without it, the export is incomplete.",
            )
            .ok(200, "One line after another")
            .with(|shape| {
                shape.content.push((JSON_LINES, String::schema()));
                shape.refer::<ExportLine>();
            }),
    ];
    group("users", routes)
}

async fn restore(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    _: NoBody,
) -> Result<Json<Restored>, ApiError> {
    Ok(Json(context.restore_user(&by, &user).await?))
}

async fn remove(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    Params(query): Params<DeletionQuery>,
    _: NoBody,
) -> Result<(StatusCode, Json<Deletion>), ApiError> {
    Ok((StatusCode::ACCEPTED, Json(context.delete_user(&by, &user, query).await?)))
}

async fn deletion(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    Params(freshness): Params<Freshness>,
) -> Result<Json<Deletion>, ApiError> {
    Ok(Json(context.deletion(&by, &user, freshness).await?))
}

async fn export(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
) -> Result<Response, ApiError> {
    let parts = context.export_user(&by, &user).await?.map(|part| {
        let mut text = Vec::new();
        for line in part.map_err(|why| io::Error::other(why.message))? {
            serde_json::to_writer(&mut text, &line)?;
            text.push(b'\n');
        }
        Ok::<_, io::Error>(text)
    });
    Ok(([(CONTENT_TYPE, JSON_LINES)], Body::from_stream(parts)).into_response())
}
