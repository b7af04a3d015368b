//! Tests of scheduled backups: pruning, the start of a new backup chain, and failure reporting.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

use super::{invite, names, read, restore};
use crate::harness::eventually;
use crate::node::{Node, http, send};
use crate::programs::{failure, run, stdout};

fn schedule(node: &Node, changes: &[&str]) -> String {
    node.lines(&[&["backup", "schedule"], changes].concat()).join("\n")
}

/// The value of one line of `roost backup schedule`.
fn schedule_field(node: &Node, label: &str) -> String {
    let all = schedule(node, &[]);
    let value = all.lines().find_map(|line| line.strip_prefix(label)).unwrap_or_default();
    value.split(',').next().unwrap().to_owned()
}

/// Changes the schedule, which makes the leader visit the destination, and waits for a new file under this label.
pub(crate) fn next_file(node: &Node, label: &str, changes: &[&str]) -> String {
    let before = schedule_field(node, label);
    schedule(node, changes);
    eventually(label, || {
        let now = schedule_field(node, label);
        now != before && now.starts_with("roost-")
    });
    schedule_field(node, label)
}

fn list(node: &Node, location: &Path) -> Vec<Value> {
    let listed = node.lines(&["backup", "list", location.to_str().unwrap(), "--json"]);
    serde_json::from_str(&listed.join("\n")).unwrap()
}

fn metric(node: &Node, name: &str) -> u64 {
    let page = http(node, "GET /metrics", "", "");
    page.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap()
}

#[test]
fn a_cluster_prunes_only_its_own_older_chains() {
    let (node, other, location) = (Node::start(), Node::start(), TempDir::new().unwrap());
    let (folder, to) =
        (location.path().to_str().unwrap(), format!("to={}", location.path().display()));
    send(&node, "one");
    for name in ["roost-2026-01-01T000000Z.backup", "roost-2026-01-02T000000Z.log", "mine.txt"] {
        fs::write(location.path().join(name), "of an earlier release").unwrap();
    }
    other.lines(&["backup", folder]);
    node.lines(&["backup", folder]);
    node.lines(&["backup", folder, "--since-last"]);
    let foreign = names(location.path());
    assert!(node.failure(&["backup", "schedule", &to, "every=1s"]).contains("one minute"));

    let scheduled = || {
        let mut new = names(location.path());
        new.retain(|name| !foreign.contains(name));
        new
    };
    let older = next_file(&node, "last: ", &[&to, "every=1h", "keep=1"]);
    // A log needs a full backup to continue.
    fs::remove_file(location.path().join(&older)).unwrap();
    let full = next_file(&node, "last: ", &["log=1h"]);
    eventually("only its own are pruned", || {
        scheduled() == [full.clone(), format!("{full}.scheduled")]
    });
    assert_eq!(names(location.path()).len(), foreign.len() + 2, "manual backups stay");
    send(&node, "two");
    next_file(&node, "last log: ", &["log=2h"]);
    assert_eq!(node.lines(&["backup", "list"]).len(), 5, "a heading and four chains");

    let (new, cluster) = (TempDir::new().unwrap(), schedule_field(&node, "cluster: "));
    let why = failure(&run(new.path(), &["restore", folder]));
    assert!(why.contains("several clusters") && why.contains(&cluster), "{why}");
    stdout(new.path(), &["restore", folder, "--cluster", &cluster]);
    let restored = Node::start_in(new);
    assert_eq!(read(&restored).len(), 2);
    assert!(schedule(&restored, &[]).contains("paused: the cluster was restored"));
    let before = names(location.path());
    next_file(&restored, "last: ", &["paused=no"]);
    assert_eq!(names(location.path()).len(), before.len() + 2, "the original's files stay");
}

#[test]
fn an_idle_cluster_saves_no_log_until_something_is_written() {
    let (node, location) = (Node::start(), TempDir::new().unwrap());
    next_file(&node, "last: ", &[&format!("to={}", location.path().display()), "log=10s"]);
    let mut last_change = (names(location.path()), Instant::now());
    eventually("an interval passes without a new file", || {
        let files = names(location.path());
        if files != last_change.0 {
            last_change = (files, Instant::now());
        }
        last_change.1.elapsed() > Duration::from_secs(12)
    });
    send(&node, "one");
    eventually("the message is saved", || names(location.path()) != last_change.0);
    eventually("its part is complete", || {
        names(location.path()).iter().all(|it| !it.ends_with(".part"))
    });
    assert_eq!(read(&restore(location.path())).len(), 1);
}

#[test]
fn a_destination_without_the_previous_file_gets_a_full_backup() {
    let (node, location) = (Node::start(), TempDir::new().unwrap());
    let to = format!("to={}", location.path().display());
    next_file(&node, "last: ", &[&to, "log=1h"]);
    let lost = next_file(&node, "last log: ", &["log=2h"]);
    next_file(&node, "last log: ", &["log=3h"]);
    fs::remove_file(location.path().join(lost)).unwrap();
    assert!(list(&node, location.path())[0]["gap_before"].is_string());

    send(&node, "one");
    next_file(&node, "last: ", &["log=4h"]);
    assert_eq!(read(&restore(location.path())).len(), 1);
    let all = node.failure(&["backup", "verify", "--all", location.path().to_str().unwrap()]);
    assert!(all.contains("1 of 2 chains"), "{all}");

    // Simulates a new leader with an empty local directory.
    fs::remove_dir_all(location.path()).unwrap();
    send(&node, "two");
    next_file(&node, "last: ", &["log=5h"]);
    assert_eq!(read(&restore(location.path())).len(), 2);
}

#[test]
fn a_copy_of_a_data_folder_leaves_the_originals_backups_alone() {
    let (node, location, copy) = (Node::start(), TempDir::new().unwrap(), TempDir::new().unwrap());
    let to = format!("to={}", location.path().display());
    next_file(&node, "last: ", &[&to, "log=1h", "keep=1"]);
    schedule(&node, &["paused=yes"]);
    let folder = node.stop();
    let data = folder.path().join("roost-data");
    assert!(Command::new("cp").arg("-a").arg(data).arg(copy.path()).status().unwrap().success());
    let (node, copy) = (Node::start_in(folder), Node::start_in(copy));
    next_file(&node, "last log: ", &["paused=no"]);

    let before = names(location.path());
    next_file(&copy, "last: ", &["paused=no"]);
    assert_eq!(names(location.path()).len(), before.len() + 2);
    assert_ne!(schedule_field(&copy, "cluster: "), schedule_field(&node, "cluster: "));
}

#[test]
fn a_schedule_that_cannot_work_is_refused_or_shows_as_failing() {
    let (node, location) = (Node::start(), TempDir::new().unwrap());
    let blocked = location.path().join("file");
    fs::write(&blocked, "no folder").unwrap();
    let why = node.failure(&["backup", "schedule", &format!("to={}", blocked.display())]);
    assert!(why.contains("can't save backups there"), "{why}");
    assert_eq!(metric(&node, "roost_backup_scheduled "), 0);

    let drafts = node.folder.path().join("roost-data/backup.tmp");
    fs::write(&drafts, "no folder").unwrap();
    schedule(&node, &[&format!("to={}", location.path().display()), "encrypt=yes"]);
    eventually("it fails", || metric(&node, "roost_backup_failing ") == 1);
    assert_eq!(metric(&node, "roost_backup_scheduled "), 1);
    let status = node.run(&["status"]);
    assert_eq!(status.status.code(), Some(7));
    assert!(String::from_utf8_lossy(&status.stdout).contains("failing; last success: never"));
    assert!(String::from_utf8_lossy(&status.stderr).contains("backup.tmp can't be written"));

    fs::remove_file(drafts).unwrap();
    let full = next_file(&node, "last: ", &["log=1h"]);
    assert!(full.ends_with(".backup.sealed"), "{full}");
    eventually("it has recovered", || metric(&node, "roost_backup_failing ") == 0);
    assert!(metric(&node, "roost_last_backup_time_ms ") > 0);
    assert!(node.lines(&["status"]).join("\n").contains("scheduled backups: ok"));

    // Simulates a node with a different backup key.
    fs::write(node.folder.path().join("roost-data/keys/backup.key"), "0".repeat(64)).unwrap();
    schedule(&node, &["log=2h"]);
    eventually("it fails", || schedule(&node, &[]).contains("holds a different key"));
}

#[test]
fn list_is_a_command_and_any_other_word_a_folder() {
    let node = Node::start();
    assert!(node.failure(&["backup", "list"]).contains("no backups are scheduled"));
    assert_eq!(node.run(&["backup", "--data", "roost-data", "list"]).status.code(), Some(2));
    node.lines(&["backup", "nightly"]);
    assert_eq!(names(node.folder.path()), ["nightly", "roost-data"]);
    send(&node, "one");
    node.lines(&["backup", "nightly", "--since-last"]);
    let listed = list(&node, &node.folder.path().join("nightly"));
    assert_eq!((listed.len(), &listed[0]["log_parts"]), (1, &Value::from(1)));
}

#[test]
fn a_check_writes_nothing() {
    let (node, location, new) = (Node::start(), TempDir::new().unwrap(), TempDir::new().unwrap());
    let folder = location.path().to_str().unwrap();
    send(&node, "one");
    node.lines(&["backup", folder]);
    assert!(stdout(new.path(), &["restore", folder, "--check"]).contains("would have 1 messages"));
    assert!(node.failure(&["restore", folder, "--check"]).contains("already contains data"));
    let invitation = invite(&node);
    let join = ["join", &invitation];
    stdout(new.path(), &[&join[..], &["--check"]].concat());
    assert_eq!(names(new.path()), [""; 0]);
    assert_eq!(stdout(new.path(), &[&join[..], &["--no-start"]].concat()), "");
    assert!(new.path().join("roost-data/joined.toml").exists(), "the invitation was still unused");
}
