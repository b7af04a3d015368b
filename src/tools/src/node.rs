//! `roost node`: manages cluster membership and leadership.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use reqwest::Method;
use roost_api::authority::{TOKEN_KEYS_PATH, TokenKeys};
use roost_api::cluster::{CLUSTER_PATH, NodeStatus};
use roost_api::nodes::{
    DEMOTE_PATH, LEADER_PATH, LeaderMoved, NODE_PATH, NODES_PATH, NewLeader, NewNode, NodeAdded,
    NodeAddress, NodeMoved, NodeRemoved, PROMOTE_PATH, RemovedNodeKey, RoleChanged,
};
use roost_api::verdict::{CLOCK_PATH, ClockAccepted};
use roost_cluster::MAX_NODES;
use roost_config::host_of;
use tokio::time::sleep;

use super::api::is_loopback;
use super::exit::{Cause, Failure};
use super::output::{note, say, time};
use super::status::verdict;
use super::target::Target;
use crate::invitation::{Invitation, digest};

/// Poll interval while a new node catches up.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Invite, add, move, replace, promote, demote or remove a node, or transfer leadership
///
/// Any node accepts these commands while the cluster has a quorum. They are safe to retry.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost node invite
  roost node replace 3
  roost node add 4 10.0.0.4:7071
  roost node promote 4
  roost node remove 3
  roost node lead 2 --data /var/lib/roost")]
pub struct Node {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Add a new node that is already running, and wait until it is a member
    Add {
        /// The new node's ID, higher than any that the cluster has ever used
        node: u64,
        /// The node's peer address
        #[arg(value_name = "HOST:PORT")]
        peer_addr: String,
        /// Add it as a replica: a node that serves clients but never votes
        #[arg(long)]
        replica: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Print a single-use `roost join …` command for a new machine
    ///
    /// Run this on any machine whose node is running. The invitation is valid only at that node, and ends when the token
    /// that requested it is revoked, or its key retired.
    Invite {
        /// End this node's open invitations instead
        #[arg(long, conflicts_with = "lasts")]
        cancel: bool,
        /// How long the invitation is valid
        #[arg(long, value_name = "TIME", default_value = "1h", value_parser = roost_config::duration::parse)]
        lasts: Duration,
        #[command(flatten)]
        target: Target,
    },
    /// Print a single-use `roost join …` command for a machine that replaces a node
    ///
    /// The old node need not be running. The new one takes its role, voter or replica, and the old one is then removed.
    Replace {
        /// The ID of the node to replace
        node: u64,
        /// Also retire the node's token keys, so that the tokens it signed are refused
        #[arg(long)]
        retire_keys: bool,
        /// How long the invitation is valid
        #[arg(long, value_name = "TIME", default_value = "1h", value_parser = roost_config::duration::parse)]
        lasts: Duration,
        #[command(flatten)]
        target: Target,
    },
    /// Change the peer address of a node that moved with its data
    ///
    /// A node announces its new address itself, unless it listens on all addresses (0.0.0.0).
    Move {
        /// The node ID
        node: u64,
        /// The node's new peer address
        #[arg(value_name = "HOST:PORT")]
        peer_addr: String,
        #[command(flatten)]
        target: Target,
    },
    /// Remove a node from the cluster, whether or not it is running
    ///
    /// The tokens that it signed stay valid, unless its keys are retired.
    Remove {
        /// The node ID
        node: u64,
        /// Also retire the node's token keys, so that the tokens it signed are refused
        #[arg(long)]
        retire_keys: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Make a replica a voter, once it has caught up
    Promote {
        /// The node ID
        node: u64,
        #[command(flatten)]
        target: Target,
    },
    /// Make a voter a replica: a node that serves clients but never votes
    ///
    /// A leader transfers leadership first. The only voter cannot be demoted.
    Demote {
        /// The node ID
        node: u64,
        #[command(flatten)]
        target: Target,
    },
    /// Transfer leadership to a node
    Lead {
        /// The ID of the new leader
        node: u64,
        #[command(flatten)]
        target: Target,
    },
    /// Accept clocks that are behind the cluster's log
    ///
    /// Tokens expire by the latest time that the log has reached. Run this if the clocks were ahead, and are right now.
    /// Tokens that had expired in between are valid again.
    AcceptClock(Target),
}

impl Node {
    pub async fn run(self) -> anyhow::Result<()> {
        match self.action {
            Action::Add { node, peer_addr, replica, target } => {
                add(NewNode { node, peer_addr, replica }, &target).await
            }
            Action::Promote { node, target } => promote(node, &target).await,
            Action::Demote { node, target } => {
                let path = DEMOTE_PATH.fill([&node]);
                let _: RoleChanged = target.api()?.fetch(Method::POST, &path).await?;
                say!("node {node} is now a replica");
                Ok(())
            }
            Action::Invite { cancel: true, target, .. } => {
                let count = target.folders.open_keys()?.cancel_invitations()?;
                say!("open invitations of this node that have ended: {count}");
                Ok(())
            }
            Action::Invite { lasts, target, .. } => invite(None, false, lasts, &target).await,
            Action::Replace { node, retire_keys, lasts, target } => {
                invite(Some(node), retire_keys, lasts, &target).await
            }
            Action::Move { node, peer_addr, target } => {
                check_address(&peer_addr)?;
                let path = NODE_PATH.fill([&node]);
                let NodeMoved { peer_addr, .. } =
                    target.api()?.submit(Method::PUT, &path, &NodeAddress { peer_addr }).await?;
                say!("the peer address of node {node} is now {peer_addr}");
                Ok(())
            }
            Action::Remove { node, retire_keys, target } => {
                remove(node, retire_keys, &target).await
            }
            Action::AcceptClock(target) => {
                let accepted: ClockAccepted = target.api()?.fetch(Method::POST, CLOCK_PATH).await?;
                say!("tokens expire by the cluster's clocks, which show {}", time(accepted.now_ms));
                Ok(())
            }
            Action::Lead { node, target } => {
                let _: LeaderMoved =
                    target.api()?.submit(Method::POST, LEADER_PATH, &NewLeader { node }).await?;
                say!("node {node} leads");
                Ok(())
            }
        }
    }
}

async fn remove(node: u64, retire_keys: bool, target: &Target) -> anyhow::Result<()> {
    let query = if retire_keys { "?retire_keys=true" } else { "" };
    let path = NODE_PATH.fill([&node]) + query;
    let NodeRemoved { token_keys, .. } = target.api()?.fetch(Method::DELETE, &path).await?;
    say!("node {node} is no longer a member of the cluster");
    if retire_keys {
        let keys = token_keys.context("an older node answered: the token keys were not retired")?;
        for RemovedNodeKey { kid, .. } in keys {
            say!("tokens that {kid} signed are refused from now on");
        }
        note!(
            "note: unless you keep ca.key off the machines, node {node} has a copy, even as a replica, and its holder can \
             act as any node. If the machine was stolen, also run: roost keys rotate-ca start"
        );
    } else if token_keys.is_none_or(|keys| !keys.is_empty()) {
        note!(
            "note: its token key stays valid, and so do the tokens that it signed. To retire it: roost node remove \
             {node} --retire-keys"
        );
    }
    Ok(())
}

async fn invite(
    replaces: Option<u64>,
    retire_keys: bool,
    lasts: Duration,
    target: &Target,
) -> anyhow::Result<()> {
    let keys = target.folders.open_keys()?;
    let cluster: NodeStatus = target.api()?.fetch(Method::GET, CLUSTER_PATH).await?;
    if let Some(node) = replaces.filter(|node| !cluster.nodes.contains_key(node)) {
        bail!("node {node} is not a member of this cluster");
    }
    let judged = verdict::find(target, &target.survey().await?).await;
    // A full disk is a reason to replace a node.
    if !judged.sends && judged.code != "disk_full" {
        let why =
            format!("no node can join now: {}. `roost status` says what to do", judged.reason);
        return Err(Failure::new(Cause::Unhealthy, why).into());
    }
    if replaces.is_none() && cluster.nodes.len() >= MAX_NODES {
        bail!(
            "a cluster has at most {MAX_NODES} nodes, voters and replicas together: remove a node first"
        );
    }
    let reported = cluster.nodes.get(&cluster.node).map(|member| member.client_addr.clone());
    let address = reported.context("the node did not report its address")?;
    let address = match address.parse::<SocketAddr>() {
        Ok(any) if any.ip().is_unspecified() => own_address(any.port())?,
        _ => address,
    };
    let TokenKeys { provenance, .. } = target.api()?.fetch(Method::GET, TOKEN_KEYS_PATH).await?;
    let secret = keys.invite_by(provenance, lasts, replaces)?.to_string();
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
            "note: this node is reachable only from this machine. For other machines, start it \
             with --listen and --peer-listen on an address that they can reach, and invite again"
        );
    }
    Ok(())
}

/// An address of this machine that others may reach.
fn own_address(port: u16) -> anyhow::Result<String> {
    let found =
        if_addrs::get_if_addrs()?.into_iter().find(|one| !one.is_loopback() && one.ip().is_ipv4());
    let found = found.context("cannot determine this machine's address; set `advertise`")?;
    Ok(SocketAddr::new(found.ip(), port).to_string())
}

fn check_address(peer_addr: &str) -> anyhow::Result<()> {
    if host_of(peer_addr).is_none() {
        bail!("{peer_addr:?} is not host:port");
    }
    Ok(())
}

async fn promote(node: u64, target: &Target) -> anyhow::Result<()> {
    let (path, mut reported) = (PROMOTE_PATH.fill([&node]), false);
    while !target.api()?.fetch::<RoleChanged>(Method::POST, &path).await?.voter {
        if !std::mem::replace(&mut reported, true) {
            note!("node {node} is catching up …");
        }
        sleep(POLL_INTERVAL).await;
    }
    say!("node {node} is now a voter");
    Ok(())
}

async fn add(request: NewNode, target: &Target) -> anyhow::Result<()> {
    check_address(&request.peer_addr)?;
    let node = request.node;
    let mut reported = false;
    loop {
        let added: NodeAdded = target.api()?.submit(Method::POST, NODES_PATH, &request).await?;
        if added.is_done() {
            let role = if added.replica { "a replica in" } else { "a voting member of" };
            say!("node {node} is now {role} the cluster");
            return Ok(());
        }
        if !std::mem::replace(&mut reported, true) {
            note!("node {node} is catching up …");
        }
        sleep(POLL_INTERVAL).await;
    }
}
