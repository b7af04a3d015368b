//! `roost replay` while nodes are killed: nothing lost, nothing twice, nothing out of order, every
//! queue dense, and at the end the same state on every node.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Output};
use std::thread;
use std::time::{Duration, Instant};

use flate2::read::GzDecoder;
use roost_launcher::{Signal, signal};

use crate::harness::{Cluster, output_text, run_during};
use crate::trace::{self, Shape};

/// The time between two kills.
const KILL_INTERVAL: Duration = Duration::from_secs(2);
/// This many kills may hit nodes that are still starting. Later ones wait until all are ready: on a slow machine, a
/// start with a long log takes more than [`KILL_INTERVAL`], and the replay would never progress.
const RAPID_KILLS: usize = 10;
/// The synthetic trace's minimum duration, so that the kills happen even on a fast machine.
const MIN_DURATION: Duration = Duration::from_secs(14);
/// Timeout of a replay, including faults.
const REPLAY_DEADLINE: Duration = Duration::from_secs(20 * 60);
/// The environment variable with the folder of the real trace, which is no part of the project.
const TRACE_FOLDER: &str = "ROOST_TRACE_DIR";
/// Lines of the real trace.
const REAL_LINES: usize = 60_000;

#[test]
fn a_synthetic_trace_arrives_whole_while_nodes_are_killed() {
    let text = trace::generate(&Shape { days: 6, messages_per_day: 1_500, users: 60 });
    let messages = trace::messages(&text);
    let cluster = Cluster::stopped(3, &[]).with_default_timeouts().launch(None);
    let file = cluster.folder().join("trace.tsv");
    fs::write(&file, text).unwrap();
    let speed = (trace::MINUTES * 60 / MIN_DURATION.as_secs()).to_string();
    replay_under_kills(cluster, &file, messages, &["--speed", &speed, "--verify-nodes", "all"]);
}

#[test]
#[ignore = "needs the real chat trace, in the folder that ROOST_TRACE_DIR names"]
fn the_real_trace_arrives_whole_while_nodes_are_killed() {
    let folder = std::env::var_os(TRACE_FOLDER).expect("ROOST_TRACE_DIR names the trace's folder");
    let compressed = fs::File::open(PathBuf::from(folder).join("ubuntu-irc.tsv.gz")).unwrap();
    let lines = BufReader::new(GzDecoder::new(compressed)).lines().take(REAL_LINES);
    let text: String = lines.map(|line| line.unwrap() + "\n").collect();
    let messages = trace::messages(&text);
    let cluster = Cluster::stopped(3, &[]).with_default_timeouts().launch(None);
    let file = cluster.folder().join("trace.tsv");
    fs::write(&file, text).unwrap();
    replay_under_kills(cluster, &file, messages, &[]);
}

/// Replays the file while killing nodes, and verifies the result.
fn replay_under_kills(mut cluster: Cluster, file: &Path, messages: u64, extra_args: &[&str]) {
    let mut command = cluster.command("replay");
    command.arg(file).args(extra_args);
    let (output, kills) = run_during(command, |replay| kill_until_done(&mut cluster, replay));
    println!("{messages} messages; killed: {}", kills.join(", "));
    check_report(&output, messages);
    assert!(kills.iter().any(|kill| kill == "the leader"), "too fast for the test: {kills:?}");
    assert!(kills.iter().any(|kill| kill == "all"), "too fast for the test: {kills:?}");
    for node in 0..cluster.len() {
        cluster.await_ready(node);
    }
    let held = cluster.await_equal_states();
    assert_eq!(held["counts"]["messages"].as_u64(), Some(messages), "{held}");
}

/// Kills in turn until the replay has ended: each node, the leader, all at once, and again.
fn kill_until_done(cluster: &mut Cluster, replay: &mut Child) -> Vec<String> {
    let started = Instant::now();
    let mut kills = Vec::new();
    loop {
        let next_kill = Instant::now() + KILL_INTERVAL;
        while Instant::now() < next_kill {
            if replay.try_wait().unwrap().is_some() {
                return kills;
            }
            thread::sleep(Duration::from_millis(20));
        }
        if started.elapsed() > REPLAY_DEADLINE {
            signal(replay.id(), Signal::KILL).unwrap();
            // The caller fails on the exit status, and shows how far the replay got.
            println!("the replay did not end within {REPLAY_DEADLINE:?}");
            return kills;
        }
        kills.push(kill(cluster, kills.len()));
        if kills.len() > RAPID_KILLS {
            (0..cluster.len()).for_each(|node| cluster.await_ready(node));
        }
    }
}

fn kill(cluster: &mut Cluster, number: usize) -> String {
    let (name, victims) = match number % 5 {
        0 => ("the leader".to_owned(), vec![cluster.leader()]),
        2 => ("all".to_owned(), (0..cluster.len()).collect()),
        other => (format!("node {}", other % 3 + 1), vec![other % 3]),
    };
    for &node in &victims {
        cluster.kill(node);
    }
    for node in victims {
        cluster.restart(node);
    }
    name
}

fn check_report(output: &Output, messages: u64) {
    let shown = output_text(output);
    assert!(output.status.success(), "{shown}");
    let report = String::from_utf8_lossy(&output.stdout).replace([',', '_'], "");
    for finding in ["lost 0", "duplicated 0", "out of order 0"] {
        assert!(report.contains(finding), "no {finding:?} in:\n{shown}");
    }
    assert!(report.contains("dense"), "nothing about density in:\n{shown}");
    assert!(report.contains(&messages.to_string()), "no {messages} messages in:\n{shown}");
}
