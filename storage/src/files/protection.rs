//! Keeps a user from removing a file that a conversation shows where that user could not recall it.
//!
//! Anybody who sees a file can forward it, and a backend can restrict a conversation at any time. So the removal itself checks
//! the conversations that show the file, which an index of its holders names.

use super::Holder;
use super::keys;
use super::limits::{FILES_PER_STEP, MAX_CHECKED_CONVERSATIONS};
use super::model::{Attachment, Delivered, FileId, FileRecord, Keeping};
use super::query::{FileLookup as _, decode};
use crate::catalogue::Kind;
use crate::command::Rejection;
use crate::governance::GovernanceLookup as _;
use crate::members::rights::forbids_recall;
use crate::model::{ConversationId, UserId};
use crate::store::keys::last_number;
use crate::store::keys::{Parts, all_of, id};
use crate::store::lookup::Lookup;
use crate::store::metadata::put_value;
use crate::store::tx::{Refusal, Tx};
use crate::{Fault, version};

/// The sequence under which a conversation's picture is indexed.
const PICTURE: u64 = 0;

/// The files that a message shows: its attachments and their thumbnails.
pub(super) fn shown(files: &[Attachment]) -> impl Iterator<Item = FileId> {
    files.iter().flat_map(|file| [Some(file.id), file.thumbnail]).flatten()
}

/// Adds a message to the index of these files' holders, or removes it.
pub(super) fn index(
    tx: &mut Tx<'_>,
    (conversation, seq): (&ConversationId, u64),
    files: impl IntoIterator<Item = FileId>,
    holds: bool,
) -> Result<(), Fault> {
    if tx.before(version::SAFE_DEFAULTS) {
        return Ok(());
    }
    let value = holds.then_some(&());
    files
        .into_iter()
        .try_for_each(|file| put_value(tx, keys::holder(file, conversation, seq), value))
}

/// Like [`index`], for the picture under `key` if it is a conversation's.
pub(super) fn index_picture(
    tx: &mut Tx<'_>,
    key: &[u8],
    file: Option<FileId>,
    holds: bool,
) -> Result<(), Fault> {
    let Some(conversation) = key.strip_prefix(&keys::conversation_pictures()[..]) else {
        return Ok(());
    };
    index(tx, (&id(conversation)?, PICTURE), file, holds)
}

/// A holder's key in the index. A profile has none, and sorts first.
pub(super) fn key(id: FileId, holder: &Holder) -> Vec<u8> {
    match holder {
        Holder::Message(conversation, seq) => keys::holder(id, conversation, *seq),
        Holder::Conversation(conversation) => keys::holder(id, conversation, PICTURE),
        Holder::Profile(_) => Vec::new(),
    }
}

/// The next messages and conversations that show a file, after this key.
pub(crate) fn holders(tx: &Tx<'_>, id: FileId, after: &[u8]) -> Result<Vec<Holder>, Fault> {
    let holder = |(key, _): &(Vec<u8>, _)| {
        let conversation = keys::holding_conversation(key)?;
        Ok(match last_number(key)? {
            PICTURE => Holder::Conversation(conversation),
            seq => Holder::Message(conversation, seq),
        })
    };
    tx.metadata_after(keys::holders_of(id), after, MAX_CHECKED_CONVERSATIONS)?
        .iter()
        .map(holder)
        .collect()
}

/// Whether one of the conversations that show a file passes a test. `None` if they are too many to check.
pub(crate) fn is_shown_in(
    tx: &Tx<'_>,
    id: FileId,
    test: impl Fn(&ConversationId) -> Result<bool, Fault>,
) -> Result<Option<bool>, Fault> {
    let mut after = Vec::new();
    for _ in 0..=MAX_CHECKED_CONVERSATIONS {
        let Some((key, _)) = tx.metadata_after(keys::holders_of(id), &after, 1)?.pop() else {
            return Ok(Some(false));
        };
        let conversation = keys::holding_conversation(&key)?;
        if test(&conversation)? {
            return Ok(Some(true));
        }
        after = keys::holder(id, &conversation, u64::MAX);
    }
    Ok(None)
}

/// Refuses the removal of a file by its uploader, if it would change a conversation that is to be kept.
pub(super) fn check_removal(
    tx: &Tx<'_>,
    user: &UserId,
    record: &FileRecord,
) -> Result<(), Refusal> {
    let forbidden = |reason: &str| Err(Rejection::Forbidden(reason.to_owned()).into());
    let file = &record.upload.file;
    if !matches!(record.keeping, Keeping::Held(_)) {
        return Ok(());
    }
    if migration(tx)?.is_some() {
        return Err(Rejection::NotYet(version::SAFE_DEFAULTS).into());
    }
    // Before version 13, nothing listed the messages with files.
    if file.size > 0 && tx.details(file.id)?.completed == 0 {
        return forbidden("only the backend removes a file this old: recall its message instead");
    }
    match is_shown_in(tx, file.id, |id| forbids_recall(tx, (user, id, &tx.controls(id)?)))? {
        Some(false) => Ok(()),
        Some(true) => {
            forbidden("this file is in a conversation where its uploader cannot recall it")
        }
        None => forbidden("only the backend removes a file that is in so many conversations"),
    }
}

/// While older holders are being indexed, the last key that was.
pub(super) fn migration(store: &impl Lookup) -> Result<Option<Vec<u8>>, Fault> {
    store.file_metadata(&keys::root(Kind::HolderMigration))
}

/// Schedules the indexing of existing holders, when the version that introduced the index is activated.
pub(crate) fn begin_migration(tx: &mut Tx<'_>, version: u32) -> Result<(), Fault> {
    let is_new = version >= version::SAFE_DEFAULTS && tx.before(version::SAFE_DEFAULTS);
    if is_new && tx.usage(None)?.files > 0 {
        put_value(tx, keys::root(Kind::HolderMigration), Some(&Vec::<u8>::new()))?;
    }
    Ok(())
}

/// Indexes the next holders from before that version.
pub(super) fn backfill(tx: &mut Tx<'_>) -> Result<(), Fault> {
    let Some(mut after) = migration(tx)? else { return Ok(()) };
    let mut remaining = FILES_PER_STEP;
    // In the order of their keys.
    for kind in [Kind::DeliveredFiles, Kind::Picture, Kind::MessageWithFiles] {
        for (key, value) in tx.metadata_after(all_of(kind), &after, remaining)? {
            if let Kind::Picture = kind {
                index_picture(tx, &key, Some(decode(&value)?), true)?;
            } else {
                let mut parts = Parts::of_metadata(&key)?;
                let (conversation, seq) = (parts.id()?, parts.last_number()?);
                let files = match kind {
                    Kind::DeliveredFiles => decode::<Delivered>(&value)?.files,
                    _ => tx
                        .messages(&conversation, seq, seq)?
                        .iter()
                        .flat_map(|it| shown(it.files()))
                        .collect(),
                };
                index(tx, (&conversation, seq), files, true)?;
            }
            (after, remaining) = (key, remaining - 1);
        }
    }
    put_value(tx, keys::root(Kind::HolderMigration), (remaining == 0).then_some(&after))
}
