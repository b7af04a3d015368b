//! Crash tests of the cold tier.
//!
//! A script of checkpoints, an export and an import is interrupted before each disk operation, by an error in each, and
//! in the middle of each engine operation. After recovery, which is also interrupted, the tier must hold exactly the
//! last acknowledged state or the one in progress.

use super::*;

/// One step of the crash script. An `Ok` is an acknowledgement.
type Step = fn(&SimDisk, &Cold, &[u8]) -> Result<(), Fault>;

const SCRIPT: [Step; 10] = [
    |_, cold, _| cold.checkpoint_of(b"1", changes(1)),
    |_, cold, _| cold.checkpoint_of(b"2", changes(2)),
    |_, cold, _| cold.export().map(drop),
    |_, cold, _| rebuild(cold, u64::MAX),
    |disk, cold, snapshot| receive(disk, cold, snapshot).and_then(|at| cold.import(&at)).map(drop),
    |_, cold, _| cold.checkpoint_of(b"4", changes(4)),
    |_, cold, _| cold.export().map(drop),
    // The old copy has to make way for the new one.
    |_, cold, _| rebuild(cold, 1_000),
    |_, cold, snapshot| cold.install_spool(spooled(cold, snapshot)?),
    |_, cold, _| cold.renew_copy(),
];

fn rebuild(cold: &Cold, max_bytes: u64) -> Result<(), Fault> {
    cold.note_copy_space(u64::MAX, max_bytes);
    if cold.needs_copy() { cold.rebuild(|work| work()).map(drop) } else { Ok(()) }
}

/// Spools the rest of the snapshot, across several files.
pub(super) fn spooled(cold: &Cold, snapshot: &[u8]) -> Result<Spool, Fault> {
    let mut spool = cold.open_spool(Some(100_000))?;
    let (_, received) = spool.position().unwrap_or_default();
    snapshot[received as usize..].chunks(70_000).try_for_each(|bytes| spool.append(1, bytes))?;
    spool.sync().map(|()| spool)
}

#[test]
fn a_spool_resumes_after_any_crash_and_keeps_its_finished_pieces() {
    let (snapshot, expected) = foreign_snapshot();
    for n in 1.. {
        let node = Node::new();
        let cold = node.open().unwrap();
        node.disk.stop_at(node.disk.operations() + n);
        let is_complete = spooled(&cold, &snapshot).is_ok();
        let pieces =
            node.crash(CrashPolicy::KeepAll, n).disk.list(Path::new(DIR)).unwrap().len() as u64;
        for policy in policies(n) {
            let cold = node.crash(policy, n).open().unwrap();
            let (_, kept) = cold.open_spool(None).unwrap().position().unwrap_or_default();
            assert!(
                kept >= pieces.saturating_sub(1) * 140_000,
                "{policy:?}: {kept} of {pieces} pieces"
            );
            cold.install_spool(spooled(&cold, &snapshot).unwrap()).unwrap();
            assert!(state(&cold) == expected, "{policy:?}");
        }
        if is_complete {
            return assert!(pieces > 2);
        }
    }
}

#[test]
fn a_spool_that_resumes_after_a_failed_sync_outlasts_a_power_cut() {
    let (snapshot, expected) = foreign_snapshot();
    for n in 1.. {
        let node = Node::new();
        let cold = node.open().unwrap();
        node.disk.fail_at(node.disk.operations() + n);
        if spooled(&cold, &snapshot).is_ok() {
            return assert!(n > 2);
        }
        let node = node.crash(CrashPolicy::KeepAll, n);
        spooled(&node.open().unwrap(), &snapshot).unwrap().commit(SHARD).unwrap();
        let cold = node.crash(CrashPolicy::LoseUnsynced, n).open().unwrap();
        assert!(state(&cold) == expected, "operation {n}");
    }
}

#[test]
fn a_stream_gives_the_same_bytes_at_any_offset() {
    let cold = Node::on(MemoryEngine::whole()).open().unwrap();
    cold.checkpoint_of(b"1", (0..40).map(|n| put(&format!("k{n}"), vec![n; 50_000])).collect())
        .unwrap();
    let (mut stream, _) = cold.stream().unwrap();
    let whole = cold.read(&mut stream, usize::MAX).unwrap();
    cold.checkpoint_of(b"2", changes(2)).unwrap();
    for offset in [0, 3, 700_000, 1_900_000, 1_300_001, whole.len(), whole.len() - 1, 300_000, 0] {
        cold.seek(&mut stream, offset as u64).unwrap();
        assert!(
            cold.read(&mut stream, 9_000).unwrap()
                == whole[offset..whole.len().min(offset + 9_000)]
        );
    }
}

#[test]
fn a_spool_and_its_marker_keep_their_bytes() {
    let node = Node::new();
    let cold = node.open().unwrap();
    let read = |name: &str| {
        let file = node.disk.open(&Path::new(DIR).join(name), OpenMode::Existing).unwrap();
        let mut bytes = vec![0; file.len().unwrap() as usize];
        file.read_at(0, &mut bytes).map(|()| bytes).unwrap()
    };
    let record = |payload: &[u8]| {
        let len = (payload.len() as u32).to_le_bytes();
        [&len, &crc32c::crc32c(&[&len, payload].concat()).to_le_bytes(), payload].concat()
    };
    let mut spool = cold.open_spool(Some(9)).unwrap();
    spool.append(2, b"hi").unwrap();
    assert_eq!(read("incoming-0000000000000002-0000000000000000"), record(b"\x02\0\0\0\x20hi"));
    cold.checkpoint_of(b"m", Vec::new()).unwrap();
    spool.append(3, &cold.read(&mut cold.stream().unwrap().0, 1_000).unwrap()).unwrap();
    spool.commit(SHARD).unwrap();
    assert_eq!(
        read("install.snap"),
        [&b"ROOSTINS"[..], &record(b"\x05\0\0\0\x50\x01\0\x09\x01m")].concat()
    );
}

/// Runs the script until it ends or fails. Returns the number of acknowledged steps.
fn run_script(node: &Node, snapshot: &[u8]) -> usize {
    let Ok(cold) = node.open() else { return 0 };
    SCRIPT.iter().take_while(|step| step(&node.disk, &cold, snapshot).is_ok()).count()
}

fn policies(seed: u64) -> [CrashPolicy; 4] {
    [
        CrashPolicy::LoseUnsynced,
        CrashPolicy::KeepAll,
        CrashPolicy::Torn { seed },
        CrashPolicy::Torn { seed: seed.wrapping_mul(31) + 1 },
    ]
}

/// Recovers, with a second crash during recovery, and checks the result against the script's states.
fn check_recovery(
    node: &Node,
    acknowledged: usize,
    states: &[(Option<Vec<u8>>, Content)],
    seed: u64,
) {
    for policy in policies(seed) {
        let mut found = node.crash(policy, seed);
        if found.engine.needs_copy() && seed.is_multiple_of(2) && found.can_rebuild() {
            found.engine = Arc::new(MemoryEngine::with_copy());
        }
        let interrupted = found.crash(CrashPolicy::KeepAll, seed);
        interrupted.disk.stop_at(1 + seed % 6);
        interrupted.engine.fail_after(seed % 5);
        let _ = interrupted.open();
        for second in policies(seed + 7) {
            let node = interrupted.crash(second, seed + 3);
            let cold = node.open().unwrap_or_else(|fault| panic!("{policy:?} {second:?}: {fault}"));
            let recovered = state(&cold);
            let possible = &states[acknowledged..states.len().min(acknowledged + 2)];
            assert!(
                possible.contains(&recovered),
                "{policy:?} {second:?}: after {acknowledged} steps, a mixture or another state"
            );
            cold.checkpoint_of(b"after", vec![put("always", "after")]).unwrap();
        }
    }
}

#[test]
fn every_crash_point_recovers_to_a_whole_state_that_is_not_older_than_acknowledged() {
    crash_at_every_point(MemoryEngine::new);
}

#[test]
fn so_it_does_on_an_engine_that_takes_checkpoints_whole() {
    crash_at_every_point(MemoryEngine::whole);
}

#[test]
fn so_it_does_on_an_engine_that_may_lose_everything() {
    crash_at_every_point(MemoryEngine::with_copy);
}

fn crash_at_every_point(engine: fn() -> MemoryEngine) {
    let (snapshot, _) = foreign_snapshot();
    let reference = Node::on(engine());
    let cold = reference.open().unwrap();
    let mut states = vec![state(&cold)];
    for step in SCRIPT {
        step(&reference.disk, &cold, &snapshot).unwrap();
        states.push(state(&cold));
    }
    let (disk_operations, engine_operations) =
        (reference.disk.operations(), reference.engine.operations());
    assert!(disk_operations > 20 && engine_operations > 5);

    for n in 1..=disk_operations {
        for fault in [SimDisk::stop_at, SimDisk::fail_at] {
            let node = Node::on(engine());
            fault(&node.disk, n);
            let acknowledged = run_script(&node, &snapshot);
            check_recovery(&node, acknowledged, &states, n);
        }
    }
    for n in 0..engine_operations {
        let node = Node::on(engine());
        node.engine.fail_after(n);
        let acknowledged = run_script(&node, &snapshot);
        check_recovery(&node, acknowledged, &states, n);
    }
}
