//! Moves a [`Spool`] into the engine in steps, so that the disk never holds the state twice.
//!
//! ```text
//! verify ─▶ install.snap ─▶ clear ─▶ (keys ─▶ flush ─▶ install.snap advances ─▶ files removed)… ─▶ meta ─▶ install.snap removed
//!           ▲ from here on the new state counts, and recovery repeats the step that it names
//! ```
//!
//! `install.snap` is "ROOSTINS" and one record with the [`Progress`]. An earlier release expects a snapshot under that
//! name, so it treats a half-filled engine as corrupt, and repairs it.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::file::{FileKind, Reader};
use super::snapshot::INSTALL;
use super::spool::{Spool, SpoolFile, failed};
use super::{Cold, key};
use crate::engine::Change;
use crate::fs::{Disk, OpenMode};
use crate::limits::MAX_FRAME_BYTES;
use crate::model::ShardId;
use crate::store::records::State;
use crate::store::{AppliedState, Lineage};
use crate::{Fault, codec};

const MAGIC: [u8; 8] = *b"ROOSTINS";
pub(super) const DRAFT: &str = "install.tmp";

#[derive(Serialize, Deserialize)]
struct Progress {
    /// The engine has everything before this offset. At 0 it may still have the old state.
    offset: u64,
    step_bytes: u64,
    meta: Vec<u8>,
}

impl Spool {
    /// Verifies and syncs the snapshot, and returns its applied state.
    ///
    /// # Errors
    /// The snapshot is invalid, or the disk failed.
    pub fn verify(&self, shard: ShardId) -> Result<AppliedState, Fault> {
        let mut reader = self.reader(shard, 0)?;
        while reader.next(&mut |_| Ok(()))? {}
        self.sync()?;
        Ok(State::decode(&reader.head().meta)?.applied_state())
    }

    /// The lineage of a verified snapshot.
    ///
    /// # Errors
    /// A fault of the disk.
    pub fn lineage(&self, shard: ShardId) -> Result<Lineage, Fault> {
        Ok(Lineage::of(&State::decode(&self.reader(shard, 0)?.head().meta)?))
    }

    /// Makes a verified snapshot the state of the store that next opens its directory.
    ///
    /// # Errors
    /// A fault of the disk.
    pub fn commit(self, shard: ShardId) -> Result<(), Fault> {
        let meta = self.reader(shard, 0)?.head().meta.clone();
        self.record(&Progress { offset: 0, step_bytes: self.file_bytes(), meta })
    }

    /// Whether installation has passed its commit point, so that the spool files must be kept.
    pub fn is_committed(disk: &dyn Disk, dir: &Path) -> bool {
        disk.exists(&dir.join(INSTALL)).unwrap_or(true)
    }

    fn reader(&self, shard: ShardId, offset: u64) -> Result<Reader<'_>, Fault> {
        Reader::new(
            self.read_from(offset)?,
            "the received snapshot".to_owned(),
            FileKind::Snapshot,
            shard,
            offset,
        )
    }

    fn record(&self, progress: &Progress) -> Result<(), Fault> {
        let write = || {
            let file = self.disk.open(&self.dir.join(DRAFT), OpenMode::Truncate)?;
            file.write_at(0, &MAGIC)?;
            SpoolFile { file: file.clone(), at: MAGIC.len() as u64 }
                .write(&codec::encode(progress))?;
            file.sync()?;
            self.disk.rename(&self.dir.join(DRAFT), &self.dir.join(INSTALL))?;
            self.disk.sync_dir(&self.dir)
        };
        write().map_err(failed)
    }
}

impl Cold {
    pub(crate) fn open_spool(&self, min_file_bytes: Option<u64>) -> Result<Spool, Fault> {
        self.check_running()?;
        let mut spool = Spool::open(self.disk.clone(), &self.dir)?;
        spool.min_file_bytes = min_file_bytes.unwrap_or(spool.min_file_bytes);
        Ok(spool)
    }

    /// The free disk space that installing a spool takes.
    pub(crate) fn space_to_install(&self, spool: &Spool) -> Result<u64, Fault> {
        let all = spool.position().map_or(0, |(_, len)| len);
        // A non-atomic engine (sled) does not compress.
        let bytes = if self.is_atomic() { all.min(2 * spool.file_bytes()) } else { all };
        Ok(bytes.saturating_sub(self.stop_on_fault(|| self.engine.disk_bytes())?))
    }

    /// Replaces the tier's contents with a verified spool.
    pub(crate) fn install_spool(&self, spool: Spool) -> Result<(), Fault> {
        let mut work = self.begin_work()?;
        self.stop_on_fault(|| {
            spool.commit(self.shard)?;
            self.drop_export(&mut work)?;
            self.replace_all(|| self.recover_install())
        })
    }

    /// Finishes the installation that `install.snap` records; `false` if that file is a whole snapshot instead.
    pub(super) fn resume_install(&self) -> Result<bool, Fault> {
        let Some(mut progress) = self.read_progress()? else { return Ok(false) };
        let mut spool = Spool::list(self.disk.clone(), &self.dir)?;
        if progress.offset == 0 {
            self.drop_copy_for_install()?;
            self.clear()?;
        }
        while let Some(offset) = self.install_step(&spool, &progress)? {
            progress.offset = offset;
            spool.record(&progress)?;
            spool.release(offset)?;
        }
        self.engine
            .write(vec![Change::Put(key::stored(self.shard, key::META), progress.meta.clone())])?;
        self.engine.flush()?;
        *self.meta.write() = Some(progress.meta);
        self.remove(&self.path(INSTALL))?;
        self.sync_dir()?;
        spool.discard().map(|()| true)
    }

    fn read_progress(&self) -> Result<Option<Progress>, Fault> {
        let file = self.disk.open(&self.path(INSTALL), OpenMode::Existing).map_err(failed)?;
        let (mut magic, at) = ([0; MAGIC.len()], MAGIC.len() as u64);
        if file.len().map_err(failed)? >= at {
            file.read_at(0, &mut magic).map_err(failed)?;
        }
        if magic != MAGIC {
            return Ok(None);
        }
        let record = SpoolFile { file, at }.next().map_err(failed)?;
        let record =
            record.ok_or_else(|| Fault::corrupt(format!("{INSTALL} has a wrong checksum")))?;
        codec::decode(INSTALL, &record, MAX_FRAME_BYTES).map(Some)
    }

    /// Returns where the next step begins, if there is one.
    fn install_step(&self, spool: &Spool, progress: &Progress) -> Result<Option<u64>, Fault> {
        let mut reader = spool.reader(self.shard, progress.offset)?;
        let (end, mut has_more, mut stored) =
            (reader.offset() + progress.step_bytes, true, Vec::new());
        self.engine.write_sorted(&mut |sink| {
            while has_more && reader.offset() < end {
                has_more = reader.next(&mut |change| {
                    key::store(&mut stored, self.shard, change.key());
                    sink(change.with_key(&stored))
                })?;
            }
            Ok(())
        })?;
        self.engine.flush()?;
        Ok(has_more.then(|| reader.offset()))
    }
}
