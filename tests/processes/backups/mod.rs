//! Backups and restores. Those with faults of a bucket's S3 API are in `tests/recovery`.

mod restore;
mod chains;
mod clusters;
mod bucket;
#[cfg(target_os = "linux")]
mod owner;

use std::fs;
use std::path::Path;

use tempfile::TempDir;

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
