//! Counts the bodies of authenticated requests and their responses against the node's [memory](roost_service::memory).
//!
//! Strangers' requests and streamed files are small at any moment, so the limit on connections bounds them.

use std::sync::Weak;

use axum::body::{Body, HttpBody as _, to_bytes};
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use futures_util::StreamExt as _;
use roost_protocol::ErrorCode;
use roost_service::memory::{Claim, Evict, Holder, Memory};
use roost_storage::model::UserId;

use super::files::is_upload;
use super::input::{body_ended_early, body_too_large};
use super::{ApiError, overloaded};
use crate::limits::{MAX_REQUEST_BODY_BYTES, UNCLAIMED_BYTES};

/// A request's connection, which an eviction closes.
#[derive(Clone)]
pub(super) struct Connection(pub(super) Weak<dyn Evict>);

/// The most bytes of a request's body that HTTP/2 buffers before they are read.
#[derive(Clone, Copy)]
pub(super) struct Window(pub(super) usize);

/// The memory of one request.
pub(super) struct Claims {
    input: Claim,
    output: Claim,
    is_safe: bool,
}

impl Claims {
    pub(super) fn new(memory: &Memory, caller: &UserId, request: &Request) -> Self {
        let holder = || Holder::Named(caller.clone());
        let owner = || request.extensions().get().map(|Connection(owner)| owner.clone());
        Self {
            input: memory.input.claim(holder(), owner()),
            output: memory.output.claim(holder(), owner()),
            is_safe: request.method().is_safe(),
        }
    }

    /// Reads a long body into claimed memory. A declared length is checked before any byte is read.
    pub(super) async fn read_body(&mut self, request: Request) -> Result<Request, ApiError> {
        let length = request.body().size_hint();
        let is_short = length.upper().is_some_and(|max| max <= UNCLAIMED_BYTES as u64);
        if is_short {
            return Ok(request);
        }
        if self.is_safe || is_upload(request.method(), request.uri().path()) {
            let window = request.extensions().get().map_or(0, |Window(bytes)| *bytes);
            let buffered = length.upper().map_or(window, |max| max.min(window as u64) as usize);
            self.input.resize(buffered).map_err(|_| no_memory())?;
            return Ok(request);
        }
        let (head, body) = request.into_parts();
        let mut whole = Vec::new();
        self.reserve(&mut whole, usize::try_from(length.lower()).unwrap_or(usize::MAX))?;
        let mut chunks = body.into_data_stream();
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|_| body_ended_early())?;
            self.reserve(&mut whole, chunk.len())?;
            whole.extend_from_slice(&chunk);
        }
        self.input.pin().map_err(|_| no_memory())?;
        Ok(Request::from_parts(head, whole.into()))
    }

    fn reserve(&mut self, body: &mut Vec<u8>, more: usize) -> Result<(), ApiError> {
        if more > MAX_REQUEST_BODY_BYTES - body.len() {
            return Err(body_too_large(MAX_REQUEST_BODY_BYTES));
        }
        body.reserve(more);
        self.input.resize(body.capacity()).map_err(|_| no_memory())
    }

    /// Claims a long response until it is written.
    pub(super) async fn hold(mut self, response: Response) -> Result<Response, ApiError> {
        let length = response.body().size_hint().exact().map_or(0, |length| length as usize);
        if length <= UNCLAIMED_BYTES {
            return Ok(response);
        }
        match self.output.resize(length) {
            Ok(()) => {}
            Err(_) if self.is_safe => return Err(no_memory()),
            Err(_) => {
                let message =
                    "this node has no memory for the response now; the outcome is unknown";
                return Err(ApiError::new(ErrorCode::DeadlineExceeded, message));
            }
        }
        let (head, body) = response.into_parts();
        let bytes = to_bytes(body, length).await;
        let bytes = bytes.map_err(|why| ApiError::new(ErrorCode::Internal, why.to_string()))?;
        let held = Bytes::from_owner(Held { bytes, _claim: self.output });
        Ok(Response::from_parts(head, Body::from(held)))
    }
}

struct Held {
    bytes: Bytes,
    _claim: Claim,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

fn no_memory() -> ApiError {
    overloaded("this node has no memory for this request now")
}
