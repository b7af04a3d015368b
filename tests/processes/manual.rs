//! Runs the commands in `docs/operations/` verbatim. Each machine is a local folder with its own loopback address.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use roost_launcher::{Load, Process, free_ports, long_timeouts, take_turn};
use tempfile::TempDir;

use crate::harness::{StopGuard, eventually, output_text, roost};

const PAGE: &str = concat!(
    include_str!("../../docs/operations/start.md"),
    include_str!("../../docs/operations/membership.md"),
);

/// The commands of a section, one a block.
fn commands(section: &str) -> Vec<&'static str> {
    let (_, text) = PAGE.split_once(&format!("\n## {section}\n")).expect("the section is there");
    let text = text.split("\n## ").next().unwrap_or_default();
    let blocks = text.split("```sh\n").skip(1);
    blocks.map(|block| block.split("\n```").next().unwrap_or_default()).collect()
}

/// The command of a section that begins like this.
fn command(section: &str, beginning: &str) -> &'static str {
    let mut commands = commands(section).into_iter();
    let found = commands.find(|command| command.starts_with(beginning));
    found.unwrap_or_else(|| panic!("{section} has no command {beginning:?}"))
}

/// Machines 1 to 5, which the page calls 10.0.0.1 to 10.0.0.5.
struct Machines {
    folder: TempDir,
    client_port: u16,
    peer_port: u16,
    nodes: Mutex<Vec<(usize, Process)>>,
}

impl Machines {
    fn new() -> Self {
        take_turn(Load::Exclusive);
        let (client_port, peer_port) = (free_ports(1), free_ports(1));
        Self { folder: TempDir::new().unwrap(), client_port, peer_port, nodes: Mutex::default() }
    }

    fn path(&self, machine: usize, name: &str) -> PathBuf {
        self.folder.path().join(format!("machine-{machine}/{name}"))
    }

    /// A command of the page on a machine, after the page's line that names the data folder.
    fn shell(&self, machine: usize, command: &str) -> Command {
        let mut text = format!("{}\n{command}", data_folder_command());
        for host in 1..=5 {
            let (there, here) = (format!("10.0.0.{host}:"), format!("127.0.0.{}:", host + 1));
            text = text.replace(&there, &here);
        }
        let text = text
            .replace(":7070", &format!(":{}", self.client_port))
            .replace(":7071", &format!(":{}", self.peer_port))
            .replace("/var/lib/roost", &self.path(machine, "data").display().to_string())
            .replace("/etc/roost/keys", &self.path(machine, "keys").display().to_string())
            .replace("\nroost ", &format!("\nexec {} ", roost().get_program().display()));
        let home = self.path(machine, "home");
        fs::create_dir_all(&home).unwrap();
        let mut shell = roost_launcher::command("sh");
        // A single node's defaults, on free ports. A joining node detects and remembers the address from which it
        // reaches the others.
        let host = if command.starts_with("roost join") { machine + 1 } else { 1 };
        if !self.path(machine, "data/joined.toml").exists() {
            shell.env("ROOST_LISTEN", format!("127.0.0.{host}:{}", self.client_port));
            shell.env("ROOST_PEER_LISTEN", format!("127.0.0.{host}:{}", self.peer_port));
        }
        long_timeouts(&mut shell).arg("-c").arg(text).current_dir(home);
        shell
    }

    /// Runs a command to completion, and asserts success.
    fn run(&self, machine: usize, command: &str) {
        let output = self.shell(machine, command).output().unwrap();
        assert!(output.status.success(), "{command}\n{}", output_text(&output));
    }

    /// Runs the manual's invitation command on one machine. Returns the join command for the next.
    fn invite(&self, machine: usize, by: &str, flags: &str) -> String {
        let section = if by == "roost node replace" { "Replace a node" } else { "Add a node" };
        let output =
            self.shell(machine, &format!("{} {flags}", command(section, by))).output().unwrap();
        assert!(output.status.success(), "{}", output_text(&output));
        let text = String::from_utf8(output.stdout).unwrap();
        let invitation = text.trim().strip_prefix("roost join ").expect("a command for the others");
        command("Add a node", "roost join").replace("$INVITATION", invitation)
    }

    /// Interrupts a new node's join, then repeats it as the manual describes.
    fn join(&self, machine: usize, join: &str) {
        self.serve(machine, join);
        let joined = self.path(machine, "data/joined.toml");
        eventually("the node's number", || joined.exists().then_some(()));
        self.stop(machine);
        self.serve(machine, join);
        eventually("a place among the others", || {
            let output = fs::read_to_string(&joined).unwrap();
            (!output.contains("invitation")).then_some(())
        });
    }

    /// Starts a node without waiting for it to be ready.
    fn serve(&self, machine: usize, command: &str) {
        let mut shell = self.shell(machine, command);
        let node = Process::start_logged(&mut shell, &self.path(machine, "log")).unwrap();
        self.nodes.lock().unwrap().push((machine, node));
    }

    fn stop(&self, machine: usize) {
        let mut nodes = self.nodes.lock().unwrap();
        let index = nodes.iter().position(|(on, _)| *on == machine).expect("it runs");
        nodes.swap_remove(index);
    }

    /// Waits until a machine's node is up, though it may belong to no cluster yet.
    fn await_up(&self, machine: usize) {
        eventually(&format!("the node of machine {machine}"), || {
            let asked = self.shell(machine, "roost health").output().unwrap();
            asked.status.success().then_some(())
        });
    }

    /// Waits until a message is stored through a machine's node, which the command finds by itself.
    fn await_sends(&self, machine: usize) {
        self.await_up(machine);
        eventually(&format!("a send on machine {machine}"), || {
            let sent =
                self.shell(machine, "roost send --as alice --to bob hello").output().unwrap();
            sent.status.success().then_some(())
        });
    }

    /// Copies a key folder to a machine.
    fn copy_keys(&self, from: &Path, machine: usize) {
        let to = self.path(machine, "keys");
        fs::create_dir_all(&to).unwrap();
        for file in fs::read_dir(from).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), to.join(file.file_name())).unwrap();
        }
    }

    /// Copies the keys, except the CA's private key.
    fn copy_keys_without_authority(&self, from: &Path, machine: usize) {
        self.copy_keys(from, machine);
        fs::remove_file(self.path(machine, "keys/ca.key")).unwrap();
    }

    fn logs(&self) -> String {
        let logs = (1..=6).map(|machine| {
            let log = fs::read_to_string(self.path(machine, "log")).unwrap_or_default();
            format!("--- machine {machine}\n{log}")
        });
        logs.collect()
    }
}

impl Drop for Machines {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.logs());
        }
        self.nodes.get_mut().unwrap().clear();
    }
}

fn data_folder_command() -> &'static str {
    command("Data directory", "export ROOST_DATA=")
}

#[test]
fn three_machines_are_a_cluster_whose_nodes_move_and_are_replaced() {
    let machines = Machines::new();
    // Keys are generated on a sixth machine, which keeps the CA's private key.
    machines.run(6, command("Three nodes", "roost keys init"));
    let inviter = machines.path(6, "home/keys");
    let first = command("Three nodes", "roost serve --keys");
    for machine in 1..=3 {
        machines.copy_keys_without_authority(&inviter, machine);
        let own = first
            .replace("--node-id 1", &format!("--node-id {machine}"))
            .replace("listen 10.0.0.1:", &format!("listen 10.0.0.{machine}:"));
        machines.serve(machine, &own);
    }
    (1..=3).for_each(|machine| machines.await_sends(machine));
    machines.run(3, command("Transfer leadership", "roost node lead"));

    machines.stop(3);
    fs::create_dir_all(machines.path(5, "")).unwrap();
    fs::rename(machines.path(3, "data"), machines.path(5, "data")).unwrap();
    machines.copy_keys(&machines.path(3, "keys"), 5);
    machines.serve(5, command("Move a node", "roost serve"));
    machines.await_sends(5);
    machines.run(2, command("Move a node", "roost node move"));

    let section = "Add a node with an offline CA";
    machines.run(1, command("Transfer leadership", "roost node lead"));
    machines.stop(5);
    machines.run(1, command("Remove a node", "roost node remove"));
    machines.run(6, command(section, "roost keys init"));
    machines.copy_keys_without_authority(&inviter, 4);
    machines.serve(4, command(section, "roost serve"));
    machines.await_up(4);
    machines.run(2, command(section, "roost node add"));
    machines.await_sends(4);
    machines.run(4, "roost health");
}

/// Sends through machine 1 while `keep_running` is set. Returns the number of acknowledged sends.
fn send_loop(machines: &Machines, keep_running: &AtomicBool) -> usize {
    for number in 0.. {
        if !keep_running.load(Ordering::Relaxed) {
            return number;
        }
        let send =
            format!("roost send --as alice --to ben --client-id c{number} 'message {number}'");
        // The command retries for 30 seconds while the outcome is unknown.
        let output = machines.shell(1, &send).output().unwrap();
        assert!(output.status.success(), "{}", output_text(&output));
    }
    unreachable!("numbers have no end")
}

#[test]
fn one_node_becomes_three_and_five_and_three_again_while_messages_flow() {
    let machines = Machines::new();
    machines.serve(1, command("Single node", "roost serve"));
    machines.await_sends(1);
    machines.stop(1);
    machines.serve(1, command("Grow a single node", "roost serve --listen"));
    machines.await_sends(1);

    let keep_running = AtomicBool::new(true);
    let sent = thread::scope(|scope| {
        let sender = scope.spawn(|| send_loop(&machines, &keep_running));
        let ends = StopGuard(&keep_running);
        for machine in 2..=5 {
            let join = machines.invite(1, "roost node invite", "");
            machines.join(machine, &join);
            let again = machines.shell(6, &join).output().unwrap();
            assert!(output_text(&again).contains("not valid"), "{}", output_text(&again));
        }
        // Machine 6 replaces machine 3, and two more leave.
        let join = machines.invite(1, "roost node replace", "--retire-keys");
        machines.join(6, &join);
        let remove = command("Remove a node", "roost node remove");
        machines.run(2, &remove.replace('3', "4"));
        machines.run(6, &remove.replace('3', "5"));
        // The token keys of node 3 were retired when it left; those of node 4 are valid until now.
        for (node, was_valid) in [(3, false), (4, true)] {
            let retire = format!("roost node remove {node} --retire-keys");
            let output = machines.shell(2, &retire).output().unwrap();
            assert!(output.status.success(), "{}", output_text(&output));
            let retired = String::from_utf8_lossy(&output.stdout).contains("refused from now on");
            assert_eq!(retired, was_valid, "node {node}");
            assert!(output_text(&output).contains("ca.key"));
        }
        for gone in [3, 4, 5] {
            eventually("it knows that it was removed", || {
                let status = machines.shell(gone, "roost status").output().unwrap();
                output_text(&status).contains(" was removed: ").then_some(())
            });
            machines.stop(gone);
        }
        drop(ends);
        sender.join().unwrap()
    });

    // Without settings from now on.
    machines.stop(6);
    machines.serve(6, "roost serve");
    machines.await_sends(6);
    machines.stop(1);
    machines.await_sends(2);
    let read = "roost tail --as ben --device check --after 0 --once --json";
    let output = machines.shell(6, read).output().unwrap();
    let lines = String::from_utf8(output.stdout).unwrap();
    let items = lines.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let bodies: Vec<_> = items
        .filter(|item| item["kind"] == "message")
        .map(|item| item["message"]["body"].as_str().unwrap().to_owned())
        .collect();
    let all: Vec<_> = (0..sent).map(|number| format!("message {number}")).collect();
    assert_eq!(bodies, all);
}
