//! Shared helpers that run `roost` commands and restore clusters from backups.

use std::path::Path;
use std::process::Command;

use crate::harness::{Cluster, output_text, roost};

/// Runs a command that must succeed; gives its standard output.
pub(crate) fn run_ok(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", output_text(&output));
    String::from_utf8(output.stdout).unwrap()
}

/// A new cluster of one node, restored from a backup or a folder of them.
pub(crate) fn restored(backup: &Path, settings: &[&str]) -> Cluster {
    let cluster = Cluster::stopped(1, settings);
    let mut restore = roost();
    restore.arg("restore").arg(backup).args(settings);
    restore.arg("--data").arg(cluster.data(0)).arg("--keys").arg(cluster.keys());
    run_ok(restore.args(["--peer-listen", &cluster.peer_address(0).to_string()]));
    cluster.launch(None)
}
