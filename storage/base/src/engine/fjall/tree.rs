//! Atomic changes to a keyspace's list of tables, and the removal of files that no reader needs.
//!
//! fjall can add tables, but has no call that replaces chosen ones, and its trait for compaction strategies cannot be
//! implemented outside it. So the next manifest is assembled in a second, throwaway tree, and then committed in the
//! keyspace with one of fjall's ordinary atomic updates. A crash leaves the old list or the new one, and fjall removes
//! unlisted files when it opens.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use parking_lot::{Mutex, RwLock};

use super::blobs;
use super::layout::{self, split_bases};
use super::lsm::{BlobFile, Error, Lsm, Manifest, Result, SeqNo, Staging, Table};
use super::tables::Output;

/// The throwaway tree's directory, in the database's.
pub(super) const STAGING: &str = "staging";

/// One version of the keyspace. Its files are kept while it is referenced.
pub(super) struct Version {
    pub(super) lsm: Lsm,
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
    fn newest(lsm: &Lsm) -> Arc<Self> {
        Arc::new(Self {
            lsm: lsm.clone(),
            seqno: lsm.next_seqno() + 1,
            tables: lsm.tables(),
            bytes: lsm.bytes(),
            depth: lsm.depth(),
            blob_files: lsm.blob_files().len(),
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
    staging_path: PathBuf,
    commits: Mutex<Commits>,
    /// A failed manifest write, after which the version on disk is unknown.
    failure: OnceLock<(ErrorKind, String)>,
}

#[derive(Default)]
struct Commits {
    /// Created on first use, so that a store opens on a full disk.
    staging: Option<Staging>,
    /// Oldest first.
    retired: VecDeque<Retired>,
}

impl Tree {
    pub(super) fn new(lsm: &Lsm, database: &Path) -> Self {
        let (commits, failure) = Default::default();
        let current = RwLock::new(Version::newest(lsm));
        Self { current, staging_path: database.join(STAGING), commits, failure }
    }

    pub(super) fn current(&self) -> Arc<Version> {
        self.current.read().clone()
    }

    /// Fails once a manifest could not be written.
    pub(super) fn check(&self) -> Result<()> {
        let Some((kind, why)) = self.failure.get() else { return Ok(()) };
        Err(io::Error::new(*kind, format!("cannot write the manifest: {why}")).into())
    }

    /// Adds tables that are newer than all others. Durable on return.
    pub(super) fn add(&self, mut output: Output) -> Result<()> {
        let mut commits = self.commits.lock();
        self.check()?;
        let current = self.current();
        let seqno = current.lsm.next_seqno();
        if current.tables.iter().any(|table| table.highest_seqno() >= seqno) {
            return Err(io::Error::other("older data would hide a write").into());
        }
        let tables = output.open(seqno)?;
        output.keep();
        self.commit(&mut commits, &tables, 0, Vec::new())
    }

    /// Replaces the tables of `old` by `tables`, which include those of `output`. Tables that were added since stay on
    /// top. Durable on return.
    pub(super) fn replace(&self, old: &[Table], tables: Vec<Table>, output: Output) -> Result<()> {
        let mut commits = self.commits.lock();
        self.check()?;
        let current = self.current();
        let mut all = without(&current.tables, old);
        all.extend(tables);
        let removed = without(old, &all);
        let blobs = blobs::Remaining::after(&current.lsm, &current.tables, &all)?;
        let (bases, others) = split_bases(all);
        let staging = match &mut commits.staging {
            Some(staging) => staging,
            none => none.insert(current.lsm.open_staging(&self.staging_path)?),
        };
        let next = Manifest { bases: &bases, others: &others, blob_files: blobs.kept };
        // No reader sees this incomplete version: each reads at the sequence number of a committed one.
        let newest = current.lsm.stage(staging, &next)?;
        output.keep();
        self.commit(&mut commits, newest, layout::bytes(&removed), blobs.unused)?;
        removed.iter().for_each(Table::delete_when_unused);
        Ok(())
    }

    fn commit(
        &self,
        commits: &mut Commits,
        added: &[Table],
        bytes: u64,
        blob_files: Vec<BlobFile>,
    ) -> Result<()> {
        let version = self.current();
        if let Err(error) = version.lsm.register(added) {
            // Only a full disk keeps its kind: the failure of a write is no sign of corruption.
            let kind = match &error {
                Error::Io(error) if crate::fs::is_out_of_space(error) => error.kind(),
                _ => ErrorKind::Other,
            };
            self.failure.get_or_init(|| (kind, error.to_string()));
            return self.check();
        }
        let newest = Version::newest(&version.lsm);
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
            current.lsm.forget_manifests(oldest)?;
            for file in unread.iter().flat_map(|retired| &retired.blob_files) {
                blobs::remove(&current.lsm, file)?;
            }
        }
        Ok(commits.retired.iter().map(|it| it.bytes + it.blob_files.len() as u64).sum())
    }
}

fn without(tables: &[Table], others: &[Table]) -> Vec<Table> {
    let others: std::collections::HashSet<_> = others.iter().map(Table::id).collect();
    tables.iter().filter(|table| !others.contains(&table.id())).cloned().collect()
}
