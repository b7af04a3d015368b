//! Applies the hub's users at a site: its people and their access, profiles, relations and deletions.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Roster, Subject, Want, keys, mirror, refusals, wants};
use crate::command::Rejection;
use crate::files::{FileCopy, Holder, awaited};
use crate::legal_holds::HoldSubject;
use crate::model::UserId;
use crate::relations::{self, Relation};
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::query::lists::MembershipLookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, View};
use crate::users::access::{self, AccessLookup as _};
use crate::users::query::DeletionLookup as _;
use crate::users::{Deletion, UserKind, delete, kind, own_limits, sign_in};
use crate::{Fault, retention, store};

/// One of the site's people.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct LocalPerson {
    /// The last sign-out that the site has heard of, by the hub's clock.
    signed_out_ms: Option<u64>,
    /// The account that the hub has bound to it.
    binding: Option<u128>,
}

/// What a site keeps of its hub's roster, apart from the people and what any cluster has.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HubSettings {
    pub(super) holds: Vec<HoldSubject>,
    pub(super) listing: u64,
}

pub(super) fn hub_settings(store: &impl Lookup) -> Result<HubSettings, Fault> {
    store.decoded_or_default("the hub's settings", &keys::hub_settings())
}

pub(super) fn is_person(store: &impl Lookup, user: &UserId) -> Result<bool, Fault> {
    Ok(store.metadata_at(&keys::local_person(user))?.is_some())
}

pub(super) fn people(store: &impl Lookup) -> Result<Vec<(UserId, LocalPerson)>, Fault> {
    store.decoded_by_user("a site's person", keys::local_people(), None, usize::MAX)
}

pub(super) fn check_person(tx: &Tx<'_>, user: &UserId) -> Result<(), Refusal> {
    if is_person(tx, user)? {
        return Ok(());
    }
    let reason =
        format!("{user} does not belong to this site; `roost site add` at the hub changes that");
    Err(Rejection::Forbidden(reason).into())
}

pub(super) fn replace(
    tx: &mut Tx<'_>,
    Roster { people: new, policies, default_retention, holds, listing }: Roster,
) -> Result<(), Refusal> {
    if tx.metadata_at(&store::keys::metadata(&MetadataKey::policies()))? != policies {
        metadata::set(tx, MetadataKey::policies(), policies)?;
        // They say whose profiles the people may read.
        wants::put(tx, &Want::Users(None))?;
    }
    if let Some(default) = default_retention
        && retention::default::stored(tx)? != default_retention
    {
        retention::default::set(tx, default)?;
    }
    let (before, settings) = (hub_settings(tx)?, HubSettings { holds, listing });
    if before.listing != listing {
        wants::put(tx, &Want::Listed(None))?;
    }
    // A header says whether a hold covers its conversation, and which of the people are banned.
    let mut needs_headers = before.holds != settings.holds;
    metadata::put_value(tx, keys::hub_settings(), Some(&settings))?;
    let (mut old, now_ms) = (BTreeMap::from_iter(people(tx)?), tx.now_ms());
    let mut has_new_suspension = false;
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
        if known.is_some_and(|it| it.binding.is_some() && it.binding != person.binding) {
            sign_in::unbind(tx, user)?;
        }
        let was_guest = tx.access(user)?.is_guest();
        kind::set(tx, user, person.kind)?;
        let reads_more = was_guest && !tx.access(user)?.is_guest();
        needs_headers |= known.is_none();
        access::suspend(tx, user, person.is_suspended)?;
        own_limits::set(tx, user, person.limits)?;
        // Nothing came down for a suspended person.
        if !person.is_suspended && (known.is_none() || was_suspended || reads_more) {
            wants::person(tx, user)?;
        }
        has_new_suspension |= person.is_suspended && !was_suspended;
        let record = LocalPerson { signed_out_ms: person.signed_out_ms, binding: person.binding };
        metadata::put_value(tx, keys::local_person(user), Some(&record))?;
    }
    if needs_headers {
        wants::headers(tx)?;
    }
    old.keys().try_for_each(|user| send_home(tx, user))?;
    if has_new_suspension || !old.is_empty() {
        recheck_conversations(tx)?;
    }
    Ok(())
}

fn send_home(tx: &mut Tx<'_>, user: &UserId) -> Result<(), Refusal> {
    metadata::put(tx, keys::local_person(user), None)?;
    if tx.deletion(user)?.is_none() {
        access::sign_out(tx, user, None, tx.now_ms())?;
    }
    sign_in::forget(tx, user)?;
    Ok(relations(tx, user, None, Vec::new(), true)?)
}

/// Asks for the conversations without a reader here, and the hub answers with a drop for those that have none there either.
///
/// The departed person's memberships would not find all, since the site may hold a conversation before it has that member.
fn recheck_conversations(tx: &mut Tx<'_>) -> Result<(), Fault> {
    let mut unread = BTreeSet::from_iter(mirror::held_conversations(tx)?);
    for (user, _) in people(tx)? {
        if tx.access(&user)?.suspended_at_ms.is_none() {
            for (id, _) in tx.memberships(&user, None, usize::MAX)? {
                unread.remove(&id);
            }
        }
    }
    // No message is wanted, since the feed brings those.
    unread.iter().try_for_each(|id| wants::fill(tx, id, Some(0), None))
}

pub(super) fn account(
    tx: &mut Tx<'_>,
    user: &UserId,
    deletion: Option<Deletion>,
) -> Result<(), Refusal> {
    let Some(deletion) = deletion else { return delete::restore(tx, user).map(drop) };
    // A site that hears the list again, after a restore of its hub, may have the name's next owner.
    if tx.user(user)?.is_none() || tx.deletion(&deletion.successor)?.is_some() {
        return Ok(());
    }
    if is_person(tx, user)? {
        send_home(tx, user)?;
        recheck_conversations(tx)?;
    }
    // A deletion finds relations by the deleted user's side, which a site has only for its people.
    for (person, _) in people(tx)? {
        relations::replace(tx, &person, user, &Relation::default())?;
    }
    delete::delete_as(tx, user, deletion.keeps_messages, Some(deletion.successor))?;
    Ok(refusals::erase(tx, |it| it.user == *user)?)
}

pub(super) fn user(
    tx: &mut Tx<'_>,
    user: &UserId,
    (profile, picture): (Option<Bytes>, Option<&FileCopy>),
    kind: Option<UserKind>,
) -> Result<(), Refusal> {
    if tx.deletion(user)?.is_some() {
        return Ok(());
    }
    tx.user_slot(user)?;
    if !wants::is_undecided(tx, Subject::Profile(user.clone()))? {
        let key = MetadataKey::User(user.clone());
        if tx.metadata_at(&store::keys::metadata(&key))? != profile {
            metadata::set_value(tx, key, profile)?;
        }
        // The pictures of a whole company come down only when somebody looks at them.
        let is_fetched = is_person(tx, user)?;
        awaited::copy_picture(tx, &Holder::Profile(user.clone()), picture, is_fetched)?;
    }
    kind::set(tx, user, kind).map(drop)
}

pub(super) fn relation(
    tx: &mut Tx<'_>,
    user: &UserId,
    other: &UserId,
    relation: &Relation,
) -> Result<(), Fault> {
    let subject = Subject::Relation(user.clone(), other.clone());
    if *relation != Relation::default() && tx.deletion(other)?.is_some()
        || is_person(tx, user)? && wants::is_undecided(tx, subject)?
    {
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
        Ok(self.is_site()? && !is_person(self, user)?)
    }

    /// Those of a site's people whom the hub has bound to an account, each with that.
    pub fn hub_bindings(&self) -> Result<Vec<(UserId, u128)>, Fault> {
        Ok(people(self)?.into_iter().filter_map(|(user, it)| Some((user, it.binding?))).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::{HubSettings, LocalPerson};
    use crate::codec::encode;

    #[test]
    fn records_keep_their_bytes() {
        assert_eq!(
            encode(&LocalPerson { signed_out_ms: Some(2), binding: Some(3) }),
            [1, 1, 2, 1, 3]
        );
        assert_eq!(encode(&HubSettings { holds: Vec::new(), listing: 2 }), [1, 0, 2]);
    }
}
