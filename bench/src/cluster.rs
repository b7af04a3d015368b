//! A local `roost dev` cluster in a temporary folder.

use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use roost_launcher::{Launcher, Process, Signal, signal};
use serde_json::Value;
use tempfile::TempDir;

use super::process::Processes;

/// How long nodes may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// Ports that a server may use, from `--port` on.
pub(crate) const PORTS: u16 = 30;
/// Poll interval.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Options for starting a Roost cluster.
#[derive(Debug, Clone, Args)]
pub(crate) struct Roost {
    /// The `roost` binary [default: in this executable's directory]
    #[arg(long, value_name = "FILE")]
    pub(crate) roost: Option<PathBuf>,
    /// The first port that nodes listen on; they take ten each
    #[arg(long, value_name = "PORT", default_value_t = 7_070)]
    pub(crate) port: u16,
    /// The folder for the nodes' data [default: the temporary directory]
    #[arg(long, value_name = "DIR")]
    scratch: Option<PathBuf>,
    /// The storage engine [default: the server's default]
    #[arg(long, value_name = "NAME")]
    engine: Option<String>,
    /// Settings for the nodes, as environment variables.
    #[arg(skip)]
    pub(crate) environment: Vec<(&'static str, &'static str)>,
}

/// A running cluster, stopped and deleted on drop.
pub(crate) struct Cluster {
    program: PathBuf,
    launcher: Launcher,
    supervisor: Process,
    folder: TempDir,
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

    /// Starts `nodes` nodes with empty data.
    pub(crate) fn start(&self, nodes: usize) -> anyhow::Result<Cluster> {
        let program = self.roost.clone().map_or_else(sibling_roost_binary, Ok)?;
        let folder = self.folder()?;
        let mut launcher = Launcher::dev(Command::new(&program), nodes.try_into()?, self.port);
        let command = launcher.command.arg("--data").arg(folder.path());
        if let Some(engine) = &self.engine {
            command.arg("--engine").arg(engine);
        }
        command.envs(self.environment.iter().copied()).stderr(Stdio::null());
        let supervisor = launcher.start(START_TIMEOUT)?;
        // `roost dev` turns search on, unlike `roost serve`. Older releases have no search.
        if Command::new(&program).args(["search", "--help"]).output()?.status.success() {
            let mut disable = Command::new(&program);
            let output =
                disable.args(["search", "disable", "--data"]).arg(folder.path()).output()?;
            let errors = String::from_utf8_lossy(&output.stderr);
            anyhow::ensure!(output.status.success(), "cannot turn search off: {errors}");
        }
        Ok(Cluster { program, launcher, supervisor, folder })
    }
}

/// The `roost` binary in this executable's directory.
pub(crate) fn sibling_roost_binary() -> anyhow::Result<PathBuf> {
    let own = std::env::current_exe()?;
    let target = own.parent().context("this program has no folder")?;
    Ok(target.join("roost"))
}

impl Cluster {
    /// Stops all nodes cleanly, and starts them again on their data.
    pub(crate) fn restart(&mut self) -> anyhow::Result<()> {
        self.supervisor.stop(Signal::INT)?;
        self.supervisor = self.launcher.start(START_TIMEOUT)?;
        Ok(())
    }

    /// The process whose children are the nodes.
    pub(crate) fn pid(&self) -> u32 {
        self.supervisor.id()
    }

    /// The `roost` binary.
    pub(crate) fn program(&self) -> &Path {
        &self.program
    }

    /// The nodes' client ports.
    pub(crate) fn ports(&self) -> Vec<u16> {
        self.launcher.addresses.iter().map(SocketAddr::port).collect()
    }

    /// The folder with the cluster's keys.
    pub(crate) fn keys(&self) -> PathBuf {
        self.folder.path().join("keys")
    }

    /// Runs `roost bench --json` with these arguments, and returns its result.
    pub(crate) fn bench(&self, arguments: &[String]) -> anyhow::Result<Value> {
        let mut command = Command::new(&self.program);
        command.arg("bench").arg("--json").arg("--data").arg(self.folder.path()).args(arguments);
        run_for_json(command)
    }

    fn address(&self, node: u16) -> SocketAddr {
        self.launcher.addresses[usize::from(node - 1)]
    }

    /// One of a node's metrics, by its name with its labels.
    pub(crate) fn metric(&self, node: u16, name: &str) -> anyhow::Result<f64> {
        let text = roost_launcher::get(self.address(node), "/metrics")?;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        Ok(value.with_context(|| format!("node {node} has no {name}"))?.parse()?)
    }

    /// Runs `roost backup` against a node.
    pub(crate) fn back_up(&self, node: u16) -> anyhow::Result<()> {
        let mut command = Command::new(&self.program);
        command.arg("backup").arg(self.folder.path().join("backups"));
        command
            .arg("--data")
            .arg(self.folder.path())
            .args(["--addr", &self.address(node).to_string()]);
        let ended = command.output()?;
        ensure!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
        Ok(())
    }

    /// Kills a node and removes its store. The supervisor restarts the node a second later.
    pub(crate) fn kill_and_delete_store(&self, node: u16) -> anyhow::Result<()> {
        let (parent, named) = (self.supervisor.id().to_string(), format!("node-id {node}"));
        let child = Command::new("pgrep").args(["-P", &parent, "-f", &named]).output()?.stdout;
        let child = str::from_utf8(&child)?.trim().parse();
        signal(child.with_context(|| format!("node {node} does not run"))?, Signal::KILL)?;
        // Otherwise the node would refuse to repair the same fault twice.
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
    }
}

/// Polls until a condition holds.
pub(crate) fn until(
    timeout: Duration,
    holds: impl Fn() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    let started = Instant::now();
    while !holds()? {
        ensure!(started.elapsed() < timeout, "the nodes did not get there within {timeout:?}");
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Runs a command that prints one line of JSON last.
fn run_for_json(mut command: Command) -> anyhow::Result<Value> {
    let output =
        command.output().with_context(|| format!("cannot run {:?}", command.get_program()))?;
    let printed = String::from_utf8_lossy(&output.stderr);
    let text = String::from_utf8_lossy(&output.stdout);
    let last = text.lines().rfind(|line| line.starts_with('{'));
    match last {
        Some(line) if output.status.success() => Ok(serde_json::from_str(line)?),
        _ => bail!("{:?} failed: {}", command.get_program(), printed.trim()),
    }
}
