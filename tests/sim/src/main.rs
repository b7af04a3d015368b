//! Deterministic simulation of a Roost cluster, on one thread and from one seed.
//!
//! Sessions, forwarding, openraft, the log and the store are real. Disks ([`node`]), clocks, the network ([`net`],
//! [`link`], [`sessions`]) and clients ([`client`]) are simulated. Each node has its own tokio runtime with virtual
//! time, scheduled in seeded order. The process's source of randomness is replaced at startup, which also seeds
//! `select!` and hash maps. So each seed needs its own process, and always gives the same trace.
//!
//! A run generates a [`mod@plan`] and injects its faults ([`world`]) under a [`workload`]. [`invariants`] are checked
//! after each turn, and a [`mod@reference`] store follows the log. After the faults, all nodes must serve and agree
//! ([`finale`]), and the clients' history ([`record`]) is checked. Some seeds add an [`epilogue`].
//!
//! [`sites`] runs three such clusters as a hub and its sites. [`shrink`] minimizes a failing seed.
//!
//! QUIC, WebSocket, sled and the operating system are covered by the process tests instead.

mod random;
mod trace;

mod plan;
mod slowness;
mod workload;

mod net;
mod late;
mod link;
mod log_writer;
mod sessions;

mod damage;
mod feed;
mod bounded;
mod space;
mod webhooks;
mod node;

mod record;
mod connection;
mod client;
mod backend;
mod generated;
mod delivery;
mod bucket;
mod files;
mod clocks;

mod invariants;
mod reference;
mod causes;
mod readback;
mod coverage;
mod world;
mod roster;
mod replicas;
mod tokens;
mod links;
mod finale;
mod epilogue;
mod interrupted;
mod lasting;
mod restore;
mod sites;
mod run;
mod shrink;
mod seed_runner;
mod planted;
#[cfg(test)]
mod scenarios;
#[cfg(test)]
mod transfers;

use std::path::PathBuf;
use std::process::ExitCode;

use crate::run::{Settings, plan, run};
use clap::Parser;

/// Runs a simulated Roost cluster.
#[derive(Debug, Parser)]
#[command(name = "roost-sim")]
struct Arguments {
    /// The seed to run; the first one with `--seeds`.
    seed: Option<u64>,
    /// Runs so many seeds, each in a process of its own, and stops at the first violation.
    #[arg(long)]
    seeds: Option<u64>,
    /// With `--seeds`: starts no seed after so many seconds.
    #[arg(long)]
    seconds: Option<u64>,
    /// Processes at a time, with `--seeds`.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Goes on after a violation, with `--seeds`.
    #[arg(long)]
    go_on: bool,
    /// With `--seeds`: stops once every command and operation was carried out under faults, and fails if one never was.
    #[arg(long)]
    until_covered: bool,
    /// Does not look for a smaller run that fails, with `--seeds`.
    #[arg(long)]
    no_shrink: bool,
    /// Only these faults of the plan, by number; `none` for none.
    #[arg(long)]
    keep: Option<String>,
    /// Runs three voters and two replicas.
    #[arg(long)]
    replicas: bool,
    /// Runs a hub and two sites.
    #[arg(long, conflicts_with_all = ["replicas", "until_covered", "history"])]
    sites: bool,
    /// So many clients; with `--sites`, at each place.
    #[arg(long)]
    clients: Option<u64>,
    /// Faults end here, in milliseconds.
    #[arg(long)]
    until_ms: Option<u64>,
    /// Writes every line of what happened.
    #[arg(long)]
    trace: Option<PathBuf>,
    /// Writes what clients saw, for `roost-checker`.
    #[arg(long)]
    history: Option<PathBuf>,
    /// Shows the nodes' own log on stderr, by `RUST_LOG`'s rules.
    #[arg(long)]
    log: Option<String>,
    /// Plants this bug, in a build with the feature `planted`.
    #[arg(long)]
    planted: Option<String>,
    /// Runs every planted bug until it is caught, at most so many seeds each, and writes the table.
    #[arg(long)]
    all_planted: Option<u64>,
    /// Shows the plan and runs nothing.
    #[arg(long)]
    plan: bool,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match run_command(&arguments) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(error) => {
            print_line(&format!("roost-sim: {error:#}"));
            ExitCode::from(2)
        }
    }
}

/// Prints a line, ignoring a closed stdout.
fn print_line(text: &str) {
    use std::io::Write as _;
    let _ = writeln!(std::io::stdout(), "{text}");
}

/// Runs the command; returns whether it passed.
fn run_command(arguments: &Arguments) -> anyhow::Result<bool> {
    let seed = arguments.seed.unwrap_or(1);
    if let Some(seeds) = arguments.all_planted {
        return planted::run_all(seed, seeds, arguments.jobs);
    }
    if let Some(name) = &arguments.planted {
        planted::choose(name)?;
    }
    if let Some(seeds) = arguments.seeds {
        return seed_runner::run(arguments, seed, seeds);
    }
    if let Some(filter) = &arguments.log {
        tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).init();
    }
    let settings = Settings {
        seed,
        replicas: arguments.replicas,
        sites: arguments.sites,
        keep: arguments.keep.as_deref().map(parse_keep).transpose()?,
        clients: arguments.clients,
        until_ms: arguments.until_ms,
        trace: arguments.trace.clone(),
        history: arguments.history.clone(),
    };
    if arguments.plan {
        print_line(&match settings.sites {
            true => format!("{:#?}", sites::Plan::new(&settings)),
            false => format!("{:#?}", plan(&settings)),
        });
        return Ok(true);
    }
    let outcome = run(&settings)?;
    print_line(&format!("seed {seed}: {outcome}"));
    if outcome.violation.is_some() || settings.sites {
        print_line(&outcome.evidence);
    } else {
        print_line(&outcome.coverage.line());
    }
    Ok(outcome.violation.is_none())
}

fn parse_keep(text: &str) -> anyhow::Result<Vec<usize>> {
    if text == "none" {
        return Ok(Vec::new());
    }
    text.split(',').map(|number| Ok(number.trim().parse()?)).collect()
}
