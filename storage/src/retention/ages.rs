//! Approximate send times of purged messages, so that their queue items can still be trimmed by age.
//!
//! Each conversation keeps a short list of marks: "all messages up to this one were sent by then". Older marks are
//! merged, so a message seems younger than it is by at most a second or an eighth of its age, and never older.

use bytes::Bytes;

use super::keys::purged_send_times;
use super::retained::Retained as _;
use crate::imports::record::ImportLookup as _;
use crate::messages::Message;
use crate::model::ConversationId;
use crate::store::lookup::Lookup;
use crate::store::metadata::Metadata as _;
use crate::{Fault, codec};

/// Marks this close together are always merged, in milliseconds.
const MIN_GAP_MS: u64 = 1_000;
/// Older marks are merged if they are closer together than their age divided by this.
const AGE_PER_GAP: u64 = 8;

/// Pairs of a message's sequence and its time, ascending in both.
type Marks = Vec<(u64, u64)>;

/// An upper bound on a message's send time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SendTimeBound {
    pub(crate) at_ms: u64,
    /// Whether this is the message's exact timestamp.
    pub(super) is_exact: bool,
}

fn marks(store: &impl Lookup, id: &ConversationId) -> Result<Marks, Fault> {
    store.decoded_or_default("the times of released messages", &purged_send_times(id))
}

/// When a message was sent at the latest, whether or not it is still stored.
pub(crate) fn send_time_bound(
    store: &impl Lookup,
    id: &ConversationId,
    seq: u64,
) -> Result<SendTimeBound, Fault> {
    let mut sent = recorded(store, id, seq)?;
    // An estimate from a later message is too early if that one was imported.
    if !sent.is_exact {
        sent.at_ms = sent.at_ms.max(store.restarted_ms(id)?);
    }
    Ok(sent)
}

fn recorded(store: &impl Lookup, id: &ConversationId, seq: u64) -> Result<SendTimeBound, Fault> {
    let head = store.conversation(id)?.map_or(1, |record| record.head());
    if seq < head
        && let Some((_, at_ms)) = marks(store, id)?.into_iter().find(|(to, _)| seq <= *to)
    {
        return Ok(SendTimeBound { at_ms, is_exact: false });
    }
    // Messages purged without marks are no newer than the oldest stored message.
    let stored = seq.max(head);
    let message = store.remaining_messages(id, stored, stored)?.pop();
    let is_exact = stored == seq && message.is_some();
    Ok(SendTimeBound { at_ms: message.map_or(u64::MAX, |message| message.at_ms), is_exact })
}

/// Encodes a conversation's marks, extended with these purged messages.
pub(super) fn with_purged(
    store: &impl Lookup,
    id: &ConversationId,
    released: &[Message],
) -> Result<Bytes, Fault> {
    let released = released.iter().map(|message| (message.seq, message.at_ms));
    Ok(codec::encode(&merged(marks(store, id)?, released)).into())
}

fn merged(mut marks: Marks, released: impl Iterator<Item = (u64, u64)>) -> Marks {
    for (seq, at_ms) in released {
        // A higher stamp on an earlier message came from a clock that was ahead.
        marks.truncate(marks.partition_point(|(_, earlier_ms)| *earlier_ms < at_ms));
        marks.push((seq, at_ms));
    }
    let newest_ms = marks.last().map_or(0, |(_, at_ms)| *at_ms);
    let mut kept = Marks::new();
    for (seq, at_ms) in marks {
        let gap_ms = MIN_GAP_MS.max((newest_ms - at_ms) / AGE_PER_GAP);
        if matches!(kept[..], [.., (_, before_ms), _] if at_ms - before_ms <= gap_ms) {
            kept.pop();
        }
        kept.push((seq, at_ms));
    }
    kept
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn marks_stay_few_and_never_make_a_message_older() {
        const EVERY_MS: u64 = 30_000;
        const MESSAGES: u64 = 300_000;
        let mut marks = Marks::new();
        for first in (1..=MESSAGES).step_by(100) {
            marks = merged(marks, (first..first + 100).map(|seq| (seq, seq * EVERY_MS)));
        }
        assert!(marks.len() < 200, "{}", marks.len());
        for seq in (1..=MESSAGES).step_by(97) {
            let (_, at_ms) = marks.iter().find(|(to, _)| seq <= *to).unwrap();
            let late_ms = at_ms.checked_sub(seq * EVERY_MS).unwrap();
            assert!(late_ms <= (MESSAGES - seq) * EVERY_MS / AGE_PER_GAP, "{seq}");
        }
    }

    #[test]
    fn marks_keep_their_bytes() {
        let marks = merged(Marks::new(), [(1, 5), (2, 9_000_000), (3, 7)].into_iter());
        assert_eq!(codec::encode(&marks), [1, 2, 1, 5, 3, 7], "the stamp from the future is gone");
    }
}
