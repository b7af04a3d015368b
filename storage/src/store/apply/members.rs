//! Who is in a conversation: joining, leaving, removal, and the end of a conversation.

use std::collections::BTreeSet;

use super::erase::check_there;
use super::permit::{acting, moment, permit};
use super::relate::check_welcome;
use super::release::check_crowd;
use super::{check_size, note};
use crate::Fault;
use crate::Gather as _;
use crate::command::{Actor, Effect, Rejection, Reply};
use crate::limits::{
    MAX_FAN_OUT, MAX_MEMBERS, MAX_MEMBERS_PER_COMMAND, MAX_MEMBERS_TOLD_OF_CHANGES,
};
use crate::model::{
    ConversationChange, ConversationId, ConversationKind, MemberChange, Members, Role, UserId,
};
use crate::store::hot::slot;
use crate::store::lookup::Lookup;
use crate::store::query::direct::Direct as _;
use crate::store::query::notes::Noted;
use crate::store::rights::{Act, permit_removal};
use crate::store::spans::HotContent;
use crate::store::tx::{Refusal, Tx};
use crate::store::writer::Writer;

pub(super) fn add(
    tx: &mut Tx<'_>,
    actor: &Actor,
    conversation: &ConversationId,
    users: Vec<UserId>,
) -> Result<Reply, Refusal> {
    check_size("members in one command", users.len(), MAX_MEMBERS_PER_COMMAND)?;
    let (head, _) = permit(tx, acting(actor), conversation, Act::Add)?;
    let mut new = BTreeSet::new();
    for user in users {
        if tx.membership(&user, conversation)?.is_none() {
            new.insert(user);
        }
    }
    check_there(tx, &new)?;
    if let Actor::User(actor) = actor {
        check_welcome(tx, actor, &new)?;
    }
    if tx.ledger.state.since(4)
        && let Some(user) = tx.banned(conversation)?.intersection(&new).next()
    {
        return Err(forbidden(&format!("{user} is banned from this conversation")));
    }
    let others = tx.crowd(conversation)?.len();
    let count = others + new.len();
    let most = if tx.ledger.state.since(4) { MAX_MEMBERS } else { MAX_MEMBERS_TOLD_OF_CHANGES };
    check_size("members", count, most)?;
    check_crowd(head.retention, count)?;
    let told = check_told(tx, others, new.len())?;
    join(tx, conversation, &new, told)?;
    Ok(members_reply(count))
}

pub(super) fn join(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    new: &BTreeSet<UserId>,
    told: Told,
) -> Result<(), Fault> {
    if new.is_empty() {
        return Ok(());
    }
    let place = tx.conversation_slot(conversation)?;
    let ownerless = load(tx, place, told)? == 0;
    let mut joining = Vec::with_capacity(new.len());
    for (i, user) in new.iter().enumerate() {
        let role = note::enter(tx, conversation, user)?;
        let role = if ownerless && i == 0 { Role::Owner } else { role };
        joining.push((user, tx.load_membership(user, conversation)?, role));
    }
    tx.write(|to| {
        let all = to.active.conversations[place].fan_out.clone();
        for member in all.into_iter().filter(|_| told == Told::All) {
            for (_, user, _) in &joining {
                to.tell(member.user as usize, place, *user, MemberChange::Joined);
            }
        }
        tell_of_many(to, place, told);
        for (id, user, role) in joining {
            to.join(place, (id, user), role);
            to.tell(user, place, user, MemberChange::Joined);
        }
    });
    Ok(())
}

pub(super) fn remove(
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
    let (_, own) = permit(tx, acting(actor), conversation, Act::Remove)?;
    let mut gone = BTreeSet::new();
    for user in users {
        if let Some(membership) = tx.membership(&user, conversation)? {
            permit_removal((actor, own), (&user, membership.role), moment(tx))?;
            gone.insert(user);
        }
    }
    let remaining = tx.crowd(conversation)?.len() - gone.len();
    let told = check_told(tx, remaining, gone.len())?;
    part(tx, conversation, &gone, MemberChange::Removed, told)?;
    Ok(members_reply(remaining))
}

pub(super) fn leave(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
) -> Result<Reply, Refusal> {
    let head = tx.live(conversation)?;
    // Who has left already, and asks again since the answer was lost, has what was asked for.
    if tx.ledger.state.since(2)
        && tx.membership(user, conversation)?.is_none()
        && tx.departure(user, conversation)?.is_some()
        && head.kind != ConversationKind::Direct
        // A deletion leaves the departures of a name's last owner, but not its stays.
        && (tx.reuse(user)?.is_none() || tx.stay(conversation, user)?.to.is_some())
    {
        return Ok(members_reply(tx.crowd(conversation)?.len()));
    }
    permit(tx, Some(user), conversation, Act::Leave)?;
    let remaining = tx.crowd(conversation)?.len().saturating_sub(1);
    let told = check_told(tx, remaining, 1)?;
    let gone = BTreeSet::from([user.clone()]);
    part(tx, conversation, &gone, MemberChange::Left, told)?;
    Ok(members_reply(remaining))
}

/// Ends the memberships of `gone`, who are all members: tells those who stay and those who go, and
/// hands on the ownership if it went.
pub(super) fn part(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    gone: &BTreeSet<UserId>,
    change: MemberChange,
    told: Told,
) -> Result<(), Fault> {
    if gone.is_empty() {
        return Ok(());
    }
    let place = tx.conversation_slot(conversation)?;
    load(tx, place, told)?;
    let mut leaving = Vec::with_capacity(gone.len());
    let mut heir = None;
    let now = tx.change();
    for user in gone {
        let left_before = if now.is_some() { tx.departure(user, conversation)? } else { None };
        if tx.membership(user, conversation)?.is_some_and(|one| one.role == Role::Owner) {
            let members = Noted::members(tx, conversation)?;
            heir = self::heir(tx, conversation, &members, gone)?;
        }
        note::leave(tx, conversation, user)?;
        note::forget_member(tx, conversation, user)?;
        leaving.push((user, tx.load_membership(user, conversation)?, left_before));
    }
    let heir = match heir {
        Some(heir) => Some((tx.load_membership(&heir, conversation)?, heir)),
        None => None,
    };
    tx.write(|to| {
        let slots = leaving.iter().map(|(_, user, _)| slot(*user)).gather();
        let all = to.active.conversations[place].fan_out.clone();
        to.pass_over(place, &slots);
        for member in all.iter().filter(|one| told == Told::All && !slots.contains(&one.user)) {
            for (_, user, _) in &leaving {
                to.tell(member.user as usize, place, *user, change);
            }
        }
        tell_of_many(to, place, told);
        for (id, user, left_before) in leaving {
            to.part(place, (id, user), change);
            if let Some(now) = now {
                to.depart(place, user, left_before, now);
            }
            to.tell(user, place, user, change);
            to.note(Effect::Parted { user: id.clone() });
        }
        if let Some((user, id)) = heir {
            to.set_role(place, (&id, user), Role::Owner);
        }
    });
    Ok(())
}

/// Who owns the conversation once its owner has gone with others: an admin, else a member who is not muted, else anyone.
fn heir(
    tx: &Tx<'_>,
    conversation: &ConversationId,
    members: &Members,
    gone: &BTreeSet<UserId>,
) -> Result<Option<UserId>, Fault> {
    let staying = || members.iter().filter(|(user, _)| !gone.contains(*user));
    if let Some((admin, _)) = staying().find(|(_, member)| member.role == Role::Admin) {
        return Ok(Some(admin.clone()));
    }
    if tx.ledger.state.since(7) {
        for (user, member) in staying() {
            if member.role != Role::Muted || tx.muted_until_ms(conversation, user)? <= tx.now_ms() {
                return Ok(Some(user.clone()));
            }
        }
    }
    Ok(staying().next().map(|(user, _)| user.clone()))
}

pub(super) fn delete(tx: &mut Tx<'_>, conversation: &ConversationId) -> Result<Reply, Refusal> {
    tx.live(conversation)?;
    let place = tx.conversation_slot(conversation)?;
    tx.load_crowd(place)?;
    let members = Noted::members(tx, conversation)?;
    let users: Vec<UserId> = members.keys().cloned().collect();
    // The list is copied on its change only if somebody else holds it.
    drop(members);
    note::forget_conversation(tx, conversation)?;
    let mut leaving = Vec::with_capacity(users.len());
    for user in &users {
        note::forget_member(tx, conversation, user)?;
        leaving.push((user, tx.load_membership(user, conversation)?));
    }
    tx.write(|to| {
        to.active.conversations[place].fan_out.clear();
        for (id, user) in leaving {
            to.part(place, (id, user), MemberChange::Removed);
            to.tell(user, place, user, MemberChange::Removed);
            to.note(Effect::Parted { user: id.clone() });
        }
        to.delete_conversation(place);
    });
    Ok(Reply::Deleted)
}

/// Tells all members at once that there are others now, where they are not told of each.
fn tell_of_many(to: &mut Writer<'_>, place: usize, told: Told) {
    if told == Told::Once && to.ledger.state.since(4) {
        tell_members(to, place);
    }
}

/// Tells all members that their conversation is to be looked at again.
pub(super) fn tell_members(to: &mut Writer<'_>, place: usize) {
    let (conversation, change) = (slot(place), ConversationChange::Changed);
    for member in to.active.conversations[place].fan_out.clone() {
        to.refer(member.user as usize, HotContent::Conversation { conversation, change });
    }
}

/// Loads what a change of a conversation's members touches; returns how many they are.
fn load(tx: &mut Tx<'_>, place: usize, told: Told) -> Result<usize, Fault> {
    if told == Told::Nobody { tx.load_crowd(place) } else { tx.load_members(place) }
}

/// Who learns in a queue item of a change of the members, besides those who join or leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Told {
    /// All members, of each.
    All,
    /// These would be more items than one command may write, and hundreds at once that nobody reads: since the fourth
    /// rules all members get one, before none.
    Once,
    /// Nobody, in a large conversation: where one comes or goes each second, its members would read of little else.
    Nobody,
}

/// Who is told where `changed` members join or leave beside so many others.
pub(super) fn check_told(tx: &Tx<'_>, others: usize, changed: usize) -> Result<Told, Rejection> {
    if others > MAX_MEMBERS_TOLD_OF_CHANGES {
        return Ok(Told::Nobody);
    }
    let references = (others + 1).saturating_mul(changed);
    if tx.ledger.state.since(2) && references > MAX_FAN_OUT {
        return Ok(Told::Once);
    }
    check_size("references", references, MAX_FAN_OUT)?;
    Ok(Told::All)
}

pub(super) fn forbidden(reason: &str) -> Refusal {
    Rejection::Forbidden(reason.to_owned()).into()
}

fn members_reply(count: usize) -> Reply {
    Reply::Members { count: u32::try_from(count).expect("a conversation has few members") }
}
