//! Disk usage and limits of a data directory.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use roost_cluster::{DiskSpace, DiskUsage, Measurement};
use roost_storage::fs::is_out_of_space;
use roost_storage::store::Store;
use roost_storage::{Fault, parts};
use rustix::fs::statvfs;

use crate::NodeConfig;

/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
/// With less free space, a node that a full disk stopped does not try to start.
const START_BYTES: u64 = 8 << 20;

/// A node's configured disk limits.
#[derive(Debug, Clone)]
pub struct DiskLimits {
    /// The data folder.
    pub data: PathBuf,
    /// The directory's maximum size, if any.
    pub max_disk: Option<u64>,
    /// The disk's minimum free space.
    pub min_free: Option<u64>,
}

impl From<&NodeConfig> for DiskLimits {
    fn from(config: &NodeConfig) -> Self {
        let NodeConfig { data, max_disk, min_free, .. } = config;
        Self { data: data.clone(), max_disk: *max_disk, min_free: *min_free }
    }
}

impl DiskLimits {
    /// The folder's disk usage and limit. It lists all uploaded files, so a running node should use [`Self::measure`].
    pub fn disk_space(&self) -> DiskSpace {
        self.measure().with_parts(self.parts_bytes()).space()
    }

    /// The size of the uploaded files' parts.
    pub fn parts_bytes(&self) -> u64 {
        allocated_bytes(&self.data.join(parts::FOLDER))
    }

    /// Whether the disk has enough free space for a node to start, whatever the limits.
    pub fn can_start(&self) -> bool {
        self.data.exists() && self.free_bytes() >= START_BYTES
    }

    /// What can still be written to the disk, whatever the limits.
    pub fn free_bytes(&self) -> u64 {
        self.with_directory(0).free()
    }

    /// A breakdown of disk usage, with the log in this subfolder. Files that the engine has replaced or is still writing
    /// are not the store's.
    pub fn usage(&self, store: &Store, log: &Path) -> DiskUsage {
        let all = self.measure();
        let log = allocated_bytes(&self.data.join(log)).min(all.other);
        let capacity = all.capacity.saturating_sub(store.checkpoint_reserve());
        let store = store.tier_stats().cold_bytes.min(all.other - log);
        DiskUsage { store, log, other: all.other - log - store, capacity, ..all }
    }

    /// Measures the folder, except for file parts, which a node counts as it writes them.
    pub fn measure(&self) -> DiskUsage {
        self.with_directory(allocated_without(&self.data, &self.data.join(parts::FOLDER))).usage()
    }

    fn with_directory(&self, directory: u64) -> Measurement {
        // If `statvfs` fails, writes will report the problem.
        let file_system = statvfs(&self.data).ok().map(|disk| {
            let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
            let used = disk.f_blocks.saturating_sub(disk.f_bfree);
            (bytes(disk.f_blocks), bytes(used), bytes(disk.f_bavail))
        });
        Measurement { directory, file_system, max_disk: self.max_disk, min_free: self.min_free }
    }
}

/// Marks a failure that a full disk caused, if its own error no longer shows that.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DiskFull(pub String);

/// Whether a node failed because its disk is full, possibly with other programs' files.
pub fn is_full_disk(failure: &anyhow::Error) -> bool {
    fn is_full(error: &(dyn std::error::Error + 'static)) -> bool {
        let is_io_full = |error: &io::Error| {
            is_out_of_space(error) || error.get_ref().is_some_and(|inner| is_full(inner))
        };
        error.is::<DiskFull>()
            || error.downcast_ref().is_some_and(Fault::is_out_of_space)
            || error.downcast_ref().is_some_and(is_io_full)
    }
    failure.chain().any(is_full)
}

/// Removes a directory recursively, if it exists.
pub fn remove_folder(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// A folder's allocated size. Files deleted during the walk are ignored.
pub fn allocated_bytes(folder: &Path) -> u64 {
    allocated_without(folder, Path::new(""))
}

fn allocated_without(folder: &Path, excluded: &Path) -> u64 {
    if folder == excluded {
        return 0;
    }
    let Ok(entries) = fs::read_dir(folder) else { return 0 };
    let entries = entries.flatten().filter_map(|entry| Some((entry.metadata().ok()?, entry)));
    entries
        .map(|(metadata, entry)| match metadata.is_dir() {
            true => allocated_without(&entry.path(), excluded),
            false => metadata.blocks() * BLOCK_BYTES,
        })
        .sum()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use roost_storage::engine::memory::MemoryEngine;
    use roost_storage::fs::sim::SimDisk;
    use roost_storage::store::StoreOptions;

    use super::*;

    #[test]
    fn a_full_disk_is_recognized_by_the_type_of_any_cause() {
        let full = || io::Error::from(rustix::io::Errno::NOSPC);
        let fault = || Fault::io("write a segment", full());
        let causes: [anyhow::Error; 4] = [
            full().into(),
            fault().into(),
            io::Error::from(fault()).into(),
            DiskFull(String::new()).into(),
        ];
        assert!(causes.into_iter().all(|cause| is_full_disk(&cause.context("cannot start"))));
        assert!(!is_full_disk(&anyhow::anyhow!("a peer says: {}", full())));
    }

    #[test]
    fn uploaded_files_count_towards_max_disk() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir_all(folder.path().join(parts::FOLDER)).unwrap();
        fs::write(folder.path().join(parts::FOLDER).join("part"), vec![7; 100_000]).unwrap();
        let data = folder.path().to_owned();
        assert!(
            DiskLimits { data, max_disk: Some(100_000), min_free: Some(0) }.disk_space().is_full()
        );
    }

    #[test]
    fn only_the_store_and_the_log_count_as_the_nodes_own_data() {
        let folder = tempfile::tempdir().unwrap();
        for (name, bytes) in [("log", 100_000), ("backup.tmp", 900_000)] {
            fs::create_dir(folder.path().join(name)).unwrap();
            fs::write(folder.path().join(name).join("file"), vec![7; bytes]).unwrap();
        }
        let (disk, engine) = (Arc::new(SimDisk::new()), Arc::new(MemoryEngine::new()));
        let store = Store::open(disk, Path::new("state"), engine, StoreOptions::default()).unwrap();
        let limits = DiskLimits { data: folder.path().to_owned(), max_disk: None, min_free: None };
        let usage = limits.usage(&store, Path::new("log"));
        assert!((100_000..120_000).contains(&(usage.store + usage.log)), "{usage:?}");
        assert!(
            usage.other >= 900_000 && usage.space().used == limits.disk_space().used,
            "{usage:?}"
        );
    }

    #[test]
    fn the_lower_of_both_limits_holds() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("file"), vec![7; 100_000]).unwrap();
        let limits = |max_disk, min_free| {
            DiskLimits { data: folder.path().to_owned(), max_disk, min_free }.disk_space()
        };
        let DiskSpace { used, max } = limits(Some(1_000_000), Some(0));
        assert!((100_000..120_000).contains(&used), "{used}");
        assert_eq!(max, 900_000);
        assert!(limits(Some(100_000), Some(0)).is_full());
        assert!(limits(None, Some(u64::MAX)).is_full());
        assert!(limits(None, Some(0)).max > used);
    }
}
