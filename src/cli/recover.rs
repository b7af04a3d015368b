//! `roost recover`: turns the last surviving node into a single-node cluster.

use std::io::{self, IsTerminal as _};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::bail;
use clap::Args;
use futures_util::future::join_all;
use roost_cluster::recovery::Survey;
use roost_config::path_parser;
use roost_node::StoppedNode;
use roost_tools::output::{announce as say, number, time};
use roost_tools::target::Folders;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The confirmation that the operator must type.
const CONFIRMATION: &str = "yes";
/// Timeout for probing a supposedly lost node.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Recover from quorum loss by making a surviving node a single-node cluster
///
/// For a cluster that has permanently lost its quorum, and can no longer read or write. Stop the surviving node,
/// and run this on its data directory. The command explains what may be missing and what will happen, and changes
/// nothing until you confirm.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost recover --data /var/lib/roost
  roost recover --data /var/lib/roost --yes")]
pub(crate) struct Recover {
    /// The surviving node's data directory [default: ./roost-data]
    #[arg(long, env = "ROOST_DATA", value_name = "DIR", value_parser = path_parser())]
    data: Option<PathBuf>,
    /// Proceed without asking for confirmation
    #[arg(long)]
    yes: bool,
}

impl Recover {
    /// Explains the recovery, asks for confirmation, and performs it.
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let data = Folders { data: self.data, keys: None }.data()?;
        let node = StoppedNode::open(&data).await?;
        let survey = node.survey()?;
        let id = node.id();
        if survey.is_alone && survey.others.is_empty() {
            say!("node {id} is already a single-node cluster: start it as usual");
            return Ok(());
        }
        explain(id, &survey);
        let alive = alive(&survey).await;
        for node in &alive {
            say!("");
            say!("STOP: something responds at {node}. A node that is still running is not lost.");
        }
        if self.yes && !alive.is_empty() {
            bail!("nothing was changed: first stop what is running at {}", alive.join(" and "));
        }
        if !self.yes && !confirm()? {
            bail!("nothing was changed");
        }
        node.stand_alone(&survey)?;
        say!("");
        say!(
            "done: node {id} is now a single-node cluster. Start it as usual; its settings can \
             stay as they are,"
        );
        say!("including `peers`. Then add new nodes, with node IDs that have never been used.");
        Ok(())
    }
}

/// Explains the possible data loss and the next steps.
fn explain(id: u64, survey: &Survey) {
    let newest = match survey.message_ms {
        Some(at_ms) => format!("its newest message is from {}", time(at_ms)),
        None => "there is no message among its newest entries".to_owned(),
    };
    let (index, term) = (number(survey.last.index), survey.last.term);
    say!("Node {id} has the log up to entry {index} of term {term}; {newest}.");
    say!("");
    say!(
        "What may be missing: messages and changes that the lost nodes acknowledged and this node had not"
    );
    say!(
        "received yet. If it was down or cut off before they were lost, that is everything since then."
    );
    say!("If another node survived, run this there too (answer no), and recover only one of them:");
    say!("the one with the higher term, or with the later entry where the terms are equal.");
    say!("");
    say!(
        "What will happen: node {id} becomes a single-node cluster, with all its data. These \
         nodes are removed"
    );
    say!(
        "permanently, and refused if they return; empty their data directories before anyone \
         starts them:"
    );
    for (lost, node) in &survey.others {
        say!("  node {lost} at {}", node.peer_addr);
    }
}

/// The lost nodes whose address still responds.
async fn alive(survey: &Survey) -> Vec<String> {
    let probes = survey.others.values().map(async |node| {
        let connected = timeout(TIMEOUT, TcpStream::connect(&node.peer_addr)).await;
        matches!(connected, Ok(Ok(_))).then(|| node.peer_addr.clone())
    });
    join_all(probes).await.into_iter().flatten().collect()
}

/// Maximum length of the confirmation input.
const MAX_ANSWER_BYTES: u64 = 4_096;

/// Asks for confirmation, which requires a terminal.
fn confirm() -> anyhow::Result<bool> {
    if !io::stdin().is_terminal() {
        bail!(
            "nothing was changed: there is no terminal for the confirmation; use --yes to skip \
             it"
        );
    }
    say!("");
    say!("Type {CONFIRMATION} to continue:");
    let mut answer = String::new();
    io::BufRead::read_line(&mut io::Read::take(io::stdin().lock(), MAX_ANSWER_BYTES), &mut answer)?;
    Ok(answer.trim() == CONFIRMATION)
}
