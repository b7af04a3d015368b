//! Replays backed-up log entries onto a restored state.

use std::io::Read;

use openraft::EntryPayload;
use roost_storage::log::{LogEntry, read_part};
use roost_storage::store::Store;
use roost_storage::{Fault, codec};

use crate::log_store::decode_entry;
use crate::state_machine::apply;
use crate::types::{Entry, Proposal};

/// Applies a part of the log to an otherwise unused store, up to `until_ms` since the Unix epoch. Skips entries that are
/// already applied. Returns whether the part ends before that time.
///
/// # Errors
/// The part is invalid, entries before it are missing, or [`Store::apply`] failed.
pub fn replay(store: &Store, part: impl Read, until_ms: u64) -> Result<bool, Fault> {
    replay_up_to(store, part, until_ms, u64::MAX)
}

/// Like [`replay`], but also ends after the entry `last_index`.
///
/// # Errors
/// Those of [`replay`].
pub fn replay_up_to(
    store: &Store,
    part: impl Read,
    until_ms: u64,
    last_index: u64,
) -> Result<bool, Fault> {
    let mut is_complete = true;
    let read = read_part(part, |stored| {
        let applied = store.applied_state().applied;
        if applied.is_some_and(|applied| stored.position.index <= applied.index) {
            return Ok(true);
        }
        let entry = decoded(&stored)?;
        let is_late = until_ms < u64::MAX && stamp_of(&entry)?.is_some_and(|ms| ms > until_ms);
        if is_late || stored.position.index > last_index {
            is_complete = false;
            return Ok(false);
        }
        apply(store, &entry)?;
        // No background job checkpoints this store.
        if store.is_checkpoint_due() {
            store.checkpoint()?;
        }
        Ok(true)
    });
    read.map(|_| is_complete)
}

/// The leader's clock when it proposed an entry; `None` for Raft's own entries.
///
/// # Errors
/// The entry is invalid.
pub fn entry_time_ms(stored: &LogEntry) -> Result<Option<u64>, Fault> {
    stamp_of(&decoded(stored)?)
}

fn decoded(stored: &LogEntry) -> Result<Entry, Fault> {
    decode_entry(stored).map_err(|error| Fault::corrupt(error.to_string()))
}

fn stamp_of(entry: &Entry) -> Result<Option<u64>, Fault> {
    let EntryPayload::Normal(Proposal(batch)) = &entry.payload else { return Ok(None) };
    Ok(Some(codec::decode_batch(batch)?.at_ms))
}
