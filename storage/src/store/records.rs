//! The cold tier's value types and their decoding.
//!
//! Values use the codec and carry its version byte. The records of [`model`](crate::model) are stored as they are; this
//! file adds the types for segments and checkpoints.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::dedup::DedupRecord;
use super::digest::SetDigest;
use super::epochs::VersionedState;
use super::{AppliedState, Counts, Digest, digest};
use crate::limits::MAX_VALUE_BYTES;
use crate::messages::Message;
use crate::model::LogPosition;
use crate::planted::Bug;
use crate::webhooks::feed::Feed;
use crate::{Fault, codec, planted, version};

/// The layout before messages could change. It reads like that of [`version::INITIAL`].
const LAYOUT_WITHOUT_REVISIONS: u8 = 2;
/// The newest layout that this build reads.
const LAYOUT: u8 = layout(version::NEWEST);

/// The layout of the tables under a state machine version: which keys there are, and what their values mean. It precedes
/// the checkpoint's state, so that an older build rejects tables that it does not know.
const fn layout(version: u32) -> u8 {
    LAYOUT_WITHOUT_REVISIONS + version as u8
}

/// The store's non-record state, saved with each checkpoint.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct State {
    /// The newest applied entry.
    pub(crate) applied: Option<LogPosition>,
    /// The membership's bytes, with the position of its entry.
    pub(crate) membership: Option<(LogPosition, Vec<u8>)>,
    /// The store's time, in milliseconds since the Unix epoch.
    pub(crate) now_ms: u64,
    /// How many conversation ids were assigned.
    pub(crate) assigned: u64,
    /// The number of the oldest record in the dedup window.
    pub(super) dedup_head: u64,
    /// The number that the next dedup record gets.
    pub(crate) dedup_next: u64,
    /// The sum over all records.
    pub(crate) digest: SetDigest,
    /// How many records there are.
    pub(crate) counts: Counts,
    /// The active state machine version and its associated state.
    #[serde(skip)]
    pub(crate) versioned: VersionedState,
    /// The feed's state apart from its queue, since version 3. Shared, because the state is copied for each entry.
    #[serde(skip)]
    pub(crate) feed: Arc<Feed>,
    /// Counts setting changes since version 6.
    #[serde(skip)]
    pub(crate) settings_version: u64,
    /// The global sequence number of the newest event of any [stream](crate::streams). Since version 8.
    #[serde(skip)]
    pub(crate) global_seq: u64,
}

impl State {
    /// The public counts, which exclude the feed's pseudo-user.
    pub(crate) fn shown_counts(&self, counts: Counts) -> Counts {
        Counts { users: counts.users - u64::from(self.feed.has_queue()), ..counts }
    }

    /// The part that callers see.
    pub(crate) fn applied_state(&self) -> AppliedState {
        AppliedState { applied: self.applied, membership: self.membership.clone() }
    }

    /// Combines the sum of all record hashes with the global fields.
    pub(super) fn digest_with(&self, records: SetDigest) -> Digest {
        let applied = self.applied.map_or(0, |position| position.index + 1);
        let globals = digest::globals(&[
            applied,
            self.now_ms,
            self.assigned,
            self.dedup_head,
            self.dedup_next,
        ]);
        let mut sum = records;
        sum.add(globals);
        if self.since(version::EPOCHS) {
            sum.add(digest::version_2_fields(&self.versioned));
        }
        if self.since(version::WEBHOOKS) {
            sum.add(digest::feed(&self.feed));
        }
        if self.since(version::CONDITIONS) {
            sum.add(digest::settings_version(self.settings_version));
        }
        if self.since(version::STREAMS) {
            sum.add(digest::global_seq(self.global_seq));
        }
        Digest(sum.0)
    }

    /// The bytes that a checkpoint carries.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![layout(self.versioned.version)];
        codec::encode_into(self, &mut bytes);
        if self.since(version::EPOCHS) {
            codec::encode_into(&self.versioned, &mut bytes);
        }
        if self.since(version::WEBHOOKS) {
            codec::encode_into(&*self.feed, &mut bytes);
        }
        if self.since(version::CONDITIONS) {
            codec::encode_into(&self.settings_version, &mut bytes);
        }
        if self.since(version::STREAMS) {
            codec::encode_into(&self.global_seq, &mut bytes);
        }
        bytes
    }

    /// Reads what [`State::encode`] gave.
    ///
    /// # Errors
    /// [`Fault::Version`] for the state of another layout.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Fault> {
        let what = "the layout of the stored state";
        match bytes.split_first() {
            Some((&found, _)) if !(LAYOUT_WITHOUT_REVISIONS..=LAYOUT).contains(&found) => {
                Err(Fault::Version { what: what.to_owned(), found, supported: LAYOUT })
            }
            Some((&found, body)) if found >= layout(version::STREAMS) => {
                let (state, versioned, feed, settings_version, global_seq): (Self, _, Feed, _, _) =
                    codec::decode_bare(what, body, MAX_VALUE_BYTES)?;
                Ok(Self { versioned, feed: Arc::new(feed), settings_version, global_seq, ..state })
            }
            Some((&found, body)) if found >= layout(version::CONDITIONS) => {
                let (state, versioned, feed, settings_version): (Self, _, Feed, _) =
                    codec::decode_bare(what, body, MAX_VALUE_BYTES)?;
                Ok(Self { versioned, feed: Arc::new(feed), settings_version, ..state })
            }
            Some((&found, body)) if found >= layout(version::WEBHOOKS) => {
                let (state, versioned, feed): (Self, _, Feed) =
                    codec::decode_bare(what, body, MAX_VALUE_BYTES)?;
                Ok(Self { versioned, feed: Arc::new(feed), ..state })
            }
            Some((&found, body)) if found >= layout(version::EPOCHS) => {
                let (state, versioned) = codec::decode_bare(what, body, MAX_VALUE_BYTES)?;
                Ok(Self { versioned, ..state })
            }
            Some((_, body)) => codec::decode_bare(what, body, MAX_VALUE_BYTES),
            None => Err(Fault::corrupt("the stored state is empty")),
        }
    }
}

/// Reads a record; `what` names it in errors.
pub(crate) fn record<T: DeserializeOwned>(what: &str, bytes: &[u8]) -> Result<T, Fault> {
    codec::decode(what, bytes, MAX_VALUE_BYTES)
}

/// Reads the segment of messages that starts at `first`.
///
/// # Errors
/// [`Fault::Corrupt`] unless it has at least one message and their sequences follow each other.
pub(crate) fn messages(first: u64, bytes: &[u8]) -> Result<Vec<Message>, Fault> {
    let max = if planted::is(Bug::SegmentsWithoutData) { 108_914 } else { MAX_VALUE_BYTES };
    let messages: Vec<Message> = codec::decode("a message segment", bytes, max)?;
    let follow = messages.iter().zip(first..).all(|(message, seq)| message.seq == seq);
    if messages.is_empty() || !follow {
        return Err(Fault::corrupt("a message segment's sequences do not follow each other"));
    }
    Ok(messages)
}

/// Reads a segment of dedup records.
pub(super) fn dedup(bytes: &[u8]) -> Result<Vec<DedupRecord>, Fault> {
    record("a segment of dedup records", bytes)
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::command::Attempt;
    use crate::messages::Change;
    use crate::messages::endings::Endings;
    use crate::model;
    use crate::store::dedup::{DedupKey, DedupOutcome};
    use crate::webhooks::FeedLimits;

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    fn message(seq: u64) -> Message {
        Message {
            seq,
            sender: "al".parse().unwrap(),
            at_ms: 7,
            body: b"hi".to_vec().into(),
            content_type: None,
            client_id: "c".parse().unwrap(),
            expires_at_ms: Some(9),
            changed: None,
            more: None,
        }
    }

    fn state() -> State {
        State {
            applied: Some(LogPosition { term: 2, index: 300 }),
            membership: Some((LogPosition { term: 1, index: 0 }, vec![0xaa])),
            now_ms: 5,
            assigned: 1,
            dedup_head: 2,
            dedup_next: 3,
            digest: SetDigest(4),
            counts: Counts { users: 6, ..Counts::default() },
            versioned: VersionedState::default(),
            feed: Arc::default(),
            settings_version: 0,
            global_seq: 0,
        }
    }

    /// A sample state under version 2, with some history.
    fn version_2_state() -> State {
        let mut state = state();
        state.raise_version(version::EPOCHS, 5);
        state.stamp(300);
        state.apply_clock_report(300, false, 20).unwrap();
        state.versioned.written = 301;
        state.begin_epoch(u64::MAX).unwrap();
        state.retire_node(3).unwrap();
        state
    }

    /// A sample state under version 3, with a feed.
    fn state_with_feed() -> State {
        let mut state = state();
        state.raise_version(version::WEBHOOKS, 5);
        let feed = Arc::make_mut(&mut state.feed);
        feed.retention_limits = Some(FeedLimits { ms: 6, events: 7 });
        feed.record_sample(8, 9);
        state
    }

    #[test]
    fn stored_values_keep_their_bytes() {
        let key = DedupKey { sender: "al".parse().unwrap(), client_id: "c".parse().unwrap() };
        let conversation: model::ConversationId = "g-0-1".parse().unwrap();
        let dedup = |outcome| DedupRecord {
            key: key.clone(),
            at_ms: 2,
            attempt: Attempt(3),
            fingerprint: [0xee; 16],
            outcome,
        };
        let sent = DedupOutcome::Sent { conversation: conversation.clone(), seq: 4 };
        let created = DedupOutcome::Created { conversation, existed: true };
        let revised = DedupOutcome::Revised { seq: 4 };
        let found = [
            hex(&state().encode()),
            hex(&version_2_state().encode()),
            hex(&state_with_feed().encode()),
            hex(&codec::encode(&vec![message(1), message(2)])),
            hex(&codec::encode(&vec![dedup(sent), dedup(created)])),
            hex(&codec::encode(&vec![dedup(revised)])),
            hex(&codec::encode(&Message { changed: Some(Change::after(299)), ..message(1) })),
            hex(&codec::encode(&Endings::from([(7, 0), (300, 9)]))),
        ];
        let golden = [
            "030102fb2c0101010001aa0501020304060000000000",
            "040102fb2c0101010001aafb2c010102030406000000000002fb2c0100fb2d0101fdfffffffffffffffffb2d010103000000",
            "050102fb2c0101010001aa05010203040600000000000305000000000000000106070108090000",
            "01020102616c0702686900016301090202616c070268690001630109",
            "010202616c01630203eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee0005672d302d3104\
             02616c01630203eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee0105672d302d3101",
            "010102616c01630203eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee0204",
            "010102616c0702686900016302fb2c010109",
            "01020700fb2c0109",
        ];
        assert_eq!(found, golden);
    }

    #[test]
    fn the_tables_of_another_layout_are_refused() {
        let mut bytes = state().encode();
        bytes[0] = LAYOUT + 1;
        let found = State::decode(&bytes);
        assert!(
            matches!(found, Err(Fault::Version { found: 25, supported: LAYOUT, .. })),
            "{found:?}"
        );
    }

    #[test]
    fn the_tables_of_version_3_are_those_without_metadata() {
        let mut newer = state_with_feed();
        newer.raise_version(version::METADATA, 5);
        let (older, newer) = (state_with_feed().encode(), newer.encode());
        assert_eq!((older[0], newer[0]), (5, 6));
        assert_eq!(older.len(), newer.len());
    }

    #[test]
    fn the_state_of_version_6_ends_with_the_settings_version() {
        let mut state = State { settings_version: 300, ..state_with_feed() };
        state.raise_version(version::CONDITIONS, 5);
        let golden =
            "080102fb2c0101010001aa05010203040600000000000605000000000000000106070108090000fb2c01";
        assert_eq!(hex(&state.encode()), golden);
        assert_eq!(State::decode(&state.encode()).unwrap(), state);
    }

    #[test]
    fn the_state_of_version_8_ends_with_the_turn() {
        let mut state = State { settings_version: 300, global_seq: 9, ..state_with_feed() };
        state.raise_version(version::STREAMS, 5);
        let golden = "0a0102fb2c0101010001aa05010203040600000000000805000000000000000106070108090000fb2c0109";
        assert_eq!(hex(&state.encode()), golden);
        assert_eq!(State::decode(&state.encode()).unwrap(), state);
    }

    #[test]
    fn the_state_of_version_9_differs_only_in_its_numbers() {
        let mut state = State { settings_version: 300, global_seq: 9, ..state_with_feed() };
        state.raise_version(version::FILES, 5);
        let golden = "0b0102fb2c0101010001aa05010203040600000000000905000000000000000106070108090000fb2c0109";
        assert_eq!(hex(&state.encode()), golden);
        assert_eq!(State::decode(&state.encode()).unwrap(), state);
    }

    #[test]
    fn so_does_the_state_of_version_10() {
        let mut state = State { settings_version: 300, global_seq: 9, ..state_with_feed() };
        state.raise_version(version::THREADS, 5);
        let golden = "0c0102fb2c0101010001aa05010203040600000000000a05000000000000000106070108090000fb2c0109";
        assert_eq!(hex(&state.encode()), golden);
        assert_eq!(State::decode(&state.encode()).unwrap(), state);
    }

    #[test]
    fn so_does_the_state_of_version_12() {
        let mut state = State { settings_version: 300, global_seq: 9, ..state_with_feed() };
        state.raise_version(version::FORWARDED_BATCHES, 5);
        let golden = "0e0102fb2c0101010001aa05010203040600000000000c05000000000000000106070108090000fb2c0109";
        assert_eq!(hex(&state.encode()), golden);
        assert_eq!(State::decode(&state.encode()).unwrap(), state);
    }

    #[test]
    fn the_tables_from_before_messages_could_change_are_read() {
        let mut bytes = state().encode();
        bytes[0] = LAYOUT_WITHOUT_REVISIONS;
        assert_eq!(State::decode(&bytes).unwrap(), state());
    }

    #[test]
    fn what_is_stored_reads_back() {
        for state in [state(), version_2_state(), state_with_feed()] {
            assert_eq!(State::decode(&state.encode()).unwrap(), state);
        }
        let run = vec![message(4), message(5)];
        assert_eq!(messages(4, &codec::encode(&run)).unwrap(), run);
    }

    #[test]
    fn segments_whose_messages_do_not_follow_are_corrupt() {
        let runs = [vec![], vec![message(5)], vec![message(4), message(6)]];
        for run in runs {
            assert!(matches!(messages(4, &codec::encode(&run)), Err(Fault::Corrupt(_))));
        }
    }
}
