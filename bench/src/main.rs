//! Measurements that take a while: Roost beside other systems, and its cost as work grows.
//!
//! ```sh
//! cargo build --release -p roost -p roost-bench
//! bench/install-peers target/peers
//! target/release/measure targets
//! target/release/measure --help
//! ```
//!
//! Each measurement starts its own servers on this machine. Figures of two machines, or of one on two days, do not
//! compare; ratios from one sitting do.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it prints figures")]

use clap::{Parser, Subcommand};

mod channels;
mod cluster;
mod connections;
mod deliveries;
mod files;
mod file_deletion;
mod growth;
mod lines;
mod link;
mod lists;
mod many_sites;
mod peers;
mod process;
mod roost_device;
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
    /// Measure sends at a hub with many simulated sites, and with its feed alone
    ManySites(many_sites::ManySites),
}

fn main() -> anyhow::Result<()> {
    match Arguments::parse().command {
        Command::Targets(targets) => targets.run(),
        Command::Upkeep(upkeep) => upkeep.run(),
        Command::Connections(connections) => connections.run(),
        Command::Growth(growth) => growth.run(),
        Command::Lists(lists) => lists.run(),
        Command::Files(files) => files.run(),
        Command::FileDeletion(deletion) => deletion.run(),
        Command::ManySites(sites) => sites.run(),
    }
}
