//! What a hub has refused. The site undoes it, and keeps a record with its text for [`KEPT_MS`].

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::link::Link;
use super::outbox::{self, Kind};
use super::registry::numbered;
use super::{
    Action, Change, KEPT_MS, MAX_LISTED, MessageId, Origin, Outcome, Want, keys, mirror, wants,
};
use crate::Fault;
use crate::messages::Message;
use crate::messages::revise::{recall, visible_message};
use crate::model::{ConversationId, UserId};
use crate::queues::spans::HotContent;
use crate::store::View;
use crate::store::hot::slot;
use crate::store::keys::with_number;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::{self, Metadata as _};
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
    /// Its message at the site; 0 for a creation.
    pub seq: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefusedAction {
    Send,
    Edit,
    Recall,
    React,
    Create,
    Add,
    Remove,
    Leave,
    Join,
    Describe,
    Pin,
    Profile,
    Relate,
    Report,
    RemoveFile,
}

impl RefusedAction {
    fn of(change: &Change) -> Self {
        match change {
            Change::Add(_) => Self::Add,
            Change::Remove(_) => Self::Remove,
            Change::Leave => Self::Leave,
            Change::Join => Self::Join,
            Change::Describe { .. } => Self::Describe,
            Change::Pin(..) => Self::Pin,
            Change::Profile(..) => Self::Profile,
            Change::Relate(..) => Self::Relate,
            Change::ReportUser { .. } | Change::ReportMessage { .. } => Self::Report,
            Change::RemoveFile(_) => Self::RemoveFile,
        }
    }

    /// Whether [`Refused::conversation`] is a real one. A report may have none.
    pub fn is_in_conversation(self) -> bool {
        !matches!(self, Self::Profile | Self::Relate | Self::Report | Self::RemoveFile)
    }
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
    let outbox::Record { user, conversation: id, seq, at_ms, kind, whole, .. } = record;
    let head = tx.head(&id)?;
    let shown = head.map(|head| visible_message(tx, &id, &head, seq)).transpose()?.flatten();
    let is_refused = outcome != Outcome::Adjusted;
    // The hub had accepted it before its restore, for example in a group that it has lost.
    let is_replay = number <= link.replays_to;
    match (&kind, &shown) {
        (Kind::Create | Kind::Send, _) if is_replay && is_refused => {}
        // Unless the site has made the group, and the hub has refused that.
        (Kind::Send, _) if outcome == Outcome::Lost && !mirror::is_dropping(tx, &id)? => {}
        (Kind::Create, _) => mirror::begin_drop(tx, &id)?,
        (Kind::Send, Some(old)) if is_refused => {
            let origin =
                Origin { id: MessageId::of(old, &link.name), written_at_ms: at_ms, is_refused };
            let mut tombstone = old.recalled();
            tombstone.more.get_or_insert_default().extras.origin = Some(Box::new(origin));
            recall_visibly(tx, &id, old, &tombstone)?;
        }
        // The site asks for the state after each change.
        (Kind::Send, None) | (Kind::Change, _) => {}
        _ => wants::put(tx, &Want::Message(id.clone(), seq))?,
    }
    let (reason, keeps_text) = match outcome {
        Outcome::Adjusted => return Ok(()),
        Outcome::Refused { reason, keeps_text } => (reason, keeps_text),
        Outcome::Lost => {
            ("the hub has refused this group, or has lost it in a restore".to_owned(), true)
        }
    };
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
        Kind::Change => match whole.as_deref() {
            Some(Action::Change(change)) => RefusedAction::of(change),
            _ => return Ok(()),
        },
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
        seq,
    };
    metadata::put_value(tx, key, Some(&refused))
}

/// Recalls a refused message, so that its author hears of it also after a ban, and after the site has dropped the conversation.
fn recall_visibly(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    old: &Message,
    tombstone: &Message,
) -> Result<(), Fault> {
    recall(tx, id, old, tombstone.clone())?;
    if tx.deletion(&old.sender)?.is_some() {
        return Ok(());
    }
    metadata::put_value(tx, keys::refused_send(id, old.seq), Some(tombstone))?;
    if tx.membership(&old.sender, id)?.is_none() {
        let (conversation, author) = (slot(tx.conversation_slot(id)?), tx.user_slot(&old.sender)?);
        tx.write(|to| to.enqueue(author, HotContent::Revision { conversation, seq: old.seq }));
    }
    Ok(())
}

/// Removes the tombstone that a refusal has kept for its author.
fn forget_tombstone(tx: &mut Tx<'_>, refused: &Refused) -> Result<(), Fault> {
    match refused.action {
        RefusedAction::Send => {
            metadata::put(tx, keys::refused_send(&refused.conversation, refused.seq), None)
        }
        _ => Ok(()),
    }
}

/// Removes the text of the selected refusals.
pub(super) fn erase(tx: &mut Tx<'_>, is_selected: impl Fn(&Refused) -> bool) -> Result<(), Fault> {
    let mut after = 0;
    loop {
        let page = numbered::<Refused>(tx, keys::refusals(), after)?;
        let Some((last, _)) = page.last() else { return Ok(()) };
        after = *last;
        for (number, refused) in page.into_iter().filter(|(_, it)| is_selected(it)) {
            let deletion = tx.deletion(&refused.user)?;
            if deletion.is_some() {
                forget_tombstone(tx, &refused)?;
            }
            let user = deletion.map_or(refused.user.clone(), |it| it.successor);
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
        forget_tombstone(tx, &refused)?;
        metadata::put(tx, key.clone(), None)?;
        after = key;
    }
    Ok(())
}

impl View<'_> {
    /// The tombstone of a user's own message, if this site's hub has refused that.
    pub(crate) fn refused_send(
        &self,
        user: &UserId,
        id: &ConversationId,
        seq: u64,
    ) -> Result<Option<Message>, Fault> {
        if !self.is_site()? {
            return Ok(None);
        }
        let tombstone: Option<Message> =
            self.decoded("a refused message", &keys::refused_send(id, seq))?;
        Ok(tombstone.filter(|message| message.sender == *user))
    }

    /// A site's next refused writes, with their numbers: at most [`MAX_LISTED`].
    pub fn refused_writes(&self, after: u64) -> Result<Vec<(u64, Refused)>, Fault> {
        numbered(self, keys::refusals(), after)
    }
}
