//! Coalesces cumulative acknowledgements.
//!
//! A connection proposes one at a time, and then the highest of those that arrived meanwhile. So a device that
//! acknowledges every item costs one log entry per round trip. Each request still gets a response with the resulting
//! cursor.
//!
//! An acknowledgement beyond the known tail may be invalid, or this node may be behind; the store decides. It is
//! proposed alone, so that its rejection affects no other.

use std::collections::VecDeque;

/// Acknowledgements that are proposed together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AckBatch {
    /// The requests that it answers.
    pub(crate) ids: Vec<u64>,
    /// The newest sequence among them.
    pub(crate) seq: u64,
}

/// The acknowledgements of one connection.
#[derive(Debug, Default)]
pub(crate) struct Acks {
    waiting: VecDeque<(u64, u64)>,
    proposed: bool,
}

impl Acks {
    /// Queues an acknowledgement request. [`Acks::next`] returns the next batch.
    pub(crate) fn push(&mut self, id: u64, seq: u64) {
        self.waiting.push_back((id, seq));
    }

    /// Marks the proposed batch as complete.
    pub(crate) fn done(&mut self) {
        self.proposed = false;
    }

    /// The next acknowledgements to propose. `known_tail` is the newest sequence known to exist.
    pub(crate) fn next(&mut self, known_tail: u64) -> Option<AckBatch> {
        if self.proposed {
            return None;
        }
        let (id, mut seq) = self.waiting.pop_front()?;
        let mut ids = vec![id];
        if seq <= known_tail {
            while let Some(&(id, next)) =
                self.waiting.front().filter(|(_, next)| *next <= known_tail)
            {
                self.waiting.pop_front();
                ids.push(id);
                seq = seq.max(next);
            }
        }
        if self.waiting.is_empty() {
            // An idle connection holds no buffer.
            self.waiting = VecDeque::new();
        }
        self.proposed = true;
        Some(AckBatch { ids, seq })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn those_that_wait_are_proposed_as_the_newest() {
        let mut acks = Acks::default();
        acks.push(1, 5);
        assert_eq!(acks.next(100), Some(AckBatch { ids: vec![1], seq: 5 }));
        for (id, seq) in [(2, 6), (3, 9), (4, 7)] {
            acks.push(id, seq);
            assert_eq!(acks.next(100), None);
        }
        acks.done();
        assert_eq!(acks.next(100), Some(AckBatch { ids: vec![2, 3, 4], seq: 9 }));
        acks.done();
        assert_eq!(acks.next(100), None);
    }

    #[test]
    fn one_beyond_what_is_known_travels_alone() {
        let mut acks = Acks::default();
        for (id, seq) in [(1, 5), (2, 999), (3, 6), (4, 7)] {
            acks.push(id, seq);
        }
        let mut runs = Vec::new();
        while let Some(run) = acks.next(10) {
            runs.push((run.ids, run.seq));
            acks.done();
        }
        assert_eq!(runs, [(vec![1], 5), (vec![2], 999), (vec![3, 4], 7)]);
    }
}
