//! `roost replay` through three nodes that are killed, into a backup, and out of a cluster that is restored from it.
//! Nothing is lost, repeated, reordered or altered, every queue is dense, and all nodes end in the same state.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::thread;
use std::time::{Duration, Instant};

use roost_launcher::Process;
use serde_json::Value;
use tempfile::TempDir;

use crate::harness::Cluster;
use crate::programs::{restored, run_ok};
use crate::trace::{self, Shape};

/// Kills during each full-size trace.
const KILLS: u64 = 6;
/// Progress poll interval.
const POLL: Duration = Duration::from_millis(10);
/// The time between two kills during a plain trace.
const KILL_INTERVAL: Duration = Duration::from_secs(2);
/// This many kills may hit nodes that are still starting. Later ones wait until all are ready: on a slow machine, a
/// start with a long log takes more than [`KILL_INTERVAL`], and the replay would never progress.
const RAPID_KILLS: usize = 10;
/// A plain trace's minimum duration, so that the kills happen even on a fast machine.
const MIN_DURATION_S: u64 = 14;
/// Verifies each message once on every node.
const EVERY_MESSAGE: &[&str] = &["--verify-members=1", "--verify-nodes=all"];

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    /// Plain text, while nodes are killed on a timer and restarted at once.
    Plain,
    /// `data`, mentions and reactions at their limits, while one node is always down.
    FullSize,
}

/// The first messages of a trace.
struct TracePrefix {
    file: PathBuf,
    messages: u64,
    /// How many queues of each day are read after the restore. Each holds all messages of its day.
    queues: usize,
}

#[test]
#[ignore = "takes minutes: left to the nightly run"]
fn a_synthetic_trace_arrives_whole_while_nodes_are_killed() {
    let shape = Shape { days: 6, messages_per_day: 1_500, users: 60 };
    let speed = format!("--speed={}", trace::MINUTES * 60 / MIN_DURATION_S);
    assert_synthetic(Kind::Plain, &shape, 1, &[&speed, "--verify-nodes=all"]);
}

#[test]
fn a_synthetic_trace_of_full_size_survives_kills_and_a_restore() {
    let shape = Shape { days: 2, messages_per_day: 900, users: 12 };
    assert_synthetic(Kind::FullSize, &shape, usize::MAX, EVERY_MESSAGE);
}

#[test]
#[ignore = "needs the real chat traces, in the folder that ROOST_TRACE_DIR names"]
fn the_real_trace_arrives_whole_while_nodes_are_killed() {
    assert_survives(Kind::Plain, &[real_trace("ubuntu-irc", 60_000, 1)], &[]);
}

#[test]
#[ignore = "needs the real chat traces as well"]
fn the_start_of_both_real_traces_survives_kills_and_a_restore() {
    let parts = [real_trace("ubuntu-irc", 6_000, usize::MAX), real_trace("kdconv", 10_000, 2)];
    assert_survives(Kind::FullSize, &parts, EVERY_MESSAGE);
}

#[test]
#[ignore = "needs the real chat traces as well, and takes many minutes"]
fn both_whole_traces_survive_kills_and_a_restore() {
    let parts = [real_trace("ubuntu-irc", 221_591, 2), real_trace("kdconv", 19_058, 2)];
    assert_survives(Kind::FullSize, &parts, EVERY_MESSAGE);
}

fn real_trace(name: &str, messages: u64, queues: usize) -> TracePrefix {
    let folder = std::env::var_os("ROOST_TRACE_DIR").expect("ROOST_TRACE_DIR names a folder");
    TracePrefix { file: PathBuf::from(folder).join(format!("{name}.tsv.gz")), messages, queues }
}

fn assert_synthetic(kind: Kind, shape: &Shape, queues: usize, flags: &[&str]) {
    let text = trace::generate(shape);
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("trace.tsv");
    fs::write(&file, &text).unwrap();
    assert_survives(kind, &[TracePrefix { file, messages: trace::messages(&text), queues }], flags);
}

/// `flags` are for the replay under kills.
fn assert_survives(kind: Kind, parts: &[TracePrefix], flags: &[&str]) {
    // Little memory, so that most large messages are read from checkpoints.
    let settings: &[&str] = if kind == Kind::FullSize { &["--memory=256MiB"] } else { &[] };
    let mut cluster = Cluster::stopped(3, settings).with_default_timeouts().launch(None);
    let mut stored = 0;
    for part in parts {
        let mut command = replay(&cluster, kind, part);
        command.args(flags);
        // Files, since a pipe that nobody reads would fill.
        let files = ["report", "progress"].map(|name| cluster.folder().join(name));
        let [report, progress] = files.each_ref().map(|file| fs::File::create(file).unwrap());
        let mut process = Process::start(command.stdout(report).stderr(progress)).unwrap();
        let in_time = match kind {
            Kind::Plain => kill_until_done(&mut cluster, &mut process),
            Kind::FullSize => kill_in_turn(&mut cluster, &mut process, stored, part.messages),
        };
        let status = process.wait().unwrap();
        let [report, progress] = files.map(|file| fs::read_to_string(file).unwrap());
        assert!(status.success(), "{status}\n{report}{progress}");
        check_report("under kills", &report, part);
        assert!(in_time >= 3, "only {in_time} kills came before the end");
        stored += part.messages;
    }
    (0..3).for_each(|node| cluster.await_ready(node));
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], stored);

    let backups = TempDir::new().unwrap();
    run_ok(cluster.command("backup").arg(backups.path()));
    drop(cluster);
    let cluster = restored(backups.path(), &[]);
    for part in parts {
        let mut command = replay(&cluster, kind, part);
        command.args(["--verify-only", "--verify-members", &part.queues.to_string()]);
        check_report("restored", &run_ok(&mut command), part);
    }
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], stored);
}

fn replay(cluster: &Cluster, kind: Kind, part: &TracePrefix) -> Command {
    let mut command = cluster.command("replay --json --give-up 5m");
    command.arg(&part.file).args(["--limit", &part.messages.to_string()]);
    command.args((kind == Kind::FullSize).then_some("--full-size"));
    command
}

/// Kills the leader, one node, all at once, and so on, until the replay has ended. Returns the number of kills.
fn kill_until_done(cluster: &mut Cluster, replay_process: &mut Child) -> u64 {
    let started = Instant::now();
    let mut kills = 0;
    loop {
        thread::sleep(KILL_INTERVAL);
        if replay_process.try_wait().unwrap().is_some() {
            return kills as u64;
        }
        assert!(started.elapsed() < Duration::from_secs(20 * 60), "the replay does not end");
        let victims = match kills % 5 {
            0 => vec![cluster.leader()],
            2 => vec![0, 1, 2],
            _ => vec![kills % 3],
        };
        victims.iter().for_each(|&node| cluster.kill(node));
        victims.iter().for_each(|&node| cluster.restart(node));
        kills += 1;
        if kills > RAPID_KILLS {
            (0..3).for_each(|node| cluster.await_ready(node));
        }
    }
}

/// Kills the next node each time another share of the messages is stored, and starts the previous one
/// again. The replay stalls until that one has caught up, so it cannot outrun the kills. Gives how many
/// came before the last message.
fn kill_in_turn(
    cluster: &mut Cluster,
    replay_process: &mut Child,
    before: u64,
    messages: u64,
) -> u64 {
    let mut down = None;
    let mut in_time = 0;
    for kill in 0..KILLS {
        let (victim, observer) = (kill as usize % 3, (kill as usize + 1) % 3);
        let expected = before + messages * (kill + 1) / (KILLS + 2);
        let Some(stored) = await_stored(cluster, observer, expected, replay_process) else { break };
        cluster.kill(victim);
        in_time += u64::from(stored < before + messages);
        if let Some(previous) = down.replace(victim) {
            cluster.restart(previous);
        }
    }
    if let Some(last) = down {
        cluster.restart(last);
    }
    in_time
}

/// Waits until a node has `expected` messages, or the replay has given up.
fn await_stored(
    cluster: &Cluster,
    node: usize,
    expected: u64,
    replay_process: &mut Child,
) -> Option<u64> {
    while replay_process.try_wait().unwrap().is_none() {
        let stored = cluster.status(node).and_then(|status| status["counts"]["messages"].as_u64());
        if stored >= Some(expected) {
            return stored;
        }
        thread::sleep(POLL);
    }
    None
}

fn check_report(when: &str, report: &str, part: &TracePrefix) {
    let report: Value = serde_json::from_str(report).unwrap();
    println!("{}, {when}: {report}", part.file.display());
    assert_eq!(report["ok"], true);
    assert_eq!(report["messages"], part.messages);
    assert!(report["queues"]["items"].as_u64() > Some(part.messages));
    assert_eq!(report["queues"]["dense"].as_u64().unwrap(), report["queues"]["queues"]);
    for fault in ["lost", "duplicated", "out_of_order", "altered"] {
        assert_eq!(report["queues"]["faults"][fault], 0, "{fault}");
    }
}
