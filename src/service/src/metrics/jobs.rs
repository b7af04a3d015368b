//! Background jobs and a stalled or cold disk, as metrics.

use std::sync::atomic::{AtomicU64, Ordering};

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use roost_cluster::{Cluster, Unfit};

use super::register::metrics;

type Seconds = Gauge<f64, AtomicU64>;

/// Prometheus reserves the label `job`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    name: String,
}

metrics! {
    pub(super) struct JobMetrics {
        unhealthy: Family<Labels, Gauge> = "job_unhealthy",
            "1 while the background job keeps failing or is overdue";
        failures: Family<Labels, Counter> = "job_failures",
            "Panics and errors of the background job";
        since_success: Family<Labels, Seconds> = "job_last_success_age_seconds",
            "Time since the background job last finished a step without an error, in seconds";
        erasure_overdue: Gauge = "erasure_overdue",
            "1 while deleted text may have stayed in this node's files past the erasure deadline";
        no_recovery_copy: Gauge = "no_recovery_copy",
            "1 while this node runs on sled without disk space for the copy that protects it from a power loss";
        disk_stall: Seconds = "disk_stall_seconds",
            "How long this node's disk has completed none of the waiting writes, in seconds";
        disk_hung: Gauge = "disk_hung",
            "1 while this node does not serve because its disk completes no write";
        prefetched: Counter = "apply_prefetched_reads",
            "Reads from the store's tables that were made before an entry was applied";
        missed: Counter = "apply_missed_reads",
            "Reads from the store's tables that were made one at a time, while an entry was being applied";
    }
}

impl JobMetrics {
    pub(super) fn refresh(&self, cluster: &Cluster) {
        self.unhealthy.clear();
        self.failures.clear();
        self.since_success.clear();
        for job in cluster.jobs().status() {
            let since_success = job.since_success.map(|time| time.as_secs_f64());
            self.set(&job.name, job.problem.is_some(), job.failures, since_success);
        }
        self.no_recovery_copy.set(cluster.store().lacks_space_for_copy().into());
        self.erasure_overdue.set(cluster.erasure().is_overdue.into());
        let reads = cluster.store().cold_reads();
        self.prefetched.inner().store(reads.prefetched, Ordering::Relaxed);
        self.missed.inner().store(reads.missed, Ordering::Relaxed);
        self.disk_stall.set(cluster.disk_stall().as_secs_f64());
        self.disk_hung.set((cluster.unfit() == Some(Unfit::DiskHung)).into());
    }

    pub(super) fn set(
        &self,
        name: &str,
        is_unhealthy: bool,
        failures: u64,
        since_success: Option<f64>,
    ) {
        let labels = Labels { name: name.to_owned() };
        self.unhealthy.get_or_create(&labels).set(is_unhealthy.into());
        self.failures.get_or_create(&labels).inner().store(failures, Ordering::Relaxed);
        if let Some(seconds) = since_success {
            self.since_success.get_or_create(&labels).set(seconds);
        }
    }
}
