//! The latest time that the log has reached. A token that had expired by then stays expired while the clocks are behind.
//!
//! Timestamps follow a clock that was set back, so the leader first records the time before that. It also records
//! forward jumps: a step back by about the same amount corrects an error, and the time in between has never been.

use roost_storage::codec;
use roost_storage::command::Command;
use roost_storage::limits::CLOCK_SKEW_MS;
use roost_storage::model::SettingId;
use roost_storage::store::{MetadataKey, Times};
use serde::{Deserialize, Serialize};

use crate::group::Group;
use crate::outcome::SubmitError;
use crate::wire;

/// Smaller jumps are not recorded. An idle cluster that changes its leader has them too.
const MIN_JUMP_MS: u64 = 10 * CLOCK_SKEW_MS;

/// The replicated record.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReachedTime {
    /// The latest time from which the clocks went back, in milliseconds since the Unix epoch.
    before_ms: u64,
    /// The size of the last forward jump, in milliseconds.
    jump_ms: u64,
}

impl ReachedTime {
    fn key() -> MetadataKey {
        MetadataKey::Setting(SettingId::new("reached-time").expect("a short name"))
    }

    pub(crate) async fn read(group: &Group) -> Result<Self, SubmitError> {
        let stored = group.view(|view| view.metadata(&Self::key())).await?;
        Ok(stored.and_then(|it| wire::decode("the reached time", &it).ok()).unwrap_or_default())
    }

    /// The command that stores it.
    pub(crate) fn command(self) -> Command {
        Command::SetMetadata { about: Self::key(), value: Some(codec::encode(&self).into()) }
    }

    /// The time that has certainly passed, if a clock shows `now_ms`.
    pub(crate) fn at_least_ms(self, times: Times, now_ms: u64) -> u64 {
        let behind_ms = logged_ms(times).saturating_sub(now_ms);
        let is_correction = behind_ms > CLOCK_SKEW_MS
            && (self.jump_ms / 2..=self.jump_ms + CLOCK_SKEW_MS).contains(&behind_ms);
        if is_correction { self.before_ms } else { self.before_ms.max(logged_ms(times)) }
    }

    /// The record once a leader reports `now_ms`, after its monotonic clock has run for `ran_ms`.
    pub(crate) fn after_report(self, times: Times, now_ms: u64, ran_ms: u64) -> Self {
        let jump_ms = now_ms.saturating_sub(times.settled_ms.saturating_add(ran_ms));
        if now_ms.saturating_add(CLOCK_SKEW_MS) < times.settled_ms {
            Self { before_ms: self.at_least_ms(times, now_ms), ..self }
        } else if jump_ms >= MIN_JUMP_MS && jump_ms.abs_diff(self.jump_ms) > CLOCK_SKEW_MS {
            Self { jump_ms, ..self }
        } else {
            self
        }
    }

    /// The record once an operator has confirmed that `now_ms` is right, and the log's time was ahead.
    pub(crate) fn accepting(times: Times, now_ms: u64) -> Self {
        Self { before_ms: 0, jump_ms: logged_ms(times).saturating_sub(now_ms) }
    }
}

/// The newest timestamp, without a jump that is not settled yet.
fn logged_ms(times: Times) -> u64 {
    times.now_ms.min(times.settled_ms.saturating_add(2 * CLOCK_SKEW_MS))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000_000;
    const DAY: u64 = 86_400_000;

    fn at(ms: u64) -> Times {
        Times { now_ms: ms, settled_ms: ms }
    }

    #[test]
    fn the_time_stays_when_the_clocks_go_back_until_an_operator_accepts_that() {
        let (new, past) = (ReachedTime::default(), NOW - 90 * DAY);
        assert_eq!(new.at_least_ms(at(NOW), past), NOW);
        let behind = new.after_report(at(NOW), past, 0);
        assert_eq!(behind.at_least_ms(at(past), past), NOW);
        assert_eq!(behind.after_report(at(past), past + DAY, DAY), behind);
        for times in [at(NOW), at(past)] {
            assert!(ReachedTime::accepting(times, past).at_least_ms(times, past) <= past);
        }
    }

    #[test]
    fn a_corrected_jump_leaves_no_trace() {
        let unsettled = Times { now_ms: NOW + 400 * DAY, settled_ms: NOW };
        assert!(ReachedTime::default().at_least_ms(unsettled, NOW) <= NOW + 2 * CLOCK_SKEW_MS);
        let ahead = ReachedTime::default().after_report(at(NOW), NOW + 400 * DAY, 0);
        let (times, corrected) = (at(NOW + 401 * DAY), NOW + DAY);
        assert_eq!(ahead.after_report(times, corrected, 0).at_least_ms(times, corrected), 0);
        assert_eq!(ahead.at_least_ms(times, NOW + 400 * DAY), times.now_ms, "another step back");
    }

    #[test]
    fn the_record_keeps_its_bytes() {
        assert_eq!(codec::encode(&ReachedTime { before_ms: 7, jump_ms: 9 }), [1, 7, 9]);
    }
}
