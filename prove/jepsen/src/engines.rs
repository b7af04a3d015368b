//! Power-loss tests of the storage engines alone. Every key reported durable must survive, in that version or a later
//! one.
//!
//! The writer changes keys in checkpoints, like the cold tier, and reports when each is durable. The reader's findings
//! are compared with those reports.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::ops::Range;
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, bail};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::engine::fjall::testing::BlobEngine;
use roost_storage::engine::{self, ChangeRef, Engine, EngineKind};

use crate::crash_cycles::{Part, Subject};
use crate::engine_trace::END;

/// Keys that are written again and again, as cursors are; the others are new ones, as messages are.
const OVERWRITTEN_KEYS: u64 = 3_000;
/// The number of consecutive checkpoints before the writer pauses.
const CHECKPOINTS_PER_BURST: u64 = 12;
/// The pause between bursts, in which only compactions run, so that nothing else syncs their files.
const BURST_PAUSE: Duration = Duration::from_millis(300);
/// Findings that are shown for each disk.
const MAX_SHOWN: usize = 5;

/// The state that the engine reported as durable.
#[derive(Default)]
pub(crate) struct Reported {
    /// The checkpoint that last wrote each existing key.
    durable: BTreeMap<u64, u64>,
    /// The newest durable checkpoint; they begin at 1.
    number: u64,
    /// Whether the next one was begun.
    next_started: bool,
}

impl Reported {
    /// Durability violations among the keys that a reader found.
    fn violations(&self, seed: u64, found: &BTreeMap<u64, u64>) -> Vec<String> {
        let in_progress = match self.next_started {
            true => checkpoint(seed, self.number + 1),
            false => BTreeMap::new(),
        };
        let in_progress_version =
            |key: u64| in_progress.get(&key).map(|length| length.map(|_| self.number + 1));
        let keys =
            self.durable.keys().chain(found.keys().filter(|key| !self.durable.contains_key(key)));
        let mut violations = Vec::new();
        for &key in keys {
            let (actual, expected) = (found.get(&key).copied(), self.durable.get(&key).copied());
            if actual != expected && in_progress_version(key) != Some(actual) {
                violations
                    .push(format!("key {key} is of {actual:?} and was durable of {expected:?}"));
            }
        }
        violations
    }
}

impl Subject for Reported {
    const WRITER: &'static str = "engine-writer";
    const READER: &'static str = "engine-reader";

    fn next(&self) -> u64 {
        self.number + 1
    }

    fn parse_output(&mut self, seed: u64, output: &str) -> anyhow::Result<()> {
        for line in output.lines() {
            match line.split_once(' ').context("a writer says two words")? {
                ("begins", _) => self.next_started = true,
                ("durable", number) => {
                    self.number = number.parse()?;
                    self.next_started = false;
                    for (key, length) in checkpoint(seed, self.number) {
                        match length {
                            Some(_) => self.durable.insert(key, self.number),
                            None => self.durable.remove(&key),
                        };
                    }
                }
                _ => bail!("a writer said {line:?}"),
            }
        }
        Ok(())
    }

    fn check_recovery(&mut self, seed: u64, read: &str) -> anyhow::Result<Option<String>> {
        let pair = |line: &str| {
            let (key, number) = line.split_once(' ').context("a reader says two numbers")?;
            anyhow::Ok((key.parse()?, number.parse()?))
        };
        let found = read.lines().map(pair).collect::<anyhow::Result<_>>()?;
        let violations = self.violations(seed, &found);
        let examples = violations[..violations.len().min(MAX_SHOWN)].join("; ");
        Ok((!violations.is_empty()).then(|| format!("{} keys, {examples}", violations.len())))
    }
}

/// A checkpoint's changes: a value length, or `None` for a deletion.
fn checkpoint(seed: u64, number: u64) -> BTreeMap<u64, Option<usize>> {
    let mut rng = StdRng::seed_from_u64(seed.wrapping_mul(1_000_003).wrapping_add(number));
    let mut changes = BTreeMap::new();
    for _ in 0..rng.random_range(50..600) {
        let length = match rng.random_range(0..100) {
            0 => rng.random_range(4_000..40_000),
            1..10 => rng.random_range(400..4_000),
            _ => rng.random_range(8..200),
        };
        changes
            .insert(rng.random_range(0..OVERWRITTEN_KEYS), rng.random_bool(0.95).then_some(length));
    }
    let new = OVERWRITTEN_KEYS + number * 1_000;
    changes.extend((new..new + rng.random_range(1..300)).map(|key| (key, Some(150))));
    changes
}

/// A value that encodes its checkpoint number.
fn value(number: u64, length: usize) -> Vec<u8> {
    // Noise, so that the tables grow and split.
    let mut value = vec![0; length.max(8)];
    StdRng::seed_from_u64(number << 16 | length as u64).fill(&mut value[8..]);
    value[..8].copy_from_slice(&number.to_be_bytes());
    value
}

/// Writes checkpoints until it is killed or the engine fails, and says which are durable.
pub(crate) fn write(part: &Part) -> anyhow::Result<()> {
    let mut next = part.from;
    if part.engine == EngineKind::Fjall && part.seed.is_multiple_of(2) {
        // Write as an earlier release first, so that the power also fails during the migration.
        next += CHECKPOINTS_PER_BURST / 2;
        write_checkpoints(part, &BlobEngine::open(&part.folder)?, part.from..next)?;
    }
    write_checkpoints(part, &*open(part)?, next..u64::MAX)
}

fn write_checkpoints(part: &Part, engine: &dyn Engine, numbers: Range<u64>) -> anyhow::Result<()> {
    let mut stdout = std::io::stdout().lock();
    for number in numbers {
        writeln!(stdout, "begins {number}")?;
        engine.write_sorted(&mut |sink| {
            for (key, length) in checkpoint(part.seed, number) {
                let key = key.to_be_bytes();
                match length {
                    Some(length) => sink(ChangeRef::Put(&key, &value(number, length)))?,
                    None => sink(ChangeRef::Delete(&key))?,
                }
            }
            Ok(())
        })?;
        engine.flush()?;
        writeln!(stdout, "durable {number}")?;
        if number.is_multiple_of(CHECKPOINTS_PER_BURST) {
            sleep(BURST_PAUSE);
        }
    }
    Ok(())
}

/// Prints each key with its value's checkpoint number.
pub(crate) fn read(part: &Part) -> anyhow::Result<()> {
    let engine = open(part)?;
    let mut stdout = std::io::stdout().lock();
    for (key, value) in engine.scan(&[], &END, usize::MAX)? {
        let key = u64::from_be_bytes(key.as_slice().try_into().context("a key of another length")?);
        let number = value.get(..8).context("a value that is too short")?;
        let number = u64::from_be_bytes(number.try_into()?);
        if self::value(number, value.len()) != value {
            bail!("the value of key {key} is of several checkpoints");
        }
        writeln!(stdout, "{key} {number}")?;
    }
    Ok(())
}

fn open(part: &Part) -> anyhow::Result<Arc<dyn Engine>> {
    Ok(match part.engine {
        EngineKind::Fjall => Arc::new(FjallEngine::with_small_tables(&part.folder)?),
        EngineKind::Sled => engine::open(part.engine, &part.folder)?,
    })
}
