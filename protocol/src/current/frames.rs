//! The envelopes that a node sends: responses, errors and pushes.

use serde::de::{IgnoredAny, MapAccess};
use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};

use super::errors::{Closing, ErrorBody};
use super::operations::Response;
use super::presence::{PresencePush, TypingPush};
use super::profiles::ProfilePush;
use super::queues::ItemsPush;
use super::signals::{Append, SignalPush};
#[cfg(feature = "schema")]
use crate::wire::schema;

/// One envelope from a node.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Frame {
    /// The outcome of the request with this ID.
    Outcome(u64, Result<Response, ErrorBody>),
    Push(Push),
}

impl Serialize for Frame {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (id, outcome) = match self {
            Self::Outcome(id, outcome) => (id, outcome),
            Self::Push(push) => return push.serialize(serializer),
        };
        let mut map = serializer.serialize_map(Some(2))?;
        map.serialize_entry("id", id)?;
        match outcome {
            Ok(ok) => map.serialize_entry("ok", ok)?,
            Err(error) => map.serialize_entry("error", error)?,
        }
        map.end()
    }
}

macro_rules! pushes {
    ($($variant:ident($fields:ident) = $name:literal;)*) => {
        /// An unsolicited envelope. Only items are stored and redelivered after a reconnection.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize)]
        #[non_exhaustive]
        pub enum Push {
            $(#[serde(rename = $name)] $variant($fields),)*
        }

        impl Push {
            /// The keys of all pushes in the envelope.
            pub const NAMES: &[&str] = &[$($name,)*];

            /// Reads the value after this key; `None` if the key names no push.
            pub(crate) fn read<'de, A: MapAccess<'de>>(key: &str, map: &mut A) -> Result<Option<Self>, A::Error> {
                match key {
                    $($name => map.next_value().map(Self::$variant).map(Some),)*
                    _ => map.next_value().map(|IgnoredAny| None),
                }
            }

            /// Each push's key, and the name of its schema.
            #[cfg(feature = "schema")]
            pub(crate) fn schemas(found: &mut schema::Found) -> Vec<(&'static str, String)> {
                vec![$(($name, schema::add::<$fields>(found)),)*]
            }
        }
    };
}

pushes! {
    Items(ItemsPush) = "items";
    Typing(TypingPush) = "typing";
    Presence(PresencePush) = "presence";
    Closing(Closing) = "closing";
    Signal(SignalPush) = "signal";
    Piece(Append) = "piece";
    Profile(ProfilePush) = "profile";
}
