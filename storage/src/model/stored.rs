//! The bytes of records that have grown since the first release: what it wrote reads as before, and a record
//! without anything new still has its bytes.
//!
//! Its last or first field is an enumeration in the place of an option or a kind, whose first variants
//! have the same bytes. What is new gets a further one.

use bytes::Bytes;
use compact_str::CompactString;
use serde::ser::SerializeStruct as _;
use serde::{Deserialize, Serialize, Serializer};

use super::{
    Change, ClientId, ConversationKind, ConversationRecord, DeviceKind, DeviceRecord, Existence,
    LetGo, Message, More, Retention, Terms, UserId, Who,
};

/// A message in the tables: the first release knew no changes, and its bytes stay.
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

/// The end of a stored message; the first two are what an optional time was. The writer borrows its [`More`].
#[derive(Serialize, Deserialize)]
enum StoredEnd<M = Box<More>> {
    Never,
    At(u64),
    Changed(Change, Option<u64>),
    /// Since the fourth rules.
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
        let mut stored = serializer.serialize_struct("Message", 7)?;
        stored.serialize_field("seq", &self.seq)?;
        stored.serialize_field("sender", &self.sender)?;
        stored.serialize_field("at_ms", &self.at_ms)?;
        stored.serialize_field("body", &self.body)?;
        stored.serialize_field("content_type", &self.content_type)?;
        stored.serialize_field("client_id", &self.client_id)?;
        stored.serialize_field("end", &end)?;
        stored.end()
    }
}

/// A conversation in the tables: the first release knew no terms, and its bytes stay.
#[derive(Deserialize)]
pub(super) struct StoredConversation {
    kind: ConversationKind,
    name: Option<String>,
    retention: Retention,
    created_at_ms: u64,
    tail: u64,
    end: StoredExistence,
}

/// The end of a stored conversation; the first three are an [`Existence`].
#[derive(Serialize, Deserialize)]
enum StoredExistence {
    Lasting,
    Deleted,
    Renewed {
        after: u64,
    },
    /// Since the fourth rules.
    Under {
        terms: Terms,
        existence: Existence,
    },
    /// Since the fifth rules.
    Reduced {
        let_go: LetGo,
        terms: Terms,
        existence: Existence,
    },
}

impl From<StoredConversation> for ConversationRecord {
    fn from(stored: StoredConversation) -> Self {
        let StoredConversation { kind, name, retention, created_at_ms, tail, end } = stored;
        let (existence, terms, let_go) = match end {
            StoredExistence::Lasting => (Existence::Lasting, Terms::default(), LetGo::default()),
            StoredExistence::Deleted => (Existence::Deleted, Terms::default(), LetGo::default()),
            StoredExistence::Renewed { after } => {
                (Existence::Renewed { after }, Terms::default(), LetGo::default())
            }
            StoredExistence::Under { terms, existence } => (existence, terms, LetGo::default()),
            StoredExistence::Reduced { let_go, terms, existence } => (existence, terms, let_go),
        };
        Self { kind, name, retention, created_at_ms, tail, existence, terms, let_go }
    }
}

impl Serialize for ConversationRecord {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (terms, existence, let_go) = (self.terms, self.existence, self.let_go);
        let end = match (terms == Terms::default(), existence) {
            _ if let_go != LetGo::default() => {
                StoredExistence::Reduced { let_go, terms, existence }
            }
            (true, Existence::Lasting) => StoredExistence::Lasting,
            (true, Existence::Deleted) => StoredExistence::Deleted,
            (true, Existence::Renewed { after }) => StoredExistence::Renewed { after },
            (false, existence) => StoredExistence::Under { terms, existence },
        };
        let mut stored = serializer.serialize_struct("ConversationRecord", 6)?;
        stored.serialize_field("kind", &self.kind)?;
        stored.serialize_field("name", &self.name)?;
        stored.serialize_field("retention", &self.retention)?;
        stored.serialize_field("created_at_ms", &self.created_at_ms)?;
        stored.serialize_field("tail", &self.tail)?;
        stored.serialize_field("end", &end)?;
        stored.end()
    }
}

/// A device in the tables. The first four are the records of the first release, which began with the kind
/// and knew no use.
#[derive(Serialize, Deserialize)]
pub(super) enum StoredDevice {
    App(u64, u64),
    Web(u64, u64),
    OfficialAccount(u64, u64),
    MiniProgram(u64, u64),
    Used { kind: DeviceKind, cursor: u64, registered_at_ms: u64, used_at_ms: u64 },
}

impl From<DeviceRecord> for StoredDevice {
    fn from(record: DeviceRecord) -> Self {
        let DeviceRecord { kind, cursor, registered_at_ms, used_at_ms } = record;
        if used_at_ms != registered_at_ms {
            return Self::Used { kind, cursor, registered_at_ms, used_at_ms };
        }
        match kind {
            DeviceKind::App => Self::App(cursor, registered_at_ms),
            DeviceKind::Web => Self::Web(cursor, registered_at_ms),
            DeviceKind::OfficialAccount => Self::OfficialAccount(cursor, registered_at_ms),
            DeviceKind::MiniProgram => Self::MiniProgram(cursor, registered_at_ms),
        }
    }
}

impl From<StoredDevice> for DeviceRecord {
    fn from(stored: StoredDevice) -> Self {
        let (kind, cursor, registered_at_ms) = match stored {
            StoredDevice::App(cursor, at_ms) => (DeviceKind::App, cursor, at_ms),
            StoredDevice::Web(cursor, at_ms) => (DeviceKind::Web, cursor, at_ms),
            StoredDevice::OfficialAccount(cursor, at_ms) => {
                (DeviceKind::OfficialAccount, cursor, at_ms)
            }
            StoredDevice::MiniProgram(cursor, at_ms) => (DeviceKind::MiniProgram, cursor, at_ms),
            StoredDevice::Used { kind, cursor, registered_at_ms, used_at_ms } => {
                return Self { kind, cursor, registered_at_ms, used_at_ms };
            }
        };
        Self { kind, cursor, registered_at_ms, used_at_ms: registered_at_ms }
    }
}

/// Terms in the tables and in commands.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredTerms([Option<Who>; 3], TermsEnd);

/// The first two are what the optional `hides_past` was.
#[derive(Serialize, Deserialize)]
enum TermsEnd {
    Unset,
    HidesPast(bool),
    /// Since the tenth rules.
    Open(Option<bool>, bool),
}

impl From<Terms> for StoredTerms {
    fn from(Terms { write, add, change, hides_past, is_open }: Terms) -> Self {
        let end = match (hides_past, is_open) {
            (None, None) => TermsEnd::Unset,
            (Some(hides_past), None) => TermsEnd::HidesPast(hides_past),
            (hides_past, Some(is_open)) => TermsEnd::Open(hides_past, is_open),
        };
        Self([write, add, change], end)
    }
}

impl From<StoredTerms> for Terms {
    fn from(StoredTerms([write, add, change], end): StoredTerms) -> Self {
        let (hides_past, is_open) = match end {
            TermsEnd::Unset => (None, None),
            TermsEnd::HidesPast(hides_past) => (Some(hides_past), None),
            TermsEnd::Open(hides_past, is_open) => (hides_past, Some(is_open)),
        };
        Self { write, add, change, hides_past, is_open }
    }
}
