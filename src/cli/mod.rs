//! The command line: what `roost` understands, and how it ends.
//!
//! The commands here run a node or open its files; all others are in [`roost_tools`].
//!
//! A command that fails says why in one line on stderr.

use std::process::ExitCode;
use std::{env, thread};

use clap::error::ErrorKind;
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use futures_util::future::LocalBoxFuture;
use roost_config::MemoryBudget;
use roost_config::quote::{abridge, escape_except};
use roost_config::variables::without_empty;
use roost_tools::{
    bench, dev, disk, erasure, exit, file, filter, group, health, history, hold, import, keys,
    node, open, output, policy, prove, push, queue, replay, report, retention, revoke, search,
    send, status, tail, token, upgrade, user, wait, webhook, wechat,
};

mod owner;
mod serve;
mod check;
mod backup;
mod help;
mod join;
mod completion;
mod manual;
mod recover;
mod restore;

/// An instant-messaging store and server in one binary.
#[derive(Debug, Parser)]
#[command(name = "roost", version = roost_config::BUILD_VERSION, about, max_term_width = 100)]
#[command(after_help = FIRST_STEPS, after_long_help = format!("{FIRST_STEPS}\n\n{}", exit::CODES))]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

const FIRST_STEPS: &str = "\
First steps:
  roost dev --nodes 3                         a cluster to try out, on 127.0.0.1:7070, 7080 and 7090
  roost tail --as bob                         in a second terminal: bob's queue, live
  roost send --as alice --to bob \"hi\"         in a third one";

#[derive(Debug, Subcommand)]
enum Command {
    Serve(serve::Serve),
    Dev(dev::Dev),
    Open(open::Open),
    Webhook(webhook::Webhook),
    Push(push::Push),
    Wechat(wechat::WeChat),
    Filter(filter::Filter),
    SignIn(roost_tools::sign_in::SignIn),
    Policy(policy::Policy),
    Queue(queue::Queue),
    Disk(disk::Disk),
    Erasure(erasure::Erasure),
    Retention(retention::Retention),
    Hold(hold::Hold),
    User(user::User),
    Report(report::Report),
    File(file::File),
    Check(check::Check),
    Backup(backup::Backup),
    Restore(restore::Restore),
    Import(Box<import::Import>),
    Export(import::Export),
    Token(token::Token),
    Revoke(revoke::Revoke),
    Send(send::Send),
    Tail(tail::Tail),
    History(history::History),
    Search(search::Search),
    Group(group::Group),
    Replay(replay::Replay),
    Status(status::Status),
    Upgrade(upgrade::Upgrade),
    Wait(wait::Wait),
    Health(health::Health),
    Node(node::Node),
    Join(join::Join),
    Site(roost_tools::site::Site),
    Recover(recover::Recover),
    Bench(bench::Bench),
    Prove(prove::Prove),
    Keys(keys::Keys),
    Completion(completion::Completion),
    Manual(manual::Manual),
}

/// Runs the command line.
pub fn main() -> ExitCode {
    let parsed = without_empty(help::with_groups(Cli::command()))
        .try_get_matches()
        .and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches)));
    let (command, matches) = match parsed {
        Ok((cli, matches)) => (cli.command, matches),
        // Help and the version are answers: on a full disk, they were not given.
        Err(answer) => {
            let code = if print(&answer).is_ok() { answer.exit_code() } else { 1 };
            return u8::try_from(code).map_or(ExitCode::FAILURE, ExitCode::from);
        }
    };
    if let Err(error) = owner::adopt(&matches) {
        output::complain(&error);
        return ExitCode::FAILURE;
    }
    let outcome = match command {
        Command::Serve(serve) => {
            serve.load().and_then(|config| run_boxed(config.memory, Box::pin(serve.run(config))))
        }
        Command::Dev(dev) => run(dev.run()),
        Command::Open(open) => run(open.run()),
        Command::Webhook(webhook) => run(webhook.run()),
        Command::Push(push) => run(push.run()),
        Command::Wechat(wechat) => run(wechat.run()),
        Command::Filter(filter) => run(filter.run()),
        Command::SignIn(sign_in) => run(sign_in.run()),
        Command::Policy(policy) => run(policy.run()),
        Command::Queue(queue) => run(queue.run()),
        Command::Disk(disk) => run(disk.run()),
        Command::Erasure(erasure) => run(erasure.run()),
        Command::Retention(retention) => run(retention.run()),
        Command::Hold(hold) => run(hold.run()),
        Command::User(user) => run(user.run()),
        Command::File(file) => run(file.run()),
        Command::Report(report) => run(report.run()),
        Command::Check(check) => run(check.run()),
        Command::Backup(backup) => run(backup.run()),
        Command::Restore(restore) => run(restore.run()),
        Command::Import(import) => run(import.run()),
        Command::Export(export) => run(export.run()),
        Command::Token(token) => token.run(),
        Command::Revoke(revoke) => run(revoke.run()),
        Command::Send(send) => run(send.run()),
        Command::Tail(tail) => run(tail.run()),
        Command::History(history) => run(history.run()),
        Command::Search(search) => run(search.run()),
        Command::Group(group) => run(group.run()),
        Command::Replay(replay) => run(replay.run()),
        Command::Status(status) => run(status.run()),
        Command::Upgrade(upgrade) => run(upgrade.run()),
        Command::Wait(wait) => run(wait.run()),
        Command::Health(health) => run(health.run()),
        Command::Node(node) => run(node.run()),
        Command::Join(join) => run_boxed(join.memory(), Box::pin(join.run())),
        Command::Site(site) => run(site.run()),
        Command::Recover(recover) => run(recover.run()),
        Command::Bench(bench) => run(bench.run()),
        Command::Prove(prove) => prove.run(),
        Command::Keys(keys) => run(keys.run()),
        Command::Completion(completion) => completion.run(),
        Command::Manual(manual) => manual.run(),
    };
    match outcome.and_then(|()| output::written()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            output::complain(&error);
            ExitCode::from(exit::code(&error))
        }
    }
}

/// Prints the help, the version or a usage error. clap would quote a wrong argument whole and unescaped.
fn print(answer: &clap::Error) -> std::io::Result<()> {
    if answer.use_stderr() && answer.kind() != ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        let plain = answer.render().to_string();
        let shown = abridge(escape_except(&plain, &['\n']).into_owned());
        if shown != plain || env::args_os().any(|word| word.as_encoded_bytes().contains(&0x1b)) {
            output::note!("{}", shown.trim_end());
            return Ok(());
        }
    }
    answer.print()
}

/// Runs a command that needs the async runtime.
fn run(command: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    run_boxed(MemoryBudget::default(), Box::pin(command))
}

/// How long a blocking thread waits for work. The allocator keeps memory for each thread until it ends, and periodic jobs
/// wake the threads in turn, so a longer time would keep all those of a burst.
const IDLE_THREAD_TIME: std::time::Duration = std::time::Duration::from_millis(500);

/// Tokio's default, which holds without a memory budget.
const MAX_BLOCKING_THREADS: usize = 512;

/// How long the allocator keeps freed memory under a tight budget. Its default is a second.
const TIGHT_PURGE_DELAY_MS: u8 = 10;
/// Under a tight budget, the slow allocations after which a thread collects what others have freed. With the default of
/// 10,000, the buffers of many QUIC connections keep a fifth more memory, in pages that are nearly empty.
const TIGHT_COLLECT_INTERVAL: u8 = 200;

/// Not generic: a runtime's loop is much to compile for each command.
fn run_boxed(
    memory: MemoryBudget,
    command: LocalBoxFuture<'_, anyhow::Result<()>>,
) -> anyhow::Result<()> {
    if memory.is_tight() {
        mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, TIGHT_PURGE_DELAY_MS.into());
        mimalloc::option_set(
            mimalloc::sys::mi_option_generic_collect,
            TIGHT_COLLECT_INTERVAL.into(),
        );
    }
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    // Who set this knows better.
    if env::var_os("TOKIO_WORKER_THREADS").is_none() {
        runtime.worker_threads(worker_threads());
    }
    runtime.max_blocking_threads(memory.blocking_threads(MAX_BLOCKING_THREADS));
    let runtime = runtime.thread_keep_alive(IDLE_THREAD_TIME).enable_all().build()?;
    let outcome = runtime.block_on(command);
    // A blocked read of stdin must not hold up the end.
    runtime.shutdown_background();
    await_sled();
    outcome
}

/// Gives the runtime's last threads up to five seconds to close sled.
fn await_sled() {
    for _ in 0..500 {
        if !roost_storage::engine::sled::SledEngine::is_any_open() {
            return;
        }
        thread::sleep(std::time::Duration::from_millis(10));
    }
}

/// One core is left to what has threads of its own: the log's writer, checkpoints, the engine. With
/// as many workers as cores they wake each other more than they work.
fn worker_threads() -> usize {
    thread::available_parallelism().map_or(1, |cores| cores.get().saturating_sub(1).max(1))
}

#[cfg(test)]
pub(crate) mod reference;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_definition_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_has_an_example_that_it_understands() {
        let cli = Cli::command();
        let mut texts = vec![("roost".to_owned(), cli.get_after_help().unwrap().to_string())];
        for command in cli.get_subcommands().filter(|command| command.get_name() != "help") {
            let help = command.get_after_help().expect("every command has an example").to_string();
            assert!(
                help.contains(&format!("roost {}", command.get_name())),
                "{}",
                command.get_name()
            );
            texts.push((command.get_name().to_owned(), help));
            let speaks_to_nodes = !["completion", "manual", "prove"].contains(&command.get_name());
            assert!(takes_data(command) || !speaks_to_nodes, "{} lacks --data", command.get_name());
        }
        for (name, help) in texts {
            for example in help.lines().filter_map(|line| line.trim().strip_prefix("roost ")) {
                let words = words(example);
                if let Err(error) =
                    Cli::try_parse_from(["roost".to_owned()].into_iter().chain(words))
                {
                    panic!("in the help of {name}: roost {example}\n{error}");
                }
            }
        }
    }

    fn takes_data(command: &clap::Command) -> bool {
        let own = command.get_arguments().any(|argument| argument.get_long() == Some("data"));
        own || command.has_subcommands()
            && command.get_subcommands().all(|sub| sub.get_name() == "help" || takes_data(sub))
    }

    /// An example's words as a shell would see them, up to the explanation after several spaces.
    fn words(example: &str) -> Vec<String> {
        let command = example.split("   ").next().unwrap();
        let command = command.split(" | ").next().unwrap().split(" > ").next().unwrap();
        let mut words = Vec::new();
        for (index, part) in command.split('"').enumerate() {
            if index % 2 == 1 {
                words.push(part.to_owned());
            } else {
                words.extend(part.split_whitespace().map(str::to_owned));
            }
        }
        words
    }
}
