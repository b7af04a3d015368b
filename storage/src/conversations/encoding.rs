//! The stored form of a conversation. New fields are further variants of an enum, so older records keep their bytes.

use serde::{Deserialize, Serialize, Serializer};

use super::model::{ConversationKind, ConversationRecord, Existence, Terms, Who};
use crate::retention::{Released, Retention};

/// A stored conversation. The first release had no permissions, and its encoding is preserved.
#[derive(Deserialize)]
pub(super) struct StoredConversation {
    kind: ConversationKind,
    name: Option<String>,
    retention: Retention,
    created_at_ms: u64,
    tail: u64,
    end: StoredExistence,
}

/// The last field of a stored conversation. The first three variants encode like [`Existence`].
#[derive(Serialize, Deserialize)]
enum StoredExistence {
    Lasting,
    Deleted,
    Renewed {
        after: u64,
    },
    /// Adds the permissions. Since version 4.
    WithPermissions {
        terms: Terms,
        existence: Existence,
    },
    /// Adds the extent of the messages that retention has deleted. Since version 5.
    WithPurged {
        released: Released,
        terms: Terms,
        existence: Existence,
    },
    /// Adds the lifetime of new messages. Since version 22.
    WithNewTtl {
        new_ttl_ms: u64,
        released: Released,
        terms: Terms,
        existence: Existence,
    },
}

impl From<StoredConversation> for ConversationRecord {
    fn from(stored: StoredConversation) -> Self {
        let StoredConversation { kind, name, retention, created_at_ms, tail, end } = stored;
        let new_ttl_ms = match end {
            StoredExistence::WithNewTtl { new_ttl_ms, .. } => Some(new_ttl_ms),
            _ => None,
        };
        let (existence, terms, released) = match end {
            StoredExistence::Lasting => (Existence::Lasting, Terms::default(), Released::default()),
            StoredExistence::Deleted => (Existence::Deleted, Terms::default(), Released::default()),
            StoredExistence::Renewed { after } => {
                (Existence::Renewed { after }, Terms::default(), Released::default())
            }
            StoredExistence::WithPermissions { terms, existence } => {
                (existence, terms, Released::default())
            }
            StoredExistence::WithPurged { released, terms, existence }
            | StoredExistence::WithNewTtl { released, terms, existence, .. } => {
                (existence, terms, released)
            }
        };
        Self { kind, name, retention, created_at_ms, tail, existence, terms, released, new_ttl_ms }
    }
}

impl Serialize for ConversationRecord {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (terms, existence, released) = (self.terms, self.existence, self.released);
        let end = match (terms == Terms::default(), existence) {
            _ if released != Released::default() => {
                StoredExistence::WithPurged { released, terms, existence }
            }
            (true, Existence::Lasting) => StoredExistence::Lasting,
            (true, Existence::Deleted) => StoredExistence::Deleted,
            (true, Existence::Renewed { after }) => StoredExistence::Renewed { after },
            (false, existence) => StoredExistence::WithPermissions { terms, existence },
        };
        let end = self.new_ttl_ms.map_or(end, |new_ttl_ms| StoredExistence::WithNewTtl {
            new_ttl_ms,
            released,
            terms,
            existence,
        });
        let Self { kind, name, retention, created_at_ms, tail, .. } = self;
        (kind, name, retention, created_at_ms, tail, end).serialize(serializer)
    }
}

/// Permissions as encoded in tables and commands.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredTerms([Option<Who>; 3], PermissionsTail);

/// The last field of stored permissions. The first two variants encode like the former `hides_past: Option<bool>`.
#[derive(Serialize, Deserialize)]
enum PermissionsTail {
    Unset,
    HidesPast(bool),
    /// Since version 10.
    Open(Option<bool>, bool),
}

impl From<Terms> for StoredTerms {
    fn from(Terms { write, add, change, hides_past, is_open }: Terms) -> Self {
        let end = match (hides_past, is_open) {
            (None, None) => PermissionsTail::Unset,
            (Some(hides_past), None) => PermissionsTail::HidesPast(hides_past),
            (hides_past, Some(is_open)) => PermissionsTail::Open(hides_past, is_open),
        };
        Self([write, add, change], end)
    }
}

impl From<StoredTerms> for Terms {
    fn from(StoredTerms([write, add, change], end): StoredTerms) -> Self {
        let (hides_past, is_open) = match end {
            PermissionsTail::Unset => (None, None),
            PermissionsTail::HidesPast(hides_past) => (Some(hides_past), None),
            PermissionsTail::Open(hides_past, is_open) => (hides_past, Some(is_open)),
        };
        Self { write, add, change, hides_past, is_open }
    }
}
