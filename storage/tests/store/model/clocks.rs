//! Reference model: the log's two clocks. Messages get the leader's timestamp. Deletion uses the *settled* time, which
//! follows a clock jump only once it is confirmed.

use roost_storage::command::{Outcome, Reply};

use super::{Model, unsupported_version};

const MINUTE: u64 = 60_000;
const DAY: u64 = 24 * 60 * MINUTE;

#[derive(Debug, Default)]
pub(super) struct Clocks {
    /// Whether version 2 is active.
    is_v2: bool,
    settled_ms: u64,
    waited_ms: u64,
    /// The current batch's timestamp, and the model's time before its first command.
    at_ms: u64,
    before_ms: u64,
    /// The timestamp before each forward jump.
    jumps: Vec<u64>,
    /// The highest timestamp before a rollback.
    peak_ms: u64,
}

impl Clocks {
    /// A command of the batch was applied.
    pub(super) fn command_applied(&mut self, now_ms: u64) {
        self.before_ms = now_ms;
    }

    pub(super) fn ok_if_supported(&self) -> Outcome {
        if self.is_v2 { Ok(Reply::Done) } else { Err(unsupported_version()) }
    }
}

impl Model {
    pub(super) fn set_batch_time(&mut self, at_ms: u64) {
        (self.clocks.at_ms, self.clocks.before_ms) = (at_ms, self.now_ms);
        if self.clocks.is_v2 && at_ms >= self.clocks.settled_ms && self.now_ms > at_ms + MINUTE {
            return self.roll_back(at_ms);
        }
        if self.clocks.is_v2 && at_ms > self.now_ms + MINUTE {
            self.clocks.jumps.push(self.now_ms);
        }
        self.now_ms = self.now_ms.max(at_ms);
    }

    fn roll_back(&mut self, clock_ms: u64) {
        let newest_first = self.clocks.jumps.iter().rev().take(16);
        let known = newest_first.filter(|from| **from <= clock_ms + MINUTE).max();
        let at_ms = clock_ms.max(known.copied().unwrap_or(0));
        self.clocks.peak_ms = self.clocks.peak_ms.max(self.now_ms);
        self.now_ms = at_ms;
        self.clocks.waited_ms = 0;
        for known in self.dedup.values_mut() {
            known.created_ms = known.created_ms.min(at_ms);
        }
    }

    pub(super) fn activate_version_2(&mut self) -> Outcome {
        if !self.clocks.is_v2 {
            let before_ms = self.clocks.before_ms;
            self.clocks.settled_ms = if before_ms == 0 { self.now_ms } else { before_ms };
            self.clocks.is_v2 = true;
        }
        Ok(Reply::Done)
    }

    pub(super) fn apply_clock_report(&mut self, is_confirmed: bool, elapsed_ms: u64) -> Outcome {
        self.clocks.ok_if_supported()?;
        let at_ms = self.clocks.at_ms;
        let passed_ms = self.clocks.settled_ms.saturating_add(elapsed_ms).min(self.now_ms);
        self.clocks.settled_ms = self.clocks.settled_ms.max(passed_ms);
        let skew_ms = at_ms.abs_diff(self.clocks.settled_ms);
        if !is_confirmed && skew_ms > MINUTE {
            self.clocks.waited_ms = self.clocks.waited_ms.saturating_add(elapsed_ms);
            if self.clocks.waited_ms < DAY.min(skew_ms / 4) {
                return Ok(Reply::Done);
            }
        }
        if self.now_ms > at_ms + MINUTE {
            self.roll_back(at_ms);
        }
        self.clocks.settled_ms = self.now_ms;
        self.clocks.waited_ms = 0;
        Ok(Reply::Done)
    }

    pub(crate) fn settled_ms(&self) -> u64 {
        if self.clocks.is_v2 { self.clocks.settled_ms } else { self.now_ms }
    }

    pub(super) fn peak_ms(&self) -> u64 {
        self.clocks.peak_ms
    }

    /// Whether messages younger than this may have out-of-order timestamps.
    pub(super) fn is_out_of_order(&self, age_ms: u64) -> bool {
        self.clocks.peak_ms + age_ms > self.visibility_time_ms()
    }

    pub(super) fn visibility_time_ms(&self) -> u64 {
        let settled_ms = self.settled_ms();
        if self.now_ms > settled_ms + 7 * DAY { settled_ms } else { self.now_ms }
    }
}
