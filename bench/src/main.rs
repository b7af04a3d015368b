//! Measurements that take a while: Roost beside other systems, and its cost as work grows.
//!
//! ```sh
//! cargo build --release -p roost -p roost-bench
//! bench/install-peers target/peers
//! target/release/measure targets
//! target/release/measure compare --out runs.jsonl
//! target/release/measure report runs.jsonl
//! target/release/measure sweep --out costs.jsonl
//! target/release/measure plot costs.jsonl target/costs
//! target/release/measure upkeep mend
//! target/release/measure connections
//! target/release/measure growth
//! target/release/measure lists
//! target/release/measure files
//! ```
//!
//! [`targets`] compares deliveries, sends and large channels with the [`peers`] and an earlier build, and prints tables.
//! Every other measurement but [`connections`], [`growth`], [`lists`] and [`files`] is a `roost bench` against a cluster of its own on this
//! machine (or the same load on Redis, with the same keys), and one line of JSON in a file. [`compare`] and [`sweep`] run
//! them, [`report`] and [`svg`] show what the files hold. Figures of two machines, or of one on two
//! days, do not compare; ratios from one sitting do.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it prints figures")]

use std::path::PathBuf;

use clap::{Parser, Subcommand};

mod channels;
mod cluster;
mod compare;
mod connections;
mod deliveries;
mod files;
mod file_deletion;
mod growth;
mod lines;
mod link;
mod lists;
mod peers;
mod process;
mod report;
mod roost_device;
mod svg;
mod sweep;
mod table;
mod targets;
mod upkeep;

#[derive(Debug, Parser)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Measure deliveries, sends and large channels against ejabberd, JetStream, Redis and an earlier build
    Targets(targets::Targets),
    /// Run sends on Redis and Roost in turn, round after round
    Compare(compare::Compare),
    /// Print medians and ratios of the results of `compare`
    Report {
        /// The results file, in JSON lines
        file: PathBuf,
    },
    /// Measure against users, group size, queue length, stored messages and connections
    Sweep(sweep::Sweep),
    /// Measure sends while a node is backed up or repaired
    Upkeep(upkeep::Upkeep),
    /// Measure idle WebSocket connections on one node, and reconnection after a restart
    Connections(connections::Connections),
    /// Measure pages, lists and notifications at one size and at ten times that
    Growth(growth::Growth),
    /// Measure a page of users, of conversations and of a thread at two sizes
    Lists(lists::Lists),
    /// Measure uploads against dd and downloads against nginx, with memory use and concurrent sends
    Files(files::Files),
    /// Measure the deletion of a file, and an idle node, with many files stored
    FileDeletion(file_deletion::FileDeletion),
    /// Plot the results of `sweep`
    Plot {
        /// The results file, in JSON lines
        file: PathBuf,
        /// The output directory for the plots
        folder: PathBuf,
    },
}

fn main() -> anyhow::Result<()> {
    match Arguments::parse().command {
        Command::Targets(targets) => targets.run(),
        Command::Compare(compare) => compare.run(),
        Command::Report { file } => report::print(&file),
        Command::Sweep(sweep) => sweep.run(),
        Command::Upkeep(upkeep) => upkeep.run(),
        Command::Connections(connections) => connections.run(),
        Command::Growth(growth) => growth.run(),
        Command::Lists(lists) => lists.run(),
        Command::Files(files) => files.run(),
        Command::FileDeletion(deletion) => deletion.run(),
        Command::Plot { file, folder } => svg::plot(&file, &folder),
    }
}
