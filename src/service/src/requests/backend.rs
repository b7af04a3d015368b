//! Executes protocol operations for an application backend, whose HTTP requests have no session.

use std::sync::Arc;

use roost_api::users::UserResponse;
use roost_protocol::{
    CompactString, DecodeError, Encoding, ErrorBody, Operation, Request, Response,
};
use roost_storage::model::UserId;
use serde_json::{Map, Value};
use tokio::time::Instant;

use super::query::Reader;
use super::write::response;
use super::{access, conceal, table};
use crate::convert::user_id;
use crate::devices::turns::Turns;
use crate::errors::{bad_request, error, field, needs_connection, unexpected_reply};
use crate::requests::caller::{Caller, Origin};
use crate::{Backend, Service, traces};

/// An idempotency key that no other request has.
pub fn unique_key() -> CompactString {
    format!("http-{:016x}", rand::random::<u64>()).into()
}

impl Service {
    /// Executes a write with the backend's rights, without an acting user.
    pub(crate) async fn as_backend<O: Operation>(
        &self,
        operation: O,
    ) -> Result<O::Response, ErrorBody> {
        self.as_user(UserId::feed(), operation).await
    }

    /// Executes a write with the backend's rights, in a user's name.
    pub(crate) async fn as_user<O: Operation>(
        &self,
        user: UserId,
        operation: O,
    ) -> Result<O::Response, ErrorBody> {
        self.write(Origin::backend(user, true), operation).await
    }

    pub(crate) async fn write<O: Operation>(
        &self,
        origin: Origin,
        operation: O,
    ) -> Result<O::Response, ErrorBody> {
        O::response(self.execute(origin, operation.into()).await?).ok_or_else(unexpected_reply)
    }

    async fn execute(&self, origin: Origin, request: Request) -> Result<Response, ErrorBody> {
        let command = self.encode(&origin, &table::row(&request)?, None)?;
        let _charges = self.await_share(&origin.user, &command).await?;
        let is_user = matches!(origin.caller, Caller::Backend { is_privileged: false });
        let named = access::of(&request).conversation.filter(|_| is_user).map(CompactString::from);
        let user = origin.user.clone();
        let started = self.start(origin, &mut Turns::default(), request, Instant::now())?;
        let done = match self.finish(started).await {
            Ok(done) => done,
            Err(why) => {
                return Err(Box::pin(conceal::of_write(self, &user, named.as_deref(), why))
                    .await
                    .into());
            }
        };
        traces::follow_request(&self.cluster, done.index);
        response(Ok(done))
    }

    /// Executes one operation of the client protocol as this user. Unless it `is_privileged`, it has only that user's rights.
    pub async fn request_as_user(
        &self,
        by: &Backend,
        user: &str,
        request: Request,
        is_privileged: bool,
    ) -> Result<UserResponse, ErrorBody> {
        by.check_scope(access::of(&request).scope)?;
        by.check_conversation(None)?;
        let user = field("user", user_id(user))?;
        let deadline = self.deadline();
        let response = if request.kind().is_write() {
            self.execute(Origin::backend(user, is_privileged), request).await?
        } else {
            self.read_barrier().await?;
            let notifier = Arc::default();
            let response = table::answer(
                request,
                Reader {
                    service: self,
                    user,
                    device: None,
                    is_privileged,
                    notifier,
                    seen: 0,
                    deadline,
                },
            )
            .await;
            by.check_not_revoked(self)?;
            response?
        };
        Ok(UserResponse(response))
    }
}

/// Reads a request's one field as the client protocol does.
pub fn decode(request: &mut Map<String, Value>) -> Result<Request, ErrorBody> {
    request.insert("id".to_owned(), 0.into());
    let bytes = serde_json::to_vec(&request).map_err(|why| bad_request(why.to_string()))?;
    match Encoding::Json.read_request(&bytes) {
        Ok((_, request)) if request.kind().needs_connection() => Err(needs_connection()),
        Ok((_, operation)) => Ok(operation),
        Err(DecodeError::Refused { code, message, .. }) => Err(error(code, message)),
        Err(DecodeError::BadFrame(why)) => Err(bad_request(why)),
        Err(why) => Err(bad_request(why.to_string())),
    }
}
