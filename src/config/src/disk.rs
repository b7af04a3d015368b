//! Disk usage and limits of a data directory.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use roost_cluster::{DiskSpace, DiskUsage};
use roost_storage::parts;
use roost_storage::store::Store;
use rustix::fs::statvfs;
use rustix::io::Errno;

use crate::NodeConfig;

/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
/// Default free space reserve; on a small disk, a twentieth of it.
const MIN_FREE: u64 = 512 << 20;
/// The share of a large store's size that stays free for one compaction step.
const RESERVE_SHARE: u64 = 32;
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
    /// The folder's disk usage and limit.
    pub fn room(&self) -> DiskSpace {
        self.measure().space()
    }

    /// Whether the disk has enough free space for a node to start, whatever the limits.
    pub fn can_start(&self) -> bool {
        statvfs(&self.data)
            .is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) >= START_BYTES)
    }

    /// A breakdown of disk usage, with the log in this subfolder. Files that the engine has replaced or is still writing
    /// are not the store's.
    pub fn usage(&self, store: &Store, log: &Path) -> DiskUsage {
        let all = self.measure();
        let log = allocated_bytes(&self.data.join(log)).min(all.other);
        let store = store.tier_stats().cold_bytes.min(all.other - log);
        DiskUsage { store, log, other: all.other - log - store, ..all }
    }

    /// Measures the folder, except for file parts, which are counted incrementally. A tenth of the limit is reserved for
    /// work that frees space.
    #[doc(hidden)]
    pub fn measure(&self) -> DiskUsage {
        let other = allocated_without(&self.data, &self.data.join(parts::FOLDER));
        let limit = self.max_disk.map_or(u64::MAX, |max| max - max / 10);
        // If `statvfs` fails, writes will report the problem.
        let (capacity, foreign) = statvfs(&self.data).map_or((u64::MAX, 0), |disk| {
            let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
            let used = bytes(disk.f_blocks.saturating_sub(disk.f_bfree)).max(other);
            let reserve = self.min_free.unwrap_or_else(|| {
                MIN_FREE.max(other / RESERVE_SHARE).min(bytes(disk.f_blocks) / 20)
            });
            (used.saturating_add(bytes(disk.f_bavail)).saturating_sub(reserve), used - other)
        });
        DiskUsage { other, foreign, capacity, limit, ..DiskUsage::default() }
    }
}

/// Whether a node failed because its disk is full, possibly with other programs' files.
pub fn is_full_disk(failure: &anyhow::Error) -> bool {
    let text = format!("{failure:#}");
    let full = [Errno::NOSPC, Errno::DQUOT].map(|errno| io::Error::from(errno).to_string());
    // Engines keep the system's error text, but differ in how they pass on its code.
    full.iter().filter_map(|full| full.split(" (").next()).any(|full| text.contains(full))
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
    fn a_full_disk_is_recognized_by_the_os_error() {
        let full = io::Error::from(Errno::NOSPC);
        for text in [format!("write a segment: {full}"), format!("FjallError: Io({full:?})")] {
            assert!(is_full_disk(&anyhow::anyhow!("the node stopped: {text}")), "{text}");
        }
        assert!(!is_full_disk(&anyhow::anyhow!("the node stopped: its clock is wrong")));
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
        assert!(usage.other >= 900_000 && usage.space().used == limits.room().used, "{usage:?}");
    }

    #[test]
    fn the_lower_of_both_limits_holds() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("file"), vec![7; 100_000]).unwrap();
        let limits = |max_disk, min_free| {
            DiskLimits { data: folder.path().to_owned(), max_disk, min_free }.room()
        };
        let DiskSpace { used, most } = limits(Some(1_000_000), Some(0));
        assert!((100_000..120_000).contains(&used), "{used}");
        assert_eq!(most, 900_000);
        assert!(limits(Some(100_000), Some(0)).is_full());
        assert!(limits(None, Some(u64::MAX)).is_full());
        assert!(limits(None, Some(0)).most > used);
    }
}
