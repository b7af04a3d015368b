//! Bounds the queue sequence of an unobserved message, using adjacent messages and observed tails.

use std::collections::{BTreeMap, HashMap};

use super::{Call, Index, Position};
use crate::history::{Answer, Op};

/// The known ordering of each queue.
#[derive(Debug, Default)]
pub(crate) struct Bounds<'h> {
    /// Queue and conversation → a message's sequence → its item's.
    queue_seqs: HashMap<(&'h str, &'h str), BTreeMap<u64, u64>>,
    /// Queue → event → the highest tail that was seen up to there.
    tails_by_event: HashMap<&'h str, Vec<(usize, u64)>>,
    /// Queue → applied index → the lowest tail that was seen from there on.
    tails_by_applied: HashMap<&'h str, Vec<(u64, u64)>>,
}

impl<'h> Bounds<'h> {
    pub(crate) fn new(
        calls: &[Call<'h>],
        seqs: &HashMap<(&'h str, Position<'h>), (u64, usize)>,
    ) -> Self {
        let mut bounds = Self::default();
        for (&(user, (conversation, seq)), &(position, _)) in seqs {
            bounds.queue_seqs.entry((user, conversation)).or_default().insert(seq, position);
        }
        for call in calls {
            if let (
                Op::Pull { user, .. } | Op::Push { user, .. },
                Some(Answer::Items { tail, applied, .. }),
                Some(end),
            ) = (call.op, call.answer, call.end)
            {
                bounds.tails_by_event.entry(user).or_default().push((end, *tail));
                if matches!(call.op, Op::Pull { .. }) {
                    bounds.tails_by_applied.entry(user).or_default().push((*applied, *tail));
                }
            }
        }
        for tails in bounds.tails_by_event.values_mut() {
            tails.sort_unstable();
            for at in 1..tails.len() {
                tails[at].1 = tails[at].1.max(tails[at - 1].1);
            }
        }
        for tails in bounds.tails_by_applied.values_mut() {
            tails.sort_unstable();
            for at in (1..tails.len()).rev() {
                tails[at - 1].1 = tails[at - 1].1.min(tails[at].1);
            }
        }
        bounds
    }
}

impl<'h> Index<'h> {
    /// The lowest sequence that a message can have in a user's queue.
    pub(crate) fn min_queue_seq(&self, user: &'h str, position: Position<'h>) -> u64 {
        let begin = self.stored.get(&position).map_or(0, |stored| stored.begin);
        let tails = self.bounds.tails_by_event.get(user).map_or(&[][..], Vec::as_slice);
        let tail = tails[..tails.partition_point(|(event, _)| *event < begin)].last();
        let seqs = self.bounds.queue_seqs.get(&(user, position.0));
        let before = seqs.and_then(|seqs| seqs.range(..position.1).next_back());
        tail.map(|(_, tail)| *tail).max(before.map(|(_, queue_seq)| *queue_seq)).unwrap_or(0) + 1
    }

    /// The highest possible queue sequence of a message that is visible at `applied`; `None` if no read bounds it.
    pub(crate) fn max_queue_seq(
        &self,
        user: &'h str,
        position: Position<'h>,
        applied: u64,
    ) -> Option<u64> {
        let tails = self.bounds.tails_by_applied.get(user).map_or(&[][..], Vec::as_slice);
        let tail = tails.get(tails.partition_point(|(at, _)| *at < applied));
        let tail = tail.filter(|_| applied > 0).map(|(_, tail)| *tail);
        let seqs = self.bounds.queue_seqs.get(&(user, position.0));
        let after = seqs.and_then(|seqs| seqs.range(position.1..).next());
        tail.into_iter().chain(after.map(|(_, queue_seq)| queue_seq.saturating_sub(1))).min()
    }
}
