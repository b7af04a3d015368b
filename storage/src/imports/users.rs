//! Imports profiles and relations. Each is imported once, so a repeated import does not undo what users have changed since.

use bytes::Bytes;

use super::apply::require;
use super::model::ImportedRelation;
use super::record::keys;
use crate::command::Reply;
use crate::conversations::MAX_NAME_BYTES;
use crate::files::FileId;
use crate::limits::MAX_NOTE_BYTES;
use crate::model::UserId;
use crate::relations::{MAX_GREETING_BYTES, RelationLookup as _, RelationUpdate, relate_telling};
use crate::store::apply::check_size;
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, metadata};
use crate::users::delete::check_not_deleted;
use crate::{profiles, store};

// The kinds of imported facts, as their keys have them.
const PROFILE: u8 = 0;
const CONTACT: u8 = 1;
const REQUEST: u8 = 2;
const REMARK: u8 = 3;
const BLOCK: u8 = 4;

pub(super) fn user(
    tx: &mut Tx<'_>,
    user: &UserId,
    profile: Option<Bytes>,
    picture: Option<FileId>,
) -> Result<Reply, Refusal> {
    check_size("bytes of the profile", profile.as_ref().map_or(0, Bytes::len), MAX_NOTE_BYTES)?;
    check_not_deleted(tx, [user])?;
    if let Some(profile) = profile {
        let (fact, about) = (keys::fact(user, user, PROFILE), MetadataKey::User(user.clone()));
        if tx.metadata_at(&fact)?.is_none()
            && tx.metadata_at(&store::keys::metadata(&about))?.is_none()
        {
            match picture {
                Some(picture) => profiles::set_with_picture(tx, user, profile, picture)?,
                None => metadata::set(tx, about, Some(profile))?,
            };
        }
        metadata::put_value(tx, fact, Some(&()))?;
    }
    let _slot = tx.user_slot(user)?;
    Ok(Reply::Done)
}

pub(super) fn relation(
    tx: &mut Tx<'_>,
    user: &UserId,
    other: &UserId,
    relation: ImportedRelation,
) -> Result<Reply, Refusal> {
    let known = tx.relation(user, other)?;
    let contact = (!known.blocks && !tx.is_barred(user, other)?).then_some(true);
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
        // An item would call a bot's webhook.
        let [user, other] = [user, other].map(|id| {
            (
                id,
                tx.ledger.state.feed.webhooks().all(|hook| hook.settings.user.as_ref() != Some(id)),
            )
        });
        relate_telling(tx, user, other, update.clone())?;
        if which == CONTACT {
            relate_telling(tx, other, user, update)?;
        }
        metadata::put_value(tx, fact, Some(&()))?;
    }
    Ok(Reply::Done)
}
