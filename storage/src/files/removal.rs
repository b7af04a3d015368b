//! Early file removal, on request or for lack of disk space.
//!
//! Messages that refer to a removed file are not rewritten. Only their count is kept, until the last is gone.

use super::limits::{FILES_PER_STEP, UNSENT_FILE_MS, UNSENT_GRACE_MS};
use super::model::{Attachment, FileId, FileRecord, Keeping};
use super::query::FileLookup as _;
use super::uploads::{self, no_file, put_record};
use super::{keys, protection};
use crate::catalogue::Kind;
use crate::command::{Actor, Rejection, Reply};
use crate::model::UserId;
use crate::retention::eviction_plan::Evictions as _;
use crate::sites::{self, Erasure};
use crate::store::apply::check_size;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::put_value;
use crate::store::tx::{Refusal, Tx};
use crate::{Fault, version};

pub(crate) fn remove(tx: &mut Tx<'_>, actor: &Actor, id: FileId) -> Result<Reply, Refusal> {
    let is_allowed =
        |record: &FileRecord| actor.user().is_none_or(|user| record.owner.as_ref() == Some(user));
    let record = tx.live_file(id)?.filter(is_allowed).ok_or_else(no_file)?;
    if let Some(user) = actor.user() {
        if !tx.before(version::SAFE_DEFAULTS) {
            protection::check_removal(tx, user, &record)?;
        } else if is_protected(tx, id)? {
            let reason = "this file was sent where its sender cannot recall it";
            return Err(Rejection::Forbidden(reason.to_owned()).into());
        }
    }
    super::preserved::check_removal(tx, &record)?;
    if let Keeping::Held(holders) = record.keeping {
        put_value(tx, keys::of_file(Kind::RemovedFile, id), Some(&holders))?;
        sites::registry::record_erasure(tx, &Erasure::File(id))?;
    }
    uploads::remove(tx, &record)?;
    uploads::drop_files(tx, record.upload.file.thumbnail.as_slice())
}

/// Under version 21, leaves the removal of a sender's own files to backends.
pub(crate) fn protect(tx: &mut Tx<'_>, sender: &UserId, files: &[Attachment]) -> Result<(), Fault> {
    for file in files {
        if tx.any_file(file.id)?.is_some_and(|record| record.owner.as_ref() == Some(sender)) {
            put_value(tx, keys::of_file(Kind::ProtectedFile, file.id), Some(&()))?;
        }
    }
    Ok(())
}

pub(super) fn is_protected(tx: &Tx<'_>, id: FileId) -> Result<bool, Fault> {
    Ok(tx.metadata_at(&keys::of_file(Kind::ProtectedFile, id))?.is_some())
}

/// Whether a file is unsent, and its uploader has had the time to send or continue it.
pub(super) fn is_idle(record: &FileRecord, now_ms: u64) -> bool {
    let Keeping::Unsent(until_ms) = record.keeping else { return false };
    (record.upload.is_resumable || record.is_complete())
        && until_ms <= now_ms.saturating_add(UNSENT_FILE_MS - UNSENT_GRACE_MS)
}

pub(super) fn evict_unsent(tx: &mut Tx<'_>, files: &[FileId]) -> Result<Reply, Refusal> {
    check_size("files in one command", files.len(), FILES_PER_STEP)?;
    if tx.oldest()?.is_enabled {
        for &id in files {
            if let Some(record) = tx.any_file(id)?.filter(|it| is_idle(it, tx.now_ms())) {
                put_record(tx, &FileRecord { keeping: Keeping::Over, ..record })?;
            }
        }
    }
    Ok(Reply::Done)
}
