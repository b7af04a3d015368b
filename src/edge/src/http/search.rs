//! Routes for searching messages and managing the search index.

use std::sync::Arc;

use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use axum::{Extension, Json};
use roost_api::search::{
    SEARCH_PATH, SEARCH_REBUILD_PATH, SEARCH_SETTINGS_PATH, SEARCH_STATUS_PATH, SearchRequest,
    SearchStatus,
};
use roost_config::auth::Scope;
use roost_protocol::{ErrorCode, SearchPage};
use roost_service::{Admin, Backend};

use super::ApiError;
use super::audit::{Audit, SharedDetails};
use super::bind::bind;
use super::input::{By, JsonBody};
use super::route::{Describe, Route, get, group, post, put};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        post(SEARCH_PATH, "search", search).read()
            .compressed()
            .filtered_scope(Scope::Read)
            .audit(Audit::PerPath)
            .summary("Search messages and the names of their files")
            .details("With `user`, what that user can see; otherwise everything. It is refused with 403 while search is off.")
            .ok(200, "A page of hits, the newest first")
            .errors(&[404]),
        put(SEARCH_SETTINGS_PATH, "setSearch", bind!(set_search(&by, body)))
            .summary("Turn search on or off for all nodes")
            .details("Turning it on builds each node's index in the background. Turning it off deletes the indexes.")
            .ok(200, "The new setting"),
        get(SEARCH_STATUS_PATH, "showSearch", show)
            .summary("Read the state of this node's search index")
            .ok(200, "The state"),
        post(SEARCH_REBUILD_PATH, "rebuildSearch", bind!(rebuild_search(&by, query)))
            .summary("Discard this node's search index and build it again")
            .details("Meanwhile this node's results have `complete: false`.")
            .ok(200, "The build has begun")
            .errors(&[409]),
    ];
    group("search", routes)
}

/// Refuses query parameters. A `user` among them would be ignored, and everything searched.
struct NoParams;

impl<S: Send + Sync> FromRequestParts<S> for NoParams {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        match parts.uri.query() {
            None | Some("") => Ok(Self),
            Some(_) => Err(ApiError::new(
                ErrorCode::BadRequest,
                "a search takes its fields in the body, not in the URL",
            )),
        }
    }
}

impl Describe for NoParams {}

async fn search(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    _: NoParams,
    Extension(details): Extension<SharedDetails>,
    JsonBody(body): JsonBody<SearchRequest>,
) -> Result<Json<SearchPage>, ApiError> {
    let named = [("conversation", &body.conversation), ("user", &body.user)];
    let pairs = named.iter().filter_map(|(name, id)| Some(format!("{name}={}", id.as_ref()?)));
    details.lock().subject = pairs.reduce(|one, other| format!("{one} {other}"));
    Ok(Json(context.search(&by, body).await?))
}

async fn show(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
) -> Result<Json<SearchStatus>, ApiError> {
    Ok(Json(context.search_status(&by)?))
}
