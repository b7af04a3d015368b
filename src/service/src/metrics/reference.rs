//! Renders `docs/reference/metrics.md` from the registry.
//!
//! The registry omits a family that has no samples, so [`exposition`] gives each family one. A
//! second test compares the result with the names in the sources, and fails if one was forgotten.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use prometheus_client::encoding::text;
use prometheus_client::registry::Registry;
use roost_api::sites::{SiteStatus, Sites};
use roost_reference::{check, code_list, prose, root, sentence, table};
use roost_storage::timings::Timings;

use super::{
    CallLabels, FindingLabels, KindLabels, Metrics, PeerLabels, WebhookLabels, as_prometheus_text,
};
use crate::process::ProcessCollector;

const INTRODUCTION: &str = "\
# Metrics reference

Every metric of `GET /metrics`, with its name and type in the Prometheus text format. [Monitoring](../operations/monitoring.md)
covers scraping, alerts and the dashboard.

- A metric with labels appears only while it has a sample: for example after the first connection, or with a webhook, a peer, a site
  or an HTTPS certificate.
- A histogram has the series `_bucket` (with the label `le`), `_sum` and `_count`.
- A `process_` metric is omitted if the operating system does not report it.";

/// An OpenMetrics exposition that has every family, whatever the operating system reports.
fn exposition() -> String {
    let metrics = Metrics::new(None);
    drop(metrics.connection(""));
    metrics.http_answered("", "", 0);
    metrics.filtered("", Duration::ZERO);
    metrics.webhook_lag.get_or_create(&WebhookLabels { webhook: String::new() }).set(0);
    metrics.webhook_calls.get_or_create(&CallLabels { webhook: String::new(), outcome: "" }).inc();
    for family in [&metrics.stored, &metrics.position, &metrics.bytes] {
        family.get_or_create(&KindLabels { kind: "" }).set(0);
    }
    metrics.findings.get_or_create(&FindingLabels::default()).set(0);
    let peer = PeerLabels { peer: 0 };
    metrics.reached.get_or_create(&peer).set(0);
    metrics.clock_ahead_ms.get_or_create(&peer).set(0);
    metrics.peer_lag.get_or_create(&peer).set(0);
    metrics.latency.round_trip.get_or_create(&peer).set(0.0);
    metrics.certificate.add_samples();
    metrics.outbound.add_samples();
    metrics.memory.add_samples();
    metrics.jobs.set("", false, 0, Some(0.0));
    let site = SiteStatus { contact_ms: Some(0), skew_ms: Some(0), ..SiteStatus::default() };
    metrics.sites.set(&Sites { hub: None, sites: vec![site] }, 0);
    metrics.acknowledged.refresh(&Timings::default());
    metrics.synced.refresh(&Timings::default());

    // Stands in for both the data directory and `/proc/self`.
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let path = directory.path();
    fs::write(path.join("status"), "VmRSS: 1 kB\nVmHWM: 1 kB\n").expect("it is writable");
    fs::write(path.join("io"), "write_bytes: 1\n").expect("it is writable");
    fs::create_dir(path.join("fd")).expect("it is writable");
    let mut process = Registry::default();
    process.register_collector(Box::new(ProcessCollector::in_directory(path.to_owned())));

    let mut out = String::new();
    text::encode_registry(&mut out, &metrics.registry).expect("the registry can be encoded");
    text::encode(&mut out, &process).expect("the collector can be encoded");
    out
}

/// The label names of a sample's line, except a histogram's `le`.
fn labels(sample: &str) -> Vec<String> {
    let inside = sample.split_once('{').and_then(|(_, rest)| rest.rsplit_once('}'));
    let between_values = inside.map_or("", |(inside, _)| inside).split('"').step_by(2);
    between_values
        .map(|name| name.trim_matches([',', '=']))
        .filter(|name| !name.is_empty() && *name != "le")
        .map(str::to_owned)
        .collect()
}

/// Adds the metric names in the non-test code under `path`.
fn collect_names(path: &Path, names: &mut BTreeSet<String>) {
    if path.is_dir() {
        for entry in fs::read_dir(path).expect("the sources can be listed") {
            collect_names(&entry.expect("the sources can be listed").path(), names);
        }
        return;
    }
    let is_rust = path.extension().is_some_and(|extension| extension == "rs");
    if !is_rust || path.ends_with("reference.rs") || path.ends_with("tests.rs") {
        return;
    }
    let source = fs::read_to_string(path).expect("sources are UTF-8");
    let code = source.split("#[cfg(test)]").next().unwrap_or_default();
    let has_table = code.contains("\nmetrics! {");
    if !has_table && !code.contains("prometheus_client") && !code.contains("Registry") {
        return;
    }
    // The parts alternate between code and string literals, but for quotes in comments.
    let tables = code.split("\nmetrics! {").skip(1).filter_map(|rest| rest.split("\n}").next());
    let rows = tables.flat_map(|table| table.split(" = \"").skip(1));
    names.extend(rows.filter_map(|row| row.split('"').next()).map(|name| format!("roost_{name}")));
    let parts: Vec<&str> = code.split('"').collect();
    for pair in parts.windows(2) {
        let (before, name) = (pair[0].trim_end(), pair[1]);
        if !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
            continue;
        }
        if before.ends_with(".register(") {
            names.insert(format!("roost_{name}"));
        } else if before.ends_with(".encode_descriptor(")
            || name.starts_with("roost_")
            || name.starts_with("process_")
        {
            names.insert(name.to_owned());
        }
    }
}

#[test]
fn metrics_reference_page_is_current() {
    let text = as_prometheus_text(&exposition());
    let mut rows = Vec::new();
    for family in text.split("# HELP ").skip(1) {
        let mut lines = family.lines();
        let (name, help) = lines.next().and_then(|line| line.split_once(' ')).expect("it has help");
        let (_, kind) = lines.next().and_then(|line| line.rsplit_once(' ')).expect("it has a type");
        let sample = lines.find(|line| !line.starts_with('#')).expect("it has a sample");
        let labels = code_list(&labels(sample));
        rows.push([format!("`{name}`"), kind.to_owned(), labels, sentence(&prose(help))]);
    }
    let list = table(["Metric", "Type", "Labels", "Description"], &rows);
    check("metrics", &[INTRODUCTION.to_owned(), list]);
}

#[test]
fn the_reference_page_has_every_metric_in_the_sources() {
    let text = exposition();
    let families = text.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
    let listed: BTreeSet<String> = families.map(|(name, _)| name.to_owned()).collect();
    let mut defined = BTreeSet::new();
    collect_names(&root().join("src"), &mut defined);
    let missing: Vec<&String> = defined.difference(&listed).collect();
    assert!(missing.is_empty(), "give {missing:?} a sample in `exposition`");
    let unseen: Vec<&String> = listed.difference(&defined).collect();
    assert!(unseen.is_empty(), "`collect_names` does not find {unseen:?} in the sources");
}
