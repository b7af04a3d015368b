//! The simulation's CI tests: routine seeds, regression seeds, command coverage and determinism.

use std::path::Path;
use std::process::{Command, Output};

use roost_generator::seed_from_env;

/// Seeds of each commit. The long checks try thousands of fresh ones.
const SEEDS: u64 = 8;
/// How many of the newest regression seeds each commit runs.
const RECENT_REGRESSIONS: usize = 6;
/// Seeds within which every command and operation must have been carried out under faults.
const COVERING_SEEDS: &str = "100";
/// Processes at a time.
const JOBS: &str = "2";

fn sim(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_roost-sim")).args(arguments).output().expect("it runs")
}

fn assert_passed(output: &Output) {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}

/// The regression seeds, one per line, each with its finding.
fn regression_seeds() -> Vec<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("seeds.txt");
    let text = std::fs::read_to_string(path).expect("seeds.txt reads");
    let lines = text.lines().filter(|line| !line.starts_with('#') && !line.trim().is_empty());
    lines.map(|line| line.split_whitespace().next().unwrap_or_default().to_owned()).collect()
}

#[test]
fn the_commits_seeds_break_no_promise() {
    let seed = seed_from_env(1_000);
    let first = seed.wrapping_mul(SEEDS).to_string();
    let output = sim(&[&first, "--seeds", &SEEDS.to_string(), "--jobs", JOBS]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success(),
        "{text}\nreplay all with: ROOST_TEST_SEED={seed} cargo test -p roost-sim --test lane"
    );
}

#[test]
fn three_voters_and_two_replicas_break_no_promise() {
    let first = seed_from_env(1_000).wrapping_mul(SEEDS).to_string();
    assert_passed(&sim(&[&first, "--replicas", "--seeds", "4", "--jobs", JOBS]));
    // A voter is lost before the upgrade that demotions need.
    assert_passed(&sim(&["1230710192", "--replicas"]));
}

#[test]
fn a_hub_and_two_sites_break_no_promise() {
    let first = seed_from_env(1_000).wrapping_mul(SEEDS).to_string();
    assert_passed(&sim(&[&first, "--sites", "--seeds", "6", "--jobs", JOBS]));
    // The hub refuses the first message of a direct conversation.
    assert_passed(&sim(&["8045", "--sites"]));
    // An unsent edit, and then a recall that does not take effect at the hub.
    assert_passed(&sim(&["145000512", "--sites"]));
    // Two answers to one call, and the end of the longer one was applied behind the other.
    assert_passed(&sim(&["157100922", "--sites"]));
}

#[test]
#[ignore = "takes minutes: left to the nightly run"]
fn every_command_and_operation_is_carried_out_under_faults() {
    assert_passed(&sim(&["1", "--seeds", COVERING_SEEDS, "--jobs", JOBS, "--until-covered"]));
}

#[test]
fn what_was_left_out_fails_the_run_and_is_named() {
    let output = sim(&["1", "--seeds", "1", "--until-covered"]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains("1 seeds passed") && !output.status.success(), "{text}");
    assert!(text.contains("never carried out under faults: "), "{text}");
}

#[test]
fn recent_regression_seeds_pass() {
    let seeds = regression_seeds();
    for seed in &seeds[seeds.len() - RECENT_REGRESSIONS..] {
        assert_passed(&sim(&[seed]));
    }
}

#[test]
#[ignore = "takes minutes: left to the nightly run"]
fn older_regression_seeds_pass() {
    let seeds = regression_seeds();
    for seed in &seeds[..seeds.len() - RECENT_REGRESSIONS] {
        assert_passed(&sim(&[seed]));
    }
}

#[test]
fn a_seed_gives_the_same_trace_byte_for_byte() {
    let folder = tempfile::tempdir().unwrap();
    for seed in [&["2"][..], &["3"], &["10"], &["1", "--sites"]] {
        let traces = ["one", "two"].map(|name| {
            let path = folder.path().join(name);
            sim(&[seed, &["--trace", path.to_str().unwrap()]].concat());
            std::fs::read(path).unwrap()
        });
        assert!(traces[0].len() > 10_000, "seed {seed:?}: a trace of {} bytes", traces[0].len());
        assert!(traces[0] == traces[1], "seed {seed:?} gave two traces");
    }
}
