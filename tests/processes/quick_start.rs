//! The README's "Try it", line by line: each in a new shell in an empty folder, while the earlier ones
//! keep running.
//!
//! Three things differ from a reader's machine: `cargo run` starts the binary under test without
//! building it, all ports move by one offset to free ones, and `prove`, which `.ci/run` runs, only
//! reads its arguments.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;

use roost_launcher::{Load, Process, Signal, free_ports, take_turn};
use tempfile::TempDir;

use crate::harness::{eventually, roost};
use crate::programs::run_ok;

const README: &str = include_str!("../../README.md");
const BINARY: &str = "./target/debug/roost";
/// The default client port.
const PORT: u16 = 7070;
/// Ports from there on that the README may use.
const PORTS: u16 = 130;

/// The commands of the section, in order.
fn lines() -> Vec<&'static str> {
    let (_, text) = README.split_once("\n## Try it\n").expect("the section is there");
    let blocks = text.split("\n## ").next().unwrap().split("```sh\n").skip(1);
    blocks.flat_map(|block| block.split("```").next().unwrap().lines()).collect()
}

/// Simulates a README reader with a fresh clone.
struct Reader {
    clone: TempDir,
    /// The substitute for the default port.
    port: u16,
    running: Vec<Process>,
}

impl Reader {
    fn new() -> Self {
        take_turn(Load::Exclusive);
        let clone = TempDir::new().unwrap();
        fs::create_dir_all(clone.path().join("target/debug")).unwrap();
        symlink(roost().get_program(), clone.path().join(BINARY)).unwrap();
        Self { clone, port: free_ports(PORTS), running: Vec::new() }
    }

    fn shell(&self, line: &str) -> Command {
        let mut line = line.replacen("cargo run -F dev --", BINARY, 1);
        let mut shell = Command::new("sh");
        shell.env_clear().env("PATH", "/usr/bin:/bin").current_dir(self.clone.path());
        match subcommand(&line) {
            "serve" => {
                shell.env("ROOST_LISTEN", format!("127.0.0.1:{}", self.port));
                shell.env("ROOST_PEER_LISTEN", format!("127.0.0.1:{}", self.port + 1));
            }
            "dev" => {
                let named = line.split(' ').skip_while(|word| *word != "--port").nth(1);
                let port = named.map_or(PORT, |port| port.parse().unwrap());
                line = line.replace(&format!(" --port {port}"), "");
                line += &format!(" --port {}", self.port + (port - PORT));
            }
            "prove" => line += " --help",
            _ => {}
        }
        shell.arg("-c").arg(format!("exec {line}"));
        shell
    }

    /// Starts a command that runs until Ctrl-C.
    fn start(&mut self, line: &str) {
        let output = self.output(subcommand(line));
        fs::write(&output, "").unwrap();
        let process = Process::start_logged(&mut self.shell(line), &output);
        self.running.push(process.unwrap());
    }

    /// Waits until a command that was started prints something.
    fn await_output(&mut self, subcommand: &str, text: &str) {
        eventually(&format!("{subcommand} prints {text:?}"), || {
            let ended = self.running.iter_mut().find_map(|child| child.try_wait().unwrap());
            assert_eq!(ended, None, "a command has ended");
            fs::read_to_string(self.output(subcommand)).unwrap().contains(text).then_some(())
        });
    }

    /// Presses Ctrl-C in every terminal.
    fn interrupt(&mut self) {
        while let Some(mut child) = self.running.pop() {
            child.stop(Signal::INT).unwrap();
        }
    }

    fn output(&self, subcommand: &str) -> PathBuf {
        self.clone.path().join(format!("{subcommand}.log"))
    }

    /// Follows the README; stops its single node before the next step unless `keeps_serving`.
    fn follow(&mut self, keeps_serving: bool) {
        for line in lines() {
            match subcommand(line) {
                name @ ("serve" | "dev") => {
                    self.start(line);
                    self.await_output(name, "is ready");
                    if name == "serve" && !keeps_serving {
                        self.interrupt();
                    }
                }
                "tail" => self.start(line),
                "send" => {
                    run_ok(&mut self.shell(line));
                    self.await_output("tail", "hello");
                }
                "status" => {
                    let status = run_ok(&mut self.shell(line));
                    assert_eq!(status.matches("follower").count(), 2, "{status}");
                }
                _ => drop(run_ok(&mut self.shell(line))),
            }
        }
        self.interrupt();
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        // The nodes of `dev` end with it.
        self.running.clear();
        if std::thread::panicking() {
            for name in ["serve", "dev", "tail"] {
                eprintln!(
                    "--- {name}\n{}",
                    fs::read_to_string(self.output(name)).unwrap_or_default()
                );
            }
        }
    }
}

fn subcommand(line: &str) -> &str {
    let arguments = ["cargo run -F dev --", BINARY].iter().find_map(|it| line.strip_prefix(it));
    let mut words =
        arguments.unwrap_or_else(|| panic!("a fresh clone cannot run {line:?}")).split_whitespace();
    words.next().unwrap()
}

#[test]
fn the_quick_start_works_as_written_and_a_second_time() {
    let names: Vec<_> = lines().into_iter().map(subcommand).collect();
    assert_eq!(names, ["serve", "dev", "tail", "send", "status", "prove"]);
    let mut reader = Reader::new();
    reader.follow(true);
    reader.follow(false);
}
