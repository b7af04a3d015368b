//! Imports profiles and relations. Each is imported once, so a repeated import does not undo what users have changed since.

use bytes::Bytes;

use super::apply::require;
use super::model::ImportedRelation;
use super::record::keys;
use crate::command::{Rejection, Reply};
use crate::conversations::MAX_NAME_BYTES;
use crate::conversations::direct::Direct as _;
use crate::files::FileId;
use crate::limits::MAX_METADATA_BYTES;
use crate::model::UserId;
use crate::relations::{
    MAX_GREETING_BYTES, RelationLookup as _, RelationUpdate, relate_and_notify,
};
use crate::store::apply::check_len;
use crate::store::apply::check_size;
use crate::store::lookup::Lookup;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, View, metadata};
use crate::users::delete::check_not_deleted;
use crate::{Fault, profiles, store, version};

// Key tags of the markers that record what was imported.
const PROFILE: u8 = 0;
const CONTACT: u8 = 1;
const REQUEST: u8 = 2;
const REMARK: u8 = 3;
const BLOCK: u8 = 4;
/// Marks a profile as unchanged since its import.
const UNCHANGED_PROFILE: u8 = 5;
pub(super) const SUSPENSION: u8 = 6;
pub(super) const FILE_QUOTA: u8 = 7;
pub(super) const DELETION: u8 = 8;
pub(super) const BINDING: u8 = 9;
pub(super) const KIND: u8 = 10;
pub(super) const HOLD: u8 = 11;

pub(super) fn user(
    tx: &mut Tx<'_>,
    user: &UserId,
    profile: Option<Bytes>,
    picture: Option<FileId>,
) -> Result<Reply, Refusal> {
    check_len("bytes of the profile", profile.as_ref(), MAX_METADATA_BYTES)?;
    check_not_deleted(tx, [user])?;
    if let Some(profile) = profile {
        let (fact, key) = (keys::fact(user, user, PROFILE), MetadataKey::User(user.clone()));
        if tx.metadata_at(&fact)?.is_none()
            && tx.metadata_at(&store::keys::metadata(&key))?.is_none()
        {
            set_profile(tx, user, Some(profile), picture)?;
        }
        metadata::put_value(tx, fact, Some(&()))?;
    }
    let _slot = tx.user_slot(user)?;
    Ok(Reply::Done)
}

pub(super) fn replace_profile(
    tx: &mut Tx<'_>,
    user: &UserId,
    profile: Option<Bytes>,
    picture: Option<FileId>,
) -> Result<Reply, Refusal> {
    if !has_imported_profile(tx, user)? {
        return Err(Rejection::Changed.into());
    }
    set_profile(tx, user, profile, picture)
}

fn set_profile(
    tx: &mut Tx<'_>,
    user: &UserId,
    profile: Option<Bytes>,
    picture: Option<FileId>,
) -> Result<Reply, Refusal> {
    match (profile, picture) {
        (Some(profile), Some(picture)) => profiles::set_with_picture(tx, user, profile, picture)?,
        (profile, _) => metadata::set(tx, MetadataKey::User(user.clone()), profile)?,
    };
    mark_profile(tx, user, true)?;
    Ok(Reply::Done)
}

/// Records whether the current profile was set by an import.
pub(crate) fn mark_profile(tx: &mut Tx<'_>, user: &UserId, is_imported: bool) -> Result<(), Fault> {
    let is_marked = is_imported && !tx.before(version::IMPORT_CORRECTIONS);
    metadata::put_value(tx, keys::fact(user, user, UNCHANGED_PROFILE), is_marked.then_some(&()))
}

fn has_imported_profile(store: &impl Lookup, user: &UserId) -> Result<bool, Fault> {
    Ok(store.metadata_at(&keys::fact(user, user, UNCHANGED_PROFILE))?.is_some()
        && store.reuse(user)?.is_none())
}

impl View<'_> {
    /// Whether an import supplied the contact (or request), remark and block of `user` for `other`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn imported_relation(&self, user: &UserId, other: &UserId) -> Result<[bool; 3], Fault> {
        let has = |which| self.metadata_at(&keys::fact(user, other, which)).map(|it| it.is_some());
        Ok([has(CONTACT)? || has(REQUEST)?, has(REMARK)?, has(BLOCK)?])
    }

    /// Whether a profile is unchanged since its import; `None` if no import supplied one.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn has_imported_profile(&self, user: &UserId) -> Result<Option<bool>, Fault> {
        self.metadata_at(&keys::fact(user, user, PROFILE))?
            .map(|_| has_imported_profile(self, user))
            .transpose()
    }
}

pub(super) fn relation(
    tx: &mut Tx<'_>,
    user: &UserId,
    other: &UserId,
    relation: ImportedRelation,
) -> Result<Reply, Refusal> {
    let known = tx.relation(user, other)?;
    let contact = (!known.blocks && !tx.is_blocked_by(user, other)?).then_some(true);
    let none = RelationUpdate::default();
    let (which, update) = match relation {
        ImportedRelation::Contact => (CONTACT, RelationUpdate { contact, ..none }),
        ImportedRelation::Request(text) => {
            check_size("bytes of `text`", text.len(), MAX_GREETING_BYTES)?;
            (REQUEST, RelationUpdate { contact, text: Some(text), ..none })
        }
        ImportedRelation::Remark(remark) => {
            check_size("bytes of `remark`", remark.len(), MAX_NAME_BYTES)?;
            (REMARK, RelationUpdate { remark: known.remark.or(Some(remark)), ..none })
        }
        ImportedRelation::Block => (BLOCK, RelationUpdate { blocks: Some(true), ..none }),
    };
    require(user != other, "nobody is related to oneself")?;
    check_not_deleted(tx, [user, other])?;
    let fact = keys::fact(user, other, which);
    if tx.metadata_at(&fact)?.is_none() {
        // Do not notify bots: a queue item would trigger their webhooks.
        let [user, other] = [user, other].map(|id| {
            (
                id,
                tx.ledger.state.feed.webhooks().all(|hook| hook.settings.user.as_ref() != Some(id)),
            )
        });
        relate_and_notify(tx, user, other, update.clone())?;
        if which == CONTACT {
            relate_and_notify(tx, other, user, update)?;
        }
        metadata::put_value(tx, fact, Some(&()))?;
    }
    Ok(Reply::Done)
}
