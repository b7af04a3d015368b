//! Decides where a client's pushes resume, and with which sequence offset.
//!
//! A client reports its queue position. After a restore from a backup, that may belong to a lost epoch: the queue has
//! other items there, or none yet. A resume token reveals this, and the client restarts from the queue's head.
//!
//! A client without resume tokens relies on increasing sequences, and drops items at or below the newest that it knows.
//! So its queue is *renumbered*: from the device's cursor on, it sees each sequence one [`RENUMBER_OFFSET`] higher. Any node can
//! derive the offset from the client's next `after`.

use roost_protocol::{Item, Request, Response};
use roost_storage::queues::QueueBounds;

/// The offset that renumbering adds: larger than any queue, and easy to spot in decimal.
const RENUMBER_OFFSET: u64 = 1_000_000_000_000;
/// Exclusive limit of `after`: larger JSON numbers are not exact everywhere.
pub(crate) const MAX_AFTER: u64 = 1 << 53;

const _: () = assert!(MAX_AFTER < u64::MAX - RENUMBER_OFFSET);

/// The offset that a connection adds to its queue's sequences.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Numbers(u64);

impl Numbers {
    /// The offset implied by a client's sequence.
    pub(crate) fn of(client_seq: u64) -> Self {
        Self(client_seq - client_seq % RENUMBER_OFFSET)
    }

    /// The next higher offset.
    fn next(self) -> Self {
        Self(self.0 + RENUMBER_OFFSET)
    }

    /// Converts a client's sequence to the queue's; 0 if it has an earlier offset.
    pub fn read(self, client_seq: u64) -> u64 {
        client_seq.saturating_sub(self.0)
    }

    /// Converts a request to the queue's own numbers.
    pub fn read_request(self, request: &mut Request) {
        match request {
            Request::Pull(pull) => pull.after = self.read(pull.after),
            Request::Ack(ack) => ack.seq = self.read(ack.seq),
            _ => {}
        }
    }

    fn add_offset(self, seq: &mut u64) {
        *seq += self.0;
    }

    /// Adds the offset to items.
    pub fn show_items(self, items: &mut [Item], tail: &mut u64) {
        self.add_offset(tail);
        items.iter_mut().for_each(|item| self.add_offset(&mut item.seq));
    }

    /// Adds the offset to a response.
    pub fn show_answer(self, ok: &mut Response) {
        match ok {
            Response::Connected(connected) => {
                let ends = [&mut connected.head, &mut connected.tail, &mut connected.cursor];
                ends.into_iter().for_each(|seq| self.add_offset(seq));
            }
            Response::QueuePage(page) => {
                self.add_offset(&mut page.head);
                self.show_items(&mut page.items, &mut page.tail);
            }
            Response::Acked(acked) => self.add_offset(&mut acked.cursor),
            // The change's own queue sequence.
            Response::Changed(changed) => self.add_offset(&mut changed.seq),
            // No other response has a sequence of the queue.
            _ => {}
        }
    }
}

/// A client's reported position, and this node's validation of it.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ClientPosition {
    /// `after`, as the client has it.
    pub(crate) after: Option<u64>,
    /// Whether this cluster issued the client's resume token; `None` without one.
    pub(crate) is_token_known: Option<bool>,
    /// Whether the client saw a log index that this cluster does not have.
    pub(crate) ahead: bool,
    /// The offset assigned to this device after a restore. Lower ones belong to a lost epoch.
    pub(crate) assigned_offset: Numbers,
}

/// Where a client's pushes resume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Start {
    /// They start above this sequence of the queue.
    pub(crate) after: u64,
    /// The client's sequence offset.
    pub(crate) numbers: Numbers,
    /// Whether pushes resume without a gap.
    pub(crate) resumed: bool,
    /// How many items after the client's position were trimmed.
    pub(crate) missed: u64,
    /// Whether the client's position belongs to a lost epoch.
    pub(crate) restored: bool,
}

impl ClientPosition {
    /// Computes where pushes resume, given the queue's bounds and the device's acknowledged `cursor`.
    pub(crate) fn start(self, bounds: QueueBounds, cursor: u64) -> Start {
        let before_head = bounds.head.saturating_sub(1);
        // A renumbered device keeps its offset, even when it resumes from its cursor.
        let default_offset =
            if self.is_token_known.is_none() { self.assigned_offset } else { Numbers::default() };
        let numbers = self.after.map_or(default_offset, Numbers::of);
        let after = self.after.map_or(cursor, |after| numbers.read(after));
        let beyond = after > bounds.tail;
        match self.is_token_known {
            Some(is_token_known) if !is_token_known || beyond => {
                let numbers = Numbers::default();
                Start { after: before_head, numbers, resumed: false, missed: 0, restored: true }
            }
            None if self.predates_restore(numbers) || beyond => {
                let after = cursor.max(before_head);
                Start { after, numbers: numbers.next(), resumed: false, missed: 0, restored: true }
            }
            _ => {
                let missed = before_head.saturating_sub(after);
                let after = after.max(before_head);
                Start { after, numbers, resumed: missed == 0, missed, restored: false }
            }
        }
    }

    /// Whether a position without a resume token predates a restore, although it lies within the queue.
    fn predates_restore(self, numbers: Numbers) -> bool {
        // A client keeps the highest index that it saw, which is meaningless after renumbering.
        let ahead = self.ahead && numbers == Numbers::default();
        self.after.is_some() && (ahead || numbers < self.assigned_offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUEUE: QueueBounds = QueueBounds { head: 3, tail: 40 };

    fn start(position: ClientPosition) -> (u64, u64, bool, bool) {
        let Start { after, numbers, resumed, missed, restored } = position.start(QUEUE, 30);
        assert_eq!(missed > 0, !resumed && !restored);
        (after, numbers.0 / RENUMBER_OFFSET, resumed, restored)
    }

    #[test]
    fn a_valid_position_resumes_and_a_trimmed_one_starts_at_the_head() {
        for is_token_known in [None, Some(true)] {
            let position = ClientPosition { is_token_known, ..ClientPosition::default() };
            assert_eq!(start(position), (30, 0, true, false));
            for (after, expected) in [(40, (40, true)), (2, (2, true)), (1, (2, false))] {
                let (at, resumed) = expected;
                assert_eq!(
                    start(ClientPosition { after: Some(after), ..position }),
                    (at, 0, resumed, false)
                );
                let after = Some(5 * RENUMBER_OFFSET + after);
                assert_eq!(start(ClientPosition { after, ..position }), (at, 5, resumed, false));
            }
        }
    }

    #[test]
    fn a_client_with_a_lost_resume_token_restarts_from_the_head() {
        let lost = ClientPosition { is_token_known: Some(false), ..ClientPosition::default() };
        for after in [None, Some(1), Some(35), Some(60), Some(RENUMBER_OFFSET + 35)] {
            assert_eq!(start(ClientPosition { after, ..lost }), (2, 0, false, true), "{after:?}");
        }
        let beyond = ClientPosition { after: Some(41), is_token_known: Some(true), ..lost };
        assert_eq!(start(beyond), (2, 0, false, true));
    }

    #[test]
    fn a_client_without_resume_tokens_is_renumbered_once_per_restore() {
        let beyond = ClientPosition { after: Some(60), ..ClientPosition::default() };
        assert_eq!(start(beyond), (30, 1, false, true));
        assert_eq!(start(ClientPosition { after: Some(41), ..beyond }), (30, 1, false, true));
        let ahead = ClientPosition { after: Some(35), ahead: true, ..beyond };
        assert_eq!(start(ahead), (30, 1, false, true));
        assert_eq!(
            start(ClientPosition { after: Some(RENUMBER_OFFSET + 35), ..ahead }),
            (35, 1, true, false)
        );
        assert_eq!(
            start(ClientPosition { after: Some(RENUMBER_OFFSET + 60), ..ahead }),
            (30, 2, false, true)
        );
        // The client reconnects with its position from before the renumbering.
        let again = ClientPosition {
            after: Some(35),
            assigned_offset: Numbers(RENUMBER_OFFSET),
            ..ClientPosition::default()
        };
        assert_eq!(start(again), (30, 1, false, true));
        assert_eq!(
            start(ClientPosition { after: Some(RENUMBER_OFFSET + 35), ..again }),
            (35, 1, true, false)
        );
        assert_eq!(start(ClientPosition { after: None, ..again }), (30, 1, true, false));
    }

    #[test]
    fn a_sequence_with_an_earlier_offset_maps_to_zero() {
        let numbers = Numbers::of(3 * RENUMBER_OFFSET + 7);
        assert_eq!(
            (
                numbers.read(3 * RENUMBER_OFFSET + 7),
                numbers.read(2 * RENUMBER_OFFSET + 9),
                numbers.read(9)
            ),
            (7, 0, 0)
        );
        let mut seq = 7;
        numbers.add_offset(&mut seq);
        assert_eq!(seq, 3 * RENUMBER_OFFSET + 7);
    }
}
