//! Tests of `roost search`, including after a crash.

use std::fs::{self, File};

use roost_launcher::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::harness::eventually;
use crate::node::{Node, send};
use crate::programs::roost_in;

/// The texts that a search of the complete index prints.
pub(crate) fn search_texts(node: &Node, arguments: &[&str]) -> Vec<String> {
    let mut printed = String::new();
    eventually("the result is complete", || {
        let output = node.run(&[&["search"], arguments].concat());
        let notes = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{notes}");
        printed = String::from_utf8(output.stdout).unwrap();
        !notes.contains("may be missing")
    });
    printed.lines().map(|line| line.split_once(": ").unwrap().1.to_owned()).collect()
}

#[test]
fn messages_are_found_after_a_kill_and_no_query_is_logged() {
    let folder = TempDir::new().unwrap();
    let (log, mut command) = (folder.path().join("log"), roost_in(folder.path()));
    command.stderr(File::create(&log).unwrap());
    let node = Node::start_logging(command, folder, "debug", &[]);
    send(&node, "去北京 plan");
    assert!(node.failure(&["search", "zqplan"]).contains("roost search enable"));
    node.lines(&["search", "enable", "--wait"]);
    send(&node, "plan b");
    assert_eq!(search_texts(&node, &["--as", "bob", "北京", "pla*"]), ["去北京 plan"]);
    assert_eq!(search_texts(&node, &["plan", "--limit", "1", "--since", "1h"]), ["plan b"]);
    for nothing in
        [&["--as", "eve", "plan"][..], &["--as", "bob", "zqword"], &["plan", "--from", "bob"]]
    {
        assert_eq!(search_texts(&node, nothing), [""; 0]);
    }
    assert!(node.failure(&["search", "--as", "bob", "zqword", "z*"]).contains("longer"));
    let hit: Value = serde_json::from_str(&node.lines(&["search", "北京", "--json"])[0]).unwrap();
    assert_eq!(hit["ranges"].to_string(), "[[3,9]]");

    let Node { mut process, folder, .. } = node;
    process.stop(Signal::KILL).unwrap();
    let log = fs::read_to_string(log).unwrap();
    assert!(
        log.contains("search")
            && !log.contains("zqword")
            && !log.contains("zqplan")
            && !log.contains("北京")
    );
    let node = Node::start_in(folder);
    assert_eq!(search_texts(&node, &["plan"]), ["plan b", "去北京 plan"]);
    assert!(node.lines(&["search", "rebuild", "--wait"])[1].contains("ready"));
    assert!(node.lines(&["search", "disable", "--wait"])[1].contains("off"));
}
