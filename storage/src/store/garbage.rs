//! Incremental removal of orphaned metadata records, whose number is unbounded.
//!
//! Each entry removes a [limited number](crate::limits::GARBAGE_PER_ENTRY), whatever its commands. The rest is queued,
//! and the leader drains the queue with [`Command::CollectGarbage`]. Queued records affect no query.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::lookup::Lookup;
use super::metadata::{Metadata as _, forget_all, put_value};
use super::query::View;
use super::tx::{Refusal, Tx};
use super::{keys, records};
use crate::command::{Command, Reply};
use crate::model::{ConversationId, UserId};
use crate::users::access::AccessLookup as _;
use crate::{Fault, governance, members, messages, reactions, users, version};

/// A set of records that is no longer needed.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Garbage {
    /// The reactions to a message whose content is permanently gone.
    Reactions(ConversationId, u64),
    /// The former members' records of a deleted group or channel, whose ID is never reused.
    FormerMembers(ConversationId),
    /// The sign-outs of a user's single devices, as far as a sign-out of all devices covers them.
    SignOuts(UserId),
    /// A former member's own unread messages, up to the newest message when it left.
    OwnUnread(UserId, ConversationId, u64),
}

impl Garbage {
    /// The key prefixes of its records, in order.
    fn prefixes(&self) -> Vec<Vec<u8>> {
        match self {
            Self::Reactions(id, seq) => {
                vec![reactions::keys::reactions(id, *seq), reactions::keys::introduced_to(id, *seq)]
            }
            Self::FormerMembers(id) => {
                vec![
                    members::keys::muted_in(id),
                    members::keys::stays_in(id),
                    members::keys::cleared_in(id),
                    governance::keys::last_sends_in(id),
                ]
            }
            Self::SignOuts(user) => vec![users::keys::signed_out_of(user)],
            Self::OwnUnread(user, id, _) => vec![messages::keys::older_own_unread_in(user, id)],
        }
    }

    /// Whether this record can be removed now. A device may have been signed out again since, and a member may have returned.
    fn includes(&self, tx: &Tx<'_>, key: &[u8], value: &[u8]) -> Result<bool, Fault> {
        let user = match self {
            Self::SignOuts(user) => user,
            Self::OwnUnread(_, _, to) => return Ok(keys::last_number(key)? <= *to),
            Self::Reactions(..) | Self::FormerMembers(_) => return Ok(true),
        };
        let at_ms: Option<u64> = records::record("a device's sign-out", value)?;
        Ok(at_ms <= tx.access(user)?.signed_out_ms)
    }
}

/// An element of the queue.
#[derive(Debug, Serialize, Deserialize)]
struct Pending {
    garbage: Garbage,
    /// The last key scanned.
    after: Vec<u8>,
}

/// The numbers of the queue's elements.
fn queue(store: &impl Lookup) -> Result<Range<u64>, Fault> {
    store.decoded_or_default("the queue of garbage", &keys::garbage_queue())
}

/// Removes records within the entry's budget, and queues the rest.
pub(crate) fn discard(tx: &mut Tx<'_>, garbage: Garbage) -> Result<(), Fault> {
    if tx.before(version::GARBAGE_COLLECTION) {
        return remove_at_once(tx, &garbage);
    }
    let Some(rest) = remove_some(tx, Pending { garbage, after: Vec::new() })? else {
        return Ok(());
    };
    let Range { start, end } = queue(tx)?;
    put_value(tx, keys::garbage(end), Some(&rest))?;
    put_value(tx, keys::garbage_queue(), Some(&(start..end + 1)))
}

/// Removes records that are known to be few.
pub(crate) fn remove_at_once(tx: &mut Tx<'_>, garbage: &Garbage) -> Result<(), Fault> {
    garbage.prefixes().into_iter().try_for_each(|prefix| forget_all(tx, prefix))
}

/// Drains the queue within the entry's budget.
pub(crate) fn collect(tx: &mut Tx<'_>) -> Result<Reply, Refusal> {
    let mut queue = queue(tx)?;
    while !queue.is_empty() && tx.ledger.garbage_budget > 0 {
        let key = keys::garbage(queue.start);
        let pending = tx.decoded("garbage", &key)?;
        let pending = pending.ok_or_else(|| Fault::invariant("the queue of garbage has a gap"))?;
        let rest = remove_some(tx, pending)?;
        put_value(tx, key, rest.as_ref())?;
        queue.start += u64::from(rest.is_none());
        tx.ledger.garbage_budget = tx.ledger.garbage_budget.saturating_sub(1);
    }
    put_value(tx, keys::garbage_queue(), (!queue.is_empty()).then_some(&queue))?;
    Ok(Reply::Done)
}

/// Returns what may be left once the entry's budget is spent.
fn remove_some(tx: &mut Tx<'_>, mut pending: Pending) -> Result<Option<Pending>, Fault> {
    for prefix in pending.garbage.prefixes() {
        for (key, value) in tx.metadata_after(prefix, &pending.after, tx.ledger.garbage_budget)? {
            tx.ledger.garbage_budget -= 1;
            pending.after.clone_from(&key);
            if pending.garbage.includes(tx, &key, &value)? {
                tx.write(|to| to.set_metadata(key, Some(&value), None));
            }
        }
    }
    Ok((tx.ledger.garbage_budget == 0).then_some(pending))
}

impl View<'_> {
    /// The command that removes the next records which a deletion has left, if there are any.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn garbage_step(&self) -> Result<Option<Command>, Fault> {
        Ok((!queue(self)?.is_empty()).then_some(Command::CollectGarbage))
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::codec;

    #[test]
    fn the_queue_keeps_its_bytes() {
        let id: ConversationId = "g".parse().unwrap();
        for (garbage, golden) in [
            (Garbage::Reactions(id.clone(), 7), &[1, 0, 1, b'g', 7, 1, 9][..]),
            (Garbage::FormerMembers(id.clone()), &[1, 1, 1, b'g', 1, 9]),
            (Garbage::OwnUnread("u".parse().unwrap(), id, 7), &[1, 3, 1, b'u', 1, b'g', 7, 1, 9]),
            (Garbage::SignOuts("u".parse().unwrap()), &[1, 2, 1, b'u', 1, 9]),
        ] {
            assert!(garbage.prefixes().is_sorted());
            assert_eq!(codec::encode(&Pending { garbage, after: vec![9] }), golden);
        }
        assert_eq!(codec::encode(&(3_u64..5)), [1, 3, 5]);
    }
}
