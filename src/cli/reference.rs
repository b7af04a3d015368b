//! Renders `docs/reference/commands.md` and `settings.md` from clap's definitions.
//!
//! clap's own help output is not used: it depends on the terminal's width and shows the values of
//! environment variables.

mod errors;
mod limits;
mod operations;

use std::collections::BTreeSet;

use clap::{Arg, ArgAction, Args as _, Command, CommandFactory as _};
use roost_config::Settings;
use roost_protocol::ErrorCode;
use roost_reference::{check, code_block, code_list, prose, sentence, table};
use roost_tools::exit;
use roost_tools::exit::{Cause, Failure};

use super::Cli;

const COMMANDS: &str = "\
# Command reference

Every command, with its arguments and examples. All accept `-h` and `--help`, and `roost --version` prints the version.
[The command line](../command-line.md) explains addresses, authentication and scripting. See also the
[exit statuses](errors.md#exit-statuses).

## Common flags

Most commands find the cluster and authenticate with these flags. Each command names those that it accepts.";

/// The flags that the page describes once, as `roost status` has them.
const COMMON_FLAGS: [&str; 4] = ["data", "keys", "addr", "token"];

const ARGUMENT_COLUMNS: [&str; 4] = ["Argument", "Environment variable", "Default", "Description"];

const SETTINGS: &str = "\
# Settings reference

Every setting of `roost serve`. Flags override environment variables, and variables override `roost.toml`.
[Configuration](../operations/configuration.md) explains where the file is read from, and how to choose values.

## Node settings";

const OTHER_VARIABLES: &str = "\
## Other environment variables

These have no key in `roost.toml`. The [command reference](commands.md) shows which commands read them.";

const LIBRARY_VARIABLES: &str = "\
Roost also reads [`TOKIO_WORKER_THREADS`](../operations/configuration.md), the `OTEL_*` variables for
[traces](../operations/monitoring.md), and the `AWS_*` variables for [backups](../operations/backup.md).";

/// The exit status of a command that fails with this code.
pub(crate) fn exit_status(code: ErrorCode) -> u8 {
    exit::code(&anyhow::Error::new(Failure::new(Cause::of(code), "")))
}

/// The exit statuses of `roost --help` with their meanings, in ascending order.
pub(crate) fn exit_statuses() -> Vec<[String; 2]> {
    let mut rows: Vec<[String; 2]> = Vec::new();
    // Two or more spaces separate the columns.
    let cells = exit::CODES.lines().skip(1).flat_map(|line| line.split("  "));
    for cell in cells.map(str::trim).filter(|cell| !cell.is_empty()) {
        let text = cell.trim_start_matches(|c: char| c.is_ascii_digit() || c == ',' || c == ' ');
        let status = cell[..cell.len() - text.len()].trim();
        if !status.is_empty() {
            rows.push([status.to_owned(), String::new()]);
        }
        let row = rows.last_mut().expect("the list begins with a status");
        row[1] = format!("{} {}", row[1], prose(text)).trim().to_owned();
    }
    rows.sort_by_key(|row| (row[0].len(), row[0].clone()));
    rows
}

/// `roost` and its visible commands, depth first, each with its full name.
fn commands() -> Vec<(String, Command)> {
    fn collect(name: &str, command: &Command, found: &mut Vec<(String, Command)>) {
        found.push((name.to_owned(), command.clone()));
        for inner in subcommands(command) {
            collect(&format!("{name} {}", inner.get_name()), inner, found);
        }
    }
    let mut cli = Cli::command();
    cli.build();
    let mut found = Vec::new();
    collect("roost", &cli, &mut found);
    found
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|inner| !inner.is_hide_set() && inner.get_name() != "help")
}

/// The visible arguments, except `--help` and `--version`.
fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|argument| {
        let built_in = matches!(
            argument.get_action(),
            ArgAction::Help | ArgAction::HelpShort | ArgAction::HelpLong | ArgAction::Version
        );
        !built_in && !argument.is_hide_set()
    })
}

/// All spellings of an argument.
fn spellings(argument: &Arg) -> String {
    let shorts = argument.get_short_and_visible_aliases().unwrap_or_default();
    let mut names: Vec<String> = shorts.iter().map(|short| format!("-{short}")).collect();
    if argument.get_long().is_none() {
        // Then the short name is part of what clap displays.
        names.clear();
    }
    names.push(argument.to_string());
    let aliases = argument.get_visible_aliases().unwrap_or_default();
    names.extend(aliases.iter().map(|alias| format!("--{alias}")));
    code_list(&names)
}

/// The name of an argument's environment variable as a code span; empty if it has none.
fn variable(argument: &Arg) -> String {
    argument.get_env().map(|name| format!("`{}`", name.to_string_lossy())).unwrap_or_default()
}

/// Splits a help text into the description and the content of its `[default: …]`.
fn split_default(help: &str) -> (String, String) {
    let found = help.split_once("[default:").and_then(|(before, rest)| {
        let (default, after) = rest.rsplit_once(']')?;
        let before = sentence(before.trim_end());
        Some((prose(&format!("{before} {}", after.trim_start_matches('.'))), prose(default)))
    });
    found.unwrap_or_else(|| (prose(help), String::new()))
}

/// An argument's description and its default.
fn describe(argument: &Arg) -> (String, String) {
    let help = argument.get_long_help().or(argument.get_help());
    let (text, mut default) = split_default(&help.map(ToString::to_string).unwrap_or_default());
    let mut sentences = vec![sentence(&text)];
    let mut values = Vec::new();
    for value in argument.get_possible_values().iter().filter(|value| !value.is_hide_set()) {
        let help = value.get_help().map(|help| format!(" ({})", prose(&help.to_string())));
        values.push(format!("`{}`{}", value.get_name(), help.unwrap_or_default()));
    }
    if !values.is_empty() {
        sentences.push(format!("Values: {}.", values.join(", ")));
    }
    if default.is_empty() && argument.get_action().takes_values() {
        let defaults = argument.get_default_values().iter();
        let defaults: Vec<String> =
            defaults.map(|value| value.to_string_lossy().into_owned()).collect();
        default = code_list(&defaults);
    }
    (sentences.join(" ").trim().to_owned(), default)
}

/// What follows the arguments in a command's help: mostly examples.
fn examples(command: &Command) -> String {
    let text = command.get_after_long_help().or(command.get_after_help());
    text.map(|text| code_block(&text.to_string())).unwrap_or_default()
}

fn argument_row(argument: &Arg) -> [String; 4] {
    let (description, default) = describe(argument);
    [spellings(argument), variable(argument), default, description]
}

/// A command's part of the page. An argument whose row is among `common` is only named.
fn section(name: &str, command: &Command, common: &[[String; 4]]) -> Vec<String> {
    let level = if name.split(' ').count() > 2 { "###" } else { "##" };
    let mut blocks = vec![format!("{level} `{name}`")];
    let about = command.get_long_about().or(command.get_about());
    for paragraph in about.map(ToString::to_string).unwrap_or_default().split("\n\n") {
        let preformatted = paragraph.lines().any(|line| line.starts_with(' '));
        blocks.push(if preformatted { code_block(paragraph) } else { sentence(&prose(paragraph)) });
    }
    let aliases: Vec<String> = command.get_visible_aliases().map(str::to_owned).collect();
    if !aliases.is_empty() {
        blocks.push(format!("Aliases: {}.", code_list(&aliases)));
    }
    let mut copy = command.clone();
    blocks.push(code_block(&copy.render_usage().to_string()));

    let mut inner_rows = Vec::new();
    for inner in subcommands(command) {
        let name = format!("{name} {}", inner.get_name());
        let about = inner.get_about().map(ToString::to_string).unwrap_or_default();
        inner_rows.push([format!("[`{name}`](#{})", name.replace(' ', "-")), prose(&about)]);
    }
    blocks.push(table(["Command", "Description"], &inner_rows));

    let mut rows = Vec::new();
    let mut named = Vec::new();
    for argument in arguments(command) {
        let row = argument_row(argument);
        match argument.get_long() {
            Some(long) if common.contains(&row) => named.push(format!("--{long}")),
            _ => rows.push(row),
        }
    }
    blocks.push(table(ARGUMENT_COLUMNS, &rows));
    if !named.is_empty() {
        blocks.push(format!("[Common flags](#common-flags): {}.", code_list(&named)));
    }
    blocks.push(examples(command));
    blocks
}

/// A command that has only the settings.
fn settings() -> Command {
    let mut command = Settings::augment_args(Command::new("roost"));
    command.build();
    command
}

#[test]
fn commands_reference_page_is_current() {
    let commands = commands();
    let status = commands.iter().find(|(name, _)| name == "roost status").expect("it is visible");
    let common: Vec<[String; 4]> = arguments(&status.1)
        .filter(|argument| argument.get_long().is_some_and(|long| COMMON_FLAGS.contains(&long)))
        .map(argument_row)
        .collect();
    assert_eq!(common.len(), COMMON_FLAGS.len());
    let mut blocks = vec![COMMANDS.to_owned(), table(ARGUMENT_COLUMNS, &common)];
    for (name, command) in &commands {
        blocks.extend(section(name, command, &common));
    }
    check("commands", &blocks);
}

#[test]
fn settings_reference_page_is_current() {
    let settings = settings();
    let mut listed = BTreeSet::new();
    let mut rows = Vec::new();
    for argument in arguments(&settings) {
        let (mut description, default) = describe(argument);
        if argument.get_value_delimiter().is_some() {
            description.push_str(" An array in `roost.toml`.");
        }
        let key = format!("`{}`", argument.get_id());
        rows.push([key, spellings(argument), variable(argument), default, description]);
        listed.insert(variable(argument));
    }

    let commands = commands();
    let mut others = Vec::new();
    for argument in commands.iter().flat_map(|(_, command)| arguments(command)) {
        if argument.get_env().is_some() && listed.insert(variable(argument)) {
            let (description, default) = describe(argument);
            others.push([variable(argument), spellings(argument), default, description]);
        }
    }
    let serve = commands.iter().find(|(name, _)| name == "roost serve").expect("it is visible");
    let blocks = [
        SETTINGS.to_owned(),
        table(["TOML key", "Flag", "Environment variable", "Default", "Description"], &rows),
        examples(&serve.1),
        OTHER_VARIABLES.to_owned(),
        table(["Environment variable", "Flag", "Default", "Description"], &others),
        LIBRARY_VARIABLES.to_owned(),
    ];
    check("settings", &blocks);
}

#[test]
fn the_listed_keys_are_those_that_the_file_accepts() {
    // The error for an unknown key names all known ones, each between backticks.
    let error = toml::from_str::<Settings>("no_such_key = 1").expect_err("the key is unknown");
    let mut accepted: BTreeSet<&str> = error.message().split('`').skip(3).step_by(2).collect();
    let settings = Settings::augment_args(Command::new("roost"));
    for argument in arguments(&settings) {
        let key = argument.get_id().as_str();
        assert!(accepted.remove(key), "roost.toml does not accept {key}: {error}");
        for alias in argument.get_all_aliases().unwrap_or_default() {
            accepted.remove(alias.replace('-', "_").as_str());
        }
    }
    assert!(accepted.is_empty(), "keys without a visible flag: {accepted:?}");
}

#[test]
fn the_help_lists_the_exit_status_of_every_error_code() {
    let rows = exit_statuses();
    for &code in ErrorCode::ALL {
        let status = exit_status(code).to_string();
        assert!(rows.iter().any(|row| row[0] == status && !row[1].is_empty()), "{code}: {rows:?}");
    }
}

#[test]
fn a_default_is_taken_out_of_the_help() {
    assert_eq!(split_default("Port [default:\n[::1]:7]"), ("Port.".into(), "\\[::1]:7".into()));
    assert_eq!(split_default("Port"), ("Port".into(), String::new()));
}
