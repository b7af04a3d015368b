//! Tests of the recovery copy. [`crash`](super::crash) interrupts it at every point.

use super::*;

impl Node {
    pub(super) fn can_rebuild(&self) -> bool {
        can_rebuild(&self.disk, Path::new(DIR), SHARD, None).unwrap()
    }

    /// The tier after the engine has lost everything.
    fn rebuilt(&self) -> Cold {
        let disk = self.disk.crash(CrashPolicy::LoseUnsynced);
        Self { disk, engine: Arc::new(MemoryEngine::with_copy()) }.open().unwrap()
    }

    fn files(&self) -> Vec<String> {
        self.disk.list(Path::new(DIR)).unwrap()
    }
}

#[test]
fn the_copy_has_every_checkpoint_and_stays_within_twice_the_snapshot_and_4_mib() {
    let node = Node::on(MemoryEngine::with_copy());
    let cold = node.open().unwrap();
    for n in 0..30 {
        cold.checkpoint_of(n.to_string().as_bytes(), changes(n)).unwrap();
        if n == 0 {
            let names = ["0000000000000000.snap", "0000000000000001.journal"];
            assert_eq!(node.files(), names.map(|name| format!("snapshot-copy-{name}")));
        }
        cold.renew_copy().unwrap();
        assert!(node.can_rebuild() && state(&node.rebuilt()) == state(&cold), "checkpoint {n}");
        assert!(cold.copy.lock().bytes() < 5 << 20);
    }
}

#[test]
fn a_store_without_space_for_a_copy_works_and_gets_one_when_there_is_space() {
    let node = Node::on(MemoryEngine::with_copy());
    node.open().unwrap().checkpoint_of(b"1", changes(1)).unwrap();
    // As an earlier release leaves it.
    node.files().iter().for_each(|name| node.disk.remove(&Path::new(DIR).join(name)).unwrap());
    let cold = node.open().unwrap();
    cold.note_copy_space(100_000, 200_000);
    cold.checkpoint_of(b"2", changes(2)).unwrap();
    cold.renew_copy().unwrap();
    assert!(cold.lacks_space_for_copy() && !cold.is_copy_due() && node.files().is_empty());
    assert_eq!(cold.rebuild(|work| work()).unwrap(), Compacted::Unsupported);

    let before = state(&cold);
    cold.note_copy_space(100_000, 1_000_000);
    assert_eq!((cold.rebuild(|work| work()).unwrap(), node.files()), (Compacted::Done, vec![]));
    cold.note_copy_space(1_000_000, 1_000_000);
    cold.renew_copy().unwrap();
    assert!(!cold.lacks_space_for_copy() && state(&node.rebuilt()) == before);
}

#[test]
fn an_incomplete_copy_never_replaces_an_engine_that_has_more() {
    for lost in 0..3 {
        let node = Node::on(MemoryEngine::with_copy());
        let cold = node.open().unwrap();
        (1..=2).for_each(|n| cold.checkpoint_of(&[n], changes(n.into())).unwrap());
        node.disk.open(&Path::new(DIR).join(&node.files()[lost]), OpenMode::Truncate).unwrap();
        let reopened = node.open().unwrap();
        assert!(state(&reopened) == state(&cold) && !reopened.has_copy(), "file {lost}");
    }
}

#[test]
fn a_rebuild_at_a_start_has_the_space_of_stale_exports() {
    let node = Node::on(MemoryEngine::with_copy());
    let cold = node.open().unwrap();
    cold.checkpoint_of(b"1", changes(1)).unwrap();
    let needed = node.files();
    let _export = cold.export().unwrap();
    assert_ne!(node.files(), needed);
    let disk = node.disk.crash(CrashPolicy::KeepAll);
    let restarted = Node { disk, engine: Arc::new(MemoryEngine::with_copy()) };
    restarted.engine.fail_after(0);
    assert!(restarted.open().is_err());
    assert_eq!(restarted.files(), needed);
}

#[test]
fn a_stream_reads_the_copy_on_a_full_disk_and_holds_back_a_rebuild() {
    let node = Node::on(MemoryEngine::with_copy());
    let cold = node.open().unwrap();
    cold.checkpoint_of(b"1", changes(1)).unwrap();
    cold.note_copy_space(0, 0);
    let (mut stream, meta) = cold.stream().unwrap();
    assert_eq!((&*meta, node.files().len()), (&b"1"[..], 1));
    let exported = cold.export().unwrap();

    cold.checkpoint_of(b"2", changes(2)).unwrap();
    assert_eq!(cold.rebuild(|work| work()).unwrap(), Compacted::HeldByReader);
    assert!(cold.stream().unwrap_err().is_out_of_space() && node.can_rebuild());
    assert_eq!(cold.read(&mut stream, usize::MAX).unwrap().len() as u64, exported.len);
    drop(stream);
    assert_eq!(cold.rebuild(|work| work()).unwrap(), Compacted::Done);
    assert!(state(&node.rebuilt()) == state(&cold));
}

#[test]
fn a_store_that_installs_a_peers_state_gets_its_copy_back_on_a_nearly_full_disk() {
    let node = Node::on(MemoryEngine::with_copy());
    let cold = node.open().unwrap();
    cold.checkpoint_of(b"1", changes(1)).unwrap();
    let snapshot = cold.read(&mut cold.stream().unwrap().0, usize::MAX).unwrap();
    cold.install_spool(super::crash::spooled(&cold, &snapshot).unwrap()).unwrap();
    assert!(!cold.has_copy());
    let node = Node { disk: node.disk.crash(CrashPolicy::LoseUnsynced), engine: node.engine };
    let cold = node.open().unwrap();
    cold.note_copy_space(0, 1_000_000);
    cold.renew_copy().unwrap();
    assert!(cold.has_copy() && node.can_rebuild());
}
