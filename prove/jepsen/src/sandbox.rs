//! Runs the test in its own Linux namespaces, so that nothing outlives it.
//!
//! The program re-executes itself under `unshare`, as PID 1 of a PID namespace with private network and mount
//! namespaces. When it exits, the kernel kills every node and removes the networks, mounts and bridges. The parent
//! is `unshare` itself, whose death kills PID 1.
//!
//! An unprivileged user also gets a user namespace, if the system allows it.
//!
//! A killed run leaves only a scratch folder, named after its parent's PID. The next run removes such folders.

use std::fs;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::Context as _;

/// The environment variable with the scratch folder, set only inside the sandbox.
const SCRATCH_VARIABLE: &str = "ROOST_JEPSEN_SCRATCH";
/// The prefix of scratch folder names.
const PREFIX: &str = "roost-jepsen-";

/// Whether this process is in its sandbox.
pub(crate) fn inside() -> bool {
    std::env::var_os(SCRATCH_VARIABLE).is_some()
}

/// The run's scratch folder.
///
/// # Panics
/// Outside the sandbox.
pub(crate) fn scratch() -> PathBuf {
    PathBuf::from(std::env::var_os(SCRATCH_VARIABLE).expect("the sandbox names its scratch folder"))
}

/// Becomes the sandbox's parent; returns only if that fails.
pub(crate) fn enter(binary: PathBuf) -> anyhow::Error {
    match prepare() {
        Ok((scratch, current_program)) => {
            let failed = in_namespaces()
                .arg(current_program)
                .args(std::env::args_os().skip(1))
                .env(SCRATCH_VARIABLE, scratch)
                .env("ROOST_JEPSEN_BINARY", binary)
                .exec();
            anyhow::Error::new(failed).context("cannot run unshare (util-linux)")
        }
        Err(error) => error,
    }
}

/// A command that runs its arguments in new namespaces.
fn in_namespaces() -> Command {
    let mut command = Command::new("unshare");
    if !rustix::process::geteuid().is_root() {
        command.args(["--user", "--map-root-user"]);
    }
    command.args(["--net", "--pid", "--mount", "--fork", "--kill-child", "--mount-proc"]);
    command.args(["--propagation", "private", "--"]);
    command
}

/// Whether this machine allows all that a sandbox needs, and has the programs for it.
pub(crate) fn is_possible() -> bool {
    const TRIAL: &str = "mount -t tmpfs tmpfs /run && ip link add br0 type bridge && ip netns add n1 \
                         && ip netns exec n1 nft list ruleset";
    let mut trial = in_namespaces();
    trial.args(["sh", "-c", TRIAL]).stdout(Stdio::null()).stderr(Stdio::null());
    trial.status().is_ok_and(|status| status.success())
}

fn prepare() -> anyhow::Result<(PathBuf, PathBuf)> {
    clean()?;
    let scratch = std::env::temp_dir().join(format!("{PREFIX}{}", std::process::id()));
    fs::create_dir_all(&scratch).with_context(|| format!("cannot make {}", scratch.display()))?;
    Ok((scratch, std::env::current_exe()?))
}

/// Removes the scratch folders whose parent is gone.
pub(crate) fn clean() -> io::Result<()> {
    for entry in fs::read_dir(std::env::temp_dir())? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let Some(parent_pid) = name.strip_prefix(PREFIX) else { continue };
        if parent_pid.parse::<u32>().is_ok_and(|parent_pid| !is_sandbox_parent(parent_pid)) {
            fs::remove_dir_all(&path)?;
        }
    }
    Ok(())
}

/// Whether this PID belongs to a running sandbox's parent.
fn is_sandbox_parent(pid: u32) -> bool {
    let command = fs::read(Path::new("/proc").join(pid.to_string()).join("cmdline"));
    command.is_ok_and(|command| command.starts_with(b"unshare\0"))
}
