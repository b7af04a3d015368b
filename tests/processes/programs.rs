//! Shared helpers that run `roost` commands and restore clusters from backups.

use std::path::Path;
use std::process::{Command, Output};

use crate::harness::{Cluster, output_text, roost};

/// A `roost` command that runs in `folder`.
pub(crate) fn roost_in(folder: &Path) -> Command {
    let mut command = roost();
    command.current_dir(folder);
    command
}

/// A command that speaks to one node.
pub(crate) fn node_command(cluster: &Cluster, node: usize, words: &str) -> Command {
    let mut command = roost();
    command.args(words.split(' ')).arg("--keys").arg(cluster.keys());
    command.args(["--addr", &cluster.address(node).to_string()]);
    command
}

/// Runs a command in a folder to completion.
pub(crate) fn run(folder: &Path, arguments: &[&str]) -> Output {
    roost_in(folder).args(arguments).output().unwrap()
}

/// Runs a command that must succeed; gives its standard output.
pub(crate) fn run_ok(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", output_text(&output));
    String::from_utf8(output.stdout).unwrap()
}

/// Runs a command in a folder, like [`run_ok`].
pub(crate) fn stdout(folder: &Path, arguments: &[&str]) -> String {
    run_ok(roost_in(folder).args(arguments))
}

/// A failed command's error line. The exit code identifies the cause; 2 means a usage error.
pub(crate) fn failure(output: &Output) -> String {
    assert!(matches!(output.status.code(), Some(1 | 3..=8)), "{output:?}");
    let text = String::from_utf8(output.stderr.clone()).unwrap();
    let errors: Vec<_> = text.lines().filter(|line| line.starts_with("roost: ")).collect();
    assert_eq!(errors.len(), 1, "{text}");
    errors[0].to_owned()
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
