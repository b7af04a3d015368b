//! `roost manual`: generates the man pages for packaging.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::{Args, CommandFactory as _};
use roost_config::path_parser;
use roost_tools::output::say;

use super::Cli;

/// Write the man pages: roost.1, and one for each command
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost manual ./man     then read one with: man ./man/roost-serve.1")]
pub(crate) struct Manual {
    /// The output directory
    #[arg(value_name = "DIR", value_parser = path_parser())]
    folder: PathBuf,
}

impl Manual {
    /// Writes the man pages.
    pub(crate) fn run(self) -> anyhow::Result<()> {
        let failed = || format!("cannot write to {}", self.folder.display());
        std::fs::create_dir_all(&self.folder).with_context(failed)?;
        clap_mangen::generate_to(Cli::command(), &self.folder).with_context(failed)?;
        say!("{}", self.folder.display());
        Ok(())
    }
}
