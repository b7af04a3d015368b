//! Conversation deletion. It takes effect at once, but a large conversation's per-member records are removed in steps.

use super::model::ConversationChange;
use super::{index, keys};
use crate::command::{Effect, Reply};
use crate::files::holders;
use crate::members::query::MemberLookup;
use crate::members::{MemberChange, Role, stays};
use crate::model::{ConversationId, UserId};
use crate::queues::item::SpanContent;
use crate::store::garbage::Garbage;
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{garbage, metadata};
use crate::streams::apply::step_size;
use crate::streams::model::Stage;
use crate::streams::read::StreamLookup as _;
use crate::{Fault, files, governance, imports, members, streams, version};

/// A backend's deletion, which a legal hold prevents.
pub(crate) fn on_request(tx: &mut Tx<'_>, id: &ConversationId) -> Result<Reply, Refusal> {
    tx.require_conversation(id)?;
    crate::legal_holds::check_deletion(tx, id)?;
    delete(tx, id)
}

pub(crate) fn delete(tx: &mut Tx<'_>, id: &ConversationId) -> Result<Reply, Refusal> {
    let tail = tx.require_conversation(id)?.tail;
    files::gc_index::index_deleted(tx, id, tail)?;
    holders::set_picture(tx, files::keys::conversation_picture(id), None)?;
    imports::corrections::record_deletion(tx, id)?;
    index::forget_conversation(tx, id)?;
    imports::record::forget(tx, id)?;
    metadata::put(tx, governance::keys::controls(id), None)?;
    super::listing::update(tx, id)?;
    metadata::put(tx, crate::messages::keys::mentions_of_all(id), None)?;
    metadata::put(tx, crate::retention::keys::own_retention(id), None)?;
    let slot = tx.conversation_slot(id)?;
    if tx.load_member_set(slot)? > tx.thresholds().stream_members && !tx.before(version::STREAMS) {
        begin_incremental_deletion(tx, id, slot)?;
        return Ok(Reply::Deleted);
    }
    // The member list is copy-on-write, so hold no reference to it while it changes.
    let users: Vec<UserId> = MemberLookup::members(tx, id)?.keys().cloned().collect();
    forget_metadata(tx, id)?;
    let mut leaving = Vec::with_capacity(users.len());
    for user in &users {
        stays::forget_member(tx, id, user)?;
        leaving.push((user, tx.load_membership(user, id)?));
    }
    tx.write(|to| {
        to.active.conversations[slot].fan_out.clear();
        to.exclude_recipients(slot, leaving.iter().copied());
        for (name, user) in leaving {
            to.remove_member(slot, (name, user), MemberChange::Removed);
            to.notify_membership(user, slot, user, MemberChange::Removed);
            to.emit(Effect::Parted { user: name.clone() });
        }
        to.delete_conversation(slot);
        to.report_conversation(slot, ConversationChange::Deleted);
        if to.streams.record(id).is_some() {
            to.set_stage(id, Stage::Deleted);
        }
    });
    Ok(Reply::Deleted)
}

/// Notifies each member that it was removed. From then on its stored membership counts as ended.
fn begin_incremental_deletion(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    index: usize,
) -> Result<(), Fault> {
    tx.load_members(index)?;
    metadata::put(tx, keys::card(id), None)?;
    metadata::put(tx, members::keys::banned(id), None)?;
    tx.write(|to| {
        let change = MemberChange::Removed;
        for member in std::mem::take(&mut to.active.conversations[index].fan_out) {
            to.notify_membership(member.user as usize, index, member.user as usize, change);
        }
        to.create_stream(id);
        to.append_event(id, SpanContent::Member { conversation: (), user: None, change });
        to.set_stage(id, Stage::RemovingMembers(None));
        to.delete_conversation(index);
        to.emit(Effect::AllParted);
    });
    Ok(())
}

/// Takes the next step of a large conversation's deletion.
pub(crate) fn clear(tx: &mut Tx<'_>, id: &ConversationId, members: u32) -> Result<Reply, Refusal> {
    let stage = match tx.stage(id) {
        Some(Stage::RemovingMembers(after)) => {
            remove_members(tx, id, after.as_ref(), step_size(members))?
        }
        Some(Stage::RemovingMetadata(after)) => {
            remove_metadata(tx, id, &after, step_size(members))?
        }
        _ => return Ok(Reply::Done),
    };
    tx.write(|to| to.set_stage(id, stage));
    Ok(Reply::Done)
}

/// The feed gets an event for each member, and the deletion event after the last.
fn remove_members(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    after: Option<&UserId>,
    count: usize,
) -> Result<Stage, Fault> {
    let slot = tx.conversation_slot(id)?;
    let is_last = tx.load_member_set(slot)? <= count;
    let next = tx.members_of(&tx.stored_member_set(id)?, id, after, count)?;
    let mut leaving = Vec::with_capacity(next.len());
    for (user, _) in &next {
        stays::forget_member(tx, id, user)?;
        leaving.push((user, tx.load_membership(user, id)?));
    }
    tx.write(|to| {
        to.exclude_recipients(slot, leaving.iter().copied());
        for (name, user) in leaving {
            to.remove_member(slot, (name, user), MemberChange::Removed);
            to.emit(Effect::Parted { user: name.clone() });
        }
        if is_last {
            to.report_conversation(slot, ConversationChange::Deleted);
        }
    });
    Ok(match is_last {
        true => Stage::RemovingMetadata(Vec::new()),
        false => Stage::RemovingMembers(next.last().map(|(user, _)| user.clone())),
    })
}

fn remove_metadata(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    after: &[u8],
    mut count: usize,
) -> Result<Stage, Fault> {
    // In the order of their keys.
    let prefixes = [
        members::keys::muted_in(id),
        members::keys::stays_in(id),
        members::keys::cleared_in(id),
        streams::keys::written_members(id),
        streams::keys::members_with_role(id, Role::Owner),
        streams::keys::members_with_role(id, Role::Admin),
        governance::keys::last_sends_in(id),
    ];
    for prefix in prefixes {
        for (key, value) in tx.metadata_after(prefix, after, count)? {
            tx.write(|to| to.set_metadata(key.clone(), Some(&value), None));
            count -= 1;
            if count == 0 {
                return Ok(Stage::RemovingMetadata(key));
            }
        }
    }
    Ok(Stage::Deleted)
}

/// Removes the metadata of a deleted conversation and its members.
fn forget_metadata(tx: &mut Tx<'_>, conversation: &ConversationId) -> Result<(), Fault> {
    metadata::put(tx, keys::card(conversation), None)?;
    metadata::put(tx, members::keys::banned(conversation), None)?;
    let former = Garbage::FormerMembers(conversation.clone());
    // A direct conversation can be recreated.
    if conversation.is_direct() {
        garbage::remove_at_once(tx, &former)
    } else {
        garbage::discard(tx, former)
    }
}
