//! Upload commands: beginning a file, adding its parts, and deleting it once it is unreferenced.

use super::awaited;
use super::limits::{
    DROPPED_PARTS, FILE_OVERHEAD_BYTES, FILES_PER_STEP, MAX_FILE_NAME_BYTES, MAX_PART_BYTES,
    MAX_PARTS, MAX_PARTS_PER_COMMAND, STALLED_UPLOAD_MS, UNSENT_FILE_MS, UPLOAD_LEASE_MS,
};
use super::model::{Attachment, FileDetails, FileId, FileRecord, FileRef, Keeping, Part, Upload};
use super::query::FileLookup as _;
use super::{backups, gc_index, holders, keys};
use crate::catalogue::Kind;
use crate::command::{Effect, Rejection, Reply};
use crate::messages::MAX_CONTENT_TYPE_BYTES;
use crate::model::UserId;
use crate::planted::Bug;
use crate::store::apply::check_size;
use crate::store::lookup::Lookup as _;
use crate::store::metadata;
use crate::store::metadata::put_value;
use crate::store::tx::{Refusal, Tx};
use crate::users::delete::check_not_deleted;
use crate::{Fault, planted, version};

pub(super) fn no_file() -> Rejection {
    Rejection::NotFound("file".to_owned())
}

fn bad_request(why: &str) -> Refusal {
    Rejection::BadRequest(why.to_owned()).into()
}

/// Stores a file's record, and indexes the file for garbage collection if it is unreferenced.
pub(super) fn put_record(tx: &mut Tx<'_>, record: &FileRecord) -> Result<(), Fault> {
    gc_index::index_file(tx, record.upload.file.id, Some(record.keeping))?;
    put_value(tx, keys::file(record.upload.file.id), Some(record))
}

pub(super) fn put_details(tx: &mut Tx<'_>, id: FileId, details: &FileDetails) -> Result<(), Fault> {
    let details = Some(details).filter(|details| **details != FileDetails::default());
    put_value(tx, keys::of_file(Kind::FileDetails, id), details)
}

/// Stores the record of an upload that has made progress.
pub(super) fn progress(tx: &mut Tx<'_>, mut record: FileRecord) -> Result<Reply, Fault> {
    let may_wait = record.upload.is_resumable || record.is_complete();
    let ttl_ms = if may_wait {
        UNSENT_FILE_MS
    } else if tx.details(record.upload.file.id)?.attempts.is_some() {
        UPLOAD_LEASE_MS
    } else {
        STALLED_UPLOAD_MS
    };
    // Only an awaited file is held before it is complete.
    if !matches!(record.keeping, Keeping::Held(_)) {
        record.keeping = Keeping::Unsent(tx.now_ms().saturating_add(ttl_ms));
    }
    put_record(tx, &record)?;
    Ok(reply(&record))
}

pub(super) fn reply(record: &FileRecord) -> Reply {
    Reply::File { id: record.upload.file.id, received: record.received }
}

/// Adds or subtracts a file in the usage of a user, or of all users.
fn update_usage(
    tx: &mut Tx<'_>,
    owner: Option<&UserId>,
    size: u64,
    adds: bool,
) -> Result<(), Fault> {
    let mut usage = tx.usage(owner)?;
    (usage.files, usage.bytes) = match adds {
        true => (usage.files + 1, usage.bytes + size),
        false => (usage.files - 1, usage.bytes - size),
    };
    put_value(tx, keys::file_usage(owner), Some(&usage).filter(|usage| usage.files > 0))
}

pub(crate) fn begin(
    tx: &mut Tx<'_>,
    owner: &UserId,
    upload: Upload,
    quota: u64,
) -> Result<Reply, Refusal> {
    let file = &upload.file;
    check(file, upload.part_bytes)?;
    check_not_deleted(tx, [owner])?;
    if let Some(existing) = existing_upload(tx, owner, &upload)? {
        let existing_file = Attachment { id: file.id, ..existing.upload.file.clone() };
        return match existing_file == *file && existing.owner.as_ref() == Some(owner) {
            true => Ok(reply(&existing)),
            false => Err(Rejection::ClientIdReused.into()),
        };
    }
    let quota = tx.file_metadata(&keys::quota(owner))?.unwrap_or(quota);
    let used_bytes = tx.usage(Some(owner))?.charged();
    if used_bytes + file.size + FILE_OVERHEAD_BYTES > quota {
        return Err(Rejection::over_quota(used_bytes, quota).into());
    }
    if let Some(id) = file.thumbnail {
        let thumbnail = holders::require_attachable(tx, Some(owner), &FileRef { id, from: None })?;
        if thumbnail.thumbnail.is_some() {
            return Err(bad_request("a thumbnail has no thumbnail of its own"));
        }
        holders::hold(tx, id)?;
    }
    Ok(create(tx, Some(owner), upload)?)
}

/// Refuses an upload beyond the limits of the format.
pub(super) fn check(file: &Attachment, part_bytes: u32) -> Result<(), Rejection> {
    check_size("bytes of `name`", file.name.len(), MAX_FILE_NAME_BYTES)?;
    check_size("bytes of `content_type`", file.content_type.len(), MAX_CONTENT_TYPE_BYTES)?;
    if !(1..=MAX_PART_BYTES).contains(&part_bytes) {
        return Err(Rejection::BadRequest("no such length of a part".to_owned()));
    }
    let max = u64::from(part_bytes) * u64::from(MAX_PARTS);
    if file.size > max {
        return Err(Rejection::TooLarge(format!("`size`: {}, at most {max}", file.size)));
    }
    Ok(())
}

/// Stores the record of a new upload.
pub(super) fn create(
    tx: &mut Tx<'_>,
    owner: Option<&UserId>,
    upload: Upload,
) -> Result<Reply, Fault> {
    let Attachment { id, size, .. } = upload.file;
    if let Some(owner) = owner {
        // Create the user, so that it can be deleted later.
        let _slot = tx.user_slot(owner)?;
        if let Some(client_id) = &upload.client_id {
            put_value(tx, keys::named_upload(owner, client_id), Some(&id))?;
        }
        put_value(tx, keys::owned(owner, id), Some(&()))?;
        update_usage(tx, Some(owner), size, true)?;
    }
    update_usage(tx, None, size, true)?;
    progress(tx, FileRecord { upload, owner: owner.cloned(), received: 0, keeping: Keeping::Over })
}

/// Whether the ID is that of a removed file which a message or a backup still has.
pub(super) fn is_retired(tx: &Tx<'_>, id: FileId) -> Result<bool, Fault> {
    let has = |kind| Ok::<_, Fault>(tx.metadata_at(&keys::of_file(kind, id))?.is_some());
    Ok(has(Kind::RemovedFile)? || has(Kind::KeptFile)?)
}

pub(super) fn set_quota(
    tx: &mut Tx<'_>,
    user: &UserId,
    quota: Option<u64>,
) -> Result<Reply, Refusal> {
    check_not_deleted(tx, [user])?;
    let _slot = tx.user_slot(user)?;
    put_value(tx, keys::quota(user), quota.as_ref())?;
    Ok(Reply::Done)
}

/// The upload that an earlier attempt began.
fn existing_upload(
    tx: &Tx<'_>,
    owner: &UserId,
    upload: &Upload,
) -> Result<Option<FileRecord>, Refusal> {
    if let Some(existing) = tx.any_file(upload.file.id)? {
        return if existing.keeping == Keeping::Over {
            Err(no_file().into())
        } else {
            Ok(Some(existing))
        };
    }
    if is_retired(tx, upload.file.id)? {
        return Err(no_file().into());
    }
    Ok(tx.named_upload(owner, upload)?)
}

/// Commits parts. The first one replaces the file's last part if that is short.
pub(crate) fn add_parts(
    tx: &mut Tx<'_>,
    id: FileId,
    (offset, first): (u64, u32),
    parts: &[Part],
) -> Result<Reply, Refusal> {
    check_size("parts in one command", parts.len(), MAX_PARTS_PER_COMMAND)?;
    let mut record = tx.live_file(id)?.ok_or_else(no_file)?;
    let (part_bytes, size) = (record.upload.part_bytes, record.upload.file.size);
    let Some((last, others)) = parts.split_last() else { return Err(bad_request("no parts")) };
    let end =
        (u64::from(first) + others.len() as u64) * u64::from(part_bytes) + u64::from(last.len);
    let has_valid_lengths =
        others.iter().all(|part| part.len == part_bytes) && (1..=part_bytes).contains(&last.len);
    if !has_valid_lengths
        || offset / u64::from(part_bytes) != u64::from(first)
        || end <= offset
        || end > size
    {
        return Err(bad_request("these parts do not fit the file"));
    }
    let numbered = || (first..).zip(parts);
    if offset != record.received {
        // A retry after a lost reply finds the parts already committed.
        for (number, part) in numbered() {
            if tx.file_metadata(&keys::part(id, number))? != Some(*part) {
                return Err(Rejection::Changed.into());
            }
        }
        return Ok(reply(&record));
    }
    let details = tx.details(id)?;
    if !parts.iter().all(|part| details.admits(part.attempt)) {
        return Err(Rejection::Changed.into());
    }
    for (number, part) in numbered() {
        put_value(tx, keys::part(id, number), Some(part))?;
    }
    let before = record.clone();
    record.received = end;
    if record.is_complete() && !tx.before(version::FILE_LIFECYCLE) {
        put_details(
            tx,
            id,
            &FileDetails { attempts: None, completed: gc_index::entry_index(tx), ..details },
        )?;
    }
    tx.write(|to| to.emit(Effect::FileChanged { id }));
    let reply = progress(tx, record)?;
    if end == size {
        awaited::end(tx, &before)?;
    }
    Ok(reply)
}

/// Ends an upload, or a file that was never sent. The transfer of an awaited file begins again.
pub(crate) fn cancel(tx: &mut Tx<'_>, owner: &UserId, id: FileId) -> Result<Reply, Refusal> {
    let record = tx.any_file(id)?;
    if let Some(record) = record.clone()
        && awaited::is_awaited(tx, &record)?
    {
        awaited::restart(tx, record)?;
        return Ok(Reply::Done);
    }
    let record = record.filter(|record| record.owner.as_ref() == Some(owner));
    let record = record.ok_or_else(no_file)?;
    if let Keeping::Held(_) = record.keeping {
        let why = "this file is in use; it is deleted with the last message or picture that has it";
        return Err(Rejection::Forbidden(why.to_owned()).into());
    }
    put_record(tx, &FileRecord { keeping: Keeping::Over, ..record })?;
    Ok(Reply::Deleted)
}

/// Deletes those of these files that are unreferenced and due, within one command's work limit.
pub(crate) fn drop_files(tx: &mut Tx<'_>, files: &[FileId]) -> Result<Reply, Refusal> {
    check_size("files in one command", files.len(), FILES_PER_STEP)?;
    let (now_ms, mut parts) = (tx.ledger.state.settled_ms(), 0);
    for &id in files {
        let Some(record) = tx.any_file(id)? else { continue };
        let is_due = match record.keeping {
            Keeping::Unsent(until_ms) => until_ms <= now_ms,
            Keeping::Held(_) => planted::is(Bug::HeldFileDropped),
            Keeping::Over => true,
        };
        if is_due && parts < DROPPED_PARTS {
            parts += record.parts();
            remove(tx, &record)?;
        }
    }
    Ok(Reply::Deleted)
}

/// Deletes a file.
pub(super) fn remove(tx: &mut Tx<'_>, record: &FileRecord) -> Result<(), Fault> {
    let Attachment { id, size, thumbnail, .. } = record.upload.file;
    backups::dispose(tx, record)?;
    disown(tx, record)?;
    update_usage(tx, None, size, false)?;
    gc_index::index_file(tx, id, None)?;
    metadata::put(tx, keys::file(id), None)?;
    awaited::end(tx, record)?;
    put_details(tx, id, &FileDetails::default())?;
    metadata::put(tx, keys::of_file(Kind::ProtectedFile, id), None)?;
    let Some(thumbnail) = thumbnail else { return Ok(()) };
    let has_failed =
        !record.upload.is_resumable && !record.is_complete() && !tx.before(version::FILE_LIFECYCLE);
    match tx.any_file(thumbnail)? {
        // The retry will name it again.
        Some(thumbnail_record @ FileRecord { keeping: Keeping::Held(1), owner: Some(_), .. })
            if has_failed =>
        {
            let keeping = Keeping::Unsent(tx.now_ms().saturating_add(UNSENT_FILE_MS));
            put_record(tx, &FileRecord { keeping, ..thumbnail_record })
        }
        _ => holders::release(tx, thumbnail),
    }
}

/// Removes a file from its owner's indexes and quota.
fn disown(tx: &mut Tx<'_>, record: &FileRecord) -> Result<(), Fault> {
    let Some(owner) = &record.owner else { return Ok(()) };
    let Attachment { id, size, .. } = record.upload.file;
    if let Some(client_id) = &record.upload.client_id {
        let key = keys::named_upload(owner, client_id);
        // The client ID may have been reused since this file ended.
        if tx.file_metadata(&key)? == Some(id) {
            metadata::put(tx, key, None)?;
        }
    }
    metadata::put(tx, keys::owned(owner, id), None)?;
    update_usage(tx, Some(owner), size, false)
}

/// Takes a file from its owner, with all that the owner has said about its upload. The caller stores the record.
pub(super) fn anonymize(tx: &mut Tx<'_>, record: &mut FileRecord) -> Result<(), Fault> {
    disown(tx, record)?;
    (record.owner, record.upload.client_id) = (None, None);
    let id = record.upload.file.id;
    put_details(tx, id, &FileDetails { metadata: "".into(), ..tx.details(id)? })
}

/// Anonymizes up to `max` of a deleted user's files, and deletes the unsent ones. Returns the count.
pub(super) fn disown_some(tx: &mut Tx<'_>, user: &UserId, max: usize) -> Result<usize, Fault> {
    let owned = tx.metadata_after(keys::owned_by(user), &[], max)?;
    for (key, _) in &owned {
        let mut record = holders::require_record(tx, keys::last_file(key)?)?;
        anonymize(tx, &mut record)?;
        if let Keeping::Unsent(_) = record.keeping {
            record.keeping = Keeping::Over;
        }
        put_record(tx, &record)?;
    }
    Ok(owned.len())
}
