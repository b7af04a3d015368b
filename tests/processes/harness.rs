//! A test cluster of real `roost serve` processes.
//!
//! It uses free ports and a temporary folder. When a test fails, the end of every node's log is printed. All waits poll
//! with a deadline.

mod layout;

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use roost_client::Requests as _;
use roost_client::protocol::{Item, ItemContent, Request, SendMessage, Target, build};
use roost_client::{Calls as _, ClientError, ConnectOptions, Connection, Endpoint, Pushes, Trust};
pub(crate) use roost_launcher::{DEADLINE, eventually};
use roost_launcher::{
    Launcher, Load, POLL, Process, Signal, log_tail, long_timeouts, peer_listen, take_turn,
};
use serde_json::Value;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use self::layout::free_addresses;

/// A cluster of `roost serve` processes.
pub(crate) struct Cluster {
    nodes: Vec<Node>,
    folder: TempDir,
    settings: Vec<String>,
    admin: String,
    http: reqwest::Client,
    runtime: Runtime,
    has_long_timeouts: bool,
}

struct Node {
    client: SocketAddr,
    peer: SocketAddr,
    /// Where its peers reach it, if that is a relay.
    relay: Option<SocketAddr>,
    /// Its program, if that is not the binary under test.
    program: Option<PathBuf>,
    process: Option<Process>,
}

impl Cluster {
    /// Starts `count` nodes with further settings (`--name`, `value`, …) and waits until all serve.
    pub(crate) fn start(count: usize, settings: &[&str]) -> Self {
        Self::start_program(None, count, settings)
    }

    /// Starts a cluster, optionally with another build.
    pub(crate) fn start_program(program: Option<&Path>, count: usize, settings: &[&str]) -> Self {
        Self::stopped(count, settings).launch(program)
    }

    /// Folder and addresses for nodes that do not run yet, so that a test can give them data.
    pub(crate) fn stopped(count: usize, settings: &[&str]) -> Self {
        take_turn(Load::Heavy);
        Self {
            nodes: free_addresses(count),
            folder: TempDir::new().unwrap(),
            settings: settings.iter().map(|&word| word.to_owned()).collect(),
            admin: String::new(),
            http: roost_outbound::builder().timeout(DEADLINE / 2).build().unwrap(),
            runtime: Runtime::new().unwrap(),
            has_long_timeouts: true,
        }
    }

    /// Starts all nodes and waits until all serve.
    pub(crate) fn launch(self, program: Option<&Path>) -> Self {
        let all: Vec<usize> = (0..self.len()).collect();
        self.launch_only(&all, program)
    }

    /// Starts these nodes and waits until they serve.
    pub(crate) fn launch_only(mut self, nodes: &[usize], program: Option<&Path>) -> Self {
        nodes.iter().for_each(|&node| self.restart_program(node, program));
        nodes.iter().for_each(|&node| self.await_ready(node));
        self.admin = self.token(&["--admin"]);
        self
    }

    /// Starts a non-member node with the next ID. Returns its index.
    pub(crate) fn start_another(&mut self) -> usize {
        let node = self.add_stopped();
        self.restart(node);
        node
    }

    /// Allocates addresses for a new, stopped node. Returns its index.
    pub(crate) fn add_stopped(&mut self) -> usize {
        let new = free_addresses(1);
        self.nodes.extend(new);
        self.len() - 1
    }

    /// How many nodes there are.
    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    /// The folder of the test.
    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Blocks on a future.
    pub(crate) fn run<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    /// Kills a node abruptly. Does nothing if it is down.
    pub(crate) fn kill(&mut self, node: usize) {
        self.nodes[node].process = None;
    }

    /// Asks a node to stop, and waits until it has.
    pub(crate) fn stop(&mut self, node: usize) {
        let mut process = self.nodes[node].process.take().expect("only a started node stops");
        let ended = process.stop(Signal::TERM).unwrap();
        assert!(ended.success(), "node {} ended with {ended}", node + 1);
    }

    /// Restarts a stopped node with `program`, or with the build under test if `None`. Later restarts use it too.
    pub(crate) fn restart_program(&mut self, node: usize, program: Option<&Path>) {
        self.nodes[node].program = program.map(Path::to_owned);
        self.restart(node);
    }

    /// Restarts a stopped node on its existing data. It uses the shared keys unless it has its own.
    pub(crate) fn restart(&mut self, node: usize) {
        let number = node + 1;
        let peers: Vec<String> = self
            .nodes
            .iter()
            .enumerate()
            .map(|(n, node)| format!("{}={}", n + 1, node.relay.unwrap_or(node.peer)))
            .collect();
        let (program, own_keys) =
            (self.nodes[node].program.as_deref(), self.data(node).join("keys"));
        let Node { client, peer, .. } = self.nodes[node];
        let mut launcher = Launcher::serve(
            program.map_or_else(roost, roost_launcher::command),
            client,
            peer_listen(peer),
        );
        if self.has_long_timeouts {
            long_timeouts(&mut launcher.command);
        }
        launcher
            .command
            .arg("--data")
            .arg(self.data(node))
            .arg("--keys")
            .arg(if own_keys.exists() { own_keys } else { self.keys() })
            .args(["--node-id", &number.to_string()])
            .args(["--peers", &peers.join(",")])
            .args(&self.settings);
        let process = Process::start_logged(&mut launcher.command, &self.log(node)).unwrap();
        self.nodes[node].process = Some(process);
    }

    /// Waits until a node says that it can serve.
    pub(crate) fn await_ready(&mut self, node: usize) {
        let Node { client, process, .. } = &mut self.nodes[node];
        process
            .as_mut()
            .expect("only a started node gets ready")
            .await_ready(*client, DEADLINE)
            .unwrap();
    }

    /// Waits for a node to exit. Returns its output.
    pub(crate) fn await_exit(&mut self, node: usize) -> String {
        self.nodes[node].process.take().expect("only a started node ends").await_exit();
        fs::read_to_string(self.log(node)).unwrap()
    }

    /// Makes an admin HTTP request. Returns the status and the body, or `None` without a response.
    pub(crate) fn ask(
        &self,
        node: usize,
        method: &str,
        path: &str,
        body: &Value,
    ) -> Option<(u16, Value)> {
        self.run(async {
            let url = format!("http://{}{path}", self.nodes[node].client);
            let request = self.http.request(method.parse().unwrap(), url).bearer_auth(&self.admin);
            let response = request.json(body).send().await.ok()?;
            Some((response.status().as_u16(), response.json().await.ok()?))
        })
    }

    /// Makes an admin request that must succeed, and returns the response. Like a client, it repeats one that had no
    /// effect because the node was not available.
    pub(crate) fn admin_request(
        &self,
        node: usize,
        method: &str,
        path: &str,
        body: &Value,
    ) -> Value {
        let (status, response) = eventually(path, || {
            let answer = self.ask(node, method, path, body).expect("the node answers");
            (answer.1["error"]["code"] != "not_available").then_some(answer)
        });
        assert!(status < 300, "{method} {path}: {status} {response}");
        response
    }

    /// Where peers reach a node.
    pub(crate) fn peer_address(&self, node: usize) -> SocketAddr {
        self.nodes[node].peer
    }

    /// A node's data folder.
    pub(crate) fn data(&self, node: usize) -> PathBuf {
        self.folder().join(format!("node-{}", node + 1))
    }

    /// What a node has printed so far.
    pub(crate) fn log_output(&self, node: usize) -> String {
        fs::read_to_string(self.log(node)).unwrap_or_default()
    }

    /// A node's cluster status; `None` if it does not respond.
    pub(crate) fn status(&self, node: usize) -> Option<Value> {
        self.run(async {
            let url = format!("http://{}/v1/cluster", self.nodes[node].client);
            let response = self.http.get(url).bearer_auth(&self.admin).send().await.ok()?;
            response.error_for_status().ok()?.json().await.ok()
        })
    }

    /// Waits until a running node reports a leader. Returns the leader's index.
    pub(crate) fn leader(&self) -> usize {
        eventually("a leader", || {
            let mut up = (0..self.len()).filter(|&node| self.nodes[node].process.is_some());
            up.find(|&node| self.status(node).is_some_and(|status| status["role"] == "leader"))
        })
    }

    /// Waits until all nodes have the same applied index, and asserts that their states match. Returns the first node's
    /// status.
    pub(crate) fn await_equal_states(&self) -> Value {
        eventually("all nodes stand at the same entry", || {
            let statuses: Option<Vec<Value>> = (0..self.len()).map(|n| self.status(n)).collect();
            let statuses = statuses?;
            let digest = |status: &Value| status["digest"].clone();
            assert!(digest(&statuses[0]).is_object(), "a status without a digest: {}", statuses[0]);
            let at =
                |status: &Value| (status["applied"].clone(), status["digest"]["applied"].clone());
            if statuses.iter().any(|status| at(status) != at(&statuses[0])) {
                return None;
            }
            let equal = statuses.iter().all(|status| digest(status) == digest(&statuses[0]));
            assert!(equal, "the same entries, but different states: {statuses:#?}");
            Some(statuses[0].clone())
        })
    }

    /// What `roost token` prints on its last line.
    pub(crate) fn token(&self, arguments: &[&str]) -> String {
        let mut command = roost();
        command.arg("token").args(arguments).arg("--keys").arg(self.keys());
        let output = command.output().unwrap();
        assert!(output.status.success(), "{}", output_text(&output));
        let text = String::from_utf8(output.stdout).unwrap();
        text.trim().lines().last().expect("roost token prints a line").to_owned()
    }

    /// The options for connecting a user's device to a node.
    pub(crate) fn options(&self, node: usize, user: &str, device: &str) -> ConnectOptions {
        let authority = fs::read(self.keys().join("ca.crt")).unwrap();
        ConnectOptions::new(
            Endpoint::from(self.nodes[node].client),
            Trust::Authority(authority.into()),
            self.token(&[user]),
            device,
        )
    }

    /// Where clients reach a node.
    pub(crate) fn address(&self, node: usize) -> SocketAddr {
        self.nodes[node].client
    }

    /// A `roost` command with the addresses of all nodes.
    pub(crate) fn command(&self, name: &str) -> Command {
        let addresses: Vec<String> =
            self.nodes.iter().map(|node| node.client.to_string()).collect();
        let mut command = roost();
        command
            .args(name.split(' '))
            .arg("--keys")
            .arg(self.keys())
            .args(["--addr", &addresses.join(",")]);
        command
    }

    /// The key folder that all nodes share.
    pub(crate) fn keys(&self) -> PathBuf {
        self.folder().join("keys")
    }

    fn log(&self, node: usize) -> PathBuf {
        self.folder().join(format!("node-{}.log", node + 1))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in 0..self.len() {
            self.kill(node);
        }
        if thread::panicking() {
            for node in 0..self.len() {
                let end = log_tail(&self.log(node), 40);
                eprintln!("--- the end of what node {} printed\n{end}", node + 1);
            }
        }
    }
}

/// A sender that fails over between nodes, and retries with the same client ID until the outcome is known.
pub(crate) struct Sender {
    nodes: Vec<ConnectOptions>,
    next_node: usize,
    connection: Option<Connection>,
    sent: u64,
}

impl Sender {
    /// A sender that is not connected yet.
    pub(crate) fn new(cluster: &Cluster, user: &str) -> Self {
        let mut options = cluster.options(0, user, "sender");
        options.window = Some(0);
        // These only make it try the next node.
        options.connect_timeout = Duration::from_secs(2);
        options.call_timeout = Duration::from_secs(5);
        let at = |node| {
            let endpoint = Endpoint::from(cluster.address(node));
            ConnectOptions { endpoint, ..options.clone() }
        };
        let nodes = (0..cluster.len()).map(at).collect();
        Self { nodes, next_node: 0, connection: None, sent: 0 }
    }

    /// Sends; returns when it is acknowledged.
    pub(crate) fn send(&mut self, cluster: &Cluster, to: &str, body: &str) {
        cluster.run(self.send_async(to, body));
    }

    /// Sends a message from within an async runtime.
    pub(crate) async fn send_async(&mut self, to: &str, body: &str) {
        self.sent += 1;
        let request = Request::Send(build!(SendMessage {
            target: Target::User(to.into()),
            client_id: format!("s{}", self.sent).into(),
            body: body.to_owned().into()
        }));
        let deadline = Instant::now() + DEADLINE;
        while let Err(error) = self.attempt(&request).await {
            let permanent = !error.retry() && !error.outcome_unknown();
            assert!(!permanent && Instant::now() < deadline, "cannot send: {error}");
            self.connection = None;
            tokio::time::sleep(POLL).await;
        }
    }

    async fn attempt(&mut self, request: &Request) -> Result<(), ClientError> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => {
                self.next_node = (self.next_node + 1) % self.nodes.len();
                Connection::open(&self.nodes[self.next_node]).await?.0
            }
        };
        connection.execute(request.clone()).await?;
        self.connection = Some(connection);
        Ok(())
    }
}

/// Stops a test's background work on drop.
pub(crate) struct StopGuard<'a>(pub(crate) &'a AtomicBool);

impl Drop for StopGuard<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Relaxed);
    }
}

/// A pushed or pulled item's body, if it is a message.
pub(crate) fn body_of(item: &Item) -> Option<String> {
    match &item.content {
        ItemContent::Message { message, .. } => message.body.text().map(str::to_owned),
        _ => None,
    }
}

/// All messages in bob's queue, as one node has them.
pub(crate) fn bobs_messages(cluster: &Cluster, node: usize) -> Vec<String> {
    let mut options = cluster.options(node, "bob", "reader");
    options.window = Some(0);
    cluster.run(async {
        let (bob, _pushes) = connected(&options).await;
        let mut items = Vec::new();
        loop {
            let page = bob.pull(items.len() as u64, Some(100)).await.unwrap();
            items.extend(page.items);
            if !page.more {
                return items.iter().filter_map(body_of).collect();
            }
        }
    })
}

/// Awaits a future, and panics at the deadline.
pub(crate) async fn within_deadline<T>(what: &str, future: impl Future<Output = T>) -> T {
    match tokio::time::timeout(DEADLINE, future).await {
        Ok(done) => done,
        Err(_) => panic!("waited in vain: {what}"),
    }
}

/// Connects, retrying until the node accepts.
pub(crate) async fn connected(options: &ConnectOptions) -> (Connection, Pushes) {
    let deadline = Instant::now() + DEADLINE;
    loop {
        match Connection::open(options).await {
            Ok(connected) => return connected,
            Err(error) if error.retry() && Instant::now() < deadline => {
                tokio::time::sleep(POLL).await;
            }
            Err(error) => panic!("cannot connect: {error}"),
        }
    }
}

/// What a command printed, for a failure's message.
pub(crate) fn output_text(output: &Output) -> String {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    format!("{}\n{}{}", output.status, text(&output.stdout), text(&output.stderr))
}

/// A command for the binary under test, without inherited `ROOST_` variables.
pub(crate) fn roost() -> Command {
    match std::env::var_os("ROOST_TEST_BINARY") {
        Some(path) => {
            roost_launcher::command(fs::canonicalize(path).expect("ROOST_TEST_BINARY names a file"))
        }
        None => roost_launcher::command(env!("CARGO_BIN_EXE_roost")),
    }
}
