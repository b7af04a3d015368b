//! Keeps for the hub what a legal hold covers, and what the hub may never see.
//!
//! The hub keeps every version that it has had. So a site keeps only those of a message with an unconfirmed request, and only
//! in its outbox.

use super::{Lost, MessageId, copies, link, mirror, outbox, roster};
use crate::Fault;
use crate::files::{FileId, preserved, protection};
use crate::legal_holds::{self, Loss};
use crate::messages::Message;
use crate::model::{ConversationId, SiteId};
use crate::store::lookup::Lookup;
use crate::store::tx::{Refusal, Tx};

impl Lost {
    pub(super) fn of(message: &Message, place: &SiteId, loss: Loss) -> Self {
        let (id, content_type) = (MessageId::of(message, place), message.content_type.clone());
        Self { id, text: copies::text_of(message), content_type, loss }
    }
}

/// The header says so if the held user has left before the site had the conversation.
pub(super) fn covers(store: &impl Lookup, id: &ConversationId) -> Result<bool, Fault> {
    let holds = roster::hub_settings(store)?.holds;
    Ok(!holds.is_empty()
        && (mirror::holding(store, id)?.is_some_and(|it| it.is_held)
            || legal_holds::any_covers(store, holds, id)?))
}

/// Refuses to remove a file that the hub would keep, and may not have yet.
pub(super) fn check_removal(tx: &Tx<'_>, file: FileId) -> Result<(), Refusal> {
    let may_be_covered = !roster::hub_settings(tx)?.holds.is_empty()
        && protection::is_shown_in(tx, file, |id| covers(tx, id))? != Some(false);
    if may_be_covered { Err(preserved::refusal().into()) } else { Ok(()) }
}

/// Call before these versions of messages are lost.
pub(crate) fn keep_lost<'a>(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    messages: impl IntoIterator<Item = &'a Message>,
    loss: Loss,
) -> Result<(), Fault> {
    let Some(link) = covers(tx, id)?.then(|| link::stored(tx)).transpose()?.flatten() else {
        return Ok(());
    };
    for message in messages.into_iter().filter(|it| it.has_content()) {
        // Each edit appends a record, so no record gets two versions.
        if let Some(number) = outbox::last_unconfirmed(tx, id, message.seq)?
            && let Some(mut record) = outbox::record(tx, number)?
        {
            record.lost.get_or_insert_with(|| Box::new(Lost::of(message, &link.name, loss)));
            outbox::put(tx, number, &record)?;
        }
    }
    Ok(())
}
