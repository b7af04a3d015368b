//! File reference counting. A *holder* is anything that references a file: a message, a profile or conversation picture,
//! or a *delivered message*, which was deleted once all devices had it but keeps its files for a while.
//!
//! A file's [`Keeping`] state is `Unsent` until a deadline, `Held` with a reference count, or `Over`
//! (awaiting deletion).

use super::jobs::has_ended;
use super::limits::{DELIVERED_FILE_MS, FILES_PER_STEP, MAX_FILES_PER_MESSAGE};
use super::model::{Attachment, Delivered, FileId, FileRecord, FileRef, Files, Keeping};
use super::query::FileLookup as _;
use super::uploads::{no_file, put_record};
use super::{Holder, awaited, bucket, gc_index, keys, protection, removal, uploads};
use crate::catalogue::Kind;
use crate::command::{Rejection, Reply};
use crate::governance::{GovernanceLookup as _, Permission};
use crate::imports::corrections;
use crate::members::Role;
use crate::members::rights::{Action, check_visible, permit_revision};
use crate::messages::Message;
use crate::model::{ConversationId, UserId};
use crate::retention::Retention;
use crate::retention::eviction_plan::Evictions as _;
use crate::sites::Place;
use crate::store::apply::check_size;
use crate::store::lookup::Lookup as _;
use crate::store::metadata;
use crate::store::metadata::put_value;
use crate::store::tx::{Head, Refusal, Tx};
use crate::users::ERASED_RELATIONS;
use crate::{Fault, version};

/// The record of a file that something refers to.
pub(super) fn require_record(tx: &Tx<'_>, id: FileId) -> Result<FileRecord, Fault> {
    tx.any_file(id)?.ok_or_else(|| Fault::invariant(format!("file {id} has no record")))
}

/// A complete file that the user uploaded, or can see through the given holder. A backend may use any.
pub(super) fn require_attachable(
    tx: &Tx<'_>,
    user: Option<&UserId>,
    FileRef { id, from }: &FileRef,
) -> Result<Attachment, Refusal> {
    let record = tx.live_file(*id)?.ok_or_else(no_file)?;
    let is_allowed = match from {
        Some(holder) => tx.is_visible_through(user, holder, *id, tx.ledger.state.shown_ms())?,
        None => user.is_none() || record.owner.as_ref() == user,
    };
    if !is_allowed {
        return Err(no_file().into());
    }
    if !record.is_complete() && !awaited::is_awaited(tx, &record)? {
        return Err(Rejection::BadRequest(format!("the upload of file {id} is incomplete")).into());
    }
    Ok(record.upload.file)
}

/// Increments the reference count of a [`require_attachable`] file.
pub(super) fn hold(tx: &mut Tx<'_>, id: FileId) -> Result<(), Fault> {
    let record = require_record(tx, id)?;
    let holders = if let Keeping::Held(holders) = record.keeping { holders } else { 0 };
    put_record(tx, &FileRecord { keeping: Keeping::Held(holders + 1), ..record })
}

/// Decrements a file's reference count.
pub(super) fn release(tx: &mut Tx<'_>, id: FileId) -> Result<(), Fault> {
    release_with_state(tx, id, Keeping::Over)
}

/// Like [`release`]. An owned file that loses its last holder gets the state `unreferenced_state`.
fn release_with_state(
    tx: &mut Tx<'_>,
    id: FileId,
    unreferenced_state: Keeping,
) -> Result<(), Fault> {
    let removed = keys::of_file(Kind::RemovedFile, id);
    if let Some(holders) = tx.file_metadata::<u64>(&removed)? {
        return put_value(tx, removed, (holders > 1).then_some(&(holders - 1)));
    }
    let record = require_record(tx, id)?;
    let keeping = match record.keeping {
        Keeping::Held(holders @ 2..) => Keeping::Held(holders - 1),
        Keeping::Held(_) if record.owner.is_some() => unreferenced_state,
        Keeping::Held(_) => Keeping::Over,
        _ => return Err(Fault::invariant(format!("file {id} does not count its holder"))),
    };
    let mut record = FileRecord { keeping, ..record };
    super::preserved::disown_if_only_preserved(tx, &mut record)?;
    put_record(tx, &record)
}

/// Stateless validation of the files that a sender attaches.
pub(crate) fn check_requested(files: &Files) -> Result<(), Rejection> {
    let requested = match files {
        Files::None => return Ok(()),
        Files::Asked(requested) if !requested.is_empty() => requested,
        _ => return Err(Rejection::BadRequest("`files` names no files".to_owned())),
    };
    check_size("`files`", requested.len(), MAX_FILES_PER_MESSAGE)?;
    if (1..requested.len())
        .any(|n| requested[..n].iter().any(|earlier| earlier.id == requested[n].id))
    {
        return Err(Rejection::BadRequest("`files` names a file twice".to_owned()));
    }
    Ok(())
}

/// Resolves a sender's file references to the attachments that the message stores.
pub(crate) fn resolve_attachments(
    tx: &Tx<'_>,
    sender: &UserId,
    files: &Files,
) -> Result<Files, Refusal> {
    resolve_attachments_for(tx, Some(sender), files)
}

/// Like [`resolve_attachments`]. Without a sender, any user's files are allowed.
pub(crate) fn resolve_attachments_for(
    tx: &Tx<'_>,
    sender: Option<&UserId>,
    files: &Files,
) -> Result<Files, Refusal> {
    let Files::Asked(requested) = files else { return Ok(Files::None) };
    tx.ledger.state.require(version::FILES)?;
    let files = requested.iter().map(|file| require_attachable(tx, sender, file));
    Ok(Files::Attached(files.collect::<Result<_, _>>()?))
}

/// Looks up what [`hold_all`] needs for a message with this sequence and time, in a dry run.
pub(crate) fn look_up_attachments(
    tx: &Tx<'_>,
    sender: &UserId,
    files: &Files,
    (id, seq, at_ms): (&ConversationId, u64, u64),
) {
    let Files::Asked(requested) = files else { return };
    let _ = tx.metadata_at(&keys::message(id, seq));
    for file in requested.iter().take(MAX_FILES_PER_MESSAGE) {
        let attachment = require_attachable(tx, Some(sender), file);
        if !tx.before(version::SAFE_DEFAULTS) {
            for shown in protection::shown(attachment.ok().as_slice()) {
                let _ = tx.metadata_at(&keys::holder(shown, id, seq));
            }
        } else if tx.controls(id).is_ok_and(|it| it.who(Permission::Recall).is_some()) {
            let _ = removal::is_protected(tx, file.id);
        }
        if let Ok(Some(old)) = tx.file_metadata(&keys::unheld(file.id)) {
            for kind in [Kind::UnsentByTime, Kind::EndedFile] {
                let _ = tx.metadata_at(&keys::index_entry(kind, old, &file.id.0));
            }
        }
        bucket::apply::look_up_sent(tx, file.id, at_ms);
    }
}

/// Increments the reference counts of a new message's files, and has the bytes of awaited ones follow.
pub(crate) fn hold_all(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    seq: u64,
    files: &Files,
) -> Result<(), Fault> {
    if !files.attached().is_empty() {
        gc_index::list(tx, keys::message(id, seq))?;
        protection::index(tx, (id, seq), protection::shown(files.attached()), true)?;
    }
    files.attached().iter().try_for_each(|file| {
        hold(tx, file.id)?;
        if tx.ledger.place.as_ref().is_some_and(|place| *place != Place::Alone) {
            awaited::fetch(tx, file, &Holder::Message(id.clone(), seq))?;
        }
        if awaited::mark_attached(tx, file.id)? { Ok(()) } else { bucket::apply::sent(tx, file.id) }
    })
}

/// Decrements the reference counts of a message's files when its content is removed.
pub(crate) fn release_all(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    message: &Message,
) -> Result<(), Fault> {
    if message.files().is_empty() {
        return Ok(());
    }
    metadata::put(tx, keys::message(id, message.seq), None)?;
    protection::index(tx, (id, message.seq), protection::shown(message.files()), false)?;
    let unreferenced_state = match corrections::is_discarded(tx, id, message.seq)? {
        true => Keeping::Unsent(tx.now_ms().saturating_add(super::UNSENT_FILE_MS)),
        false => Keeping::Over,
    };
    message.files().iter().try_for_each(|file| release_with_state(tx, file.id, unreferenced_state))
}

/// Releases the files of one of a conversation's oldest messages. If it is removed only because all devices have it, its
/// files stay for a while, since devices acknowledge before they download.
pub(crate) fn release_oldest(
    tx: &mut Tx<'_>,
    (id, head): (&ConversationId, &Head),
    message: &Message,
) -> Result<(), Fault> {
    if message.files().is_empty() {
        return Ok(());
    }
    let (state, settled_ms) = (&tx.ledger.state, tx.ledger.state.settled_ms());
    let ends_ms = head.lifetimes.end_of(message).map_or(u64::MAX, |(ends_ms, _)| ends_ms);
    let delivered = Delivered {
        files: message.files().iter().map(|file| file.id).collect(),
        sender: Some(message.sender.clone()),
        at_ms: message.at_ms,
        until_ms: ends_ms.min(state.now_ms.saturating_add(DELIVERED_FILE_MS)),
    };
    let times = (settled_ms, tx.evicted_to_ms(state.now_ms, settled_ms)?);
    if !matches!(head.retention, Retention::UntilDelivered { .. })
        || message.seq <= head.gone_to
        || has_ended(&*tx, (id, message.seq), &delivered, times)?
    {
        return release_all(tx, id, message);
    }
    let key = keys::delivered(id, message.seq);
    metadata::put(tx, keys::message(id, message.seq), None)?;
    // A delivered message names its files without their thumbnails. An upgrade may not have indexed it yet.
    protection::index(tx, (id, message.seq), protection::shown(message.files()), false)?;
    protection::index(tx, (id, message.seq), delivered.files.iter().copied(), true)?;
    gc_index::list(tx, gc_index::delivered_key(&key, &delivered))?;
    put_value(tx, keys::sent_delivered(&message.sender, &key), Some(&()))?;
    put_value(tx, key, Some(&delivered))
}

/// Releases the files of each listed message whose download period has ended.
pub(crate) fn end_delivered(
    tx: &mut Tx<'_>,
    messages: &[(ConversationId, u64)],
) -> Result<Reply, Refusal> {
    let state = &tx.ledger.state;
    check_size("messages in one command", messages.len(), FILES_PER_STEP)?;
    let times = (state.settled_ms(), tx.evicted_to_ms(state.now_ms, state.settled_ms())?);
    for (id, seq) in messages {
        let key = keys::delivered(id, *seq);
        if let Some(delivered) = tx.file_metadata(&key)?
            && has_ended(&*tx, (id, *seq), &delivered, times)?
        {
            remove_delivered(tx, &key, &delivered)?;
        }
    }
    Ok(Reply::Deleted)
}

/// Releases the files of a delivered message that a member or a backend recalls; `false` if it is no such message.
pub(crate) fn recall_delivered(
    tx: &mut Tx<'_>,
    member: Option<(&UserId, Role)>,
    (id, head): (&ConversationId, &Head),
    seq: u64,
) -> Result<bool, Refusal> {
    let is_released = head.recreated_after < seq && seq <= head.gone_to;
    if !is_released || tx.before(version::FILE_LIFECYCLE) {
        return Ok(false);
    }
    let key = keys::delivered(id, seq);
    let Some(delivered) = tx.file_metadata::<Delivered>(&key)? else { return Ok(false) };
    if let Some(member) = member {
        check_visible(tx, Some(member.0), (id, head), seq)?;
        // For a deleted sender, use the feed's ID, which matches no member.
        permit_revision(
            member,
            &delivered.sender.clone().unwrap_or_else(UserId::feed),
            Action::Recall,
        )?;
    }
    remove_delivered(tx, &key, &delivered)?;
    Ok(true)
}

fn remove_delivered(tx: &mut Tx<'_>, key: &[u8], delivered: &Delivered) -> Result<(), Fault> {
    if let Some(sender) = &delivered.sender {
        metadata::put(tx, keys::sent_delivered(sender, key), None)?;
    }
    metadata::put(tx, gc_index::delivered_key(key, delivered), None)?;
    metadata::put(tx, key.to_vec(), None)?;
    gc_index::reindex_deleted(tx, key)?;
    let (id, seq) = keys::delivered_message(key)?;
    protection::index(tx, (&id, seq), delivered.files.iter().copied(), false)?;
    delivered.files.iter().try_for_each(|id| release(tx, *id))
}

/// Checks that a user or backend may set a file as the picture under `key`. Keeping the current picture is always
/// allowed.
pub(crate) fn check_picture(
    tx: &Tx<'_>,
    user: Option<&UserId>,
    key: &[u8],
    picture: Option<FileId>,
) -> Result<(), Refusal> {
    match picture {
        Some(id) if tx.file_metadata(key)? != picture => {
            require_attachable(tx, user, &FileRef { id, from: None }).map(drop)
        }
        _ => Ok(()),
    }
}

/// Replaces the file that is the picture under `key`.
pub(crate) fn set_picture(
    tx: &mut Tx<'_>,
    key: Vec<u8>,
    picture: Option<FileId>,
) -> Result<(), Fault> {
    let old = tx.file_metadata(&key)?;
    if old == picture {
        return Ok(());
    }
    picture.map_or(Ok(()), |id| hold(tx, id))?;
    old.map_or(Ok(()), |id| release(tx, id))?;
    protection::index_picture(tx, &key, old, false)?;
    protection::index_picture(tx, &key, picture, true)?;
    put_value(tx, key, picture.as_ref())
}

/// Takes a step in removing a deleted user from files; returns how many delivered messages or files it changed.
pub(crate) fn forget_user(
    tx: &mut Tx<'_>,
    user: &UserId,
    keeps_messages: bool,
) -> Result<usize, Fault> {
    metadata::put(tx, keys::quota(user), None)?;
    let prefix = keys::delivered_of(user);
    let sent = tx.metadata_after(prefix.clone(), &[], ERASED_RELATIONS)?;
    for (index, _) in &sent {
        let key = index[prefix.len()..].to_vec();
        let missing = || Fault::invariant("a delivered message is listed, but has no files");
        let delivered: Delivered = tx.file_metadata(&key)?.ok_or_else(missing)?;
        if keeps_messages {
            metadata::put(tx, index.clone(), None)?;
            put_value(tx, key, Some(&Delivered { sender: None, ..delivered }))?;
        } else {
            remove_delivered(tx, &key, &delivered)?;
        }
    }
    if sent.is_empty() { uploads::disown_some(tx, user, ERASED_RELATIONS) } else { Ok(sent.len()) }
}
