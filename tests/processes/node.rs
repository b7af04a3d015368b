//! A single-node fixture for command-line tests.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Command, Output};

use roost_launcher::{Launcher, Load, Process, Signal, long_timeouts, loopback, take_turn};
use tempfile::TempDir;

use crate::programs::{failure, roost_in, run, stdout};

/// Settings for a node on free ports that logs only problems.
pub(crate) const SETTINGS: [&str; 6] =
    ["--listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0", "--log", "error"];

/// A running `roost serve`, on free ports, in a folder of its own.
pub(crate) struct Node {
    /// The node itself.
    pub(crate) process: Process,
    /// Its folder, with `roost-data` inside.
    pub(crate) folder: TempDir,
    /// Its stdout up to the ready line.
    pub(crate) welcome: Vec<String>,
}

impl Node {
    /// Starts it in a new folder.
    pub(crate) fn start() -> Self {
        Self::start_in(TempDir::new().unwrap())
    }

    /// Starts it with the default limits for users, which the launcher otherwise raises.
    pub(crate) fn start_limited(folder: TempDir, settings: &[&str]) -> Self {
        Self::start_with(folder, &[settings, &["--raise-default-limits=false"]].concat())
    }

    /// Starts it in a folder, which may have its data.
    pub(crate) fn start_in(folder: TempDir) -> Self {
        Self::start_with(folder, &[])
    }

    /// Starts a node with extra settings.
    pub(crate) fn start_with(folder: TempDir, settings: &[&str]) -> Self {
        Self::start_with_command(roost_in(folder.path()), folder, settings)
    }

    /// Starts a node from a command, which may set environment variables.
    pub(crate) fn start_with_command(command: Command, folder: TempDir, settings: &[&str]) -> Self {
        Self::start_logging(command, folder, "error", settings)
    }

    /// Starts a node with a custom log filter.
    pub(crate) fn start_logging(
        command: Command,
        folder: TempDir,
        filter: &str,
        settings: &[&str],
    ) -> Self {
        take_turn(Load::Light);
        let mut launcher = Launcher::serve(command, loopback(0), loopback(0));
        long_timeouts(&mut launcher.command).args(["--log", filter]).args(settings);
        let (process, welcome) = launcher.start_with_message().unwrap();
        Self { process, folder, welcome }
    }

    /// Its client address.
    pub(crate) fn address(&self) -> &str {
        self.welcome.last().unwrap().split('/').nth(2).unwrap()
    }

    /// Runs a command to completion.
    pub(crate) fn run(&self, arguments: &[&str]) -> Output {
        run(self.folder.path(), arguments)
    }

    /// Runs a command that must succeed; returns its lines on stdout.
    pub(crate) fn lines(&self, arguments: &[&str]) -> Vec<String> {
        stdout(self.folder.path(), arguments).lines().map(str::to_owned).collect()
    }

    /// Runs a command that must fail; returns its one line on stderr.
    pub(crate) fn failure(&self, arguments: &[&str]) -> String {
        failure(&self.run(arguments))
    }

    /// Stops the node gracefully, and asserts a successful exit.
    pub(crate) fn stop(mut self) -> TempDir {
        assert!(self.process.stop(Signal::TERM).unwrap().success());
        self.folder
    }
}

/// Sends a text from alice to bob.
pub(crate) fn send(node: &Node, text: &str) {
    node.lines(&["send", "--as", "alice", "--to", "bob", text]);
}

/// Makes an HTTP request, and returns the raw response.
pub(crate) fn http(node: &Node, request: &str, token: &str, body: &str) -> String {
    let address = node.address();
    let mut stream = TcpStream::connect(address).unwrap();
    let request = format!(
        "{request} HTTP/1.0\r\nHost: {address}\r\nAuthorization: Bearer {token}\r\n\
         Content-Length: {}\r\nContent-Type: application/json\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).unwrap();
    String::from_utf8_lossy(&response).into_owned()
}
