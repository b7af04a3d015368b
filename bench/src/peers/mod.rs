//! The systems that Roost is compared with, and the lookup of their binaries.
//!
//! Each module starts its system as a child process on loopback with empty data, and implements a client for it.
//! `docs/benchmarks.md` explains the settings, and what each system guarantees.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;

pub(crate) mod ejabberd;
pub(crate) mod jetstream;
pub(crate) mod redis;

/// Where the other systems are installed.
#[derive(Debug, Clone, Args)]
pub(crate) struct Peers {
    /// The directory of `bench/install-peers`; missing programs are looked up on this system
    #[arg(long, value_name = "DIR", default_value = "target/peers")]
    peers: PathBuf,
}

impl Peers {
    /// Finds a program: in `target` within the folder, else on the `PATH`.
    fn program(&self, target: &str, name: &str) -> anyhow::Result<PathBuf> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folders = [self.peers.join(target)].into_iter().chain(std::env::split_paths(&path));
        let found = folders.map(|folder| folder.join(name)).find(|program| program.is_file());
        Ok(std::path::absolute(found.with_context(|| self.missing(name))?)?)
    }

    fn missing(&self, name: &str) -> String {
        let folder = self.peers.display();
        format!("{name} is not installed: run `bench/install-peers {folder}`")
    }
}

/// The first line that a program prints when it is asked for its version.
fn version_of(program: PathBuf) -> anyhow::Result<String> {
    let output = std::process::Command::new(program).arg("--version").output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let line = text.lines().next().unwrap_or_default();
    Ok(line.split(" sha=").next().unwrap_or(line).to_owned())
}
