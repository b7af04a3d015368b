//! openraft's configuration.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

use crate::timing::Timing;
use crate::wire::MAX_APPEND_ENTRIES;

/// A leader that no majority answers any more is silent for so many of the longest election timeouts, then sends
/// heartbeats for as long, and so on. Whoever still hears it would else never vote for another one,
/// though a majority may be connected without it. Their lease ends within the longest election
/// timeout, and an election begins within another; the rest is room for one that fails.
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
        // Checkpoints are the snapshots, and they say themselves when one is due.
        snapshot_policy: SnapshotPolicy::Never,
        // They purge the log too, with regard to more than entries.
        max_in_snapshot_log_to_keep: u64::MAX,
        enable_pre_vote: Some(true),
        quorum_loss_probe_interval: Some(ms(timing.election().end * QUORUM_LOSS_TIMEOUTS)),
        // A restarted leader stands for election like anybody else: what it had committed is
        // known again only then.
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
