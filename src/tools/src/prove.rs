//! `roost prove`: tests Roost's guarantees by fault injection on this machine.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::bail;
use clap::Args;
use roost_config::path_parser;
use roost_jepsen::Proof;

use super::output::say;

/// Run a local cluster under injected faults, and verify its guarantees
///
/// Nodes are killed, paused and replaced, and their stores corrupted, while clients write and read. Where the
/// machine allows it, connections are also cut and unsynced writes dropped. Every response that clients received is
/// then verified against every node's data. Only the output directory remains, with a report of the faults and the
/// verdict. Exits with status 0 if every guarantee held, and 1 otherwise.
///
/// With --sites, a hub and its sites run instead. Their links are cut, their nodes killed, and a site and the hub are
/// restored from backups. The promises for sites are then verified at every place.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost prove
  roost prove --time 10m --nodes 5 --out ./proof
  roost prove --sites 2")]
pub struct Prove {
    /// How long to inject faults
    #[arg(long, default_value = "2m", value_parser = roost_config::duration::parse)]
    time: Duration,
    /// The number of nodes of each cluster
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(3..=9))]
    nodes: u64,
    /// Run a hub with this many sites, from 1 to 4
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=4))]
    sites: Option<u64>,
    /// The random seed; use the one from an earlier report to repeat its faults
    #[arg(long)]
    seed: Option<u64>,
    /// The output directory for the report, the history and the nodes' logs
    #[arg(long, value_name = "DIR", default_value = "roost-proof", value_parser = path_parser())]
    out: PathBuf,
}

impl Prove {
    /// Runs the fault test.
    pub fn run(self) -> anyhow::Result<()> {
        let Self { time, nodes, sites, seed, out } = self;
        // Chosen here, so that the report's path is known.
        let seed = seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
        let program = std::env::current_exe()?;
        let sites = sites.unwrap_or(0);
        let proof = Proof { program, time, nodes, sites, seed: Some(seed), out: out.clone() };
        let is_sound = roost_jepsen::prove(proof)?;
        say!("the page: {}", out.join(format!("round-{seed}")).join("report.html").display());
        if !is_sound {
            bail!("a guarantee was violated: see the report");
        }
        Ok(())
    }
}
