//! Backups and restores. Those with faults of a bucket's S3 API are in `tests/recovery`.

mod restore;
mod later;
mod chains;
mod clusters;
mod files;
mod bucket;
#[cfg(target_os = "linux")]
mod owner;

use std::fs;
use std::path::Path;
use std::time::SystemTime;

use tempfile::TempDir;

use crate::harness::{Cluster, eventually, output_text, roost};
use crate::node::Node;
use crate::programs::stdout;

/// Bob's messages.
fn read(node: &Node) -> Vec<String> {
    node.lines(&["tail", "--as", "bob", "--device", "reader", "--after", "0", "--once"])
}

/// The names in a folder, sorted.
fn names(folder: &Path) -> Vec<String> {
    let files = fs::read_dir(folder).unwrap();
    let mut names: Vec<_> =
        files.map(|file| file.unwrap().file_name().into_string().unwrap()).collect();
    names.sort_unstable();
    names
}

/// Restores a new cluster from a backup file or folder.
fn restore(from: &Path) -> Node {
    let new = TempDir::new().unwrap();
    stdout(new.path(), &["restore", from.to_str().unwrap()]);
    Node::start_in(new)
}

/// Creates an invitation, replacing port 0 with the node's actual port.
fn invite(node: &Node) -> String {
    let command = node.lines(&["node", "invite"]).remove(0);
    format!("{}/{}", node.address(), command.split_once('/').unwrap().1)
}

/// Replaces the first node's data with a backup, and starts it. Returns what the restore printed.
fn restore_in_place(cluster: &mut Cluster, saved: &Path, flags: &[&str]) -> String {
    cluster.kill(0);
    fs::remove_dir_all(cluster.data(0)).unwrap();
    let mut restore = roost();
    restore.arg("restore").arg(saved).args(flags).arg("--data").arg(cluster.data(0));
    restore.args(["--peer-listen", &cluster.peer_address(0).to_string()]);
    let output = restore.output().unwrap();
    assert!(output.status.success(), "{}", output_text(&output));
    cluster.restart(0);
    cluster.await_ready(0);
    output_text(&output)
}

/// A time for `--until` between past and future writes. It is after the time in a backup's name, which is rounded up.
fn timestamp_after(backup: &str) -> String {
    let now = || humantime::format_rfc3339_millis(SystemTime::now()).to_string();
    let (second, _) = backup.rsplit_once("roost-").unwrap().1.split_once('Z').unwrap();
    eventually("the backup's time is over", || now().replace(':', "") > format!("{second}.000Z"));
    let moment = now();
    eventually("the moment is over", || now() > moment);
    moment
}
