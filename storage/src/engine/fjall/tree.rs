//! Atomic changes to a keyspace's list of tables, and the removal of files that no reader needs.
//!
//! fjall can add tables, but has no call that replaces chosen ones, and its trait for compaction strategies cannot be
//! implemented outside it. So the next manifest is assembled in a second, throwaway tree, and then committed in the
//! keyspace with one of fjall's ordinary atomic updates. A crash leaves the old list or the new one, and fjall removes
//! unlisted files when it opens.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use fjall::Keyspace;
use lsm_tree::compaction::MoveDown;
use lsm_tree::{
    AbstractTree as _, AnyTree, BlobFile, Config, Result, SeqNo, SequenceNumberCounter, Table,
};
use parking_lot::{Mutex, RwLock};

use super::blobs;
use super::layout::split_bases;
use super::tables::Output;

/// The throwaway tree's directory, in the database's.
pub(super) const STAGING: &str = "staging";
/// The level of base tables. All others are in level 0, so fjall's own compaction can continue after a rollback.
const LAST_LEVEL: u8 = 6;

/// One version of the keyspace. Its files are kept while it is referenced.
pub(super) struct Version {
    pub(super) keyspace: Keyspace,
    /// The sequence number at which it is read.
    pub(super) seqno: SeqNo,
    /// Of two tables that overlap, the newer one comes first.
    pub(super) tables: Vec<Table>,
    pub(super) bytes: u64,
    /// The sorted runs above the base tables.
    pub(super) depth: usize,
    pub(super) blob_files: usize,
}

impl Version {
    fn newest(keyspace: &Keyspace, seqno: &SequenceNumberCounter) -> Arc<Self> {
        let tree = &keyspace.tree;
        Arc::new(Self {
            keyspace: keyspace.clone(),
            seqno: seqno.next() + 1,
            tables: tree.current_version().iter_tables().cloned().collect(),
            bytes: tree.disk_space(),
            depth: tree.l0_run_count(),
            blob_files: tree.blob_file_count(),
        })
    }
}

/// A superseded version, with the files that its successor dropped.
struct Retired {
    version: Arc<Version>,
    bytes: u64,
    blob_files: Vec<BlobFile>,
}

/// A keyspace and its versions.
pub(super) struct Tree {
    current: RwLock<Arc<Version>>,
    seqno: SequenceNumberCounter,
    staging_path: PathBuf,
    commits: Mutex<Commits>,
}

#[derive(Default)]
struct Commits {
    /// Created on first use, so that a store opens on a full disk.
    staging: Option<AnyTree>,
    /// Oldest first.
    retired: VecDeque<Retired>,
    /// A failed manifest write, after which the version on disk is unknown.
    failure: Option<String>,
}

impl Tree {
    pub(super) fn new(keyspace: &Keyspace, seqno: SequenceNumberCounter, database: &Path) -> Self {
        let current = RwLock::new(Version::newest(keyspace, &seqno));
        Self { current, seqno, staging_path: database.join(STAGING), commits: Mutex::default() }
    }

    pub(super) fn current(&self) -> Arc<Version> {
        self.current.read().clone()
    }

    /// Adds tables that are newer than all others. Durable on return.
    pub(super) fn add(&self, mut output: Output) -> Result<()> {
        let mut commits = self.commits.lock();
        commits.check()?;
        let tables = output.open(self.seqno.next())?;
        output.keep();
        self.commit(&mut commits, &tables, 0, Vec::new())
    }

    /// Replaces the tables of `old` by `tables`, which include those of `output`. Tables that were added since stay on
    /// top. Durable on return.
    pub(super) fn replace(&self, old: &[Table], tables: Vec<Table>, output: Output) -> Result<()> {
        let mut commits = self.commits.lock();
        commits.check()?;
        let current = self.current();
        let tree = &current.keyspace.tree;
        let mut all = without(&current.tables, old);
        all.extend(tables);
        let removed = without(old, &all);
        let blobs = blobs::Remaining::after(tree, &current.tables, &all)?;
        let (bases, others) = split_bases(all);
        // fjall sorts level 0 into runs when it gets a second one.
        let (newest, older) = others.split_at(others.len().min(1));

        let staging = self.staging(&mut commits, tree)?;
        let latest = tree.get_version_history_lock().latest_version();
        // Continues the keyspace's numbering of manifests.
        staging.get_version_history_lock().append_version(latest);
        staging.clear()?;
        staging.register_tables(&bases, Some(&blobs.kept), Some(blobs.stale), &[], SeqNo::MAX)?;
        staging.compact(Arc::new(MoveDown(0, LAST_LEVEL)), SeqNo::MAX)?;
        if !older.is_empty() {
            staging.register_tables(older, None, None, &[], SeqNo::MAX)?;
        }
        let staged = staging.get_version_history_lock().latest_version();
        // No reader sees this incomplete version: each reads at the sequence number of a committed one.
        tree.get_version_history_lock().append_version(staged);

        output.keep();
        let bytes = removed.iter().map(|table| table.metadata.file_size).sum();
        self.commit(&mut commits, newest, bytes, blobs.unused)?;
        for table in removed {
            table.is_deleted.store(true, Ordering::Release);
        }
        Ok(())
    }

    fn staging(&self, commits: &mut Commits, like: &AnyTree) -> Result<AnyTree> {
        if let Some(staging) = &commits.staging {
            return Ok(staging.clone());
        }
        let config =
            Config::new(&self.staging_path, self.seqno.clone(), SequenceNumberCounter::default())
                .with_kv_separation(like.tree_config().kv_separation_opts.clone());
        Ok(commits.staging.insert(config.open()?).clone())
    }

    fn commit(
        &self,
        commits: &mut Commits,
        added: &[Table],
        bytes: u64,
        blob_files: Vec<BlobFile>,
    ) -> Result<()> {
        let version = self.current();
        if let Err(error) = version.keyspace.tree.register_tables(added, None, None, &[], 0) {
            commits.failure = Some(error.to_string());
            return commits.check();
        }
        let newest = Version::newest(&version.keyspace, &self.seqno);
        *self.current.write() = newest;
        commits.retired.push_back(Retired { version, bytes, blob_files });
        Ok(())
    }

    /// Removes the replaced files that no reader holds. Returns about how many bytes readers do hold, and 0 only if
    /// they hold no such file.
    pub(super) fn remove_replaced(&self) -> Result<u64> {
        let mut commits = self.commits.lock();
        let current = self.current();
        let is_unread = |retired: &&Retired| Arc::strong_count(&retired.version) == 1;
        let unread = commits.retired.iter().take_while(is_unread).count();
        // Dropped after fjall's lock is released, since that deletes the tables.
        let unread: Vec<_> = commits.retired.drain(..unread).collect();
        if !unread.is_empty() {
            let oldest = commits.retired.front().map_or(current.seqno, |it| it.version.seqno);
            let Version { keyspace, .. } = &*current;
            keyspace.tree.get_version_history_lock().maintenance(keyspace.path(), oldest)?;
            for file in unread.iter().flat_map(|retired| &retired.blob_files) {
                blobs::remove(&keyspace.tree, file)?;
            }
        }
        Ok(commits.retired.iter().map(|it| it.bytes + it.blob_files.len() as u64).sum())
    }
}

impl Commits {
    fn check(&self) -> Result<()> {
        let Some(why) = &self.failure else { return Ok(()) };
        Err(std::io::Error::other(format!("cannot write the manifest: {why}")).into())
    }
}

fn without(tables: &[Table], others: &[Table]) -> Vec<Table> {
    let others: std::collections::HashSet<_> = others.iter().map(Table::id).collect();
    tables.iter().filter(|table| !others.contains(&table.id())).cloned().collect()
}
