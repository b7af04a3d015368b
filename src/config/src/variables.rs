//! Handles empty and unknown `ROOST_*` environment variables, which Compose, `.env` files and Kubernetes often set.

use std::collections::BTreeSet;
use std::env;

use clap::{Arg, Command};

/// The prefix of Roost's environment variables.
const PREFIX: &str = "ROOST_";

/// Makes the command treat empty variables as unset.
pub fn without_empty(command: Command) -> Command {
    let set = |argument: &Arg| {
        let value = argument.get_env().and_then(env::var_os);
        value.is_none_or(|value| !value.to_string_lossy().trim().is_empty())
    };
    command
        .mut_args(|argument| if set(&argument) { argument } else { argument.env(None::<&str>) })
        .mut_subcommands(without_empty)
}

/// Variables of this process with Roost's prefix that no part of the command line reads: misspelt ones, and those
/// that Kubernetes makes for a service of that name.
pub fn unknown(command: &Command) -> Vec<String> {
    let mut known = BTreeSet::new();
    collect(command, &mut known);
    let mut unknown: Vec<String> = env::vars_os()
        .map(|(name, _)| name.to_string_lossy().into_owned())
        .filter(|name| name.to_uppercase().starts_with(PREFIX) && !known.contains(name))
        .collect();
    unknown.sort();
    unknown
}

fn collect(command: &Command, known: &mut BTreeSet<String>) {
    let variables = command.get_arguments().filter_map(Arg::get_env);
    known.extend(variables.map(|name| name.to_string_lossy().into_owned()));
    command.get_subcommands().for_each(|command| collect(command, known));
}
