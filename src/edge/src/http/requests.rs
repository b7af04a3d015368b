//! What users do over the client protocol, done by a back end in their name.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use roost_protocol::{
    Additions, CompactString, Encoding, ErrorCode, Operation, RequestError, WholeAnswer,
};
use roost_service::commands::{Work, devices_own};
use roost_service::convert::user_id;
use roost_service::errors::{bad_request, error};
use roost_service::reads::answer::{Asker, answer};
use roost_service::signals::signal::Signal;
use roost_service::{Caller, commands};
use roost_storage::command::Attempt;
use serde_json::{Map, Value};

use super::ApiError;
use super::input::{JsonBody, field};
use crate::Context;

/// `POST /v1/users/{user}/requests`: carries out one operation as this user.
pub(super) async fn carry_out(
    State(context): State<Arc<Context>>,
    Path(user): Path<CompactString>,
    JsonBody(request): JsonBody<Map<String, Value>>,
) -> Result<Json<WholeAnswer>, ApiError> {
    let user = field("user", user_id(&user))?;
    let (operation, additions) = read(request)?;
    let deadline = context.deadline();
    match commands::work(&user, None, operation, additions, Attempt(rand::random()))? {
        Work::Submit(command) => Ok(Json(context.execute(Caller::Backend, command).await?.into())),
        Work::Look(query) => {
            context.refreshed(false).await?;
            let asker = Asker { user, signal: Arc::new(Signal::default()) };
            Ok(Json(answer(&context, asker, query, 0, deadline).await?))
        }
        Work::Acknowledge { .. } | Work::TellTime => Err(devices_own().into()),
    }
}

/// Reads the one field that a request has as the client protocol does.
fn read(mut request: Map<String, Value>) -> Result<(Operation, Additions), ApiError> {
    request.insert("id".to_owned(), 0.into());
    let bytes = serde_json::to_vec(&request).map_err(|why| bad_request(why.to_string()))?;
    match Encoding::Json.decode_whole_request(&bytes) {
        // They say something of a device or a connection, and there is none.
        Ok((read, additions)) => match read.operation {
            Operation::Connect(_) | Operation::Presence(_) => Err(devices_own().into()),
            operation => Ok((operation, additions)),
        },
        Err(RequestError::Refused { code, message, .. }) => Err(error(code, message).into()),
        Err(RequestError::BadFrame(why)) => Err(ApiError::new(ErrorCode::BadRequest, why)),
    }
}
