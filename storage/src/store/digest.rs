//! The digest of the logical state: the sum of all records' hashes.
//!
//! A sum is order-independent, so nodes agree whenever they checkpoint, and an update costs two hashes rather than a
//! scan. A reference is hashed with its user, sequence and content, so a missing, duplicated, moved or altered one
//! changes the sum. Accidental collisions have a probability of 1 in 2^128. Deliberate ones are possible but useless:
//! the digest only compares honest nodes.
//!
//! Checkpoints store the sum, so changing any hash changes the storage format.

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128;

use super::dedup::{DedupOutcome, DedupRecord};
use super::epochs::VersionedState;
use super::keys::Table;
use crate::codec;
use crate::conversations::{ConversationKind, ConversationRecord, Existence, Terms};
use crate::devices::{DeviceKind, DeviceRecord};
use crate::members::{Member, MembershipRecord, Role};
use crate::messages::{Change, Message};
use crate::model::DeviceId;
use crate::retention::{Released, Retention};
use crate::streams::model::Run;
use crate::streams::subscriptions::Subscriptions;
use crate::users::UserRecord;
use crate::webhooks::feed::Feed;

/// The sum of the hashes of a set of records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SetDigest(pub(crate) u128);

impl SetDigest {
    /// Adds a record's hash.
    pub(crate) fn add(&mut self, record: u128) {
        self.0 = self.0.wrapping_add(record);
    }

    /// Subtracts a record's hash.
    pub(crate) fn remove(&mut self, record: u128) {
        self.0 = self.0.wrapping_sub(record);
    }
}

/// The hash that stands for an id inside the records' hashes.
pub(crate) fn id(text: &str) -> u128 {
    xxh3_128(text.as_bytes())
}

/// One record's fields at fixed offsets, hashed in one call.
pub(crate) struct Fields {
    bytes: [u8; 160],
    len: usize,
}

impl Fields {
    fn new() -> Self {
        Self { bytes: [0; 160], len: 0 }
    }

    /// Hashes a table tag followed by fields. Filled in place: moving the array costs more than the hash.
    fn of(table: Table, fill: impl FnOnce(&mut Self)) -> u128 {
        let mut fields = Self::new();
        fields.byte(table as u8);
        fill(&mut fields);
        fields.sum()
    }

    fn put<const N: usize>(&mut self, bytes: [u8; N]) -> &mut Self {
        let rest = self.bytes[self.len..].first_chunk_mut();
        *rest.expect("the array takes all fields of any record") = bytes;
        self.len += N;
        self
    }

    pub(crate) fn byte(&mut self, value: u8) -> &mut Self {
        self.put([value])
    }

    pub(crate) fn number(&mut self, value: u64) -> &mut Self {
        self.put(value.to_le_bytes())
    }

    pub(crate) fn hash(&mut self, value: u128) -> &mut Self {
        self.put(value.to_le_bytes())
    }

    fn bytes(&mut self, value: &[u8]) -> &mut Self {
        self.hash(xxh3_128(value))
    }

    fn optional_number(&mut self, value: Option<u64>) -> &mut Self {
        self.byte(u8::from(value.is_some())).number(value.unwrap_or_default())
    }

    fn optional_text(&mut self, value: Option<&str>) -> &mut Self {
        self.byte(u8::from(value.is_some())).bytes(value.unwrap_or_default().as_bytes())
    }

    fn sum(&self) -> u128 {
        xxh3_128(&self.bytes[..self.len])
    }
}

/// A conversation's record.
pub(super) fn conversation(conversation: u128, record: &ConversationRecord) -> u128 {
    let (retention, ttl_ms) = match record.retention {
        Retention::Forever => (0, 0),
        Retention::Ttl { ttl_ms } => (1, ttl_ms),
        Retention::UntilDelivered { ttl_ms } => (2, ttl_ms),
    };
    Fields::of(Table::Conversation, |fields| {
        fields
            .hash(conversation)
            .byte(kind(record.kind))
            .optional_text(record.name.as_deref())
            .byte(retention)
            .number(ttl_ms)
            .number(record.created_at_ms)
            .number(record.tail)
            .byte(match record.existence {
                Existence::Lasting => 0,
                Existence::Deleted => 1,
                Existence::Renewed { .. } => 2,
            });
        if let Existence::Renewed { after } = record.existence {
            fields.number(after);
        }
        if record.terms != Terms::default() {
            fields.bytes(&codec::encode(&record.terms));
        }
        if record.released != Released::default() {
            fields.bytes(&codec::encode(&record.released));
        }
        if let Some(ttl_ms) = record.new_ttl_ms {
            fields.number(ttl_ms);
        }
    })
}

/// One member, as the conversation knows it.
pub(crate) fn member(conversation: u128, user: u128, member: &Member) -> u128 {
    Fields::of(Table::Members, |fields| {
        fields.hash(conversation).hash(user).byte(role(member.role)).number(member.joined_at_ms);
    })
}

/// One membership, as the user knows it.
pub(super) fn membership(user: u128, conversation: u128, record: &MembershipRecord) -> u128 {
    Fields::of(Table::Membership, |fields| {
        fields
            .hash(user)
            .hash(conversation)
            .byte(role(record.role))
            .number(record.joined_at_ms)
            .number(record.read);
    })
}

/// A message.
pub(crate) fn message(conversation: u128, message: &Message) -> u128 {
    Fields::of(Table::Messages, |fields| {
        fields
            .hash(conversation)
            .number(message.seq)
            .bytes(message.sender.as_str().as_bytes())
            .number(message.at_ms)
            .bytes(&message.body)
            .optional_text(message.content_type.as_deref())
            .bytes(message.client_id.as_str().as_bytes())
            .optional_number(message.expires_at_ms);
        if let Some(change) = message.changed {
            fields.number(change.number());
        }
        if let Some(more) = &message.more {
            fields.bytes(&codec::encode(more));
        }
    })
}

/// The hash of a message's end time record.
pub(super) fn ending(conversation: u128, seq: u64, ends_ms: u64) -> u128 {
    Fields::of(Table::Ending, |fields| {
        fields.hash(conversation).number(seq).number(ends_ms);
    })
}

/// When a user left a conversation.
pub(super) fn departure(user: u128, conversation: u128, change: Change) -> u128 {
    Fields::of(Table::Departure, |fields| {
        fields.hash(user).hash(conversation).number(change.number());
    })
}

/// A metadata record, by its key.
pub(super) fn metadata(key: &[u8], value: &[u8]) -> u128 {
    Fields::of(Table::Metadata, |fields| {
        fields.bytes(key).bytes(value);
    })
}

/// A user's record.
pub(super) fn user(user: u128, record: &UserRecord) -> u128 {
    Fields::of(Table::User, |fields| {
        fields.hash(user).number(record.head).number(record.tail).number(u64::from(record.devices));
    })
}

/// A user's record, with its subscriptions if it has any.
#[inline]
pub(super) fn subscriber(user: u128, record: &UserRecord, subscriptions: &Subscriptions) -> u128 {
    let plain = self::user(user, record);
    if subscriptions.is_empty() {
        return plain;
    }
    Fields::of(Table::User, |fields| {
        fields.hash(plain).bytes(&codec::encode(&subscriptions.as_slice()));
    })
}

/// A whole stream span, by its first sequence.
pub(crate) fn stream_span(user: u128, first: u64, runs: &[Run]) -> u128 {
    reference(user, first, |fields| {
        fields.byte(13).bytes(&codec::encode(&runs));
    })
}

/// The global sequence number of the newest event.
pub(super) fn global_seq(global_seq: u64) -> u128 {
    Fields::of(Table::Queue, |fields| {
        fields.number(global_seq);
    })
}

/// A reference in a user's queue; `fill` puts in what it refers to.
pub(crate) fn reference(user: u128, seq: u64, fill: impl FnOnce(&mut Fields)) -> u128 {
    Fields::of(Table::Queue, |fields| {
        fields.hash(user).number(seq);
        fill(fields);
    })
}

/// A reference to a message, at a position of a user's queue.
#[inline]
pub(crate) fn message_reference(user: u128, at: u64, conversation: u128, seq: u64) -> u128 {
    reference(user, at, |fields| {
        fields.byte(0).hash(conversation).number(seq);
    })
}

/// A device.
pub(super) fn device(user: u128, device: &DeviceId, record: &DeviceRecord) -> u128 {
    let kind = match record.kind {
        DeviceKind::App => 0,
        DeviceKind::Web => 1,
        DeviceKind::OfficialAccount => 2,
        DeviceKind::MiniProgram => 3,
    };
    Fields::of(Table::Device, |fields| {
        fields
            .hash(user)
            .bytes(device.as_str().as_bytes())
            .byte(kind)
            .number(record.cursor)
            .number(record.registered_at_ms);
        if record.used_at_ms != record.registered_at_ms {
            fields.number(record.used_at_ms);
        }
    })
}

/// A record of the dedup window, under its number.
pub(super) fn dedup(number: u64, record: &DedupRecord) -> u128 {
    Fields::of(Table::Dedup, |fields| {
        fields
            .bytes(record.key.sender.as_str().as_bytes())
            .bytes(record.key.client_id.as_str().as_bytes())
            .number(number)
            .number(record.at_ms)
            .number(record.attempt.0)
            .put(record.fingerprint);
        match &record.outcome {
            DedupOutcome::Sent { conversation, seq } => {
                fields.byte(0).bytes(conversation.as_str().as_bytes()).number(*seq);
            }
            DedupOutcome::Created { conversation, existed } => {
                let existed = u64::from(*existed);
                fields.byte(1).bytes(conversation.as_str().as_bytes()).number(existed);
            }
            DedupOutcome::Revised { seq } => {
                fields.byte(2).number(*seq);
            }
        }
    })
}

/// Numbers of the whole shard.
pub(super) fn globals(numbers: &[u64; 5]) -> u128 {
    let mut fields = Fields::new();
    for number in numbers {
        fields.number(*number);
    }
    fields.sum()
}

/// The non-record state added in version 2.
pub(super) fn version_2_fields(versioned: &VersionedState) -> u128 {
    xxh3_128(&codec::encode(versioned))
}

/// The feed's state, apart from its queue.
pub(super) fn feed(feed: &Feed) -> u128 {
    xxh3_128(&codec::encode(feed))
}

/// The settings version, since state machine version 6.
pub(super) fn settings_version(version: u64) -> u128 {
    xxh3_128(&codec::encode(&("settings", version)))
}

fn kind(kind: ConversationKind) -> u8 {
    match kind {
        ConversationKind::Direct => 0,
        ConversationKind::Group => 1,
        ConversationKind::Channel => 2,
    }
}

fn role(role: Role) -> u8 {
    match role {
        Role::Owner => 0,
        Role::Admin => 1,
        Role::Member => 2,
        Role::Muted => 3,
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::command::Attempt;
    use crate::members::MemberChange;
    use crate::model::ConversationId;
    use crate::queues::item::SpanContent;
    use crate::store::dedup::DedupKey;
    use crate::users::UserChange;

    /// The sum of a span's references in al's queue.
    fn references(first: u64, content: &SpanContent<u128, u128>) -> u128 {
        let mut sum = SetDigest::default();
        content.add_to(&mut sum, id("al"), first);
        sum.0
    }

    fn messages(first: u64, first_seq: u64, count: u64) -> u128 {
        let conversation = id("g-0-1");
        references(first, &SpanContent::Messages { conversation, first_seq, count })
    }

    fn message() -> Message {
        Message {
            seq: 1,
            sender: "al".parse().unwrap(),
            at_ms: 7,
            body: b"hi".to_vec().into(),
            content_type: Some("text/plain".into()),
            client_id: "c".parse().unwrap(),
            expires_at_ms: Some(9),
            changed: None,
            more: None,
        }
    }

    /// One hash of each kind.
    fn hashes() -> Vec<u128> {
        let (al, group) = (id("al"), id("g-0-1"));
        let record = ConversationRecord {
            kind: ConversationKind::Group,
            name: Some("name".to_owned()),
            retention: Retention::Ttl { ttl_ms: 5 },
            created_at_ms: 6,
            tail: 7,
            existence: Existence::Lasting,
            terms: Terms::default(),
            released: Released::default(),
            new_ttl_ms: None,
        };
        let (role, joined_at_ms) = (Role::Member, 8);
        let key = DedupKey { sender: "al".parse().unwrap(), client_id: "c".parse().unwrap() };
        let conversation: ConversationId = "g-0-1".parse().unwrap();
        let dedup_record = DedupRecord {
            key,
            at_ms: 2,
            attempt: Attempt(3),
            fingerprint: [0xee; 16],
            outcome: DedupOutcome::Sent { conversation, seq: 4 },
        };
        let phone =
            DeviceRecord { kind: DeviceKind::App, cursor: 1, registered_at_ms: 2, used_at_ms: 2 };
        vec![
            super::conversation(group, &record),
            member(group, al, &Member { role, joined_at_ms }),
            membership(al, group, &MembershipRecord { role, joined_at_ms, read: 9 }),
            super::message(group, &message()),
            user(al, &UserRecord { head: 1, tail: 2, devices: 3 }),
            messages(1, 2, 1),
            references(
                1,
                &SpanContent::Member { conversation: group, user: al, change: MemberChange::Left },
            ),
            device(al, &"phone".parse().unwrap(), &phone),
            dedup(1, &dedup_record),
            globals(&[1, 2, 3, 4, 5]),
        ]
    }

    #[test]
    fn hashes_keep_their_values() {
        let sum = hashes().into_iter().fold(0_u128, |sum, hash| sum.rotate_left(7) ^ hash);
        assert_eq!(format!("{sum:032x}"), "140638b0fa8e2a08117a473add8bc308");
    }

    #[test]
    fn hashes_of_changes_and_read_positions_keep_their_values() {
        let (al, group) = (id("al"), id("g-0-1"));
        let key = DedupKey { sender: "al".parse().unwrap(), client_id: "c".parse().unwrap() };
        let record = DedupRecord {
            key,
            at_ms: 2,
            attempt: Attempt(3),
            fingerprint: [0xee; 16],
            outcome: DedupOutcome::Revised { seq: 4 },
        };
        let hashes = [
            references(1, &SpanContent::Revision { conversation: group, seq: 2 }),
            references(1, &SpanContent::Read { conversation: group, user: al, seq: 2 }),
            dedup(1, &record),
        ];
        let golden = [
            "6eefac395acdd0c73d33d9d952e48a06",
            "4842af11f1a49fd6f26142d41653e7e5",
            "64d53d531a59d224bd62d6837a768b63",
        ];
        assert_eq!(hashes.map(|hash| format!("{hash:032x}")), golden);
    }

    #[test]
    fn hashes_of_the_feed_events_of_version_10_keep_their_values() {
        let events = [
            SpanContent::Finished { conversation: id("g-0-1"), seq: 2 },
            SpanContent::Report { id: 2 },
            SpanContent::User { user: id("al"), change: UserChange::Profile },
        ];
        let golden = [
            "81abf6dcff4ea2025a0d9d3ebb6ce73f",
            "923d9a3659ef494e56b8bdbe393ae1a3",
            "7f7d503a530d3ca57fb91e1a0c6506b0",
        ];
        assert_eq!(events.map(|event| format!("{:032x}", references(1, &event))), golden);
    }

    #[test]
    fn a_span_counts_as_its_references_one_by_one() {
        let one_by_one =
            (0..3).rev().fold(0_u128, |sum, i| sum.wrapping_add(messages(5 + i, 10 + i, 1)));
        assert_eq!(messages(5, 10, 3), one_by_one);
        assert_ne!(messages(5, 10, 3), messages(5, 11, 3));
    }
}
