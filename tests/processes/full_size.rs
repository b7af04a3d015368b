//! Chat with `data`, mentions and reactions at their limits: through three nodes that are killed in
//! turn, into a backup, and out of a new cluster that is restored from it.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::thread;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use crate::harness::{Cluster, output_text, run_during};
use crate::programs::{restored, run_ok};
use crate::trace::{self, Shape};

/// Kills during each trace.
const KILLS: u64 = 6;
/// Progress poll interval.
const POLL: Duration = Duration::from_millis(10);

/// The first messages of a trace.
struct TracePrefix {
    file: PathBuf,
    messages: u64,
    /// How many queues of each day are read after the restore. Each holds all messages of its day.
    queues: usize,
}

#[test]
fn a_synthetic_trace_survives_kills_and_a_restore() {
    let text = trace::generate(&Shape { days: 2, messages_per_day: 900, users: 12 });
    let folder = TempDir::new().unwrap();
    let part = TracePrefix {
        file: folder.path().join("trace.tsv"),
        messages: trace::messages(&text),
        queues: usize::MAX,
    };
    fs::write(&part.file, text).unwrap();
    assert_survives(&[part]);
}

#[test]
#[ignore = "needs the real chat traces, in the folder that ROOST_TRACE_DIR names"]
fn the_start_of_both_real_traces_survives_kills_and_a_restore() {
    assert_survives(&[
        real_trace("ubuntu-irc", 6_000, usize::MAX),
        real_trace("kdconv", 10_000, 2),
    ]);
}

#[test]
#[ignore = "needs the real chat traces as well, and takes many minutes"]
fn both_whole_traces_survive_kills_and_a_restore() {
    assert_survives(&[real_trace("ubuntu-irc", 221_591, 2), real_trace("kdconv", 19_058, 2)]);
}

fn real_trace(name: &str, messages: u64, queues: usize) -> TracePrefix {
    let folder = std::env::var_os("ROOST_TRACE_DIR").expect("ROOST_TRACE_DIR names a folder");
    TracePrefix { file: PathBuf::from(folder).join(format!("{name}.tsv.gz")), messages, queues }
}

fn assert_survives(parts: &[TracePrefix]) {
    // Little memory, so that most messages are read from checkpoints.
    let mut cluster =
        Cluster::stopped(3, &["--memory", "256MiB"]).with_default_timeouts().launch(None);
    let mut stored = 0;
    for part in parts {
        // Here every message is verified on every node.
        let mut command = replay(&cluster, part);
        command.args(["--verify-members", "1", "--verify-nodes", "all"]);
        let (output, in_time) =
            run_during(command, |replay| kill_in_turn(&mut cluster, replay, stored, part.messages));
        assert!(output.status.success(), "{}", output_text(&output));
        check_report("under kills", &String::from_utf8(output.stdout).unwrap(), part);
        assert!(in_time >= 3, "only {in_time} kills came before the last message");
        stored += part.messages;
    }
    (0..3).for_each(|node| cluster.await_ready(node));
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], stored);

    let backups = TempDir::new().unwrap();
    run_ok(cluster.command("backup").arg(backups.path()));
    drop(cluster);
    let cluster = restored(backups.path(), &[]);
    for part in parts {
        let mut command = replay(&cluster, part);
        command.args(["--verify-only", "--verify-members", &part.queues.to_string()]);
        check_report("restored", &run_ok(&mut command), part);
    }
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], stored);
}

fn replay(cluster: &Cluster, part: &TracePrefix) -> Command {
    let mut command = cluster.command("replay --full-size --json --give-up 5m");
    command.arg(&part.file).args(["--limit", &part.messages.to_string()]);
    command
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
    for fault in ["lost", "duplicated", "out_of_order", "altered"] {
        assert_eq!(report["queues"]["faults"][fault], 0, "{fault}");
    }
}
