//! What a hub has refused. The site undoes it, and keeps a record with its text for [`KEPT_MS`].

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::link::Link;
use super::outbox::{self, Kind};
use super::registry::numbered;
use super::{KEPT_MS, MAX_LISTED, MessageId, Origin, Outcome, Want, keys, mirror, wants};
use crate::Fault;
use crate::messages::revise::{recall, visible_message};
use crate::model::{ConversationId, UserId};
use crate::store::View;
use crate::store::keys::with_number;
use crate::store::lookup::Lookup as _;
use crate::store::metadata;
use crate::store::tx::Tx;
use crate::users::query::DeletionLookup as _;

/// A refused write. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refused {
    pub user: UserId,
    pub conversation: ConversationId,
    pub action: RefusedAction,
    pub written_at_ms: u64,
    pub refused_at_ms: u64,
    pub reason: String,
    /// The text of a send or an edit, unless its author or conversation was deleted, or it had a lifetime.
    pub text: Option<Bytes>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefusedAction {
    Send,
    Edit,
    Recall,
    React,
    Create,
}

/// Applies the outcome of an unconfirmed request.
pub(super) fn record(
    tx: &mut Tx<'_>,
    link: &Link,
    number: u64,
    outcome: Outcome,
) -> Result<(), Fault> {
    let key = with_number(keys::refusals(), number);
    let Some(record) = outbox::record(tx, number)? else { return Ok(()) };
    let outbox::Record { user, conversation: id, seq, at_ms, kind, .. } = record;
    let head = tx.head(&id)?;
    let shown = head.map(|head| visible_message(tx, &id, &head, seq)).transpose()?.flatten();
    let is_refused = outcome != Outcome::Adjusted;
    // The hub had accepted it before its restore, for example in a group that it has lost.
    let is_replay = number <= link.replays_to;
    match (&kind, &shown) {
        (Kind::Create | Kind::Send, _) if is_replay && is_refused => {}
        (Kind::Create, _) => mirror::begin_drop(tx, &id)?,
        (Kind::Send, Some(old)) if is_refused => {
            let origin =
                Origin { id: MessageId::of(old, &link.name), written_at_ms: at_ms, is_refused };
            let mut tombstone = old.recalled();
            tombstone.more.get_or_insert_default().extras.origin = Some(Box::new(origin));
            recall(tx, &id, old, tombstone)?;
        }
        (Kind::Send, None) => {}
        _ => wants::put(tx, &Want::Message(id.clone(), seq))?,
    }
    let Outcome::Refused { reason, keeps_text } = outcome else { return Ok(()) };
    // The first record of a repeated outcome has the text.
    if tx.metadata_at(&key)?.is_some() {
        return Ok(());
    }
    let action = match kind {
        Kind::Send => RefusedAction::Send,
        Kind::Edit => RefusedAction::Edit,
        Kind::Recall => RefusedAction::Recall,
        Kind::React(..) => RefusedAction::React,
        Kind::Create => RefusedAction::Create,
    };
    let deletion = tx.deletion(&user)?;
    let has_text = keeps_text && deletion.is_none() && matches!(kind, Kind::Send | Kind::Edit);
    let lasts = |it: &_| head.is_some_and(|head| head.lifetimes.end_of(it).is_none());
    let refused = Refused {
        user: deletion.map_or(user, |it| it.successor),
        conversation: id,
        action,
        written_at_ms: at_ms,
        refused_at_ms: tx.now_ms(),
        reason,
        text: shown.filter(|it| has_text && lasts(it)).map(|it| it.body),
    };
    metadata::put_value(tx, key, Some(&refused))
}

/// Removes the text of the selected refusals.
pub(super) fn erase(tx: &mut Tx<'_>, is_selected: impl Fn(&Refused) -> bool) -> Result<(), Fault> {
    let mut after = 0;
    loop {
        let page = numbered::<Refused>(tx, keys::refusals(), after)?;
        let Some((last, _)) = page.last() else { return Ok(()) };
        after = *last;
        for (number, refused) in page.into_iter().filter(|(_, it)| is_selected(it)) {
            let user = tx.deletion(&refused.user)?.map_or(refused.user.clone(), |it| it.successor);
            let key = with_number(keys::refusals(), number);
            metadata::put_value(tx, key, Some(&Refused { user, text: None, ..refused }))?;
        }
    }
}

/// Removes the oldest refusals.
pub(super) fn trim(tx: &mut Tx<'_>) -> Result<(), Fault> {
    let mut after = Vec::new();
    for _ in 0..MAX_LISTED {
        let Some((key, bytes)) = tx.metadata_after(keys::refusals(), &after, 1)?.pop() else {
            break;
        };
        let refused: Refused = metadata::read("a refusal", &bytes)?;
        if tx.ledger.state.settled_ms() < refused.refused_at_ms + KEPT_MS {
            break;
        }
        metadata::put(tx, key.clone(), None)?;
        after = key;
    }
    Ok(())
}

impl View<'_> {
    /// A site's next refused writes, with their numbers: at most [`MAX_LISTED`].
    pub fn refused_writes(&self, after: u64) -> Result<Vec<(u64, Refused)>, Fault> {
        numbered(self, keys::refusals(), after)
    }
}
