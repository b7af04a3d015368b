//! Tests the simulation itself: each planted bug must be caught.
//!
//! [`run_all`] prints what catches each, and fails if one is missed.

use anyhow::{Context as _, bail};
use roost_storage::planted::Bug;

use crate::print_line;
use crate::seed_runner::{start, wait};
use crate::shrink::RunOptions;

/// The bugs that only a run with sites can show.
const OF_SITES: [Bug; 3] =
    [Bug::PositionWithoutWrite, Bug::StateOverUnconfirmed, Bug::UnfilteredEvent];
/// This one needs a restored hub or site, which no run has.
const LEFT_TO_MODEL: Bug = Bug::IdWithoutHash;

/// Plants a bug in this process.
///
/// # Errors
/// There is no such bug, or no bugs at all in this build.
pub(crate) fn choose(name: &str) -> anyhow::Result<()> {
    let bug = Bug::ALL.iter().copied().find(|bug| bug.name() == name);
    let bug = bug.with_context(|| format!("no planted bug is called {name}"))?;
    plant(bug)
}

#[cfg(feature = "planted")]
fn plant(bug: Bug) -> anyhow::Result<()> {
    roost_storage::planted::choose(bug);
    Ok(())
}

#[cfg(not(feature = "planted"))]
fn plant(bug: Bug) -> anyhow::Result<()> {
    bail!("{} is not in this build: it lacks the feature `planted`", bug.name())
}

/// Runs the same seeds with each planted bug, and reports which check caught it, after how many.
pub(crate) fn run_all(first: u64, seeds: u64, jobs: usize) -> anyhow::Result<bool> {
    if !cfg!(feature = "planted") {
        bail!("this build lacks the feature `planted`");
    }
    print_line("| planted bug | caught by | seeds needed |\n| --- | --- | --- |");
    let mut missed = Vec::new();
    for bug in Bug::ALL.iter().filter(|bug| **bug != LEFT_TO_MODEL) {
        match catch(*bug, first, seeds, jobs)? {
            Some((needed, rule)) => {
                print_line(&format!("| `{}` | {rule} | {needed} |", bug.name()));
            }
            None => {
                print_line(&format!("| `{}` | NOTHING | {seeds} |", bug.name()));
                missed.push(bug.name());
            }
        }
    }
    print_line(&format!("left to the model of `roost-exchange`: {}", LEFT_TO_MODEL.name()));
    if !missed.is_empty() {
        print_line(&format!("missed: {}", missed.join(", ")));
    }
    Ok(missed.is_empty())
}

/// How many seeds it took to catch a bug, and the rule that caught it.
fn catch(bug: Bug, first: u64, seeds: u64, jobs: usize) -> anyhow::Result<Option<(u64, String)>> {
    let options = RunOptions {
        planted: Some(bug.name().to_owned()),
        sites: OF_SITES.contains(&bug),
        ..RunOptions::default()
    };
    let mut begun = 0;
    while begun < seeds {
        let round = (jobs as u64).min(seeds - begun);
        let children: Vec<_> = (begun..begun + round)
            .map(|n| start(&options.arguments(first + n)))
            .collect::<anyhow::Result<_>>()?;
        let mut caught = None;
        for (n, child) in (begun..).zip(children) {
            let (succeeded, output) = wait(child)?;
            if !succeeded && caught.is_none() {
                caught = Some((n + 1, rule(&output)));
            }
        }
        if caught.is_some() {
            return Ok(caught);
        }
        begun += round;
    }
    Ok(None)
}

/// The rule that a run says was broken; for a client's promise, the anomaly.
pub(crate) fn rule(output: &str) -> String {
    let Some((_, violation)) = output.split_once("VIOLATION of ") else {
        return "no verdict".to_owned();
    };
    let (rule, what) = violation.split_once(" at ").unwrap_or((violation, ""));
    let anomaly = what.split(": ").nth(1).filter(|_| rule == "client promises");
    match anomaly {
        Some(anomaly) => format!("client: {anomaly}"),
        None => rule.to_owned(),
    }
}
