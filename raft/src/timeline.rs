//! Write and apply times of recent entries, for traces. Recording is off until requested.

use std::collections::VecDeque;
use std::ops::{Range, RangeInclusive};
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use parking_lot::Mutex;

/// Steps that are remembered: those of several seconds under full load.
const MAX_STEPS: usize = 16_384;

/// A stage in the processing of a log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// From handing it to the log until it is durable.
    Write,
    /// Applying it to the store.
    Apply,
}

#[derive(Debug)]
struct TimedStep {
    step: Step,
    entries: RangeInclusive<u64>,
    time: Range<SystemTime>,
}

/// The newest steps. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct Timeline(Arc<OnceLock<Mutex<VecDeque<TimedStep>>>>);

impl Timeline {
    /// Enables recording.
    pub fn keep(&self) {
        self.0.get_or_init(Mutex::default);
    }

    /// Begins a step. Call the returned closure when it ends.
    pub(crate) fn begin(&self, step: Step, entries: RangeInclusive<u64>) -> impl FnOnce() + use<> {
        let begun = self.0.get().map(|_| (self.clone(), SystemTime::now()));
        move || {
            if let Some((timeline, began)) = begun {
                timeline.record(TimedStep { step, entries, time: began..SystemTime::now() });
            }
        }
    }

    fn record(&self, taken: TimedStep) {
        let Some(mut all) = self.0.get().map(Mutex::lock) else { return };
        if all.len() == MAX_STEPS {
            all.pop_front();
        }
        all.push_back(taken);
    }

    /// The latest time of this step for `index`. An earlier entry with that index may have been truncated.
    pub fn time_of(&self, step: Step, index: u64) -> Option<Range<SystemTime>> {
        let all = self.0.get()?.lock();
        let newest =
            all.iter().rfind(|taken| taken.step == step && *taken.entries.start() <= index)?;
        newest.entries.contains(&index).then(|| newest.time.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_steps_are_known_and_only_once_they_are_asked_for() {
        let timeline = Timeline::default();
        let knows = |step, index| timeline.time_of(step, index).is_some();
        timeline.begin(Step::Write, 1..=1)();
        timeline.keep();
        timeline.begin(Step::Write, 2..=4)();
        assert_eq!([1, 2, 4, 5].map(|index| knows(Step::Write, index)), [false, true, true, false]);
        assert!(!knows(Step::Apply, 2));
        timeline.begin(Step::Write, 3..=3)();
        assert!(!knows(Step::Write, 4), "it was cut off");
        (0..MAX_STEPS as u64).for_each(|index| timeline.begin(Step::Apply, index..=index)());
        assert!(!knows(Step::Write, 3) && knows(Step::Apply, 0));
    }
}
