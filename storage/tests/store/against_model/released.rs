//! Generated logs of every state machine version, with the digests that a release computed for them.
//!
//! Nodes replay different parts of one log after an upgrade, so they diverge if any entry changes its meaning.

use std::path::{Path, PathBuf};

use roost_storage::codec;
use roost_storage::retention::RELEASE_STEP;
use roost_storage::store::{NEWEST_VERSION, Payload, Thresholds};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::plan::Plan;
use super::rig::{Medium, Setup};
use crate::support::Node;

/// The files in `tests/golden/logs`, and the newest version of each release.
const RELEASES: [(&str, u32); 2] = [("41973fce", 21), ("0.2.0", 22)];
/// Entries between two checkpoints of a replay.
const CHECKPOINT_ENTRIES: usize = 40;

#[derive(Serialize, Deserialize)]
struct Log {
    /// The version that it begins with.
    version: u32,
    has_small_thresholds: bool,
    /// Each encoded batch, and the low half of the digest after it.
    entries: Vec<(ByteBuf, u64)>,
}

impl Log {
    fn thresholds(&self) -> Thresholds {
        if self.has_small_thresholds { Thresholds::SMALL } else { Thresholds::SHIPPED }
    }

    fn pack(&self) -> ByteBuf {
        lz4_flex::block::compress_prepend_size(&codec::encode(self)).into()
    }

    fn unpack(bytes: &[u8]) -> Self {
        let bytes = lz4_flex::block::decompress_size_prepended(bytes).unwrap();
        codec::decode("a recorded log", &bytes, usize::MAX).unwrap()
    }

    /// Returns the digest after each entry.
    fn replay(&self, checkpoint_entries: usize) -> Vec<u64> {
        let node = Node::with_thresholds(self.thresholds());
        let mut position = node.next();
        let apply = |(index, (batch, _)): (usize, &(ByteBuf, u64))| {
            position.index = index as u64;
            node.store.apply(position, Payload::Batch(batch)).unwrap();
            if (index + 1) % checkpoint_entries == 0 {
                node.store.checkpoint().unwrap();
            }
            node.store.digest().1.0 as u64
        };
        self.entries.iter().enumerate().map(apply).collect()
    }

    /// Writes and runs every job under one version, and again after an upgrade.
    fn generate(version: u32, has_small_thresholds: bool) -> Self {
        let mut log = Self { version, has_small_thresholds, entries: Vec::new() };
        let setup = Setup {
            media: &[Medium::Memory],
            dirty_bytes: 64 << 20,
            release_step: RELEASE_STEP,
            reads_lists_often: false,
            thresholds: log.thresholds(),
        };
        let (seed, mut steps) = (2 * version + u32::from(has_small_thresholds), Vec::new());
        let mut plan = Plan::under(version, seed.into(), &setup, &mut steps);
        plan.writes(if has_small_thresholds { 150 } else { 50 });
        plan.every_job();
        plan.upgrade();
        plan.writes(15);
        plan.every_job();
        let batches = plan.log().iter().map(|entry| entry.batch.as_ref().unwrap());
        log.entries = batches.map(|it| (codec::encode_batch(it).unwrap().into(), 0)).collect();
        for (index, digest) in log.replay(usize::MAX).into_iter().enumerate() {
            log.entries[index].1 = digest;
        }
        log
    }
}

fn path(release: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/golden/logs/{release}.bin"))
}

#[test]
fn the_logs_of_every_released_version_replay_to_the_released_digests() {
    for (release, newest) in RELEASES {
        let bytes = std::fs::read(path(release)).unwrap();
        let packed: Vec<ByteBuf> = codec::decode("recorded logs", &bytes, usize::MAX).unwrap();
        let logs = Vec::from_iter(packed.iter().map(|bytes| Log::unpack(bytes)));
        assert!((1..=newest).all(|version| logs.iter().any(|log| log.version == version)));
        for log in logs {
            let found = log.replay(CHECKPOINT_ENTRIES);
            for (index, (batch, released)) in log.entries.iter().enumerate() {
                assert!(
                    found[index] == *released,
                    "{release}, from version {}: entry {index} has changed its meaning: {}",
                    log.version,
                    super::compare::abbreviate(&codec::decode_batch(batch).unwrap())
                );
            }
        }
    }
}

#[test]
#[ignore = "records this build's logs, as the release that ROOST_RECORD_RELEASE names"]
fn record_the_logs_of_a_release() {
    let runs = (1..=NEWEST_VERSION).flat_map(|version| [(version, true), (version, false)]);
    let logs =
        Vec::from_iter(runs.map(|(version, is_small)| Log::generate(version, is_small).pack()));
    let path = path(&std::env::var("ROOST_RECORD_RELEASE").unwrap());
    std::fs::write(path, codec::encode(&logs)).unwrap();
}
