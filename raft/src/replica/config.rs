//! openraft's configuration.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

use crate::timing::Timing;
use crate::wire::MAX_APPEND_ENTRIES;

/// A leader that has lost its quorum alternates between silence and heartbeats, each for this many maximum election
/// timeouts. Otherwise the followers that still hear it would never vote for another node, even if a majority is
/// connected without it. Their lease ends within one timeout, and an election begins within another; the rest allows for
/// a failed election.
const QUORUM_LOSS_TIMEOUTS: u32 = 4;
/// Entries in one append message at most; its bytes are bounded by the log reader.
const APPEND_ENTRIES: u64 = 256;

const _: () = assert!(APPEND_ENTRIES <= MAX_APPEND_ENTRIES);

/// The configuration with these timers, or why openraft refuses it.
pub(super) fn for_timing(timing: Timing) -> Result<Config, String> {
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let config = Config {
        cluster_name: "roost".to_owned(),
        heartbeat_interval: ms(timing.heartbeat()),
        election_timeout_min: ms(timing.election().start),
        election_timeout_max: ms(timing.election().end),
        max_payload_entries: APPEND_ENTRIES,
        // Checkpoints serve as snapshots, and have their own schedule.
        snapshot_policy: SnapshotPolicy::Never,
        // They also drive purging, which considers more than the entry count.
        max_in_snapshot_log_to_keep: u64::MAX,
        enable_pre_vote: Some(true),
        quorum_loss_probe_interval: Some(ms(timing.election().end * QUORUM_LOSS_TIMEOUTS)),
        // A restarted leader must win a new election: only then is its commit index known again.
        enable_leader_restore: Some(false),
        ..Config::default()
    };
    config.validate().map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn openraft_accepts_every_latency_that_can_be_set() {
        for ms in 1..=2_000 {
            for_timing(Timing::new(Duration::from_millis(ms)).unwrap()).unwrap();
        }
    }
}
