//! How much of users' queues is kept.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::Response;
use axum::{Extension, Json};
use roost_config::auth::Identity;
use roost_protocol::CompactString;
use roost_service::convert::user_id;
use roost_service::errors::bad_request;
use roost_service::events::submit;
use roost_service::settings::change::change_note;
use roost_storage::command::Command;
use roost_storage::note::{About, Kept};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::ApiError;
use super::input::{JsonBody, Params};
use super::tags::{IfMatch, tagged};
use super::unknown::NoBody;
use crate::Context;

/// Without a bound, all is kept.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Bounds {
    items: Option<u64>,
    ms: Option<u64>,
}

impl Bounds {
    pub(super) fn checked(self) -> Result<Kept, ApiError> {
        let Self { items, ms } = self;
        if [items, ms].contains(&Some(0)) {
            let why = "`items` and `ms` must be at least 1";
            return Err(bad_request(why).into());
        }
        Ok(Kept { items, ms })
    }
}

impl From<Kept> for Bounds {
    fn from(Kept { items, ms }: Kept) -> Self {
        Self { items, ms }
    }
}

#[derive(Deserialize)]
pub(super) struct Whose {
    user: Option<CompactString>,
}

/// `GET /v1/queues`.
pub(super) async fn show(
    State(context): State<Arc<Context>>,
    Params(Whose { user }): Params<Whose>,
) -> Result<Response, ApiError> {
    let user = user.as_deref().map(user_id).transpose()?;
    context.refreshed(false).await?;
    let look = context.reads.view(move |view| match &user {
        Some(user) => view.kept(user),
        None => Ok(view.note(&About::Queues)?.map(|note| Kept::read(&note)).unwrap_or_default()),
    });
    let bounds = Bounds::from(look.await?);
    Ok(tagged(&bounds, &bounds))
}

/// `PUT /v1/queues`.
pub(super) async fn set(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    expected: IfMatch,
    JsonBody(wanted): JsonBody<Bounds>,
) -> Result<Response, ApiError> {
    keep(&context, &by, About::Queues, &expected, wanted).await
}

/// `PUT /v1/users/{user}/queue`: this one is kept otherwise.
pub(super) async fn set_one(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    Path(user): Path<CompactString>,
    expected: IfMatch,
    JsonBody(wanted): JsonBody<Bounds>,
) -> Result<Response, ApiError> {
    keep(&context, &by, About::Queue(user_id(&user)?), &expected, wanted).await
}

/// `DELETE /v1/users/{user}/queue`: it is kept like all others.
pub(super) async fn unset_one(
    State(context): State<Arc<Context>>,
    Path(user): Path<CompactString>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    let about = About::Queue(user_id(&user)?);
    submit(&context, Command::Note { about, value: None }).await?;
    Ok(Json(json!({ "deleted": true })))
}

async fn keep(
    context: &Context,
    by: &Identity,
    about: About,
    expected: &IfMatch,
    wanted: Bounds,
) -> Result<Response, ApiError> {
    let kept = wanted.checked()?;
    change_note(context, about.clone(), |own| {
        // A user without bounds of its own has those of all.
        let known =
            own.cloned().map_or_else(|| context.reads.note(&About::Queues), |own| Ok(Some(own)))?;
        expected.check(&Bounds::from(known.map(|note| Kept::read(&note)).unwrap_or_default()))?;
        Ok::<_, ApiError>((Some(kept.note()), ()))
    })
    .await?;
    tracing::info!(by = by.user.as_str(), ?about, ?kept, "changed the queue retention limits");
    let bounds = Bounds::from(kept);
    Ok(tagged(&bounds, &bounds))
}
