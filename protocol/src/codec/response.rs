//! Decodes a [`Frame`] on the client.
//!
//! A response's type depends on its request, which the decoder looks up by ID. Nodes write `id`
//! first, so one pass suffices. If `ok` precedes `id`, the frame is decoded again with the ID
//! known.

use std::fmt;

use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, Visitor};

use super::encoding::{Encoding, from_json, from_msgpack};
use crate::current::{ErrorBody, Frame, Push, RequestKind, Response};
use crate::wire::value::KeySeed;

/// A node sent an invalid envelope.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not an envelope: {0}")]
pub struct FrameError(String);

impl Encoding {
    /// Decodes an envelope from a node. `operation` maps a pending request's ID to its kind. Returns `None` for a
    /// response to an unknown request or an envelope of a later version, which are both ignored.
    ///
    /// # Errors
    /// [`FrameError`] for an invalid envelope.
    pub fn read_frame(
        self,
        bytes: &[u8],
        operation: &dyn Fn(u64) -> Option<RequestKind>,
    ) -> Result<Option<Frame>, FrameError> {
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

/// Reads an envelope from a node.
pub(crate) struct ServerSeed<'f> {
    /// The id, when an earlier pass found it.
    pub(crate) id: Option<u64>,
    /// Which operation a request in flight asked for.
    pub(crate) operation: &'f dyn Fn(u64) -> Option<RequestKind>,
}

/// The result of one decoding pass.
pub(crate) enum Pass {
    /// The envelope.
    Frame(Frame),
    /// An `ok` came before this id: read again.
    Again { id: u64 },
    /// A reply to no request in flight, or an envelope of a later version.
    Unknown,
}

impl<'de> DeserializeSeed<'de> for ServerSeed<'_> {
    type Value = Pass;
    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Pass, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for ServerSeed<'_> {
    type Value = Pass;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an envelope")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Pass, A::Error> {
        let mut id = self.id;
        let mut ok = None;
        let mut early_ok = false;
        let mut error = None;
        let mut push = None;
        while let Some(key) = map.next_key_seed(KeySeed)? {
            match key.as_ref() {
                "id" => id = Some(map.next_value()?),
                "ok" => match id.map(self.operation) {
                    None => {
                        early_ok = true;
                        map.next_value::<de::IgnoredAny>()?;
                    }
                    Some(None) => {
                        map.next_value::<de::IgnoredAny>()?;
                    }
                    Some(Some(kind)) => ok = Some(map.next_value_seed(OkSeed(kind))?),
                },
                "error" => error = Some(map.next_value::<ErrorBody>()?),
                key => push = Push::read(key, &mut map)?.or(push),
            }
        }
        Ok(match (id, ok, error, push) {
            (Some(id), Some(ok), _, _) => Pass::Frame(Frame::Outcome(id, Ok(ok))),
            (Some(id), None, Some(error), _) => Pass::Frame(Frame::Outcome(id, Err(error))),
            (Some(id), None, None, _) if early_ok => Pass::Again { id },
            (None, None, None, Some(push)) => Pass::Frame(Frame::Push(push)),
            _ => Pass::Unknown,
        })
    }
}

/// Reads the answer to one operation.
struct OkSeed(RequestKind);

impl<'de> DeserializeSeed<'de> for OkSeed {
    type Value = Response;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Response, D::Error> {
        self.0.read_response(deserializer)
    }
}
