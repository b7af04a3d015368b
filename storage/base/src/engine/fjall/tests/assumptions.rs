//! Tests what [`lsm`] assumes of lsm-tree and fjall. An update of either must pass them.

use super::super::lsm::Manifest;
use super::super::testing::BlobEngine;
use super::*;

/// Writes one table, without registering it.
fn table(lsm: &Lsm, items: &[(&str, Option<&str>)]) -> Table {
    let mut output = Output::new(lsm);
    for (key, value) in items {
        output.write(Item::new((*key).into(), value.map(str::as_bytes)), u64::MAX).unwrap();
    }
    output.end_table().unwrap();
    let table = output.open(lsm.next_seqno()).unwrap().remove(0);
    output.keep();
    table
}

/// Writes and registers a table for each value of the key `k`.
fn versions<const N: usize>(lsm: &Lsm, values: [Option<&str>; N]) -> [Table; N] {
    let tables = values.map(|value| table(lsm, &[("k", value)]));
    tables.iter().for_each(|table| lsm.register(std::slice::from_ref(table)).unwrap());
    tables
}

fn reopen(folder: &tempfile::TempDir) -> (Lsm, Database) {
    let (db, lsm) = open_keyspace(folder.path(), ENGINE_CACHE_BYTES, options).unwrap();
    (lsm, db)
}

fn newest(lsm: &Lsm) -> Option<Slice> {
    lsm.get(b"k", lsm.next_seqno() + 1).unwrap()
}

fn ids(tables: &[Table]) -> Vec<u64> {
    tables.iter().map(Table::id).collect()
}

fn path_of(lsm: &Lsm, table: &Table) -> PathBuf {
    lsm.path().join("tables").join(table.id().to_string())
}

#[test]
fn nothing_runs_in_the_background() {
    let folder = tempfile::tempdir().unwrap();
    let (lsm, db) = reopen(&folder);
    versions(&lsm, [Some("v"); 30]);
    sleep(20 * POLL_INTERVAL);
    assert_eq!((lsm.tables().len(), lsm.depth(), db.compactions_completed()), (30, 30, 0));
}

#[test]
fn the_counter_starts_above_every_table() {
    let folder = tempfile::tempdir().unwrap();
    for round in 0..3 {
        let engine = open(&folder);
        assert_eq!(numbers(&engine).len(), 5 * round as usize);
        (0..5).for_each(|number| checkpoint(&engine, 5 * round + number).unwrap());
        let shared = engine.scan(b"shared", &[0xff], 1).unwrap().remove(0).1;
        assert_eq!(shared, (5 * round + 4).to_be_bytes());
        drop(engine);
        if round == 1 {
            // As after a copy that skips empty files.
            fs::remove_file(folder.path().join("0.jnl")).unwrap();
        }
    }
}

#[test]
fn a_table_describes_its_items() {
    let folder = tempfile::tempdir().unwrap();
    let (lsm, _db) = reopen(&folder);
    let before = lsm.next_seqno();
    let [values, mixed] =
        [Some("2"), None].map(|last| table(&lsm, &[("a", Some("1")), ("c", last)]));
    assert_eq!((&**mixed.first_key(), &**mixed.last_key()), (&b"a"[..], &b"c"[..]));
    assert_eq!((values.has_tombstones(), mixed.has_tombstones()), (false, true));
    assert_eq!((values.highest_seqno(), mixed.highest_seqno()), (before + 1, before + 2));
    assert!((1..path_of(&lsm, &values).metadata().unwrap().len()).contains(&values.bytes()));
}

#[test]
fn a_merge_gives_every_version_newest_first() {
    let folder = tempfile::tempdir().unwrap();
    let (lsm, _db) = reopen(&folder);
    let old = table(&lsm, &[("a", Some("1")), ("b", Some("1"))]);
    let new = table(&lsm, &[("b", None), ("c", Some("2"))]);
    let (first, second) = (old.highest_seqno(), new.highest_seqno());
    let items = lsm::merged(&[old, new]).unwrap().map(Result::unwrap);
    let found = Vec::from_iter(items.map(|it| (it.key()[0], it.seqno(), it.is_tombstone())));
    assert_eq!(
        found,
        [(b'a', first, false), (b'b', second, true), (b'b', first, false), (b'c', second, false)]
    );
}

#[test]
fn a_table_counts_once_it_is_registered() {
    let folder = tempfile::tempdir().unwrap();
    let (seqno, unlisted) = {
        let (lsm, _db) = reopen(&folder);
        let [registered] = versions(&lsm, [Some("registered")]);
        (registered.highest_seqno(), path_of(&lsm, &table(&lsm, &[("k", Some("unlisted"))])))
    };
    assert!(unlisted.exists());
    let (lsm, _db) = reopen(&folder);
    assert_eq!(newest(&lsm), Some("registered".into()));
    assert_eq!((lsm.tables()[0].highest_seqno(), unlisted.exists()), (seqno, false));
}

#[test]
fn the_journal_is_flushed_without_workers() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::builder(folder.path()).open().unwrap();
    db.keyspace("cold", options).unwrap().insert("k", "journaled").unwrap();
    drop(db);
    let (lsm, _db) = reopen(&folder);
    assert_eq!((lsm.tables().len(), newest(&lsm)), (1, Some("journaled".into())));
}

#[test]
fn a_read_sees_the_manifest_of_its_sequence_number() {
    let folder = tempfile::tempdir().unwrap();
    let (lsm, _db) = reopen(&folder);
    versions(&lsm, [Some("old")]);
    let then = lsm.next_seqno() + 1;
    let staging = lsm.open_staging(&folder.path().join(STAGING)).unwrap();
    lsm.stage(&staging, &Manifest { bases: &[], others: &[], blob_files: Vec::new() }).unwrap();
    assert_eq!(lsm.get(b"k", then).unwrap(), Some("old".into()));
    lsm.register(&[]).unwrap();
    assert_eq!((lsm.range(b"a", b"z", then).count(), newest(&lsm)), (1, None));
}

#[test]
fn a_staged_manifest_keeps_the_order_of_tables() {
    let folder = tempfile::tempdir().unwrap();
    let expected = {
        let (lsm, _db) = reopen(&folder);
        let [base, _, older, old, new] = versions(&lsm, ["1", "2", "3", "4", "5"].map(Some));
        let (bases, others) = ([base], [new, old, older]);
        let staging = lsm.open_staging(&folder.path().join(STAGING)).unwrap();
        let next = Manifest { bases: &bases, others: &others, blob_files: Vec::new() };
        lsm.register(lsm.stage(&staging, &next).unwrap()).unwrap();
        assert_eq!(lsm.depth(), 3);
        [ids(&others), ids(&bases)].concat()
    };
    let (lsm, _db) = reopen(&folder);
    assert_eq!((ids(&lsm.tables()), newest(&lsm)), (expected, Some("5".into())));
}

#[test]
fn a_replaced_table_goes_with_its_last_reader() {
    let folder = tempfile::tempdir().unwrap();
    let engine = open(&folder);
    checkpoint(&engine, 1).unwrap();
    let reader = engine.current();
    let file = path_of(&reader.lsm, &reader.tables[0]);
    engine.clear().unwrap();
    assert!(file.exists());
    drop(reader);
    engine.tidy().unwrap();
    assert!(!file.exists());
}

/// A store with one value in a blob file.
fn with_blob(folder: &tempfile::TempDir) -> FjallEngine {
    let put = Change::Put(b"k".to_vec(), vec![7; 1_000]);
    BlobEngine::open(folder.path()).unwrap().write(vec![put]).unwrap();
    open(folder)
}

#[test]
fn blob_pointers_are_decoded() {
    let folder = tempfile::tempdir().unwrap();
    let engine = with_blob(&folder);
    let version = engine.current();
    let pointer = lsm::merged(&version.tables).unwrap().next().unwrap().unwrap();
    let (own, listed) =
        (pointer.blob_link().unwrap().unwrap(), version.tables[0].blob_links().unwrap()[0]);
    assert_eq!((own.blob_file_id, own.bytes), (version.lsm.blob_files()[0].id, 1_000));
    assert_eq!((own.blob_file_id, own.on_disk_bytes), (listed.blob_file_id, listed.on_disk_bytes));
    let value = version.lsm.resolve(pointer, version.seqno).unwrap().unwrap();
    assert!(value.value() == [7; 1_000] && value.blob_link().unwrap().is_none());
}

#[cfg(target_os = "linux")]
#[test]
fn a_removed_blob_file_is_closed() {
    let folder = tempfile::tempdir().unwrap();
    let engine = with_blob(&folder);
    let blobs = engine.current().lsm.path().join("blobs").canonicalize().unwrap();
    let is_open = || {
        let descriptors = fs::read_dir("/proc/self/fd").unwrap().flatten();
        descriptors.flat_map(|it| fs::read_link(it.path())).any(|it| it.starts_with(&blobs))
    };
    engine.get(b"k").unwrap();
    assert!(is_open());
    engine.await_compaction().unwrap();
    engine.tidy().unwrap();
    assert!(!is_open());
}
