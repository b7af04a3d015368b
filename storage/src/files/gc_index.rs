//! Indexes that let file garbage collection find its work without a full scan.
//!
//! Unreferenced files are indexed by log index. Unsent files and [`Delivered`] records (the attachments of messages that
//! were deleted after delivery) are indexed by expiry time.

use super::limits::FILES_PER_STEP;
use super::model::{Delivered, FileId, Keeping};
use super::query::{FileLookup as _, decode};
use super::{holders, keys};
use crate::catalogue::Kind;
use crate::command::Reply;
use crate::model::ConversationId;
use crate::retention::EXPIRED_KEPT_MS;
use crate::store::keys::last_number;
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, put_value};
use crate::store::tx::{Refusal, Tx};
use crate::{Fault, version};

/// The index of the entry that is being applied.
pub(super) fn entry_index(tx: &Tx<'_>) -> u64 {
    tx.ledger.state.applied.map_or(0, |last| last.index + 1)
}

/// Moves a file to the index for its retention state. `None` removes it from the indexes.
pub(super) fn index_file(
    tx: &mut Tx<'_>,
    id: FileId,
    keeping: Option<Keeping>,
) -> Result<(), Fault> {
    let is_indexed = !tx.before(version::FILE_LIFECYCLE);
    let new = match keeping {
        Some(Keeping::Unsent(until_ms)) => Some((Kind::UnsentByTime, until_ms)),
        Some(Keeping::Over) => {
            Some((Kind::EndedFile, if is_indexed { entry_index(tx) } else { 0 }))
        }
        Some(Keeping::Held(_)) | None => None,
    };
    if is_indexed {
        if let Some(old) = tx.file_metadata(&keys::unheld(id))? {
            metadata::put(tx, keys::index_entry(Kind::UnsentByTime, old, &id.0), None)?;
            metadata::put(tx, keys::index_entry(Kind::EndedFile, old, &id.0), None)?;
        }
        if let Some((kind, at)) = new {
            put_value(tx, keys::index_entry(kind, at, &id.0), Some(&()))?;
        }
    }
    put_value(tx, keys::unheld(id), new.map(|(_, at)| at).as_ref())
}

/// The expiry index key for the [`Delivered`] record under `key`.
pub(super) fn delivered_key(key: &[u8], delivered: &Delivered) -> Vec<u8> {
    keys::index_entry(
        Kind::DeliveredByTime,
        delivered.until_ms.saturating_add(EXPIRED_KEPT_MS),
        key,
    )
}

/// Adds an index entry, if the active version has these indexes.
pub(super) fn list(tx: &mut Tx<'_>, key: Vec<u8>) -> Result<(), Fault> {
    let is_indexed = !tx.before(version::FILE_LIFECYCLE);
    if is_indexed { put_value(tx, key, Some(&())) } else { Ok(()) }
}

/// Keeps a deleted conversation indexed while it has [`Delivered`] records up to `deleted_to`.
pub(crate) fn index_deleted(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    deleted_to: u64,
) -> Result<(), Fault> {
    if deleted_to == 0 || tx.before(version::FILE_LIFECYCLE) {
        return Ok(());
    }
    let first = tx.metadata_after(keys::delivered_in(id), &[], 1)?.pop();
    let first = first.map(|(key, _)| last_number(&key)).transpose()?;
    put_value(
        tx,
        keys::delivered_in_deleted(id),
        first.filter(|seq| *seq <= deleted_to).map(|_| &()),
    )
}

/// Updates the conversation's listing after the delivered message under `key` was indexed or removed.
pub(super) fn reindex_deleted(tx: &mut Tx<'_>, key: &[u8]) -> Result<(), Fault> {
    let (id, _) = keys::delivered_message(key)?;
    let deleted_to = tx.conversation(&id)?.map_or(0, |record| record.deleted_to());
    index_deleted(tx, &id, deleted_to)
}

/// The backfill's progress: `None` if none was needed, and otherwise the last indexed key until it finishes.
pub(super) fn migration(store: &impl Lookup) -> Result<Option<Option<Vec<u8>>>, Fault> {
    store.file_metadata(&keys::root(Kind::FileMigration))
}

/// Schedules the backfill for existing files, when the version that introduced the indexes is activated.
pub(crate) fn begin_migration(tx: &mut Tx<'_>, version: u32) -> Result<(), Fault> {
    let state = &tx.ledger.state;
    if version < version::FILE_LIFECYCLE
        || state.since(version::FILE_LIFECYCLE)
        || !state.since(version::FILES)
    {
        return Ok(());
    }
    put_value(tx, keys::root(Kind::ErasedFiles), Some(&entry_index(tx)))?;
    let start = (tx.usage(None)?.files > 0).then(|| Some(Vec::<u8>::new()));
    put_value(tx, keys::root(Kind::FileMigration), start.as_ref())
}

pub(super) fn backfill_index(tx: &mut Tx<'_>) -> Result<Reply, Refusal> {
    let Some(after) = migration(tx)?.flatten() else { return Ok(Reply::Done) };
    let mut last = None;
    for (key, _) in tx.metadata_after(keys::all_unheld(), &after, FILES_PER_STEP)? {
        let id = keys::last_file(&key)?;
        index_file(tx, id, Some(holders::require_record(tx, id)?.keeping))?;
        last = Some(key);
    }
    if last.is_none() {
        for (key, value) in tx.metadata_after(keys::all_delivered(), &after, FILES_PER_STEP)? {
            list(tx, delivered_key(&key, &decode(&value)?))?;
            reindex_deleted(tx, &key)?;
            last = Some(key);
        }
    }
    put_value(tx, keys::root(Kind::FileMigration), Some(&last))?;
    Ok(Reply::Done)
}
