//! `roost check`: verifies a node's data, and reports its disk usage.

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use reqwest::Method;
use roost_api::files::FileCheck;
use roost_api::health::{CHECK_PATH, CheckProgress, CheckReport};
use roost_node::StoppedNode;
use roost_storage::store::{Inspection, Share};
use roost_tools::exit::{Cause, Failure};
use roost_tools::output::{name, number, pretty_json, print_table, say};
use roost_tools::target::Target;
use serde::{Deserialize as _, Serialize};
use tokio::time::sleep;

/// Poll interval for the result.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Verify a node's data, and show what uses its disk space
///
/// Reads all the node's data, and verifies counts, queues and references against it. The node keeps serving
/// meanwhile. Exits with status 7 if verification fails.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost check
  roost check --addr 10.0.0.2:7070
  roost check --stopped --data /var/lib/roost    a stopped node")]
pub(crate) struct Check {
    /// Open the data directory of a stopped node
    #[arg(long)]
    stopped: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

/// A node's check result. Sizes are before compression.
#[derive(Debug, Serialize)]
struct Report {
    node: u64,
    applied: Option<u64>,
    wrong: Option<String>,
    kinds: Vec<Row>,
    conversations: Vec<Row>,
    users: Vec<Row>,
    /// Only a running node reads its files.
    #[serde(skip_serializing_if = "Option::is_none")]
    files: Option<FileCheck>,
}

#[derive(Debug, Serialize)]
struct Row {
    name: String,
    records: u64,
    bytes: u64,
}

impl Check {
    /// Waits for the node's report, and prints it.
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let report = if self.stopped {
            inspect_directory(&self.target.folders.data()?).await?
        } else {
            let api = self.target.api()?;
            loop {
                let response: serde_json::Value = api.fetch(Method::GET, CHECK_PATH).await?;
                let invalid = "invalid response from the node";
                if CheckProgress::deserialize(&response).context(invalid)?.done {
                    break CheckReport::deserialize(&response).context(invalid)?.into();
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        if self.json {
            pretty_json(&report)?;
        } else {
            report.print();
        }
        let lost = report.files.map(|files| files.unavailable).filter(|parts| *parts > 0);
        let lost = lost
            .map(|parts| format!("no reachable node has an intact copy of {parts} parts of files"));
        match report.wrong.or(lost) {
            Some(wrong) => Err(Failure::new(Cause::Unhealthy, wrong).into()),
            None => Ok(()),
        }
    }
}

/// Inspects a stopped node's data directory.
async fn inspect_directory(data: &Path) -> anyhow::Result<Report> {
    let node = StoppedNode::open(data).await?;
    let Inspection { applied, wrong, kinds, conversations, users, .. } = node.inspect()?;
    Ok(Report {
        node: node.id(),
        applied: applied.map(|position| position.index),
        wrong,
        kinds: rows(&kinds, |kind| kind),
        conversations: rows(&conversations, |id| id.as_str()),
        users: rows(&users, |id| id.as_str()),
        files: None,
    })
}

fn rows<T>(shares: &[(T, Share)], name: impl Fn(&T) -> &str) -> Vec<Row> {
    let row = |(key, Share { records, bytes }): &(T, Share)| Row {
        name: name(key).to_owned(),
        records: *records,
        bytes: *bytes,
    };
    shares.iter().map(row).collect()
}

impl From<CheckReport> for Report {
    fn from(report: CheckReport) -> Self {
        let CheckReport { node, applied, wrong, kinds, conversations, users, files, .. } = report;
        let row = |name, records, bytes| Row { name, records, bytes };
        let kinds = kinds.into_iter().map(|it| row(it.kind, it.records, it.bytes)).collect();
        let conversations = conversations
            .into_iter()
            .map(|it| row(it.conversation, it.records, it.bytes))
            .collect();
        let users = users.into_iter().map(|it| row(it.user, it.records, it.bytes)).collect();
        Self { node, applied, wrong, kinds, conversations, users, files: Some(files) }
    }
}

impl Report {
    fn print(&self) {
        let applied = self.applied.map_or_else(|| "-".to_owned(), number);
        let state = if self.wrong.is_none() { "is intact" } else { "IS CORRUPT" };
        say!("node {} {state}, up to entry {applied}", self.node);
        if let Some(FileCheck {
            files: files @ 1.., bytes, corrupt, pending, unavailable, ..
        }) = self.files
        {
            let [files, bytes, corrupt, pending, unavailable] =
                [files, bytes, corrupt, pending, unavailable].map(number);
            say!(
                "files: {files} in {bytes} bytes, {pending} being fetched; parts: {corrupt} found corrupt since the start, {unavailable} unavailable"
            );
        }
        let tables = [
            ("contents", &self.kinds),
            ("largest conversations", &self.conversations),
            ("users with the longest queues", &self.users),
        ];
        for (title, rows) in tables {
            let cells = rows
                .iter()
                .map(|row| [name(&row.name).into_owned(), number(row.records), number(row.bytes)]);
            say!("");
            print_table([title, "records", "bytes"], cells);
        }
    }
}
