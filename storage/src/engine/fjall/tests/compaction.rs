//! Tests compaction against an in-memory map: contents, disk space, write volume, and the migration from blob files.

use std::collections::BTreeSet;

use roost_generator::Rng;

use super::super::layout::STEP_TABLES;
use super::super::testing::{BlobEngine, visit_contents};
use super::*;

/// The size of a full table in [`open`].
const TABLE_BYTES: u64 = MIN_TABLE_BYTES / 16;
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
        ["tables", "blobs"].map(|name| fs::read_dir(engine.current().keyspace.path().join(name)));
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
    let first = roost_generator::seed_from_env(1);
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
