//! `roost wait`: waits until nodes are ready.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use futures_util::future::join_all;
use roost_api::health::READINESS_PATH;
use roost_config::path_parser;
use tokio::time::{Instant, sleep};

use super::api::probe_health;
use super::exit::{Cause, Failure};
use super::folder::Description;
use super::target::{Folders, Target};

/// Readiness poll interval.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Wait until nodes are ready
///
/// A node is ready when it knows a leader and has caught up with it. Waits for all nodes in --addr, or for those of
/// the data directory, which need not exist yet. No token is needed.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost wait
  roost wait --data /var/lib/roost --timeout 5m
  roost wait --addr 10.0.0.1:7070,10.0.0.2:7070")]
pub struct Wait {
    /// The maximum time to wait
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = roost_config::duration::parse)]
    timeout: Duration,
    /// The data directory of `roost serve` or `roost dev` [default: ./roost-data]
    #[arg(long, env = "ROOST_DATA", value_name = "DIR", value_parser = path_parser())]
    data: Option<PathBuf>,
    /// The nodes to wait for [default: from the data directory, else 127.0.0.1:7070]
    #[arg(long, env = "ROOST_ADDR", value_name = "HOST:PORT,…", value_delimiter = ',')]
    addr: Vec<String>,
}

impl Wait {
    pub async fn run(self) -> anyhow::Result<()> {
        let deadline = Instant::now() + self.timeout;
        loop {
            let why = self.missing().await?;
            if why.is_empty() {
                return Ok(());
            }
            if Instant::now() >= deadline {
                let message = format!("not ready in time: {}", why.join(", "));
                return Err(Failure::new(Cause::Unreachable, message).into());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The nodes that are not ready, with reasons. Addresses are resolved each time, since a starting node records its
    /// own.
    async fn missing(&self) -> anyhow::Result<Vec<String>> {
        let folders = Folders { data: self.data.clone(), keys: None };
        let named = self.addr.iter().any(|address| !address.is_empty());
        if let (false, Some(data)) = (named, &self.data)
            && Description::find(data)?.is_none()
        {
            return Ok(vec![format!("no node has started on {}", data.display())]);
        }
        let target = Target { folders, addr: self.addr.clone(), token: None };
        let addresses = target.addresses()?;
        let anonymous = target.anonymous_access();
        let probes =
            addresses.iter().map(|address| probe_health(address, READINESS_PATH, &anonymous));
        Ok(join_all(probes).await.into_iter().filter_map(Result::err).collect())
    }
}
