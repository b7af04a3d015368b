//! The files of the copies that [legal holds](crate::legal_holds) keep.
//!
//! A copy is a holder like any other, through which no user reads. A file that only copies hold no longer has an owner, so
//! that it leaves its uploader's list and quota as it would without them.

use super::model::{Attachment, FileId, FileRecord, Keeping};
use super::query::FileLookup as _;
use super::{holders, keys, protection, uploads};
use crate::catalogue::Kind;
use crate::command::Rejection;
use crate::store::metadata::put_value;
use crate::store::tx::{Refusal, Tx};
use crate::{Fault, legal_holds};

/// How many copies hold a file.
fn copies(tx: &Tx<'_>, id: FileId) -> Result<u64, Fault> {
    Ok(tx.file_metadata(&keys::of_file(Kind::PreservedFile, id))?.unwrap_or(0))
}

fn set_copies(tx: &mut Tx<'_>, id: FileId, count: u64) -> Result<(), Fault> {
    put_value(tx, keys::of_file(Kind::PreservedFile, id), (count > 0).then_some(&count))
}

/// Holds a message's files for a copy of it. Returns those that were not removed before.
pub(crate) fn hold(tx: &mut Tx<'_>, files: &[Attachment]) -> Result<Vec<FileId>, Fault> {
    let mut held = Vec::new();
    for id in protection::shown(files) {
        if tx.live_file(id)?.is_some() {
            holders::hold(tx, id)?;
            set_copies(tx, id, copies(tx, id)? + 1)?;
            held.push(id);
        }
    }
    Ok(held)
}

pub(crate) fn release(tx: &mut Tx<'_>, files: &[FileId]) -> Result<(), Fault> {
    for &id in files {
        set_copies(tx, id, copies(tx, id)? - 1)?;
        holders::release(tx, id)?;
    }
    Ok(())
}

/// Takes a file from its owner if only copies hold it, and its thumbnail with it.
pub(super) fn disown_if_only_preserved(
    tx: &mut Tx<'_>,
    record: &mut FileRecord,
) -> Result<(), Fault> {
    if let Keeping::Held(holders) = record.keeping
        && record.owner.is_some()
        && holders == copies(tx, record.upload.file.id)?
    {
        uploads::anonymize(tx, record)?;
        if let Some(id) = record.upload.file.thumbnail
            && let Some(mut small) = tx.live_file(id)?
        {
            uploads::anonymize(tx, &mut small)?;
            uploads::put_record(tx, &small)?;
        }
    }
    Ok(())
}

/// Why a file that a legal hold covers is not removed.
pub(crate) fn refusal() -> Rejection {
    Rejection::Forbidden("this file is to be kept: recall its message instead".to_owned())
}

/// Refuses to remove the bytes of a file that a copy holds, or that a covered conversation may show.
pub(super) fn check_removal(tx: &Tx<'_>, record: &FileRecord) -> Result<(), Refusal> {
    let id = record.upload.file.id;
    if copies(tx, id)? > 0 {
        return Err(refusal().into());
    }
    if !matches!(record.keeping, Keeping::Held(_)) || legal_holds::all(tx)?.is_empty() {
        return Ok(());
    }
    let may_be_covered = protection::is_shown_in(tx, id, |it| legal_holds::covers(tx, it))? != Some(false)
        // The index may lack the holders of older files.
        || protection::migration(tx)?.is_some()
        || record.upload.file.size > 0 && tx.details(id)?.completed == 0;
    if may_be_covered { Err(refusal().into()) } else { Ok(()) }
}
