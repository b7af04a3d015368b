//! A member's own messages above its read position, which its unread count leaves out.
//!
//! A send proves nothing about what its user has seen, so it moves the read position only past itself. Otherwise its sequence
//! is listed here. The newest sequences are one record. A member that never reads, such as a bot, would make that grow without
//! bound, so older ones move to further records, and each send rewrites only a short list.

use super::keys;
use super::limits::MAX_OWN_UNREAD;
use crate::model::{ConversationId, UserId};
use crate::notifications::Preferences;
use crate::notifications::query::PreferenceLookup as _;
use crate::store::garbage::{self, Garbage};
use crate::store::keys::last_number;
use crate::store::lookup::Lookup;
use crate::store::metadata;
use crate::store::tx::Tx;
use crate::{Fault, codec, version};

const WHAT: &str = "a member's own messages";
/// How many outdated records are removed for each new one.
const REMOVED_PER_RECORD: usize = 2;

type Member<'a> = (&'a UserId, &'a ConversationId);

/// The records that an earlier send of this generation found absent, so that the next ones skip their lookups.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct KnownAbsent {
    unread_mark: bool,
    list: bool,
}

/// Call when a member's preferences change.
pub(crate) fn forget_absence(tx: &mut Tx<'_>, user: usize, id: &ConversationId) {
    if let Some(slot) = tx.hot.active.membership_slot(user, id) {
        tx.write(|to| to.active.set_known_absent(slot, KnownAbsent::default()));
    }
}

/// Lists the message `seq`, unless the read position of the membership in `slot` can move past it. Returns whether it did.
pub(crate) fn record(
    tx: &mut Tx<'_>,
    (user, id): Member<'_>,
    slot: u32,
    seq: u64,
) -> Result<bool, Fault> {
    let Some(read) = tx.hot.active.membership(slot).map(|it| it.read) else { return Ok(false) };
    let known = tx.hot.active.known_absent(slot);
    let preferences =
        if known.unread_mark { Preferences::default() } else { tx.preferences(id, user)? };
    let old = if known.list { None } else { tx.metadata_at(&keys::own_unread(user, id))? };
    let is_unbounded = !tx.before(version::SAFE_DEFAULTS);
    let is_listed = read + 1 < seq || is_unbounded && preferences.is_marked_unread(read);
    let absent = KnownAbsent {
        unread_mark: preferences.unread_at.is_none(),
        list: old.is_none() && !is_listed,
    };
    if absent != known {
        tx.write(|to| to.active.set_known_absent(slot, absent));
    }
    if !is_listed {
        return Ok(false);
    }
    let mut own: Vec<u64> = old.as_ref().map_or(Ok(Vec::new()), |it| metadata::read(WHAT, it))?;
    own.retain(|seq| *seq > read);
    own.push(seq);
    let kept = tx.thresholds().own_unread_per_record;
    if !is_unbounded {
        own.drain(..own.len().saturating_sub(MAX_OWN_UNREAD));
    } else if own.len() >= 2 * kept {
        let newest = own.split_off(own.len() - kept);
        move_out(tx, (user, id), read, &std::mem::replace(&mut own, newest))?;
    }
    let key = keys::own_unread(user, id);
    tx.write(|to| to.set_metadata(key, old.as_ref(), Some(codec::encode(&own).into())));
    Ok(true)
}

/// Stores older sequences in a record of their own, and removes some records that are read or released.
fn move_out(
    tx: &mut Tx<'_>,
    (user, id): Member<'_>,
    read: u64,
    older: &[u64],
) -> Result<(), Fault> {
    let outdated_to = read.max(tx.head(id)?.map_or(0, |head| head.gone_to));
    for (key, value) in
        tx.metadata_after(keys::older_own_unread_in(user, id), &[], REMOVED_PER_RECORD)?
    {
        if last_number(&key)? <= outdated_to {
            tx.write(|to| to.set_metadata(key, Some(&value), None));
        }
    }
    // No sequence moves twice, so the key is new.
    let key = keys::older_own_unread(user, id, older.last().copied().unwrap_or(0));
    tx.write(|to| to.set_metadata(key, None, Some(codec::encode(&older).into())));
    Ok(())
}

/// Looks up what [`record`] needs, in a dry run. `slot` is that of a known sender's membership.
pub(crate) fn look_up(tx: &Tx<'_>, (user, id): Member<'_>, slot: Option<u32>) {
    let known = slot.map(|slot| tx.hot.active.known_absent(slot)).unwrap_or_default();
    if !known.unread_mark {
        let _ = tx.preferences(id, user);
    }
    let kept = tx.thresholds().own_unread_per_record;
    // The list's encoding has a version and then its length.
    if !known.list
        && let Ok(Some(own)) = tx.metadata_at(&keys::own_unread(user, id))
        && own.get(1).is_some_and(|len| usize::from(*len) + 1 >= 2 * kept)
    {
        let _ = tx.metadata_after(keys::older_own_unread_in(user, id), &[], REMOVED_PER_RECORD);
    }
}

/// The listed sequences in ascending order: all from `from` on, and perhaps some before.
pub(super) fn all(
    store: &impl Lookup,
    (user, id): Member<'_>,
    from: u64,
) -> Result<Vec<u64>, Fault> {
    let Some(newest) = store.metadata_at(&keys::own_unread(user, id))? else {
        return Ok(Vec::new());
    };
    let newest: Vec<u64> = metadata::read(WHAT, &newest)?;
    let is_full = newest.len() >= store.thresholds().own_unread_per_record;
    let Some(&first) = newest.first().filter(|first| is_full && from < **first) else {
        return Ok(newest);
    };
    let (prefix, after) =
        (keys::older_own_unread_in(user, id), keys::older_own_unread(user, id, from - 1));
    let mut all = Vec::new();
    for (_, value) in store.metadata_after(prefix, &after, usize::MAX)? {
        all.extend(metadata::read::<Vec<u64>>(WHAT, &value)?);
    }
    // A send may have moved some of the newest meanwhile.
    all.retain(|seq| *seq < first);
    all.extend(newest);
    Ok(all)
}

/// Removes the records of a departing member.
pub(crate) fn forget(tx: &mut Tx<'_>, (user, id): Member<'_>) -> Result<(), Fault> {
    let key = keys::own_unread(user, id);
    if tx.metadata_at(&key)?.is_none() {
        return Ok(());
    }
    metadata::put(tx, key, None)?;
    let prefix = keys::older_own_unread_in(user, id);
    if tx.metadata_after(prefix, &[], 1)?.is_empty() {
        return Ok(());
    }
    let to = tx.head(id)?.map_or(0, |head| head.tail);
    garbage::discard(tx, Garbage::OwnUnread(user.clone(), id.clone(), to))
}
