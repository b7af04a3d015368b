//! Whether a node holds what it says, and where its space goes.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use parking_lot::Mutex;
use roost_cluster::host;
use roost_protocol::ErrorCode;
use roost_storage::Fault;
use roost_storage::store::{Inspection, Share};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::timeout;

use super::ApiError;
use super::cluster::shown_counts;
use crate::Context;

/// How long a request waits for the end.
const WAIT: Duration = Duration::from_secs(3);

type Found = Option<Result<Arc<Inspection>, String>>;

/// The look at the store that is under way, or that nobody was told of yet.
#[derive(Default)]
pub(crate) struct Check(Mutex<Option<watch::Receiver<Found>>>);

/// `GET /v1/check`: reads all that this node holds. 202 while it does: the same request gets the answer later.
pub(super) async fn show(
    State(context): State<Arc<Context>>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let mut found = context.check.0.lock().get_or_insert_with(|| begin(&context)).clone();
    let Ok(ended) = timeout(WAIT, found.wait_for(Option::is_some)).await else {
        return Ok((StatusCode::ACCEPTED, Json(json!({ "done": false }))));
    };
    let ended = ended.ok().and_then(|found| found.clone());
    context.check.0.lock().take();
    match ended {
        Some(Ok(inspection)) => Ok((StatusCode::OK, Json(shown(&context, &inspection)))),
        Some(Err(why)) => Err(ApiError::new(ErrorCode::Internal, why)),
        None => Err(ApiError::new(ErrorCode::NotAvailable, "this node is shutting down")),
    }
}

fn begin(context: &Context) -> watch::Receiver<Found> {
    let (tell, found) = watch::channel(None);
    let store = Arc::clone(context.cluster.store());
    let has_neighbours = !context.cluster.peers().is_empty();
    let on_passed = context.on_check_passed.get().cloned();
    host::spawn(async move {
        let checked = Arc::clone(&store);
        let inspected = host::background(move || checked.inspect()).await;
        let wrong = inspected.as_ref().ok().and_then(|found| found.wrong.clone());
        if let Some(on_passed) = on_passed.filter(|_| inspected.is_ok() && wrong.is_none()) {
            // Fails only if the runtime ends.
            let _ = host::apart(move || on_passed()).await;
        }
        // Whoever asked may be gone; the next one is told.
        tell.send_replace(Some(inspected.map(Arc::new).map_err(|why: io::Error| why.to_string())));
        // A neighbour's state takes its place. A node alone has nothing better.
        if let Some(wrong) = wrong.filter(|_| has_neighbours) {
            store.fail(&Fault::Corrupt(wrong));
        }
    });
    found
}

fn shown(context: &Context, inspection: &Inspection) -> Value {
    let Inspection { applied, counts, wrong, kinds, conversations, users } = inspection;
    let row = |name: &str, of: &str, Share { records, bytes }: &Share| json!({ name: of, "records": records, "bytes": bytes });
    let kinds = kinds.iter().map(|(kind, share)| row("kind", kind, share));
    let conversations =
        conversations.iter().map(|(id, share)| row("conversation", id.as_str(), share));
    let users = users.iter().map(|(id, share)| row("user", id.as_str(), share));
    json!({
        "done": true,
        "node": context.cluster.node_id(),
        "applied": applied.map(|position| position.index),
        "wrong": wrong,
        "counts": shown_counts(*counts, None),
        "kinds": kinds.collect::<Vec<_>>(),
        "conversations": conversations.collect::<Vec<_>>(),
        "users": users.collect::<Vec<_>>(),
    })
}
