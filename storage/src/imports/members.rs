//! Opens an imported conversation, and adds its members with their original roles, read positions
//! and preferences.

use std::collections::BTreeSet;

use super::MAX_STEP_MEMBERS;
use super::apply::{check_users, require};
use super::model::{Description, ImportedMember};
use super::record::{ImportRecord, Stage};
use crate::command::Rejection;
use crate::conversations::keys::Names;
use crate::conversations::update::{check_data, check_direct_terms};
use crate::conversations::{
    Card, ConversationChange, MAX_NAME_BYTES, MAX_PICTURE_BYTES, MAX_PINNED, Terms, index,
};
use crate::files::{FileId, holders};
use crate::governance::Controls;
use crate::members::apply::ensure_capacity;
use crate::members::query::MemberLookup as _;
use crate::members::{MAX_BANNED, MembershipRecord, Role, Stay, moderation, stays};
use crate::messages::send::check_ttl;
use crate::messages::{MAX_MENTIONS_KEPT, MAX_OWN_UNREAD};
use crate::model::{ConversationId, UserId};
use crate::notifications::Preferences;
use crate::queues::spans::HotContent;
use crate::relations::RelationLookup as _;
use crate::retention::Retention;
use crate::store::apply::check_len;
use crate::store::apply::check_size;
use crate::store::hot::slot;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::put_value;
use crate::store::tx::{Refusal, Tx};
use crate::users::{Trace, traces};
use crate::{Fault, conversations, files, members, messages, notifications};

pub(super) type Importing<'a> = (&'a ConversationId, &'a ImportRecord);

pub(super) fn check_direct(
    (id, users): (&ConversationId, &[UserId; 2]),
    description: &Description,
    members: &[ImportedMember],
    is_last: bool,
) -> Result<(), Rejection> {
    let named: BTreeSet<_> = members.iter().map(|member| &member.user).collect();
    require(
        is_last && named == BTreeSet::from_iter(users),
        "a direct conversation gets exactly its users, in one step",
    )?;
    let Description { picture, data, terms, banned, .. } = description;
    if id.is_keyed_direct() {
        check_direct_terms(*terms, &Controls::default())?;
        return require(banned.is_empty(), "a direct conversation has no `banned`");
    }
    require(
        picture.is_none() && data.is_empty() && *terms == Terms::default() && banned.is_empty(),
        "a direct conversation has no `picture`, `data`, `terms` or `banned`",
    )
}

pub(super) fn open(
    tx: &mut Tx<'_>,
    (id, record): Importing<'_>,
    description: Description,
    members: &[ImportedMember],
    unread: &BTreeSet<UserId>,
) -> Result<(), Refusal> {
    check_description(tx, record, &description)?;
    let Description { created_at_ms, name, picture, data, terms, retention, pinned, banned } =
        description;
    let holder = files::keys::conversation_picture(id);
    let file = picture.as_deref().and_then(FileId::of_picture);
    holders::check_picture(tx, None, &holder, file)?;
    let new = validate_members(tx, (id, record), members, &banned)?;

    holders::set_picture(tx, holder, file)?;
    let pinned = pinned.iter().map(|number| record.base + number).collect();
    let card = Card { version: 0, picture: picture.filter(|it| !it.is_empty()), data, pinned };
    put_value(tx, conversations::keys::card(id), Some(&card).filter(|it| **it != Card::default()))?;
    moderation::put_banned(tx, id, &banned)?;
    for user in &banned {
        traces::set(tx, user, &Trace::Banned(id.clone()), true)?;
    }
    if !id.is_derived() {
        index::rename(tx, (Names::Conversations, id.as_str()), None, name.as_deref())?;
    }
    if retention != Retention::Forever {
        crate::retention::default::record_choice(tx, id, retention, true)?;
    }
    let slot = tx.conversation_slot(id)?;
    tx.write(|to| {
        to.change_conversation(slot, |it| {
            (it.created_at_ms, it.name, it.terms, it.retention) =
                (created_at_ms, name, terms, retention);
            // A message's own lifetime must never be taken for the conversation's.
            it.released.former =
                it.released.former.or(retention.ttl_ms().map(|ms| (record.base, ms)));
        });
    });
    Ok(join(tx, (id, record), &new, unread)?)
}

pub(super) fn add(
    tx: &mut Tx<'_>,
    (id, record): Importing<'_>,
    members: &[ImportedMember],
    unread: &BTreeSet<UserId>,
) -> Result<(), Refusal> {
    let banned = tx.banned(id)?;
    let new = validate_members(tx, (id, record), members, &banned)?;
    Ok(join(tx, (id, record), &new, unread)?)
}

fn check_description(
    tx: &Tx<'_>,
    record: &ImportRecord,
    description: &Description,
) -> Result<(), Refusal> {
    check_len("bytes of the name", description.name.as_ref(), MAX_NAME_BYTES)?;
    check_len("bytes of `picture`", description.picture.as_deref(), MAX_PICTURE_BYTES)?;
    check_data(&description.data)?;
    check_size("pinned messages", description.pinned.len(), MAX_PINNED)?;
    check_size("banned users", description.banned.len(), MAX_BANNED)?;
    check_ttl(description.retention.ttl_ms())?;
    let awaits_delivery = matches!(description.retention, Retention::UntilDelivered { .. });
    require(!awaits_delivery, "`until_delivered` would delete the imported messages at once")?;
    require(description.created_at_ms <= tx.now_ms(), "a time is in the future")?;
    let valid_pins =
        description.pinned.iter().filter(|number| (1..=record.position.messages).contains(number));
    require(
        BTreeSet::from_iter(valid_pins).len() == description.pinned.len(),
        "a pin is unknown or repeated",
    )?;
    check_users(tx, &description.banned, record.began_ms)
}

/// A step's final validation. Returns the joining members with their roles.
fn validate_members<'a>(
    tx: &mut Tx<'_>,
    (id, record): Importing<'_>,
    members: &'a [ImportedMember],
    banned: &BTreeSet<UserId>,
) -> Result<Vec<(&'a ImportedMember, Role)>, Refusal> {
    check_size("members in one step", members.len(), MAX_STEP_MEMBERS)?;
    let (mut new, mut users, is_opening) =
        (Vec::new(), BTreeSet::new(), record.stage == Stage::Held);
    for (index, member) in members.iter().enumerate() {
        let user = &member.user;
        check_member(member, record.position.messages, tx.now_ms())?;
        check_users(tx, [user], record.began_ms)?;
        let has_joined =
            !is_opening && (tx.membership(user, id)?.is_some() || tx.stay(id, user)?.to.is_some());
        if has_joined || banned.contains(user) || !users.insert(user.clone()) {
            continue;
        }
        let role = match member.role {
            _ if id.is_direct() => match members.iter().find(|other| other.user != *user) {
                Some(other) if id.is_derived() && tx.is_blocked_by(user, &other.user)? => {
                    Role::Muted
                }
                // The peer is a deleted user's placeholder, which is marked as such only after its
                // files are uploaded.
                Some(other)
                    if other.user.may_be_successor()
                        && member.muted_until_ms == u64::MAX
                        && super::corrections::is_active(tx) =>
                {
                    Role::Muted
                }
                _ => Role::Member,
            },
            Role::Owner if is_opening && index == 0 => Role::Owner,
            Role::Owner | Role::Admin => Role::Admin,
            _ if member.muted_until_ms > tx.now_ms() => Role::Muted,
            _ => Role::Member,
        };
        new.push((member, role));
    }
    if !id.is_direct() {
        let head = tx.require_conversation(id)?;
        ensure_capacity(tx, (id, &head), &users)?;
    }
    Ok(new)
}

fn check_member(member: &ImportedMember, messages: u64, now_ms: u64) -> Result<(), Rejection> {
    let ImportedMember { joined_after, read, cleared_to, own, mentions, .. } = member;
    check_size("own unread messages", own.len(), MAX_OWN_UNREAD)?;
    check_size("unread mentions", mentions.len(), MAX_MENTIONS_KEPT)?;
    require(member.joined_at_ms <= now_ms, "a time is in the future")?;
    let are_unread = own.iter().chain(mentions).all(|number| read < number && *number <= messages);
    require(
        are_unread && joined_after.max(cleared_to) <= read && *read <= messages,
        "a member's positions do not fit the messages or its read position",
    )
}

/// Adds the members, and queues one `conversation` item for each. A `joined` item would move the
/// conversation to the top of the member's list. Only imports put `Created` in a user's queue, so
/// bots can skip it.
fn join(
    tx: &mut Tx<'_>,
    (id, record): Importing<'_>,
    new: &[(&ImportedMember, Role)],
    unread: &BTreeSet<UserId>,
) -> Result<(), Fault> {
    let slot_index = tx.conversation_slot(id)?;
    tx.load_member_set(slot_index)?;
    let mut users = Vec::with_capacity(new.len());
    for &(member, role) in new {
        put_metadata(tx, (id, record), member, role, unread.contains(&member.user))?;
        users.push(tx.load_membership(&member.user, id)?);
    }
    tx.write(|to| {
        for (&(member, role), user) in new.iter().zip(users) {
            let (joined_at_ms, read) = (member.joined_at_ms, record.base + member.read);
            let membership = MembershipRecord { role, joined_at_ms, read };
            to.join_as(
                slot_index,
                (&member.user, user),
                membership,
                record.base + member.joined_after,
            );
            to.journals.silent_joins.push((member.user.clone(), id.clone()), to.thresholds);
            let (conversation, change) = (slot(slot_index), ConversationChange::Created);
            to.enqueue(user, HotContent::Conversation { conversation, change });
        }
    });
    Ok(())
}

fn put_metadata(
    tx: &mut Tx<'_>,
    (id, record): Importing<'_>,
    member: &ImportedMember,
    role: Role,
    is_unread: bool,
) -> Result<(), Fault> {
    let (user, base) = (&member.user, record.base);
    stays::put_stay(tx, id, user, Stay { after: base + member.joined_after, to: None })?;
    if role == Role::Muted && !id.is_direct() {
        put_value(tx, members::keys::muted(id, user), Some(&member.muted_until_ms))?;
    }
    let preferences = Preferences {
        is_quiet: member.is_quiet || member.mentions_only,
        is_pinned: member.is_pinned,
        hidden_at: member.is_hidden.then_some(base + record.position.messages),
        unread_at: is_unread.then_some(base + member.read),
        cleared_to: if member.cleared_to == 0 { 0 } else { base + member.cleared_to },
    };
    if preferences != Preferences::default() {
        put_value(tx, notifications::keys::preferences(id, user), Some(&preferences))?;
    }
    if member.mentions_only {
        put_value(tx, notifications::keys::mentions_only(id, user), Some(&true))?;
    }
    for (key, numbers) in [
        (messages::keys::own_unread(user, id), &member.own),
        (messages::keys::mentions(user, id), &member.mentions),
    ] {
        if !numbers.is_empty() {
            put_value(tx, key, Some(&Vec::from_iter(numbers.iter().map(|number| base + number))))?;
        }
    }
    Ok(())
}
