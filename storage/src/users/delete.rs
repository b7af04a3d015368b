//! User deletion, in steps that each record the next one.
//!
//! The job therefore survives leader changes, and has the same result on all nodes.

use std::collections::BTreeSet;

use super::limits::{ERASE_STEP_WORK, ERASE_WORK, ERASED_RELATIONS};
use super::model::{Deletion, Erasing, Reuse};
use super::query::DeletionLookup as _;
use super::{access, anonymize, keys, sign_in, traces};
use crate::catalogue::USER_CLEANUPS;
use crate::command::{Effect, Rejection, Reply};
use crate::conversations::ConversationKind;
use crate::conversations::update::notify_changed;
use crate::files::holders;
use crate::members::apply::{Audience, check_audience, remove_members};
use crate::members::query::MemberLookup;
use crate::members::set::MemberSet;
use crate::members::{MemberChange, Role};
use crate::model::{ConversationId, UserId};
use crate::relations::{NO_RELATION, Relation, relate};
use crate::retention::{TRIM_STEP, trim};
use crate::store::apply::restored::next_number;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata as _;
use crate::store::query::lists::MembershipLookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, metadata};
use crate::webhooks::feed;
use crate::wechat::Link;
use crate::{
    Fault, bots, codec, devices, files, governance, members, presence, profiles, relations, replay,
    sites, version, wechat,
};

/// The next step, and the work done.
type StepResult = (Option<Erasing>, usize);

/// Rejects a command that involves a deleted user.
pub(crate) fn check_not_deleted<'a>(
    tx: &Tx<'_>,
    users: impl IntoIterator<Item = &'a UserId>,
) -> Result<(), Refusal> {
    for user in users {
        if tx.deletion(user)?.is_some() {
            return Err(Rejection::NotFound("user".to_owned()).into());
        }
    }
    Ok(())
}

/// Rejects a send if the sender or its direct peer was deleted, since the deletion may not have reached this
/// conversation yet. Runs for every send, so it looks up only users who may have been deleted.
pub(crate) fn check_sender(
    tx: &mut Tx<'_>,
    sender: &UserId,
    conversation: &ConversationId,
) -> Result<(), Refusal> {
    let is_deleting = match tx.ledger.is_deleting {
        Some(known) => known,
        None => is_any_being_deleted(tx)?,
    };
    tx.ledger.is_deleting = Some(is_deleting);
    let may_be_deleted = |user: &&UserId| is_deleting || user.may_be_successor();
    if conversation.is_direct() {
        if let MemberSet::Inline(members) = tx.member_set(conversation)?
            && members.contains_key(sender)
        {
            check_not_deleted(tx, members.keys().filter(may_be_deleted))?;
        }
    } else if may_be_deleted(&sender) && tx.membership(sender, conversation)?.is_some() {
        check_not_deleted(tx, [sender])?;
    }
    Ok(())
}

pub(crate) fn is_any_being_deleted(tx: &Tx<'_>) -> Result<bool, Fault> {
    Ok(!tx.metadata_after(keys::all_erasing(), &[], 1)?.is_empty())
}

/// Starts a user's deletion. The user can no longer send or receive.
pub(crate) fn delete(
    tx: &mut Tx<'_>,
    user: &UserId,
    keeps_messages: bool,
) -> Result<Reply, Refusal> {
    delete_as(tx, user, keeps_messages, None)
}

/// [`delete`], perhaps with the successor that a hub has chosen.
pub(crate) fn delete_as(
    tx: &mut Tx<'_>,
    user: &UserId,
    keeps_messages: bool,
    successor: Option<UserId>,
) -> Result<Reply, Refusal> {
    if tx.deletion(user)?.is_some() {
        return Ok(Reply::Done);
    }
    tx.user(user)?.ok_or_else(|| Rejection::NotFound("user".to_owned()))?;
    // The successor is the anonymous ID that replaces the user in the remaining records.
    let successor = loop {
        if let Some(successor) = successor {
            break successor;
        }
        let successor = UserId::successor(next_number(tx)?);
        tx.ledger.state.assigned += 1;
        if tx.user(&successor)?.is_none() {
            break successor;
        }
    };
    for (device, _) in tx.devices(user)? {
        let was_linked = wechat::is_linked(tx, user, &device)?;
        devices::remove(tx, user, &device)?;
        if was_linked {
            wechat::put(tx, &device, Some(&Link::default()))?;
        }
    }
    for id in feed::remove_user_webhooks(tx, user) {
        feed::forget_webhook(tx, id)?;
    }
    metadata::forget_all(tx, bots::keys::answered_by(user))?;
    access::revoke_everywhere(tx, user, None)?;
    holders::set_picture(tx, files::keys::profile_picture(user), None)?;
    let deletion = Deletion { at_ms: tx.now_ms(), keeps_messages, successor };
    let value = codec::encode(&deletion).into();
    for name in [user, &deletion.successor] {
        metadata::put(tx, keys::deletion(name), Some(bytes::Bytes::clone(&value)))?;
    }
    begin(tx, user)?;
    sites::registry::record_account(tx, user, Some(&deletion))?;
    tx.publish_access_change(user);
    tx.write(|to| to.emit(Effect::SignedOut { user: user.clone() }));
    Ok(Reply::Done)
}

/// Starts a deletion at its first step.
pub(crate) fn begin(tx: &mut Tx<'_>, user: &UserId) -> Result<(), Fault> {
    put_step(tx, user, Some(&Erasing::Conversations))
}

/// Makes a deleted user's name usable again.
pub(crate) fn restore(tx: &mut Tx<'_>, user: &UserId) -> Result<Reply, Refusal> {
    let deletion = tx.deletion(user)?.filter(|_| !tx.before(version::FULL_DELETION));
    if deletion.as_ref().is_some_and(|deletion| deletion.successor == *user) {
        let reason = "this name stands for a deleted user, and is not given to anybody";
        return Err(Rejection::BadRequest(reason.to_owned()).into());
    }
    if tx.erasing(user)?.is_some() || deletion.is_some() && replay::traces::are_missing(tx)? {
        return Err(Rejection::BadRequest("this user is still being deleted".to_owned()).into());
    }
    if let Some(Deletion { at_ms, successor, .. }) = deletion {
        let first_request = tx.ledger.state.dedup_next;
        let reuse = Reuse { deleted_at_ms: at_ms, successor, first_request };
        metadata::put(tx, keys::reuse(user), Some(codec::encode(&reuse).into()))?;
        sites::registry::record_account(tx, user, None)?;
        // The deleted user's commands that are still under way must not act as the new one.
        if !tx.before(version::PERMISSIONS) {
            access::count_change(tx, user)?;
        }
    }
    metadata::put(tx, keys::deletion(user), None)?;
    Ok(Reply::Done)
}

/// Runs at least one deletion step, and more up to `work`. [`Reply::Deleted`] means that the deletion is complete.
pub(crate) fn steps(tx: &mut Tx<'_>, user: &UserId, work: u32) -> Result<Reply, Refusal> {
    let missing = || Rejection::NotFound("deletion".to_owned());
    let deletion = tx.deletion(user)?.ok_or_else(missing)?;
    let mut next = tx.erasing(user)?;
    let mut work_done = 0;
    while let Some(step) = next.take() {
        let (after, cost) = match step {
            Erasing::Conversations => leave_next_conversation(tx, user, &deletion, None)?,
            Erasing::Leaving(after) => leave_next_conversation(tx, user, &deletion, Some(&after))?,
            Erasing::Messages(conversation, seq) => {
                anonymize_messages(tx, user, &deletion, conversation, seq)?
            }
            Erasing::Relations => end_relations(tx, user)?,
            Erasing::Queue => remove_remaining_data(tx, user, &deletion)?,
        };
        (next, work_done) = (after, work_done + ERASE_STEP_WORK + cost);
        if work_done >= work.min(ERASE_WORK) as usize {
            break;
        }
    }
    put_step(tx, user, next.as_ref())?;
    Ok(if next.is_none() { Reply::Deleted } else { Reply::Done })
}

fn put_step(tx: &mut Tx<'_>, user: &UserId, step: Option<&Erasing>) -> Result<(), Fault> {
    tx.ledger.is_deleting = step.map(|_| true);
    metadata::put(tx, keys::erasing(user), step.map(|step| codec::encode(step).into()))
}

/// Leaves the next conversation; once there is none, the messages are next. Nobody adds a deleted user to one.
fn leave_next_conversation(
    tx: &mut Tx<'_>,
    user: &UserId,
    deletion: &Deletion,
    after: Option<&ConversationId>,
) -> Result<StepResult, Refusal> {
    let Some((conversation, _)) = tx.memberships(user, after, 1)?.pop() else {
        return Ok((Some(next_messages_step(tx, user, None)?), 0));
    };
    let next = if tx.before(version::FULL_DELETION) {
        Erasing::Conversations
    } else {
        Erasing::Leaving(conversation.clone())
    };
    let departing = BTreeSet::from([user.clone()]);
    let others = tx.member_set(&conversation)?.len() - 1;
    if tx.require_conversation(&conversation)?.kind != ConversationKind::Direct {
        let audience = check_audience(tx, others, 1)?;
        remove_members(tx, &conversation, &departing, MemberChange::Left, audience)?;
        return Ok((Some(next), others));
    }
    remove_members(tx, &conversation, &departing, MemberChange::Left, Audience::Nobody)?;
    if others > 0 {
        // The remaining member still sees whom the conversation was with, but cannot write.
        let remaining_members: Vec<UserId> =
            MemberLookup::members(tx, &conversation)?.keys().cloned().collect();
        members::apply::join(
            tx,
            &conversation,
            &[deletion.successor.clone()].into(),
            Audience::Nobody,
            Role::Owner,
        )?;
        let slot_index = tx.conversation_slot(&conversation)?;
        tx.load_members(slot_index)?;
        for other in &remaining_members {
            let slot = tx.load_membership(other, &conversation)?;
            tx.write(|to| to.set_role(slot_index, (other, slot), Role::Muted));
        }
        tx.write(|to| notify_changed(to, slot_index));
    }
    Ok((Some(next), others))
}

/// The step for the next conversation that the user has left.
fn next_messages_step(
    tx: &Tx<'_>,
    user: &UserId,
    after: Option<&ConversationId>,
) -> Result<Erasing, Fault> {
    Ok(tx.next_departure(user, after)?.map_or(Erasing::Relations, |id| Erasing::Messages(id, 1)))
}

/// Anonymizes or recalls the next messages of a conversation.
fn anonymize_messages(
    tx: &mut Tx<'_>,
    user: &UserId,
    deletion: &Deletion,
    conversation: ConversationId,
    seq: u64,
) -> Result<StepResult, Fault> {
    if let Some(head) = tx.head(&conversation)?
        && seq <= head.tail
    {
        let (next, work) =
            anonymize::next_messages(tx, (user, deletion), (&conversation, &head), seq)?;
        // Stop at the current tail: later messages are not the user's, and a busy conversation must not stall
        // the deletion.
        if next <= head.tail || tx.before(version::FULL_DELETION) {
            return Ok((Some(Erasing::Messages(conversation, next)), work));
        }
        return Ok((Some(finish_conversation(tx, user, &conversation)?), work));
    }
    Ok((Some(finish_conversation(tx, user, &conversation)?), 0))
}

/// Removes what a conversation still has of the user; returns the step that follows.
fn finish_conversation(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
) -> Result<Erasing, Fault> {
    for key in [
        members::keys::stay,
        members::keys::muted,
        members::keys::cleared,
        governance::keys::last_send,
    ] {
        metadata::put(tx, key(conversation, user), None)?;
    }
    next_messages_step(tx, user, Some(conversation))
}

/// Ends some relations, on both sides; then the bans and remarks that name the user.
fn end_relations(tx: &mut Tx<'_>, user: &UserId) -> Result<StepResult, Refusal> {
    let own: Vec<(UserId, Relation)> = tx.decoded_by_user(
        "a relation",
        relations::keys::relations_of(user),
        None,
        ERASED_RELATIONS,
    )?;
    let blockers: Vec<(UserId, bool)> = tx.decoded_by_user(
        "who is blocked",
        relations::keys::blockers_of(user),
        None,
        ERASED_RELATIONS,
    )?;
    for (other, _) in &own {
        relate(tx, user, other, NO_RELATION)?;
        relate(tx, other, user, NO_RELATION)?;
    }
    for (by, _) in &blockers {
        relate(tx, by, user, NO_RELATION)?;
    }
    let ended = match own.len() + blockers.len() {
        0 => traces::remove_some(tx, user)?,
        ended => ended,
    };
    Ok((
        Some(if ended == 0 { Erasing::Queue } else { Erasing::Relations }),
        ended * ERASE_STEP_WORK,
    ))
}

/// Removes the next batch of the user's files, reports or queue items, and finally its metadata.
fn remove_remaining_data(
    tx: &mut Tx<'_>,
    user: &UserId,
    deletion: &Deletion,
) -> Result<StepResult, Fault> {
    for cleanup in USER_CLEANUPS {
        if let removed @ 1.. = cleanup(tx, user, deletion)? {
            return Ok((Some(Erasing::Queue), removed * ERASE_STEP_WORK));
        }
    }
    if let Some(record) = tx.user(user)?.filter(|record| record.head <= record.tail) {
        let first = (record.tail + 1).min(record.head + TRIM_STEP);
        trim::remove_before(tx, user, record.head, first)?;
        return Ok((Some(Erasing::Queue), (first - record.head) as usize));
    }
    if replay::traces::are_missing(tx)? {
        return Ok((Some(Erasing::Queue), ERASE_WORK as usize));
    }
    if !tx.before(version::DIRECTORY) {
        profiles::before_change(tx, user, None)?;
        metadata::put(tx, presence::keys::last_seen(user), None)?;
        tx.write(|to| to.emit(Effect::Noted { about: MetadataKey::User(user.clone()) }));
    }
    for key in [MetadataKey::User, MetadataKey::Queue, MetadataKey::QuietHours] {
        metadata::forget(tx, &key(user.clone()))?;
    }
    metadata::put(tx, keys::limits(user), None)?;
    sign_in::forget(tx, user)?;
    super::kind::store(tx, user, None)?;
    Ok((None, 0))
}
