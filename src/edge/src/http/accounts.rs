//! Routes that delete users, release their IDs for reuse, and export their data.

use std::io;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use futures_util::StreamExt as _;
use roost_api::accounts::{DELETION_PATH, EXPORT_PATH, ExportLine, USER_PATH};
use roost_config::auth::Scope;
use roost_service::Backend;
use utoipa::PartialSchema as _;

use super::ApiError;
use super::audit::Audit;
use super::bind::{accepted, bind};
use super::input::{By, Path};
use super::route::{Route, delete, get, group, put};
use crate::Context;

const JSON_LINES: &str = "application/x-ndjson";

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        put(USER_PATH, "restoreUser", bind!(restore_user(&by, &path)))
            .scope(Scope::DeleteUsers)
            .summary("Allow a deleted user's ID to be used again")
            .details(
                "Its tokens are valid again, and others may write to it. None of its data comes back. Other users \
                 need no such call: a user exists from when it is first named.",
            )
            .ok(200, "The ID can be used")
            .errors(&[429]),
        delete(USER_PATH, "deleteUser", bind!(delete_user(&by, &path, query), accepted))
            .scope(Scope::DeleteUsers)
            .summary("Delete a user")
            .details(
                "From now on its tokens and messages to it are refused. The cluster removes it from its \
                 conversations, relations and queue by itself, whatever happens to nodes meanwhile; `GET \
                 /v1/users/{user}/deletion` shows the progress. Its messages stay, without its name, unless \
                 `messages` is `remove`.",
            )
            .ok(202, "The deletion has begun")
            .errors(&[404, 429]),
        get(DELETION_PATH, "showDeletion", bind!(deletion(&by, &path, query)))
            .scope(Scope::DeleteUsers)
            .summary("Read the progress of a user's deletion")
            .ok(200, "The progress")
            .errors(&[404]),
        get(EXPORT_PATH, "exportUser", export)
            .scope(Scope::Read)
            .audit(Audit::Always)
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
