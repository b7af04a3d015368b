//! A reverse index from a user to the bans and remarks (contact nicknames) that refer to it, so that user deletion can
//! find them. Each entry is a *trace*.

use super::keys;
use super::limits::ERASED_RELATIONS;
use super::model::Trace;
use crate::members::moderation;
use crate::members::query::MemberLookup as _;
use crate::model::UserId;
use crate::relations::{NO_RELATION, relate};
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{metadata, records};
use crate::{Fault, codec, version};

/// Adds or removes a trace.
pub(crate) fn set(
    tx: &mut Tx<'_>,
    user: &UserId,
    trace: &Trace,
    exists: bool,
) -> Result<(), Fault> {
    if tx.before(version::FULL_DELETION) {
        return Ok(());
    }
    metadata::put(tx, keys::trace(user, trace), exists.then(|| codec::encode(trace).into()))
}

/// Removes some of the bans of a deleted user, and of the remarks on it; returns how many.
pub(super) fn remove_some(tx: &mut Tx<'_>, user: &UserId) -> Result<usize, Refusal> {
    let entries = tx.metadata_after(keys::traces_of(user), &[], ERASED_RELATIONS)?;
    for (key, trace) in &entries {
        match records::record("a trace of a user", trace)? {
            Trace::Banned(id) => {
                let mut banned = tx.banned(&id)?;
                banned.remove(user);
                moderation::put_banned(tx, &id, &banned)?;
            }
            Trace::Remarked(by) => drop(relate(tx, &by, user, NO_RELATION)?),
            Trace::Wrote(_) => {}
        }
        metadata::put(tx, key.clone(), None)?;
    }
    Ok(entries.len())
}
