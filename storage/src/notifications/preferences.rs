//! Changes of a member's preferences, which all of its devices share.

use super::keys;
use super::model::{Preferences, PreferencesUpdate};
use super::query::PreferenceLookup as _;
use crate::command::Reply;
use crate::conversations::ConversationChange;
use crate::members::rights::{Action, permit};
use crate::messages::own_unread;
use crate::model::{ConversationId, UserId};
use crate::queues::spans::HotContent;
use crate::receipts::read::Audience;
use crate::store::hot::slot;
use crate::store::metadata;
use crate::store::tx::{Refusal, Tx};
use crate::{Fault, receipts, version};

pub(crate) fn update(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
    update: PreferencesUpdate,
) -> Result<Reply, Refusal> {
    let head = tx.require_conversation(conversation)?;
    tx.require_membership(user, conversation)?;
    let PreferencesUpdate { notifications, pinned, hidden, unread, cleared_to } = update;
    if let Some(seq) = cleared_to {
        permit(tx, Some(user), conversation, Action::Clear)?;
        // A blocked user never learns of a clear, whatever the policy says about read marks.
        let audience =
            if tx.before(version::PERMISSIONS) { Audience::All } else { Audience::NotBlocked };
        receipts::read::read(tx, user, conversation, seq, audience)?;
    }
    let read = tx.require_membership(user, conversation)?.read;
    let current = tx.preferences(conversation, user)?;
    let mut preferences = current.clone();
    if let Some(on) = notifications {
        preferences.is_quiet = !on;
    }
    if let Some(on) = pinned {
        preferences.is_pinned = on;
    }
    if let Some(on) = hidden {
        preferences.hidden_at = on.then_some(head.tail);
    }
    preferences.cleared_to = preferences.cleared_to.max(cleared_to.unwrap_or(0));
    if let Some(on) = unread {
        preferences.unread_at = on.then_some(read);
    }
    set(tx, user, conversation, &current, &preferences)?;
    if notifications.is_some() {
        set_mentions_only(tx, user, conversation, false, preferences != current)?;
    }
    Ok(Reply::Done)
}

pub(crate) fn notify_of_mentions(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
) -> Result<Reply, Refusal> {
    tx.require_conversation(conversation)?;
    tx.require_membership(user, conversation)?;
    let current = tx.preferences(conversation, user)?;
    set(tx, user, conversation, &current, &Preferences { is_quiet: true, ..current.clone() })?;
    set_mentions_only(tx, user, conversation, true, !current.is_quiet)?;
    Ok(Reply::Done)
}

/// Records whether mentions still notify. The member's devices are notified of a change, unless they just were.
fn set_mentions_only(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
    on: bool,
    is_notified: bool,
) -> Result<(), Fault> {
    if tx.mentions_only(conversation, user)? == on {
        return Ok(());
    }
    metadata::put_value(tx, keys::mentions_only(conversation, user), on.then_some(&on))?;
    if is_notified { Ok(()) } else { notify(tx, user, conversation) }
}

/// Clears the unread mark.
pub(crate) fn unmark(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
) -> Result<(), Fault> {
    let current = tx.preferences(conversation, user)?;
    set(tx, user, conversation, &current, &Preferences { unread_at: None, ..current.clone() })
}

/// Stores changed preferences, and notifies the member's devices.
fn set(
    tx: &mut Tx<'_>,
    user: &UserId,
    conversation: &ConversationId,
    current: &Preferences,
    preferences: &Preferences,
) -> Result<(), Fault> {
    if preferences == current {
        return Ok(());
    }
    let value = (*preferences != Preferences::default()).then_some(preferences);
    metadata::put_value(tx, keys::preferences(conversation, user), value)?;
    let slot = tx.user_slot(user)?;
    own_unread::forget_absence(tx, slot, conversation);
    notify(tx, user, conversation)
}

fn notify(tx: &mut Tx<'_>, user: &UserId, conversation: &ConversationId) -> Result<(), Fault> {
    let (slot_index, user) = (tx.conversation_slot(conversation)?, tx.user_slot(user)?);
    tx.write(|to| {
        let (conversation, change) = (slot(slot_index), ConversationChange::Changed);
        to.enqueue(user, HotContent::Conversation { conversation, change });
    });
    Ok(())
}
