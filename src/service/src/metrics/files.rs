//! This node's files and transfers, as metrics.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use roost_cluster::FileStatus;
use roost_storage::files::bucket::BucketState;

use super::register::metrics;

metrics! {
    /// The gauges and counters.
    pub(super) struct FileMetrics {
        bytes: Gauge = "files_bytes", "Disk space that uploaded files take at this node";
        bucket_bytes: Gauge = "files_bucket_bytes", "Length of the cluster's files in the bucket";
        waiting_bytes: Gauge = "files_waiting_bytes",
            "Length of the files that have yet to move to the bucket or return, including those that are too young";
        lost_objects: Gauge = "file_objects_lost",
            "Objects that this node has found missing or corrupt in the bucket";
        pending: Gauge = "files_pending", "Files of which this node may still lack parts";
        unavailable: Gauge = "file_parts_unavailable",
            "Parts of files of which no reachable node has an intact copy";
        transfers: Gauge = "file_transfers", "Uploads and downloads in progress";
        free_inodes: Gauge = "files_free_inodes",
            "Inodes that parts of files may still take; -1 without a limit";
        fetched: Counter = "file_parts_fetched",
            "Parts of files that this node fetched from its peers";
        corrupt: Counter = "file_parts_corrupt",
            "Parts of files that were found corrupt at this node";
        failed: Counter = "file_part_errors",
            "Parts of files that this node could not write or remove";
    }
}

impl FileMetrics {
    pub(super) fn refresh_bucket(&self, state: &BucketState) {
        self.bucket_bytes.set(state.in_bucket().bytes.try_into().unwrap_or(i64::MAX));
        self.waiting_bytes.set(state.waiting().bytes.try_into().unwrap_or(i64::MAX));
    }

    pub(super) fn refresh(&self, status: FileStatus, transfers: usize) {
        let gauges = [
            (&self.bytes, status.bytes),
            (&self.pending, status.pending),
            (&self.lost_objects, status.lost_objects),
            (&self.unavailable, status.unavailable),
            (&self.transfers, transfers as u64),
        ];
        self.free_inodes
            .set(status.free_inodes.and_then(|free| free.try_into().ok()).unwrap_or(-1));
        for (gauge, value) in gauges {
            gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
        }
        for (counter, value) in [
            (&self.fetched, status.fetched),
            (&self.corrupt, status.corrupt),
            (&self.failed, status.failed),
        ] {
            counter.inner().store(value, std::sync::atomic::Ordering::Relaxed);
        }
    }
}
