//! Membership commands: joining, leaving and removal.
//!
//! Terminology: `Role::runs` is true for the owner and admins.

use std::collections::BTreeSet;

use super::limits::{MAX_MEMBERS, MAX_MEMBERS_PER_COMMAND, MAX_MEMBERS_TOLD_OF_CHANGES};
use super::model::{MemberChange, MembershipRecord, Role, Stay};
use super::query::MemberLookup as _;
use super::rights::{Action, decision_context, permit, permit_removal};
use super::{consent, stays};
use crate::command::{Actor, Effect, Rejection, Reply};
use crate::conversations::direct::Direct as _;
use crate::conversations::{ConversationChange, ConversationKind};
use crate::governance::GovernanceLookup as _;
use crate::limits::MAX_FAN_OUT;
use crate::members::rights::check_not_archived;
use crate::messages::notices::{self, Notice};
use crate::model::{ConversationId, UserId};
use crate::queues::spans::HotContent;
use crate::relations::check_not_blocked;
use crate::replay::MAX_MEMBERS_WITHOUT_STREAMS;
use crate::retention::release::check_member_count;
use crate::sites::Place;
use crate::store::apply::check_size;
use crate::store::hot::slot;
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Head, Refusal, Tx};
use crate::store::writer::Writer;
use crate::streams::read::StreamLookup as _;
use crate::users::access::AccessLookup as _;
use crate::users::delete::check_not_deleted;
use crate::users::kind::check_no_guest;
use crate::{Fault, sites, streams, version};

pub(crate) fn add(
    tx: &mut Tx<'_>,
    actor: &Actor,
    conversation: &ConversationId,
    users: Vec<UserId>,
) -> Result<Reply, Refusal> {
    check_size("members in one command", users.len(), MAX_MEMBERS_PER_COMMAND)?;
    let (head, _) = permit(tx, actor.user(), conversation, Action::Add)?;
    let is_by_backend = actor.user().is_none() || tx.ledger.by_backend;
    let (mut new, mut confirmed) = (BTreeSet::new(), Vec::new());
    for user in users {
        if tx.membership(&user, conversation)?.is_none() {
            new.insert(user);
        } else if is_by_backend {
            confirmed.push(user);
        }
    }
    check_added(tx, actor.user(), &new)?;
    let first_role =
        if tx.controls(conversation)?.is_managed() { Role::Member } else { Role::Owner };
    let reply = admit(tx, (conversation, &head), &new, first_role)?;
    consent::record_new(tx, conversation, actor.user(), &new);
    confirmed.iter().try_for_each(|user| consent::give(tx, conversation, user))?;
    notices::of_members(tx, conversation, actor.user(), Notice::Added, &new)?;
    Ok(reply)
}

/// Refuses users whom this actor, or a backend, may not add anywhere.
pub(crate) fn check_added<'a>(
    tx: &Tx<'_>,
    actor: Option<&UserId>,
    new: impl IntoIterator<Item = &'a UserId> + Copy,
) -> Result<(), Refusal> {
    check_not_deleted(tx, new)?;
    let Some(actor) = actor else { return Ok(()) };
    check_no_guest(tx, new)?;
    check_not_blocked(tx, actor, new)
}

/// Refuses unless a user who is not banned may join without being added.
pub(crate) fn check_open(
    tx: &Tx<'_>,
    user: &UserId,
    (conversation, head): (&ConversationId, &Head),
) -> Result<(), Refusal> {
    check_no_guest(tx, [user])?;
    if head.terms.is_open != Some(true) {
        return Err(forbidden("this conversation is not open: a member has to add you"));
    }
    Ok(check_not_archived(&tx.controls(conversation)?)?)
}

/// Lets a user join an open conversation.
pub(crate) fn join_open(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
) -> Result<Reply, Refusal> {
    let head = tx.require_conversation(conversation)?;
    check_not_deleted(tx, [user])?;
    if tx.membership(user, conversation)?.is_some() {
        consent::give(tx, conversation, user)?;
        return Ok(members_reply(tx.member_set(conversation)?.len()));
    }
    check_open(tx, user, (conversation, &head))?;
    let new = BTreeSet::from([user.clone()]);
    let reply = admit(tx, (conversation, &head), &new, Role::Member)?;
    notices::of_members(tx, conversation, Some(user), Notice::Joined, &new)?;
    Ok(reply)
}

/// Adds non-members, unless one is banned or there are too many. In an empty conversation, the first gets the role
/// `first_role`.
fn admit(
    tx: &mut Tx<'_>,
    (conversation, head): (&ConversationId, &Head),
    new: &BTreeSet<UserId>,
    first_role: Role,
) -> Result<Reply, Refusal> {
    if !tx.before(version::METADATA)
        && let Some(user) = tx.banned(conversation)?.intersection(new).next()
    {
        return Err(Rejection::banned(user).into());
    }
    let others = ensure_capacity(tx, (conversation, head), new)?;
    // This check can fail only under version 1, which has no streams.
    let audience = check_audience(tx, others, new.len())?;
    join(tx, conversation, new, audience, first_role)?;
    Ok(members_reply(others + new.len()))
}

/// Checks the member limit, and creates a shared event stream if the conversation becomes large. Returns the current
/// member count.
pub(crate) fn ensure_capacity(
    tx: &mut Tx<'_>,
    (conversation, head): (&ConversationId, &Head),
    new: &BTreeSet<UserId>,
) -> Result<usize, Refusal> {
    let others = tx.member_set(conversation)?.len();
    let count = others + new.len();
    let max = match tx.ledger.state.versioned.version {
        ..4 => MAX_MEMBERS_TOLD_OF_CHANGES,
        4..8 => MAX_MEMBERS_WITHOUT_STREAMS,
        8.. => MAX_MEMBERS,
    };
    check_size("members", count, max)?;
    check_member_count(head.retention, count)?;
    if count > tx.thresholds().stream_members && !tx.before(version::STREAMS) {
        check_fan_out(tx, conversation, new)?;
        tx.write(|to| to.create_stream(conversation));
        streams::apply::keep_pace(tx, conversation, others, new.len())?;
    }
    Ok(others)
}

/// Rejects new members if a send would then exceed the fan-out limit.
fn check_fan_out(
    tx: &Tx<'_>,
    conversation: &ConversationId,
    new: &BTreeSet<UserId>,
) -> Result<(), Refusal> {
    let mut fan_out = tx.fan_out_count(conversation)?;
    if fan_out + new.len() > MAX_FAN_OUT {
        for user in new {
            fan_out += usize::from(
                tx.subscriptions(user)?.as_slice().len() >= tx.thresholds().subscriptions,
            );
        }
    }
    let what = "members who are not converted yet or are in too many large conversations";
    Ok(check_size(what, fan_out, MAX_FAN_OUT)?)
}

pub(crate) fn join(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    new: &BTreeSet<UserId>,
    audience: Audience,
    first_role: Role,
) -> Result<(), Fault> {
    join_after(tx, conversation, new, (audience, first_role), &|_| None)
}

/// Like [`join`]. `earlier` names the message after which a user has joined, unless that is the newest.
pub(crate) fn join_after(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    new: &BTreeSet<UserId>,
    (audience, first_role): (Audience, Role),
    earlier: &dyn Fn(&UserId) -> Option<u64>,
) -> Result<(), Fault> {
    if new.is_empty() {
        return Ok(());
    }
    let slot = tx.conversation_slot(conversation)?;
    let ownerless = load_for_change(tx, slot, audience)? == 0;
    let (mut joining, joined_at_ms) = (Vec::with_capacity(new.len()), tx.now_ms());
    for (i, user) in new.iter().enumerate() {
        let role = stays::enter(tx, conversation, user)?;
        if let Some(after) = earlier(user) {
            stays::put_stay(tx, conversation, user, Stay { after, to: None })?;
        }
        let role = if ownerless && i == 0 && first_role.runs() { first_role } else { role };
        joining.push((user, tx.load_membership(user, conversation)?, role));
    }
    tx.write(|to| {
        let users = joining.iter().map(|(_, user, _)| *user);
        notify_others(to, slot, users, MemberChange::Joined, audience);
        for (id, user, role) in joining {
            match earlier(id) {
                Some(read) => {
                    let record = MembershipRecord { role, joined_at_ms, read };
                    to.join_as(slot, (id, user), record, read);
                }
                None => to.join(slot, (id, user), role),
            }
            to.notify_membership(user, slot, user, MemberChange::Joined);
        }
    });
    Ok(())
}

pub(crate) fn remove(
    tx: &mut Tx<'_>,
    actor: &Actor,
    conversation: &ConversationId,
    users: Vec<UserId>,
) -> Result<Reply, Refusal> {
    check_size("members in one command", users.len(), MAX_MEMBERS_PER_COMMAND)?;
    let users: BTreeSet<UserId> = users.into_iter().collect();
    if let Actor::User(user) = actor
        && users.len() == 1
        && users.contains(user)
    {
        return leave(tx, user, conversation);
    }
    let (_, actor_role) = permit(tx, actor.user(), conversation, Action::Remove)?;
    if actor.user().is_some_and(|user| users.contains(user)) {
        permit(tx, actor.user(), conversation, Action::Leave)?;
    }
    let mut departing = BTreeSet::new();
    for user in users {
        if let Some(membership) = tx.membership(&user, conversation)? {
            permit_removal((actor, actor_role), (&user, membership.role), decision_context(tx))?;
            departing.insert(user);
        }
    }
    let remaining = tx.member_set(conversation)?.len() - departing.len();
    let audience = check_audience(tx, remaining, departing.len())?;
    remove_members(tx, conversation, &departing, MemberChange::Removed, audience)?;
    notices::of_members(tx, conversation, actor.user(), Notice::Removed, &departing)?;
    Ok(members_reply(remaining))
}

pub(crate) fn leave(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
) -> Result<Reply, Refusal> {
    let head = tx.require_conversation(conversation)?;
    // A retry after a lost reply succeeds if the user has already left.
    if !tx.before(version::SETTLED_TIME)
        && tx.membership(user, conversation)?.is_none()
        && tx.departure(user, conversation)?.is_some()
        && head.kind != ConversationKind::Direct
        // After a name is reused, the departure may be its previous owner's. A membership range (`stay`) cannot be.
        && (tx.reuse(user)?.is_none() || tx.stay(conversation, user)?.to.is_some())
    {
        if !tx.before(version::CONCEALMENT) {
            return Ok(members_reply(0));
        }
        return Ok(members_reply(tx.member_set(conversation)?.len()));
    }
    permit(tx, Some(user), conversation, Action::Leave)?;
    let remaining = tx.member_set(conversation)?.len().saturating_sub(1);
    let audience = check_audience(tx, remaining, 1)?;
    let departing = BTreeSet::from([user.clone()]);
    remove_members(tx, conversation, &departing, MemberChange::Left, audience)?;
    notices::of_members(tx, conversation, Some(user), Notice::Left, &departing)?;
    Ok(members_reply(remaining))
}

/// Removes `departing`, who must all be members. Notifies them and the remaining members, and transfers ownership
/// if needed.
pub(crate) fn remove_members(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    departing: &BTreeSet<UserId>,
    change: MemberChange,
    audience: Audience,
) -> Result<(), Fault> {
    if departing.is_empty() {
        return Ok(());
    }
    let slot = tx.conversation_slot(conversation)?;
    load_for_change(tx, slot, audience)?;
    let mut leaving = Vec::with_capacity(departing.len());
    let mut next_owner = None;
    let now = tx.logical_time();
    for user in departing {
        let previous_departure =
            if now.is_some() { tx.departure(user, conversation)? } else { None };
        let is_owner = tx.membership(user, conversation)?.is_some_and(|it| it.role == Role::Owner);
        // A site hears from its hub who the next one is.
        if is_owner && !matches!(tx.ledger.place, Some(Place::Site(_))) {
            next_owner = self::next_owner(tx, conversation, departing)?;
        }
        stays::leave(tx, conversation, user)?;
        stays::forget_member(tx, conversation, user)?;
        leaving.push((user, tx.load_membership(user, conversation)?, previous_departure));
    }
    let next_owner = match next_owner {
        Some(next_owner) => Some((tx.load_membership(&next_owner, conversation)?, next_owner)),
        None => None,
    };
    tx.write(|to| {
        to.exclude_recipients(slot, leaving.iter().map(|(id, user, _)| (*id, *user)));
        notify_others(to, slot, leaving.iter().map(|(_, user, _)| *user), change, audience);
        for (id, user, previous_departure) in leaving {
            to.remove_member(slot, (id, user), change);
            if let Some(now) = now {
                to.record_departure(slot, user, previous_departure, now);
            }
            to.notify_membership(user, slot, user, change);
            to.emit(Effect::Parted { user: id.clone() });
        }
        if let Some((user, id)) = next_owner {
            to.set_role(slot, (&id, user), Role::Owner);
        }
    });
    sites::record_departures(tx);
    Ok(())
}

/// The next owner: an admin, else an unmuted member who is no guest, else anyone.
fn next_owner(
    tx: &Tx<'_>,
    conversation: &ConversationId,
    departing: &BTreeSet<UserId>,
) -> Result<Option<UserId>, Fault> {
    let remains = |user: &UserId| !departing.contains(user);
    let mut next_owner = tx.find_with_role(conversation, Role::Admin, remains)?;
    if next_owner.is_none() && !tx.before(version::PERMISSIONS) {
        next_owner = tx.find_member(conversation, |user, member| {
            Ok(remains(user)
                && !tx.access(user)?.is_guest()
                && (member.role != Role::Muted
                    || tx.muted_until_ms(conversation, user)? <= tx.now_ms()))
        })?;
    }
    if next_owner.is_none() {
        next_owner = tx.find_member(conversation, |user, _| Ok(remains(user)))?;
    }
    Ok(next_owner)
}

/// Notifies the remaining members of joins or departures, individually or with a single item.
fn notify_others(
    to: &mut Writer<'_>,
    slot_index: usize,
    users: impl Iterator<Item = usize>,
    change: MemberChange,
    audience: Audience,
) {
    match audience {
        Audience::All => users.for_each(|user| {
            let (conversation, user) = (slot(slot_index), slot(user));
            to.broadcast(slot_index, &HotContent::Member { conversation, user, change });
        }),
        Audience::Once if to.ledger.state.since(version::METADATA) => {
            notify_members(to, slot_index);
        }
        Audience::Once | Audience::Nobody => {}
    }
}

/// Notifies all members that the conversation has changed.
pub(crate) fn notify_members(to: &mut Writer<'_>, slot_index: usize) {
    let (conversation, change) = (slot(slot_index), ConversationChange::Changed);
    to.broadcast(slot_index, &HotContent::Conversation { conversation, change });
}

/// Loads what a change of a conversation's members touches; returns how many they are.
fn load_for_change(tx: &mut Tx<'_>, slot: usize, audience: Audience) -> Result<usize, Fault> {
    if audience == Audience::Nobody { tx.load_member_set(slot) } else { tx.load_members(slot) }
}

/// Who gets a queue item for a membership change, besides those who join or leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Audience {
    /// All members, one item per change.
    All,
    /// Individual items would exceed one command's limit and flood the queues. Since version 4 each member gets one
    /// item; before that, none.
    Once,
    /// Nobody. In a large conversation, such items would drown out the messages.
    Nobody,
}

/// Decides who is notified when `changed` members join or leave, given the number of other members.
pub(crate) fn check_audience(
    tx: &Tx<'_>,
    others: usize,
    changed: usize,
) -> Result<Audience, Rejection> {
    if others > MAX_MEMBERS_TOLD_OF_CHANGES {
        return Ok(Audience::Nobody);
    }
    let references = (others + 1).saturating_mul(changed);
    if !tx.before(version::EPOCHS) && references > MAX_FAN_OUT {
        return Ok(Audience::Once);
    }
    check_size("references", references, MAX_FAN_OUT)?;
    Ok(Audience::All)
}

pub(super) fn forbidden(reason: &str) -> Refusal {
    Rejection::Forbidden(reason.to_owned()).into()
}

pub(crate) fn members_reply(count: usize) -> Reply {
    Reply::Members { count: u32::try_from(count).expect("a conversation has few members") }
}
