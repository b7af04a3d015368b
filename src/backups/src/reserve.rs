//! Keeps backups from taking the disk space that a node needs for sends.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::ensure;
use roost_cluster::DiskUsage;
use rustix::fs::statvfs;

/// Minimum space reserved for a small node's growth.
const MIN_HEADROOM: u64 = 64 << 20;

/// The bytes that stay free on a destination's disk; none if no node shares it.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Reserve {
    /// The free space below which the node refuses sends.
    floor: u64,
    /// Extra free space that keeps the node from counting as nearly full.
    headroom: u64,
}

/// The folder, or where it would be created.
fn existing(folder: &Path) -> Option<PathBuf> {
    std::path::absolute(folder).ok()?.ancestors().find_map(|it| it.canonicalize().ok())
}

impl Reserve {
    pub(crate) fn of(folder: &Path, data: &Path, usage: DiskUsage) -> Option<Self> {
        let (folder, data) = (existing(folder)?, data.canonicalize().ok()?);
        (folder.metadata().ok()?.dev() == data.metadata().ok()?.dev()).then_some(())?;
        let (disk, used) = (statvfs(&folder).ok()?, usage.space().used);
        let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
        let min_free = bytes(disk.f_blocks.saturating_sub(disk.f_bfree) + disk.f_bavail)
            .saturating_sub(usage.capacity);
        let allowed =
            if folder.starts_with(data) { usage.limit.saturating_sub(used) } else { u64::MAX };
        Some(Self {
            floor: min_free.max(bytes(disk.f_bavail).saturating_sub(allowed)),
            headroom: MIN_HEADROOM.max(used / 4),
        })
    }

    pub(crate) fn check(self, folder: &Path, bytes: u64, are_files: bool) -> anyhow::Result<()> {
        let disk = (self.headroom > 0 && bytes > 0).then(|| statvfs(existing(folder)?).ok());
        let Some(disk) = disk.flatten() else { return Ok(()) };
        let reserved = self.floor + if are_files { self.headroom } else { self.headroom / 2 };
        let spare = disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(reserved);
        ensure!(
            bytes <= spare,
            "{} shares the node's disk, where backups may take {spare} more bytes of disk space, and this one needs {bytes}; save to another disk or a bucket",
            folder.display()
        );
        Ok(())
    }
}
