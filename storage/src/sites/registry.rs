//! A hub's records of its sites and their people, and the list of deletions that each site must hear of.
//!
//! Times are in milliseconds since the Unix epoch.

use serde::{Deserialize, Serialize};

use super::{
    Choice, Erasure, Gap, KEPT_MS, MAX_LISTED, MAX_SITE_PEOPLE, MAX_SITES, Outcome, Place,
    Position, gap, keys, require, set_place,
};
use crate::Fault;
use crate::command::{Command, Rejection, Reply};
use crate::files::{FileId, awaited};
use crate::model::{ConversationId, SiteId, UserId};
use crate::store::View;
use crate::store::apply::{check_size, restored};
use crate::store::keys::{after_prefix, last_number, with_number};
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};
use crate::users::query::DeletionLookup as _;
use crate::users::{AccessChange, Deletion};
use crate::webhooks::{FeedLimits, feed};

/// A random secret, or its hash.
pub type Secret = [u8; 32];

/// A site, as its hub knows it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    pub state: SiteState,
    /// The hash of its open invitation, and when that expires.
    pub invitation: Option<(Secret, u64)>,
    /// The hash of its credential.
    pub key: Option<Secret>,
    /// The requests that were applied or refused.
    pub position: Position,
    /// When the newest of them was written, by the site's clock.
    pub written_ms: u64,
    /// `written_ms` when it last joined. A restored site may offer changes up to then again.
    pub replays_to_ms: u64,
    /// If it was installed again without its outbox: since when its writes may be lost.
    pub lost_since_ms: Option<u64>,
    /// The site has heard of everything before this, and had an empty outbox then.
    pub settled: Moment,
    pub contact: Contact,
    /// How many of its requests were refused.
    pub refused: u64,
    /// How long its link may be down without a warning, in milliseconds.
    pub warn_after_ms: u64,
    pub gap: Option<Gap>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteState {
    #[default]
    Invited,
    Joined,
    /// The hub was restored.
    Paused,
    Revoked,
}

/// A point in the hub's history, by its clock and its logical time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moment {
    pub at_ms: u64,
    pub logical: u64,
}

/// What a site said of itself at its last recorded call.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contact {
    pub at_ms: u64,
    /// The newest event of the feed that it has.
    pub cursor: u64,
    /// The hash of its [`Roster`](super::Roster).
    pub roster: u64,
    /// The newest [`Erasure`] that it has.
    pub erasures: u64,
    /// Its unconfirmed requests, and the age of the oldest in milliseconds.
    pub backlog: (u64, u64),
    /// How far its clock is ahead, in milliseconds.
    pub skew_ms: i64,
    /// The version of the link's format that it speaks.
    pub version: u8,
    /// Whether it had nothing to send and nothing to fetch.
    pub is_settled: bool,
    /// When a copy of it last called whose requests do not continue the position.
    pub stopped_at_ms: Option<u64>,
}

/// What a `Command::Site` does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteChange {
    /// Creates the site if it is new, and replaces its invitation.
    Invite {
        invitation: Secret,
        expires_ms: u64,
        warn_after_ms: u64,
    },
    /// Exchanges the invitation for a credential. `position` is what the site believes to be confirmed.
    Join {
        invitation: Secret,
        key: Secret,
        position: Option<Position>,
    },
    Add(Vec<UserId>),
    Remove(Vec<UserId>),
    /// Ends a pause. The administrator has then also taken note of lost writes and of a stopped copy.
    Resume(Option<Choice>),
    Revoke,
    /// Records a call with this credential.
    Contact {
        key: Secret,
        contact: Contact,
        settled: Option<Moment>,
    },
    /// Removes a revoked site. Its name is then free for an empty cluster.
    Forget,
    /// The site no longer has a file whose bytes the hub awaits.
    Lacks(FileId),
    /// Records what a call with this credential has said about the gap.
    Count {
        key: Secret,
        told: Gap,
    },
}

/// When a person was removed. The record stays until the site is settled after that, since its outbox may have more.
type RemovedMs = Option<u64>;

pub(super) fn site(store: &impl Lookup, name: &SiteId) -> Result<Option<Site>, Fault> {
    store.decoded("a site", &keys::site(name))
}

pub(super) fn put(tx: &mut Tx<'_>, name: &SiteId, site: &Site) -> Result<(), Fault> {
    metadata::put_value(tx, keys::site(name), Some(site))
}

fn all(store: &impl Lookup) -> Result<Vec<(SiteId, Site)>, Fault> {
    let records = store.metadata_after(keys::sites(), &[], MAX_SITES)?.into_iter();
    let named = records.map(metadata::with_trailing_id);
    named
        .map(|it| it.and_then(|(name, bytes)| Ok((name, metadata::read("a site", &bytes)?))))
        .collect()
}

fn people(store: &impl Lookup, name: &SiteId) -> Result<Vec<(UserId, RemovedMs)>, Fault> {
    store.decoded_by_user("a site's person", keys::people_of(name), None, usize::MAX)
}

/// Whether a site may still relay a user's writes.
pub(super) fn was_person(store: &impl Lookup, name: &SiteId, user: &UserId) -> Result<bool, Fault> {
    Ok(store.metadata_at(&keys::person_of(name, user))?.is_some())
}

/// Whether one of a site's people is a member of a conversation.
pub(super) fn has_member(
    store: &impl Lookup,
    name: &SiteId,
    id: &ConversationId,
) -> Result<bool, Fault> {
    for (user, _) in people(store, name)? {
        if store.membership(&user, id)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

pub(super) fn moment(store: &impl Lookup) -> Moment {
    store.in_hot(|hot| Moment { at_ms: hot.state.now_ms, logical: hot.state.dedup_next + 1 })
}

pub(crate) fn change(tx: &mut Tx<'_>, name: &SiteId, change: SiteChange) -> Result<Reply, Refusal> {
    let mut site = match (site(tx, name)?, &change) {
        (Some(site), _) => site,
        (None, SiteChange::Invite { .. }) => {
            require(*name != SiteId::hub(), "`hub` is the hub's own name")?;
            check_size("sites", all(tx)?.len() + 1, MAX_SITES)?;
            Site::default()
        }
        (None, _) => return Err(Rejection::NotFound("site".to_owned()).into()),
    };
    let is_revoked = site.state == SiteState::Revoked;
    match change {
        SiteChange::Invite { invitation, expires_ms, warn_after_ms } => {
            let limits = tx.ledger.state.feed.retention_limits.unwrap_or_default();
            feed::set_retention(tx, Some(FeedLimits { ms: limits.ms.max(KEPT_MS), ..limits }))?;
            set_place(tx, Place::Hub)?;
            (site.invitation, site.warn_after_ms) = (Some((invitation, expires_ms)), warn_after_ms);
            site.state = if is_revoked { SiteState::Invited } else { site.state };
        }
        // A repeated join, whose response was lost.
        SiteChange::Join { key, .. } if site.key == Some(key) => {}
        SiteChange::Join { invitation, key, position } => {
            let is_valid = |(open, expires_ms)| open == invitation && tx.now_ms() < expires_ms;
            if !site.invitation.take().is_some_and(is_valid) {
                let reason = "this invitation was used, was replaced or has expired";
                return Err(Rejection::Forbidden(reason.to_owned()).into());
            }
            // Only a restored hub can have lost its record of the first join.
            require(
                position.is_none() || site.contact.at_ms > 0 || restored::has_happened(tx)?,
                "this cluster has the data of a forgotten site or of another hub; join with an empty one",
            )?;
            join(tx, name, &mut site, key, position)?;
        }
        SiteChange::Add(users) => {
            add(tx, name, &users)?;
        }
        SiteChange::Remove(users) => {
            check_size("people in one command", users.len(), MAX_SITE_PEOPLE)?;
            users.iter().try_for_each(|user| remove(tx, name, user))?;
        }
        SiteChange::Count { key, .. } | SiteChange::Contact { key, .. }
            if site.key != Some(key) =>
        {
            return Err(Rejection::Changed.into());
        }
        SiteChange::Count { told, .. } => gap::record_count(&mut site, told),
        SiteChange::Resume(choice) => {
            gap::choose(name, &mut site, choice)?;
            (site.lost_since_ms, site.contact.stopped_at_ms) = (None, None);
            if site.state == SiteState::Paused {
                site.state = SiteState::Joined;
            }
        }
        SiteChange::Revoke => {
            metadata::forget_all(tx, keys::people_of(name))?;
            (site.state, site.invitation, site.key) = (SiteState::Revoked, None, None);
            site.gap = site.gap.map(Gap::reopened);
        }
        SiteChange::Contact { contact, settled, .. } => {
            let stopped_at_ms = contact.stopped_at_ms.or(site.contact.stopped_at_ms);
            site.contact = Contact { stopped_at_ms, ..contact };
            settled.map_or(Ok(()), |settled| settle(tx, name, &mut site, settled))?;
        }
        SiteChange::Lacks(file) => awaited::give_up(tx, name, file)?,
        SiteChange::Forget => {
            require(is_revoked, "only a revoked site can be forgotten")?;
            forget(tx, name)?;
            return Ok(Reply::Done);
        }
    }
    put(tx, name, &site)?;
    Ok(Reply::Done)
}

fn join(
    tx: &mut Tx<'_>,
    name: &SiteId,
    site: &mut Site,
    key: Secret,
    position: Option<Position>,
) -> Result<(), Fault> {
    // The numbers of its requests start again, or continue from an earlier one.
    metadata::forget_all(tx, keys::outcomes(name))?;
    let now = moment(tx);
    site.lost_since_ms = site.key.filter(|_| position.is_none()).map(|_| site.settled.at_ms);
    if position.is_none() {
        site.settled = now;
        site.contact.erasures = last_erasure(tx)?;
    }
    (site.contact.at_ms, site.contact.stopped_at_ms) = (now.at_ms, None);
    (site.position, site.replays_to_ms) = (position.unwrap_or_default(), site.written_ms);
    // A choice was about the copy that had the previous credential.
    (site.key, site.gap) = (Some(key), site.gap.map(Gap::reopened));
    if site.state == SiteState::Invited {
        site.state = SiteState::Joined;
    }
    Ok(())
}

/// After the last site, no cursor is left that counts the erasures. The feed stays, since others may read it.
fn forget(tx: &mut Tx<'_>, name: &SiteId) -> Result<(), Fault> {
    metadata::forget_all(tx, keys::outcomes(name))?;
    metadata::put(tx, keys::site(name), None)?;
    for due in awaited::due(tx, name, usize::MAX)?.0 {
        awaited::give_up(tx, name, due.id)?;
    }
    if all(tx)?.is_empty() {
        metadata::forget_all(tx, keys::erasures())?;
        metadata::put(tx, keys::listing_version(), None)?;
        set_place(tx, Place::Alone)?;
    }
    Ok(())
}

fn check_people(store: &impl Lookup, name: &SiteId, users: &[UserId]) -> Result<(), Refusal> {
    let is_revoked = site(store, name)?.is_some_and(|it| it.state == SiteState::Revoked);
    require(!is_revoked, &format!("this site is revoked; run `roost site invite {name}` first"))?;
    check_size("people in one command", users.len(), MAX_SITE_PEOPLE)?;
    let staying = people(store, name)?.into_iter().filter(|(_, removed)| removed.is_none());
    let all: std::collections::BTreeSet<_> = staying.map(|it| it.0).chain(users.to_vec()).collect();
    check_size("people of a site", all.len(), MAX_SITE_PEOPLE)?;
    for user in users {
        if user.is_feed() || store.user(user)?.is_none() || store.deletion(user)?.is_some() {
            return Err(Rejection::NotFound(format!("user {user}")).into());
        }
    }
    Ok(())
}

fn add(tx: &mut Tx<'_>, name: &SiteId, users: &[UserId]) -> Result<(), Refusal> {
    check_people(tx, name, users)?;
    for user in users {
        metadata::put_value(tx, keys::person_of(name, user), Some(&RemovedMs::None))?;
    }
    Ok(())
}

fn remove(tx: &mut Tx<'_>, name: &SiteId, user: &UserId) -> Result<(), Fault> {
    let (key, now_ms) = (keys::person_of(name, user), tx.now_ms());
    match tx.decoded::<RemovedMs>("a site's person", &key)? {
        Some(None) => metadata::put_value(tx, key, Some(&Some(now_ms))),
        _ => Ok(()),
    }
}

/// Ends the grace of those who left before this moment, and removes old outcomes.
fn settle(tx: &mut Tx<'_>, name: &SiteId, site: &mut Site, settled: Moment) -> Result<(), Fault> {
    let now = moment(tx);
    site.settled = Moment {
        at_ms: settled.at_ms.min(now.at_ms).max(site.settled.at_ms),
        logical: settled.logical.min(now.logical).max(site.settled.logical),
    };
    for (user, removed_ms) in people(tx, name)? {
        if removed_ms.is_some_and(|ms| ms <= site.settled.at_ms) {
            metadata::put(tx, keys::person_of(name, &user), None)?;
        }
    }
    for (key, bytes) in tx.metadata_after(keys::outcomes(name), &[], MAX_LISTED)? {
        let (at_ms, _): (u64, Outcome) = metadata::read("an outcome", &bytes)?;
        if at_ms.saturating_add(KEPT_MS) > now.at_ms {
            break;
        }
        metadata::put(tx, key, None)?;
    }
    Ok(())
}

fn last_erasure(store: &impl Lookup) -> Result<u64, Fault> {
    let prefix = keys::erasures();
    let last = store.metadata_before(&prefix, after_prefix(prefix.clone()), 1)?.pop();
    last.map_or(Ok(0), |(key, _)| last_number(&key))
}

/// Lists an erasure for the sites, if this is a hub.
pub(crate) fn record_erasure(tx: &mut Tx<'_>, erasure: &Erasure) -> Result<(), Fault> {
    if tx.ledger.place != Some(Place::Hub) {
        return Ok(());
    }
    let key = with_number(keys::erasures(), last_erasure(tx)? + 1);
    metadata::put_value(tx, key, Some(erasure))
}

pub(super) fn listing_version(store: &impl Lookup) -> Result<u64, Fault> {
    store.decoded_or_default("the version of the open conversations", &keys::listing_version())
}

/// Has a hub's sites copy the list of open conversations again.
pub(crate) fn record_listing(tx: &mut Tx<'_>) -> Result<(), Fault> {
    if tx.ledger.place != Some(Place::Hub) {
        return Ok(());
    }
    metadata::put_value(tx, keys::listing_version(), Some(&(listing_version(tx)? + 1)))
}

/// Lists a user's deletion for the sites, or with `None` the release of its name.
pub(crate) fn record_account(
    tx: &mut Tx<'_>,
    user: &UserId,
    deletion: Option<&Deletion>,
) -> Result<(), Fault> {
    if tx.ledger.place != Some(Place::Hub) {
        return Ok(());
    }
    record_erasure(tx, &Erasure::User(user.clone(), deletion.cloned()))?;
    for (name, _) in all(tx)? {
        match deletion {
            Some(_) => remove(tx, &name, user)?,
            None => metadata::put(tx, keys::person_of(&name, user), None)?,
        }
    }
    Ok(())
}

/// Refuses what would break a hub's promises to its sites.
pub(super) fn check_command(tx: &Tx<'_>, command: &Command) -> Result<(), Refusal> {
    let linked =
        || Ok::<_, Fault>(all(tx)?.into_iter().filter(|(_, it)| it.state != SiteState::Revoked));
    match command {
        Command::Feed { retention_limits: None } => {
            require(linked()?.next().is_none(), "sites need the feed")?;
        }
        Command::RestoreUser { user }
        | Command::ChangeAccess { user, change: AccessChange::Restore, .. } => {
            let Some(Deletion { at_ms, .. }) = tx.deletion(user)? else { return Ok(()) };
            // Its outbox may have writes of the name's previous owner.
            let late = linked()?.find(|(_, it)| it.key.is_some() && it.settled.at_ms < at_ms);
            if let Some((name, _)) = late {
                let reason = format!("site {name} has not confirmed this user's deletion yet");
                return Err(Rejection::BadRequest(reason).into());
            }
        }
        _ => {}
    }
    Ok(())
}

/// Pauses all sites after a restore, since the backup may bring back a leaver or a revoked credential.
pub(crate) fn pause_all(tx: &mut Tx<'_>) -> Result<(), Fault> {
    for (name, site) in all(tx)? {
        let state = if site.state == SiteState::Joined { SiteState::Paused } else { site.state };
        let gap = (site.contact.at_ms > 0).then(|| Gap::of_restore(tx, site.gap)).transpose()?;
        put(tx, &name, &Site { state, invitation: None, gap, ..site })?;
    }
    Ok(())
}

impl View<'_> {
    /// A hub's sites, by name.
    pub fn sites(&self) -> Result<Vec<(SiteId, Site)>, Fault> {
        all(self)
    }

    pub fn site(&self, name: &SiteId) -> Result<Option<Site>, Fault> {
        site(self, name)
    }

    /// The people of one of a hub's sites.
    pub fn site_people(&self, name: &SiteId) -> Result<Vec<UserId>, Fault> {
        let all = people(self, name)?.into_iter();
        Ok(all.filter_map(|(user, removed_ms)| removed_ms.is_none().then_some(user)).collect())
    }

    /// Whether a site could get these people.
    pub fn check_site_people(
        &self,
        name: &SiteId,
        users: &[UserId],
    ) -> Result<Result<(), Rejection>, Fault> {
        super::rejection_of(check_people(self, name, users))
    }

    /// The present moment. What is read afterwards is at least as new.
    pub fn moment(&self) -> Moment {
        moment(self)
    }

    /// The next changes of accounts, with their numbers.
    pub fn erasures_after(&self, after: u64) -> Result<Vec<(u64, Erasure)>, Fault> {
        numbered(self, keys::erasures(), after)
    }

    /// The next outcomes of a site's requests, with their numbers: at most [`MAX_LISTED`].
    pub fn site_outcomes(&self, name: &SiteId, after: u64) -> Result<Vec<(u64, Outcome)>, Fault> {
        let all = numbered::<(u64, Outcome)>(self, keys::outcomes(name), after)?;
        Ok(all.into_iter().map(|(number, (_, outcome))| (number, outcome)).collect())
    }
}

/// The next records whose keys end with a number.
pub(super) fn numbered<T: serde::de::DeserializeOwned>(
    store: &impl Lookup,
    prefix: Vec<u8>,
    after: u64,
) -> Result<Vec<(u64, T)>, Fault> {
    let records = store.metadata_after(prefix.clone(), &with_number(prefix, after), MAX_LISTED)?;
    let read = |(key, bytes): &(Vec<u8>, _)| {
        Ok((last_number(key)?, metadata::read("a record of a site", bytes)?))
    };
    records.iter().map(read).collect()
}
