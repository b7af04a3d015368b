//! Field types shared by commands.

use std::fmt;

use bytes::Bytes;
use serde::de::Visitor;
use serde::{Deserialize, Deserializer, Serialize};

use crate::model::UserId;

/// The requester of a conversation change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Actor {
    /// A user, with a user's rights.
    User(UserId),
    /// The application's backend, which has all permissions.
    Admin,
}

impl Actor {
    /// The acting user; `None` for a backend.
    pub fn user(&self) -> Option<&UserId> {
        match self {
            Self::User(user) => Some(user),
            Self::Admin => None,
        }
    }
}

/// Deserializes bytes by copying them. If they shared the input, a message in memory would keep its whole log entry
/// alive.
pub(crate) fn copied<'de, D: Deserializer<'de>>(from: D) -> Result<Bytes, D::Error> {
    struct Copied;

    impl Visitor<'_> for Copied {
        type Value = Bytes;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("bytes")
        }

        fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Bytes, E> {
            Ok(Bytes::copy_from_slice(bytes))
        }

        fn visit_byte_buf<E>(self, bytes: Vec<u8>) -> Result<Bytes, E> {
            Ok(bytes.into())
        }
    }

    from.deserialize_bytes(Copied)
}

pub(crate) fn maybe_copied<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Bytes>, D::Error> {
    #[derive(Deserialize)]
    struct Held(#[serde(deserialize_with = "copied")] Bytes);

    Ok(Option::deserialize(from)?.map(|Held(bytes)| bytes))
}

/// Distinguishes requests with the same client ID: the first half of a SHA-256.
pub type Fingerprint = [u8; 16];

/// Identifies one attempt of a command, to distinguish a node's retry from a client's.
///
/// The receiving node picks it at random and keeps it across its retries. A reply from the dedup window is marked as a
/// duplicate only if the attempt differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Attempt(pub u64);
