//! `roost recover`: turns the last surviving node into a single-node cluster.

mod newer;
pub(super) mod request;

use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::Args;
use clap::builder::BoolishValueParser;
use futures_util::future::join_all;
use roost_cluster::host;
use roost_cluster::recovery::Survey;
use roost_config::{Settings, check_encryption, path_parser};
use roost_node::Survivor;
use roost_tools::output::{announce as say, number, time};
use roost_tools::target::Folders;
use tokio::net::TcpStream;
use tokio::time::timeout;

use self::newer::Newer;
use self::request::Request;
use super::backup::reach_buckets_as_node;
use super::restore::{checklist, later};

/// The confirmation that the operator must type.
const CONFIRMATION: &str = "yes";
/// Timeout for probing a supposedly lost node.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Recover from quorum loss by making a surviving node a single-node cluster
///
/// For a cluster that has permanently lost its quorum, or a single node whose store is corrupt. Run this on the
/// surviving node's data directory. It continues with that node's state, or with the scheduled backups if they are newer.
/// The command explains what may be missing and what will happen, and changes nothing until you confirm. A node that is
/// still running and cannot send pauses meanwhile, and then continues by itself.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost recover --data /var/lib/roost
  roost recover --data /var/lib/roost --yes
  roost recover --data /var/lib/roost --backups /mnt/backups")]
pub(crate) struct Recover {
    #[command(flatten)]
    folders: Folders,
    /// Proceed without asking for confirmation
    #[arg(long)]
    yes: bool,
    /// The backups to compare with the node: a directory, s3://BUCKET/PREFIX, or a file there [default: the schedule's
    /// destination]
    #[arg(long, value_name = "FILE|FOLDER")]
    backups: Option<String>,
    /// Continue with the node's own state, even if the backups are newer or cannot be read; their sign-outs and
    /// revocations are still applied if they can be read
    #[arg(long, conflicts_with = "backups")]
    without_backups: bool,
    /// The key that the backups were encrypted with [default: backup.key in the key directory]
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    backup_key: Option<PathBuf>,
    /// Nodes to remove although they are running
    #[arg(long, value_name = "NODES", value_delimiter = ',')]
    drop: Vec<u64>,
    /// Whether to refuse a data or key directory that fscrypt does not encrypt [default: as in roost.toml]
    #[arg(long, env = "ROOST_REQUIRE_ENCRYPTION", value_name = "BOOL", value_parser = BoolishValueParser::new())]
    require_encryption: Option<bool>,
}

impl Recover {
    /// Explains the recovery, asks for confirmation, and performs it.
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let data = self.folders.data()?;
        let file = Settings { data: Some(data.clone()), ..Settings::default() }.merged(None)?;
        let required = self.require_encryption.or(file.require_encryption);
        check_encryption(required, &data, &self.folders.keys_folder()?)?;
        let request = Request::make(&data).await?;
        let verifies = self.backups.is_some() || Survivor::is_suspect(&data);
        let mut node = Survivor::open(&data, verifies).await?;
        let (id, mut survey) = (node.id(), node.survey()?);
        let is_alone = survey.as_ref().is_ok_and(|it| it.is_alone && it.others.is_empty());
        if is_alone && self.backups.is_none() {
            say!("node {id} is already a single-node cluster: start it as usual");
            return Ok(());
        }
        describe(id, &survey);
        reach_buckets_as_node();
        let key = || self.backup_key.clone().map_or_else(|| self.folders.backup_key(), Ok);
        let newer = match self.without_backups {
            true => None,
            false => Newer::find(&node, self.backups.as_deref(), &key, &data).await.context(
                "nothing was changed, since the backups may be newer than this node. Name them with --backups, or give \
                 them up with --without-backups",
            )?,
        };
        if verifies && survey.is_err() && newer.is_none() {
            // A store with some corrupt records is better than none.
            drop(node);
            node = Survivor::open(&data, false).await?;
            survey = node.survey()?;
            if survey.is_ok() {
                say!(
                    "It still opens, so it is used all the same. `roost check` shows what is corrupt."
                );
                describe(id, &survey);
            }
        }
        let others = match (&survey, &newer) {
            (Ok(it), None) if it.is_alone && it.others.is_empty() => {
                say!("node {id} is already a single-node cluster: start it as usual");
                return Ok(());
            }
            (Ok(survey), _) => {
                survey.others.iter().map(|(id, node)| (*id, node.peer_addr.clone())).collect()
            }
            (Err(_), Some(_)) => node.known_peers(),
            (Err(_), None) => bail!(
                "nothing was changed: this node has neither a usable store nor backups. Use another node, or --backups"
            ),
        };
        explain(id, newer.is_some(), &others);
        let mut alive = alive(&others).await;
        alive.retain(|node, _| !self.drop.contains(node));
        for address in alive.values() {
            say!("");
            say!(
                "STOP: something responds at {address}. A node that is still running is not lost."
            );
        }
        if self.yes && !alive.is_empty() {
            let addresses = Vec::from_iter(alive.into_values()).join(" and ");
            bail!(
                "nothing was changed: first stop what is running at {addresses}, or name its node with --drop"
            );
        }
        if !self.yes && !confirm()? {
            bail!("nothing was changed");
        }
        let later = newer::find_later(&node, self.backups.as_deref(), &key).await;
        later::report(&match newer {
            Some(newer) => newer.replace(node, later).await?,
            None => host::run_blocking(move || node.stand_alone(&later)).await??,
        });
        say!("");
        if request.has_paused_node {
            say!("done: node {id} is now a single-node cluster, and continues by itself.");
        } else {
            say!("done: node {id} is now a single-node cluster. Start it as usual.");
        }
        say!("Its settings can stay as they are, including `peers`.");
        checklist::lines(false).iter().for_each(|line| say!("{line}"));
        Ok(())
    }
}

/// Says how far the node's own data goes.
fn describe(id: u64, survey: &Result<Survey, String>) {
    let survey = match survey {
        Ok(survey) => survey,
        Err(why) => return say!("The store of node {id} cannot be used: {why}."),
    };
    let newest = match survey.message_ms {
        Some(at_ms) => format!("its newest message is from {}", time(at_ms)),
        None => "there is no message among its newest entries".to_owned(),
    };
    let (index, term) = (number(survey.last.index), survey.last.term);
    say!("Node {id} has the log up to entry {index} of term {term}; {newest}.");
}

/// Explains the possible data loss and the next steps.
fn explain(id: u64, uses_backups: bool, others: &BTreeMap<u64, String>) {
    let (holder, state) = match uses_backups {
        true => (
            "neither this node nor the backups have",
            "with the backups' state and what its log adds",
        ),
        false => ("this node had not received yet", "with all its data"),
    };
    say!("");
    say!(
        "What may be missing: messages and changes that the lost nodes acknowledged and {holder}."
    );
    say!("If it was down or cut off before they were lost, that is everything after the above.");
    say!("If another node survived, run this there too (answer no), and recover only one of them:");
    say!("the one with the higher term, or with the later entry where the terms are equal.");
    say!("");
    say!("What will happen: node {id} becomes a single-node cluster, {state}.");
    say!("An unfinished upgrade becomes final.");
    if !others.is_empty() {
        say!("These nodes are removed permanently, and refused if they return:");
    }
    for (lost, address) in others {
        say!("  node {lost} at {address}");
    }
}

/// The lost nodes whose address still responds.
async fn alive(others: &BTreeMap<u64, String>) -> BTreeMap<u64, String> {
    let probes = others.iter().map(async |(node, address)| {
        let connected = timeout(TIMEOUT, TcpStream::connect(address)).await;
        matches!(connected, Ok(Ok(_))).then(|| (*node, address.clone()))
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
