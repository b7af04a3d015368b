//! Tests of the guards against data loss in fjall, and of its behaviour without compaction.

mod assumptions;
mod compaction;
// Depending on the generator would rebuild these tests with every chat feature.
#[allow(dead_code, unreachable_pub)]
#[path = "../../../../../tests/generator/src/rng.rs"]
mod rng;

use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, SystemTime};
use std::{fs, io};

use super::*;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Writes a checkpoint with one unique key and one shared key, so that the tables overlap and need compaction.
fn checkpoint(engine: &FjallEngine, number: u32) -> Result<(), Fault> {
    let key = number.to_be_bytes();
    engine.write_sorted(&mut |sink| {
        sink(ChangeRef::Put(&key, b"value"))?;
        sink(ChangeRef::Put(b"shared", &key))
    })
}

#[test]
fn checkpoints_that_nobody_merges_are_still_there_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let count = 300;
    let engine =
        FjallEngine::open_idle(folder.path(), ENGINE_CACHE_BYTES, TableSize::SMALL).unwrap();
    (0..count).for_each(|number| checkpoint(&engine, number).unwrap());
    assert!(engine.current().depth <= MAX_DEPTH);
    drop(engine);
    let engine = FjallEngine::open(folder.path()).unwrap();
    assert_eq!(engine.scan(&[], &[0xff], usize::MAX).unwrap().len(), count as usize + 1);
}

#[test]
fn a_snapshot_shows_its_moment_whatever_is_written_and_cleared_since() {
    let folder = tempfile::tempdir().unwrap();
    let engine = FjallEngine::open(folder.path()).unwrap();
    checkpoint(&engine, 1).unwrap();
    let snapshot = engine.snapshot().unwrap();
    let seen = || {
        let mut pairs = Vec::new();
        let mut visitor = |key: &[u8], value: &[u8]| {
            pairs.push((key.to_vec(), value.to_vec()));
            std::ops::ControlFlow::Continue(())
        };
        snapshot.visit(&[0], &[0xff], Direction::Ascending, &mut visitor).unwrap();
        pairs
    };
    let before = seen();
    assert_eq!(before.len(), 2);
    (2..60).for_each(|number| checkpoint(&engine, number).unwrap());
    engine.write(vec![Change::Delete(b"shared".to_vec())]).unwrap();
    assert_eq!(seen(), before);
    engine.clear().unwrap();
    assert_eq!(seen(), before);
}

/// Writes checkpoints until one fails, and returns its error. Each wakes the compactor, so a merge soon runs.
fn first_checkpoint_error(engine: &FjallEngine) -> String {
    let fault = (1..1_000).find_map(|number| {
        sleep(POLL_INTERVAL);
        checkpoint(engine, number).err()
    });
    match fault {
        Some(Fault::Engine(why)) => why,
        other => panic!("{other:?} instead of an engine's fault"),
    }
}

#[test]
fn a_merge_that_failed_is_the_next_checkpoints_fault() {
    let folder = tempfile::tempdir().unwrap();
    let engine = FjallEngine::open(folder.path()).unwrap();
    checkpoint(&engine, 0).unwrap();
    let tables = engine.current().lsm.path().join("tables");
    for table in fs::read_dir(tables).unwrap() {
        fs::File::create(table.unwrap().path()).unwrap();
    }
    first_checkpoint_error(&engine);
}

/// Copies a directory as it would be if the process were killed now.
fn crash_copy(folder: &Path) -> tempfile::TempDir {
    /// Copies a folder. Returns its files with their lengths and times.
    fn copy(from: &Path, to: &Path) -> io::Result<Vec<(PathBuf, u64, SystemTime)>> {
        let mut copied = Vec::new();
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            let (from, to) = (entry.path(), to.join(entry.file_name()));
            let metadata = fs::metadata(&from)?;
            copied.push((from.clone(), metadata.len(), metadata.modified()?));
            if metadata.is_dir() {
                fs::create_dir_all(&to)?;
                copied.extend(copy(&from, &to)?);
            } else {
                fs::copy(&from, &to)?;
            }
        }
        copied.sort();
        Ok(copied)
    }
    // Compaction may change the directory concurrently. Two identical copies prove a consistent snapshot.
    loop {
        let (first, left) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let before = copy(folder, left.path());
        let after = copy(folder, first.path());
        if let (Ok(before), Ok(after)) = (before, after)
            && before == after
        {
            return left;
        }
        sleep(POLL_INTERVAL);
    }
}

/// The checkpoints that an engine has.
fn numbers(engine: &FjallEngine) -> Vec<u32> {
    let pairs = engine.scan(&[], b"shared", usize::MAX).unwrap();
    pairs.into_iter().map(|(key, _)| u32::from_be_bytes(key.try_into().unwrap())).collect()
}

fn open(folder: &tempfile::TempDir) -> FjallEngine {
    FjallEngine::open_idle(folder.path(), ENGINE_CACHE_BYTES, TableSize::SMALL).unwrap()
}

#[test]
fn what_comes_after_a_clearing_stays_however_often_it_was_interrupted() {
    let mut folder = tempfile::tempdir().unwrap();
    for round in 0..8 {
        let engine = open(&folder);
        (100..120).for_each(|number| checkpoint(&engine, number).unwrap());
        engine.clear().unwrap();
        folder = crash_copy(folder.path());
        let engine = open(&folder);
        // An open reader keeps the removed files.
        let _reader = engine.snapshot();
        engine.clear().unwrap();
        checkpoint(&engine, round).unwrap();
        folder = crash_copy(folder.path());
        for _ in 0..2 {
            assert_eq!(numbers(&open(&folder)), [round]);
        }
    }
}

#[test]
fn what_comes_after_a_clearing_stays_where_the_first_versions_clearing_was_interrupted() {
    let folder = tempfile::tempdir().unwrap();
    // They removed the keyspace before they made it again, and fjall then begins to count from the start.
    for clearings in [5, 0] {
        let db = Database::builder(folder.path()).open().unwrap();
        let cold = || db.keyspace("cold", options).unwrap();
        (0..clearings).for_each(|_| db.delete_keyspace(cold()).unwrap());
    }
    for round in 0..5 {
        let engine = open(&folder);
        engine.clear().unwrap();
        checkpoint(&engine, round).unwrap();
        drop(engine);
        assert_eq!(numbers(&open(&folder)), [round]);
    }
}

#[test]
fn a_keyspace_that_came_back_under_the_first_versions_name_hides_no_newer_one() {
    for clearings in 1..6 {
        let folder = tempfile::tempdir().unwrap();
        let clear = |db: &Database| {
            db.delete_keyspace(db.keyspace("cold", options).unwrap()).unwrap();
            db.keyspace("cold", options).unwrap()
        };
        let db = Database::builder(folder.path()).open().unwrap();
        (0..clearings).for_each(|_| drop(clear(&db)));
        drop(db);
        let db = Database::builder(folder.path()).open().unwrap();
        // A merge that is under way keeps the files of what is removed.
        let _removed = db.keyspace("cold", options).unwrap();
        let keyspace = clear(&db);
        let mut ingestion = keyspace.start_ingestion().unwrap();
        ingestion.write(7_u32.to_be_bytes(), "newer").unwrap();
        ingestion.finish().unwrap();
        let left = crash_copy(folder.path());
        for _ in 0..2 {
            assert_eq!(numbers(&open(&left)), [7], "after {clearings} clearings");
        }
    }
}

#[test]
fn of_several_keyspaces_the_one_with_the_highest_number_counts() {
    let folder = tempfile::tempdir().unwrap();
    let names = ["cold-9", "cold", "cold-10", "cold-2"];
    let db = Database::builder(folder.path()).open().unwrap();
    for (number, name) in (0_u32..).zip(names) {
        let keyspace = db.keyspace(name, options).unwrap();
        keyspace.insert(number.to_be_bytes(), name).unwrap();
    }
    drop(db);
    for _ in 0..2 {
        let engine = open(&folder);
        assert_eq!(numbers(&engine), [2]);
        assert_eq!(engine._db.list_keyspace_names().len(), 1);
    }
}

#[test]
fn a_database_whose_creation_was_interrupted_is_recreated() {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("keyspaces")).unwrap();
    for name in ["lock", "0.jnl", "version", "keyspaces/0/v0"] {
        let file = folder.path().join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, "").unwrap();
        checkpoint(&open(&crash_copy(folder.path())), 1).unwrap();
    }
}

#[test]
fn tables_are_kept_if_the_file_that_names_their_manifest_is_missing() {
    let folder = tempfile::tempdir().unwrap();
    let engine = open(&folder);
    checkpoint(&engine, 1).unwrap();
    let (current, aside) =
        (engine.current().lsm.path().join("current"), folder.path().join("aside"));
    drop(engine);
    fs::rename(&current, &aside).unwrap();
    assert!(FjallEngine::open(folder.path()).unwrap_err().is_damage());
    fs::rename(aside, current).unwrap();
    assert_eq!(numbers(&open(&folder)), [1]);
}
