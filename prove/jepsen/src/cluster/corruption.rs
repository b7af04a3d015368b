//! Corrupts a node's store or log on disk. The node must detect it, and recover on its own from a peer's state or under
//! a new node ID.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use roost_storage::parts;

use super::{Cluster, TIMEOUT};

/// A byte in the first frame of a segment of the log. Damage to the newest frame can't be distinguished from a torn
/// write.
const IN_FIRST_FRAME: u64 = 4096 + 8;

/// A kind of file damage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Damage {
    /// A bit is flipped in an engine file.
    Bit,
    /// A file is gone.
    File,
    /// All of the store's files are deleted.
    All,
    /// A bit is flipped in the log.
    LogBit,
    /// The log is gone.
    Log,
}

impl Damage {
    pub(crate) const ALL: [Self; 5] = [Self::Bit, Self::File, Self::All, Self::LogBit, Self::Log];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Bit => "a flipped bit",
            Self::File => "a file gone",
            Self::All => "a store gone",
            Self::LogBit => "a flipped bit in the log",
            Self::Log => "a log gone",
        }
    }

    /// Applies the damage, and returns its target.
    fn inject(self, shard: &Path, rng: &mut StdRng) -> anyhow::Result<PathBuf> {
        let (engine, log) = (shard.join("engine"), shard.join("log"));
        let is_segment = |file: &PathBuf| file.extension().is_some_and(|end| end == "log");
        let victim = match self {
            Self::Bit | Self::File => files(&engine)?.choose(rng).cloned(),
            Self::All => Some(engine),
            Self::LogBit => files(&log)?.into_iter().find(is_segment),
            Self::Log => Some(log),
        };
        let victim = victim.context("a node has files")?;
        match self {
            Self::Bit => {
                flip(&victim, rng.random_range(0..fs::metadata(&victim)?.len().max(1)), rng)?;
            }
            Self::LogBit => flip(&victim, IN_FIRST_FRAME, rng)?,
            Self::File => fs::remove_file(&victim)?,
            Self::All | Self::Log => fs::remove_dir_all(&victim)?,
        }
        Ok(victim)
    }
}

/// Flips a bit of a file's byte, if it has that byte.
fn flip(file: &Path, offset: u64, rng: &mut StdRng) -> anyhow::Result<()> {
    let file = File::options().read(true).write(true).open(file)?;
    let mut byte = [0];
    if file.read_at(&mut byte, offset)? == 1 {
        file.write_all_at(&[byte[0] ^ 1 << rng.random_range(0..8)], offset)?;
    }
    Ok(())
}

/// A folder's files in order, except the engine's unused journal and its lock file.
fn files(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let (mut files, mut folders) = (Vec::new(), vec![folder.to_owned()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            if path.is_dir() {
                folders.push(path);
            } else if !path.to_string_lossy().ends_with(".jnl") && !path.ends_with("lock") {
                files.push(path);
            }
        }
    }
    files.sort();
    Ok(files)
}

impl Cluster {
    /// Corrupts a stopped node's files, and waits for its recovery. The node may be killed while it recovers.
    pub(crate) async fn damage(
        self: Arc<Self>,
        node: u64,
        damage: Damage,
        mut rng: StdRng,
    ) -> anyhow::Result<()> {
        let _guard = self.replacing.lock().await;
        // It exits if no peer responds for a while, which other faults may cause.
        self.may_exit(node, true);
        self.hold_down(node).await?;
        let victim = damage.inject(&self.data(node).join("shards/0"), &mut rng)?;
        // And a bit of an uploaded file, if it has one.
        if let Some(part) =
            files(&self.data(node).join(parts::FOLDER)).unwrap_or_default().choose(&mut rng)
        {
            flip(part, 0, &mut rng)?;
        }
        // A node stops if a fault recurs after a repair. Clear its repair record, as an operator would for a new fault.
        fs::remove_file(self.data(node).join("repairs.toml")).ok();
        self.release(node)?;
        self.maybe_kill(node, &mut rng).await?;
        let is_intact = self.start_until(node, 2 * TIMEOUT, || self.is_intact(node));
        is_intact.await.with_context(|| {
            let (victim, output) = (victim.display(), self.log_tail(node));
            format!("node {node} does not mend {victim}, and says {output:?}")
        })
    }

    /// Whether a node has its role and an intact store. A full scan finds damage that startup does not.
    async fn is_intact(&self, node: u64) -> bool {
        let Some(status) = self.status(node).await else { return false };
        let own = &status["nodes"][status["node"].to_string()];
        if own["voter"] != true && own["replica"] != true {
            return false;
        }
        let found = self.get(node, "/v1/check").await;
        found.is_ok_and(|found| found["done"] == true && found["wrong"].is_null())
    }
}
