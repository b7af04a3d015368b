//! Stored records of import progress, with their keys and queries. None contains a user ID.

use serde::{Deserialize, Serialize};

use super::model::{Position, Source};
use crate::command::Rejection;
use crate::conversations::direct::Direct as _;
use crate::model::ConversationId;
use crate::store::lookup::Lookup;
use crate::store::metadata::Metadata as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata};
use crate::{Fault, conversations};

const RECORD_LABEL: &str = "an import";

/// An import's stage, which determines the steps that it accepts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The conversation has no members yet. Non-import commands can only delete it.
    #[default]
    Held,
    /// The conversation is usable, and more members will follow.
    Opening,
    Done,
}

/// A conversation's import. It lasts until the conversation is deleted. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportRecord {
    pub stage: Stage,
    pub position: Position,
    /// The sequence before its first message.
    pub base: u64,
    /// The time of its newest message.
    pub newest_ms: u64,
    pub began_ms: u64,
    /// When its last step was taken.
    pub changed_ms: u64,
}

/// Reads imports, for handlers and queries.
pub(crate) trait ImportLookup: Lookup + Sized {
    fn import_record(&self, id: &ConversationId) -> Result<Option<ImportRecord>, Fault> {
        // Order matters: the finished record is written before the unfinished one is removed.
        match self.decoded(RECORD_LABEL, &keys::unfinished(id.as_str()))? {
            None => self.decoded(RECORD_LABEL, &keys::finished(id)),
            record => Ok(record),
        }
    }

    fn is_held(&self, id: &ConversationId) -> Result<bool, Fault> {
        let record = self.decoded::<ImportRecord>(RECORD_LABEL, &keys::unfinished(id.as_str()))?;
        Ok(record.is_some_and(|record| record.stage == Stage::Held))
    }

    /// The conversation that a source names, unless there is none or it was deleted.
    fn source_conversation(&self, source: &Source) -> Result<Option<ConversationId>, Fault> {
        match source {
            Source::Direct([a, b]) => {
                let id = self.current_direct(ConversationId::direct(a, b), [a, b])?;
                Ok(self.conversation(&id)?.is_some_and(|it| !it.is_deleted()).then_some(id))
            }
            Source::Group(key) | Source::Channel(key) | Source::KeyedDirect(key, _) => {
                self.decoded("a keyed conversation", &conversations::keys::keyed(key))
            }
        }
    }

    /// When an import last recreated a direct conversation; 0 if never. Message times jump back at
    /// that point.
    fn restarted_ms(&self, id: &ConversationId) -> Result<u64, Fault> {
        if id.is_direct() {
            self.decoded_or_default(RECORD_LABEL, &keys::restart(id))
        } else {
            Ok(0)
        }
    }
}

impl<L: Lookup> ImportLookup for L {}

/// Rejects non-import changes to a conversation that is still being staged.
pub(crate) fn check_not_held(tx: &Tx<'_>, id: &ConversationId) -> Result<(), Refusal> {
    if tx.is_held(id)? {
        return Err(Rejection::Forbidden("this conversation is being imported".to_owned()).into());
    }
    Ok(())
}

pub(super) fn put(tx: &mut Tx<'_>, id: &ConversationId, record: ImportRecord) -> Result<(), Fault> {
    let record = ImportRecord { changed_ms: tx.now_ms(), ..record };
    let is_done = record.stage == Stage::Done;
    if is_done {
        metadata::put_value(tx, keys::finished(id), Some(&record))?;
    }
    metadata::put_value(tx, keys::unfinished(id.as_str()), (!is_done).then_some(&record))
}

/// Removes the record of a conversation that is being deleted.
pub(crate) fn forget(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    metadata::put(tx, keys::unfinished(id.as_str()), None)?;
    metadata::put(tx, keys::opened(id.as_str()), None)?;
    metadata::put(tx, keys::finished(id), None)
}

impl View<'_> {
    /// The conversation that a source names, whether or not it was imported.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn import_target(&self, source: &Source) -> Result<Option<ConversationId>, Fault> {
        self.source_conversation(source)
    }

    /// A conversation's import.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn import(&self, id: &ConversationId) -> Result<Option<ImportRecord>, Fault> {
        self.import_record(id)
    }

    /// The next conversations whose import is unfinished, in the order of their IDs.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn unfinished_imports(
        &self,
        after: Option<&ConversationId>,
        limit: usize,
    ) -> Result<Vec<ConversationId>, Fault> {
        let after = keys::unfinished(after.map_or("", ConversationId::as_str));
        let entries = self.metadata_after(keys::unfinished(""), &after, limit)?;
        entries.into_iter().map(|entry| Ok(metadata::with_trailing_id(entry)?.0)).collect()
    }
}

pub(crate) mod keys {
    use crate::catalogue::Kind;
    use crate::model::{ConversationId, UserId};
    use crate::store::keys::key_for;

    pub(crate) fn unfinished(conversation: &str) -> Vec<u8> {
        key_for(Kind::UnfinishedImport, "", conversation)
    }

    pub(crate) fn finished(id: &ConversationId) -> Vec<u8> {
        key_for(Kind::FinishedImport, "", id.as_str())
    }

    pub(crate) fn opened(conversation: &str) -> Vec<u8> {
        key_for(Kind::OpenedImport, "", conversation)
    }

    pub(crate) fn discarded(id: &ConversationId) -> Vec<u8> {
        key_for(Kind::DiscardedImport, "", id.as_str())
    }

    /// By the hash of a group's or channel's key, or of a direct conversation's ID.
    pub(crate) fn erased(is_direct: bool, name: &str) -> Vec<u8> {
        let mut key = key_for(Kind::ErasedImport, "", "");
        key.push(u8::from(is_direct));
        key.extend(&blake3::hash(name.as_bytes()).as_bytes()[..16]);
        key
    }

    pub(crate) fn restart(id: &ConversationId) -> Vec<u8> {
        key_for(Kind::ImportRestart, "", id.as_str())
    }

    /// Marks a profile, restriction or relation field as imported. The key has only a hash of the
    /// user IDs, so it outlasts their deletion.
    pub(crate) fn fact(user: &UserId, other: &UserId, which: u8) -> Vec<u8> {
        let mut key = key_for(Kind::ImportedFact, ConversationId::direct(user, other).as_str(), "");
        key.extend([which, u8::from(user < other)]);
        key
    }
}
