//! Resource usage of the nodes, from their `/metrics`, and of this process.
//!
//! Scraping works for remote nodes too. A figure is absent if its node does not respond or report it.

use std::fs;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use reqwest::Method;
use roost_api::health::METRICS_PATH;
use roost_config::cpu_seconds;
use tokio::time::{Instant, sleep};

use crate::access::Access;
use crate::api::{Api, is_loopback};
use crate::survey::metric;

/// Scrape timeout.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Poll interval while the nodes settle.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Clock ticks per second in `/proc/stat`, on all current Linux systems.
const TICKS_PER_SECOND: f64 = 100.0;

/// A sample of one node's resource counters.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct NodeSample {
    /// Processor time so far, in seconds.
    pub(crate) cpu_s: Option<f64>,
    /// Resident memory, in bytes.
    pub(crate) resident: Option<f64>,
    /// Peak resident memory, in bytes.
    pub(crate) peak: Option<f64>,
    /// Bytes written to disks so far.
    pub(crate) written: Option<f64>,
    /// Size of the data directory, in bytes.
    pub(crate) data: Option<f64>,
    /// 1 on the leader, otherwise 0.
    pub(crate) is_leader: Option<f64>,
    /// Stored messages.
    pub(crate) messages: Option<f64>,
    pub(crate) references: Option<f64>,
    pub(crate) users: Option<f64>,
}

/// A sample of all resource counters.
#[derive(Debug, Clone)]
pub(crate) struct ResourceSample {
    pub(crate) nodes: Vec<NodeSample>,
    /// This process's processor time so far, in seconds.
    pub(crate) driver_cpu_s: f64,
    /// This machine's idle time so far, all processors together, in seconds.
    pub(crate) idle_s: Option<f64>,
    /// Whether all nodes are on this machine, as far as their addresses say.
    pub(crate) all_local: bool,
}

/// Scrapes the nodes' metrics.
pub(crate) struct Meter {
    apis: Vec<Api>,
    all_local: bool,
}

impl Meter {
    /// Creates a meter for these `host:port` addresses.
    pub(crate) fn new(addresses: &[String], access: &Access) -> anyhow::Result<Self> {
        let apis = addresses.iter().map(|address| Api::of_node(address, access));
        let all_local = addresses.iter().all(|address| is_loopback(address));
        Ok(Self { apis: apis.collect::<Result<_, _>>()?, all_local })
    }

    /// The nodes' addresses, in the order of the samples.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = &String> {
        self.apis.iter().flat_map(Api::addresses)
    }

    /// Waits, with a timeout, until the nodes together use under a third of a CPU, so that leftover setup work is not
    /// measured.
    pub(crate) async fn wait_until_idle(&self, max_wait: Duration) {
        let deadline = Instant::now() + max_wait;
        let total_cpu =
            |costs: ResourceSample| costs.nodes.iter().map(|node| node.cpu_s).sum::<Option<f64>>();
        let mut before = total_cpu(self.read().await);
        while Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
            let now = total_cpu(self.read().await);
            // Without CPU readings there is nothing to wait for.
            let Some(used) = before.zip(now).map(|(before, now)| now - before) else { return };
            if used < POLL_INTERVAL.as_secs_f64() / 3.0 {
                return;
            }
            before = now;
        }
    }

    /// Takes a sample.
    pub(crate) async fn read(&self) -> ResourceSample {
        let driver_cpu_s = cpu_seconds();
        let idle_s = idle_seconds();
        let deadline = Instant::now() + TIMEOUT;
        let scrapes =
            self.apis.iter().map(|api| api.call(0, Method::GET, METRICS_PATH, None, deadline));
        let nodes = join_all(scrapes).await.into_iter().map(|answer| match answer {
            Ok(answer) => parse(&answer.body),
            Err(_) => NodeSample::default(),
        });
        ResourceSample { nodes: nodes.collect(), driver_cpu_s, idle_s, all_local: self.all_local }
    }
}

fn parse(body: &Bytes) -> NodeSample {
    let text = String::from_utf8_lossy(body);
    let value = |name| metric(&text, name);
    NodeSample {
        cpu_s: value("process_cpu_seconds_total"),
        resident: value("process_resident_memory_bytes"),
        peak: value("process_resident_memory_peak_bytes"),
        written: value("process_written_bytes"),
        data: value("roost_data_bytes"),
        is_leader: value("roost_is_leader"),
        messages: value(r#"roost_stored{kind="messages"}"#),
        references: value(r#"roost_stored{kind="references"}"#),
        users: value(r#"roost_stored{kind="users"}"#),
    }
}

/// This machine's idle time, if the OS reports it.
fn idle_seconds() -> Option<f64> {
    let text = fs::read_to_string("/proc/stat").ok()?;
    let mut fields = text.lines().next()?.split_whitespace().skip(4);
    let idle: f64 = fields.next()?.parse().ok()?;
    let waiting: f64 = fields.next()?.parse().ok()?;
    Some((idle + waiting) / TICKS_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreported_values_are_absent() {
        let text = "# HELP x y\nprocess_cpu_seconds_total 1.5\nroost_is_leader 1\nroost_data 7\n";
        let costs = parse(&Bytes::from_static(text.as_bytes()));
        assert_eq!((costs.cpu_s, costs.is_leader, costs.data), (Some(1.5), Some(1.0), None));
    }
}
