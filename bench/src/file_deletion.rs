//! Measures how soon a recalled file leaves the disk, and a node's idle load, with many files stored.

use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::Args;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::cluster::{Cluster, Roost};
use super::lines::median;
use super::process::{Processes, block_on};
use super::roost_device::{Backend, client_id};
use crate::lines::print_table_header;

const IN_FLIGHT: usize = 32;
const ROUNDS: usize = 9;
const IDLE: Duration = Duration::from_secs(20);

/// The benchmark's options.
#[derive(Debug, Args)]
pub(crate) struct FileDeletion {
    #[command(flatten)]
    roost: Roost,
    /// Counts of stored files to measure at
    #[arg(long, value_delimiter = ',', default_value = "10000,100000")]
    files: Vec<usize>,
}

impl FileDeletion {
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        print_table_header(
            "| Files | Deletion in s | Idle CPU in % | The same, all kept for a backup |",
        );
        for &count in &self.files {
            let (saved, cluster) = (self.roost.folder()?, self.roost.start(1)?);
            let [deletion, idle, kept] = block_on(measure(&cluster, count, json!(saved.path())))?;
            println!("| {count} | {deletion:.1} | {idle:.1} | {kept:.1} |");
        }
        Ok(())
    }
}

async fn upload(backend: &Backend, user: &str) -> anyhow::Result<Value> {
    let response = backend
        .http(Method::POST, &format!("/v1/files?user={user}"))
        .body("picture")
        .send()
        .await?;
    Ok(response.error_for_status()?.json::<Value>().await?["file"]["id"].take())
}

async fn measure(cluster: &Cluster, count: usize, saved: Value) -> anyhow::Result<[f64; 3]> {
    let (backend, nodes) = (Backend::open(cluster).await?, Processes::of([cluster.pid()])?);
    let mut messages = Vec::new();
    for _ in 0..ROUNDS {
        let send = json!({ "to": "bob", "client_id": client_id(), "files": [upload(&backend, "ann").await?] });
        messages.push(backend.request("ann", json!({ "send": send })).await?);
    }
    // The first backup has those files, so only the later ones wait for the next.
    backend
        .put(
            "/v1/backups",
            json!({ "to": saved, "every_ms": 86_400_000, "log_ms": 86_400_000, "keep": 1 }),
        )
        .await?;
    until(async || Ok(backend.get("/v1/backups").await?["last"]["name"].is_string())).await?;
    stream::iter(0..count)
        .map(|_| upload(&backend, "eve"))
        .buffer_unordered(IN_FLIGHT)
        .try_collect::<Vec<_>>()
        .await?;
    let (idle, mut seconds) = (idle_percent(&nodes).await, Vec::new());
    for sent in messages {
        let before = cluster.metric(1, "roost_files_bytes")?;
        let recall = json!({ "conversation": sent["conversation"], "seq": sent["seq"], "client_id": client_id() });
        backend.request("ann", json!({ "recall": recall })).await?;
        seconds.push(until(async || Ok(cluster.metric(1, "roost_files_bytes")? < before)).await?);
    }
    backend
        .http(Method::DELETE, "/v1/users/eve?messages=remove")
        .send()
        .await?
        .error_for_status()?;
    until(async || {
        Ok(backend.get("/v1/file-usage").await?["files"] == 0
            && cluster.metric(1, "roost_files_pending")? == 0.0)
    })
    .await?;
    Ok([median(seconds).context("nothing was deleted")?, idle, idle_percent(&nodes).await])
}

/// The seconds until the condition holds.
async fn until(condition: impl AsyncFn() -> anyhow::Result<bool>) -> anyhow::Result<f64> {
    let started = Instant::now();
    while !condition().await? {
        ensure!(started.elapsed().as_secs() < 900, "the node does not get there");
        sleep(Duration::from_millis(50)).await;
    }
    Ok(started.elapsed().as_secs_f64())
}

async fn idle_percent(nodes: &Processes) -> f64 {
    sleep(IDLE).await;
    let before = nodes.cpu().servers;
    sleep(IDLE).await;
    100.0 * (nodes.cpu().servers - before) / IDLE.as_secs_f64()
}
