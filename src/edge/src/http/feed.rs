//! The route that serves the event feed, by polling or over a WebSocket.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::header::UPGRADE;
use axum::response::{IntoResponse as _, Response};
use roost_api::events::{EVENTS_PATH, EventsPage, EventsQuery};
use roost_config::auth::Scope;
use roost_service::{Authenticated, Backend};

use super::audit::Audit;
use super::input::{By, Params};
use super::route::{Route, get, group};
use super::{ApiError, live};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(EVENTS_PATH, "listEvents", list)
            .filtered_scope(Scope::Feed)
            .audit(Audit::PerPath)
            .summary("Read the event feed")
            .details(
                "Events after a cursor, in order for each conversation and each user. Ask without `after` first: that \
                 enables the feed if necessary, and returns the cursor of its end. Then pass each response's `next`, \
                 which is opaque. 404 means that the feed cannot continue from a cursor, and says how to start again. \
                 As a WebSocket handshake, the request opens a connection on which such responses arrive as events \
                 happen; `wait` has no meaning there.",
            )
            .errors(&[404])
            .ok_with::<EventsPage>(200, "Events"),
    ];
    group("events", routes)
}

async fn list(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Params(query): Params<EventsQuery>,
    request: Request,
) -> Result<Response, ApiError> {
    let mut reader = context.feed_reader(&by, &query)?;
    // Some clients send `Upgrade` headers for other protocols unprompted.
    let protocol = request.headers().get(UPGRADE);
    if protocol.is_some_and(|name| name.as_bytes().eq_ignore_ascii_case(b"websocket")) {
        return live::follow(context, Authenticated::clone(&by), request, reader).await;
    }
    let wait = reader.wait;
    Ok(Json(context.read_feed(&mut reader, wait).await?).into_response())
}
