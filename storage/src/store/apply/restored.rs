//! Starts a new history after a restore from a backup.
//!
//! IDs assigned after the backup was taken, or by another restore of it, may still be known to backends and clients. So
//! each restore advances the counters by a large random amount, and such IDs resolve to nothing.

use crate::catalogue::ID_COUNTERS;
use crate::command::Reply;
use crate::limits::MAX_SKIPPED_IDS;
use crate::planted::Bug;
use crate::retention::eviction_plan::Evictions as _;
use crate::retention::{EvictStep, eviction};
use crate::store::metadata::Metadata as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{keys, metadata};
use crate::{Fault, planted};

pub(crate) fn begin(tx: &mut Tx<'_>, skip: u64) -> Result<Reply, Refusal> {
    let skip = if planted::is(Bug::RestoreReusesIds) { 0 } else { skip.min(MAX_SKIPPED_IDS) };
    // First, since it records the counters of the backup.
    crate::sites::registry::pause_all(tx)?;
    let active = tx.ledger.state.versioned.version;
    for &(kind, _) in ID_COUNTERS.iter().filter(|(_, since)| *since <= active) {
        let counter = keys::key_for(kind, "", "");
        let moved = tx.decoded_or_default::<u64>("a counter of IDs", &counter)? + skip;
        metadata::put_value(tx, counter, Some(&moved))?;
    }
    metadata::forget_all(tx, keys::all_origins())?;
    metadata::forget_all(tx, keys::all_unsettled_batches())?;
    crate::users::sign_in::end_invitations(tx)?;
    crate::files::backups::put_holds(tx, &Default::default())?;
    // A running round was planned for a disk of the old cluster.
    let version = tx.eviction()?.version;
    eviction::step(tx, version, EvictStep::Recovered)
}

/// Whether this cluster was ever restored.
pub(crate) fn has_happened(tx: &Tx<'_>) -> Result<bool, Fault> {
    Ok(tx.decoded::<u64>("the skipped IDs", &keys::skipped_ids())?.is_some())
}

/// The number in the ID of the next group, channel or deleted user. The state's counter itself has no gaps, since the
/// searches after an upgrade go through all numbers up to it.
pub(crate) fn next_number(tx: &Tx<'_>) -> Result<u64, Fault> {
    Ok(tx.ledger.state.assigned
        + 1
        + tx.decoded_or_default::<u64>("the skipped IDs", &keys::skipped_ids())?)
}
