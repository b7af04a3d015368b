//! A cluster of `roost dev` on this machine, in a folder that goes with it.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use super::process::Processes;

/// How long nodes may take to start.
const START: Duration = Duration::from_secs(30);
/// Ports that a server may use, from `--port` on.
pub(crate) const PORTS: u16 = 30;
/// Between two looks at a node.
pub(crate) const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Which Roost, and where.
#[derive(Debug, Clone, Args)]
pub(crate) struct Roost {
    /// The program [default: beside this one]
    #[arg(long, value_name = "FILE")]
    pub(crate) roost: Option<PathBuf>,
    /// The first port that nodes listen on; they take ten each
    #[arg(long, value_name = "PORT", default_value_t = 7_070)]
    pub(crate) port: u16,
    /// The folder for the nodes' data [default: that for temporary files]
    #[arg(long, value_name = "DIR")]
    scratch: Option<PathBuf>,
    /// The cold tier's engine [default: the program's]
    #[arg(long, value_name = "NAME")]
    engine: Option<String>,
    /// Settings for the nodes, as environment variables.
    #[arg(skip)]
    pub(crate) environment: Vec<(&'static str, &'static str)>,
}

/// A running cluster. It stops and vanishes with this value.
pub(crate) struct Cluster {
    program: PathBuf,
    /// Starts the supervisor.
    command: Command,
    supervisor: Child,
    folder: TempDir,
    port: u16,
    nodes: u16,
}

impl Roost {
    /// An empty folder for a server's data, once the server's ports are known to be free.
    pub(crate) fn folder(&self) -> anyhow::Result<TempDir> {
        for port in self.port..self.port.checked_add(PORTS).context("--port is too high")? {
            TcpListener::bind(("127.0.0.1", port))
                .with_context(|| format!("port {port} is not free; choose another --port"))?;
        }
        Ok(match &self.scratch {
            Some(scratch) => TempDir::new_in(scratch)?,
            None => TempDir::new()?,
        })
    }

    /// Starts so many nodes on empty data.
    pub(crate) fn start(&self, nodes: usize) -> anyhow::Result<Cluster> {
        let program = self.roost.clone().map_or_else(beside_this_program, Ok)?;
        let folder = self.folder()?;
        let mut command = Command::new(&program);
        command.arg("dev").arg("--nodes").arg(nodes.to_string());
        command.arg("--port").arg(self.port.to_string()).arg("--data").arg(folder.path());
        if let Some(engine) = &self.engine {
            command.arg("--engine").arg(engine);
        }
        let supervisor = command
            .envs(self.environment.iter().copied())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .with_context(|| format!("cannot run {}", program.display()))?;
        let nodes = u16::try_from(nodes)?;
        let cluster = Cluster { program, command, supervisor, folder, port: self.port, nodes };
        cluster.wait_until_ready()?;
        Ok(cluster)
    }
}

/// The program that was built with this one.
pub(crate) fn beside_this_program() -> anyhow::Result<PathBuf> {
    let own = std::env::current_exe()?;
    let target = own.parent().context("this program has no folder")?;
    Ok(target.join("roost"))
}

impl Cluster {
    fn wait_until_ready(&self) -> anyhow::Result<()> {
        let is_ready = |node| self.get(node, "/readyz").is_ok();
        until(START, || Ok((1..=self.nodes).all(is_ready))).context("the cluster did not start")
    }

    /// Stops all nodes cleanly, and starts them again on their data.
    pub(crate) fn restart(&mut self) -> anyhow::Result<()> {
        kill_process(Pid::from_child(&self.supervisor), Signal::INT)?;
        self.supervisor.wait()?;
        self.supervisor = self.command.spawn()?;
        self.wait_until_ready()
    }

    /// The process whose children are the nodes.
    pub(crate) fn pid(&self) -> u32 {
        self.supervisor.id()
    }

    /// The nodes' client ports.
    pub(crate) fn ports(&self) -> Vec<u16> {
        (0..self.nodes).map(|index| self.port + 10 * index).collect()
    }

    /// The folder with the cluster's keys.
    pub(crate) fn keys(&self) -> PathBuf {
        self.folder.path().join("keys")
    }

    /// Runs `roost bench --json` with these arguments; its line.
    pub(crate) fn bench(&self, arguments: &[String]) -> anyhow::Result<Value> {
        let mut command = Command::new(&self.program);
        command.arg("bench").arg("--json").arg("--data").arg(self.folder.path()).args(arguments);
        line_of(command)
    }

    fn address(&self, node: u16) -> String {
        format!("127.0.0.1:{}", self.port + 10 * (node - 1))
    }

    /// A node's whole answer, if it is a success.
    fn get(&self, node: u16, path: &str) -> anyhow::Result<String> {
        let mut stream = TcpStream::connect(self.address(node))?;
        stream.set_read_timeout(Some(START))?;
        stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").as_bytes())?;
        let text = std::io::read_to_string(stream)?;
        ensure!(text.split(' ').nth(1) == Some("200"), "node {node} refuses {path}");
        Ok(text)
    }

    /// One of a node's metrics, by its name with its labels.
    pub(crate) fn metric(&self, node: u16, name: &str) -> anyhow::Result<f64> {
        let text = self.get(node, "/metrics")?;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        Ok(value.with_context(|| format!("node {node} has no {name}"))?.parse()?)
    }

    /// Runs `roost backup` against a node.
    pub(crate) fn back_up(&self, node: u16) -> anyhow::Result<()> {
        let mut command = Command::new(&self.program);
        command.arg("backup").arg(self.folder.path().join("backups"));
        command.arg("--data").arg(self.folder.path()).args(["--addr", &self.address(node)]);
        let ended = command.output()?;
        ensure!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
        Ok(())
    }

    /// Kills a node and takes its store away. The supervisor starts it again a second later.
    pub(crate) fn lose_store(&self, node: u16) -> anyhow::Result<()> {
        let (parent, named) = (self.supervisor.id().to_string(), format!("node-id {node}"));
        let child = Command::new("pgrep").args(["-P", &parent, "-f", &named]).output()?.stdout;
        let killed =
            Command::new("kill").args(["-KILL", str::from_utf8(&child)?.trim()]).status()?;
        ensure!(killed.success(), "node {node} does not run");
        // Else it would refuse to repair the same fault twice.
        std::fs::remove_file(self.folder.path().join(format!("node-{node}/repairs.toml"))).ok();
        let engine = self.folder.path().join(format!("node-{node}/shards/0/engine"));
        Ok(std::fs::rename(engine, TempDir::new_in(self.folder.path())?.keep())?)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // The data is discarded, and a clean stop takes seconds.
        if matches!(self.supervisor.try_wait(), Ok(None))
            && let Ok(processes) = Processes::of([self.pid()])
        {
            processes.kill();
        }
        // Its nodes end with it in any case.
        let _ = self.supervisor.kill();
        let _ = self.supervisor.wait();
    }
}

/// Looks again and again whether something holds.
pub(crate) fn until(
    patience: Duration,
    holds: impl Fn() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    let began = Instant::now();
    while !holds()? {
        ensure!(began.elapsed() < patience, "the nodes did not get there within {patience:?}");
        std::thread::sleep(LOOK_EVERY);
    }
    Ok(())
}

/// Runs a command that prints one line of JSON last.
fn line_of(mut command: Command) -> anyhow::Result<Value> {
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .with_context(|| format!("cannot run {:?}", command.get_program()))?;
    // The other pipe is read meanwhile, so that neither fills.
    let stderr = child.stderr.take();
    let said = std::thread::spawn(move || {
        let mut said = String::new();
        stderr.map(|mut pipe| pipe.read_to_string(&mut said));
        said
    });
    let output = child.wait_with_output()?;
    let said = said.join().unwrap_or_default();
    let text = String::from_utf8_lossy(&output.stdout);
    let last = text.lines().rfind(|line| line.starts_with('{'));
    match last {
        Some(line) if output.status.success() => Ok(serde_json::from_str(line)?),
        _ => bail!("{:?} failed: {}", command.get_program(), said.trim()),
    }
}
