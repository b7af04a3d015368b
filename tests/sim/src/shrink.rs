//! Shrinks a failing run: fewer faults, fewer clients, less time.
//!
//! A smaller run is the same seed's plan with parts omitted. An omission changes everything after it, so a candidate is
//! kept only if it violates the same invariant.

use crate::plan::WARMUP_MS;
use crate::planted::rule;
use crate::print_line;
use crate::run::{Settings, plan};
use crate::seed_runner::{start, wait};
use crate::sites;

/// Runs that shrinking may take.
const SHRINK_RUNS: usize = 60;
/// Faults never end sooner than this, in milliseconds.
const MIN_MS: u64 = WARMUP_MS + 500;

/// Options that reduce or vary a seed's run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct RunOptions {
    /// Only these faults, by number; all if none are named.
    pub(crate) keep: Option<Vec<usize>>,
    /// Overrides the plan's number of clients.
    pub(crate) clients: Option<u64>,
    /// Faults end here, in milliseconds, instead of the plan's time.
    pub(crate) until_ms: Option<u64>,
    /// The bug that is planted.
    pub(crate) planted: Option<String>,
    /// Whether two of five nodes are replicas.
    pub(crate) replicas: bool,
    /// Whether it has a hub and two sites.
    pub(crate) sites: bool,
}

impl RunOptions {
    /// The command-line arguments for a seed with these options.
    pub(crate) fn arguments(&self, seed: u64) -> Vec<String> {
        let mut arguments = vec![seed.to_string()];
        if let Some(keep) = &self.keep {
            let numbers: Vec<String> = keep.iter().map(usize::to_string).collect();
            let numbers = if numbers.is_empty() { "none".to_owned() } else { numbers.join(",") };
            arguments.extend(["--keep".to_owned(), numbers]);
        }
        if let Some(clients) = self.clients {
            arguments.extend(["--clients".to_owned(), clients.to_string()]);
        }
        if let Some(until_ms) = self.until_ms {
            arguments.extend(["--until-ms".to_owned(), until_ms.to_string()]);
        }
        if let Some(bug) = &self.planted {
            arguments.extend(["--planted".to_owned(), bug.clone()]);
        }
        arguments.extend(self.replicas.then(|| "--replicas".to_owned()));
        arguments.extend(self.sites.then(|| "--sites".to_owned()));
        arguments
    }

    /// The command line that reproduces it.
    pub(crate) fn command(&self, seed: u64) -> String {
        let program = match &self.planted {
            None => "just sim",
            Some(_) => "cargo run -p roost-sim --features planted --",
        };
        format!("{program} {}", self.arguments(seed).join(" "))
    }
}

/// Finds a seed's smallest run with the same violation, and prints its command line.
pub(crate) fn shrink(seed: u64, original: RunOptions) -> anyhow::Result<()> {
    let violated_rule = |options: &RunOptions| -> anyhow::Result<Option<String>> {
        let (succeeded, output) = wait(start(&options.arguments(seed))?)?;
        Ok((!succeeded).then(|| rule(&output)))
    };
    let Some(target_rule) = violated_rule(&original)? else {
        print_line(&format!(
            "seed {seed} does not fail again: something that no seed decides is in it"
        ));
        return Ok(());
    };
    let settings = Settings { seed, replicas: original.replicas, ..Settings::default() };
    let size = if original.sites {
        let plan = sites::Plan::new(&settings);
        Size { faults: plan.count_faults(), clients: plan.clients, until_ms: plan.faults_end_ms }
    } else {
        let plan = plan(&settings);
        Size { faults: plan.faults.len(), clients: plan.clients, until_ms: plan.faults_end_ms }
    };
    let mut runs = 0;
    let smallest = smallest(&size, original, |options| {
        runs += 1;
        Ok(runs <= SHRINK_RUNS && violated_rule(options)?.as_ref() == Some(&target_rule))
    })?;
    print_line(&format!(
        "the smallest run found that breaks {target_rule}: {}",
        smallest.command(seed)
    ));
    Ok(())
}

/// How large the whole plan is.
struct Size {
    faults: usize,
    clients: u64,
    until_ms: u64,
}

/// Finds the smallest run that still fails, by removing halves of the faults, then single faults, then clients, then
/// time.
fn smallest(
    size: &Size,
    original: RunOptions,
    mut fails: impl FnMut(&RunOptions) -> anyhow::Result<bool>,
) -> anyhow::Result<RunOptions> {
    let mut best = fewer_faults(size, original, &mut fails)?;
    for clients in 1..size.clients {
        let options = RunOptions { clients: Some(clients), ..best.clone() };
        if fails(&options)? {
            best = options;
            break;
        }
    }
    let mut until_ms = size.until_ms;
    while until_ms > MIN_MS {
        until_ms = (until_ms * 3 / 4).max(MIN_MS);
        let options = RunOptions { until_ms: Some(until_ms), ..best.clone() };
        if !fails(&options)? {
            break;
        }
        best = options;
    }
    Ok(best)
}

fn fewer_faults(
    size: &Size,
    original: RunOptions,
    fails: &mut impl FnMut(&RunOptions) -> anyhow::Result<bool>,
) -> anyhow::Result<RunOptions> {
    let mut best = RunOptions { keep: Some((0..size.faults).collect()), ..original };
    let mut chunk = size.faults.div_ceil(2).max(1);
    loop {
        let mut at = 0;
        while let Some(keep) = best.keep.clone().filter(|keep| at < keep.len()) {
            let mut fewer = keep.clone();
            fewer.drain(at..(at + chunk).min(keep.len()));
            let options = RunOptions { keep: Some(fewer), ..best.clone() };
            if fails(&options)? {
                best = options;
            } else {
                at += chunk;
            }
        }
        if chunk == 1 {
            return Ok(best);
        }
        chunk = chunk.div_ceil(2);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIZE: Size = Size { faults: 13, clients: 7, until_ms: 20_000 };

    fn shrink_with(fails: impl Fn(&RunOptions) -> bool) -> RunOptions {
        smallest(&SIZE, RunOptions::default(), |options| Ok(fails(options))).unwrap()
    }

    #[test]
    fn only_the_faults_clients_and_time_that_a_failure_needs_are_left() {
        let options = shrink_with(|options| {
            let keep = options.keep.clone().unwrap_or_default();
            keep.contains(&3)
                && keep.contains(&11)
                && options.clients.is_none_or(|clients| clients >= 4)
                && options.until_ms.is_none_or(|until_ms| until_ms >= 9_000)
        });
        assert_eq!(options.keep, Some(vec![3, 11]));
        assert_eq!(options.clients, Some(4));
        assert_eq!(options.until_ms, Some(11_250));
    }

    #[test]
    fn a_failure_that_needs_no_fault_keeps_none() {
        let options = shrink_with(|_| true);
        assert_eq!((options.keep, options.clients), (Some(vec![]), Some(1)));
        assert_eq!(options.until_ms, Some(MIN_MS));
    }

    #[test]
    fn a_failure_that_needs_everything_stays_whole() {
        let options = shrink_with(|options| {
            options.keep.as_ref().is_some_and(|keep| keep.len() == SIZE.faults)
        });
        assert_eq!(options.keep.map(|keep| keep.len()), Some(SIZE.faults));
    }

    #[test]
    fn options_format_as_a_command_line() {
        let options = RunOptions {
            keep: Some(vec![1, 4]),
            clients: Some(2),
            until_ms: Some(4_000),
            planted: Some("no-dedup".to_owned()),
            ..RunOptions::default()
        };
        assert_eq!(
            options.command(7),
            "cargo run -p roost-sim --features planted -- \
             7 --keep 1,4 --clients 2 --until-ms 4000 --planted no-dedup"
        );
        let none = RunOptions { keep: Some(vec![]), ..RunOptions::default() };
        assert_eq!(none.command(7), "just sim 7 --keep none");
    }
}
