//! Removes what interrupted work left in a data directory, so that a node on a full disk can start again.

use std::fs;
use std::path::Path;

use roost_cluster::recovery;
use roost_config::NodeConfig;
use roost_config::disk::{DiskLimits, remove_folder};
use roost_storage::engine::{self, EngineKind};
use roost_storage::log::{Log, LogOptions};
use roost_storage::store::{INCOMING_PREFIX, Spool};

use super::storage::open_store;
use super::{lock, open_disk, repair, shard_folder};

/// Removes leftover files, and also the log if a checkpoint would not fit beside it. Does nothing while a node uses the
/// directory. Blocking. Failures are left for the next start to report.
pub fn remove(config: &NodeConfig) {
    let data = config.data.as_path();
    let Ok(_lock) = lock(data) else { return };
    remove_backup_drafts(data);
    let shard = data.join(shard_folder());
    remove_files(&shard.join("log"), |name| name.ends_with(".old") || name == "spare.tmp");
    let is_installing = open_disk(data)
        .map_or(true, |disk| Spool::is_committed(&*disk, &shard_folder().join("state")));
    remove_files(&shard.join("state"), |name| {
        name.starts_with(INCOMING_PREFIX) && !is_installing || name == "checkpoint.tmp"
    });
    if let Ok(Some(kind)) = engine::owner(&shard.join("engine"))
        && !repair::is_due(data)
        && let Err(why) = shrink_storage(config, kind)
    {
        tracing::warn!("cannot free more disk space: {why:#}");
    }
}

fn shrink_storage(config: &NodeConfig, kind: EngineKind) -> anyhow::Result<()> {
    let disk = open_disk(&config.data)?;
    let options =
        LogOptions { zeros_ahead: false, recycled_segments: 0, ..config.memory.log_options() };
    let log = Log::open(disk.clone(), &shard_folder().join("log"), options);
    // Only the engine knows which of its files an unfinished compaction wrote. It removes them as it opens.
    let store = open_store(config, &disk, kind, log.as_ref().ok())?;
    let log = log?;
    // The next checkpoint may take as much space as the log.
    let stats = log.stats();
    if DiskLimits::from(config).disk_space().with_more(stats.disk_bytes).is_full()
        && stats.segments > 1
    {
        recovery::drain_log(&log, &store)?;
    }
    Ok(())
}

/// The caller holds the directory's lock.
pub(crate) fn remove_backup_drafts(data: &Path) {
    drop(remove_folder(&data.join(roost_service::BACKUP_DRAFTS)));
}

fn remove_files(folder: &Path, is_leftover: impl Fn(&str) -> bool) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        if entry.file_name().to_str().is_some_and(&is_leftover) {
            drop(fs::remove_file(entry.path()));
        }
    }
}
