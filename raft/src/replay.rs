//! Replays backed-up log entries onto a restored state.

use std::io::Read;

use openraft::EntryPayload;
use roost_storage::log::read_part;
use roost_storage::store::Store;
use roost_storage::{Fault, codec};

use crate::log_store::decode_entry;
use crate::state_machine::apply;
use crate::types::Proposal;

/// Applies a part of the log to an otherwise unused store, up to `until_ms` since the Unix epoch. Skips entries that are
/// already applied. Returns whether the part ends before that time.
///
/// # Errors
/// The part is invalid, entries before it are missing, or [`Store::apply`] failed.
pub fn replay(store: &Store, part: impl Read, until_ms: u64) -> Result<bool, Fault> {
    let mut is_complete = true;
    let read = read_part(part, |stored| {
        let applied = store.applied_state().applied;
        if applied.is_some_and(|applied| stored.position.index <= applied.index) {
            return Ok(true);
        }
        let entry = decode_entry(&stored).map_err(|error| Fault::corrupt(error.to_string()))?;
        if let EntryPayload::Normal(Proposal(batch)) = &entry.payload
            && codec::decode_batch(batch)?.at_ms > until_ms
        {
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
