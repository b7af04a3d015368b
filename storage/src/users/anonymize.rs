//! Anonymizes or recalls a deleted user's messages.

use super::limits::{ERASE_WORK, ERASE_WORK_BYTES, ERASED_PER_COMMAND};
use super::model::Deletion;
use crate::files::holders;
use crate::legal_holds::{self, Loss, copies};
use crate::messages::Message;
use crate::model::{ConversationId, UserId};
use crate::reactions::reaction_mask;
use crate::retention::expiry;
use crate::store::lookup::Lookup as _;
use crate::store::metadata;
use crate::store::tx::{Head, Tx};
use crate::{Fault, reactions, threads, version};

/// Anonymizes or recalls messages from `seq`, which must exist. Returns where the next step begins, and the work done.
pub(super) fn next_messages(
    tx: &mut Tx<'_>,
    (user, deletion): (&UserId, &Deletion),
    (conversation, head): (&ConversationId, &Head),
    seq: u64,
) -> Result<(u64, usize), Fault> {
    let first = seq.max(head.first);
    let last = head.tail.min(first + ERASED_PER_COMMAND - 1);
    let slot = tx.conversation_slot(conversation)?;
    let shown_ms = tx.ledger.state.shown_ms();
    let mut work = 0;
    let is_covered = legal_holds::covers(tx, conversation)?;
    for old in tx.messages(conversation, first, last)? {
        if work >= ERASE_WORK as usize {
            return Ok((old.seq, work));
        }
        work += 1;
        let new = anonymized(tx, user, deletion, conversation, &old)?;
        if new == old {
            continue;
        }
        if !tx.before(version::METERED_DELETION) {
            work += size(&old) / ERASE_WORK_BYTES;
        }
        if is_covered && old.sender == *user {
            copies::add(tx, conversation, &old, Loss::UserDeleted)?;
        }
        let is_newly_recalled = new.is_recalled() && !old.is_recalled();
        if is_newly_recalled {
            reactions::forget(tx, conversation, &old)?;
            expiry::forget(tx, conversation, &old)?;
            holders::release_all(tx, conversation, &old)?;
            tx.load_endings(conversation, old.seq)?;
        }
        // Devices are notified as for any other recall.
        let is_notified = is_newly_recalled
            && !tx.before(version::FULL_DELETION)
            && old.seq > head.gone_to
            && head.lifetimes.end_of(&old).is_none_or(|(ends_ms, _)| shown_ms < ends_ms);
        if is_notified {
            work += tx.load_members(slot)?;
        }
        tx.write(|to| {
            if is_newly_recalled {
                to.set_ending(slot, old.seq, 0);
            }
            if is_notified { to.revise(slot, &old, new) } else { to.replace(slot, &old, new) }
        });
        if is_newly_recalled {
            threads::forget(tx, conversation, &old)?;
        }
    }
    Ok((last + 1, work))
}

/// The bytes of a message's body and data.
fn size(message: &Message) -> usize {
    let data = message.more.iter().flat_map(|more| &more.extras.data);
    message.body.len() + data.map(|(key, value)| key.len() + value.len()).sum::<usize>()
}

/// A message with a user removed from its sender, mentions and reactions.
fn anonymized(
    tx: &mut Tx<'_>,
    user: &UserId,
    deletion: &Deletion,
    conversation: &ConversationId,
    old: &Message,
) -> Result<Message, Fault> {
    let Deletion { keeps_messages, successor, .. } = deletion;
    let mut new = old.clone();
    if old.sender == *user {
        if !keeps_messages {
            new = old.recalled();
        }
        new.sender = successor.clone();
    }
    if let Some(more) = &mut new.more {
        let mentions = more.extras.mentions.iter_mut().chain(&mut more.extras.alerts);
        mentions.filter(|mentioned| *mentioned == user).for_each(|one| *one = successor.clone());
        if !more.reactions.is_empty() {
            let key = reactions::keys::reaction(conversation, old.seq, user);
            let reacted = reaction_mask(tx, &key)?;
            for (index, reaction) in more.reactions.iter_mut().enumerate() {
                reaction.count -= reacted >> index & 1;
            }
            if reacted != 0 && more.reactions.iter().any(|reaction| reaction.count == 0) {
                reactions::unused::record(tx, conversation, old.seq)?;
            }
            metadata::put(tx, key, None)?;
            metadata::put(tx, reactions::keys::introduced(conversation, old.seq, user), None)?;
        }
    }
    Ok(new)
}
