//! Decodes a frame into a [`Request`] or an error.
//!
//! An invalid request still has an ID, and its client awaits a response. The decoder therefore reads the whole envelope
//! before it validates the fields. Error messages name fields and types, never the values sent.

use std::borrow::Cow;
use std::cell::Cell;
use std::fmt;

use bytes::{BufMut as _, BytesMut};
use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};

use super::encoding::{Encoding, from_json, from_msgpack};
use super::repair::{REPLACEMENT, Repaired, repair};
use crate::current::{ErrorCode, Request, RequestKind};
use crate::frame::FrameHeader;
use crate::wire::fields::{Fields, Refusal};
use crate::wire::value::{Budget, KeySeed, Value, ValueSeed, no_object, skip_value};

/// Why a request could not be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// Not an envelope with an ID: the connection closes with `bad_frame`.
    #[error("bad frame: {0}")]
    BadFrame(&'static str),
    /// An envelope with an invalid request, which gets this error. The connection stays open.
    #[error("{code}: {message}")]
    Refused {
        /// The request's id.
        id: u64,
        /// The operation, if there is exactly one and it is known.
        operation: Option<RequestKind>,
        /// `bad_request`, `too_large` or `unknown_operation`.
        code: ErrorCode,
        /// Names the invalid field and the reason.
        message: String,
    },
}

impl DecodeError {
    /// The error for a request of which only the ID could be decoded.
    pub(crate) fn unreadable(id: u64, message: &str) -> Self {
        let message = message.to_owned();
        Self::Refused { id, operation: None, code: ErrorCode::BadRequest, message }
    }
}

impl Encoding {
    /// Appends an encoded request to `out`, with a QUIC length prefix if `framed` is set.
    pub fn write_request(self, id: u64, request: &Request, framed: bool, out: &mut BytesMut) {
        let header = framed.then(|| FrameHeader::reserve(out));
        self.encode(&Outgoing(id, request), (&mut *out).writer());
        if let Some(header) = header {
            header.fill(out);
        }
    }

    /// Reads a request and its ID.
    ///
    /// # Errors
    /// [`DecodeError::BadFrame`] ends the connection; [`DecodeError::Refused`] is answered.
    pub fn read_request(self, bytes: &[u8]) -> Result<(u64, Request), DecodeError> {
        match self {
            Self::Json => {
                let text = std::str::from_utf8(bytes)
                    .map_err(|_| DecodeError::BadFrame("text is not valid UTF-8"))?;
                json_request(text)
            }
            Self::MessagePack => msgpack_request(bytes),
        }
    }
}

/// A request's envelope, with its ID.
pub(crate) struct Outgoing<'a>(pub(crate) u64, pub(crate) &'a Request);

impl Serialize for Outgoing<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(2))?;
        map.serialize_entry("id", &self.0)?;
        self.1.serialize_entry(&mut map)?;
        map.end()
    }
}

/// Errors for frames that are not envelopes.
const NO_OBJECT: DecodeError = DecodeError::BadFrame("not an object in this connection's encoding");

/// Decodes a JSON request. A syntax error inside the envelope is repaired, or fails only that request.
fn json_request(text: &str) -> Result<(u64, Request), DecodeError> {
    if let Ok(envelope) = from_json(EnvelopeSeed::default(), text) {
        return envelope.into_request();
    }
    let Repaired { text, id } = repair(text).ok_or(NO_OBJECT)?;
    match from_json(EnvelopeSeed::default(), &text) {
        Ok(envelope) => envelope.with_exact_ids().into_request(),
        Err(why) => {
            Err(DecodeError::unreadable(id, &format!("the request is not valid JSON: {why}")))
        }
    }
}

/// A request in MessagePack.
fn msgpack_request(bytes: &[u8]) -> Result<(u64, Request), DecodeError> {
    use rmp_serde::decode::Error;

    let id = Cell::new(None);
    match (from_msgpack(EnvelopeSeed { id: Some(&id) }, bytes), id.get()) {
        (Ok(envelope), _) => envelope.into_request(),
        (Err(Error::DepthLimitExceeded), Some(id)) => {
            Err(DecodeError::unreadable(id, "the request is nested too deeply"))
        }
        (Err(_), _) => Err(NO_OBJECT),
    }
}

/// Human-readable fields, in which a replacement character is acceptable.
const FREE_TEXTS: [&str; 3] = ["body", "name", "reason"];

/// Reads an envelope's fields; the caller checks that nothing follows.
#[derive(Default)]
pub(crate) struct EnvelopeSeed<'i> {
    /// Set as soon as the request's ID is read, since the rest may be malformed.
    pub(crate) id: Option<&'i Cell<Option<u64>>>,
}

/// An envelope with unvalidated fields.
pub(crate) struct Envelope<'de> {
    id: Option<u64>,
    operation: Option<(RequestKind, Value<'de>)>,
    /// The first key that is neither `id` nor an operation.
    unknown: Option<Cow<'de, str>>,
    operations: usize,
}

impl<'de> DeserializeSeed<'de> for EnvelopeSeed<'_> {
    type Value = Envelope<'de>;
    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Envelope<'de>, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for EnvelopeSeed<'_> {
    type Value = Envelope<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an envelope")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Envelope<'de>, A::Error> {
        let mut budget = Budget::new();
        let mut envelope = Envelope { id: None, operation: None, unknown: None, operations: 0 };
        while let Some(key) = map.next_key_seed(KeySeed)? {
            if key == "id" {
                envelope.id = match map.next_value_seed(ValueSeed::new(&mut budget))? {
                    Value::Unsigned(id) => Some(id),
                    _ => None,
                };
                if let Some(reported) = self.id {
                    reported.set(envelope.id);
                }
            } else if let Some(kind) = RequestKind::from_text(&key) {
                let value = map.next_value_seed(ValueSeed::new(&mut budget))?;
                envelope.operation = Some((kind, value));
                envelope.operations += 1;
            } else {
                skip_value(&mut map)?;
                envelope.unknown.get_or_insert(key);
            }
        }
        Ok(envelope)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, _seq: A) -> Result<Envelope<'de>, A::Error> {
        Err(no_object())
    }
}

impl Envelope<'_> {
    /// Invalidates IDs that a repair altered, since they would identify something else.
    pub(crate) fn with_exact_ids(mut self) -> Self {
        if let Some((_, value)) = &mut self.operation {
            invalidate_repaired_ids(value);
        }
        self
    }

    /// Validates the fields.
    pub(crate) fn into_request(self) -> Result<(u64, Request), DecodeError> {
        let id =
            self.id.ok_or(DecodeError::BadFrame("`id` is missing or not an unsigned integer"))?;
        let operation = self.operation.as_ref().map(|(kind, _)| *kind);
        let operation = operation.filter(|_| self.operations == 1);
        let refused = |code, message| DecodeError::Refused { id, operation, code, message };
        if self.operations > 1 {
            return Err(refused(ErrorCode::BadRequest, "more than one operation".to_owned()));
        }
        match (self.operation, self.unknown) {
            (Some((kind, value)), _) => {
                let operation = Fields::new(kind.as_str(), value)
                    .and_then(|mut fields| Request::read(kind, &mut fields))
                    .map_err(|Refusal { code, message }| refused(code, message))?;
                Ok((id, operation))
            }
            (None, Some(name)) => {
                let name: String = name.chars().filter(|c| !c.is_control()).take(32).collect();
                Err(refused(ErrorCode::UnknownOperation, format!("unknown operation `{name}`")))
            }
            (None, None) => Err(refused(ErrorCode::BadRequest, "no operation".to_owned())),
        }
    }
}

fn invalidate_repaired_ids(value: &mut Value<'_>) {
    match value {
        Value::Text(text) if text.contains(REPLACEMENT) => *value = Value::Other,
        Value::List(values) => values.iter_mut().for_each(invalidate_repaired_ids),
        Value::Object(fields) => {
            let ids = fields.iter_mut().filter(|(key, _)| !FREE_TEXTS.contains(&key.as_ref()));
            ids.for_each(|(_, value)| invalidate_repaired_ids(value));
        }
        _ => {}
    }
}
