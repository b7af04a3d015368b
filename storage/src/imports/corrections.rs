//! Tracks whether an imported conversation is unused and so replaceable, and which ones were
//! deleted and must not be restored by a repeated import.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::apply::{check_users, require};
use super::model::Source;
use super::record::{self, ImportLookup as _, Stage, keys};
use crate::command::{Command, Reach, Reply};
use crate::conversations::delete::delete;
use crate::conversations::direct::Direct as _;
use crate::members::{Stay, stays};
use crate::messages::send::record_outsider;
use crate::model::{ConversationId, UserId};
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};
use crate::{Fault, conversations, legal_holds, members, version};

/// The record of an import that was opened to members. Imports from before
/// [`version::IMPORT_CORRECTIONS`] have none, and count as used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opened {
    /// See [`Details::outline`](super::Details::outline).
    pub outline: u128,
    /// Whether another command has changed its messages, members or description.
    pub is_changed: bool,
}

pub(super) fn is_active(tx: &Tx<'_>) -> bool {
    !tx.before(version::IMPORT_CORRECTIONS)
}

fn opened(store: &impl Lookup, id: &ConversationId) -> Result<Option<Opened>, Fault> {
    store.decoded("an opened import", &keys::opened(id.as_str()))
}

pub(super) fn open(tx: &mut Tx<'_>, id: &ConversationId, outline: u128) -> Result<(), Fault> {
    let record = is_active(tx).then_some(Opened { outline, is_changed: false });
    metadata::put_value(tx, keys::opened(id.as_str()), record.as_ref())
}

/// The conversation in which a reload would undo `command`. Sends are excluded to save a lookup,
/// since the conversation's tail reveals new messages.
pub(crate) fn changed_by(command: &Command) -> Option<&ConversationId> {
    match command.unguarded() {
        Command::ReleaseDue { .. } | Command::FollowDefault { .. } => None,
        command if command.sending().is_some() => None,
        Command::SetPreferences { conversation, payload, .. } => {
            payload.cleared_to.map(|_| conversation)
        }
        command => match command.reach() {
            Reach::Members(id) | Reach::Changes(id, _) => Some(id),
            _ => None,
        },
    }
}

pub(crate) fn record_use(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    let Some(record) = opened(tx, id)? else { return Ok(()) };
    metadata::put_value(tx, keys::opened(id.as_str()), Some(&Opened { is_changed: true, ..record }))
}

fn is_unused(store: &impl Lookup, id: &ConversationId) -> Result<bool, Fault> {
    let (Some(import), Some(record)) = (store.import_record(id)?, store.conversation(id)?) else {
        return Ok(false);
    };
    Ok(import.stage == Stage::Held
        || record.tail == import.base + import.position.messages
            && opened(store, id)?.is_some_and(|it| !it.is_changed))
}

pub(super) fn discard(tx: &mut Tx<'_>, id: &ConversationId) -> Result<Reply, Refusal> {
    let tail = tx.require_conversation(id)?.tail;
    require(is_unused(tx, id)?, "this conversation is in use, or was not imported")?;
    legal_holds::check_deletion(tx, id)?;
    metadata::put_value(tx, keys::discarded(id), Some(&tail))?;
    record::forget(tx, id)?;
    delete(tx, id)
}

/// Whether a message belongs to a discarded import, whose files the next import may reuse.
pub(crate) fn is_discarded(tx: &Tx<'_>, id: &ConversationId, seq: u64) -> Result<bool, Fault> {
    Ok(seq <= tx.decoded_or_default::<u64>("a discarded import", &keys::discarded(id))?)
}

/// Remembers the deletion of an imported conversation, before its key is freed.
pub(crate) fn record_deletion(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    tx.import_record(id)?.map_or(Ok(()), |_| set_erased(tx, id, true))
}

pub(super) fn set_erased(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    is_erased: bool,
) -> Result<(), Fault> {
    let name = match id.is_derived() {
        true => Some(id.as_str().into()),
        false => {
            tx.decoded::<CompactString>("a conversation's key", &conversations::keys::key_of(id))?
        }
    };
    let Some(name) = name.filter(|_| is_active(tx)) else { return Ok(()) };
    metadata::put_value(tx, keys::erased(id.is_derived(), &name), is_erased.then_some(&()))
}

/// Records the users of a held direct conversation. They count as former members, so that their deletion finds the
/// records.
pub(super) fn name_users(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    users: &[UserId],
) -> Result<(), Fault> {
    let slot = tx.conversation_slot(id)?;
    for user in users {
        match check_users(tx, [user], u64::MAX) {
            Ok(()) => {
                record_outsider(tx, user, (id, slot))?;
                stays::put_stay(tx, id, user, Stay { after: 0, to: Some(0) })?;
            }
            Err(Refusal::Rejected(_)) => {}
            Err(Refusal::Fault(fault)) => return Err(fault),
        }
    }
    Ok(())
}

impl View<'_> {
    /// The record of an import that was opened to members.
    pub fn opened_import(&self, id: &ConversationId) -> Result<Option<Opened>, Fault> {
        opened(self, id)
    }

    /// A page of the opened imports, in ID order.
    pub fn opened_imports(
        &self,
        after: Option<&ConversationId>,
        limit: usize,
    ) -> Result<Vec<ConversationId>, Fault> {
        let after = keys::opened(after.map_or("", ConversationId::as_str));
        self.metadata_after(keys::opened(""), &after, limit)?
            .into_iter()
            .map(|entry| Ok(metadata::with_trailing_id(entry)?.0))
            .collect()
    }

    /// Whether a conversation is as its import left it, apart from read positions and preferences.
    pub fn is_unused_import(&self, id: &ConversationId) -> Result<bool, Fault> {
        is_unused(self, id)
    }

    /// Whether a conversation has never had a message since it was created.
    pub fn is_unwritten(&self, id: &ConversationId) -> Result<bool, Fault> {
        Ok(Lookup::conversation(self, id)?.is_some_and(|it| it.tail == it.deleted_to()))
    }

    /// Whether a source was imported, and its conversation was deleted since.
    pub fn is_erased_import(&self, source: &Source) -> Result<bool, Fault> {
        let key = match source {
            Source::Direct([a, b]) => keys::erased(
                true,
                self.current_direct(ConversationId::direct(a, b), [a, b])?.as_str(),
            ),
            Source::Group(key) | Source::Channel(key) | Source::KeyedDirect(key, _) => {
                keys::erased(false, key)
            }
        };
        Ok(self.metadata_at(&key)?.is_some())
    }

    /// The users of a held direct conversation, as far as they are recorded.
    pub fn held_users(&self, id: &ConversationId) -> Result<Vec<UserId>, Fault> {
        self.metadata_after(members::keys::stays_in(id), &[], 2)?
            .into_iter()
            .map(|entry| Ok(metadata::with_trailing_id(entry)?.0))
            .collect()
    }
}
