//! Files whose bytes are still at another [place](crate::sites).
//!
//! A file has one ID everywhere. Its record arrives with its holder, as an upload that nobody has begun, and the link adds its
//! parts later. Those that are *due* are listed by place, the smallest first.

use serde::{Deserialize, Serialize};

use super::holders::{self, require_record};
use super::query::FileLookup as _;
use super::uploads::{self, no_file};
use super::{
    Attachment, FileId, FileRecord, Files, Holder, Keeping, MAX_FILES_PER_MESSAGE, MAX_PART_BYTES,
    Upload, backups, bucket, keys, protection, removal,
};
use crate::Fault;
use crate::catalogue::Kind;
use crate::command::{Actor, Rejection};
use crate::messages::revise::visible_message;
use crate::model::{ConversationId, SiteId, UserId};
use crate::store::View;
use crate::store::apply::check_size;
use crate::store::keys::{key_for, last_number, with_number};
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, put_value};
use crate::store::tx::{Refusal, Tx};
use crate::users::query::DeletionLookup as _;

/// A larger file comes down to a site only when somebody asks for it, in bytes.
pub const MAX_UNASKED_BYTES: u64 = 1024 * 1024;

/// A file as another place announces it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileCopy {
    pub file: Attachment,
    pub thumbnail: Option<Attachment>,
}

/// A file whose bytes are to be transferred.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Due {
    pub id: FileId,
    /// How many of them have arrived.
    pub received: u64,
    pub holder: Holder,
}

/// It is removed once the file is complete.
#[derive(Debug, Serialize, Deserialize)]
struct Awaited {
    from: SiteId,
    /// Whether a message has it, which lets it move to the bucket.
    is_attached: bool,
}

/// The place that has a file's bytes, and the user who is charged for it here.
type Source<'a> = (&'a SiteId, Option<&'a UserId>);

fn key(id: FileId) -> Vec<u8> {
    keys::of_file(Kind::AwaitedFile, id)
}

fn due_from(place: &SiteId) -> Vec<u8> {
    key_for(Kind::DueFile, place.as_str(), "")
}

fn due_key(place: &SiteId, file: &Attachment) -> Vec<u8> {
    [&with_number(due_from(place), file.size), &file.id.0[..]].concat()
}

fn awaited(store: &impl Lookup, record: &FileRecord) -> Result<Option<Awaited>, Fault> {
    if record.is_complete() { Ok(None) } else { store.file_metadata(&key(record.upload.file.id)) }
}

pub(super) fn is_awaited(store: &impl Lookup, record: &FileRecord) -> Result<bool, Fault> {
    Ok(awaited(store, record)?.is_some())
}

fn picture_key(holder: &Holder) -> Vec<u8> {
    match holder {
        Holder::Profile(user) => keys::profile_picture(user),
        Holder::Conversation(id) | Holder::Message(id, _) => keys::conversation_picture(id),
    }
}

impl FileCopy {
    /// `None` for a file that was removed.
    pub(crate) fn of(store: &impl Lookup, id: FileId) -> Result<Option<Self>, Fault> {
        let attachment = |id| Ok::<_, Fault>(store.live_file(id)?.map(|it| it.upload.file));
        let Some(file) = attachment(id)? else { return Ok(None) };
        let thumbnail = file.thumbnail.map_or(Ok(None), attachment)?;
        Ok(Some(Self { file, thumbnail }))
    }

    pub(crate) fn of_picture(store: &impl Lookup, holder: &Holder) -> Result<Option<Self>, Fault> {
        store.file_metadata(&picture_key(holder))?.map_or(Ok(None), |id| Self::of(store, id))
    }

    /// The file, and its thumbnail.
    pub fn parts(&self) -> impl Iterator<Item = &Attachment> {
        std::iter::once(&self.file).chain(&self.thumbnail)
    }
}

/// Refuses files that no upload could have made.
pub(crate) fn check(copies: &[FileCopy]) -> Result<(), Rejection> {
    check_size("`files`", copies.len(), MAX_FILES_PER_MESSAGE)?;
    for (index, copy) in copies.iter().enumerate() {
        copy.parts().try_for_each(|file| uploads::check(file, MAX_PART_BYTES))?;
        let mut others = copies[..index].iter().map(|it| &it.file).chain(&copy.thumbnail);
        if others.any(|other| other.id == copy.file.id) {
            return Err(Rejection::BadRequest("`files` names a file twice".to_owned()));
        }
    }
    Ok(())
}

/// Refuses a file that exists here, unless the user owns it or sees it somewhere. Knowing its ID is not enough.
pub(crate) fn check_reader(tx: &Tx<'_>, user: &UserId, copy: &FileCopy) -> Result<(), Refusal> {
    let id = copy.file.id;
    if tx.live_file(id)?.is_none_or(|record| record.owner.as_ref() == Some(user)) {
        return Ok(());
    }
    for holder in protection::holders(tx, id, &[])? {
        if tx.is_visible_through(Some(user), &holder, id, tx.now_ms())? {
            return Ok(());
        }
    }
    Err(no_file().into())
}

/// Creates a file's record unless it exists. `None` if the file cannot be used here, as after its removal.
pub(crate) fn expect(
    tx: &mut Tx<'_>,
    FileCopy { file, thumbnail }: &FileCopy,
    (from, mut owner): Source<'_>,
) -> Result<Option<Attachment>, Fault> {
    // A restored site may still have a file, or a part of it, as its owner's upload. Only the hub may claim such a one.
    let is_trusted = *from == SiteId::hub();
    match tx.any_file(file.id)? {
        // A backup or a node may already have let its parts go.
        Some(record) if record.keeping == Keeping::Over => uploads::remove(tx, &record)?,
        Some(record) if record.is_complete() || is_awaited(tx, &record)? => {
            return Ok(Some(record.upload.file));
        }
        Some(record) if is_trusted => uploads::remove(tx, &record)?,
        Some(_) => return Ok(None),
        None => {}
    }
    if uploads::is_retired(tx, file.id)? {
        return Ok(None);
    }
    if owner.map(|user| tx.deletion(user)).transpose()?.flatten().is_some() {
        owner = None;
    }
    let mut file = Attachment { thumbnail: None, ..file.clone() };
    if let Some(small) = thumbnail
        && tx.live_file(small.id)?.is_none_or(|it| is_trusted || it.owner.as_ref() == owner)
        && let Some(small) =
            expect(tx, &FileCopy { file: small.clone(), thumbnail: None }, (from, owner))?
        && small.thumbnail.is_none()
    {
        holders::hold(tx, small.id)?;
        file.thumbnail = Some(small.id);
    }
    let awaited = Awaited { from: from.clone(), is_attached: false };
    put_value(tx, key(file.id), (file.size > 0).then_some(&awaited))?;
    let upload = Upload {
        file: file.clone(),
        part_bytes: MAX_PART_BYTES,
        is_resumable: true,
        client_id: None,
    };
    uploads::create(tx, owner, upload)?;
    Ok(Some(file))
}

/// Gives a message these files, as far as they can be used, and has their bytes follow.
pub(crate) fn attach(
    tx: &mut Tx<'_>,
    (id, seq): (&ConversationId, u64),
    copies: &[FileCopy],
    source: Source<'_>,
) -> Result<Files, Fault> {
    let mut attached = Vec::new();
    for copy in copies {
        attached.extend(expect(tx, copy, source)?);
    }
    let files = if attached.is_empty() { Files::None } else { Files::Attached(attached) };
    holders::hold_all(tx, id, seq, &files)?;
    Ok(files)
}

/// Replaces a picture at a site. Unless it `is_fetched`, its bytes come down on request.
pub(crate) fn copy_picture(
    tx: &mut Tx<'_>,
    holder: &Holder,
    copy: Option<&FileCopy>,
    is_fetched: bool,
) -> Result<(), Fault> {
    let file = copy.map(|copy| expect(tx, copy, (&SiteId::hub(), None))).transpose()?.flatten();
    holders::set_picture(tx, picture_key(holder), file.as_ref().map(|it| it.id))?;
    file.filter(|_| is_fetched).map_or(Ok(()), |file| fetch(tx, &file, holder))
}

/// Makes a file and its thumbnail due: all that comes from a site, and what is small from the hub.
pub(crate) fn fetch(tx: &mut Tx<'_>, file: &Attachment, holder: &Holder) -> Result<(), Fault> {
    for id in protection::shown(std::slice::from_ref(file)) {
        if let Some(record) = tx.live_file(id)?
            && let Some(Awaited { from, .. }) = awaited(tx, &record)?
            && (from != SiteId::hub() || record.upload.file.size <= MAX_UNASKED_BYTES)
        {
            // The first holder, so that the others are tried in turn.
            let key = due_key(&from, &record.upload.file);
            let known: Option<Holder> = tx.file_metadata(&key)?;
            if known.is_none_or(|it| protection::key(id, holder) < protection::key(id, &it)) {
                put_value(tx, key, Some(holder))?;
            }
        }
    }
    Ok(())
}

/// Like [`fetch`], for all files of a conversation's messages.
pub(crate) fn fetch_all(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    let Some(head) = tx.head(id)? else { return Ok(()) };
    for (key, _) in tx.metadata_after(keys::messages_in(id), &[], usize::MAX)? {
        let seq = last_number(&key)?;
        if let Some(message) = visible_message(tx, id, &head, seq)? {
            let holder = Holder::Message(id.clone(), seq);
            message.files().iter().try_for_each(|file| fetch(tx, file, &holder))?;
        }
    }
    Ok(())
}

/// An awaited file's key in the list of those that are due.
fn due_key_of(tx: &Tx<'_>, id: FileId) -> Result<Option<Vec<u8>>, Fault> {
    let Some(record) = tx.any_file(id)? else { return Ok(None) };
    Ok(awaited(tx, &record)?.map(|it| due_key(&it.from, &record.upload.file)))
}

/// Makes an awaited file due, whatever its size.
pub(crate) fn request(tx: &mut Tx<'_>, id: FileId, holder: &Holder) -> Result<(), Fault> {
    due_key_of(tx, id)?.map_or(Ok(()), |key| put_value(tx, key, Some(holder)))
}

/// Goes on to a file's next holder, since the hub does not supply it for this one.
pub(crate) fn pass_over(tx: &mut Tx<'_>, id: FileId, failed: &Holder) -> Result<(), Fault> {
    let Some(key) = due_key_of(tx, id)? else { return Ok(()) };
    // An earlier holder may have taken its place during the call.
    if tx.file_metadata::<Holder>(&key)?.as_ref() != Some(failed) {
        return Ok(());
    }
    let next = protection::holders(tx, id, &protection::key(id, failed))?.into_iter().next();
    put_value(tx, key, next.as_ref())
}

/// Removes a file whose bytes will never come from this place. Under a legal hold its record stays.
pub(crate) fn give_up(tx: &mut Tx<'_>, place: &SiteId, id: FileId) -> Result<(), Fault> {
    let Some(record) = tx.any_file(id)? else { return Ok(()) };
    if awaited(tx, &record)?.is_none_or(|it| it.from != *place) {
        return Ok(());
    }
    metadata::put(tx, due_key(place, &record.upload.file), None)?;
    match removal::remove(tx, &Actor::Admin, id) {
        Err(Refusal::Fault(fault)) => Err(fault),
        _ => Ok(()),
    }
}

/// Records that a message has a file. Returns `false` if that is complete, so that it can move to the bucket now.
pub(super) fn mark_attached(tx: &mut Tx<'_>, id: FileId) -> Result<bool, Fault> {
    let Some(old) = awaited(tx, &require_record(tx, id)?)? else { return Ok(false) };
    put_value(tx, key(id), Some(&Awaited { is_attached: true, ..old }))?;
    Ok(true)
}

/// Call once a file is complete or removed, with its record from before.
pub(super) fn end(tx: &mut Tx<'_>, before: &FileRecord) -> Result<(), Fault> {
    let Some(Awaited { from, is_attached }) = awaited(tx, before)? else { return Ok(()) };
    let file = &before.upload.file;
    metadata::put(tx, due_key(&from, file), None)?;
    metadata::put(tx, key(file.id), None)?;
    if is_attached { bucket::apply::sent(tx, file.id) } else { Ok(()) }
}

/// Discards the bytes that have arrived, so that the transfer begins again.
pub(super) fn restart(tx: &mut Tx<'_>, record: FileRecord) -> Result<(), Fault> {
    backups::dispose(tx, &record)?;
    uploads::put_details(tx, record.upload.file.id, &Default::default())?;
    uploads::put_record(tx, &FileRecord { received: 0, ..record })
}

pub(crate) fn due(
    store: &impl Lookup,
    place: &SiteId,
    limit: usize,
) -> Result<(Vec<Due>, bool), Fault> {
    let (entries, mut all) = (store.metadata_after(due_from(place), &[], limit)?, Vec::new());
    for (key, value) in &entries {
        let (id, holder) = (keys::last_file(key)?, super::query::decode(value)?);
        all.extend(store.live_file(id)?.map(|it| Due { id, received: it.received, holder }));
    }
    Ok((all, entries.len() == limit))
}

impl View<'_> {
    /// Those among a place's `limit` smallest due files that are still in use, and whether more may follow.
    pub fn files_due_from(&self, place: &SiteId, limit: usize) -> Result<(Vec<Due>, bool), Fault> {
        due(self, place, limit)
    }

    /// The place that still has a file's bytes, and whether they are due. A site's are due until it says that it lacks them.
    pub fn awaited_from(&self, record: &FileRecord) -> Result<Option<(SiteId, bool)>, Fault> {
        let Some(Awaited { from, .. }) = awaited(self, record)? else { return Ok(None) };
        let is_due = self.metadata_at(&due_key(&from, &record.upload.file))?.is_some();
        Ok((is_due || from == SiteId::hub()).then_some((from, is_due)))
    }

    /// The file that is the picture of a profile or a conversation.
    pub fn picture_file(&self, holder: &Holder) -> Result<Option<FileCopy>, Fault> {
        FileCopy::of_picture(self, holder)
    }

    /// Whether a conversation has a message with a file, or a file as its picture.
    pub fn has_files(&self, id: &ConversationId) -> Result<bool, Fault> {
        let prefix = keys::messages_in(id);
        Ok(self.metadata_at(&keys::conversation_picture(id))?.is_some()
            || !self.metadata_after(prefix, &[], 1)?.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::encode;

    #[test]
    fn records_and_keys_keep_their_bytes() {
        let from: SiteId = "s".parse().unwrap();
        assert_eq!(due_from(&from), b"\x0d\xd2\x01s");
        assert_eq!(key(FileId([7; 16])), [&b"\x0d\xd1\0"[..], &[7; 16]].concat());
        assert_eq!(encode(&Awaited { from, is_attached: true }), [1, 1, b's', 1]);
    }
}
