//! `roost import` and `roost export`: history from another system or cluster.
//!
//! An import reads and sorts all lines ([`input`]), resolves them into a [`plan`], and compares that with the cluster ([`pending`]).
//! Only then does it [`load`] anything. All of its progress is in the cluster, so it keeps no file between runs.

mod spool;
mod findings;
mod fields;
mod unreadable;
mod reactions;
mod format;
mod files;
mod input;
mod slack;
mod nodes;
mod outline;
mod permissions;
mod plan;
mod resolve;
mod replace;
mod leftovers;
mod pending;
mod load;
mod verify;
mod held;
mod export;

use std::fs::File;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::io::{BufWriter, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use roost_config::path_parser;
use serde_json::json;

pub use self::export::Export;
use self::findings::Findings;
use self::format::Context;
use self::input::Input;
use self::nodes::Nodes;
use self::plan::{Plan, PlannedMessage};
use crate::directory::Listing;
use crate::exit::{Cause, Failure};
use crate::output::{note, number, say};
use crate::target::Target;

/// Maximum attempts when a concurrent import, or a killed import's last request, changes a
/// conversation.
const ATTEMPTS: usize = 5;

/// Import history from another system, with its times and read positions
///
/// Reads JSON Lines, plain or gzipped, in any order. Nothing is imported unless every line is valid. Run it again to resume.
/// Lines are sorted in $TMPDIR, which needs about four times their size.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
Examples:
  roost import history.jsonl --check    report every problem; change nothing
  roost import history.jsonl --hold     load messages while the old system still runs
  roost import history.jsonl            append the rest, and add the members
  roost import history.jsonl --verify   read everything back
  roost import slack export.zip --ids email --people people.csv --fetch-files slack-files"
)]
pub struct Import {
    #[command(subcommand)]
    command: Option<ImportCommand>,
    /// The file, or - for standard input [default: -]
    #[arg(value_parser = path_parser())]
    file: Option<PathBuf>,
    /// The directory that the paths of attachments start from [default: the file's]
    #[arg(long, value_name = "DIR", value_parser = path_parser())]
    files: Option<PathBuf>,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, Subcommand)]
enum ImportCommand {
    /// Import a Slack export
    Slack {
        #[command(flatten)]
        source: Box<slack::Source>,
        /// Print it as lines for `roost import`, instead of importing it
        #[arg(long, conflicts_with_all = ["check", "verify", "hold", "map", "prefix"])]
        print: bool,
        #[command(flatten)]
        options: Options,
    },
    /// List the conversations whose import is unfinished
    Status(Listing),
    Cancel(held::Cancel),
}

#[derive(Debug, Args)]
struct Options {
    /// Report every problem, and change nothing
    #[arg(long, conflicts_with_all = ["verify", "map"])]
    check: bool,
    /// Load only messages; nobody sees them until an import without this flag
    #[arg(long)]
    hold: bool,
    /// Compare the cluster with the input, and change nothing
    #[arg(long)]
    verify: bool,
    /// List the fields and lines that are refused, and import the rest
    #[arg(long)]
    skip_invalid: bool,
    /// Replace imported conversations and profiles that differ from the input, unless they are in use
    #[arg(long, conflicts_with = "verify")]
    reload: bool,
    /// Accept that --reload deletes more than a tenth of the imported messages
    #[arg(long)]
    allow_loss: bool,
    /// Import conversations again that were deleted after their import
    #[arg(long, conflicts_with = "verify")]
    reimport_deleted: bool,
    /// Accept that a conversation's retention deletes some of its imported messages
    #[arg(long)]
    allow_expired: bool,
    /// Put this before the key of every group and channel
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
    /// The most messages per second, to leave capacity for live traffic; 0 for no limit
    #[arg(long, value_name = "N", default_value_t = 20_000)]
    rate: u32,
    /// Write the new conversation IDs and sequences to this file, as JSON Lines
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    map: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
}

impl Import {
    pub async fn run(self) -> anyhow::Result<()> {
        match self.command {
            Some(ImportCommand::Status(listing)) => held::status(&listing).await,
            Some(ImportCommand::Cancel(cancel)) => cancel.run().await,
            Some(ImportCommand::Slack { source, print: true, options }) => {
                let mut findings = Findings::default();
                source
                    .convert(&mut findings, &mut |_, _, line| crate::output::json_line(line))
                    .await?;
                findings.remarks().for_each(|line| note!("{line}"));
                findings.verdict(options.skip_invalid)
            }
            Some(ImportCommand::Slack { source, options, .. }) => {
                options.run(&source.export, source.folder(), Some(&source)).await
            }
            None if self.file.is_none() && std::io::stdin().is_terminal() => {
                Err(Failure::new(Cause::Usage, "name a file, or pipe its lines in").into())
            }
            None => {
                let file = self.file.unwrap_or_else(|| "-".into());
                let folder = self.files.as_deref().unwrap_or(folder_of(&file));
                self.options.run(&file, folder, None).await
            }
        }
    }
}

/// A 64-bit hash that replaces a value in large in-memory sets.
fn fingerprint(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

impl Options {
    async fn run(
        &self,
        file: &Path,
        folder: &Path,
        slack: Option<&slack::Source>,
    ) -> anyhow::Result<()> {
        if let Some(Ok(map)) = self.map.as_deref().map(Path::canonicalize)
            && file.canonicalize().is_ok_and(|file| file == map)
        {
            return Err(Failure::new(Cause::Usage, "--map would overwrite the input").into());
        }
        let nodes = match self.target.access() {
            Err(why) if self.check && self.target.addr.is_empty() => {
                note!("checking only the input, without a cluster: {why:#}");
                None
            }
            _ => Some(Nodes::connect(&self.target).await?),
        };
        let mut context = Context::new(folder, self.prefix.as_deref().unwrap_or_default());
        if let Some(nodes) = &nodes {
            context.learn(&nodes.space_for(0).await?);
        }
        let (mut findings, mut input) = (Findings::default(), Input::new(context.clone())?);
        match slack {
            Some(source) => {
                let mut add = |findings: &mut Findings, number, line: &serde_json::Value| {
                    input.add(findings, number, &line.to_string())
                };
                source.convert(&mut findings, &mut add).await?;
            }
            None => input.read(file, &mut findings)?,
        }
        let plan = Plan::of(input, nodes.as_ref(), context.now_ms(), &mut findings).await?;
        say!("read {}", plan.counts);
        findings.remarks().for_each(|line| say!("{line}"));
        let Some(nodes) = &nodes else {
            findings.verdict(self.skip_invalid)?;
            say!("the input can be imported");
            return Ok(());
        };
        let left_held = if self.verify {
            findings.verdict(self.skip_invalid)?;
            verify::all(nodes, &plan, &context, self.hold, &mut findings).await?;
            0
        } else {
            self.load(nodes, &plan, &context, &mut findings).await?
        };
        if let Some(path) = &self.map {
            write_map(nodes, &plan, path)
                .await
                .with_context(|| format!("cannot write {}", path.display()))?;
        }
        held::check_none_left(left_held)
    }

    /// Checks and loads the plan. Returns the number of other conversations that remain held.
    async fn load(
        &self,
        nodes: &Nodes,
        plan: &Plan,
        context: &Context,
        findings: &mut Findings,
    ) -> anyhow::Result<u64> {
        let mut totals = None;
        for _ in 0..ATTEMPTS {
            let pending = pending::find(nodes, plan, (context, self), findings).await?;
            findings.remarks().for_each(|line| say!("{line}"));
            let [messages, conversations, unchanged] = totals
                .get_or_insert([pending.messages, pending.conversations, pending.unchanged])
                .map(number);
            let summary = format!(
                "{messages} messages in {conversations} conversations; {unchanged} conversations were there already"
            );
            if self.check {
                say!("to import: {summary}");
            }
            findings.verdict(self.skip_invalid)?;
            if pending.exceeds_loss_limit() && !self.allow_loss {
                let [lost, loaded] = [pending.lost, pending.loaded].map(number);
                crate::confirm::confirm_deletion(
                    "--allow-loss",
                    &format!("{lost} of {loaded} imported messages, which the input lacks"),
                    !self.check,
                )?;
            }
            if self.check {
                say!("the input can be imported");
                return Ok(pending.left_held);
            }
            let loaded = load::all(nodes, (plan, &pending), &context.folder, self).await;
            if loaded.context("the import is unfinished; run it again to resume")? {
                say!("{} {summary}", if self.hold { "held" } else { "imported" });
                return Ok(pending.left_held);
            }
        }
        bail!(
            "another import keeps changing these conversations; run this one again once that has ended"
        )
    }
}

async fn write_map(nodes: &Nodes, plan: &Plan, path: &Path) -> anyhow::Result<()> {
    let (mut out, mut heads) = (BufWriter::new(File::create(path)?), plan.heads.read(0));
    while let Some(chunk) = nodes.next_states(&mut heads).await? {
        for (head, state) in chunk.iter().filter(|(head, state)| head.is_loaded(state)) {
            writeln!(out, "{}", json!({ "conversation": head.id, "new_conversation": state.id }))?;
            let mut body = plan.bodies.read(head.offset);
            for seq in state.base + 1..=state.base + head.messages {
                let id = body.expect::<PlannedMessage>()?.id;
                writeln!(
                    out,
                    "{}",
                    json!({ "conversation": head.id, "message": id, "new_conversation": state.id, "seq": seq })
                )?;
            }
        }
    }
    Ok(out.flush()?)
}
