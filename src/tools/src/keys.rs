//! `roost keys`: creates a cluster's keys in advance, and retires token keys.

use std::path::PathBuf;

use anyhow::bail;
use clap::{Args, Subcommand};
use reqwest::Method;
use roost_api::authority::{TOKEN_KEY_PATH, TokenKeyRetired};
use roost_config::keys::ClusterKeys;
use roost_config::{DEFAULT_DATA, NodeConfig, Peers, host_of, path_parser};

use super::output::say;
use super::rotate_ca::RotateCa;
use super::target::Target;
use crate::output::data_flag;

/// Create a cluster's keys before its first start, retire a token key, or rotate the CA
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct Keys {
    #[command(subcommand)]
    command: KeysCommand,
}

#[derive(Debug, Subcommand)]
enum KeysCommand {
    /// Create a key directory, or add what an existing one lacks; existing keys are kept
    ///
    /// You can then copy it to several machines.
    Init(Init),
    /// Retire a token key: all nodes permanently refuse the tokens that it signed
    ///
    /// Each node signs with its own key; the key in the key directory is on every machine that has a copy. Anyone
    /// with a token signed by the retired key needs a new one, and all that such tokens have issued ends too.
    Retire {
        /// The key ID (`kid` in tokens); GET /v1/token-keys lists all with their nodes [default: that of the key directory's token key]
        #[arg(allow_hyphen_values = true)]
        kid: Option<String>,
        #[command(flatten)]
        target: Target,
    },
    /// Replace the cluster's certificate authority (CA) without downtime
    ///
    /// `start` makes all nodes trust a new CA alongside the old one. Give both certificates to clients that pin the
    /// CA, then run `finish`. Each step waits for every node, including any that are down.
    RotateCa(RotateCa),
}

const EXAMPLES: &str = "\
Examples:
  roost keys init --out ./keys
  roost keys init --out ./keys --nodes 1=10.0.0.1:7071,2=10.0.0.2:7071,3=10.0.0.3:7071
  roost keys retire --data /var/lib/roost
  roost keys rotate-ca start";

const INIT_EXAMPLES: &str = "\
Examples:
  roost keys init --out ./keys
  roost keys init --out ./keys --nodes 1=10.0.0.1:7071,2=10.0.0.2:7071,3=10.0.0.3:7071

Each node then starts with `--keys` naming its copy of the directory. With --nodes, every node's
certificate is issued now, and ca.key can be kept away from the machines.";

#[derive(Debug, Args)]
#[command(after_help = INIT_EXAMPLES)]
struct Init {
    /// The key directory [default: DATA/keys]
    #[arg(long, value_name = "DIR", value_parser = path_parser())]
    out: Option<PathBuf>,
    /// The data directory
    #[arg(long, env = "ROOST_DATA", value_name = "DIR", default_value = DEFAULT_DATA, value_parser = path_parser())]
    data: PathBuf,
    /// Nodes to issue certificates for, with their addresses
    #[arg(long, value_name = "ID=HOST:PORT,…", default_value = "")]
    nodes: Peers,
}

impl Keys {
    pub async fn run(self) -> anyhow::Result<()> {
        match self.command {
            KeysCommand::Init(init) => init.run(),
            KeysCommand::Retire { kid, target } => retire(kid, &target).await,
            KeysCommand::RotateCa(rotate) => rotate.run().await,
        }
    }
}

async fn retire(kid: Option<String>, target: &Target) -> anyhow::Result<()> {
    let kid = match kid {
        Some(kid) => kid,
        None => target.folders.open_keys()?.token().kid.clone(),
    };
    let path = TOKEN_KEY_PATH.fill([&kid]);
    target.api()?.fetch::<TokenKeyRetired>(Method::DELETE, &path).await?;
    say!("tokens that {kid} signed are refused from now on, with all that they issued");
    Ok(())
}

/// Adapts restored keys to this node, and reports which of the old cluster's keys are still trusted.
pub fn after_restore(
    config: &NodeConfig,
    with_keys: bool,
    token_keys: &[String],
) -> anyhow::Result<()> {
    let data = data_flag(&config.data);
    if let Ok(keys) = ClusterKeys::open(&config.keys_folder()) {
        match (keys.can_sign(), with_keys && keys.complete_for(config.node_id)?) {
            (_, true) => say!(
                "The saved keys have no ca.key, so the cluster has a new CA: give its ca.crt to clients that pin the CA."
            ),
            (true, false) => say!(
                "The CA in the key directory stays trusted. To replace it: roost keys rotate-ca start{data}"
            ),
            (false, false) => say!(
                "The key directory has no ca.key. To invite nodes, put it there, or make a new CA: roost keys rotate-ca \
                 start{data}"
            ),
        }
    }
    if !token_keys.is_empty() {
        say!(
            "Tokens of the old cluster stay valid: its token keys are still trusted. To retire them once the node runs:"
        );
        token_keys.iter().for_each(|kid| say!("  roost keys retire {kid}{data}"));
    }
    Ok(())
}

impl Init {
    /// Creates the key directory.
    fn run(self) -> anyhow::Result<()> {
        let folder = self.out.unwrap_or_else(|| self.data.join("keys"));
        if folder.exists() && !folder.is_dir() {
            bail!("{} is not a directory", folder.display());
        }
        let keys = ClusterKeys::open_or_create(&folder)?;
        for (id, address) in &self.nodes.0 {
            keys.issue_node(*id, host_of(address).map(str::to_owned).as_slice())?;
        }
        say!("keys: {}", folder.display());
        say!("token key: {}", keys.token().kid);
        Ok(())
    }
}
