//! Running a `roost` command in a folder, and reading its result.

use std::path::Path;
use std::process::{Command, Output};

pub(crate) use roost_launcher::eventually;

/// A `roost` command that runs in `folder`.
pub(crate) fn roost(folder: &Path) -> Command {
    let mut command = roost_launcher::command(env!("CARGO_BIN_EXE_roost"));
    command.current_dir(folder);
    command
}

/// Runs a command in a folder to completion.
pub(crate) fn run(folder: &Path, arguments: &[&str]) -> Output {
    roost(folder).args(arguments).output().unwrap()
}

/// Runs a command that must succeed, and returns its stdout.
pub(crate) fn stdout(folder: &Path, arguments: &[&str]) -> String {
    let output = run(folder, arguments);
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// A failed command's error line. The exit code identifies the cause; 2 means a usage error.
pub(crate) fn failure(output: &Output) -> String {
    assert!(matches!(output.status.code(), Some(1 | 3..=8)), "{output:?}");
    let text = String::from_utf8(output.stderr.clone()).unwrap();
    let errors: Vec<_> = text.lines().filter(|line| line.starts_with("roost: ")).collect();
    assert_eq!(errors.len(), 1, "{text}");
    errors[0].to_owned()
}
