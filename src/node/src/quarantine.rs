//! Corrupt stores and logs that a repair replaced, kept for diagnosis.
//!
//! They are deleted first when space is short. The node calls [`free_space`] before each disk measurement, so they never
//! cause a refused write or an eviction.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context as _;
use roost_config::disk::{DiskLimits, allocated_bytes, remove_folder};

use super::repair_history::Incident;
use super::shard_folder;

/// Their folder in the data folder. It has one subfolder for each repair, named by the time of its fault.
pub(crate) const FOLDER: &str = "quarantine";
/// The description of the fault, in each subfolder.
const FAULT_FILE: &str = "fault.txt";
/// How many repairs' files are kept.
const MAX_COPIES: usize = 3;

/// Moves these folders of the shard into quarantine, or deletes those that cannot be moved. May be repeated after a crash.
pub(crate) fn move_to_quarantine(
    data: &Path,
    parts: &[&str],
    incident: &Incident,
) -> anyhow::Result<()> {
    let found =
        humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(incident.found_ms));
    let copy = data.join(FOLDER).join(found.to_string().replace(':', ""));
    let shard = data.join(shard_folder());
    match move_parts(&shard, parts, &copy, &incident.fault) {
        Ok(()) => tracing::warn!(
            "the replaced files are kept in {} while there is disk space",
            copy.display()
        ),
        Err(why) => tracing::warn!("cannot keep the corrupt files in {}: {why}", copy.display()),
    }
    for part in parts {
        let folder = shard.join(part);
        remove_folder(&folder).with_context(|| format!("cannot remove {}", folder.display()))?;
    }
    // The search index was derived from the corrupt store.
    roost_search::remove(&data.join(roost_search::FOLDER))
        .context("cannot remove the search index")?;
    let others = copies(data).into_iter().rev().filter(|other| *other != copy);
    for old in others.skip(MAX_COPIES - 1) {
        delete(&old, "newer copies replace them");
    }
    Ok(())
}

fn move_parts(shard: &Path, parts: &[&str], copy: &Path, fault: &str) -> io::Result<()> {
    fs::create_dir_all(copy)?;
    for part in parts {
        // If the copy exists, the shard only has what an interrupted repair had begun to write.
        if shard.join(part).exists() && !copy.join(part).exists() {
            fs::rename(shard.join(part), copy.join(part))?;
        }
    }
    fs::write(copy.join(FAULT_FILE), format!("{fault}\n"))?;
    for folder in copy.ancestors().take(3).filter(|folder| folder.is_dir()) {
        File::open(folder)?.sync_all()?;
    }
    File::open(shard)?.sync_all()
}

/// The subfolders, the oldest first.
fn copies(data: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(data.join(FOLDER)).into_iter().flatten().flatten();
    let mut copies: Vec<_> =
        entries.map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
    copies.sort_unstable();
    copies
}

fn delete(copy: &Path, reason: &str) {
    match remove_folder(copy) {
        Ok(()) => tracing::warn!("deleted the corrupt files in {}: {reason}", copy.display()),
        Err(why) => tracing::error!("cannot delete {}: {why}", copy.display()),
    }
}

/// Deletes copies, the oldest first, as long as `needed` more bytes would make disk space scarce.
pub fn release(limits: &DiskLimits, needed: u64) {
    if !copies(&limits.data).is_empty() {
        release_beside(limits, limits.parts_bytes(), needed);
    }
}

fn release_beside(limits: &DiskLimits, parts_bytes: u64, needed: u64) {
    for copy in copies(&limits.data) {
        if !limits.measure().with_parts(parts_bytes).space().with_more(needed).is_scarce() {
            return;
        }
        delete(&copy, "the disk space is needed");
    }
}

/// Keeps copies only while there is also space for a second store, which a snapshot or a backup takes.
pub(crate) fn free_space(limits: &DiskLimits, parts_bytes: impl FnOnce() -> u64) {
    if !copies(&limits.data).is_empty() {
        let store = allocated_bytes(&limits.data.join(shard_folder()).join("engine"));
        release_beside(limits, parts_bytes(), store);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// Gives the shard an engine of one MiB of this byte.
    fn store(data: &Path, byte: u8) {
        let engine = data.join("shards/0/engine");
        fs::create_dir_all(&engine).unwrap();
        fs::write(engine.join("table"), vec![byte; 1 << 20]).unwrap();
    }

    fn repair(data: &Path, found_ms: u64) {
        let incident = Incident { found_ms, ..Incident::now("a flipped bit") };
        move_to_quarantine(data, &["engine", "state"], &incident).unwrap();
        assert!(!data.join("shards/0/engine").exists());
    }

    fn kept(data: &Path) -> Vec<u8> {
        copies(data).iter().map(|copy| fs::read(copy.join("engine/table")).unwrap()[0]).collect()
    }

    #[test]
    fn the_newest_copies_are_kept_and_a_repeated_repair_overwrites_none() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path();
        for (byte, found_ms) in [(1, 1), (2, 2), (3, 3), (4, 4), (5, 4)] {
            store(data, byte);
            repair(data, found_ms);
        }
        assert_eq!(kept(data), [2, 3, 4]);
        let fault = data.join("quarantine/1970-01-01T000000.004Z/fault.txt");
        assert_eq!(fs::read_to_string(fault).unwrap(), "a flipped bit\n");
    }

    #[test]
    fn copies_give_way_before_space_is_reported_as_scarce() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path();
        for byte in 1..=3 {
            store(data, byte);
            repair(data, byte.into());
        }
        store(data, 9);
        for (max_mib, left) in [(100, &[1, 2, 3][..]), (5, &[3]), (2, &[])] {
            let limits = DiskLimits {
                data: data.to_owned(),
                max_disk: Some(max_mib * MIB),
                min_free: Some(0),
            };
            free_space(&limits, || 0);
            assert!(!limits.disk_space().is_scarce(), "{max_mib} MiB");
            assert_eq!(kept(data), left, "{max_mib} MiB");
        }
    }
}
