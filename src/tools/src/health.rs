//! `roost health`: a liveness probe of the local node, for supervisors.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use futures_util::future::join_all;
use roost_api::health::{LIVENESS_PATH, READINESS_PATH};
use roost_api::verdict::VERDICT_PATH;
use roost_config::path_parser;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::api::probe_health;
use super::exit::{Cause, Failure};
use super::output::say;
use super::target::{Folders, Target, without_scheme};

/// How long a host may take to refuse a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Check the health of this machine's node
///
/// Intended for a container's health check. Checks only the node of the data directory, which counts as healthy
/// even while other nodes are down, because restarting it would not help. No token is needed.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost health --data /var/lib/roost
  roost health --ready                   readiness probe: also whether it can serve
  roost health --live                    liveness probe: fails only if the node hangs")]
pub struct Health {
    /// Also check that the node can serve: it knows a leader and has caught up with it
    #[arg(long)]
    ready: bool,
    /// Also pass while the node starts, repairs itself or waits for disk space, or its port is closed
    #[arg(long, conflicts_with = "ready")]
    live: bool,
    /// The data directory [default: ./roost-data]
    #[arg(long, env = "ROOST_DATA", value_name = "DIR", value_parser = path_parser())]
    data: Option<PathBuf>,
    /// The node's client address [default: from the data directory, else 127.0.0.1:7070]
    #[arg(long, value_name = "HOST:PORT")]
    addr: Option<String>,
}

impl Health {
    pub async fn run(self) -> anyhow::Result<()> {
        let folders = Folders { data: self.data, keys: None };
        let addr = self.addr.into_iter().collect();
        let target = Target { folders, addr, token: None };
        let (addresses, anonymous) = (target.addresses()?, target.anonymous_access());
        let path = if self.ready { READINESS_PATH } else { LIVENESS_PATH };
        let (anonymous, live) = (&anonymous, self.live);
        let answers = join_all(addresses.iter().map(|address| async move {
            let response = probe_health(address, path, anonymous).await;
            // Only a node without Raft gives its verdict without a token.
            let is_busy = async || probe_health(address, VERDICT_PATH, anonymous).await.is_ok();
            let passes = response.is_err() && live && (is_closed(address).await || is_busy().await);
            if passes { Ok(()) } else { response }
        }))
        .await;
        let failures: Vec<_> = answers.into_iter().filter_map(Result::err).collect();
        if !failures.is_empty() {
            return Err(Failure::new(Cause::Unhealthy, failures.join(", ")).into());
        }
        say!("{}", if self.ready { "ready" } else { "ok" });
        Ok(())
    }
}

/// Whether nothing listens at this address.
async fn is_closed(address: &str) -> bool {
    let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect(without_scheme(address))).await;
    matches!(connected, Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused)
}
