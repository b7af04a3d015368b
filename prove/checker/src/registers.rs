//! Linearizability checks of two small registers: a device's cursor and a dedup key.

use std::collections::{HashMap, HashSet};
use std::marker::PhantomData;

use crate::history::{Answer, Op, Stage};
use crate::index::{Call, Index};
use crate::linear::{Found, Register, Timed, search};
use crate::report::Report;

/// Maximum configurations that a search visits.
const MAX_CONFIGURATIONS: usize = 50_000;

/// A device's cursor: acknowledging moves it to the maximum; connecting reads it.
struct Cursor;

#[derive(Debug, Clone, Copy)]
enum CursorCall {
    Ack { seq: u64, observed: Option<u64> },
    Read { observed: u64 },
}

impl Register for Cursor {
    type State = u64;
    type Call = CursorCall;

    fn initial(&self) -> u64 {
        0
    }

    fn step(&self, state: &u64, call: &CursorCall) -> Option<u64> {
        match *call {
            CursorCall::Ack { seq, observed } => {
                let after = (*state).max(seq);
                observed.is_none_or(|observed| observed == after).then_some(after)
            }
            CursorCall::Read { observed } => (observed == *state).then_some(*state),
        }
    }
}

/// A dedup key as a register: the first body stored under it stays, at one position.
struct DedupKey<'h>(PhantomData<&'h str>);

#[derive(Debug, Clone)]
struct DedupCall<'h> {
    body: &'h str,
    answer: DedupAnswer<'h>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum DedupAnswer<'h> {
    Unknown,
    Stored { position: (&'h str, u64), duplicate: bool },
    Reused,
}

/// The stored body, and its position once acknowledged.
type Stored<'h> = Option<(&'h str, Option<(&'h str, u64)>)>;

impl<'h> Register for DedupKey<'h> {
    type State = Stored<'h>;
    type Call = DedupCall<'h>;

    fn initial(&self) -> Stored<'h> {
        None
    }

    fn step(&self, state: &Stored<'h>, call: &DedupCall<'h>) -> Option<Stored<'h>> {
        match (&call.answer, state) {
            (DedupAnswer::Unknown, None) => Some(Some((call.body, None))),
            (DedupAnswer::Unknown, stored) => Some(*stored),
            (DedupAnswer::Stored { position, duplicate: false }, None) => {
                Some(Some((call.body, Some(*position))))
            }
            (DedupAnswer::Stored { position, duplicate: true }, Some((body, known))) => {
                let same = *body == call.body && known.is_none_or(|known| known == *position);
                same.then_some(Some((*body, Some(*position))))
            }
            (DedupAnswer::Stored { .. }, _) => None,
            (DedupAnswer::Reused, Some((body, _))) => (*body != call.body).then_some(*state),
            (DedupAnswer::Reused, None) => None,
        }
    }
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    check_cursors(index, report);
    check_dedup_keys(index, report);
}

fn check_cursors(index: &Index<'_>, report: &mut Report) {
    let mut devices: HashMap<(&str, &str), Vec<Timed<CursorCall>>> = HashMap::new();
    for call in &index.calls {
        let (key, cursor) = match (call.op, call.answer) {
            (Op::Ack { user, device, seq }, answer) => {
                let observed = match answer {
                    Some(Answer::Acked { cursor }) => Some(*cursor),
                    _ if call.stage == Stage::Fail => continue,
                    _ => None,
                };
                ((user, device), CursorCall::Ack { seq: *seq, observed })
            }
            // A node without a leader may accept a `connect` that has `after`.
            (
                Op::Connect { user, device, after: None, .. },
                Some(Answer::Connected { cursor, .. }),
            ) => ((user, device), CursorCall::Read { observed: *cursor }),
            _ => continue,
        };
        let timed = timed(call, cursor);
        devices.entry((key.0, key.1)).or_default().push(timed);
    }
    devices.retain(|(user, device), _| !index.may_lose_cursor(user, device));
    for ((user, device), calls) in devices {
        let found = search(&Cursor, &calls, MAX_CONFIGURATIONS);
        report_result(report, 12, &format!("the cursor of {user}'s {device}"), found, &calls);
    }
}

fn check_dedup_keys(index: &Index<'_>, report: &mut Report) {
    // A message stored twice either outlived the dedup window or is reported separately.
    for (key, attempts) in index.attempts.iter().filter(|(key, _)| index.is_stored_once(**key)) {
        // The first unanswered attempt can do all that its repeats can, and each repeat doubles the search.
        let mut unanswered = HashSet::new();
        let calls: Vec<_> = attempts
            .calls
            .iter()
            .filter_map(|&at| {
                let call = &index.calls[at];
                let Op::Send { body, .. } = call.op else { return None };
                let answer = match (call.stage, call.answer) {
                    (Stage::Ok, Some(Answer::Sent { conversation, seq, duplicate, .. })) => {
                        DedupAnswer::Stored {
                            position: (conversation, *seq),
                            duplicate: *duplicate,
                        }
                    }
                    (Stage::Fail, _) if call.error == Some("client_id_reused") => {
                        DedupAnswer::Reused
                    }
                    (Stage::Fail, _) => return None,
                    (Stage::Ok, _) => DedupAnswer::Unknown,
                    _ if unanswered.insert(body) => DedupAnswer::Unknown,
                    _ => return None,
                };
                Some(timed(call, DedupCall { body, answer }))
            })
            .collect();
        let found = search(&DedupKey(PhantomData), &calls, MAX_CONFIGURATIONS);
        report_result(
            report,
            5,
            &format!("the dedup key of {}'s send {}", key.0, key.1),
            found,
            &calls,
        );
    }
}

fn timed<C>(call: &Call<'_>, inner: C) -> Timed<C> {
    let known = matches!(call.stage, Stage::Ok | Stage::Fail);
    Timed { begin: call.begin, end: call.end.filter(|_| known), call: inner }
}

fn report_result<C>(
    report: &mut Report,
    guarantee: u8,
    what: &str,
    found: Found,
    calls: &[Timed<C>],
) {
    match found {
        Found::Order => {}
        Found::Undecided => report.undecided += 1,
        Found::None { longest } => {
            let mut order: Vec<&Timed<C>> = calls.iter().collect();
            order.sort_by_key(|call| call.begin);
            // The calls around the point at which linearization fails.
            let nearby_calls = order.iter().skip(longest.saturating_sub(2)).take(4);
            let events: Vec<usize> =
                nearby_calls.flat_map(|call| std::iter::once(call.begin).chain(call.end)).collect();
            let what = || format!("no linear order explains {what}: stuck after {longest} calls");
            report.add(guarantee, "not linearizable", what, &events);
        }
    }
}
