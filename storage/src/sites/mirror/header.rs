//! Stores the hub's description, permissions and bans of a conversation at a site.

use crate::Fault;
use crate::conversations::keys::{self, Names};
use crate::conversations::query::DescriptionLookup as _;
use crate::conversations::update::notify_changed;
use crate::conversations::{Card, ConversationRecord, Terms, index, listing};
use crate::files::{Holder, awaited};
use crate::governance::{self, Controls, GovernanceLookup as _};
use crate::members::moderation::replace_banned;
use crate::model::ConversationId;
use crate::sites::{Header, Subject, wants};
use crate::store::metadata;
use crate::store::tx::Tx;

/// Stores all but the retention. `pinned` is `None` for a conversation that the site only lists.
pub(in crate::sites) fn store(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    header: Header,
    pinned: Option<Vec<u64>>,
) -> Result<(), Fault> {
    let Header { name, picture, data, terms, controls, picture_file, banned, .. } = header;
    replace_banned(tx, id, banned)?;
    let old = tx.card(id)?;
    let is_here = pinned.is_some();
    if is_here && wants::is_undecided(tx, Subject::Header(id.clone()))? {
        let slot = tx.conversation_slot(id)?;
        let name = tx.hot.active.conversations[slot].record.name.clone();
        return replace(tx, id, (name, old), (terms, controls));
    }
    awaited::copy_picture(tx, &Holder::Conversation(id.clone()), picture_file.as_ref(), is_here)?;
    let card = Card { version: old.version, picture, data, pinned: pinned.unwrap_or_default() };
    replace(tx, id, (name, card), (terms, controls))
}

/// Leaves nothing of it.
pub(in crate::sites) fn clear(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    replace_banned(tx, id, Vec::new())?;
    awaited::copy_picture(tx, &Holder::Conversation(id.clone()), None, false)?;
    let card = Card { version: tx.card(id)?.version, ..Card::default() };
    replace(tx, id, (None, card), Default::default())?;
    metadata::put(tx, keys::card(id), None)
}

fn replace(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    (name, mut card): (Option<String>, Card),
    (terms, controls): (Terms, Controls),
) -> Result<(), Fault> {
    let slot = tx.conversation_slot(id)?;
    let old = tx.hot.active.conversations[slot].record.clone();
    if (&old.name, old.terms, &tx.card(id)?, tx.controls(id)?) == (&name, terms, &card, controls) {
        return Ok(());
    }
    card.version += 1;
    index::rename(tx, (Names::Conversations, id.as_str()), old.name.as_deref(), name.as_deref())?;
    metadata::put_value(tx, keys::card(id), Some(&card))?;
    governance::replace_controls(tx, id, controls)?;
    tx.load_members(slot)?;
    tx.write(|to| {
        to.change_conversation(slot, |record| *record = ConversationRecord { name, terms, ..old });
        notify_changed(to, slot);
    });
    listing::update(tx, id)
}
