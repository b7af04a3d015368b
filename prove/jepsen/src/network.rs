//! The test network: a namespace and an address per node, one bridge, and nftables rules for partitions. The runner and
//! its clients use the bridge's address.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use crate::sandbox;
use crate::shell::{sh, with_input};

/// The port for clients, on every node.
pub(crate) const CLIENT_PORT: u16 = 25_070;
/// The port for peers, on every node.
pub(crate) const PEER_PORT: u16 = 25_071;

/// Whether each node has a namespace of its own.
static IS_DIVIDED: AtomicBool = AtomicBool::new(false);

/// A node's IP address; a loopback address unless it has a namespace.
pub(crate) fn address(node: u64) -> String {
    if IS_DIVIDED.load(Relaxed) { format!("10.77.0.{node}") } else { format!("127.0.77.{node}") }
}

/// The nodes' subnet.
pub(crate) const SUBNET: &str = "10.77.0.0/24";
/// The clients' address.
pub(crate) const CLIENTS: &str = "10.77.0.254";

/// The command prefix that runs a program in a node's namespace.
pub(crate) fn at(node: u64) -> String {
    if IS_DIVIDED.load(Relaxed) { format!("ip netns exec n{node}") } else { "env".to_owned() }
}

/// Makes the sandbox's loopback addresses usable.
pub(crate) async fn make_loopback() -> anyhow::Result<()> {
    if sandbox::inside() { sh("ip link set lo up").await.map(drop) } else { Ok(()) }
}

/// Makes the bridge and the nodes' namespaces. The names are private to the sandbox.
pub(crate) async fn make(nodes: u64) -> anyhow::Result<()> {
    if !sandbox::inside() {
        return Ok(());
    }
    // `ip netns` keeps its names below /run.
    sh("mount -t tmpfs tmpfs /run").await?;
    IS_DIVIDED.store(true, Relaxed);
    sh("ip link add br0 type bridge").await?;
    sh(&format!("ip addr add {CLIENTS}/24 dev br0")).await?;
    sh("ip link set br0 up").await?;
    for node in 1..=nodes {
        sh(&format!("ip netns add n{node}")).await?;
        sh(&format!("ip link add v{node} type veth peer name eth0 netns n{node}")).await?;
        sh(&format!("ip link set v{node} master br0 up")).await?;
        sh(&format!("ip -n n{node} addr add {}/24 dev eth0", address(node))).await?;
        sh(&format!("ip -n n{node} link set eth0 up")).await?;
        sh(&format!("ip -n n{node} link set lo up")).await?;
        with_input(&format!("{} nft -f -", at(node)), RULES).await?;
    }
    Ok(())
}

const RULES: &str = "\
table inet jepsen {
    set cut {
        type ipv4_addr
    }
    chain in {
        type filter hook input priority 0
        policy accept
        ip saddr @cut drop
    }
}
";

/// Drops a node's incoming packets from these nodes; 0 means the clients.
pub(crate) async fn block(node: u64, to: &BTreeSet<u64>) -> anyhow::Result<()> {
    let mut script = "flush set inet jepsen cut\n".to_owned();
    for &other in to {
        let address = if other == 0 { CLIENTS.to_owned() } else { address(other) };
        // Writing into a string cannot fail.
        let _ = writeln!(script, "add element inet jepsen cut {{ {address} }}");
    }
    with_input(&format!("{} nft -f -", at(node)), &script).await?;
    Ok(())
}
