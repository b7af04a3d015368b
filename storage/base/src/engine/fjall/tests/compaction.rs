//! Tests compaction against an in-memory map: contents, disk space, write volume, and the migration from blob files.

use std::collections::BTreeSet;

use super::super::layout::STEP_TABLES;
use super::super::testing::{BlobEngine, visit_contents};
use super::rng::{Rng, seed_from_env};
use super::*;

/// The size of a full table in [`open`].
const TABLE_BYTES: u64 = TableSize::SMALL.min;
/// Each value starts with this and its number.
const MARK: &[u8] = b"value #";

/// The expected contents: for each key, its value's number and length.
#[derive(Default, Clone)]
struct Model {
    values: BTreeMap<u64, (u64, u64)>,
    written: u64,
}

/// A value that does not compress.
fn value((number, len): (u64, u64)) -> Vec<u8> {
    let noise =
        (0..len / 8).map(|n| xxhash_rust::xxh3::xxh3_64_with_seed(&n.to_le_bytes(), number));
    MARK.iter()
        .copied()
        .chain([number].into_iter().chain(noise).flat_map(u64::to_le_bytes))
        .collect()
}

impl Model {
    /// Writes a checkpoint of keys with the lengths of their values; `None` deletes. Like a store's, it spans all keys.
    fn write(
        &mut self,
        engine: &dyn Engine,
        changes: impl IntoIterator<Item = (u64, Option<u64>)>,
    ) {
        let changes: BTreeMap<_, _> =
            changes.into_iter().chain([(0, Some(8)), (1 << 60, Some(8))]).collect();
        let mut feed = |sink: &mut crate::engine::Sink<'_>| {
            for (key, len) in &changes {
                self.written += 1;
                self.values.remove(key);
                self.values.extend(len.map(|len| (*key, (self.written, len))));
                match self.values.get(key) {
                    Some(new) => sink(ChangeRef::Put(&key.to_be_bytes(), &value(*new)))?,
                    None => sink(ChangeRef::Delete(&key.to_be_bytes()))?,
                }
            }
            Ok(())
        };
        engine.write_sorted(&mut feed).unwrap();
    }

    fn write_random(&mut self, engine: &dyn Engine, rng: &mut Rng) {
        let (start, width) =
            (rng.below(20_000), rng.weighted(&[(3, 20_000), (2, 2_000), (1, 100)]));
        let count = rng.weighted(&[(4, 5), (3, 100), (1, 1_500)]);
        if rng.below(12) == 0 {
            return self.write(engine, (start..start + 2 * count).map(|key| (key, None)));
        }
        let change = |_| {
            (
                (start + rng.below(width)) % 20_000,
                rng.weighted(&[(2, None), (5, Some(40)), (5, Some(1_200))]),
            )
        };
        self.write(engine, (0..count).map(change));
    }

    /// Scans and point reads find the newest value by different means.
    fn check(&self, engine: &dyn Engine) {
        let expected = self.values.iter().map(|(key, it)| (key.to_be_bytes().to_vec(), value(*it)));
        assert!(engine.scan(&[0], &[0xff], usize::MAX).unwrap().into_iter().eq(expected));
        for key in (0..20_000_u64).step_by(3) {
            assert!(
                engine.get(&key.to_be_bytes()).unwrap()
                    == self.values.get(&key).copied().map(value),
                "{key}"
            );
        }
    }

    fn numbers(&self) -> BTreeSet<u64> {
        self.values.values().map(|(number, _)| *number).collect()
    }
}

/// The numbers of the values in any file.
fn numbers_on_disk(folder: &Path) -> BTreeSet<u64> {
    let mut found = BTreeSet::new();
    visit_contents(&folder.join("keyspaces"), &mut |_, content| {
        let start_of = |number| value((number, 8));
        for part in content
            .windows(MARK.len() + 16)
            .filter(|part| part[0] == MARK[0] && part.starts_with(MARK))
        {
            let number = u64::from_le_bytes(*part[MARK.len()..].first_chunk().unwrap());
            found.extend((part == start_of(number)).then_some(number));
        }
    });
    found
}

/// The tables and blob files, with their sizes.
fn files(engine: &FjallEngine) -> BTreeMap<PathBuf, u64> {
    let folders =
        ["tables", "blobs"].map(|name| fs::read_dir(engine.current().lsm.path().join(name)));
    let files = folders.into_iter().flatten().flatten().map(Result::unwrap);
    files.map(|file| (file.path(), file.metadata().unwrap().len())).collect()
}

fn on_disk(engine: &FjallEngine) -> u64 {
    files(engine).values().sum()
}

/// Repeats a step while it returns true. Returns the peak disk usage, including a step's input and output, and the
/// total bytes written.
fn measure(engine: &FjallEngine, mut step: impl FnMut() -> bool) -> (u64, u64) {
    let (mut peak, mut written) = (0, 0);
    loop {
        let (before, continues) = (files(engine), step());
        let new: u64 = files(engine)
            .iter()
            .filter(|(path, _)| !before.contains_key(*path))
            .map(|(_, len)| len)
            .sum();
        (peak, written) = (peak.max(before.values().sum::<u64>() + new), written + new);
        if !continues {
            return (peak, written);
        }
    }
}

fn settle(engine: &FjallEngine) -> (u64, u64) {
    measure(engine, || engine.compactor.routine_step().unwrap())
}

/// Takes a step of a pass; false at its end.
fn pass_step(engine: &FjallEngine, from: &mut Vec<u8>, goal: Goal) -> bool {
    match engine.compact(from, goal).unwrap() {
        Compacted::UpTo(next) => *from = next,
        Compacted::Done => return false,
        other => panic!("{other:?}"),
    }
    true
}

/// 12 MB, in checkpoints that each have keys from everywhere.
fn fill(engine: &dyn Engine, checkpoints: u64) -> Model {
    let mut model = Model::default();
    for first in 0..checkpoints {
        model.write(
            engine,
            (first..12_000).step_by(checkpoints as usize).map(|key| (key, Some(1_000))),
        );
        engine.tidy().unwrap();
    }
    model
}

#[test]
fn random_writes_survive_compaction_migration_and_rollback_and_an_erasure_leaves_nothing_older() {
    let first = seed_from_env(1);
    for seed in [first, first ^ 1] {
        let (folder, mut rng, mut model) =
            (tempfile::tempdir().unwrap(), Rng::new(seed), Model::default());
        for round in 0..5 {
            // Even seeds start with blob files, and odd ones without.
            if round % 2 == seed % 2 {
                let released = BlobEngine::open(folder.path()).unwrap();
                for _ in 0..20 {
                    model.write_random(&released, &mut rng);
                    released.tidy().unwrap();
                }
                model.check(&released);
            }
            let engine = open(&folder);
            for _ in 0..rng.weighted(&[(1, 3), (2, 40)]) {
                model.write_random(&engine, &mut rng);
                (0..rng.below(4)).for_each(|_| _ = engine.compactor.routine_step().unwrap());
            }
            model.check(&engine);
        }
        let (mut engine, mut from, before) = (open(&folder), Vec::new(), model.clone());
        let kept = before.numbers();
        let stale = || {
            numbers_on_disk(folder.path())
                .range(..=before.written)
                .filter(|it| !kept.contains(it))
                .count()
        };
        assert!(stale() > 0);
        while pass_step(&engine, &mut from, Goal::Erasure) {
            model.write_random(&engine, &mut rng);
            engine.compactor.routine_step().unwrap();
            drop(engine);
            engine = open(&folder);
        }
        assert_eq!((stale(), engine.current().blob_files), (0, 0), "seed {seed}");
        assert!(numbers_on_disk(folder.path()).is_superset(&model.numbers()));
        settle(&engine);
        model.check(&engine);
        assert!(engine.current().depth < 12, "seed {seed}");
    }
}

/// Runs an erasure in which only the old values of keys that `is_secret` accepts are lost. Returns the bytes that each
/// step wrote.
fn erase(engine: &FjallEngine, is_secret: fn(u64) -> bool) -> Vec<u64> {
    let is_lost = |key: &[u8], _: Option<(&[u8], &[u8])>| {
        is_secret(u64::from_be_bytes(key.try_into().unwrap()))
    };
    let (mut written, mut next) = (Vec::new(), Compacted::UpTo(Vec::new()));
    while let Compacted::UpTo(from) = next.clone() {
        let step = || {
            next = engine.erase(&from, &is_lost).unwrap();
            false
        };
        written.push(measure(engine, step).1);
    }
    assert_eq!(next, Compacted::Done);
    written
}

#[test]
fn an_erasure_rewrites_only_the_tables_from_the_oldest_with_lost_content_on() {
    let folder = tempfile::tempdir().unwrap();
    let engine = open(&folder);
    let mut model = fill(&engine, 1);
    // Every range gets a changed key, a deleted one, and a new one that is deleted again.
    let each = |offset: u64, len| (0..60).map(move |n| (200 * n + offset, len));
    model.write(&engine, each(3, None));
    assert!(erase(&engine, |key| key % 200 == 3).iter().sum::<u64>() > 10_000_000);
    model.write(&engine, each(1, Some(8)).chain(each(2, None)).chain(each(3, Some(8))));
    erase(&engine, |_| false);
    let secrets = BTreeSet::from_iter(each(3, None).map(|(key, _)| model.values[&key].0));
    model.write(&engine, each(3, None));
    assert!(numbers_on_disk(folder.path()).is_superset(&secrets));

    let written: u64 = erase(&engine, |key| key % 200 == 3).iter().sum();
    assert!(written < TABLE_BYTES, "{written} bytes");
    let left = numbers_on_disk(folder.path());
    assert!(left.is_disjoint(&secrets) && left.is_superset(&model.numbers()));
    let tables = engine.current().tables.clone();
    let mut items = lsm::merged(&tables).unwrap().map(Result::unwrap);
    assert!(items.all(|it| **it.key() != 203_u64.to_be_bytes()), "a key can be content too");
    assert_eq!(erase(&engine, |key| key % 200 == 3).iter().sum::<u64>(), 0);
    model.check(&engine);
}

#[test]
fn a_small_change_causes_no_large_merge() {
    let folder = tempfile::tempdir().unwrap();
    let engine = open(&folder);
    let mut model = Model::default();
    for _ in 0..3 {
        model.write(&engine, (1..60).map(|key| (key, Some(1_000))));
    }
    let large: Vec<_> = engine.current().tables.iter().map(lsm::Table::id).collect();
    model.write(&engine, [(7, Some(8))]);
    settle(&engine);
    let tables = engine.current().tables.clone();
    assert!(large.iter().all(|id| tables.iter().any(|table| table.id() == *id)));
    model.write(&engine, (1..60).map(|key| (key, Some(1_000))));
    settle(&engine);
    assert_eq!(engine.current().tables.len(), 1, "a fourth large table does");
    model.check(&engine);
}

#[test]
fn no_step_grows_with_the_store_once_tables_have_their_maximum_size() {
    let size = TableSize { min: 16 << 10, max: 32 << 10 };
    let folder = tempfile::tempdir().unwrap();
    let engine = FjallEngine::open_idle(folder.path(), ENGINE_CACHE_BYTES, size).unwrap();
    let mut model = fill(&engine, 1);
    assert!(engine.current().tables.len() > 160, "more than a store of this size has otherwise");
    model.write(&engine, (1..12_000).step_by(600).map(|key| (key, None)));
    let written = erase(&engine, |_| true);
    // The first step also splits the checkpoint.
    assert!(written[1..].iter().all(|bytes| *bytes <= STEP_TABLES * size.max), "{written:?}");
    assert!(written.iter().sum::<u64>() < on_disk(&engine) / 5);
    model.check(&engine);
}

#[test]
fn deleting_a_fifth_needs_a_fixed_reserve_also_beside_a_long_reader() {
    let folder = tempfile::tempdir().unwrap();
    let engine = open(&folder);
    let mut model = fill(&engine, 10);
    settle(&engine);
    model.write(&engine, (1..12_000).step_by(5).map(|key| (key, None)));
    let (before, reader) = (on_disk(&engine), engine.snapshot());
    let limit = before + (STEP_TABLES + 1) * TABLE_BYTES;
    engine.reclaim().unwrap();
    assert!(on_disk(&engine) <= limit);
    assert_eq!(engine.compact(&[], Goal::Erasure).unwrap(), Compacted::HeldByReader);
    drop(reader);
    engine.tidy().unwrap();
    let mut from = Vec::new();
    let (peak, _) = measure(&engine, || pass_step(&engine, &mut from, Goal::Routine));
    assert!(peak <= limit, "{peak} bytes, from {before}");
    assert!(on_disk(&engine) < before * 82 / 100);
    model.check(&engine);
}

#[test]
fn small_checkpoints_neither_rewrite_the_store_nor_leave_files() {
    let folder = tempfile::tempdir().unwrap();
    let (engine, mut rng) = (open(&folder), Rng::new(1));
    let mut model = fill(&engine, 1);
    let (count, mut written) = (files(&engine).len(), 0);
    for _ in 0..200 {
        model.write(&engine, (0..5).map(|_| (rng.below(12_000), Some(100))));
        written += settle(&engine).1;
        assert!(files(&engine).len() <= count + 6);
    }
    assert!(written < 8 * 200 * 5 * 120, "{written} bytes");
    model.check(&engine);
}

#[test]
fn blob_files_are_migrated_within_the_reserve_and_a_snapshot_keeps_reading_them() {
    let folder = tempfile::tempdir().unwrap();
    let model = fill(&BlobEngine::open(folder.path()).unwrap(), 120);
    let engine = open(&folder);
    let (before, reader) = (on_disk(&engine), engine.snapshot().unwrap());
    while engine.current().blob_files == 120 {
        engine.compactor.routine_step().unwrap();
    }
    let mut count = 0;
    reader
        .visit(&[0], &[0xff], Direction::Ascending, &mut |_, _| {
            count += 1;
            std::ops::ControlFlow::Continue(())
        })
        .unwrap();
    assert_eq!(count, model.values.len());
    drop(reader);
    engine.tidy().unwrap();
    let (peak, _) = settle(&engine);
    assert!(peak <= before + (2 * STEP_TABLES + 1) * TABLE_BYTES, "{peak} bytes, from {before}");
    assert_eq!(files(&engine).len(), engine.current().tables.len());
    assert!(on_disk(&engine) < before);
    model.check(&engine);
}

#[test]
fn a_failed_checkpoint_removes_its_files() {
    let folder = tempfile::tempdir().unwrap();
    let engine = open(&folder);
    let failed = engine.write_sorted(&mut |sink| {
        (0..1_000_u64)
            .try_for_each(|key| sink(ChangeRef::Put(&key.to_be_bytes(), &value((key, 1_000)))))?;
        Err(Fault::io("write", io::ErrorKind::StorageFull.into()))
    });
    assert!(failed.is_err() && files(&engine).is_empty());
}
