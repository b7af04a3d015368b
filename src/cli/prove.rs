//! `roost prove`: whether this program keeps its promises on this machine.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::bail;
use clap::Args;
use roost_jepsen::Proof;

use super::output::say;
use crate::config::path_parser;

/// Run a cluster here through faults, and see whether it keeps its promises
///
/// Nodes are killed, paused and replaced, and their stores damaged, while clients write and read; where the machine allows
/// it, connections are cut, and writes lost that were not synced. Then everything that clients were told is held against
/// what every node has. Nothing outlives it but a page with what was done and the verdict. It ends with 0 if every promise
/// was kept, with 1 if not.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost prove
  roost prove --time 10m --nodes 5 --out ./proof")]
pub(crate) struct Prove {
    /// How long faults are made
    #[arg(long, default_value = "2m", value_parser = crate::config::duration::parse)]
    time: Duration,
    /// How many nodes
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(3..=9))]
    nodes: u64,
    /// Where chance begins: the number that an earlier page names, for the same faults
    #[arg(long)]
    seed: Option<u64>,
    /// The folder that gets the page, the history and the nodes' logs
    #[arg(long, value_name = "DIR", default_value = "roost-proof", value_parser = path_parser())]
    out: PathBuf,
}

impl Prove {
    /// Runs it to its verdict.
    pub(crate) fn run(self) -> anyhow::Result<()> {
        let Self { time, nodes, seed, out } = self;
        // Drawn here, so that the page's place is known.
        let seed = seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
        let program = std::env::current_exe()?;
        let proof = Proof { program, time, nodes, seed: Some(seed), out: out.clone() };
        let is_sound = roost_jepsen::prove(proof)?;
        say!("the page: {}", out.join(format!("round-{seed}")).join("report.html").display());
        if !is_sound {
            bail!("a promise was broken: the page says which");
        }
        Ok(())
    }
}
