//! Guarantee 7: a linearizable read reflects every completed operation; the default reads are monotonic and show the
//! client's own writes, on any node, by the applied index that it carries.
//!
//! *Stale read*: a linearizable pull, or a `connect` without `after`, lacks what completed before it began.
//! *Nonmonotonic read*: a client that carried the applied index it had seen was shown less than before. *Own write
//! unseen*: the same, for its own send.
//!
//! Any observation of a message gives its queue position, so the required tail is a running maximum over the history.

use std::collections::HashMap;

use crate::history::{Answer, Op};
use crate::index::{Call, Index};
use crate::report::Report;

const GUARANTEE: u8 = 7;

/// A lower bound of a queue's tail, and the event that proves it.
#[derive(Debug, Clone, Copy, Default)]
struct Floor {
    seq: u64,
    event: usize,
}

impl Floor {
    fn raise(&mut self, seq: u64, event: usize) {
        if seq > self.seq {
            *self = Self { seq, event };
        }
    }
}

/// A client's observations of a queue, and the applied index that it must send for them to be binding.
#[derive(Debug, Clone, Copy, Default)]
struct Session {
    read: Floor,
    written: Floor,
    applied: u64,
}

#[derive(Default)]
struct ReadChecker<'h> {
    /// Queue → the floor implied by all completed operations.
    floors: HashMap<&'h str, Floor>,
    /// (client, queue) → the floor implied by that client's operations.
    sessions: HashMap<(u64, &'h str), Session>,
    /// Call → the floor when it began.
    floors_at_invocation: HashMap<usize, (Floor, Session)>,
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    // Every call's beginning and end, in order.

    let mut checker = ReadChecker::default();
    for (event, is_end, at) in index.steps() {
        let call = &index.calls[at];
        if is_end {
            checker.end(index, report, at, call, event);
        } else {
            checker.begin(at, call);
        }
    }
}

/// The queue that a call reads.
fn queue_of(op: &Op) -> Option<&str> {
    match op {
        Op::Pull { user, .. } | Op::Connect { user, .. } => Some(user),
        _ => None,
    }
}

impl<'h> ReadChecker<'h> {
    fn begin(&mut self, at: usize, call: &Call<'h>) {
        if let Some(user) = queue_of(call.op) {
            let floor = self.floors.get(user).copied().unwrap_or_default();
            let session = self.sessions.get(&(call.process, user)).copied().unwrap_or_default();
            self.floors_at_invocation.insert(at, (floor, session));
        }
    }

    fn end(
        &mut self,
        index: &Index<'h>,
        report: &mut Report,
        at: usize,
        call: &Call<'h>,
        event: usize,
    ) {
        match (call.op, call.answer) {
            (Op::Send { .. }, Some(Answer::Sent { conversation, seq, applied, .. })) => {
                for recipient in index.candidates(call.op) {
                    let position = (recipient, (conversation.as_str(), *seq));
                    let Some(&(seq, _)) = index.queue_seqs.get(&position) else { continue };
                    self.floors.entry(recipient).or_default().raise(seq, event);
                    let client_session =
                        self.sessions.entry((call.process, recipient)).or_default();
                    client_session.written.raise(seq, event);
                    client_session.applied = client_session.applied.max(*applied);
                }
            }
            (
                Op::Pull { user, linearizable, applied: requested_index, .. },
                Some(Answer::Items { tail, applied, .. }),
            ) => {
                let (floor, session) = self.floors_at_invocation.remove(&at).unwrap_or_default();
                if *linearizable {
                    check_linearizable(report, call, *tail, floor, event);
                    self.floors.entry(user).or_default().raise(*tail, event);
                }
                if requested_index.is_some_and(|requested_index| requested_index >= session.applied)
                {
                    check_session(report, call, *tail, session, event);
                }
                let client_session = self.sessions.entry((call.process, user)).or_default();
                client_session.read.raise(*tail, event);
                client_session.applied = client_session.applied.max(*applied);
            }
            // A node without a leader may accept a `connect` that has `after`.
            (Op::Connect { user, after: None, .. }, Some(Answer::Connected { tail, .. })) => {
                let (floor, _) = self.floors_at_invocation.remove(&at).unwrap_or_default();
                check_linearizable(report, call, *tail, floor, event);
                self.floors.entry(user).or_default().raise(*tail, event);
            }
            _ => {}
        }
    }
}

fn check_linearizable(report: &mut Report, call: &Call<'_>, tail: u64, floor: Floor, event: usize) {
    if tail < floor.seq {
        let describe = || {
            format!("a linearizable {} shows a tail of {tail}, after {}", call.op.name(), floor.seq)
        };
        report.add(GUARANTEE, "stale read", describe, &[floor.event, call.begin, event]);
    }
}

fn check_session(report: &mut Report, call: &Call<'_>, tail: u64, session: Session, event: usize) {
    let floors = [("nonmonotonic read", session.read), ("own write unseen", session.written)];
    for (anomaly, floor) in floors {
        if tail < floor.seq {
            let describe = || {
                format!("process {} is shown a tail of {tail}, after {}", call.process, floor.seq)
            };
            report.add(GUARANTEE, anomaly, describe, &[floor.event, call.begin, event]);
        }
    }
}
