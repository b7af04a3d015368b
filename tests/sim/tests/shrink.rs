//! A planted bug's failing seed is shrunk, and what is printed replays the failure. The outside judge finds one too,
//! and so do the runs with sites.

use std::fs::File;
use std::io::BufReader;
use std::process::Command;

use roost_checker::History;

/// A bug that single seeds show.
const BUG: &str = "cursor-by-push";

/// Runs the simulator. Returns whether it passed, and its output.
fn sim(arguments: &[&str]) -> (bool, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_roost-sim"));
    let output = command.args(arguments).output().expect("it runs");
    (output.status.success(), String::from_utf8(output.stdout).expect("text"))
}

#[test]
fn a_failing_seed_shrinks_to_a_smaller_run_that_fails_in_the_same_way() {
    let (succeeded, output) = sim(&["1", "--seeds", "40", "--planted", BUG]);
    assert!(!succeeded, "no seed showed {BUG}");
    let line = output.lines().find(|line| line.starts_with("the smallest run found"));
    let line = line.unwrap_or_else(|| panic!("nothing was shrunk:\n{output}"));
    let (about, command) = line.split_once(": cargo run ").expect("a command");
    let rule = about.trim_start_matches("the smallest run found that breaks ");
    let rule = rule.trim_start_matches("client: ");
    let (_, arguments) = command.split_once("-- ").expect("arguments");
    let arguments: Vec<&str> = arguments.split(' ').collect();

    let (succeeded, again) = sim(&arguments);
    assert!(!succeeded && again.contains(rule), "{command} does not break {rule}:\n{again}");

    // Smaller: this bug needs no fault and no second client.
    let after = |name: &str| {
        let at = arguments.iter().position(|argument| *argument == name);
        at.and_then(|at| arguments.get(at + 1)).copied()
    };
    let faults = after("--keep").expect("faults are named");
    assert!(faults.split(',').count() <= 2, "{faults} are left");
    assert!(after("--clients").is_some_and(|clients| clients.parse().is_ok_and(|n: u64| n <= 3)));
    assert!(after("--until-ms").is_some());
}

#[test]
fn the_outside_judge_rejects_a_history_with_a_planted_bug() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("history.jsonl");
    let is_rejected = |seed: &str, planted: &[&str]| {
        sim(&[&[seed, "--history", path.to_str().unwrap()], planted].concat());
        let history = History::read(BufReader::new(File::open(&path).unwrap())).unwrap();
        !roost_judge::judge(&history).rejected.is_empty()
    };
    let mut seeds = (41..=120).map(|seed: u64| seed.to_string());
    let seed = seeds.find(|seed| is_rejected(seed, &["--planted", "stale-read"]));
    assert!(!is_rejected(&seed.expect("a seed shows the bug"), &[]));
}

#[test]
fn runs_with_sites_find_a_lost_write_and_a_leak() {
    for (bug, rule) in [("position-without-write", "promise 3"), ("unfiltered-event", "promise 7")]
    {
        let (_, output) = sim(&["1", "--sites", "--seeds", "20", "--no-shrink", "--planted", bug]);
        assert!(output.contains(&format!("VIOLATION of {rule}")), "{bug}: {output}");
    }
}
