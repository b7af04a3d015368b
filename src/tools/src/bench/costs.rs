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
/// Ticks of `/proc/stat` in a second, on every Linux of today.
const TICKS_PER_SECOND: f64 = 100.0;

/// A sample of one node's resource counters.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct NodeCosts {
    /// Processor time so far, in seconds.
    pub(crate) cpu_s: Option<f64>,
    /// Resident memory, in bytes.
    pub(crate) resident: Option<f64>,
    /// Peak resident memory, in bytes.
    pub(crate) peak: Option<f64>,
    /// Bytes written to disks so far.
    pub(crate) written: Option<f64>,
    /// Space of the data folder, in bytes.
    pub(crate) data: Option<f64>,
    /// Whether it leads.
    pub(crate) leads: Option<f64>,
    /// Stored messages.
    pub(crate) messages: Option<f64>,
    pub(crate) references: Option<f64>,
    pub(crate) users: Option<f64>,
}

/// A sample of all resource counters.
#[derive(Debug, Clone)]
pub(crate) struct Costs {
    pub(crate) nodes: Vec<NodeCosts>,
    /// This process's processor time so far, in seconds.
    pub(crate) driver_cpu_s: f64,
    /// This machine's idle time so far, all processors together, in seconds.
    pub(crate) idle_s: Option<f64>,
    /// Whether all nodes are on this machine, as far as their addresses say.
    pub(crate) here: bool,
}

/// Scrapes the nodes' metrics.
pub(crate) struct Meter {
    apis: Vec<Api>,
    here: bool,
}

impl Meter {
    /// For these nodes, `host:port`.
    pub(crate) fn new(addresses: &[String]) -> anyhow::Result<Self> {
        let apis = addresses
            .iter()
            .map(|address| Api::new(std::slice::from_ref(address), &Access::default()));
        let here = addresses.iter().all(|address| is_loopback(address));
        Ok(Self { apis: apis.collect::<Result<_, _>>()?, here })
    }

    /// Waits, with a timeout, until the nodes together use under a third of a CPU, so that leftover setup work is not
    /// measured.
    pub(crate) async fn settle(&self, max_wait: Duration) {
        let deadline = Instant::now() + max_wait;
        let busy = |costs: Costs| costs.nodes.iter().map(|node| node.cpu_s).sum::<Option<f64>>();
        let mut before = busy(self.read().await);
        while Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
            let now = busy(self.read().await);
            // Without CPU readings there is nothing to wait for.
            let Some(used) = before.zip(now).map(|(before, now)| now - before) else { return };
            if used < POLL_INTERVAL.as_secs_f64() / 3.0 {
                return;
            }
            before = now;
        }
    }

    /// Takes a sample.
    pub(crate) async fn read(&self) -> Costs {
        let driver_cpu_s = cpu_seconds();
        let idle_s = idle_seconds();
        let deadline = Instant::now() + TIMEOUT;
        let asked =
            self.apis.iter().map(|api| api.call(0, Method::GET, METRICS_PATH, None, deadline));
        let nodes = join_all(asked).await.into_iter().map(|answer| match answer {
            Ok(answer) => parse(&answer.body),
            Err(_) => NodeCosts::default(),
        });
        Costs { nodes: nodes.collect(), driver_cpu_s, idle_s, here: self.here }
    }
}

fn parse(body: &Bytes) -> NodeCosts {
    let text = String::from_utf8_lossy(body);
    let value = |name| metric(&text, name);
    NodeCosts {
        cpu_s: value("process_cpu_seconds_total"),
        resident: value("process_resident_memory_bytes"),
        peak: value("process_resident_memory_peak_bytes"),
        written: value("process_written_bytes"),
        data: value("roost_data_bytes"),
        leads: value("roost_is_leader"),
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
        assert_eq!((costs.cpu_s, costs.leads, costs.data), (Some(1.5), Some(1.0), None));
    }
}
