//! The memory budget and its shares, as metrics.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use roost_config::Share;

use super::Gauge64;
use super::register::metrics;
use crate::Service;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ShareLabels {
    share: &'static str,
}

metrics! {
    /// The gauges.
    pub(crate) struct MemoryMetrics {
        budget: Gauge64 = "memory_budget_bytes", "This node's memory budget, in bytes; 0 without one";
        limit: Family<ShareLabels, Gauge64> = "memory_share_bytes",
            "Size of each share of the memory budget, in bytes";
        used: Family<ShareLabels, Gauge64> = "memory_used_bytes",
            "Memory in use, in bytes, by share; caches, the filter and search are not counted";
    }
}

impl MemoryMetrics {
    #[cfg(test)]
    pub(super) fn add_samples(&self) {
        for family in [&self.limit, &self.used] {
            family.get_or_create(&ShareLabels { share: "" }).set(0);
        }
    }

    pub(crate) fn refresh(&self, service: &Service) {
        let budget = service.memory().budget;
        self.budget.set(budget.0.unwrap_or(0) as u64);
        for share in Share::ALL {
            let labels = ShareLabels { share: share.name() };
            let limit = match share {
                Share::Dirty => service.options.dirty_bytes,
                _ => budget.of(share),
            };
            self.limit.get_or_create(&labels).set(limit as u64);
            if let Some(bytes) = used(service, share) {
                self.used.get_or_create(&labels).set(bytes as u64);
            }
        }
    }
}

fn used(service: &Service, share: Share) -> Option<usize> {
    let memory = service.memory();
    Some(match share {
        Share::Dirty => service.cluster.store().dirty_bytes(),
        Share::Commands => service.budget.bytes(),
        Share::Input => memory.input.used(),
        Share::Output => memory.output.used(),
        Share::Watches => memory.watches.used(),
        Share::Streaming => memory.streaming.used(),
        Share::Transfers => service.transfers.bytes(),
        Share::Limiters => service.rate_limiters.bytes(),
        Share::EngineCache
        | Share::MessageCache
        | Share::LogCache
        | Share::DedupFilter
        | Share::People
        | Share::Search => return None,
    })
}
