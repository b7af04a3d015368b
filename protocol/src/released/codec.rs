//! Codec methods of earlier releases, kept for API compatibility. Each wraps a current method.

use bytes::{Bytes, BytesMut};
use serde::{Serialize, Serializer};

use super::any_frame::{AnyAnswer, AnyFrame, AnyPush, WholeAnswer};
use super::any_request::{AnyKind, AnyOperation};
use super::operation::{Operation, OperationKind};
use super::reply::ServerFrame;
use crate::codec::{DecodeError, Encoding, FrameError, Framing, Outgoing};
use crate::current::{ErrorCode, Frame};

/// One request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The client's own number for it, unique among its requests in flight.
    pub id: u64,
    /// The requested operation.
    pub operation: Operation,
}

/// A request whose operation is borrowed: one operation may be encoded for several attempts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RequestRef<'a> {
    /// The client's own number for it.
    pub id: u64,
    /// The requested operation.
    pub operation: &'a Operation,
}

impl<'a> From<&'a Request> for RequestRef<'a> {
    fn from(request: &'a Request) -> Self {
        Self { id: request.id, operation: &request.operation }
    }
}

impl Serialize for RequestRef<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Outgoing(self.id, &self.operation.clone().into()).serialize(serializer)
    }
}

/// Why a request could not be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// Not an envelope with an ID: the connection closes with `bad_frame`.
    #[error("bad frame: {0}")]
    BadFrame(&'static str),
    /// An envelope with an invalid request, which gets this error. The connection stays open.
    #[error("{code}: {message}")]
    Refused {
        /// The request's id.
        id: u64,
        /// The operation, if there is exactly one and it is released.
        operation: Option<OperationKind>,
        /// `bad_request`, `too_large` or `unknown_operation`.
        code: ErrorCode,
        /// Names the invalid field and the reason.
        message: String,
    },
}

impl From<DecodeError> for RequestError {
    fn from(error: DecodeError) -> Self {
        match error {
            DecodeError::BadFrame(why) => Self::BadFrame(why),
            DecodeError::Refused { id, operation, code, message } => {
                let operation = operation.and_then(|kind| OperationKind::from_text(kind.as_str()));
                Self::Refused { id, operation, code, message }
            }
        }
    }
}

impl Framing {
    /// Encodes and frames an envelope in an exact-size allocation, since it may be queued for a slow client.
    pub fn server_frame(self, frame: &ServerFrame) -> Bytes {
        self.write_frame(&frame.clone().into())
    }

    /// Encodes and frames the response to request `id`, including fields that the released type lacks.
    pub fn whole_reply(self, id: u64, ok: &WholeAnswer) -> Bytes {
        self.write_frame(&Frame::Outcome(id, Ok(ok.clone().into())))
    }

    /// Encodes and frames a push of any version.
    pub fn push(self, push: &AnyPush) -> Bytes {
        self.write_push(&push.clone().into())
    }
}

impl Encoding {
    /// Appends a request.
    pub fn encode_request(self, request: RequestRef<'_>, out: &mut BytesMut) {
        self.write_request(request.id, &request.operation.clone().into(), false, out);
    }

    /// Appends a request for any operation; as a QUIC frame if it is to be `framed`.
    pub fn encode_any_request(
        self,
        id: u64,
        operation: &AnyOperation,
        framed: bool,
        out: &mut BytesMut,
    ) {
        self.write_request(id, &operation.clone().into(), framed, out);
    }

    /// A request as bytes.
    pub fn request_bytes(self, request: &Request) -> Bytes {
        let mut out = BytesMut::new();
        self.encode_request(request.into(), &mut out);
        out.freeze()
    }

    /// Appends a QUIC frame: the length, then a request in MessagePack.
    pub fn encode_request_framed(request: RequestRef<'_>, out: &mut BytesMut) {
        Self::MessagePack.write_request(request.id, &request.operation.clone().into(), true, out);
    }

    /// A node's envelope as bytes.
    pub fn server_bytes(self, frame: &ServerFrame) -> Bytes {
        Framing::Bare(self).server_frame(frame)
    }

    /// Appends a QUIC frame: the length, then a node's envelope in MessagePack.
    pub fn encode_server_framed(frame: &ServerFrame, out: &mut BytesMut) {
        out.extend_from_slice(&Framing::Quic.server_frame(frame));
    }

    /// Reads a request.
    ///
    /// # Errors
    /// [`RequestError::BadFrame`] ends the connection; [`RequestError::Refused`] is answered.
    pub fn decode_request(self, bytes: &[u8]) -> Result<Request, RequestError> {
        match self.decode_any_request(bytes)? {
            (id, AnyOperation::Released(operation, additions)) if !additions.keeps_body => {
                Ok(Request { id, operation })
            }
            (id, other) => {
                let operation = other.kind().released();
                let (code, message) = match operation {
                    Some(_) => (ErrorCode::BadRequest, "`body` is missing".to_owned()),
                    None => (
                        ErrorCode::UnknownOperation,
                        format!("unknown operation `{}`", other.kind().as_str()),
                    ),
                };
                Err(RequestError::Refused { id, operation, code, message })
            }
        }
    }

    /// Decodes an envelope from a node. `operation` maps a pending request's ID to its kind. Returns `None` for a
    /// response to an unknown request or an envelope of a later version, which are both ignored.
    ///
    /// # Errors
    /// [`FrameError`] for an invalid envelope.
    pub fn decode_server(
        self,
        bytes: &[u8],
        operation: &dyn Fn(u64) -> Option<OperationKind>,
    ) -> Result<Option<ServerFrame>, FrameError> {
        Ok(match self.decode_any_server(bytes, &|id| operation(id).map(AnyKind::Released))? {
            Some(AnyFrame::Outcome(id, Ok(AnyAnswer::Released(ok)))) => {
                Some(ServerFrame::Reply { id, ok })
            }
            Some(AnyFrame::Outcome(id, Err(error))) => Some(ServerFrame::Error { id, error }),
            Some(AnyFrame::Push(AnyPush::Released(push))) => Some(ServerFrame::Push(push)),
            _ => None,
        })
    }

    /// Reads a request for any operation: its ID, and the operation with all its fields.
    ///
    /// # Errors
    /// As [`Encoding::decode_request`].
    pub fn decode_any_request(self, bytes: &[u8]) -> Result<(u64, AnyOperation), RequestError> {
        let (id, request) = self.read_request(bytes)?;
        let name = request.kind().as_str();
        let operation = AnyOperation::downgrade(request).ok_or_else(|| RequestError::Refused {
            id,
            operation: None,
            code: ErrorCode::UnknownOperation,
            message: format!("unknown operation `{name}`"),
        })?;
        Ok((id, operation))
    }

    /// Decodes an envelope, including the responses and pushes added since [`ServerFrame`] was released.
    ///
    /// # Errors
    /// As [`Encoding::decode_server`].
    pub fn decode_any_server(
        self,
        bytes: &[u8],
        operation: &dyn Fn(u64) -> Option<AnyKind>,
    ) -> Result<Option<AnyFrame>, FrameError> {
        let frame = self.read_frame(bytes, &|id| operation(id).map(Into::into))?;
        Ok(frame.and_then(|frame| match frame {
            Frame::Outcome(id, Ok(ok)) => {
                Some(AnyFrame::Outcome(id, Ok(AnyAnswer::from_current(ok)?)))
            }
            Frame::Outcome(id, Err(error)) => Some(AnyFrame::Outcome(id, Err(error))),
            Frame::Push(push) => AnyPush::from_current(push).map(AnyFrame::Push),
        }))
    }
}
