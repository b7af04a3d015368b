//! Applies the hub's memberships at a site.
//!
//! A member joins only once the site has all messages from before its stay, so a conversation that hides its past hides them here too.

use std::collections::{BTreeMap, BTreeSet};

use super::{Holding, live};
use crate::members::apply::{self, Audience};
use crate::members::query::MemberLookup as _;
use crate::members::{MemberChange, Role, Stay, stays};
use crate::model::{ConversationId, UserId};
use crate::notifications::{PreferencesUpdate, preferences};
use crate::sites::{MemberState, Place, Subject, keys, positions, wants};
use crate::store::lookup::Lookup as _;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};
use crate::users::query::DeletionLookup as _;
use crate::{Fault, conversations, members};

/// In place of the hub's stay, for a member whom the site has admitted itself.
const EARLY: u64 = u64::MAX;

/// Records that a member has joined here before the hub has said where.
pub(in crate::sites) fn mark_early(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    user: &UserId,
) -> Result<(), Fault> {
    metadata::put_value(tx, keys::hub_stay(id, user), Some(&EARLY))
}

/// Removes those of these users whom only the site has admitted.
pub(super) fn remove_early(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    users: &[UserId],
) -> Result<(), Refusal> {
    let mut early = BTreeSet::new();
    for user in users {
        early.extend((hub_stay(tx, id, user)? == EARLY).then(|| user.clone()));
    }
    remove(tx, id, &early, true)
}

/// Copies a person's choice of notifications, unless that person may have made one here.
pub(in crate::sites) fn quiet(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    user: &UserId,
    has_mentions: bool,
) -> Result<(), Refusal> {
    let Some(held) = live(tx, id)? else { return Ok(()) };
    let has_devices = tx.user(user)?.is_some_and(|it| it.devices > 0);
    if tx.membership(user, id)?.is_none() || has_devices && !held.is_new {
        return Ok(());
    }
    let off = PreferencesUpdate { notifications: Some(false), ..PreferencesUpdate::default() };
    match has_mentions {
        true => preferences::notify_of_mentions(tx, user, id).map(drop),
        false => preferences::update(tx, user, id, off).map(drop),
    }
}

/// Removes a departing member's record.
pub(crate) fn forget_stay(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    user: &UserId,
) -> Result<(), Fault> {
    match tx.ledger.place {
        Some(Place::Site(_)) => metadata::put(tx, keys::hub_stay(id, user), None),
        _ => Ok(()),
    }
}

/// The hub's newest message when a member joined.
fn hub_stay(tx: &Tx<'_>, id: &ConversationId, user: &UserId) -> Result<u64, Fault> {
    tx.decoded_or_default("a member's stay at the hub", &keys::hub_stay(id, user))
}

/// Whether the conversation hides the hub's message with this sequence from a member.
pub(super) fn is_hidden_from_any(
    tx: &Tx<'_>,
    id: &ConversationId,
    seq: u64,
) -> Result<bool, Fault> {
    if tx.head(id)?.is_none_or(|head| head.terms.hides_past != Some(true)) {
        return Ok(false);
    }
    for (user, _) in tx.members_after(id, None, usize::MAX)? {
        if hub_stay(tx, id, &user)? >= seq {
            return Ok(true);
        }
    }
    Ok(false)
}

pub(in crate::sites) fn set_one(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    user: UserId,
    state: Option<MemberState>,
) -> Result<(), Refusal> {
    let Some(held) = live(tx, id)? else { return Ok(()) };
    match state {
        Some(state) => set(tx, (id, held), BTreeSet::new(), vec![(user, state)]),
        None if tx.membership(&user, id)?.is_some() => {
            set(tx, (id, held), [user].into(), Vec::new())
        }
        None => Ok(()),
    }
}

pub(in crate::sites) fn set_range(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    after: Option<&UserId>,
    members: Vec<(UserId, MemberState)>,
    is_last: bool,
) -> Result<(), Refusal> {
    let Some(held) = live(tx, id)? else { return Ok(()) };
    let listed: BTreeSet<&UserId> = members.iter().map(|(user, _)| user).collect();
    let (mut gone, mut after) = (BTreeSet::new(), after.cloned());
    'pages: while let page @ [.., (last, _)] =
        &tx.members_after(id, after.as_ref(), members.len().max(64))?[..]
    {
        for (user, _) in page {
            if !is_last && listed.last().is_none_or(|last| user > last) {
                break 'pages;
            }
            gone.extend((!listed.contains(user)).then(|| user.clone()));
        }
        after = Some(last.clone());
    }
    set(tx, (id, held), gone, members)
}

fn set(
    tx: &mut Tx<'_>,
    (id, held): (&ConversationId, Holding),
    absent: BTreeSet<UserId>,
    members: Vec<(UserId, MemberState)>,
) -> Result<(), Refusal> {
    let is_undecided = |tx: &Tx<'_>, user: &UserId| {
        wants::is_undecided(tx, Subject::Member(id.clone(), user.clone()))
    };
    let mut gone = BTreeSet::new();
    for user in absent {
        gone.extend((!is_undecided(tx, &user)?).then_some(user));
    }
    let (mut joining, mut present) = (BTreeMap::new(), Vec::new());
    for (user, state) in members {
        if tx.deletion(&user)?.is_some_and(|it| it.successor != user) || is_undecided(tx, &user)? {
            continue;
        }
        let is_member = tx.membership(&user, id)?.is_some();
        let stay = hub_stay(tx, id, &user)?;
        if stay == EARLY {
            if state.after <= held.last {
                confirm_early(tx, id, &user, state.after)?;
            }
            present.push((user, state));
            continue;
        }
        // Nobody leaves a direct conversation and returns.
        let stays = is_member && (stay == state.after || id.is_direct());
        if is_member && !stays {
            gone.insert(user.clone());
        }
        // Otherwise its own event follows those messages.
        if !stays && state.after > held.last && !id.is_direct() {
            continue;
        }
        joining.extend((!stays).then(|| (user.clone(), state.after)));
        present.push((user, state));
    }
    remove(tx, id, &gone, true)?;
    let head = tx.require_conversation(id)?;
    let new: BTreeSet<UserId> = joining.keys().cloned().collect();
    let others = apply::ensure_capacity(tx, (id, &head), &new)?;
    let audience =
        if held.is_new { Audience::Nobody } else { apply::check_audience(tx, others, new.len())? };
    // In a first fill the order is the hub's, and its history is unread until the hub says otherwise.
    let joined_after = |user: &UserId| {
        let after = joining.get(user).filter(|_| held.is_new)?;
        Some(head.tail.saturating_sub(held.last.saturating_sub(*after)))
    };
    apply::join_after(tx, id, &new, (audience, Role::Member), &joined_after)?;
    let mut has_changed = false;
    for (user, state) in present {
        if new.contains(&user) && !id.is_direct() {
            put_hub_stay(tx, id, &user, state.after)?;
        }
        has_changed |= set_role(tx, id, &user, state)? && !new.contains(&user);
    }
    // A block shows as a mute, and is not announced.
    if has_changed && !id.is_direct() {
        let slot = tx.conversation_slot(id)?;
        tx.load_members(slot)?;
        tx.write(|to| conversations::update::notify_changed(to, slot));
    }
    Ok(())
}

fn put_hub_stay(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    user: &UserId,
    after: u64,
) -> Result<(), Fault> {
    metadata::put_value(tx, keys::hub_stay(id, user), Some(&after).filter(|it| **it > 0))
}

/// Moves an early member's stay behind the messages that the hub had before, in case the conversation comes to hide its past.
fn confirm_early(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    user: &UserId,
    after: u64,
) -> Result<(), Fault> {
    put_hub_stay(tx, id, user, after)?;
    let after = positions::last_up_to(tx, id, tx.stay(id, user)?.after, after)?;
    stays::put_stay(tx, id, user, Stay { after, to: None })
}

/// Returns whether the role has changed.
fn set_role(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    user: &UserId,
    state: MemberState,
) -> Result<bool, Fault> {
    let until_ms = (state.muted_ms > 0).then(|| tx.now_ms().saturating_add(state.muted_ms));
    metadata::put_value(tx, members::keys::muted(id, user), until_ms.as_ref())?;
    if tx.membership(user, id)?.is_none_or(|it| it.role == state.role) {
        return Ok(false);
    }
    let slot = tx.conversation_slot(id)?;
    tx.load_member_set(slot)?;
    let member = tx.load_membership(user, id)?;
    tx.write(|to| to.set_role(slot, (user, member), state.role));
    Ok(true)
}

pub(super) fn remove(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    users: &BTreeSet<UserId>,
    tells_others: bool,
) -> Result<(), Refusal> {
    let remaining = tx.member_set(id)?.len() - users.len();
    let audience = if tells_others {
        apply::check_audience(tx, remaining, users.len())?
    } else {
        Audience::Nobody
    };
    Ok(apply::remove_members(tx, id, users, MemberChange::Removed, audience)?)
}
