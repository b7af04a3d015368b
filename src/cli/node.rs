//! `roost node`: which nodes belong to the cluster, and which one leads.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, bail};
use bytes::Bytes;
use clap::{Args, Subcommand};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::api::is_loopback;
use super::connect::PATIENCE;
use super::join::{Invitation, digest};
use super::output::{note, say};
use super::target::Target;
use crate::config::host_of;

/// Between two questions whether a new node has caught up.
const PAUSE: Duration = Duration::from_secs(1);

/// Invite, add, move, replace or remove a node, or have another one lead
///
/// Any node of the cluster takes the wish, as long as a majority stands. It may be repeated.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost node invite
  roost node replace 3
  roost node add 4 10.0.0.4:7071
  roost node remove 3
  roost node lead 2 --data /var/lib/roost")]
pub(crate) struct Node {
    #[command(subcommand)]
    wish: Wish,
}

#[derive(Debug, Subcommand)]
enum Wish {
    /// Take in a new node, which runs already, and wait until it votes
    Add {
        /// Its number, above those of all nodes that there ever were
        node: u64,
        /// Where its peers reach it
        #[arg(value_name = "HOST:PORT")]
        peer_addr: String,
        #[command(flatten)]
        target: Target,
    },
    /// Print what a new machine joins with, once: `roost join …`
    ///
    /// It is made on any machine whose node runs, and is good at that node.
    Invite {
        /// How long it may be used
        #[arg(long, value_name = "TIME", default_value = "1h", value_parser = crate::config::duration::parse)]
        lasts: Duration,
        #[command(flatten)]
        target: Target,
    },
    /// Print what a new machine takes a node's place with, once: `roost join …`
    ///
    /// The node may be lost. It leaves when the new one votes.
    Replace {
        /// The number of the node that leaves
        node: u64,
        /// Also retire its token keys: the tokens that it signed are refused from then on
        #[arg(long)]
        retire_keys: bool,
        /// How long it may be used
        #[arg(long, value_name = "TIME", default_value = "1h", value_parser = crate::config::duration::parse)]
        lasts: Duration,
        #[command(flatten)]
        target: Target,
    },
    /// Tell the others where a node runs now, with the data that it had
    ///
    /// A node tells that by itself, unless it listens everywhere (0.0.0.0).
    Move {
        /// Its number
        node: u64,
        /// Where its peers reach it
        #[arg(value_name = "HOST:PORT")]
        peer_addr: String,
        #[command(flatten)]
        target: Target,
    },
    /// Take a node out, which may be lost
    ///
    /// The tokens that it signed stay valid, unless its keys are retired.
    Remove {
        /// Its number
        node: u64,
        /// Also retire its token keys: the tokens that it signed are refused from then on
        #[arg(long)]
        retire_keys: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Have a node lead
    Lead {
        /// Its number
        node: u64,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Deserialize)]
struct Added {
    voter: bool,
}

impl Node {
    /// Carries the wish out.
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        match self.wish {
            Wish::Add { node, peer_addr, target } => add(node, &peer_addr, &target).await,
            Wish::Invite { lasts, target } => invite(None, false, lasts, &target).await,
            Wish::Replace { node, retire_keys, lasts, target } => {
                invite(Some(node), retire_keys, lasts, &target).await
            }
            Wish::Move { node, peer_addr, target } => {
                check_address(&peer_addr)?;
                let wish = Some(json!({ "peer_addr": peer_addr }));
                let path = format!("/v1/cluster/nodes/{node}");
                ask::<Value>(&target, Method::PUT, &path, wish).await?;
                say!("the others look for node {node} at {peer_addr}");
                Ok(())
            }
            Wish::Remove { node, retire_keys, target } => remove(node, retire_keys, &target).await,
            Wish::Lead { node, target } => {
                let wish = Some(json!({ "node": node }));
                ask::<Value>(&target, Method::POST, "/v1/cluster/leader", wish).await?;
                say!("node {node} leads");
                Ok(())
            }
        }
    }
}

#[derive(Deserialize)]
struct Removed {
    /// Older nodes do not say.
    token_keys: Option<Vec<TokenKey>>,
}

#[derive(Deserialize)]
struct TokenKey {
    kid: String,
}

async fn remove(node: u64, retire_keys: bool, target: &Target) -> anyhow::Result<()> {
    let query = if retire_keys { "?retire_keys=true" } else { "" };
    let path = format!("/v1/cluster/nodes/{node}{query}");
    let Removed { token_keys } = ask(target, Method::DELETE, &path, None).await?;
    say!("node {node} does not belong to the cluster any more");
    if retire_keys {
        let keys = token_keys.context("an older node answered: the token keys were not retired")?;
        for TokenKey { kid } in keys {
            say!("tokens that {kid} signed are refused from now on");
        }
    } else if token_keys.is_none_or(|keys| !keys.is_empty()) {
        note!(
            "note: its token key stays valid, and so do the tokens that it signed. To retire it: roost node remove \
             {node} --retire-keys"
        );
    }
    Ok(())
}

#[derive(Deserialize)]
struct Inviting {
    node: u64,
    nodes: BTreeMap<u64, Member>,
}

#[derive(Deserialize)]
struct Member {
    client_addr: String,
}

async fn invite(
    replaces: Option<u64>,
    retire_keys: bool,
    lasts: Duration,
    target: &Target,
) -> anyhow::Result<()> {
    let keys = target.folders.open_keys()?;
    let cluster: Inviting = ask(target, Method::GET, "/v1/cluster", None).await?;
    if let Some(node) = replaces.filter(|node| !cluster.nodes.contains_key(node)) {
        bail!("node {node} does not belong to this cluster");
    }
    let told = cluster.nodes.get(&cluster.node).map(|member| member.client_addr.clone());
    let address = told.context("the node does not say where it is reached")?;
    let address = match address.parse::<SocketAddr>() {
        Ok(any) if any.ip().is_unspecified() => own_address(any.port())?,
        _ => address,
    };
    let secret = keys.invite(lasts, replaces)?.to_string();
    if retire_keys {
        keys.retire_keys_with(&secret)?;
    }
    let invitation = Invitation { address, secret, authority: digest(keys.ca()) };
    say!("roost join {invitation}");
    if let Some(node) = replaces.filter(|_| !retire_keys) {
        note!(
            "note: the token key of node {node} stays valid, and so do the tokens that it signed. --retire-keys \
             retires it when the node leaves"
        );
    }
    if is_loopback(&invitation.address) {
        note!(
            "note: this node is reached from this machine alone. For others, start it with --listen and \
             --peer-listen at an address that they reach, and invite again"
        );
    }
    Ok(())
}

/// An address of this machine that others may reach.
fn own_address(port: u16) -> anyhow::Result<String> {
    let found =
        if_addrs::get_if_addrs()?.into_iter().find(|one| !one.is_loopback() && one.ip().is_ipv4());
    let found = found.context("this machine has no address; name it with `advertise`")?;
    Ok(SocketAddr::new(found.ip(), port).to_string())
}

fn check_address(peer_addr: &str) -> anyhow::Result<()> {
    if host_of(peer_addr).is_none() {
        bail!("{peer_addr:?} is not host:port");
    }
    Ok(())
}

async fn add(node: u64, peer_addr: &str, target: &Target) -> anyhow::Result<()> {
    check_address(peer_addr)?;
    let mut told = false;
    loop {
        let wish = Some(json!({ "node": node, "peer_addr": peer_addr }));
        let added: Added = ask(target, Method::POST, "/v1/cluster/nodes", wish).await?;
        if added.voter {
            say!("node {node} belongs to the cluster, and votes");
            return Ok(());
        }
        if !std::mem::replace(&mut told, true) {
            note!("node {node} is taking over what the others have …");
        }
        sleep(PAUSE).await;
    }
}

async fn ask<T: for<'a> Deserialize<'a>>(
    target: &Target,
    method: Method,
    path: &str,
    wish: Option<Value>,
) -> anyhow::Result<T> {
    let api = target.api()?;
    let wish = wish.map(|wish| Bytes::from(wish.to_string()));
    Ok(api.ask(0, method, path, wish, Instant::now() + PATIENCE).await?)
}
