//! Process metrics: CPU, memory, written bytes and the data directory's disk space.
//!
//! They are read only at scrape time. Those that the operating system lacks are omitted.

use std::fmt;
use std::fs;
use std::path::PathBuf;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric as _};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use roost_config::cpu_seconds;
use roost_config::disk::allocated_bytes;
use rustix::fs::statvfs;

/// Exports process metrics under the standard Prometheus names.
#[derive(Debug)]
pub(crate) struct ProcessCollector {
    /// The node's data folder, if it has one.
    data: Option<PathBuf>,
    /// The directory in which the operating system describes this process.
    procfs: PathBuf,
}

impl ProcessCollector {
    /// Costs of this process and of `data`.
    pub(crate) fn new(data: Option<PathBuf>) -> Self {
        Self { data, procfs: PathBuf::from("/proc/self") }
    }
}

impl Collector for ProcessCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let cpu = ConstCounter::new(cpu_seconds());
        let entry = encoder.encode_descriptor(
            "process_cpu_seconds",
            "CPU time used by this process, in seconds",
            None,
            cpu.metric_type(),
        )?;
        cpu.encode(entry)?;
        let status = fs::read_to_string(self.procfs.join("status")).unwrap_or_default();
        let io = fs::read_to_string(self.procfs.join("io")).unwrap_or_default();
        let kib = |key| field(&status, key).map(|kib| kib * 1024);
        let data = self.data.as_deref().map(allocated_bytes);
        let open_files =
            fs::read_dir(self.procfs.join("fd")).ok().map(|files| files.count() as u64);
        let file_limit = roost_config::open_files::limit() as u64;
        let written = field(&io, "write_bytes:").map(ConstGauge::new);
        if let Some(written) = written {
            // Untyped, because the name lacks the suffix that OpenMetrics requires of counters.
            let (name, kind) = ("process_written_bytes", MetricType::Unknown);
            let entry = encoder.encode_descriptor(
                name,
                "Bytes written to disk by this process",
                None,
                kind,
            )?;
            written.encode(entry)?;
        }
        for (name, help, value) in [
            (
                "process_resident_memory_bytes",
                "Resident memory of this process, in bytes",
                kib("VmRSS:"),
            ),
            (
                "process_resident_memory_peak_bytes",
                "Peak resident memory of this process, in bytes",
                kib("VmHWM:"),
            ),
            ("process_open_fds", "Open file descriptors, including sockets", open_files),
            ("process_max_fds", "Limit on open file descriptors", Some(file_limit)),
            ("roost_data_bytes", "Disk space used by the data directory, in bytes", data),
        ] {
            let Some(value) = value else { continue };
            let gauge = ConstGauge::new(value);
            gauge.encode(encoder.encode_descriptor(name, help, None, gauge.metric_type())?)?;
        }
        let disk = self.data.as_deref().and_then(|data| statvfs(data).ok());
        if let Some(disk) = disk {
            let (name, help) = (
                "roost_disk_bytes",
                "Size and free space of the data directory's file system, in bytes",
            );
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            // Blocks reserved for root do not count as free.
            for (kind, blocks) in [("free", disk.f_bavail), ("size", disk.f_blocks)] {
                let gauge = ConstGauge::new(blocks.saturating_mul(disk.f_frsize));
                gauge.encode(family.encode_family(&[("kind", kind)])?)?;
            }
        }
        Ok(())
    }
}

/// The number behind a key in one of `/proc`'s lists.
fn field(text: &str, key: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(key))?;
    line.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
impl ProcessCollector {
    /// Uses `directory` as the data directory and in place of `/proc/self`.
    pub(crate) fn in_directory(directory: PathBuf) -> Self {
        Self { data: Some(directory.clone()), procfs: directory }
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;
    use prometheus_client::registry::Registry;

    use super::*;

    #[test]
    fn costs_stand_under_the_shared_names() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("file"), vec![1; 10_000]).unwrap();
        let mut registry = Registry::default();
        registry.register_collector(Box::new(ProcessCollector::new(Some(folder.path().into()))));
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        let value = |name: &str| -> f64 {
            let line = text.lines().find_map(|line| line.strip_prefix(&format!("{name} ")));
            line.unwrap_or_else(|| panic!("{name} is missing:\n{text}")).parse().unwrap()
        };
        assert!(value("process_cpu_seconds_total") > 0.0);
        assert!(value("process_resident_memory_bytes") > 1e6);
        assert!(value("process_resident_memory_peak_bytes") > 1e6);
        assert!(value("roost_data_bytes") >= 10_000.0);
        let (free, size) = ("roost_disk_bytes{kind=\"free\"}", "roost_disk_bytes{kind=\"size\"}");
        assert!(value(free) > 0.0 && value(free) <= value(size));
    }

    #[test]
    fn a_field_is_found_by_its_key() {
        assert_eq!(field("VmPeak:\t 9 kB\nVmRSS:\t 7 kB\n", "VmRSS:"), Some(7));
        assert_eq!(field("VmPeak:\t 9 kB\n", "VmRSS:"), None);
    }
}
