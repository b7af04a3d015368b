//! `roost completion`: shell completion scripts.

use clap::{Args, CommandFactory as _};
use clap_complete::{Shell, generate};
use roost_tools::output::say;

use super::Cli;

/// Print a shell's completion script
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost completion bash     into ~/.local/share/bash-completion/completions/roost
  roost completion zsh      into a file _roost in a directory of $fpath
  roost completion fish     into ~/.config/fish/completions/roost.fish")]
pub(crate) struct Completion {
    /// The shell to generate the script for
    shell: Shell,
}

impl Completion {
    /// Prints the completion script.
    pub(crate) fn run(self) -> anyhow::Result<()> {
        let mut script = Vec::new();
        generate(self.shell, &mut Cli::command(), "roost", &mut script);
        say!("{}", String::from_utf8(script)?.trim_end());
        Ok(())
    }
}
