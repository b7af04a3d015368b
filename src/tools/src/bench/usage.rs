//! A phase's CPU, memory and disk usage.

use serde_json::{Value, json};

use super::costs::{Meter, NodeSample, ResourceSample};
use super::report::Outcome;

const MIB: f64 = 1024.0 * 1024.0;

/// CPU use during the measured time, in percent of one core.
#[derive(Debug)]
pub(crate) struct Usage {
    nodes: Vec<Option<f64>>,
    driver: f64,
    idle: Option<f64>,
    /// CPU used by other programs and the system, if all nodes are local. A high value means a busy machine.
    other: Option<f64>,
    /// CPU time of all nodes per request, in microseconds.
    pub(crate) node_us_per_request: Option<f64>,
}

impl Usage {
    /// Usage between two samples, over `requests` requests.
    pub(crate) fn new(
        first: &ResourceSample,
        last: &ResourceSample,
        seconds: f64,
        requests: u64,
    ) -> Self {
        let percent = |before: f64, after: f64| round_to_tenth((after - before) / seconds * 100.0);
        let nodes: Vec<_> = first
            .nodes
            .iter()
            .zip(&last.nodes)
            .map(|(first, last)| Some(percent(first.cpu_s?, last.cpu_s?)))
            .collect();
        let all: Option<f64> = nodes.iter().copied().sum();
        let driver = percent(first.driver_cpu_s, last.driver_cpu_s);
        let idle = first.idle_s.zip(last.idle_s).map(|(before, after)| percent(before, after));
        let other = first.all_local.then_some(()).and_then(|()| {
            let processors = std::thread::available_parallelism().ok()?.get() as f64;
            Some(round_to_tenth((processors * 100.0 - idle? - driver - all?).max(0.0)))
        });
        Self {
            node_us_per_request: all
                .map(|all| round_to_tenth(all / 100.0 * seconds * 1e6 / requests.max(1) as f64)),
            nodes,
            driver,
            idle,
            other,
        }
    }

    /// Adds the figures to an outcome, and a line for each node with its memory and disk usage in `now`.
    pub(super) fn report(&self, meter: &Meter, now: &ResourceSample, outcome: &mut Outcome) {
        outcome.add_figures(json!({
            "cpu_driver_pct": self.driver,
            "cpu_servers_pct": self.nodes,
            "cpu_idle_pct": self.idle,
            "cpu_other_pct": self.other,
        }));
        let row = |who: &str, cpu: Option<f64>| format!("  {who:<24} {:>8}", format_optional(cpu));
        let mib = |bytes: Option<f64>| format!(" {:>9}", format_optional(bytes.map(|it| it / MIB)));
        outcome.add_line("  node                        CPU %   RSS MiB  peak MiB  disk MiB");
        for ((address, node), cpu) in meter.addresses().zip(&now.nodes).zip(&self.nodes) {
            let role = if node.is_leader == Some(1.0) { " leads" } else { "" };
            let sizes = [node.resident, node.peak, node.data].map(mib).concat();
            outcome.add_line(row(&format!("{address}{role}"), *cpu) + &sizes);
        }
        outcome.add_line(row("this driver", Some(self.driver)));
        if self.other.is_some() {
            outcome.add_line(row("other work here", self.other));
            outcome.add_line(row("idle here", self.idle));
        }
    }
}

/// A metric summed over all nodes, in MiB.
pub(crate) fn mib(costs: &ResourceSample, metric: fn(&NodeSample) -> Option<f64>) -> Option<f64> {
    costs.nodes.iter().map(metric).sum::<Option<f64>>().map(|bytes| round_to_tenth(bytes / MIB))
}

/// Stored totals as JSON, from the most up-to-date node.
pub(crate) fn stored(costs: &ResourceSample) -> Value {
    let max = |metric: fn(&NodeSample) -> Option<f64>| {
        costs.nodes.iter().filter_map(metric).reduce(f64::max)
    };
    json!({
        "users": max(|node| node.users),
        "messages": max(|node| node.messages),
        "references": max(|node| node.references),
    })
}

/// The growth of a counter over all nodes, per operation.
pub(crate) fn growth_per_operation(
    before: &ResourceSample,
    after: &ResourceSample,
    count: u64,
    metric: fn(&NodeSample) -> Option<f64>,
) -> Option<f64> {
    let nodes = before.nodes.iter().zip(&after.nodes);
    let grown = nodes.map(|(before, after)| Some(metric(after)? - metric(before)?));
    let sum: f64 = grown.sum::<Option<f64>>()?;
    Some(round_to_tenth(sum.max(0.0) / count.max(1) as f64))
}

/// Formats a value that may be missing.
pub(crate) fn format_optional(value: Option<f64>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| format!("{value:.1}"))
}

pub(crate) fn round_to_tenth(value: f64) -> f64 {
    (value * 10.0).round() / 10.0
}

#[cfg(test)]
mod tests {
    use super::*;

    fn costs(cpu_s: Option<f64>, data: f64) -> ResourceSample {
        let node = NodeSample { cpu_s, data: Some(data), ..NodeSample::default() };
        ResourceSample { nodes: vec![node; 3], driver_cpu_s: 0.0, idle_s: None, all_local: false }
    }

    #[test]
    fn a_send_bears_its_share_of_all_nodes() {
        let (first, last) = (costs(Some(1.0), 100.0), costs(Some(2.0), 400.0));
        let usage = Usage::new(&first, &last, 2.0, 1_000);
        assert_eq!(usage.nodes, [Some(50.0); 3]);
        assert_eq!(usage.node_us_per_request, Some(3_000.0));
        assert_eq!(growth_per_operation(&first, &last, 9, |node| node.data), Some(100.0));
        assert_eq!(growth_per_operation(&first, &last, 9, |node| node.peak), None);
    }

    #[test]
    fn a_node_without_values_makes_the_sum_unknown() {
        let usage = Usage::new(&costs(None, 0.0), &costs(Some(2.0), 0.0), 2.0, 1_000);
        assert_eq!((usage.nodes[0], usage.node_us_per_request), (None, None));
    }
}
