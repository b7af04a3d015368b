//! The dedup window: a repeated client ID (idempotency key) gets the original reply, or is rejected.
//!
//! Each rule prevents a known failure:
//!
//! - Only an accepted command creates a record, atomically with its effect, so no message exists without one.
//! - Sends, creations and message changes share one namespace per sender. The fingerprint includes the kind, so an ID
//!   cannot be used for two.
//! - The fingerprint covers the *resolved* conversation, so a send to a user equals one to their direct conversation.
//! - Time comes from the log. Lookups check a record's age, so it does not matter when expired records are removed. Each
//!   command removes a few, in log order, so that none pays for a long backlog.
//! - A client ID reused after expiry gets a new record and number, to which the index then points. Removing the old
//!   record leaves that index entry alone.
//!
//! Records are written once, in order of their numbers. The index maps a hash of sender and client ID to the newest
//! number, which keeps it small, since an LSM engine rewrites keys repeatedly. A record also holds its sender and client
//! ID, so a hash collision could at worst hide the older request from its retries. The hash is half a SHA-256, with no
//! known collision.

use std::cell::RefCell;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::command::{Attempt, Fingerprint, Rejection, Reply};
use crate::conversations::ConversationKind;
use crate::limits::DEDUP_WINDOW_MS;
use crate::members::Members;
use crate::messages::Extras;
use crate::model::{ClientId, ConversationId, DeviceId, UserId};
use crate::planted::Bug;
use crate::retention::Retention;
use crate::{codec, planted};

/// Identifies a request by its sender and client ID.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct DedupKey {
    /// The requester.
    pub(crate) sender: UserId,
    /// The idempotency key.
    pub(crate) client_id: ClientId,
}

/// A [`DedupKey`] that borrows its parts, for lookups.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DedupKeyRef<'a> {
    /// The requester.
    pub(crate) sender: &'a UserId,
    /// The idempotency key.
    pub(crate) client_id: &'a ClientId,
}

impl DedupKeyRef<'_> {
    /// Clones it into an owned key.
    pub(crate) fn to_key(self) -> DedupKey {
        DedupKey { sender: self.sender.clone(), client_id: self.client_id.clone() }
    }

    /// Whether it equals `key`.
    pub(crate) fn matches(self, key: &DedupKey) -> bool {
        *self.client_id == key.client_id && *self.sender == key.sender
    }

    /// Its hash in the index.
    pub(crate) fn hash(self) -> DedupHash {
        let hasher = FieldHasher(Sha256::new()).field(self.sender.as_str().as_bytes());
        DedupHash(hasher.field(self.client_id.as_str().as_bytes()).finish())
    }
}

impl DedupKey {
    /// Borrows the key.
    pub(crate) fn as_ref(&self) -> DedupKeyRef<'_> {
        DedupKeyRef { sender: &self.sender, client_id: &self.client_id }
    }
}

/// Stands for a [`DedupKey`] in the index: the first half of a SHA-256.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct DedupHash(pub(crate) [u8; 16]);

impl DedupHash {
    /// Its first 64 bits, for Bloom filters.
    pub(super) fn word(&self) -> u64 {
        let (word, _) = self.0.split_first_chunk().expect("sixteen bytes have eight");
        u64::from_le_bytes(*word)
    }

    /// Its first `count` bits, up to 16, as a number: in the order of the hashes.
    pub(super) fn first_bits(&self, count: u32) -> usize {
        usize::from(u16::from_be_bytes([self.0[0], self.0[1]]) >> (u16::BITS - count))
    }
}

/// The record of an accepted request. Its number is its position in the window.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DedupRecord {
    /// The request.
    pub(crate) key: DedupKey,
    /// When it was accepted, in milliseconds since the Unix epoch.
    pub(crate) at_ms: u64,
    /// The attempt that was accepted.
    pub(crate) attempt: Attempt,
    /// The hash of the request's content.
    pub(crate) fingerprint: Fingerprint,
    /// The original result.
    pub(crate) outcome: DedupOutcome,
}

/// The result that a retry gets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DedupOutcome {
    /// A message was stored, at the record's time.
    Sent {
        /// In this conversation.
        conversation: ConversationId,
        /// With this sequence.
        seq: u64,
    },
    /// A conversation was created, or already existed.
    Created {
        /// The conversation.
        conversation: ConversationId,
        /// Whether it already existed.
        existed: bool,
    },
    /// A message was edited or recalled, at the record's time.
    Revised {
        /// The sequence of the reference to that in the sender's own queue.
        seq: u64,
    },
}

/// Whether something accepted at `at_ms` has left the window.
pub(super) fn expired(at_ms: u64, now_ms: u64) -> bool {
    let window_ms = if planted::is(Bug::WindowEndsEarly) { 0 } else { DEDUP_WINDOW_MS };
    now_ms.saturating_sub(at_ms) >= window_ms
}

impl DedupRecord {
    /// The reply to a request that names this record, which is still in the window.
    pub(crate) fn answer(
        &self,
        fingerprint: &Fingerprint,
        attempt: Attempt,
    ) -> Result<Reply, Rejection> {
        if *fingerprint != self.fingerprint {
            return Err(Rejection::ClientIdReused);
        }
        let again = attempt != self.attempt;
        Ok(match &self.outcome {
            DedupOutcome::Sent { conversation, seq } => Reply::Sent {
                conversation: conversation.clone(),
                seq: *seq,
                at_ms: self.at_ms,
                duplicate: again,
            },
            DedupOutcome::Created { conversation, existed } => {
                Reply::Created { conversation: conversation.clone(), duplicate: *existed || again }
            }
            DedupOutcome::Revised { seq } => Reply::Revised { seq: *seq, at_ms: self.at_ms },
        })
    }
}

/// Hashes fields so that no two different lists of fields give the same input.
struct FieldHasher(Sha256);

impl FieldHasher {
    fn of(request: &[u8]) -> Self {
        Self(Sha256::new()).field(request)
    }

    fn field(mut self, bytes: &[u8]) -> Self {
        self.0.update((bytes.len() as u64).to_le_bytes());
        self.0.update(bytes);
        self
    }

    fn optional(self, bytes: Option<&[u8]>) -> Self {
        match bytes {
            Some(bytes) => self.field(&[1]).field(bytes),
            None => self.field(&[0]),
        }
    }

    fn finish(self) -> Fingerprint {
        let hash = self.0.finalize();
        let (half, _) = hash.split_first_chunk().expect("a SHA-256 has 32 bytes");
        *half
    }
}

/// The fingerprint of a send to the conversation that it resolved to.
pub(crate) fn send_fingerprint(
    conversation: &ConversationId,
    body: &[u8],
    content_type: Option<&str>,
    ttl_ms: Option<u64>,
) -> Fingerprint {
    FieldHasher::of(b"send")
        .field(conversation.as_str().as_bytes())
        .field(body)
        .optional(content_type.map(str::as_bytes))
        .optional(ttl_ms.map(u64::to_le_bytes).as_ref().map(<[u8; 8]>::as_slice))
        .finish()
}

/// Like [`send_fingerprint`] with BLAKE3, which is equally collision-resistant. Without SHA extensions it takes a fifth
/// of the instructions.
pub(crate) fn blake3_send_fingerprint(
    conversation: &ConversationId,
    body: &[u8],
    content_type: Option<&str>,
    ttl_ms: Option<u64>,
) -> Fingerprint {
    thread_local!(static INPUT: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) });
    // Hashing one buffer is cheaper than hashing field by field.
    let hash = INPUT.with_borrow_mut(|input| {
        codec::encode_over(&(conversation, content_type, ttl_ms), input);
        input.extend_from_slice(body);
        blake3::hash(input)
    });
    *hash.as_bytes().first_chunk().expect("a BLAKE3 hash has 32 bytes")
}

/// Extends a send's `plain` fingerprint with its optional fields.
pub(crate) fn extras_fingerprint(plain: Fingerprint, extras: &Extras) -> Fingerprint {
    FieldHasher::of(b"extras").field(&plain).field(&codec::encode(extras)).finish()
}

/// The fingerprint of a request of this kind with these fields.
pub(crate) fn fields_fingerprint(kind: &[u8], fields: &impl Serialize) -> Fingerprint {
    FieldHasher::of(kind).field(&codec::encode(fields)).finish()
}

/// The fingerprint of an edit, or of a recall, which has no body.
pub(crate) fn revision_fingerprint(
    conversation: &ConversationId,
    seq: u64,
    body: Option<&[u8]>,
) -> Fingerprint {
    FieldHasher::of(b"revise")
        .field(conversation.as_str().as_bytes())
        .field(&seq.to_le_bytes())
        .optional(body)
        .finish()
}

/// The fingerprints of a push token, given as its metadata record, and of its device.
pub(crate) fn push_fingerprints(
    record: &[u8],
    user: &UserId,
    device: &DeviceId,
) -> (Fingerprint, Fingerprint) {
    let token = FieldHasher::of(b"push token").field(record).finish();
    let owner = FieldHasher::of(b"push owner").field(&token).field(user.as_str().as_bytes());
    (token, owner.field(device.as_str().as_bytes()).finish())
}

/// The fingerprint of a creation; `members` has the owner too.
pub(crate) fn create_fingerprint(
    kind: ConversationKind,
    members: &Members,
    name: Option<&str>,
    retention: Retention,
) -> Fingerprint {
    let kind: &[u8] = match kind {
        ConversationKind::Direct => b"direct",
        ConversationKind::Group => b"group",
        ConversationKind::Channel => b"channel",
    };
    let ttl_ms = retention.ttl_ms().map(u64::to_le_bytes);
    let purpose: &[u8] = match retention {
        Retention::Forever | Retention::Ttl { .. } => b"create",
        Retention::UntilDelivered { .. } => b"create until delivered",
    };
    let hasher = FieldHasher::of(purpose)
        .field(kind)
        .optional(name.map(str::as_bytes))
        .optional(ttl_ms.as_ref().map(<[u8; 8]>::as_slice));
    members.keys().fold(hasher, |hasher, member| hasher.field(member.as_str().as_bytes())).finish()
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn every_part_of_a_send_counts() {
        let (a, b): (ConversationId, ConversationId) =
            ("g-0-1".parse().unwrap(), "g-0-2".parse().unwrap());
        let prints = [send_fingerprint, blake3_send_fingerprint]
            .map(|hasher| {
                [
                    hasher(&a, b"hi", None, None),
                    hasher(&b, b"hi", None, None),
                    hasher(&a, b"ho", None, None),
                    hasher(&a, b"hi", Some(""), None),
                    hasher(&a, b"hi", Some("text/plain"), None),
                    hasher(&a, b"hi", None, Some(0)),
                    hasher(&a, b"hi", None, Some(1)),
                    hasher(&a, b"i", Some("h"), None),
                ]
            })
            .concat();
        for (i, hasher) in prints.iter().enumerate() {
            assert!(!prints[..i].contains(hasher));
        }
    }

    #[test]
    fn the_blake3_fingerprint_keeps_its_input() {
        let hasher =
            blake3_send_fingerprint(&"g-0-1".parse().unwrap(), b"hi", Some("a/b"), Some(7));
        assert_eq!(hasher, blake3::hash(b"\x01\x05g-0-1\x01\x03a/b\x01\x07hi").as_bytes()[..16]);
    }

    #[test]
    fn a_request_is_distinguished_from_one_that_only_reads_the_same() {
        let hash = |sender: &str, client_id: &str| {
            let (sender, client_id) = (sender.parse().unwrap(), client_id.parse().unwrap());
            DedupKeyRef { sender: &sender, client_id: &client_id }.hash()
        };
        assert_eq!(hash("al", "c"), hash("al", "c"));
        assert_ne!(hash("al", "c"), hash("a", "lc"));
    }

    #[test]
    fn the_window_ends_when_it_says() {
        assert!(!expired(1_000, 1_000 + DEDUP_WINDOW_MS - 1));
        assert!(expired(1_000, 1_000 + DEDUP_WINDOW_MS));
        assert!(!expired(5, 1));
    }
}
