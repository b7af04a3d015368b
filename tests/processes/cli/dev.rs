//! `roost dev`: three real processes under one supervisor.

use std::fs::DirEntry;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::process::Output;

use roost_launcher::{
    Launcher, Load, Process, Signal, free_ports, long_timeouts, signal, take_turn,
};
use serde_json::Value;
use tempfile::TempDir;

use crate::harness::eventually;
use crate::programs::{failure, roost_in, run, stdout};

/// The ports of three nodes.
const PORTS: u16 = 30;

/// A running `roost dev`.
struct Dev {
    process: Process,
    folder: TempDir,
    port: u16,
}

impl Dev {
    fn start(folder: TempDir, port: u16) -> Self {
        take_turn(Load::Heavy);
        let mut launcher = Launcher::dev(roost_in(folder.path()), 3, port);
        long_timeouts(&mut launcher.command).args(["--log", "error,openraft=off"]);
        let (process, _) = launcher.start_with_message().unwrap();
        Self { process, folder, port }
    }

    fn run(&self, arguments: &[&str]) -> Output {
        run(self.folder.path(), arguments)
    }

    fn stdout(&self, arguments: &[&str]) -> String {
        stdout(self.folder.path(), arguments)
    }

    /// The statuses of the nodes that respond.
    fn responding_nodes(&self) -> Vec<Value> {
        let output = self.run(&["status", "--json"]);
        let all: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap_or_default();
        if all.iter().any(|n| !n["role"].is_string()) || all.is_empty() {
            eprintln!(
                "{}{}",
                String::from_utf8_lossy(&output.stdout),
                String::from_utf8_lossy(&output.stderr)
            );
        }
        all.into_iter().filter(|node| node["role"].is_string()).collect()
    }

    fn nothing_listens(&self) -> bool {
        (0..3).all(|node| TcpStream::connect((Ipv4Addr::LOCALHOST, self.port + node * 10)).is_err())
    }

    /// The node processes: the children of all supervisor threads.
    fn children(&self) -> Vec<u32> {
        let threads = std::fs::read_dir(format!("/proc/{}/task", self.process.id())).unwrap();
        let of_thread = |thread: std::io::Result<DirEntry>| {
            // A thread may have ended by now.
            std::fs::read_to_string(thread.ok()?.path().join("children")).ok()
        };
        let text: String = threads.filter_map(of_thread).collect();
        text.split_whitespace().map(|id| id.parse().unwrap()).collect()
    }
}

#[test]
fn a_cluster_survives_its_nodes_and_its_supervisor_and_continues_with_its_data() {
    let mut dev = Dev::start(TempDir::new().unwrap(), free_ports(PORTS));
    assert_eq!(dev.responding_nodes().len(), 3);
    dev.stdout(&["send", "--as", "alice", "--to", "bob", "one"]);
    dev.stdout(&["token", "alice"]);

    assert!(dev.run(&["status"]).status.success());
    let one = dev.children()[0];
    signal(one, Signal::STOP).unwrap();
    let one_down = dev.run(&["status"]);
    signal(one, Signal::CONT).unwrap();
    assert_eq!(one_down.status.code(), Some(7));
    assert!(String::from_utf8(one_down.stdout).unwrap().contains("unreachable"));

    // The folder is locked.
    let second = dev.run(&["dev", "--nodes", "3"]);
    assert!(failure(&second).contains("already"));

    // A node that dies is started again.
    let before = dev.children();
    assert_eq!(before.len(), 3);
    signal(before[0], Signal::KILL).unwrap();
    eventually("the node is started again", || {
        let now = dev.children();
        now.len() == 3 && !now.contains(&before[0]) && dev.responding_nodes().len() == 3
    });
    dev.stdout(&["send", "--as", "alice", "--to", "bob", "two"]);

    // The nodes exit even if their supervisor is killed.
    dev.process.stop(Signal::KILL).unwrap();
    eventually("the nodes end with their supervisor", || dev.nothing_listens());

    let Dev { folder, port, .. } = dev;
    let mut dev = Dev::start(folder, port);
    let tail = dev.stdout(&["tail", "--as", "bob", "--once"]);
    assert_eq!(tail.lines().count(), 2, "{tail}");
    eventually("search is on", || dev.stdout(&["search", "two"]).ends_with("alice: two\n"));

    // Commands then sign with a node's own key.
    dev.stdout(&["keys", "retire"]);
    eventually("that key is known", || dev.run(&["revoke", "--user-tokens"]).status.success());
    dev.stdout(&["open", "--console"]);

    // On SIGTERM, the supervisor stops all nodes and exits successfully.
    assert!(dev.process.stop(Signal::TERM).unwrap().success());
    assert!(dev.nothing_listens());
}

#[test]
fn a_cluster_that_cannot_start_reports_it_and_ends() {
    let port = free_ports(PORTS);
    let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, port + 10)).unwrap();
    let folder = TempDir::new().unwrap();
    let arguments = ["dev", "--nodes", "3", "--port", &port.to_string()];
    let output = run(folder.path(), &arguments);
    let text = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{text}");
    assert!(
        text.contains("roost: node 2") && text.contains(&format!("127.0.0.1:{}", port + 10)),
        "{text}"
    );
    drop(taken);
}

#[test]
fn settings_of_the_whole_cluster_reach_its_nodes() {
    let folder = TempDir::new().unwrap();
    let port = free_ports(PORTS).to_string();
    let mut dev = roost_in(folder.path());
    dev.args(["dev", "--nodes", "1", "--port", &port]).env("ROOST_TOKEN_SECRETS", "nowhere");
    assert!(String::from_utf8(dev.output().unwrap().stderr).unwrap().contains("nowhere"));
    std::fs::write(folder.path().join("roost.toml"), "token_secrets = ['not-there']\n").unwrap();
    let output = run(folder.path(), &["dev", "--nodes", "1", "--port", &port]);
    assert!(String::from_utf8(output.stderr).unwrap().contains("not-there"));
}

#[test]
fn a_folder_of_one_kind_is_not_taken_for_the_other() {
    let folder = TempDir::new().unwrap();
    std::fs::create_dir(folder.path().join("roost-data")).unwrap();
    std::fs::write(folder.path().join("roost-data/cluster.toml"), "keys = 'keys'\nnodes = []\n")
        .unwrap();
    assert!(failure(&run(folder.path(), &["serve"])).contains("roost dev"));
}
