//! A hub and two sites as real stores, with random writes, lost messages, restarts, restores and clones.
//!
//! `ROOST_TEST_SEED` chooses other runs, and `ROOST_TEST_BREADTH` so many times as many, or with 0 only the first.
//! `ROOST_TEST_TRACE` prints each command.

#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "a test")]

mod cases;
mod changes;
mod checks;
mod everyday;
mod files;
mod golden;
mod link;
mod node;
mod world;
mod writes;

use std::panic::catch_unwind;
use std::process::Command;

use roost_storage::planted::{self, Bug};

use crate::world::World;

const RUNS: u64 = 40;
const PLANTED: &str = "ROOST_TEST_PLANTED";

fn number(variable: &str, default: u64) -> u64 {
    std::env::var(variable).map_or(default, |text| text.parse().unwrap())
}

#[test]
fn the_promises_hold() {
    let bug =
        Bug::ALL.iter().find(|bug| std::env::var(PLANTED).is_ok_and(|name| name == bug.name()));
    bug.into_iter().for_each(|bug| planted::choose(*bug));
    let first = number("ROOST_TEST_SEED", 1);
    let runs = (RUNS * number("ROOST_TEST_BREADTH", 1)).max(1);
    let fails = |seed: &u64| {
        catch_unwind(|| World::run(*seed))
            .inspect_err(|_| eprintln!("ROOST_TEST_SEED={seed}"))
            .is_err()
    };
    let failed: Vec<u64> =
        (first..first + runs).filter(fails).take(if bug.is_some() { 1 } else { 25 }).collect();
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
}

#[test]
fn each_planted_bug_breaks_its_promise() {
    for (bug, broken) in [
        (Bug::PositionWithoutWrite, &[3][..]),
        (Bug::StateOverUnconfirmed, &[3]),
        (Bug::UnfilteredEvent, &[7]),
        // The hub takes a new message for a repeated one, or the places disagree on which it is.
        (Bug::IdWithoutHash, &[3, 4]),
    ] {
        let mut run = Command::new(std::env::current_exe().unwrap());
        run.args(["the_promises_hold", "--nocapture"]).env(PLANTED, bug.name());
        let output =
            run.env("ROOST_TEST_SEED", "1").env("ROOST_TEST_BREADTH", "5").output().unwrap();
        let told = String::from_utf8_lossy(&output.stderr);
        let is_found = broken.iter().any(|number| told.contains(&format!("promise {number}")));
        assert!(!output.status.success() && is_found, "{}: {told}", bug.name());
    }
}
