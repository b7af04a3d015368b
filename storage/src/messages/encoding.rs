//! The stored form of a message. Its last field is an enum whose first variants have the bytes of the first release's option.

use bytes::Bytes;
use compact_str::CompactString;
use serde::{Deserialize, Serialize, Serializer};

use super::extras::MessageDetails;
use super::model::{Change, Message};
use crate::model::{ClientId, UserId};

/// A stored message. One that uses no later feature keeps the first release's encoding.
#[derive(Deserialize)]
pub(super) struct StoredMessage {
    seq: u64,
    sender: UserId,
    at_ms: u64,
    body: Bytes,
    content_type: Option<CompactString>,
    client_id: ClientId,
    end: StoredEnd,
}

/// The last field of a stored message. The first two variants encode like the former optional expiry time. Serialization
/// borrows the [`MessageDetails`].
#[derive(Serialize, Deserialize)]
enum StoredEnd<M = Box<MessageDetails>> {
    Never,
    At(u64),
    Changed(Change, Option<u64>),
    /// Since version 4.
    More {
        changed: Option<Change>,
        at_ms: Option<u64>,
        more: M,
    },
}

impl From<StoredMessage> for Message {
    fn from(stored: StoredMessage) -> Self {
        let StoredMessage { seq, sender, at_ms, body, content_type, client_id, end } = stored;
        let (changed, expires_at_ms, more) = match end {
            StoredEnd::Never => (None, None, None),
            StoredEnd::At(at_ms) => (None, Some(at_ms), None),
            StoredEnd::Changed(change, at_ms) => (Some(change), at_ms, None),
            StoredEnd::More { changed, at_ms, more } => (changed, at_ms, Some(more)),
        };
        Self { seq, sender, at_ms, body, content_type, client_id, expires_at_ms, changed, more }
    }
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let end = match (&self.more, self.changed, self.expires_at_ms) {
            (Some(more), changed, at_ms) => StoredEnd::More { changed, at_ms, more },
            (None, Some(change), at_ms) => StoredEnd::Changed(change, at_ms),
            (None, None, None) => StoredEnd::Never,
            (None, None, Some(at_ms)) => StoredEnd::At(at_ms),
        };
        let Self { seq, sender, at_ms, body, content_type, client_id, .. } = self;
        (seq, sender, at_ms, body, content_type, client_id, end).serialize(serializer)
    }
}
