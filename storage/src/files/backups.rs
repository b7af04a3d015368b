//! Retention of deleted files for backups.
//!
//! A backup takes a *hold*: a lease on the files whose uploads completed in a range of log entries. Deleting such a file
//! removes its record and owner, but the file is *kept*: its parts (chunks) stay on every node. Once no hold needs it,
//! it is *erased*.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::gc_index::entry_index;
use super::limits::{DROPPED_PARTS, FILES_PER_STEP, MAX_BACKUP_HOLDS};
use super::model::{FileId, FileRecord, Keeping, Part};
use super::query::{FileLookup as _, decode};
use super::{bucket, keys};
use crate::catalogue::Kind;
use crate::command::{Effect, Reply};
use crate::parts::PartName;
use crate::store::View;
use crate::store::apply::check_size;
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _, put_value};
use crate::store::tx::{Refusal, Tx};
use crate::{Fault, version};

/// The ID of the hold that covers the entries which scheduled log backups have not saved yet.
pub const LOG_HOLD: u64 = 0;

/// The files that one backup protects from deletion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHold {
    /// The log entries that completed its files.
    pub entries: RangeInclusive<u64>,
    /// When it ends unless it is renewed, in milliseconds since the Unix epoch.
    pub until_ms: u64,
    /// The log index at which the hold was taken. Files deleted earlier are not covered.
    begun: u64,
}

pub(super) type Holds = BTreeMap<u64, BackupHold>;

/// A deleted file whose parts are retained for a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RetainedFile {
    pub(super) hold: u64,
    /// The entries that completed and deleted it.
    pub(super) completed: u64,
    deleted: u64,
    parts: u32,
    pub(super) size: u64,
}

impl RetainedFile {
    /// The hold that still needs this file, if any.
    fn active_hold<'a>(&self, holds: &'a Holds) -> Option<&'a BackupHold> {
        holds.get(&self.hold).filter(|hold| hold.entries.contains(&self.completed))
    }
}

/// The action that a backup must take for a listed part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupNeed {
    /// Save it.
    Save,
    /// Nothing: it is in no complete file, and never was.
    Skip,
    /// Fail: it may have been in a complete file, which is erased.
    Erased,
}

fn load_holds(store: &impl Lookup) -> Result<Holds, Fault> {
    store.decoded_or_default("what backups hold", &keys::root(Kind::BackupHolds))
}

pub(crate) fn put_holds(tx: &mut Tx<'_>, holds: &Holds) -> Result<(), Fault> {
    put_value(tx, keys::root(Kind::BackupHolds), Some(holds).filter(|all| !all.is_empty()))
}

/// No erased file was completed after this entry.
fn newest_erased_entry(store: &impl Lookup) -> Result<u64, Fault> {
    store.decoded_or_default("the newest erased file", &keys::root(Kind::ErasedFiles))
}

pub(super) fn hold(
    tx: &mut Tx<'_>,
    id: u64,
    entries: RangeInclusive<u64>,
    ttl_ms: u64,
) -> Result<Reply, Refusal> {
    let mut holds = load_holds(tx)?;
    let begun = holds.remove(&id).map_or(entry_index(tx), |old| old.begun);
    if ttl_ms > 0 {
        holds.insert(
            id,
            BackupHold { entries, until_ms: tx.now_ms().saturating_add(ttl_ms), begun },
        );
    }
    check_size("running backups", holds.range(LOG_HOLD + 1..).count(), MAX_BACKUP_HOLDS)?;
    put_holds(tx, &holds)?;
    Ok(Reply::Done)
}

/// Keeps or erases the parts of a file that is being deleted.
pub(super) fn dispose(tx: &mut Tx<'_>, record: &FileRecord) -> Result<(), Fault> {
    let (id, parts) = (record.upload.file.id, record.parts());
    if tx.before(version::FILE_LIFECYCLE) || !record.is_complete() || parts == 0 {
        return erase(tx, id, parts);
    }
    let (completed, deleted) = (tx.details(id)?.completed, entry_index(tx));
    keep_or_erase(
        tx,
        id,
        RetainedFile { hold: LOG_HOLD, completed, deleted, parts, size: record.received },
    )
}

fn keep_or_erase(tx: &mut Tx<'_>, id: FileId, retained: RetainedFile) -> Result<(), Fault> {
    let needs = |hold: &BackupHold| {
        hold.begun <= retained.deleted && hold.entries.contains(&retained.completed)
    };
    if let Some((hold, _)) = load_holds(tx)?.into_iter().find(|(_, hold)| needs(hold)) {
        let retained = RetainedFile { hold, ..retained };
        bucket::apply::remove(tx, id, true)?;
        put_value(tx, keys::retained_by_hold(hold, retained.completed, id), Some(&retained))?;
        return put_value(tx, keys::of_file(Kind::KeptFile, id), Some(&retained));
    }
    // In this order, a concurrent reader that misses a part also sees why.
    let newest = newest_erased_entry(tx)?.max(retained.completed);
    put_value(tx, keys::root(Kind::ErasedFiles), Some(&newest))?;
    erase(tx, id, retained.parts)?;
    metadata::put(tx, keys::of_file(Kind::KeptFile, id), None)
}

fn erase(tx: &mut Tx<'_>, id: FileId, parts: u32) -> Result<(), Fault> {
    tx.write(|to| to.emit(Effect::FileChanged { id }));
    bucket::apply::remove(tx, id, false)?;
    (0..parts).try_for_each(|number| metadata::put(tx, keys::part(id, number), None))
}

pub(super) fn release(tx: &mut Tx<'_>, files: &[FileId]) -> Result<Reply, Refusal> {
    check_size("files in one command", files.len(), FILES_PER_STEP)?;
    let (mut holds, mut parts) = (load_holds(tx)?, 0);
    holds.retain(|_, hold| tx.ledger.state.settled_ms() < hold.until_ms);
    put_holds(tx, &holds)?;
    for &id in files {
        let retained: Option<RetainedFile> =
            tx.file_metadata(&keys::of_file(Kind::KeptFile, id))?;
        if let Some(retained) =
            retained.filter(|it| parts < DROPPED_PARTS && it.active_hold(&holds).is_none())
        {
            parts += retained.parts;
            metadata::put(tx, keys::retained_by_hold(retained.hold, retained.completed, id), None)?;
            keep_or_erase(tx, id, retained)?;
        }
    }
    Ok(Reply::Done)
}

impl View<'_> {
    /// What backups hold, by the ID of each hold.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn backup_holds(&self) -> Result<BTreeMap<u64, BackupHold>, Fault> {
        load_holds(self)
    }

    /// A page of kept files above `after`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn kept_files(&self, after: Option<FileId>, limit: usize) -> Result<Vec<FileId>, Fault> {
        let after = after.map(|id| keys::of_file(Kind::KeptFile, id)).unwrap_or_default();
        let entries = self.metadata_after(keys::root(Kind::KeptFile), &after, limit)?;
        entries.iter().map(|(key, _)| keys::last_file(key)).collect()
    }

    /// The next kept files that their hold no longer needs. The others are skipped, not read.
    pub(super) fn released_files(&self, holds: &Holds) -> Result<Vec<FileId>, Fault> {
        let (mut found, mut after) = (Vec::new(), Vec::new());
        while found.len() < FILES_PER_STEP {
            let page = self.metadata_after(
                keys::root(Kind::KeptByHold),
                &after,
                FILES_PER_STEP - found.len(),
            )?;
            if page.is_empty() {
                break;
            }
            for (key, value) in page {
                let retained: RetainedFile = decode(&value)?;
                if let Some(hold) = retained.active_hold(holds) {
                    after = keys::retained_by_hold(
                        retained.hold,
                        *hold.entries.end(),
                        FileId([u8::MAX; 16]),
                    );
                    break;
                }
                found.push(keys::last_file(&key)?);
                after = key;
            }
        }
        Ok(found)
    }

    /// Whether a node that lacks a file's parts has to fetch them, for a reader or for a backup.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn needs_parts(&self, id: FileId) -> Result<bool, Fault> {
        let completed = match self.any_file(id)? {
            Some(record) if record.keeping != Keeping::Over => return Ok(true),
            Some(record) => record.is_complete().then_some(self.details(id)?.completed),
            None => self
                .file_metadata(&keys::of_file(Kind::KeptFile, id))?
                .map(|retained: RetainedFile| retained.completed),
        };
        let holds = load_holds(self)?;
        Ok(completed.is_some_and(|at| holds.values().any(|hold| hold.entries.contains(&at))))
    }

    /// Whether a backup must save a part listed by a full backup, or by the log `after` an entry. This store must be at
    /// least as new as the backup. A full backup must skip no part of a file that is complete in its snapshot.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn backup_need(
        &self,
        name: PartName,
        part: &Part,
        after: Option<u64>,
    ) -> Result<BackupNeed, Fault> {
        let record = self.any_file(name.file)?;
        let Some(committed) = self.part(name.file, name.number)? else {
            let tracks_erasures = self.state().since(version::FILE_LIFECYCLE);
            let newest_erased_entry =
                if tracks_erasures { newest_erased_entry(self)? } else { u64::MAX };
            let may_be_erased = after.is_some_and(|after| after < newest_erased_entry)
                && record.is_none_or(|it| it.is_complete());
            return Ok(if may_be_erased { BackupNeed::Erased } else { BackupNeed::Skip });
        };
        // The log that commits a longer version will save that.
        let may_grow =
            record.is_some_and(|it| !it.is_complete() && part.len < it.upload.part_bytes);
        let is_needed = committed == *part && !(may_grow && after.is_some());
        Ok(if is_needed { BackupNeed::Save } else { BackupNeed::Skip })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;

    #[test]
    fn holds_and_kept_files_keep_their_bytes() {
        let holds = Holds::from([(7, BackupHold { entries: 2..=3, until_ms: 4, begun: 5 })]);
        assert_eq!(codec::encode(&holds), [1, 1, 7, 2, 3, 4, 5]);
        let retained = RetainedFile { hold: 7, completed: 2, deleted: 6, parts: 1, size: 9 };
        assert_eq!(codec::encode(&retained), [1, 7, 2, 6, 1, 9]);
        assert_eq!(
            keys::retained_by_hold(7, 2, FileId([9; 16]))[..20],
            [13, 110, 0, 0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 2, 9]
        );
    }
}
