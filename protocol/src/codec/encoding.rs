//! JSON and MessagePack.

use std::io;

use serde::Serialize;
use serde::de::{DeserializeSeed, IgnoredAny};

use crate::wire::limits::MAX_DEPTH;

/// How envelopes travel on a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Encoding {
    /// JSON, in WebSocket text frames.
    Json,
    /// MessagePack with maps, in WebSocket binary frames and on QUIC.
    MessagePack,
}

impl Encoding {
    pub(crate) fn encode<T: Serialize, W: io::Write>(self, value: &T, writer: W) {
        match self {
            Self::Json => serde_json::to_writer(writer, value)
                .expect("an envelope has text keys, and memory takes every write"),
            Self::MessagePack => value
                .serialize(&mut rmp_serde::Serializer::new(writer).with_struct_map())
                .expect("an envelope knows its lengths, and memory takes every write"),
        }
    }
}

pub(super) fn from_json<'de, S: DeserializeSeed<'de>>(
    seed: S,
    text: &'de str,
) -> Result<S::Value, serde_json::Error> {
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let value = seed.deserialize(&mut deserializer)?;
    deserializer.end()?;
    Ok(value)
}

pub(super) fn from_msgpack<'de, S: DeserializeSeed<'de>>(
    seed: S,
    bytes: &'de [u8],
) -> Result<S::Value, rmp_serde::decode::Error> {
    use rmp_serde::decode::Error;
    use serde::Deserialize as _;

    let mut deserializer = rmp_serde::Deserializer::from_read_ref(bytes);
    deserializer.set_max_depth(MAX_DEPTH);
    let value = seed.deserialize(&mut deserializer)?;
    // This deserializer does not expose its position, so detect trailing data by reading another value.
    match IgnoredAny::deserialize(&mut deserializer) {
        Err(Error::InvalidMarkerRead(_)) => Ok(value),
        _ => Err(Error::Uncategorized("bytes after the envelope".to_owned())),
    }
}
