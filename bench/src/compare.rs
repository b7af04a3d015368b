//! Benchmarks Roost and other systems in turn, with the same workload and machine.
//!
//! A configuration is `roost-N` with N nodes, or one Redis: `redis-always` or `redis-everysec`, by its `appendfsync`.
//! Each run starts with empty data. Each round runs every configuration once with every group size, so that a temporary
//! slowdown of the machine does not bias one configuration.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::Args;
use serde_json::{Value, json};

use super::cluster::Roost;
use super::lines::append;
use super::peers::{Peers, redis};
use super::process;

/// The benchmark's options.
#[derive(Debug, Args)]
pub(crate) struct Compare {
    /// Configurations: `roost-N`, `redis-always` and `redis-everysec`
    #[arg(value_delimiter = ',', default_values_t = ["roost-3", "roost-1", "redis-always", "redis-everysec"].map(String::from))]
    configurations: Vec<String>,
    /// The group sizes to measure
    #[arg(long, value_delimiter = ',', default_values_t = ["2", "10", "100", "mix"].map(String::from))]
    groups: Vec<String>,
    /// Number of rounds
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Sends in flight
    #[arg(long, default_value_t = 64)]
    concurrency: usize,
    /// Connections of Roost's driver [default: one for each sender, at most 64]
    #[arg(long)]
    connections: Option<usize>,
    /// Connections to Redis, which the senders share
    #[arg(long, default_value_t = 1)]
    peer_connections: usize,
    /// Measurement time per run, in seconds
    #[arg(long, default_value_t = 2.5)]
    seconds: f64,
    /// Warm-up time, in seconds
    #[arg(long, default_value_t = 0.7)]
    warmup: f64,
    /// Duration of the pull phase, in seconds; 0 skips it
    #[arg(long, default_value_t = 0.0)]
    pull_seconds: f64,
    /// The file to append results to, as JSON lines
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    #[command(flatten)]
    roost: Roost,
    #[command(flatten)]
    peers: Peers,
}

impl Compare {
    /// Runs everything. A failed run is reported and omitted.
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        for round in 1..=self.rounds {
            for group in &self.groups {
                for configuration in &self.configurations {
                    match self.run_one(configuration, group) {
                        Ok(mut line) => {
                            eprintln!(
                                "{round} {group:>4} {configuration}: {}/s",
                                line["sends_per_s"]
                            );
                            line["configuration"] = json!(configuration);
                            append(&self.out, &line)?;
                        }
                        Err(error) if error.is::<process::Interrupted>() => return Err(error),
                        Err(error) => eprintln!("{round} {group:>4} {configuration}: {error:#}"),
                    }
                }
            }
        }
        Ok(())
    }

    fn run_one(&self, configuration: &str, group: &str) -> anyhow::Result<Value> {
        match configuration.split_once('-') {
            Some(("roost", nodes)) => {
                let nodes = nodes.parse().context("roost-N: not a number")?;
                process::block_on(async { self.roost(nodes, group) })
            }
            Some(("redis", fsync @ ("always" | "everysec"))) => self.redis(fsync, group),
            _ => bail!("unknown configuration"),
        }
    }

    fn roost(&self, nodes: usize, group: &str) -> anyhow::Result<Value> {
        let cluster = self.roost.start(nodes)?;
        let (concurrency, seconds) = (self.concurrency, self.seconds);
        let mut arguments = vec![
            format!("--group={group}"),
            format!("--concurrency={concurrency}"),
            format!("--seconds={seconds}"),
            format!("--warmup={}", self.warmup),
        ];
        arguments.extend(self.connections.map(|number| format!("--connections={number}")));
        let mut line = cluster.bench(&arguments)?;
        if self.pull_seconds > 0.0 {
            let seconds = self.pull_seconds;
            let pull = [
                "--phase=pull".to_owned(),
                format!("--seconds={seconds}"),
                format!("--warmup={}", (seconds / 4.0).min(1.0)),
            ];
            line["pull"] = cluster.bench(&pull)?["pull"].take();
        }
        Ok(line)
    }

    fn redis(&self, fsync: &str, group: &str) -> anyhow::Result<Value> {
        let load = redis::Load {
            sizes: if group == "mix" { redis::MIX.to_vec() } else { vec![group.parse()?] },
            senders: self.concurrency,
            connections: self.peer_connections,
            replicas: 0,
            warmup: Duration::try_from_secs_f64(self.warmup)?,
            measured: Duration::try_from_secs_f64(self.seconds)?,
            pulls: Duration::try_from_secs_f64(self.pull_seconds)?,
        };
        let mut line = process::block_on(redis::measure(&self.peers, &self.roost, fsync, &load))?;
        line["group"] = json!(group);
        Ok(line)
    }
}
