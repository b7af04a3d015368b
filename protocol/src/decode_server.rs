//! From a frame's bytes to an [`AnyFrame`], on the client's side.
//!
//! A reply's shape depends on the request that it answers, which only the client knows. The decoder
//! asks for it by id. A node writes the id first, so that one pass does; if `ok` comes before `id`,
//! the caller reads the frame a second time with the id known.

use std::fmt;

use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, Visitor};

use crate::added::AddedPush;
use crate::reply::{ErrorBody, Push};
use crate::value::KeySeed;
use crate::whole::{AnyAnswer, AnyFrame, AnyKind};

/// Reads an envelope from a node.
pub(crate) struct ServerSeed<'f> {
    /// The id, when an earlier pass found it.
    pub(crate) id: Option<u64>,
    /// Which operation a request in flight asked for.
    pub(crate) operation: &'f dyn Fn(u64) -> Option<AnyKind>,
}

/// What one pass found.
pub(crate) enum Pass {
    /// The envelope.
    Frame(AnyFrame),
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
                "items" => push = Some(Push::Items(map.next_value()?).into()),
                "typing" => push = Some(Push::Typing(map.next_value()?).into()),
                "presence" => push = Some(Push::Presence(map.next_value()?).into()),
                "closing" => push = Some(Push::Closing(map.next_value()?).into()),
                "signal" => push = Some(AddedPush::Signal(map.next_value()?).into()),
                "piece" => push = Some(AddedPush::Piece(map.next_value()?).into()),
                "profile" => push = Some(AddedPush::Profile(map.next_value()?).into()),
                _ => {
                    map.next_value::<de::IgnoredAny>()?;
                }
            }
        }
        Ok(match (id, ok, error, push) {
            (Some(id), Some(ok), _, _) => Pass::Frame(AnyFrame::Outcome(id, Ok(ok))),
            (Some(id), None, Some(error), _) => Pass::Frame(AnyFrame::Outcome(id, Err(error))),
            (Some(id), None, None, _) if early_ok => Pass::Again { id },
            (None, None, None, Some(push)) => Pass::Frame(AnyFrame::Push(push)),
            _ => Pass::Unknown,
        })
    }
}

/// Reads the answer to one operation.
struct OkSeed(AnyKind);

impl<'de> DeserializeSeed<'de> for OkSeed {
    type Value = AnyAnswer;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<AnyAnswer, D::Error> {
        match self.0 {
            AnyKind::Released(kind) => kind.read_ok(deserializer).map(AnyAnswer::Released),
            AnyKind::Added(kind) => kind.read_ok(deserializer),
        }
    }
}
