//! Command handlers that change a member's role, and that mute or ban a user.

use std::collections::BTreeSet;

use super::apply::{check_audience, forbidden, remove_members};
use super::keys;
use super::limits::MAX_BANNED;
use super::model::{MemberChange, MuteOrBan, Role};
use super::query::MemberLookup as _;
use super::rights::{Action, permit, permit_mute_or_ban};
use crate::command::{Actor, Rejection, Reply};
use crate::conversations::ConversationChange;
use crate::conversations::update::notify_changed;
use crate::governance::{GovernanceLookup as _, Switch};
use crate::messages::notices::{self, Notice};
use crate::model::{ConversationId, UserId};
use crate::queues::spans::HotContent;
use crate::store::apply::check_size;
use crate::store::hot::slot;
use crate::store::lookup::Lookup as _;
use crate::store::metadata;
use crate::store::tx::{Refusal, Tx};
use crate::streams::read::StreamLookup as _;
use crate::users::Trace;
use crate::users::access::AccessLookup as _;
use crate::users::query::DeletionLookup as _;
use crate::{Fault, codec, sites, users, version};

pub(crate) fn mute_or_ban(
    tx: &mut Tx<'_>,
    actor: &Actor,
    conversation: &ConversationId,
    user: &UserId,
    request: MuteOrBan,
) -> Result<Reply, Refusal> {
    permit(tx, actor.user(), conversation, Action::MuteOrBan)?;
    let role = tx.membership(user, conversation)?.map(|membership| membership.role);
    permit_mute_or_ban(role)?;
    match (request, role) {
        (MuteOrBan::Muted { .. }, None) => return Err(Rejection::NotAMember.into()),
        (MuteOrBan::Muted { until_ms }, Some(role)) => {
            mute(tx, conversation, user, role, until_ms)?;
        }
        (MuteOrBan::Banned { on }, _) => ban(tx, (actor, conversation), user, role.is_some(), on)?,
    }
    Ok(Reply::Done)
}

fn mute(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    user: &UserId,
    current: Role,
    until_ms: u64,
) -> Result<(), Refusal> {
    let is_muted = until_ms > tx.now_ms();
    let role = if is_muted { Role::Muted } else { Role::Member };
    if role == current && (!is_muted || tx.muted_until_ms(conversation, user)? == until_ms) {
        return Ok(());
    }
    let value = is_muted.then(|| codec::encode(&until_ms).into());
    metadata::put(tx, keys::muted(conversation, user), value)?;
    let slot_index = tx.conversation_slot(conversation)?;
    tx.load_member_set(slot_index)?;
    let member = tx.load_membership(user, conversation)?;
    tx.write(|to| {
        let (conversation, change) = (slot(slot_index), ConversationChange::Changed);
        to.enqueue(member, HotContent::Conversation { conversation, change });
        to.push_feed(HotContent::Conversation { conversation, change });
        to.set_role(slot_index, (user, member), role);
    });
    Ok(())
}

fn ban(
    tx: &mut Tx<'_>,
    (actor, conversation): (&Actor, &ConversationId),
    user: &UserId,
    is_member: bool,
    on: bool,
) -> Result<(), Refusal> {
    if on && !tx.before(version::FULL_DELETION) {
        users::delete::check_not_deleted(tx, [user])?;
    }
    let mut banned = tx.banned(conversation)?;
    let changes = if on { banned.insert(user.clone()) } else { banned.remove(user) };
    if !changes {
        return Ok(());
    }
    check_size("banned users", banned.len(), MAX_BANNED)?;
    if is_member {
        let audience = check_audience(tx, tx.member_set(conversation)?.len() - 1, 1)?;
        let leaving = BTreeSet::from([user.clone()]);
        remove_members(tx, conversation, &leaving, MemberChange::Removed, audience)?;
        notices::of_members(tx, conversation, actor.user(), Notice::Removed, &leaving)?;
    }
    put_banned(tx, conversation, &banned)?;
    users::traces::set(tx, user, &Trace::Banned(conversation.clone()), on)?;
    if tx.controls(conversation)?.is_on(Switch::Listed) {
        sites::registry::record_listing(tx)?;
    }
    let conversation = slot(tx.conversation_slot(conversation)?);
    let change = ConversationChange::Changed;
    tx.write(|to| to.push_feed(HotContent::Conversation { conversation, change }));
    Ok(())
}

/// Replaces a site's copy of the bans.
pub(crate) fn replace_banned(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    users: Vec<UserId>,
) -> Result<(), Fault> {
    let mut banned = BTreeSet::new();
    for user in users {
        banned.extend(tx.deletion(&user)?.is_none().then_some(user));
    }
    for user in tx.banned(conversation)?.symmetric_difference(&banned) {
        users::traces::set(tx, user, &Trace::Banned(conversation.clone()), banned.contains(user))?;
    }
    put_banned(tx, conversation, &banned)
}

pub(crate) fn put_banned(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    banned: &BTreeSet<UserId>,
) -> Result<(), Fault> {
    let value = (!banned.is_empty()).then(|| codec::encode(banned).into());
    metadata::put(tx, keys::banned(conversation), value)
}

pub(crate) fn set_role(
    tx: &mut Tx<'_>,
    actor: &Actor,
    conversation: &ConversationId,
    user: &UserId,
    role: Role,
) -> Result<Reply, Refusal> {
    permit(tx, actor.user(), conversation, Action::SetRole)?;
    let current = tx.require_membership(user, conversation)?.role;
    if current == role || (current, role) == (Role::Muted, Role::Member) {
        return Ok(Reply::Done);
    }
    if role == Role::Owner && tx.controls(conversation)?.is_managed() {
        return Err(forbidden("a managed conversation has no owner"));
    }
    if role.runs() && tx.access(user)?.is_guest() {
        return Err(Rejection::guest().into());
    }
    if current == Role::Owner {
        return Err(forbidden("an owner hands the conversation over to somebody else"));
    }
    let slot = tx.conversation_slot(conversation)?;
    tx.load_members(slot)?;
    let owner =
        if role == Role::Owner { tx.find_with_role(conversation, role, |_| true)? } else { None };
    let mut changes = vec![(user, tx.load_membership(user, conversation)?, role)];
    if let Some(owner) = &owner {
        changes.push((owner, tx.load_membership(owner, conversation)?, Role::Admin));
    }
    tx.write(|to| {
        notify_changed(to, slot);
        for (id, user, role) in changes {
            to.set_role(slot, (id, user), role);
        }
    });
    if role == Role::Owner {
        let new = BTreeSet::from([user.clone()]);
        notices::of_members(tx, conversation, actor.user(), Notice::Owner, &new)?;
    }
    Ok(Reply::Done)
}
