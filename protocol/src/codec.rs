//! Envelopes to bytes and back, in both encodings.

use std::cell::{Cell, RefCell};
use std::io;

use bytes::{BufMut as _, Bytes, BytesMut};
use serde::Serialize;
use serde::de::{DeserializeSeed, IgnoredAny};

use crate::additions::{WholeAnswer, WholeReply};
use crate::code::ErrorCode;
use crate::decode_request::{EnvelopeSeed, RequestError};
use crate::decode_server::{Pass, ServerSeed};
use crate::frame::{FrameHeader, HEADER_BYTES};
use crate::items_frame;
use crate::limits::MAX_DEPTH;
use crate::mend::{Mended, mend};
use crate::reply::{Push, ServerFrame};
use crate::request::{OperationKind, Request, RequestRef};
use crate::websocket::{self, Opcode};
use crate::whole::{AnyAnswer, AnyFrame, AnyKind, AnyOperation, AnyPush, AnyRequest};

/// How envelopes travel on a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Encoding {
    /// JSON, in WebSocket text frames.
    Json,
    /// MessagePack with maps, in WebSocket binary frames and on QUIC.
    MessagePack,
}

/// How a connection carries a node's envelopes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Framing {
    /// Each in a WebSocket message: text for JSON, binary for MessagePack.
    WebSocket(Encoding),
    /// On a QUIC stream: a length, then MessagePack.
    Quic,
    /// As they are, where something else tells them apart.
    Bare(Encoding),
}

/// Room of the buffer in which a thread encodes; what grew beyond it is given back.
const SCRATCH_BYTES: usize = 64 * 1024;

thread_local! {
    static SCRATCH: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

impl Framing {
    /// The encoding of the envelopes.
    pub fn encoding(self) -> Encoding {
        match self {
            Self::WebSocket(encoding) | Self::Bare(encoding) => encoding,
            Self::Quic => Encoding::MessagePack,
        }
    }

    /// A node's envelope as the connection carries it, in memory of just its size: it may wait long
    /// for a client that reads slowly.
    pub fn server_frame(self, frame: &ServerFrame) -> Bytes {
        self.envelope(|out| match frame {
            ServerFrame::Push(Push::Items(push)) => items_frame::encode(self.encoding(), push, out),
            _ => self.encoding().encode(frame, out),
        })
    }

    /// The same for the reply to request `id`, with the fields that its answer's type has no place for.
    pub fn whole_reply(self, id: u64, ok: &WholeAnswer) -> Bytes {
        self.envelope(|out| self.encoding().encode(&WholeReply { id, ok }, out))
    }

    /// The same for a push of any version.
    pub fn push(self, push: &AnyPush) -> Bytes {
        self.envelope(|out| self.encoding().encode(push, out))
    }

    fn envelope(self, encode: impl FnOnce(&mut Vec<u8>)) -> Bytes {
        SCRATCH.with_borrow_mut(|scratch| {
            scratch.clear();
            scratch.extend_from_slice(&[0; websocket::MAX_HEADER_BYTES]);
            encode(scratch);
            let (header, envelope) = scratch
                .split_first_chunk_mut::<{ websocket::MAX_HEADER_BYTES }>()
                .expect("room for the header was made first");
            let start = self.write_header(envelope.len(), header);
            let bytes = Bytes::copy_from_slice(&scratch[start..]);
            if scratch.capacity() > SCRATCH_BYTES {
                *scratch = Vec::new();
            }
            bytes
        })
    }

    /// Writes what goes before an envelope at the end of `room`; where it begins there.
    fn write_header(self, len: usize, room: &mut [u8; websocket::MAX_HEADER_BYTES]) -> usize {
        match self {
            Self::WebSocket(Encoding::Json) => websocket::write_header(Opcode::Text, len, room),
            Self::WebSocket(Encoding::MessagePack) => {
                websocket::write_header(Opcode::Binary, len, room)
            }
            Self::Quic => {
                let start = room.len() - HEADER_BYTES;
                let len = u32::try_from(len).expect("an envelope is shorter than 4 GiB");
                room[start..].copy_from_slice(&len.to_be_bytes());
                start
            }
            Self::Bare(_) => room.len(),
        }
    }
}

/// Bytes from a node that are no envelope.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not an envelope: {0}")]
pub struct FrameError(String);

impl Encoding {
    /// Appends a request.
    pub fn encode_request(self, request: RequestRef<'_>, out: &mut BytesMut) {
        self.encode(&request, out.writer());
    }

    /// Appends a request for any operation; as a QUIC frame if it is to be `framed`.
    pub fn encode_any_request(
        self,
        id: u64,
        operation: &AnyOperation,
        framed: bool,
        out: &mut BytesMut,
    ) {
        let header = framed.then(|| FrameHeader::reserve(out));
        self.encode(&AnyRequest(id, operation), (&mut *out).writer());
        if let Some(header) = header {
            header.fill(out);
        }
    }

    /// A node's envelope as bytes.
    pub fn server_bytes(self, frame: &ServerFrame) -> Bytes {
        Framing::Bare(self).server_frame(frame)
    }

    /// A request as bytes.
    pub fn request_bytes(self, request: &Request) -> Bytes {
        let mut out = BytesMut::new();
        self.encode(&RequestRef::from(request), (&mut out).writer());
        out.freeze()
    }

    /// Appends a QUIC frame: the length, then a node's envelope in MessagePack.
    pub fn encode_server_framed(frame: &ServerFrame, out: &mut BytesMut) {
        out.extend_from_slice(&Framing::Quic.server_frame(frame));
    }

    /// Appends a QUIC frame: the length, then a request in MessagePack.
    pub fn encode_request_framed(request: RequestRef<'_>, out: &mut BytesMut) {
        let header = FrameHeader::reserve(out);
        Self::MessagePack.encode(&request, (&mut *out).writer());
        header.fill(out);
    }

    pub(crate) fn encode<T: Serialize, W: io::Write>(self, value: &T, writer: W) {
        match self {
            Self::Json => serde_json::to_writer(writer, value)
                .expect("an envelope has text keys, and memory takes every write"),
            Self::MessagePack => value
                .serialize(&mut rmp_serde::Serializer::new(writer).with_struct_map())
                .expect("an envelope knows its lengths, and memory takes every write"),
        }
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

    /// Reads a request for any operation: its ID, and the operation with all its fields.
    ///
    /// # Errors
    /// As [`Encoding::decode_request`].
    pub fn decode_any_request(self, bytes: &[u8]) -> Result<(u64, AnyOperation), RequestError> {
        match self {
            Self::Json => {
                let text = std::str::from_utf8(bytes)
                    .map_err(|_| RequestError::BadFrame("text is not valid UTF-8"))?;
                json_request(text)
            }
            Self::MessagePack => msgpack_request(bytes),
        }
    }

    /// Reads an envelope from a node; `operation` says what a request in flight asked for. `None`
    /// for a reply to no such request and for an envelope of a later version: both are passed over.
    ///
    /// # Errors
    /// [`FrameError`] for bytes that are no envelope.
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

    /// The same, with the responses and pushes that were added since [`ServerFrame`] was released.
    ///
    /// # Errors
    /// As [`Encoding::decode_server`].
    pub fn decode_any_server(
        self,
        bytes: &[u8],
        operation: &dyn Fn(u64) -> Option<AnyKind>,
    ) -> Result<Option<AnyFrame>, FrameError> {
        let mut id = None;
        // A second pass knows the id, and so does not ask for a third.
        for _ in 0..2 {
            let seed = ServerSeed { id, operation };
            let pass = match self {
                Self::Json => {
                    let text = std::str::from_utf8(bytes).map_err(|e| FrameError(e.to_string()))?;
                    from_json(seed, text).map_err(|e| FrameError(e.to_string()))?
                }
                Self::MessagePack => {
                    from_msgpack(seed, bytes).map_err(|e| FrameError(e.to_string()))?
                }
            };
            match pass {
                Pass::Frame(frame) => return Ok(Some(frame)),
                Pass::Again { id: found } => id = Some(found),
                Pass::Unknown => return Ok(None),
            }
        }
        Ok(None)
    }
}

/// Why a frame is no envelope.
const NO_OBJECT: RequestError =
    RequestError::BadFrame("not an object in this connection's encoding");

/// A request in JSON. What the parser dislikes inside an envelope is mended, or costs that request.
fn json_request(text: &str) -> Result<(u64, AnyOperation), RequestError> {
    if let Ok(envelope) = from_json(EnvelopeSeed::default(), text) {
        return envelope.into_request();
    }
    let Mended { text, id } = mend(text).ok_or(NO_OBJECT)?;
    match from_json(EnvelopeSeed::default(), &text) {
        Ok(envelope) => envelope.with_exact_ids().into_request(),
        Err(why) => {
            Err(RequestError::unreadable(id, &format!("the request is not valid JSON: {why}")))
        }
    }
}

/// A request in MessagePack.
fn msgpack_request(bytes: &[u8]) -> Result<(u64, AnyOperation), RequestError> {
    use rmp_serde::decode::Error;

    let id = Cell::new(None);
    match (from_msgpack(EnvelopeSeed { id: Some(&id) }, bytes), id.get()) {
        (Ok(envelope), _) => envelope.into_request(),
        (Err(Error::DepthLimitExceeded), Some(id)) => {
            Err(RequestError::unreadable(id, "the request is nested too deeply"))
        }
        (Err(_), _) => Err(NO_OBJECT),
    }
}

fn from_json<'de, S: DeserializeSeed<'de>>(
    seed: S,
    text: &'de str,
) -> Result<S::Value, serde_json::Error> {
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let value = seed.deserialize(&mut deserializer)?;
    deserializer.end()?;
    Ok(value)
}

fn from_msgpack<'de, S: DeserializeSeed<'de>>(
    seed: S,
    bytes: &'de [u8],
) -> Result<S::Value, rmp_serde::decode::Error> {
    use rmp_serde::decode::Error;
    use serde::Deserialize as _;

    let mut deserializer = rmp_serde::Deserializer::from_read_ref(bytes);
    deserializer.set_max_depth(MAX_DEPTH);
    let value = seed.deserialize(&mut deserializer)?;
    // This deserializer does not tell its position: nothing is left if it finds no next value.
    match IgnoredAny::deserialize(&mut deserializer) {
        Err(Error::InvalidMarkerRead(_)) => Ok(value),
        _ => Err(Error::Uncategorized("bytes after the envelope".to_owned())),
    }
}
