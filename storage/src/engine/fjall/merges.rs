//! What Roost has to say while fjall merges tables: how fast, and that names be durable.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use super::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use super::keyspaces::folders;
use crate::Fault;
use crate::background::Pace;
use crate::fs::real::sync_folder;

/// A database's merges. Clones share it.
#[derive(Clone)]
pub(super) struct Merges(Arc<Shared>);

struct Shared {
    database: PathBuf,
    hurry: AtomicBool,
    /// Why the first sync that failed did.
    failed: OnceLock<String>,
}

impl Merges {
    pub(super) fn of(database: &Path) -> Self {
        let database = database.to_owned();
        Self(Arc::new(Shared { database, hurry: AtomicBool::new(false), failed: OnceLock::new() }))
    }

    /// Whether they are in a hurry from now on.
    pub(super) fn hurry(&self, hurry: bool) {
        self.0.hurry.store(hurry, Ordering::Relaxed);
    }

    /// Fails if one of them could not sync what it had made. fjall can't be told, and lists the files all the
    /// same: until the first checkpoint after the next start has synced their names, a power cut may take them,
    /// and the store with them.
    pub(super) fn check(&self) -> Result<(), Fault> {
        let failed =
            |why| Err(Fault::Engine(format!("cannot sync the output of a compaction: {why}")));
        self.0.failed.get().map_or(Ok(()), failed)
    }
}

/// Keeps everything, and gives each merge a pace: what it keeps is shown to it one by one.
impl Factory for Merges {
    fn name(&self) -> &'static str {
        "pace"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(Merge { pace: Pace::anywhere(), merges: self.clone() })
    }
}

struct Merge {
    pace: Pace,
    merges: Merges,
}

impl CompactionFilter for Merge {
    fn filter_item(&mut self, _: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        self.pace.step(|| self.merges.0.hurry.load(Ordering::Relaxed));
        Ok(Verdict::Keep)
    }

    /// All its files have their names, and no list of tables has them yet.
    fn finish(self: Box<Self>) {
        let Shared { database, failed, .. } = &*self.merges.0;
        let sync = |folders: Vec<PathBuf>| folders.iter().try_for_each(|path| sync_blobs(path));
        if let Err(error) = folders(database).and_then(sync) {
            let _ = failed.set(error.to_string());
        }
    }
}

/// Makes the names of a keyspace's blob files durable. fjall syncs the files, and of its folders only
/// that of the tables.
pub(super) fn sync_blobs(keyspace: &Path) -> std::io::Result<()> {
    match sync_folder(&keyspace.join("blobs")) {
        // Removed meanwhile, with the keyspace.
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}
