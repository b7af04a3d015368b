//! Removes what interrupted work left in a data directory, so that a node on a full disk can start again.

use std::fs;
use std::path::Path;

use roost_config::disk::remove_folder;
use roost_storage::engine::{self, EngineKind};
use roost_storage::store::INCOMING_PREFIX;

use super::{lock, shard_folder};

/// Removes all such files, unless a node runs on the directory. It needs no disk space, and blocks. What cannot be
/// removed stays: the next start reports why.
#[doc(hidden)]
pub fn remove(data: &Path) {
    let Ok(_lock) = lock(data) else { return };
    remove_backup_drafts(data);
    let shard = data.join(shard_folder());
    remove_files(&shard.join("log"), |name| name.ends_with(".old") || name == "spare.tmp");
    remove_files(&shard.join("state"), |name| {
        name.starts_with(INCOMING_PREFIX) || name == "checkpoint.tmp"
    });
    let folder = shard.join("engine");
    if let Ok(Some(kind @ EngineKind::Fjall)) = engine::owner(&folder) {
        // Only the engine knows which of its files an unfinished compaction wrote. It removes them as it opens.
        drop(engine::open(kind, &folder));
    }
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
