//! `roost-fuzz [TARGET…] --time 60s`: fuzzes each target for that time, and keeps what panics.

use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Mutex;
use std::time::Duration;

use anyhow::bail;
use clap::Parser;
use roost_fuzz::targets::all;
use roost_fuzz::{Budget, Summary, Target, fuzz};

/// Feed Roost's decoders with what nobody would send
#[derive(Debug, Parser)]
struct Arguments {
    /// The decoders; all of them by default
    targets: Vec<String>,
    /// How long, for each
    #[arg(long, default_value = "60s", value_parser = humantime::parse_duration)]
    time: Duration,
    /// How long, for all of them together
    #[arg(long, conflicts_with = "time", value_parser = humantime::parse_duration)]
    total: Option<Duration>,
    /// How many inputs, for each, instead of a time: the same seed then gives the same run
    #[arg(long, conflicts_with_all = ["time", "total"])]
    runs: Option<u64>,
    /// Where chance begins
    #[arg(long)]
    seed: Option<u64>,
    /// How many run at a time
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Where inputs that panic are kept
    #[arg(long, default_value = concat!(env!("CARGO_MANIFEST_DIR"), "/kept"))]
    keep: PathBuf,
}

fn main() -> anyhow::Result<ExitCode> {
    let arguments = Arguments::parse();
    let mut targets = all();
    for name in &arguments.targets {
        if !targets.iter().any(|target| target.name() == name) {
            bail!("no target {name}");
        }
    }
    if !arguments.targets.is_empty() {
        targets.retain(|target| arguments.targets.iter().any(|name| name == target.name()));
    }
    let jobs = arguments.jobs.max(1);
    let turns = u32::try_from(targets.len().div_ceil(jobs))?;
    let time = arguments.total.map_or(arguments.time, |total| total / turns);
    let budget = arguments.runs.map_or(Budget::Time(time), Budget::Runs);
    let seed = arguments.seed.unwrap_or_else(rand::random);
    print_line(&format!("seed {seed}"));
    let waiting = Mutex::new(targets);
    let summaries: Mutex<Vec<Summary>> = Mutex::default();
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| {
                while let Some(target) = next(&waiting) {
                    let summary = fuzz(&*target, budget, seed);
                    print_line(&format!(
                        "{}: {} inputs, {} outcomes",
                        summary.target, summary.runs, summary.outcomes
                    ));
                    if let Ok(mut all) = summaries.lock() {
                        all.push(summary);
                    }
                }
            });
        }
    });
    let mut passed = true;
    let summaries = summaries.into_inner().unwrap_or_default();
    for finding in summaries.iter().filter_map(|summary| summary.finding.as_ref()) {
        passed = false;
        let folder = arguments.keep.join(finding.target);
        fs::create_dir_all(&folder)?;
        let path = folder.join(format!("{seed}"));
        fs::write(&path, &finding.input)?;
        print_line(&format!(
            "{} PANICS: {}\n  kept as {}",
            finding.target,
            finding.panic,
            path.display()
        ));
    }
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn next(waiting: &Mutex<Vec<Box<dyn Target>>>) -> Option<Box<dyn Target>> {
    waiting.lock().ok()?.pop()
}

fn print_line(text: &str) {
    // Stdout may be closed.
    let _ = writeln!(std::io::stdout().lock(), "{text}");
}
