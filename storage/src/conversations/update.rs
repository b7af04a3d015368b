//! Changes of a conversation's description, permissions and pins.

use std::collections::BTreeMap;

use compact_str::CompactString;

use super::keys::Names;
use super::limits::{MAX_NAME_BYTES, MAX_PICTURE_BYTES, MAX_PINNED};
use super::model::{Card, ConversationChange, ConversationRecord, ConversationUpdate, Terms};
use super::query::DescriptionLookup as _;
use super::{index, keys};
use crate::command::{Actor, Rejection, Reply};
use crate::conversations::listing;
use crate::files::{FileId, holders};
use crate::governance::Switch;
use crate::governance::{self, Controls, Governance, GovernanceLookup as _};
use crate::members::apply::notify_members;
use crate::members::rights::{Action, check_visible, permit, permit_terms};
use crate::messages::MAX_DATA_BYTES;
use crate::messages::notices::{self, Notice};
use crate::messages::revise::{require_visible_message, visible_message};
use crate::model::ConversationId;
use crate::queues::spans::HotContent;
use crate::store::apply::check_len;
use crate::store::apply::check_size;
use crate::store::hot::slot;
use crate::store::lookup::Lookup as _;
use crate::store::metadata;
use crate::store::tx::{Refusal, Tx};
use crate::store::writer::Writer;
use crate::{codec, files, version};

/// Updates a conversation's name, permissions (`terms`), picture and data (its [`Card`]), controls or labels.
pub(crate) fn describe(
    tx: &mut Tx<'_>,
    actor: &Actor,
    conversation: &ConversationId,
    version: Option<u64>,
    update: ConversationUpdate,
    governance: &Governance,
) -> Result<Reply, Refusal> {
    let ConversationUpdate { name, picture, data, terms } = update;
    check_len("bytes of the name", name.as_ref(), MAX_NAME_BYTES)?;
    check_len("bytes of `picture`", picture.as_ref(), MAX_PICTURE_BYTES)?;
    data.as_ref().map_or(Ok(()), check_data)?;
    governance.check()?;
    let describes = name.is_some() || picture.is_some() || data.is_some();
    permit_update(tx, actor, conversation, describes, (terms, governance))?;
    let current = tx.card(conversation)?;
    let mut updated = Card { version: current.version + 1, ..current.clone() };
    let key = files::keys::conversation_picture(conversation);
    let file = picture.as_deref().filter(|_| !tx.before(version::FILES)).map(FileId::of_picture);
    holders::check_picture(tx, actor.user(), &key, file.flatten())?;
    if let Some(picture) = picture {
        updated.picture = Some(picture).filter(|url| !url.is_empty());
    }
    if let Some(data) = data {
        updated.data = data;
    }
    let slot = tx.conversation_slot(conversation)?;
    let old = tx.hot.active.conversations[slot].record.clone();
    let mut new = ConversationRecord { terms: terms.or(old.terms), ..old.clone() };
    if let Some(name) = name {
        new.name = Some(String::from(name)).filter(|name| !name.is_empty());
    }
    if let Some(version) = version.filter(|version| *version != current.version) {
        // A retry after a lost reply finds the change already made.
        let is_already_applied = updated == Card { version: updated.version, ..current.clone() }
            && new == old
            && governance::is_current(tx, conversation, governance, terms)?;
        let done = is_already_applied && version.checked_add(1) == Some(current.version);
        return Ok(Reply::Described { version: current.version, done });
    }
    let index_entry = (Names::Conversations, conversation.as_str());
    index::rename(tx, index_entry, old.name.as_deref(), new.name.as_deref())?;
    file.map_or(Ok(()), |file| holders::set_picture(tx, key, file))?;
    metadata::put(tx, keys::card(conversation), Some(codec::encode(&updated).into()))?;
    let was_archived = tx.controls(conversation)?.is_on(Switch::Archived);
    governance::set(tx, conversation, governance, terms)?;
    let renamed = (new.name != old.name).then(|| new.name.clone().unwrap_or_default());
    tx.load_members(slot)?;
    tx.write(|to| {
        to.change_conversation(slot, |record| *record = new);
        notify_changed(to, slot);
    });
    listing::update(tx, conversation)?;
    if let Some(name) = renamed {
        notices::of_conversation(tx, conversation, actor.user(), Notice::Renamed, &name)?;
    }
    if let Some(on) = governance.controls.switch(Switch::Archived).filter(|on| *on != was_archived)
    {
        let notice = if on { Notice::Archived } else { Notice::Unarchived };
        notices::of_conversation(tx, conversation, actor.user(), notice, "")?;
    }
    Ok(Reply::Described { version: updated.version, done: true })
}

/// Authorizes each part of an update.
fn permit_update(
    tx: &Tx<'_>,
    actor: &Actor,
    id: &ConversationId,
    describes: bool,
    (terms, governance): (Terms, &Governance),
) -> Result<(), Refusal> {
    let sets_terms = terms != Terms::default() || governance.controls != Controls::default();
    if sets_terms {
        permit(tx, actor.user(), id, Action::SetTerms)?;
        if actor.user().is_some() {
            permit_terms(&tx.controls(id)?, terms, &governance.controls)?;
        }
        if id.is_direct() {
            check_direct_terms(terms, &governance.controls)?;
        }
    }
    if governance.has_labels() {
        permit(tx, actor.user(), id, Action::Label)?;
    }
    if describes || !(sets_terms || governance.has_labels()) {
        permit(tx, actor.user(), id, Action::Describe)?;
    }
    for user in governance.labels.keys() {
        tx.membership(user, id)?.ok_or_else(governance::not_a_member)?;
    }
    Ok(())
}

/// A direct conversation with a key stays between its two users, and under the backend's control.
pub(crate) fn check_direct_terms(terms: Terms, controls: &Controls) -> Result<(), Rejection> {
    if terms.is_open == Some(true) || controls.managed == Some(false) {
        let reason = "a direct conversation with a `key` is always managed, and nobody can join it";
        return Err(Rejection::BadRequest(reason.to_owned()));
    }
    Ok(())
}

pub(crate) fn check_data(data: &BTreeMap<CompactString, CompactString>) -> Result<(), Rejection> {
    let bytes = data.iter().map(|(name, text)| name.len() + text.len()).sum();
    check_size("bytes of `data`", bytes, MAX_DATA_BYTES)
}

/// Pins or unpins a message. Pins of messages that are no longer shown are replaced.
pub(crate) fn pin(
    tx: &mut Tx<'_>,
    actor: &Actor,
    conversation: &ConversationId,
    seq: u64,
    on: bool,
) -> Result<Reply, Refusal> {
    let (head, _) = permit(tx, actor.user(), conversation, Action::Pin)?;
    check_visible(tx, actor.user(), (conversation, &head), seq)?;
    let mut card = tx.card(conversation)?;
    if on {
        drop(require_visible_message(tx, conversation, &head, seq)?);
    }
    if card.pinned.contains(&seq) == on {
        return Ok(Reply::Done);
    }
    if on {
        for pinned in std::mem::take(&mut card.pinned) {
            if visible_message(tx, conversation, &head, pinned)?.is_some() {
                card.pinned.push(pinned);
            }
        }
        check_size("pinned messages", card.pinned.len() + 1, MAX_PINNED)?;
        card.pinned.push(seq);
    } else {
        card.pinned.retain(|pinned| *pinned != seq);
    }
    metadata::put(tx, keys::card(conversation), Some(codec::encode(&card).into()))?;
    let slot = tx.conversation_slot(conversation)?;
    tx.load_members(slot)?;
    tx.write(|to| notify_changed(to, slot));
    Ok(Reply::Done)
}

/// Notifies all members and the feed that a conversation has changed.
pub(crate) fn notify_changed(to: &mut Writer<'_>, index: usize) {
    notify_members(to, index);
    let (conversation, change) = (slot(index), ConversationChange::Changed);
    to.push_feed(HotContent::Conversation { conversation, change });
}
