//! Guests and bots. A user's kind is part of its [`Access`].
//!
//! Only a backend brings a guest into a conversation. From there it reaches the other members, and they reach it.

use serde::{Deserialize, Serialize};

use super::UserChange;
use super::access::{self, Access, AccessLookup as _};
use super::delete::check_not_deleted;
use crate::Fault;
use crate::catalogue::Kind;
use crate::command::{Command, Effect, Rejection, Reply};
use crate::limits::MAX_PAGE;
use crate::model::UserId;
use crate::queues::spans::HotContent;
use crate::sites::Place;
use crate::store::hot::slot;
use crate::store::keys::{all_of, with_number};
use crate::store::lookup::Lookup;
use crate::store::query::lists::MembershipLookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, View, metadata};

/// The guests that one command ends.
const GUESTS_PER_STEP: usize = 64;

/// What sets a user apart from ordinary ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum UserKind {
    Guest {
        /// When its access ends, in milliseconds since the Unix epoch.
        until_ms: Option<u64>,
    },
    /// A program that writes under a name.
    Bot,
}

/// The entry of a guest whose end is still to be announced to the nodes.
fn end_key(user: &UserId, until_ms: u64) -> Vec<u8> {
    [&with_number(all_of(Kind::GuestEnd), until_ms), user.as_str().as_bytes()].concat()
}

pub(crate) fn set(
    tx: &mut Tx<'_>,
    user: &UserId,
    kind: Option<UserKind>,
) -> Result<Reply, Refusal> {
    check_not_deleted(tx, [user])?;
    if tx.access(user)?.kind == kind {
        return Ok(Reply::Done);
    }
    // Only a user who exists can be deleted, which removes the kind.
    tx.user_slot(user)?;
    store(tx, user, kind)?;
    recheck_sessions(tx, user)?;
    if tx.ledger.place == Some(Place::Hub) {
        // The sites copy the kind with the profile.
        let user = slot(tx.user_slot(user)?);
        tx.write(|to| to.push_feed(HotContent::User { user, change: UserChange::Profile }));
    }
    tx.write(|to| {
        to.emit(Effect::Parted { user: user.clone() });
        to.emit(Effect::Noted { about: MetadataKey::User(user.clone()) });
    });
    Ok(Reply::Done)
}

pub(super) fn store(tx: &mut Tx<'_>, user: &UserId, kind: Option<UserKind>) -> Result<(), Fault> {
    let old = tx.access(user)?;
    let new = Access { kind, ..old };
    if let Some(until_ms) = old.ends_ms() {
        metadata::put(tx, end_key(user, until_ms), None)?;
    }
    if let Some(until_ms) = new.ends_ms() {
        metadata::put_value(tx, end_key(user, until_ms), Some(&(user, until_ms)))?;
    }
    access::put(tx, user, new)
}

fn recheck_sessions(tx: &mut Tx<'_>, user: &UserId) -> Result<(), Fault> {
    access::count_change(tx, user)?;
    tx.write(|to| to.emit(Effect::SignedOut { user: user.clone() }));
    Ok(())
}

/// The first guests whose time is up, each with that time.
fn due(store: &impl Lookup, now_ms: u64, limit: usize) -> Result<Vec<(UserId, u64)>, Fault> {
    let entries = store.metadata_after(all_of(Kind::GuestEnd), &[], limit)?;
    let ends = entries.iter().map(|(_, value)| metadata::read("a guest's end", value));
    let mut ends: Vec<(UserId, u64)> = ends.collect::<Result<_, _>>()?;
    ends.retain(|(_, until_ms)| *until_ms <= now_ms);
    Ok(ends)
}

/// A new request is refused from a guest's end on. An open connection checks its token only after a change, which this makes.
pub(crate) fn end_guests(tx: &mut Tx<'_>) -> Result<Reply, Refusal> {
    for (user, until_ms) in due(tx, tx.ledger.state.shown_ms(), GUESTS_PER_STEP)? {
        metadata::put(tx, end_key(&user, until_ms), None)?;
        recheck_sessions(tx, &user)?;
    }
    Ok(Reply::Done)
}

/// Refuses if one of these users is a guest, unless a backend acts.
pub(crate) fn check_no_guest<'a>(
    tx: &Tx<'_>,
    users: impl IntoIterator<Item = &'a UserId>,
) -> Result<(), Refusal> {
    for user in users {
        if !tx.ledger.by_backend && tx.access(user)?.is_guest() {
            return Err(Rejection::guest().into());
        }
    }
    Ok(())
}

/// Refuses if one of two users is a guest who shares no group or channel with the other, unless a backend acts.
pub(crate) fn check_reach(tx: &Tx<'_>, user: &UserId, other: &UserId) -> Result<(), Refusal> {
    for (guest, other) in [(user, other), (other, user)] {
        if !tx.ledger.by_backend
            && guest != other
            && tx.access(guest)?.is_guest()
            && !shares_group(tx, guest, other)?
        {
            return Err(Rejection::guest().into());
        }
    }
    Ok(())
}

fn shares_group(tx: &Tx<'_>, guest: &UserId, other: &UserId) -> Result<bool, Fault> {
    let mut after = None;
    loop {
        let mut page = tx.memberships(guest, after.as_ref(), MAX_PAGE)?;
        for (id, _) in page.iter().filter(|(id, _)| !id.is_direct()) {
            if tx.membership(other, id)?.is_some() {
                return Ok(true);
            }
        }
        if page.len() < MAX_PAGE {
            return Ok(false);
        }
        after = page.pop().map(|(id, _)| id);
    }
}

impl View<'_> {
    /// The command that ends the guests whose time is up at `now_ms`, if there are any.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn ended_guests(&self, now_ms: u64) -> Result<Option<Command>, Fault> {
        Ok(due(self, now_ms, 1)?.pop().map(|_| Command::EndGuests))
    }
}
