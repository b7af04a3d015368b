//! `roost backup list`: what a destination can restore, and to which times.

use anyhow::{Context as _, bail};
use clap::Args;
use roost_backups::{Location, NO_CLUSTER, Span};
use roost_tools::output::{note, pretty_json, print_table, say, time};
use roost_tools::target::Target;

use super::fetch_schedule;

/// List the backups in a directory or bucket, and the times they can restore to
///
/// Prints one line for each full backup, with the log parts that continue it. Other times cannot be restored. Only file names are read, so no key
/// is needed; `roost backup verify` checks the contents.
#[derive(Debug, Args)]
pub(super) struct List {
    /// A directory, or s3://BUCKET/PREFIX [default: the schedule's destination]
    #[arg(value_name = "FOLDER")]
    place: Option<String>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

impl List {
    /// Prints the chains, the oldest first.
    pub(super) async fn run(self) -> anyhow::Result<()> {
        let address = match self.place {
            Some(address) => address,
            None => {
                let hint = "name a directory or a bucket: roost backup list FOLDER";
                let scheduled = fetch_schedule(&self.target).await.context(hint)?.schedule.to;
                scheduled.with_context(|| format!("no backups are scheduled; {hint}"))?
            }
        };
        let location = Location::parse(&address)?;
        if location.folder().is_some_and(|folder| !folder.is_dir()) {
            bail!("there is no directory {address} on this machine");
        }
        let catalog = location.catalog().await?;
        let spans = catalog.spans();
        match (self.json, spans.is_empty()) {
            (true, _) => pretty_json(&spans)?,
            (false, true) => say!("{address} has no backups"),
            (false, false) => print(&spans),
        }
        for Span { backup, gap_before, lacks_files, .. } in &spans {
            if *lacks_files {
                note!(
                    "warning: the chain of {backup} has its messages, but not all uploaded files yet"
                );
            }
            if let Some(part) = gap_before {
                note!(
                    "warning: the chain of {backup} has a gap: the file before {part} is missing"
                );
            }
        }
        let has_full = |cluster| spans.iter().any(|span| span.cluster == cluster);
        let orphans = catalog.files().iter().filter(|file| !has_full(file.cluster())).count();
        if orphans > 0 {
            note!("warning: {orphans} log parts have no full backup of their cluster here");
        }
        if has_full(NO_CLUSTER) {
            note!(
                "note: files of earlier releases name no cluster and are never pruned; only `roost backup verify` \
                 finds gaps in them"
            );
        }
        Ok(())
    }
}

fn print(spans: &[Span<'_>]) {
    let second = |at_ms| time(at_ms).replace(".000Z", "Z");

    let rows = spans.iter().map(|span| {
        let (from, until) = (second(span.from_ms), second(span.until_ms));
        [span.cluster.to_owned(), from, until, span.log_parts.to_string(), span.backup.to_owned()]
    });
    print_table(["cluster", "from", "until", "log parts", "backup"], rows);
}
