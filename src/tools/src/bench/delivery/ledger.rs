//! The record of every message sent, against which each arrival is checked and timed.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use parking_lot::Mutex;
use rand::RngExt as _;
use rand::rngs::SmallRng;
use tokio::sync::Notify;

use super::Plan;
use crate::bench::tally::Latencies;

/// A body starts with its message's number, in this many decimal digits.
pub(crate) const ID_BYTES: usize = 10;
/// The rest is cut from this many random letters: more than a compressor's window.
const LETTERS: usize = 1 << 20;

/// The periods of a run, in order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Period {
    #[default]
    Warmup,
    Measuring,
    /// Nobody sends; the last messages arrive.
    Draining,
    Finished,
}

/// A run's counters. Only `messages` and `deliveries` include what happened outside the measured time.
#[derive(Debug, Clone, Default)]
pub(super) struct Counts {
    pub(super) messages: u64,
    pub(super) deliveries: u64,
    pub(super) latencies: Latencies,
    pub(super) frames: u64,
    pub(super) items: u64,
    pub(super) acks: u64,
    /// Requests that were rejected, and retried.
    pub(super) overloaded: u64,
}

#[derive(Debug)]
struct Message {
    sender: usize,
    /// The recipient of a direct message.
    to: Option<usize>,
    /// Its number among the sender's messages to this recipient or group.
    ordinal: usize,
    sent_at: Instant,
    /// Recipients that it has not reached.
    missing: usize,
}

#[derive(Debug, Clone, Default)]
struct User {
    sent: usize,
    /// Its messages that have not reached all recipients.
    in_flight: usize,
    /// How many messages it has received, by sender.
    received: BTreeMap<usize, usize>,
}

#[derive(Debug, Default)]
struct State {
    period: Period,
    messages: Vec<Message>,
    users: Vec<User>,
    counts: Counts,
}

/// State shared by a run's devices.
#[derive(Debug)]
pub(super) struct Ledger {
    pub(super) plan: Plan,
    /// For each user: notified when it may send again, and when the run is finished.
    pub(super) wake: Vec<Notify>,
    letters: String,
    state: Mutex<State>,
}

impl Ledger {
    pub(super) fn new(plan: Plan) -> Self {
        let mut rng = rand::make_rng::<SmallRng>();
        Self {
            wake: (0..plan.users).map(|_| Notify::new()).collect(),
            letters: (0..LETTERS + plan.body).map(|_| rng.random_range('a'..='z')).collect(),
            state: Mutex::new(State {
                users: vec![User::default(); plan.users],
                ..State::default()
            }),
            plan,
        }
    }

    pub(super) fn enter(&self, period: Period) {
        self.state.lock().period = period;
        if period == Period::Finished {
            self.wake.iter().for_each(Notify::notify_one);
        }
    }

    pub(super) fn is_finished(&self) -> bool {
        self.state.lock().period == Period::Finished
    }

    /// Deliveries that are still expected.
    pub(super) fn missing(&self) -> u64 {
        let counts = &self.state.lock().counts;
        counts.messages * self.recipients() as u64 - counts.deliveries
    }

    pub(super) fn counts(&self) -> Counts {
        self.state.lock().counts.clone()
    }

    /// Updates the counts, if the run is in its measured time.
    pub(super) fn count(&self, update: impl FnOnce(&mut Counts)) {
        let mut state = self.state.lock();
        if state.period == Period::Measuring {
            update(&mut state.counts);
        }
    }

    /// Records the sender's next message, and returns its direct recipient and its body; `None` if it must wait.
    pub(super) fn next_message(&self, sender: usize) -> Option<(Option<usize>, String)> {
        let state = &mut *self.state.lock();
        let user = &mut state.users[sender];
        if state.period >= Period::Draining || user.in_flight >= self.plan.ahead {
            return None;
        }
        let (to, ordinal) = self.plan.destination(sender, user.sent);
        user.sent += 1;
        user.in_flight += 1;
        state.counts.messages += 1;
        let (id, missing) = (state.messages.len(), self.recipients());
        state.messages.push(Message { sender, to, ordinal, sent_at: Instant::now(), missing });
        Some((to, format!("{id:0ID_BYTES$}{}", self.filler(id))))
    }

    /// Checks and records a body's arrival. Returns whether it is the user's own message, which is not a delivery.
    pub(super) fn arrived(&self, user: usize, body: &[u8]) -> anyhow::Result<bool> {
        let state = &mut *self.state.lock();
        let id = body.get(..ID_BYTES).and_then(|id| str::from_utf8(id).ok()?.parse().ok());
        let id: usize =
            id.filter(|id| *id < state.messages.len()).context("an unknown message arrived")?;
        ensure!(&body[ID_BYTES..] == self.filler(id).as_bytes(), "message {id} arrived damaged");
        let message = &mut state.messages[id];
        let sender = message.sender;
        if sender == user {
            return Ok(true);
        }
        let same_group = || self.plan.group_of(sender) == self.plan.group_of(user);
        let addressed = message.to.map_or_else(same_group, |to| to == user);
        ensure!(addressed, "message {id} arrived at the wrong user");
        let received = state.users[user].received.entry(sender).or_default();
        ensure!(message.ordinal >= *received, "message {id} arrived twice");
        ensure!(message.ordinal == *received, "message {id} arrived before an earlier one");
        *received += 1;
        state.counts.deliveries += 1;
        if state.period == Period::Measuring {
            state.counts.latencies.record(message.sent_at.elapsed());
        }
        message.missing -= 1;
        if message.missing == 0 {
            state.users[sender].in_flight -= 1;
            if state.users[sender].in_flight + 1 == self.plan.ahead {
                self.wake[sender].notify_one();
            }
        }
        Ok(false)
    }

    fn recipients(&self) -> usize {
        self.plan.group.map_or(1, |size| size - 1)
    }

    fn filler(&self, id: usize) -> &str {
        let length = self.plan.body - ID_BYTES;
        &self.letters[id * (length | 1) % LETTERS..][..length]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(ledger: &Ledger, user: usize, body: &str) -> String {
        ledger.arrived(user, body.as_bytes()).unwrap_err().to_string()
    }

    #[test]
    fn every_kind_of_wrong_arrival_is_an_error() {
        let ledger = Ledger::new(Plan::groups(6, 3));
        let [first, second] = [(); 2].map(|()| ledger.next_message(0).unwrap().1);
        assert_eq!((first.len(), ledger.missing()), (200, 4));
        assert!(refusal(&ledger, 1, &second).contains("before an earlier one"));
        assert!(refusal(&ledger, 3, &first).contains("wrong user"));
        assert!(refusal(&ledger, 1, &first[..199]).contains("damaged"));
        assert!(refusal(&ledger, 1, "0000000002").contains("unknown"));
        assert!(refusal(&ledger, 1, "hi").contains("unknown"));
        assert!(ledger.arrived(0, first.as_bytes()).unwrap());
        assert!(!ledger.arrived(1, first.as_bytes()).unwrap());
        assert!(refusal(&ledger, 1, &first).contains("twice"));
        assert_eq!(ledger.missing(), 3);
    }

    #[test]
    fn a_sender_waits_for_its_slowest_recipient() {
        let ledger = Ledger::new(Plan::groups(3, 3));
        let bodies: Vec<_> = std::iter::from_fn(|| ledger.next_message(0)).take(9).collect();
        assert_eq!(bodies.len(), 4);
        ledger.arrived(1, bodies[0].1.as_bytes()).unwrap();
        assert!(ledger.next_message(0).is_none());
        ledger.arrived(2, bodies[0].1.as_bytes()).unwrap();
        assert!(ledger.next_message(0).is_some());
    }

    #[test]
    fn direct_messages_reach_every_user_that_does_not_send() {
        let ledger = Ledger::new(Plan::direct(10, 3));
        let mut reached = std::collections::BTreeSet::new();
        for sender in (0..3).cycle().take(30) {
            let (to, body) = ledger.next_message(sender).unwrap();
            assert!(refusal(&ledger, (sender + 1) % 3, &body).contains("wrong user"));
            ledger.arrived(to.unwrap(), body.as_bytes()).unwrap();
            reached.extend(to);
        }
        assert!(reached.into_iter().eq(3..10));
        assert_eq!(ledger.missing(), 0);
    }
}
