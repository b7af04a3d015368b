//! Starts, kills and queries `roost serve` processes, each in its own network namespace.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, bail};
use parking_lot::Mutex;
use roost_client::protocol::Token;
use roost_client::{ConnectOptions, Endpoint, Transport, Trust};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::process::{Child, Command};
use tokio::time::Instant;

use crate::clocks;
use crate::disk::LossyDisk;
use crate::links::Links;
use crate::nemesis::Kind;
use crate::network::{self, CLIENT_PORT, PEER_PORT};
use crate::options::Options;
use crate::shell::sh;

mod http_requests;
mod corruption;
mod planned;
mod replacing;
mod roles;
mod backups;
mod versions;

pub(crate) use backups::Saved;
pub(crate) use corruption::Damage;
pub(crate) use replacing::Gone;

/// Timeout for a node to become ready, or for the cluster to converge.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Poll interval.
const POLL: Duration = Duration::from_millis(50);
/// Graceful shutdown timeout.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// The cluster under test.
pub(crate) struct Cluster {
    binary: PathBuf,
    /// The binary that nodes run before the upgrade.
    before: Option<PathBuf>,
    /// The newest state machine version of the program that they start with.
    first_version: u64,
    folder: PathBuf,
    settings: Vec<String>,
    clocks: bool,
    /// Whether nodes verify their whole store at startup, and reject an inconsistent one.
    verifying: AtomicBool,
    nodes: Vec<Mutex<Node>>,
    /// Held while a node is replaced or its store corrupted, so that at most one node is permanently lost at a time.
    replacing: tokio::sync::Mutex<()>,
    /// A disk for each node, where the faults need them.
    disks: Vec<LossyDisk>,
    /// The packet delay and loss injector.
    pub(crate) links: Arc<Links>,
    /// Unexpected node exits.
    ended: Mutex<Vec<String>>,
    /// The newest backup.
    saved: Mutex<Option<Saved>>,
    http: reqwest::Client,
    admin: String,
}

#[derive(Default)]
struct Node {
    process: Option<Child>,
    paused: bool,
    /// Whether a fault permits it to exit.
    may_end: bool,
    /// The number of active faults that keep the node down.
    held: u32,
    /// Whether it runs the binary under test rather than the older one.
    upgraded: bool,
    /// Whether the node uses its alternate peer port.
    moved: bool,
    /// Its invitation, if it replaced another node.
    invitation: Option<String>,
    /// The sources whose packets it drops, by fault.
    blocked_sources: Vec<(u64, BTreeSet<u64>)>,
}

impl Cluster {
    /// Makes the keys and starts all nodes of a new cluster.
    pub(crate) async fn start(
        options: &Options,
        folder: PathBuf,
        links: Arc<Links>,
    ) -> anyhow::Result<Self> {
        let mut cluster = Self {
            binary: options.binary()?,
            before: options.before.as_deref().map(Path::canonicalize).transpose()?,
            first_version: 0,
            settings: options.settings(),
            clocks: options.kinds().contains(&Kind::Clock),
            // A simulated power cut does not reboot the machine, so a node on sled would not detect it.
            verifying: AtomicBool::new(options.engine == "sled"),
            disks: Vec::new(),
            links,
            nodes: (0..options.nodes).map(|_| Mutex::default()).collect(),
            replacing: tokio::sync::Mutex::default(),
            ended: Mutex::default(),
            saved: Mutex::default(),
            http: reqwest::Client::builder().timeout(Duration::from_secs(5)).build()?,
            admin: String::new(),
            folder,
        };
        let (keys, peers) = (cluster.keys(), cluster.peers());
        // Keys that an older program made serve the newer ones.
        let roost = cluster.before.as_ref().unwrap_or(&cluster.binary).display();
        let init = format!("{roost} keys init --out {} --nodes {peers}", keys.display());
        sh(&init).await?;
        cluster.admin = cluster.token("--admin").await?;
        if options.needs_disks() {
            for node in cluster.numbers() {
                fs::create_dir_all(cluster.data(node))?;
                let disk = LossyDisk::mount(&cluster.data(node));
                cluster.disks.push(disk.context("cannot mount a disk (FUSE)")?);
                cluster.disk(node).set_base_sync(options.lasting.sync_time.unwrap_or_default());
            }
        }
        cluster.launch_all().await?;
        cluster.first_version = cluster.supported_version().await?;
        Ok(cluster)
    }

    /// The nodes' numbers, from 1.
    pub(crate) fn numbers(&self) -> Vec<u64> {
        (1..=self.nodes.len() as u64).collect()
    }

    fn node(&self, node: u64) -> &Mutex<Node> {
        &self.nodes[node as usize - 1]
    }

    fn keys(&self) -> PathBuf {
        self.folder.join("keys")
    }

    /// A node's data folder.
    pub(crate) fn data(&self, node: u64) -> PathBuf {
        self.folder.join(format!("node-{node}"))
    }

    /// A node's disk.
    ///
    /// # Panics
    /// If no fault of the run needs disks.
    pub(crate) fn disk(&self, node: u64) -> &LossyDisk {
        self.disks.get(node as usize - 1).expect("disks are mounted for the faults that need them")
    }

    /// Sets a node's clock offset.
    pub(crate) fn set_clock(&self, node: u64, offset_ms: i64) -> anyhow::Result<()> {
        clocks::set(&self.clock(node), offset_ms)
    }

    fn clock(&self, node: u64) -> PathBuf {
        self.folder.join(format!("clock-{node}"))
    }

    /// Sets whether a node may exit on its own.
    pub(crate) fn may_end(&self, node: u64, may: bool) {
        self.poll_exits();
        self.node(node).lock().may_end = may;
    }

    /// Records an error if the node survived a fault that should have stopped it.
    pub(crate) fn must_have_ended(&self, node: u64) {
        self.poll_exits();
        if self.node(node).lock().process.is_some() {
            self.ended.lock().push(format!("node {node} went on after a sync that failed"));
        }
    }

    /// The path of a node's output log.
    pub(crate) fn log(&self, node: u64) -> PathBuf {
        self.folder.join(format!("node-{node}.log"))
    }

    fn log_tail(&self, node: u64) -> String {
        let text = fs::read_to_string(self.log(node)).unwrap_or_default();
        text.lines().last().unwrap_or_default().to_owned()
    }

    /// Where a node's peers find it.
    fn peer_address(&self, node: u64) -> String {
        let port = PEER_PORT + u16::from(self.node(node).lock().moved);
        format!("{}:{port}", network::address(node))
    }

    fn peers(&self) -> String {
        let peer = |node: u64| format!("{node}={}", self.peer_address(node));
        self.numbers().into_iter().map(peer).collect::<Vec<_>>().join(",")
    }

    /// A token for a user (or, by a flag, for the administrator).
    pub(crate) async fn token(&self, who: &str) -> anyhow::Result<String> {
        let (roost, keys) = (self.binary.display(), self.keys());
        let printed = sh(&format!("{roost} token {who} --keys {}", keys.display())).await?;
        Ok(printed.lines().last().context("no token")?.to_owned())
    }

    /// How a device connects to a node.
    pub(crate) fn options(
        &self,
        node: u64,
        transport: Transport,
        token: &Token,
        device: &str,
    ) -> anyhow::Result<ConnectOptions> {
        let authority = fs::read(self.keys().join("ca.crt"))?;
        let endpoint = Endpoint { host: network::address(node), port: CLIENT_PORT };
        let trust = Trust::Authority(authority.into());
        let mut options = ConnectOptions::new(endpoint, trust, token.as_str(), device);
        options.transport = transport;
        options.connect_timeout = Duration::from_millis(1_500);
        options.call_timeout = Duration::from_secs(3);
        Ok(options)
    }

    /// Starts all nodes that are down, and waits until every node can serve.
    pub(crate) async fn launch_all(&self) -> anyhow::Result<()> {
        for node in self.numbers() {
            self.launch(node)?;
        }
        for node in self.numbers() {
            self.await_ready(node).await?;
        }
        Ok(())
    }

    /// Starts a node that is down; nothing if it runs, or a fault keeps it down.
    pub(crate) fn launch(&self, node: u64) -> anyhow::Result<()> {
        let (peers, peer_address) = (self.peers(), self.peer_address(node));
        let mut state = self.node(node).lock();
        if state.process.is_some() || state.held > 0 {
            return Ok(());
        }
        let log = File::options().create(true).append(true).open(self.log(node))?;
        let address = network::address(node);
        let namespace_prefix = network::at(node);
        let mut words = namespace_prefix.split_whitespace();
        let mut command = Command::new(words.next().context("a command has a name")?);
        if self.clocks {
            // This also affects the `ip` wrapper, which is harmless.
            command.envs(clocks::environment(&self.clock(node))?);
        }
        let program = self.before.as_ref().filter(|_| !state.upgraded).unwrap_or(&self.binary);
        command.args(words).arg(program);
        match &state.invitation {
            Some(invitation) => command.arg("join").args(invitation.split(' ')),
            None => command
                .arg("serve")
                .arg("--keys")
                .arg(self.keys())
                .args(["--node-id", &node.to_string()])
                .args(["--peers", &peers]),
        };
        let process = command
            .arg("--data")
            .arg(self.data(node))
            .args(&self.settings)
            .arg(format!("--verify-store={}", self.verifying.load(Ordering::Relaxed)))
            .args(["--listen", &format!("{address}:{CLIENT_PORT}")])
            .args(["--peer-listen", &peer_address])
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .kill_on_drop(true)
            .spawn()
            .context("cannot start a node")?;
        state.process = Some(process);
        state.paused = false;
        Ok(())
    }

    /// Kills a node at once; nothing if it is down.
    pub(crate) async fn kill(&self, node: u64) -> anyhow::Result<()> {
        self.poll_exits();
        let process = self.node(node).lock().process.take();
        if let Some(mut process) = process {
            process.kill().await?;
        }
        Ok(())
    }

    /// Kills a node, and keeps it down until a matching `release`.
    pub(crate) async fn hold_down(&self, node: u64) -> anyhow::Result<()> {
        self.node(node).lock().held += 1;
        self.kill(node).await
    }

    /// The fault that kept a node down has ended.
    pub(crate) fn release(&self, node: u64) -> anyhow::Result<()> {
        {
            let mut state = self.node(node).lock();
            state.held = state.held.saturating_sub(1);
        }
        self.launch(node)
    }

    /// Asks a node to stop, and waits for it. Until then no other fault starts it again.
    pub(crate) async fn stop(&self, node: u64) -> anyhow::Result<()> {
        self.poll_exits();
        self.resume(node)?;
        self.signal(node, Signal::TERM)?;
        let process = {
            let mut state = self.node(node).lock();
            state.held += 1;
            state.process.take()
        };
        if let Some(mut process) = process
            && tokio::time::timeout(STOP_TIMEOUT, process.wait()).await.is_err()
        {
            // A disk that is broken on purpose may hold it up.
            if !self.node(node).lock().may_end {
                self.ended.lock().push(format!("node {node} did not stop when asked"));
            }
            process.kill().await?;
        }
        self.node(node).lock().held -= 1;
        Ok(())
    }

    /// Suspends a node's process.
    pub(crate) fn pause(&self, node: u64) -> anyhow::Result<()> {
        self.node(node).lock().paused = true;
        self.signal(node, Signal::STOP)
    }

    /// Resumes a suspended node.
    pub(crate) fn resume(&self, node: u64) -> anyhow::Result<()> {
        self.node(node).lock().paused = false;
        self.signal(node, Signal::CONT)
    }

    fn signal(&self, node: u64, signal: Signal) -> anyhow::Result<()> {
        let state = self.node(node).lock();
        let pid = state.process.as_ref().and_then(Child::id);
        if let Some(pid) = pid.and_then(|pid| Pid::from_raw(pid.cast_signed())) {
            kill_process(pid, signal)?;
        }
        Ok(())
    }

    /// Whether its process runs and is not paused.
    pub(crate) fn is_up(&self, node: u64) -> bool {
        let state = self.node(node).lock();
        state.process.is_some() && !state.paused
    }

    /// Drops a node's inbound packets from these sources (0: the clients), for the fault `by`.
    pub(crate) async fn block(&self, by: u64, node: u64, to: BTreeSet<u64>) -> anyhow::Result<()> {
        let all = {
            let mut state = self.node(node).lock();
            state.blocked_sources.retain(|(fault, _)| *fault != by);
            if !to.is_empty() {
                state.blocked_sources.push((by, to));
            }
            state.blocked_sources.iter().flat_map(|(_, to)| to.iter().copied()).collect()
        };
        network::block(node, &all).await
    }

    /// Records nodes that exited on their own, and marks them as down.
    pub(crate) fn poll_exits(&self) {
        for node in self.numbers() {
            let mut state = self.node(node).lock();
            let ended =
                state.process.as_mut().and_then(|process| process.try_wait().ok().flatten());
            if let Some(status) = ended {
                state.process = None;
                if state.may_end {
                    continue;
                }
                let last = self.log_tail(node);
                self.ended.lock().push(format!("node {node} ended by itself ({status}): {last}"));
            }
        }
    }

    /// Takes the unexpected exits recorded so far.
    pub(crate) fn take_exits(&self) -> Vec<String> {
        self.poll_exits();
        std::mem::take(&mut self.ended.lock())
    }

    /// A node's view of the cluster status; `None` if it does not respond.
    pub(crate) async fn status(&self, node: u64) -> Option<Value> {
        self.get(node, "/v1/cluster").await.ok()
    }

    /// Asks a node's HTTP API.
    pub(crate) async fn get(&self, node: u64, path: &str) -> anyhow::Result<Value> {
        let url = format!("http://{}:{CLIENT_PORT}{path}", network::address(node));
        let answer = self.http.get(url).bearer_auth(&self.admin).send().await?;
        Ok(answer.error_for_status()?.json().await?)
    }

    /// The leader, as the nodes that answer at once say.
    pub(crate) async fn leader(&self) -> Option<u64> {
        for node in self.numbers() {
            if !self.is_up(node) {
                continue;
            }
            let asked = tokio::time::timeout(Duration::from_millis(500), self.status(node)).await;
            if let Ok(Some(status)) = asked
                && status["role"] == "leader"
            {
                return Some(node);
            }
        }
        None
    }

    /// A one-line summary of every node's status.
    pub(crate) async fn status_line(&self) -> String {
        let mut all = Vec::new();
        for node in self.numbers() {
            let asked = tokio::time::timeout(Duration::from_millis(500), self.status(node)).await;
            all.push(match asked {
                Ok(Some(status)) => {
                    let of = |name: &str| format!("{name} {}", status[name]);
                    let names = ["role", "leader", "term", "last_log", "committed", "applied"];
                    format!("node {node}: {}", names.map(of).join(", "))
                }
                _ => format!("node {node} does not answer"),
            });
        }
        all.join("; ")
    }

    /// Waits until a node says that it can serve.
    pub(crate) async fn await_ready(&self, node: u64) -> anyhow::Result<()> {
        let url = format!("http://{}:{CLIENT_PORT}/readyz", network::address(node));
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let answer = self.http.get(&url).send().await;
            if answer.is_ok_and(|answer| answer.status().is_success()) {
                return Ok(());
            }
            if Instant::now() > deadline {
                self.poll_exits();
                bail!("node {node} is not ready after {TIMEOUT:?}");
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Restarts a node whenever it exits, until a condition holds. Later exits are unexpected.
    async fn start_until<F: Future<Output = bool>>(
        &self,
        node: u64,
        timeout: Duration,
        is_done: impl Fn() -> F,
    ) -> anyhow::Result<()> {
        let deadline = Instant::now() + timeout;
        while !is_done().await {
            if Instant::now() > deadline {
                bail!("not within {timeout:?}");
            }
            self.poll_exits();
            self.launch(node)?;
            tokio::time::sleep(POLL).await;
        }
        self.may_end(node, false);
        Ok(())
    }

    /// Waits until all nodes have reached the same entry.
    pub(crate) async fn await_convergence(&self) -> anyhow::Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let mut applied = Vec::new();
            for node in self.numbers() {
                let status = self.status(node).await;
                let digest = status.as_ref().map(|status| status["digest"]["applied"].clone());
                applied.push((status.map(|status| status["applied"].clone()), digest));
            }
            let known = applied[0].0.is_some() && applied[0].0 == applied[0].1;
            if known && applied.iter().all(|one| *one == applied[0]) {
                return Ok(());
            }
            if Instant::now() > deadline {
                bail!("the nodes do not come to stand at one entry: {applied:?}");
            }
            tokio::time::sleep(POLL).await;
        }
    }
}
