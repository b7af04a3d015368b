//! The leader's side of forwarding: drops duplicates, and restores the order of each peer's batches.
//!
//! The store enforces that order. Waiting here only saves the resend.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::{NodeId, ProposeError, Timing};
use roost_storage::command::{Command, Outcome};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::lazy::Due;
use crate::propose::{BatchId, Proposer};
use crate::wire::{LeaderError, Origin, Predecessor};

/// How long an out-of-order batch waits for its predecessor.
const REORDER_TIMEOUT: Duration = Duration::from_millis(500);

/// Tracks the batches that each peer has forwarded to this node.
pub(crate) struct Senders {
    proposer: Proposer,
    timing: Timing,
    seen: Mutex<HashMap<NodeId, watch::Sender<Seen>>>,
}

#[derive(Default)]
struct Seen {
    incarnation: u64,
    settled: u64,
    /// The latest attempt of each later batch.
    attempts: BTreeMap<u64, u32>,
}

impl Seen {
    /// Whether this attempt is a duplicate or obsolete.
    fn has(&self, origin: Origin) -> bool {
        self.incarnation == origin.incarnation
            && (origin.batch <= self.settled
                || self.attempts.get(&origin.batch) >= Some(&origin.attempt))
    }

    fn record(&mut self, origin: Origin, settled: u64) {
        if self.incarnation != origin.incarnation {
            *self = Self { incarnation: origin.incarnation, ..Self::default() };
        }
        self.settled = self.settled.max(settled);
        self.attempts.insert(origin.batch, origin.attempt);
        self.attempts.retain(|batch, _| *batch > settled);
    }
}

impl Senders {
    pub(crate) fn new(proposer: Proposer, timing: Timing) -> Self {
        Self { proposer, timing, seen: Mutex::default() }
    }

    /// Proposes a forwarded batch; returns the index of its last entry, and its outcomes.
    pub(crate) async fn propose(
        &self,
        from: NodeId,
        origin: Origin,
        after: Option<Predecessor>,
        commands: Vec<Command>,
        due: Due,
    ) -> Result<(u64, Vec<Outcome>), LeaderError> {
        let seen = self.seen.lock().entry(from).or_default().clone();
        self.proposer.prefetch_sizes(&commands);
        let previous = origin.batch.saturating_sub(1);
        if let Some(attempt) = after.and_then(|it| it.attempt) {
            let mut seen = seen.subscribe();
            let arrived =
                seen.wait_for(|seen| seen.has(Origin { batch: previous, attempt, ..origin }));
            drop(timeout(self.timing.scale(REORDER_TIMEOUT), arrived).await);
        }
        let mut proposed = None;
        // Queued under the lock, so that its successor cannot get ahead.
        seen.send_modify(|seen| {
            if !seen.has(origin) {
                seen.record(origin, after.map_or(previous, |it| it.settled));
                proposed = Some(self.proposer.propose(
                    Some(BatchId::of(from, origin, after)),
                    commands,
                    due,
                ));
            }
        });
        match proposed.ok_or(LeaderError::Stale)?.await {
            Ok(proposed) => Ok((proposed.index, proposed.outcomes)),
            Err(ProposeError::NotLeader(other)) => Err(LeaderError::NotLeader(other)),
            Err(ProposeError::TooLarge) => Err(LeaderError::TooLarge),
            Err(ProposeError::Unknown | ProposeError::Stopped) => Err(LeaderError::Unknown),
        }
    }
}
