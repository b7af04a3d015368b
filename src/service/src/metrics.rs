//! This node's `/metrics`, in the OpenMetrics and Prometheus formats.
//!
//! Counters are incremented inline; positions and sizes are read from the cluster and the store at scrape time.

mod register;
mod backups;
mod certificate;
mod format;
mod files;
mod jobs;
mod latency;
mod memory;
mod outbound_calls;
mod recent;
mod search;
mod sites;

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use prometheus_client::encoding::{EncodeLabelSet, text};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;
use roost_api::verdict::Finding;
use roost_cluster::{ClockTrust, Cluster};
use roost_protocol::{ErrorCode, RequestKind};
use roost_storage::model::WebhookId;

use self::certificate::CertificateMetrics;
use self::files::FileMetrics;
use self::jobs::JobMetrics;
use self::latency::LatencyMetrics;
use self::outbound_calls::OutboundMetrics;
use self::recent::RecentCounter;
use self::register::{Durations, metrics};
use crate::process::ProcessCollector;
use crate::timed::TimingsHistogram;
use crate::webhooks::delivery::{self, lag};

pub use self::format::as_prometheus_text;

type Gauge64 = Gauge<u64, AtomicU64>;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    operation: &'static str,
    code: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct TransportLabels {
    transport: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct KindLabels {
    kind: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct HttpLabels {
    method: String,
    route: String,
    status: u16,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct WebhookLabels {
    webhook: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CallLabels {
    webhook: String,
    outcome: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OutcomeLabels {
    outcome: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PeerLabels {
    peer: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, EncodeLabelSet)]
struct FindingLabels {
    code: String,
    /// Alerts have a `severity` of their own.
    level: &'static str,
    node: String,
    name: String,
}

metrics! {
    /// The edge's counters and gauges.
    pub struct Metrics {
        registry: Registry;
        /// The operating system's figures, whose names have no prefix.
        process: Registry;
        /// Cached success counters by operation index, since nearly all responses succeed.
        succeeded: Vec<Counter>;
        /// Requests that were refused as `overloaded`.
        pub(crate) overloaded: RecentCounter;
        requests: Family<RequestLabels, Counter> = "requests",
            "Client requests completed, by operation and result code (ok or an error code)";
        sessions: Family<TransportLabels, Gauge> = "sessions",
            "Open client connections, by transport";
        opened: Family<TransportLabels, Counter> = "connections",
            "Client connections opened, by transport";
        http: Family<HttpLabels, Counter> = "http_requests",
            "HTTP requests completed, by method, route and status";
        webhook_lag: Family<WebhookLabels, Gauge64> = "webhook_lag_events",
            "Events not yet delivered to a webhook, by webhook";
        webhook_calls: Family<CallLabels, Counter> = "webhook_calls",
            "Webhook requests sent by this node, by webhook and outcome";
        filtered: Family<OutcomeLabels, Counter> = "filtered",
            "Messages and edits submitted to the filter, by outcome";
        filter_seconds: Durations<1_000> = "filter_seconds",
            "Time that messages and edits waited for the filter, in seconds";
        /// Items that were pushed.
        pub pushed_items: Counter = "pushed_items", "Queue items pushed to clients";
        /// Connections that were closed because the client did not read.
        pub slow_clients: RecentCounter = "slow_clients",
            "Connections closed because the client read too slowly";
        /// Connections that were refused because there were too many.
        pub refused: RecentCounter = "refused_connections",
            "Connections refused because a connection limit was reached";
        findings: Family<FindingLabels, Gauge64> = "finding",
            "1 for each finding of this node, by its code, its severity as level, and the node and name that it concerns";
        devices: Gauge64 = "devices", "Devices connected to this node";
        stored: Family<KindLabels, Gauge64> = "stored", "Records in the store, by kind";
        records_read: Counter = "records_read",
            "Records that queries, commands and background jobs read from the store, in memory or on disk";
        position: Family<KindLabels, Gauge64> = "log_position",
            "Raft log indexes of this node, such as committed and applied, by kind";
        bytes: Family<KindLabels, Gauge64> = "store_bytes",
            "Size of the store in bytes, by tier: dirty and warm in memory, cold on disk";
        term: Gauge64 = "term", "Current Raft term";
        node_id: Gauge64 = "node_id", "This node's ID, which tells whose figures a proxy has passed on";
        is_leader: Gauge64 = "is_leader", "1 if this node is the Raft leader, otherwise 0";
        clock_wrong: Gauge64 = "clock_wrong",
            "1 while this node's clock disagrees with a majority of the nodes, or is behind the cluster's log";
        settled_ms: Gauge64 = "settled_time_ms",
            "Cluster time up to which expired messages may be deleted from disk, in milliseconds since the Unix epoch";
        alarm: Gauge64 = "states_differ",
            "1 once the nodes' state digests differ and no majority can decide which is correct";
        data_limit: Gauge64 = "data_limit_bytes",
            "Size in bytes that the data directory may reach before sends are refused";
        eviction_blocked: Gauge64 = "eviction_blocked",
            "1 while this node is low on disk space and eviction is enabled but cannot help";
        jobs: JobMetrics = group;
        reached: Family<PeerLabels, Gauge64> = "peer_reached",
            "1 while the peer responds to this node, otherwise 0";
        clock_ahead_ms: Family<PeerLabels, Gauge> = "peer_clock_ahead_ms",
            "Last measured offset of the peer's clock from this node's, in milliseconds; positive if the peer is ahead";
        peer_lag: Family<PeerLabels, Gauge64> = "peer_lag_entries",
            "Raft log entries not yet replicated to the peer; reported only by the leader";
        apply_lag: Gauge64 = "apply_lag_entries",
            "Committed Raft log entries that this node has not applied yet";
        /// The HTTPS certificate's dates.
        pub certificate: CertificateMetrics = group;
        latency: LatencyMetrics = group;
        files: FileMetrics = group;
        pub(crate) memory: memory::MemoryMetrics = group;
        pub outbound: OutboundMetrics = group;
        pub(crate) search: search::SearchMetrics = group;
        acknowledged: TimingsHistogram = "acknowledge_seconds",
            "Time from submitting a write on this node until its outcome is known, in seconds";
        synced: TimingsHistogram = "fsync_seconds",
            "Time to fsync Raft log entries to disk, in seconds";
        pub backups: backups::BackupMetrics = group;
        pub(crate) sites: sites::SiteMetrics = group;
    }
}

impl Metrics {
    /// Creates zeroed metrics for a node with this data directory.
    pub(crate) fn new(data: Option<PathBuf>) -> Self {
        let mut metrics = Self::default();
        let mut registry = Registry::with_prefix("roost");
        metrics.register(&mut registry);
        let build =
            vec![("version", env!("CARGO_PKG_VERSION")), ("build", roost_config::BUILD_VERSION)];
        let help = "Version and build of Roost that this node runs, as labels";
        registry.register("build", help, Info::new(build));
        metrics.registry = registry;
        metrics.process.register_collector(Box::new(ProcessCollector::new(data)));
        for kind in RequestKind::ALL {
            let labels = RequestLabels { operation: kind.as_str(), code: "ok" };
            metrics.succeeded.push(metrics.requests.get_or_create(&labels).clone());
        }
        metrics
    }

    /// Counts a response.
    pub fn answered(&self, operation: Option<RequestKind>, error: Option<ErrorCode>) {
        if let (Some(operation), None) = (operation, error) {
            self.succeeded[operation.index()].inc();
            return;
        }
        if error == Some(ErrorCode::Overloaded) {
            self.overloaded.inc();
        }
        let operation = operation.map_or("unknown", RequestKind::as_str);
        let code = error.map_or("ok", ErrorCode::as_str);
        self.requests.get_or_create(&RequestLabels { operation, code }).inc();
    }

    /// Counts an HTTP response. `route` is the pattern, not the path, to bound label cardinality.
    pub fn http_answered(&self, method: &str, route: &str, status: u16) {
        let (method, route) = (method.to_owned(), route.to_owned());
        self.http.get_or_create(&HttpLabels { method, route, status }).inc();
    }

    /// Counts a filter call.
    pub(crate) fn filtered(&self, outcome: &'static str, took: Duration) {
        self.filtered.get_or_create(&OutcomeLabels { outcome }).inc();
        self.filter_seconds.0.observe(took.as_secs_f64());
    }

    /// Counts a call of a webhook, `taken` or `failed`.
    pub(crate) fn webhook_called(&self, webhook: &WebhookId, outcome: &'static str) {
        let webhook = webhook.as_str().to_owned();
        self.webhook_calls.get_or_create(&CallLabels { webhook, outcome }).inc();
    }

    /// Counts a connection until the guard is dropped.
    pub fn connection(&self, transport: &'static str) -> OpenConnection {
        let labels = TransportLabels { transport };
        self.opened.get_or_create(&labels).inc();
        let sessions = self.sessions.get_or_create(&labels).clone();
        sessions.inc();
        OpenConnection(sessions)
    }

    /// Updates the file and transfer metrics.
    pub(crate) fn files(&self, cluster: &Cluster, transfers: usize) {
        self.files.refresh(cluster.file_status(), transfers);
        if let Some(Ok(bucket)) = cluster.store().try_view(|view| view.bucket()) {
            self.files.refresh_bucket(&bucket);
        }
    }

    /// Replaces the findings.
    pub(crate) fn show(&self, findings: &[Finding]) {
        self.findings.clear();
        for Finding { code, severity, nodes, name, .. } in findings {
            let labels = FindingLabels {
                code: code.clone(),
                level: severity.as_str(),
                node: nodes.first().map(u64::to_string).unwrap_or_default(),
                name: name.clone().unwrap_or_default(),
            };
            self.findings.get_or_create(&labels).set(1);
        }
    }

    /// Renders all metrics as text.
    pub fn exposition(&self, cluster: &Cluster, devices: usize) -> String {
        self.latency.refresh(cluster.latency());
        self.refresh(cluster, devices);
        let mut out = String::new();
        text::encode_registry(&mut out, &self.registry)
            .and_then(|()| text::encode(&mut out, &self.process))
            .expect("a string takes every write");
        out
    }

    fn refresh(&self, cluster: &Cluster, devices: usize) {
        let set = |family: &Family<KindLabels, Gauge64>, kind, value| {
            family.get_or_create(&KindLabels { kind }).set(value);
        };
        let counts = cluster.store().counts();
        set(&self.stored, "users", counts.users);
        set(&self.stored, "conversations", counts.conversations);
        set(&self.stored, "messages", counts.messages);
        set(&self.stored, "references", counts.references);
        set(&self.stored, "devices", counts.devices);
        set(&self.stored, "dedup", counts.dedup);
        self.records_read.inner().fetch_max(cluster.store().records_read(), Ordering::Relaxed);
        let tiers = cluster.store().tier_stats();
        set(&self.bytes, "dirty", tiers.dirty_bytes as u64);
        set(&self.bytes, "warm", tiers.warm_bytes as u64);
        set(&self.bytes, "cold", tiers.cold_bytes);
        self.webhook_lag.clear();
        for (id, hook) in delivery::all(cluster.store()) {
            if let Some(lag) = lag(cluster.store(), &id, &hook) {
                let labels = WebhookLabels { webhook: id.as_str().to_owned() };
                self.webhook_lag.get_or_create(&labels).set(lag);
            }
        }
        let status = cluster.status();
        for (kind, position) in [
            ("last_log", status.last_log),
            ("committed", status.committed),
            ("applied", status.applied),
            ("checkpoint", status.checkpoint),
            ("purged", status.purged),
        ] {
            set(&self.position, kind, position.unwrap_or(0));
        }
        self.term.set(status.term);
        self.node_id.set(status.node);
        self.is_leader.set(u64::from(status.leader == Some(status.node)));
        self.devices.set(devices as u64);
        let is_behind = crate::clock::behind_ms(cluster).is_some();
        self.clock_wrong.set(u64::from(is_behind || status.time.clock == ClockTrust::Contradicted));
        self.settled_ms.set(status.time.settled_ms);
        self.alarm.set(u64::from(status.alarm.is_some()));
        self.data_limit.set(status.disk_space.map_or(0, |space| space.max));
        self.eviction_blocked.set(u64::from(status.eviction_blocked.is_some()));
        self.jobs.refresh(cluster);
        let behind = |ahead: Option<u64>, at| ahead.unwrap_or(0).saturating_sub(at);
        self.apply_lag.set(behind(status.committed, status.applied.unwrap_or(0)));
        self.peer_lag.clear();
        if status.leader == Some(status.node) {
            for (&peer, info) in status.nodes.iter().filter(|(id, _)| **id != status.node) {
                let lag = behind(status.last_log, info.matched.map_or(0, |matched| matched.index));
                self.peer_lag.get_or_create(&PeerLabels { peer }).set(lag);
            }
        }
        self.reached.clear();
        self.clock_ahead_ms.clear();
        for (peer, status) in status.peers {
            let labels = PeerLabels { peer };
            self.reached.get_or_create(&labels).set(u64::from(status.reached));
            if let Some(ahead_ms) = status.clock_ahead_ms {
                self.clock_ahead_ms.get_or_create(&labels).set(ahead_ms);
            }
        }
        self.acknowledged.refresh(cluster.acknowledged());
        self.synced.refresh(cluster.syncs());
    }
}

/// An open connection, as long as it is held.
#[derive(Debug)]
pub struct OpenConnection(Gauge);

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.dec();
    }
}

#[cfg(test)]
mod reference;
