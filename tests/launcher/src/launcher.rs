//! Starting `roost serve` and `roost dev`, and detecting that their nodes are ready.

use std::ffi::OsStr;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};

use crate::ports::loopback;
use crate::process::Process;
use crate::wait::{DEADLINE, poll};

/// The variable with which a node's users reach no default limit. A test of those sets it to `false`, or overrides it with its flag.
pub(crate) const RAISED_LIMITS: (&str, &str) = ("ROOST_RAISE_DEFAULT_LIMITS", "true");

/// A command without input, and without this process's `ROOST_` variables.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("ROOST_") {
            command.env_remove(name);
        }
    }
    command.stdin(Stdio::null());
    command
}

/// Starts a node or a cluster, any number of times.
pub struct Launcher {
    /// Takes further settings.
    pub command: Command,
    /// The nodes' client addresses.
    pub addresses: Vec<SocketAddr>,
    /// Part of the line of the startup message up to which it is read.
    last_line: &'static str,
}

impl Launcher {
    /// One node. `command` runs `roost`, or a wrapper that passes its arguments on.
    pub fn serve(mut command: Command, client: SocketAddr, peer: SocketAddr) -> Self {
        command.args(["serve", "--listen", &client.to_string()]);
        command
            .args(["--peer-listen", &peer.to_string()])
            .stdin(Stdio::null())
            .envs([RAISED_LIMITS]);
        Self { command, addresses: vec![client], last_line: "curl http" }
    }

    /// A cluster under one supervisor. Each node takes ten ports, from `port` on.
    pub fn dev(mut command: Command, nodes: u16, port: u16) -> Self {
        command.args(["dev", "--nodes", &nodes.to_string()]);
        command.args(["--port", &port.to_string()]).stdin(Stdio::null()).envs([RAISED_LIMITS]);
        let addresses = (0..nodes).map(|node| loopback(port + 10 * node)).collect();
        Self { command, addresses, last_line: "is ready" }
    }

    /// Starts it, and waits until every node responds that it is ready.
    pub fn start(&mut self, timeout: Duration) -> anyhow::Result<Process> {
        let mut process = Process::start(self.command.stdout(Stdio::null()))?;
        self.addresses.iter().try_for_each(|&address| process.await_ready(address, timeout))?;
        Ok(process)
    }

    /// Starts it, and waits until it prints that it is ready; also returns those lines. This works with port 0.
    pub fn start_with_message(&mut self) -> anyhow::Result<(Process, Vec<String>)> {
        let mut process = Process::start(self.command.stdout(Stdio::piped()))?;
        let mut lines = Vec::new();
        for line in BufReader::new(process.stdout.take().expect("it is piped")).lines() {
            lines.push(line?);
            if lines.last().is_some_and(|line| line.contains(self.last_line)) {
                return Ok((process, lines));
            }
        }
        bail!("the process exited before it was ready: {lines:?}")
    }
}

impl Process {
    /// Waits until its node at this address is ready. Fails at once if the process exits.
    pub fn await_ready(&mut self, address: SocketAddr, timeout: Duration) -> anyhow::Result<()> {
        let ready = poll(timeout, || match self.try_wait()? {
            Some(status) => bail!("it exited with {status}"),
            None => Ok(get(address, "/readyz").ok().map(drop)),
        });
        ready.with_context(|| format!("the node at {address} did not become ready"))
    }
}

/// A node's response with its headers, if the status is 200.
pub fn get(address: SocketAddr, path: &str) -> anyhow::Result<String> {
    get_within(address, path, DEADLINE / 2)
}

pub(crate) fn get_within(
    address: SocketAddr,
    path: &str,
    limit: Duration,
) -> anyhow::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(limit))?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").as_bytes())?;
    let text = std::io::read_to_string(stream)?;
    ensure!(text.split(' ').nth(1) == Some("200"), "{address} refuses {path}");
    Ok(text)
}
