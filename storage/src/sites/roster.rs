//! Applies the hub's users at a site: its people and their access, profiles, relations and deletions.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{AccountChange, MAX_LISTED, Roster, keys, refusals, wants};
use crate::command::Rejection;
use crate::model::UserId;
use crate::relations::{self, Relation};
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::query::lists::MembershipLookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, View};
use crate::users::access::{self, AccessLookup as _};
use crate::users::query::DeletionLookup as _;
use crate::users::{UserKind, delete, kind, own_limits};
use crate::{Fault, store};

/// One of the site's people.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct LocalPerson {
    /// The last sign-out that the site has heard of, by the hub's clock.
    signed_out_ms: Option<u64>,
}

pub(super) fn people(store: &impl Lookup) -> Result<Vec<(UserId, LocalPerson)>, Fault> {
    store.decoded_by_user("a site's person", keys::local_people(), None, usize::MAX)
}

pub(super) fn check_person(tx: &Tx<'_>, user: &UserId) -> Result<(), Refusal> {
    if tx.metadata_at(&keys::local_person(user))?.is_some() {
        return Ok(());
    }
    let reason =
        format!("{user} does not belong to this site; `roost site add` at the hub changes that");
    Err(Rejection::Forbidden(reason).into())
}

pub(super) fn replace(
    tx: &mut Tx<'_>,
    Roster { people: new, policies }: Roster,
) -> Result<(), Refusal> {
    if tx.metadata_at(&store::keys::metadata(&MetadataKey::policies()))? != policies {
        metadata::set(tx, MetadataKey::policies(), policies)?;
        // They say whose profiles the people may read.
        wants::put(tx, &super::Want::Users(None))?;
    }
    let (mut old, now_ms) = (BTreeMap::from_iter(people(tx)?), tx.now_ms());
    for person in new {
        let user = &person.user;
        // A restored hub may have a user whom it had deleted.
        if tx.deletion(user)?.is_some() {
            continue;
        }
        let (known, was_suspended) = (old.remove(user), tx.access(user)?.suspended_at_ms.is_some());
        tx.user_slot(user)?;
        // The clocks differ, so this revokes all that the site has issued until now.
        if known.is_some_and(|it| it.signed_out_ms < person.signed_out_ms) {
            access::sign_out(tx, user, None, now_ms)?;
        }
        access::suspend(tx, user, person.is_suspended)?;
        own_limits::set(tx, user, person.limits)?;
        // Nothing came down for a suspended person.
        if !person.is_suspended && (known.is_none() || was_suspended) {
            wants::person(tx, user)?;
        } else if person.is_suspended && !was_suspended {
            recheck_conversations(tx, user)?;
        }
        let record = LocalPerson { signed_out_ms: person.signed_out_ms };
        metadata::put_value(tx, keys::local_person(user), Some(&record))?;
    }
    old.keys().try_for_each(|user| send_home(tx, user))
}

fn send_home(tx: &mut Tx<'_>, user: &UserId) -> Result<(), Refusal> {
    metadata::put(tx, keys::local_person(user), None)?;
    if tx.deletion(user)?.is_none() {
        access::sign_out(tx, user, None, tx.now_ms())?;
    }
    crate::users::sign_in::forget(tx, user)?;
    relations(tx, user, None, Vec::new(), true)?;
    Ok(recheck_conversations(tx, user)?)
}

/// The hub answers with a drop for those that none of the site's people may read any more.
fn recheck_conversations(tx: &mut Tx<'_>, user: &UserId) -> Result<(), Fault> {
    let mut after = None;
    while let page @ [.., (last, _)] = &tx.memberships(user, after.as_ref(), MAX_LISTED)?[..] {
        for (id, _) in page {
            // No message is wanted, since the feed brings those.
            wants::fill(tx, id, Some(0), None)?;
        }
        after = Some(last.clone());
    }
    Ok(())
}

pub(super) fn account(
    tx: &mut Tx<'_>,
    AccountChange { user, deletion }: AccountChange,
) -> Result<(), Refusal> {
    let Some(deletion) = deletion else { return delete::restore(tx, &user).map(drop) };
    // A site that hears the list again, after a restore of its hub, may have the name's next owner.
    if tx.user(&user)?.is_none() || tx.deletion(&deletion.successor)?.is_some() {
        return Ok(());
    }
    if tx.metadata_at(&keys::local_person(&user))?.is_some() {
        send_home(tx, &user)?;
    }
    delete::delete_as(tx, &user, deletion.keeps_messages, Some(deletion.successor))?;
    Ok(refusals::erase(tx, |it| it.user == user)?)
}

pub(super) fn user(
    tx: &mut Tx<'_>,
    user: &UserId,
    profile: Option<Bytes>,
    kind: Option<UserKind>,
) -> Result<(), Refusal> {
    if tx.deletion(user)?.is_some() {
        return Ok(());
    }
    let key = MetadataKey::User(user.clone());
    if tx.metadata_at(&store::keys::metadata(&key))? != profile {
        metadata::set(tx, key, profile)?;
    }
    tx.user_slot(user)?;
    kind::set(tx, user, kind).map(drop)
}

pub(super) fn relation(
    tx: &mut Tx<'_>,
    user: &UserId,
    other: &UserId,
    relation: &Relation,
) -> Result<(), Fault> {
    if *relation != Relation::default() && tx.deletion(other)?.is_some() {
        return Ok(());
    }
    relations::replace(tx, user, other, relation)
}

pub(super) fn relations(
    tx: &mut Tx<'_>,
    user: &UserId,
    after: Option<&UserId>,
    listed: Vec<(UserId, Relation)>,
    is_last: bool,
) -> Result<(), Fault> {
    let last = listed.last().map(|(other, _)| other.clone());
    let mut all = BTreeMap::from_iter(listed);
    for (other, _) in tx.records_by_user(&relations::keys::relations_of(user), after, usize::MAX)? {
        if is_last || Some(&other) <= last.as_ref() {
            all.entry(other).or_default();
        }
    }
    all.iter().try_for_each(|(other, new)| relation(tx, user, other, new))
}

impl View<'_> {
    /// A site's own list of its people.
    pub fn local_people(&self) -> Result<Vec<UserId>, Fault> {
        Ok(people(self)?.into_iter().map(|(user, _)| user).collect())
    }

    /// Whether this cluster is a site to which the user does not belong.
    pub fn is_stranger(&self, user: &UserId) -> Result<bool, Fault> {
        Ok(self.is_site()? && self.metadata_at(&keys::local_person(user))?.is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::LocalPerson;
    use crate::codec::encode;

    #[test]
    fn a_person_keeps_its_bytes() {
        assert_eq!(encode(&LocalPerson { signed_out_ms: Some(2) }), [1, 1, 2]);
    }
}
