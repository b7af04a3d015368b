//! Corruption detection: with any engine file missing or bit-flipped, the store is intact, at an earlier state, or
//! reported as corrupt. Any other fault would need an operator.

use std::collections::BTreeMap;
use std::fs;
use std::panic::catch_unwind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use roost_storage::Fault;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::engine::{self, Change, Engine, EngineKind};
use roost_storage::fs::sim::SimDisk;
use roost_storage::limits::MAX_DECODE_BYTES;
use roost_storage::store::{Store, StoreOptions};

use crate::support::{DIR, Node, options, send_to};

/// A closed store's files, by their paths in the engine's folder, and the digests that it has had.
struct StoreFiles {
    kind: EngineKind,
    folders: Vec<PathBuf>,
    files: BTreeMap<PathBuf, Vec<u8>>,
    digests: Vec<String>,
}

fn digest(store: &Store) -> String {
    format!("{:?}", store.digest())
}

impl StoreFiles {
    fn on(kind: EngineKind) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut node = Node::with(engine::open(kind, folder.path()).unwrap(), options());
        let mut digests = vec![digest(&node.store)];
        for name in ["first", "second"] {
            node.run(send_to("ann", "bob", name, &name.repeat(100))).unwrap();
            node.store.checkpoint().unwrap();
            digests.push(digest(&node.store));
        }
        drop(node);
        let mut store_files = Self { kind, folders: Vec::new(), files: BTreeMap::new(), digests };
        store_files.gather(folder.path(), Path::new(""));
        store_files
    }

    fn gather(&mut self, root: &Path, folder: &Path) {
        for entry in fs::read_dir(root.join(folder)).unwrap() {
            let path = folder.join(entry.unwrap().file_name());
            if root.join(&path).is_dir() {
                self.folders.push(path.clone());
                self.gather(root, &path);
            } else if path.extension().is_some_and(|end| end == "jnl") {
                // fjall's journal is 64 MiB of unused space.
                self.files.insert(path, Vec::new());
            } else {
                self.files.insert(path.clone(), fs::read(root.join(&path)).unwrap());
            }
        }
    }

    /// Reads all of a copy in which one file is altered or missing. Returns any outcome that a node could not handle.
    fn unhandled_outcome(&self, file: &Path, replacement: Option<&[u8]>) -> Option<String> {
        let copy = tempfile::tempdir().unwrap();
        let (kind, root) = (self.kind, copy.path());
        self.folders.iter().for_each(|folder| fs::create_dir(root.join(folder)).unwrap());
        for (path, bytes) in &self.files {
            if let Some(bytes) = if path == file { replacement } else { Some(bytes.as_slice()) } {
                fs::write(root.join(path), bytes).unwrap();
            }
        }
        let opened = catch_unwind(|| {
            let options = StoreOptions { verify: true, ..options() };
            let (disk, engine) = (Arc::new(SimDisk::new()), engine::open(kind, root)?);
            Ok::<_, Fault>(digest(&Store::open(disk, Path::new(DIR), engine, options)?))
        });
        // A node treats a panic while opening its store as corruption.
        match opened.ok()? {
            Ok(digest) => (!self.digests.contains(&digest)).then(|| "another state".to_owned()),
            Err(fault) => (!fault.is_damage()).then(|| fault.to_string()),
        }
    }

    /// Flips one bit at each of these offsets, one at a time.
    fn flip(&self, file: &Path, positions: impl Iterator<Item = usize>) -> Vec<String> {
        let unhandled_outcome = |index: usize| {
            let mut bytes = self.files[file].clone();
            bytes[index] ^= 1 << (index % 8);
            Some(format!(
                "{} at {index}: {}",
                file.display(),
                self.unhandled_outcome(file, Some(&bytes))?
            ))
        };
        positions.filter_map(unhandled_outcome).collect()
    }
}

/// Flips up to `bits` evenly spread bits in each file.
fn flip_in_each_file(kind: EngineKind, bits: usize) {
    let store_files = StoreFiles::on(kind);
    let unhandled_outcome = store_files.files.iter().flat_map(|(file, bytes)| {
        let used = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        store_files.flip(file, (0..used).step_by(used / bits + 1))
    });
    let unhandled_outcome: Vec<_> = unhandled_outcome.collect();
    assert!(unhandled_outcome.is_empty(), "{}", unhandled_outcome.join("\n"));
}

/// Regression test: seed 3253339376 of `roost prove` deleted a file, and the node never recovered.
#[test]
fn any_missing_file_is_detected_as_damage() {
    for kind in [EngineKind::Fjall, EngineKind::Sled] {
        let store_files = StoreFiles::on(kind);
        assert!(store_files.files.len() >= 3);
        for file in store_files.files.keys() {
            assert_eq!(store_files.unhandled_outcome(file, None), None, "{}", file.display());
        }
    }
}

#[test]
fn a_flipped_bit_in_any_file_is_detected_as_damage() {
    flip_in_each_file(EngineKind::Fjall, 12);
    flip_in_each_file(EngineKind::Sled, 12);
}

#[test]
#[ignore = "takes minutes: the night runs it"]
fn a_flipped_bit_in_any_byte_is_known_for_damage() {
    flip_in_each_file(EngineKind::Fjall, usize::MAX);
}

#[test]
fn a_corrupt_section_count_does_not_abort_the_process() {
    let store_files = StoreFiles::on(EngineKind::Fjall);
    let is_table = |path: &Path| path.parent().is_some_and(|folder| folder.ends_with("tables"));
    let (file, bytes) = store_files.files.iter().rfind(|(path, _)| is_table(path)).unwrap();
    let mut bytes = bytes.clone();
    let contents = bytes.windows(4).rposition(|mark| mark == b"TOC!").unwrap();
    bytes[contents + 7] ^= 0x80;
    assert_eq!(store_files.unhandled_outcome(file, Some(&bytes)), None);
}

#[test]
fn a_broken_invariant_is_damage_only_if_the_store_lost_records() {
    for loses_a_record in [false, true] {
        let engine: Arc<dyn Engine> = Arc::new(MemoryEngine::new());
        let mut node = Node::with(Arc::clone(&engine), options());
        node.run(send_to("alice", "bob", "c1", "hi")).unwrap();
        node.store.checkpoint().unwrap();
        if loses_a_record {
            // The first key is the checkpoint's own.
            let (key, _) = engine.scan(&[], &[0xff; 64], 2).unwrap().pop().unwrap();
            engine.write(vec![Change::Delete(key)]).unwrap();
        }
        node.store.fail(&Fault::invariant("a conversation has no message 1"));
        assert_eq!(node.store.damage().is_some(), loses_a_record);
    }
}

#[test]
fn a_stored_value_over_its_limit_is_no_damage() {
    let engine: Arc<dyn Engine> = Arc::new(MemoryEngine::new());
    let mut node = Node::with(Arc::clone(&engine), options());
    node.run(send_to("alice", "bob", "c1", "hi")).unwrap();
    node.store.checkpoint().unwrap();
    let (key, mut value) = engine.scan(&[], &[0xff; 64], usize::MAX).unwrap().pop().unwrap();
    value.resize(MAX_DECODE_BYTES + 1, 0);
    engine.write(vec![Change::Put(key, value)]).unwrap();
    let fault = node.store.recount().unwrap_err();
    assert!(matches!(fault, Fault::Invariant(_)), "{fault}");
    assert_eq!(node.store.damage(), None);
}
