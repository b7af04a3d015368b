//! Runs many seeds, each in its own process.

use std::collections::VecDeque;
use std::io::Read as _;
use std::process::{Child, Command, Stdio};

use crate::coverage;
use crate::run::real_time;
use crate::shrink::{RunOptions, shrink};
use crate::{Arguments, print_line};

/// Runs `seeds` seeds starting at `first`. Returns whether all passed.
pub(crate) fn run(arguments: &Arguments, first: u64, seeds: u64) -> anyhow::Result<bool> {
    let began = real_time();
    let original = RunOptions {
        planted: arguments.planted.clone(),
        replicas: arguments.replicas,
        sites: arguments.sites,
        ..RunOptions::default()
    };
    let mut running: VecDeque<(u64, Child)> = VecDeque::new();
    let mut begun = 0;
    let (mut passed, mut failed, mut simulated_s) = (0_u64, Vec::new(), 0.0);
    let mut uncovered = coverage::everything();
    loop {
        let elapsed_s = real_time().saturating_sub(began).as_secs();
        let stopping = !failed.is_empty() && !arguments.go_on
            || arguments.seconds.is_some_and(|seconds| elapsed_s >= seconds)
            || arguments.until_covered && uncovered.is_empty();
        while !stopping && running.len() < arguments.jobs && begun < seeds {
            let seed = first.wrapping_add(begun);
            running.push_back((seed, start(&original.arguments(seed))?));
            begun += 1;
        }
        let Some((seed, child)) = running.pop_front() else { break };
        let (succeeded, output) = wait(child)?;
        simulated_s += simulated(&output);
        if succeeded {
            passed += 1;
            coverage::remove_covered(&mut uncovered, &output);
        } else {
            failed.push(seed);
            print_line(&output);
            print_line(&format!("replay it with: {}", original.command(seed)));
        }
        if (passed + failed.len() as u64).is_multiple_of(100) {
            print_line(&format!("{passed} seeds passed, {} failed, at seed {seed}", failed.len()));
        }
    }
    let minutes = real_time().saturating_sub(began).as_secs_f64() / 60.0;
    print_line(&format!(
        "{passed} seeds passed, {} failed {failed:?}; {:.2} simulated hours in {minutes:.2} minutes: {:.2} hours a minute",
        failed.len(),
        simulated_s / 3_600.0,
        simulated_s / 3_600.0 / minutes,
    ));
    if !uncovered.is_empty() && !arguments.sites {
        print_line(&format!(
            "never carried out under faults: {}",
            Vec::from_iter(uncovered.clone()).join(", ")
        ));
    }
    if let Some(&seed) = failed.first().filter(|_| !arguments.no_shrink) {
        shrink(seed, original)?;
    }
    Ok(failed.is_empty() && (uncovered.is_empty() || !arguments.until_covered))
}

pub(crate) fn start(arguments: &[String]) -> anyhow::Result<Child> {
    let program = std::env::current_exe()?;
    Ok(Command::new(program)
        .args(arguments)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?)
}

pub(crate) fn wait(mut child: Child) -> anyhow::Result<(bool, String)> {
    let mut output = String::new();
    if let Some(stdout) = &mut child.stdout {
        stdout.read_to_string(&mut output)?;
    }
    let status = child.wait()?;
    Ok((status.success(), output))
}

/// The simulated seconds that a run says it took.
fn simulated(output: &str) -> f64 {
    let before = output.split(" s simulated").next().unwrap_or_default();
    before.rsplit(' ').next().and_then(|number| number.parse().ok()).unwrap_or_default()
}
