//! Upload attempts. Each request that writes to an upload is a numbered attempt, which acts as a fencing token.
//!
//! The replicated state admits an attempt before it writes a part (a chunk of the file), and each part carries the
//! attempt's number. Nodes can therefore tell which uncommitted parts are garbage, and a failed request does not affect
//! its retry.

use compact_str::CompactString;

use super::holders;
use super::limits::{MAX_UPLOAD_ATTEMPTS, MAX_UPLOAD_METADATA_BYTES};
use super::model::{FileDetails, FileId, FileRecord, Keeping, Upload};
use super::query::FileLookup as _;
use super::uploads::{self, no_file, progress, put_details, put_record};
use crate::command::{Effect, Rejection, Reply};
use crate::model::UserId;
use crate::planted::{self, Bug};
use crate::store::apply::check_size;
use crate::store::tx::{Refusal, Tx};

pub(super) fn begin(
    tx: &mut Tx<'_>,
    owner: &UserId,
    upload: Upload,
    quota: u64,
    attempt: Option<u64>,
    metadata: CompactString,
) -> Result<Reply, Refusal> {
    check_size("bytes of the metadata", metadata.len(), MAX_UPLOAD_METADATA_BYTES)?;
    let is_resumable = upload.is_resumable;
    let reply = uploads::begin(tx, owner, upload, quota)?;
    let Reply::File { id, .. } = reply else { return Ok(reply) };
    let (mut record, details) = (holders::require_record(tx, id)?, tx.details(id)?);
    if details.metadata.is_empty() {
        put_details(tx, id, &FileDetails { metadata, ..details })?;
    }
    // A client that falls back to resuming must not lose the upload with its earlier request.
    if is_resumable && !record.upload.is_resumable && !record.is_complete() {
        record.upload.is_resumable = true;
        progress(tx, record)?;
    }
    attempt.map_or(Ok(reply), |attempt| admit(tx, id, attempt))
}

pub(super) fn admit(tx: &mut Tx<'_>, id: FileId, attempt: u64) -> Result<Reply, Refusal> {
    if !tx.live_file(id)?.ok_or_else(no_file)?.is_complete() {
        let mut details = tx.details(id)?;
        let attempts = details.attempts.get_or_insert_default();
        attempts.push(attempt);
        if attempts.len() > MAX_UPLOAD_ATTEMPTS {
            attempts.remove(0);
        }
        put_details(tx, id, &details)?;
        tx.write(|to| to.emit(Effect::FileChanged { id }));
    }
    renew(tx, id, attempt)
}

pub(super) fn renew(tx: &mut Tx<'_>, id: FileId, attempt: u64) -> Result<Reply, Refusal> {
    let record = tx.live_file(id)?.ok_or_else(no_file)?;
    if record.is_complete() {
        return Ok(uploads::reply(&record));
    }
    if !tx.details(id)?.admits(attempt) {
        return Err(Rejection::Changed.into());
    }
    Ok(progress(tx, record)?)
}

pub(super) fn abandon(tx: &mut Tx<'_>, id: FileId, attempt: u64) -> Result<Reply, Refusal> {
    let Some(record) = tx.live_file(id)? else { return Ok(Reply::Done) };
    let mut details = tx.details(id)?;
    let mut ends_file =
        planted::is(Bug::FailedAttemptEndsFile) && matches!(record.keeping, Keeping::Unsent(_));
    // A complete file has no attempts.
    if let Some(attempts) = details.attempts.as_mut().filter(|all| all.contains(&attempt)) {
        attempts.retain(|other| *other != attempt);
        ends_file = attempts.is_empty() && !record.upload.is_resumable;
        put_details(tx, id, &details)?;
        tx.write(|to| to.emit(Effect::FileChanged { id }));
    }
    if ends_file {
        put_record(tx, &FileRecord { keeping: Keeping::Over, ..record })?;
    }
    Ok(Reply::Done)
}
