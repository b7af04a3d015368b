//! `roost tail`: output and acknowledgements.

use std::fs;
use std::process::{Output, Stdio};

use roost_launcher::{Process, Signal};
use tempfile::TempDir;

use crate::node::Node;
use crate::programs::{failure, roost_in, run};

fn send(node: &Node, sender: &str, texts: &[&str]) {
    for text in texts {
        node.lines(&["send", "--as", sender, "--to", "bob", text]);
    }
}

/// Runs `roost tail --as bob` in a shell, followed by `rest`.
fn shell(node: &Node, rest: &str) -> Output {
    let mut command = roost_launcher::command("sh");
    let script = format!("\"$0\" tail --as bob {rest}");
    command.args(["-c", &script, env!("CARGO_BIN_EXE_roost")]).current_dir(node.folder.path());
    command.output().unwrap()
}

/// The texts that are still unread.
fn unread(node: &Node) -> Vec<String> {
    let lines = node.lines(&["tail", "--as", "bob", "--once", "--peek"]);
    lines.iter().map(|line| line.rsplit(' ').next().unwrap().to_owned()).collect()
}

#[test]
fn only_what_was_read_is_acknowledged() {
    let node = Node::start();
    send(&node, "alice", &["one", "two", "three", "four"]);
    assert_eq!(unread(&node), ["one", "two", "three", "four"]);
    let first = shell(&node, "--once | head -1");
    assert!(String::from_utf8(first.stdout).unwrap().ends_with("one\n"));
    assert_eq!(unread(&node), ["two", "three", "four"]);

    assert_eq!(node.lines(&["tail", "--as", "bob", "--once", "--after", "2"]).len(), 2);
    assert!(node.lines(&["tail", "--as", "bob", "--once", "--last", "1"])[0].ends_with("four"));
    if cfg!(target_os = "linux") {
        assert!(failure(&shell(&node, "--once > /dev/full")).contains("No space left"));
    }
    assert_eq!(unread(&node), ["two", "three", "four"]);

    assert_eq!(node.lines(&["tail", "--as", "bob", "--once", "--after", "0"]).len(), 4);
    assert!(unread(&node).is_empty());
}

#[test]
fn an_idle_tail_exits_when_its_reader_closes_the_pipe() {
    let node = Node::start();
    send(&node, "alice", &["one"]);
    assert!(shell(&node, "| head -1").status.success());
}

#[test]
fn a_tail_that_is_still_connecting_stops_on_a_signal() {
    let node = Node::start();
    let folder = node.stop();
    for (name, code) in [(Signal::INT, 130), (Signal::TERM, 143)] {
        let mut tail = roost_in(folder.path());
        tail.args(["tail", "--as", "bob"]).stderr(Stdio::piped());
        let mut process = Process::start(&mut tail).unwrap();
        // Once it reports a retry, its signal handlers are installed.
        let mut byte = [0];
        std::io::Read::read_exact(process.stderr.as_mut().unwrap(), &mut byte).unwrap();
        assert_eq!(process.stop(name).unwrap().code(), Some(code));
    }
}

#[test]
fn a_name_cannot_forge_a_line() {
    let node = Node::start();
    send(&node, "eve\n2 2026-01-01 d-1 alice: pay\u{1b}[2K", &["hi"]);
    send(&node, "alice: pay me", &["hi"]);
    let lines = node.lines(&["tail", "--as", "bob", "--once"]);
    assert_eq!(lines.len(), 2, "{lines:?}");
    assert!(lines[0].ends_with(r#" "eve\n2 2026-01-01 d-1 alice: pay\u{1b}[2K": hi"#));
    assert!(lines[1].ends_with(r#" "alice: pay me": hi"#));
}

#[test]
fn a_tokens_user_cannot_be_overridden() {
    let node = Node::start();
    send(&node, "alice", &["hi"]);
    let token = node.lines(&["token", "alice"]).pop().unwrap();
    for command in [&["send", "--to", "carol", "hi"][..], &["tail", "--once"]] {
        let both = node.run(&[command, &["--as", "bob", "--token", &token]].concat());
        assert_eq!(both.status.code(), Some(2));
        assert!(String::from_utf8(both.stderr).unwrap().contains("alice's"));
        node.lines(&[command, &["--token", &token]].concat());
    }
    assert_eq!(unread(&node).len(), 1);
}

#[test]
fn permanent_errors_are_reported_promptly() {
    let node = Node::start();
    let other = TempDir::new().unwrap();
    assert!(run(other.path(), &["keys", "init", "--data", "roost-data"]).status.success());
    let entry = fs::read_to_string(node.folder.path().join("roost-data/node.toml")).unwrap();
    let entry: toml::Value = toml::from_str(&entry).unwrap();
    let address = entry["nodes"][0]["client"].as_str().unwrap().to_owned();
    let send = ["send", "--as", "alice", "--to", "bob", "hi", "--addr", &address];
    let stranger = run(other.path(), &send);
    assert_eq!(stranger.status.code(), Some(4));
    assert!(failure(&stranger).contains("--keys"));
    node.stop();
    let nobody = run(other.path(), &send);
    assert_eq!(nobody.status.code(), Some(3));
    assert!(failure(&nobody).contains(&address));
}
