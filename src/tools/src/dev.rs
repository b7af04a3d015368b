//! `roost dev`: a whole cluster on this machine, one process a node.
//!
//! ```text
//! DATA/
//!   cluster.toml   the nodes' addresses, for the other commands
//!   keys/          shared by all nodes
//!   node-1/ …      a data folder each
//!   ship/          with `--site`: a second such folder
//! ```
//!
//! The supervisor holds the writing end of every node's stdin. A node stops when that pipe ends, so
//! none outlives the supervisor, however that ends. A node that ends by itself is started again,
//! after a pause that grows while it fails before it was ready.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, TryLockError};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;

use anyhow::{Context as _, bail};
use clap::Args;
use roost_cluster::host;
use roost_config::keys::ClusterKeys;
use roost_config::{
    DEFAULT_DATA, DEFAULT_LISTEN, FILE_NAME, LOCK_FILE, PeerLatency, Settings, path_parser,
};
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Notify, Semaphore, mpsc, watch};

use super::folder::{CLUSTER_FILE, Description, NODE_FILE, NodeEntry};
use super::open::invite;
use super::output::{announce, invocation, note};
use super::search::enable_by_default;
use super::target::{Folders, Target};
use crate::output::data_flag;
use keeper::{Controls, Event, await_predecessor, supervise};

mod keeper;
mod site;

/// The line that a `roost dev` node prints once it is ready.
pub const READY: &str = "ready";
/// The stdout prefix, before a node ID, by which a chat page asks to kill that node.
pub const KILL: &str = "kill ";
/// The nodes' default log filter.
const DEFAULT_LOG: &str = "warn,openraft=off";
/// The default size of a new cluster.
const DEFAULT_NODES: u16 = 3;
/// The distance between consecutive nodes' client ports.
const PORT_STEP: u16 = 10;

/// Run a local cluster for development
///
/// Runs one process per node, on loopback. The client ports are --port, --port + 10, …, and each peer port is one
/// above its client port. Ctrl-C stops all nodes; the next start reuses the data. Other `roost serve` settings come
/// from environment variables and roost.toml, except node IDs, addresses and keys, which this command chooses. Search
/// is on, unless `roost search disable` has turned it off.
#[derive(Debug, Clone, Args)]
#[command(after_help = "\
Examples:
  roost dev --nodes 3
  roost dev --site
  roost dev --nodes 5 --port 8000 --data /tmp/five")]
pub struct Dev {
    /// The number of nodes [default: as many as the data directory has, else 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: Option<u16>,
    /// The first node's client port [default: the one recorded in the data directory, else 7070]
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Also run a site of one node at --port + 100, with a link to this cluster that Enter or SIGUSR1 cuts and restores
    #[arg(long, conflicts_with = "metrics_listen")]
    site: bool,
    /// The directory for keys and data [default: from the configuration file, else ./roost-data]
    #[arg(long, env = "ROOST_DATA", value_name = "DIR", value_parser = path_parser())]
    data: Option<PathBuf>,
    /// The configuration file for all nodes [default: ./roost.toml, if it exists]
    #[arg(long, env = "ROOST_CONFIG", value_name = "FILE", value_parser = path_parser())]
    config: Option<PathBuf>,
    /// The storage engine for new nodes, fjall or sled; existing nodes keep theirs [default: fjall]
    #[arg(long, env = "ROOST_ENGINE", value_name = "NAME", value_parser = ["fjall", "sled"])]
    engine: Option<String>,
    /// The expected round trip between nodes plus the time of a disk sync, from 1ms to 2s [default: from the
    /// configuration file, else 70ms]
    #[arg(long, env = "ROOST_PEER_LATENCY", value_name = "TIME", allow_hyphen_values = true)]
    peer_latency: Option<PeerLatency>,
    /// The nodes' log filter [default: from the configuration file, else warn,openraft=off]
    #[arg(long, env = "ROOST_LOG", value_name = "FILTER")]
    log: Option<String>,
    /// The address of the first node's metrics; the other nodes get the following ports [default: the client ports]
    #[arg(long, env = "ROOST_METRICS_LISTEN", value_name = "IP:PORT")]
    metrics_listen: Option<SocketAddr>,
}

/// The cluster to run.
struct Cluster {
    /// The flags, completed from the settings file.
    settings: Dev,
    data: PathBuf,
    log: String,
}

impl Dev {
    /// Runs the cluster until a signal stops it.
    pub async fn run(self) -> anyhow::Result<()> {
        let cluster = self.resolve_settings()?;
        let description = cluster.prepare()?;
        if !cluster.settings.site {
            return cluster
                .run(&description, async || cluster.print_welcome(&description).await)
                .await;
        }
        let port = first_port(&description).context("the cluster has no node")?;
        let site_port = port.saturating_add(site::SITE_PORT_OFFSET);
        let settings = Self {
            nodes: Some(1),
            port: Some(site_port),
            metrics_listen: None,
            site: false,
            ..cluster.settings.clone()
        };
        let site =
            Cluster { settings, data: cluster.data.join(site::NAME), log: cluster.log.clone() };
        let (of_site, ready) = (site.prepare()?, Semaphore::new(0));
        let both = async {
            let count = async || ready.add_permits(1);
            tokio::try_join!(cluster.run(&description, count), site.run(&of_site, count)).map(drop)
        };
        let link = async {
            let _both = ready.acquire_many(2).await?;
            site::run(&cluster.data, port).await
        };
        tokio::select! {
            result = both => result,
            result = link => result,
        }
    }

    /// Merges the file's cluster-wide settings, and reports the others.
    fn resolve_settings(mut self) -> anyhow::Result<Cluster> {
        let file = match &self.config {
            Some(path) => Settings::from_file(path)?,
            None => Settings::from_file_if_there(FILE_NAME.as_ref())?.unwrap_or_default(),
        };
        let own = [
            ("node_id", file.node_id.is_some()),
            ("listen", file.listen.is_some()),
            ("peer_listen", file.peer_listen.is_some()),
            ("advertise", file.advertise.is_some()),
            ("peers", file.peers.is_some()),
            ("keys", file.keys.is_some()),
        ];
        let own: Vec<_> = own.iter().filter(|(_, is_set)| *is_set).map(|(name, _)| *name).collect();
        if !own.is_empty() {
            note!(
                "`roost dev` chooses {} for its nodes itself; the values in the file apply only \
                 to `roost serve`",
                own.join(", ")
            );
        }
        let log = self.log.take().filter(|filter| !filter.is_empty()).or(file.log);
        let data = self.data.take().or(file.data).unwrap_or_else(|| DEFAULT_DATA.into());
        self.metrics_listen = self.metrics_listen.or(file.metrics_listen);
        self.config = self.config.map(std::path::absolute).transpose()?;
        Ok(Cluster { settings: self, data, log: log.unwrap_or_else(|| DEFAULT_LOG.to_owned()) })
    }
}

impl Cluster {
    async fn run(&self, description: &Description, on_ready: impl AsyncFn()) -> anyhow::Result<()> {
        let _lock = self.lock()?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        let (stop, stopped) = watch::channel(false);
        let (events, mut received) = mpsc::channel(16);
        let mut kills = BTreeMap::new();
        for node in &description.nodes {
            let command = self.node_command(node, description)?;
            let controls = Controls { stop: stopped.clone(), kill: Arc::new(Notify::new()) };
            kills.insert(node.id, Arc::clone(&controls.kill));
            let (id, events) = (node.id, events.clone());
            let folder = folder_of(&self.data, id);
            host::spawn(async move {
                await_predecessor(&folder).await;
                supervise(id, command, controls, events).await;
            });
        }
        drop(events);
        let mut waiting: BTreeSet<u64> = kills.keys().copied().collect();
        let mut keepers = description.nodes.len();
        let mut failure = None;
        while keepers > 0 {
            tokio::select! {
                _ = interrupt.recv(), if !*stop.borrow() => self.begin_stop(&stop),
                _ = terminate.recv(), if !*stop.borrow() => self.begin_stop(&stop),
                event = received.recv() => match event {
                    Some(Event::Ready(node)) => {
                        if waiting.remove(&node) && waiting.is_empty() {
                            self.enable_search().await;
                            on_ready().await;
                        }
                    }
                    // A node that is already down must not be killed after its restart.
                    Some(Event::Kill(node)) => {
                        if let Some(kill) = kills.get(&node) {
                            kill.notify_waiters();
                        }
                    }
                    Some(Event::Failed(node, end)) => {
                        failure.get_or_insert(format!("node {node} {end}; see its last log lines for the cause"));
                        stop.send_replace(true);
                    }
                    Some(Event::Ended) => keepers -= 1,
                    None => break,
                },
            }
        }
        match failure {
            Some(failure) => bail!(failure),
            None => Ok(()),
        }
    }

    fn begin_stop(&self, stop: &watch::Sender<bool>) {
        // With a site, that says it for both.
        if !self.settings.site {
            announce!("Stopping …");
        }
        stop.send_replace(true);
    }

    /// Creates the data directory and its keys, or validates an existing one.
    fn prepare(&self) -> anyhow::Result<Description> {
        let path = self.data.join(CLUSTER_FILE);
        if self.data.join(NODE_FILE).exists() {
            bail!(
                "{} holds a node of `roost serve`; specify another directory with --data",
                self.data.display()
            );
        }
        let description = match Description::read(&path)? {
            Some(found) => self.check(found)?,
            None => describe(
                self.settings.nodes.unwrap_or(DEFAULT_NODES),
                self.settings.port.unwrap_or(DEFAULT_LISTEN.port()),
            )?,
        };
        ClusterKeys::open_or_create(&self.data.join("keys"))?;
        description.write(&path)?;
        Ok(description)
    }

    /// Checks that the existing cluster matches the flags, since its membership and addresses are fixed in its log.
    fn check(&self, found: Description) -> anyhow::Result<Description> {
        let (count, folder) = (found.nodes.len(), self.data.display());
        let hint = "or specify another directory with --data";
        if self.settings.nodes.is_some_and(|nodes| usize::from(nodes) != count) {
            bail!(
                "{folder} holds a cluster of {count} nodes; start it with --nodes {count}, {hint}"
            );
        }
        let port =
            first_port(&found).with_context(|| format!("{folder}/{CLUSTER_FILE} names no node"))?;
        if self.settings.port.is_some_and(|requested| requested != port) {
            bail!("{folder} holds a cluster on port {port}; start it with --port {port}, {hint}");
        }
        Ok(Description { keys: "keys".into(), ..found })
    }

    /// Locks the directory against a second supervisor until the returned file is dropped.
    fn lock(&self) -> anyhow::Result<File> {
        let path = self.data.join(LOCK_FILE);
        let file =
            File::create(&path).with_context(|| format!("cannot create {}", path.display()))?;
        match file.try_lock() {
            Ok(()) => Ok(file),
            Err(TryLockError::WouldBlock) => {
                bail!(
                    "a cluster is already running on {}; stop it first, or use another --data",
                    self.data.display()
                )
            }
            Err(TryLockError::Error(error)) => {
                Err(error).with_context(|| format!("cannot lock {}", path.display()))
            }
        }
    }

    fn node_command(&self, node: &NodeEntry, description: &Description) -> anyhow::Result<Command> {
        let peers: Vec<_> =
            description.nodes.iter().map(|node| format!("{}={}", node.id, node.peer)).collect();
        let data = std::path::absolute(&self.data)?;
        let folder = data.join(format!("node-{}", node.id));
        let metrics = self.settings.metrics_listen.map(|first| {
            let port = u16::try_from(u64::from(first.port()) + node.id - 1);
            port.map(|port| SocketAddr::new(first.ip(), port))
                .context("--metrics-listen: the port is too high")
        });
        let metrics = metrics.transpose()?;
        let mut command =
            Command::new(std::env::current_exe().context("cannot find the roost binary")?);
        std::fs::create_dir_all(&folder)
            .with_context(|| format!("cannot create {}", folder.display()))?;
        command
            .arg("serve")
            .arg("--stop-on-stdin-eof")
            .args(["--node-id", &node.id.to_string()])
            .args(["--listen", &node.client, "--peer-listen", &node.peer])
            .args(["--peers", &peers.join(",")])
            // Nodes on loopback are reached where they listen, whatever a variable or the file says.
            .args(["--advertise", ""])
            .args(["--log", &self.log])
            .args(self.settings.engine.iter().flat_map(|engine| ["--engine", engine]))
            .args(self.settings.peer_latency.map(|latency| format!("--peer-latency={latency}")))
            .args(metrics.map(|address| format!("--metrics-listen={address}")))
            .arg("--keys")
            .arg(data.join("keys"))
            .arg("--data")
            .arg(&folder)
            .args(
                self.settings
                    .config
                    .iter()
                    .flat_map(|file| ["--config".as_ref(), file.as_os_str()]),
            )
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        Ok(command)
    }

    async fn enable_search(&self) {
        if let Err(why) = async { enable_by_default(&target_of(&self.data).api()?).await }.await {
            note!("cannot turn search on: {why:#}");
        }
    }

    async fn print_welcome(&self, description: &Description) {
        announce!("A cluster of {} is ready:", description.nodes.len());
        for node in &description.nodes {
            announce!(
                "  node {}  http://{1}, ws://{1}/v1/ws and QUIC; data in {2}",
                node.id,
                node.client,
                folder_of(&self.data, node.id).display()
            );
        }
        if let Some(node) = description.nodes.first() {
            invite(&node.client, &self.data, &self.data.join("keys")).await;
        }
        let data = data_flag(&self.data);
        announce!("");
        announce!("In another terminal:");
        let roost = invocation();
        announce!("  {roost} tail --as bob{data}");
        announce!("  {roost} send --as alice --to bob \"hi\"{data}");
        announce!("  {roost} status{data}");
        if let Some(node) = description.nodes.first() {
            announce!("  curl http://{}/healthz", node.client);
        }
        announce!("Ctrl-C stops all nodes; the next `roost dev` reuses the data.");
    }
}

/// The nodes of a new cluster.
fn describe(nodes: u16, port: u16) -> anyhow::Result<Description> {
    let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)).to_string();
    let nodes = (0..nodes).map(|index| {
        let client =
            port.checked_add(index * PORT_STEP).filter(|port| *port > 0 && *port < u16::MAX);
        let client = client
            .with_context(|| format!("--port {port}: too high for the ports of {nodes} nodes"))?;
        Ok(NodeEntry {
            id: u64::from(index) + 1,
            client: address(client),
            peer: address(client + 1),
        })
    });
    Ok(Description { keys: "keys".into(), nodes: nodes.collect::<anyhow::Result<_>>()? })
}

fn first_port(description: &Description) -> Option<u16> {
    Some(description.nodes.first()?.client.parse::<SocketAddr>().ok()?.port())
}

fn target_of(data: &Path) -> Target {
    let folders = Folders { data: Some(data.to_owned()), keys: Some(data.join("keys")) };
    Target { folders, addr: Vec::new(), token: None }
}

fn folder_of(data: &Path, node: u64) -> PathBuf {
    data.join(format!("node-{node}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dev(nodes: impl Into<Option<u16>>, port: impl Into<Option<u16>>, data: &Path) -> Cluster {
        let (nodes, port, data) = (nodes.into(), port.into(), data.into());
        let settings = Dev {
            metrics_listen: None,
            site: false,
            nodes,
            port,
            data: None,
            config: None,
            engine: None,
            peer_latency: None,
            log: None,
        };
        Cluster { settings, data, log: "warn".into() }
    }

    #[test]
    fn nodes_stand_ten_ports_apart_with_the_peer_port_after_each() {
        let temp = tempfile::tempdir().unwrap();
        let nodes = dev(None, None, temp.path()).prepare().unwrap().nodes;
        let ports: Vec<_> =
            nodes.iter().map(|node| (node.id, node.client.as_str(), node.peer.as_str())).collect();
        let expected = [
            (1, "127.0.0.1:7070", "127.0.0.1:7071"),
            (2, "127.0.0.1:7080", "127.0.0.1:7081"),
            (3, "127.0.0.1:7090", "127.0.0.1:7091"),
        ];
        assert_eq!(ports, expected);
        assert!(dev(3, 65_530, &temp.path().join("other")).prepare().is_err());
    }

    #[test]
    fn a_second_start_continues_with_the_same_nodes() {
        let temp = tempfile::tempdir().unwrap();
        let first = dev(5, 8000, temp.path()).prepare().unwrap();
        assert_eq!(dev(None, None, temp.path()).prepare().unwrap(), first);
        assert_eq!(dev(5, 8000, temp.path()).prepare().unwrap(), first);
    }

    #[test]
    fn a_folder_of_another_kind_size_or_address_is_refused() {
        let temp = tempfile::tempdir().unwrap();
        dev(3, 7070, temp.path()).prepare().unwrap();
        let refusal = |dev: Cluster| dev.prepare().unwrap_err().to_string();
        assert!(refusal(dev(5, None, temp.path())).contains("3 nodes"));
        assert!(refusal(dev(3, 8080, temp.path())).contains("port 7070"));
        std::fs::write(temp.path().join(NODE_FILE), "").unwrap();
        assert!(refusal(dev(3, 7070, temp.path())).contains("roost serve"));
    }
}
