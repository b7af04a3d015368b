//! Files in the replicated state: their records, the checksums of their parts, and who may read them.
//!
//! A file's record counts its holders: messages, delivered messages, pictures, and files whose thumbnail it is.
//! [`apply`](crate::store::apply) changes that count in the command that changes the holder. The leader [finds](crate::files::jobs) the files
//! that nothing holds, and has them deleted. No byte of a file is ever read here.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use serde::de::DeserializeOwned;

use super::keys;
use super::model::{
    Delivered, FileDetails, FileId, FileRecord, FileUsage, Holder, Keeping, Part, Upload,
};
use crate::catalogue::Kind;
use crate::conversations::listing;
use crate::fs::Disk;
use crate::limits::MAX_VALUE_BYTES;
use crate::members::rights::Rights;
use crate::model::{ConversationId, ShardId, UserId};
use crate::parts::PartName;
use crate::retention::retained::Retained as _;
use crate::store::lookup::Lookup;
use crate::store::{View, records};
use crate::{Fault, codec, cold};

pub(crate) fn decode<T: DeserializeOwned>(bytes: &Bytes) -> Result<T, Fault> {
    codec::decode("a note about a file", bytes, MAX_VALUE_BYTES)
}

/// An uploaded file, as recorded in a snapshot.
#[derive(Debug)]
pub struct SnapshotFile {
    /// Whether its upload had ended.
    pub is_complete: bool,
    /// Its parts, in order.
    pub parts: Vec<(PartName, Part)>,
}

/// Lists the files that a snapshot references, with their parts, excluding files that await deletion.
///
/// # Errors
/// The file is unreadable or invalid.
pub fn files_of_snapshot_file(
    disk: &dyn Disk,
    path: &Path,
    shard: ShardId,
) -> Result<Vec<SnapshotFile>, Fault> {
    files_of(cold::SnapshotReader::open(disk, path, shard)?)
}

/// [`files_of_snapshot_file`] for a stream, which it reads to its end.
///
/// # Errors
/// The stream is unreadable or invalid.
pub fn files_of_snapshot(
    source: &mut dyn std::io::Read,
    shard: ShardId,
) -> Result<Vec<SnapshotFile>, Fault> {
    files_of(cold::SnapshotReader::new(source, shard)?)
}

fn files_of(snapshot: cold::SnapshotReader<'_>) -> Result<Vec<SnapshotFile>, Fault> {
    let (parts, files) = (keys::all_parts(), keys::all_files());
    let (mut found, mut live) = (BTreeMap::<FileId, Vec<_>>::new(), BTreeMap::new());
    snapshot.each_pair(|key, value| {
        if key.starts_with(&parts) {
            let ((id, number), part) =
                (keys::part_of(key)?, decode(&records::record("a note", value)?)?);
            found.entry(id).or_default().push((PartName::new(id, number, &part), part));
        } else if key.starts_with(&files) {
            let record: FileRecord = decode(&records::record("a note", value)?)?;
            if record.keeping != Keeping::Over {
                live.insert(record.upload.file.id, record.is_complete());
            }
        }
        Ok(())
    })?;
    let file = |(id, parts)| Some(SnapshotFile { is_complete: *live.get(&id)?, parts });
    Ok(found.into_iter().filter_map(file).collect())
}

/// File lookups for handlers and queries.
pub(crate) trait FileLookup: Rights + Sized {
    fn file_metadata<T: DeserializeOwned>(&self, key: &[u8]) -> Result<Option<T>, Fault> {
        self.metadata_at(key)?.as_ref().map(decode).transpose()
    }

    /// A file's record, even if it awaits deletion.
    fn any_file(&self, id: FileId) -> Result<Option<FileRecord>, Fault> {
        self.file_metadata(&keys::file(id))
    }

    /// The record of a file that is not awaiting deletion.
    fn live_file(&self, id: FileId) -> Result<Option<FileRecord>, Fault> {
        Ok(self.any_file(id)?.filter(|record| record.keeping != Keeping::Over))
    }

    fn details(&self, id: FileId) -> Result<FileDetails, Fault> {
        self.decoded_or_default("a file's details", &keys::of_file(Kind::FileDetails, id))
    }

    /// The file that has this upload's client ID.
    fn named_upload(&self, owner: &UserId, upload: &Upload) -> Result<Option<FileRecord>, Fault> {
        let Some(client_id) = &upload.client_id else { return Ok(None) };
        self.file_metadata(&keys::named_upload(owner, client_id))?
            .map_or(Ok(None), |id| self.live_file(id))
    }

    fn usage(&self, owner: Option<&UserId>) -> Result<FileUsage, Fault> {
        self.decoded_or_default("what files take", &keys::file_usage(owner))
    }

    /// Whether the holder references the file and is visible to the reader at `now_ms`. A backend sees everything.
    fn is_visible_through(
        &self,
        reader: Option<&UserId>,
        holder: &Holder,
        id: FileId,
        now_ms: u64,
    ) -> Result<bool, Fault> {
        let picture = match holder {
            Holder::Profile(user) => keys::profile_picture(user),
            Holder::Conversation(conversation)
                if self.may_access_conversation(reader, conversation)? =>
            {
                keys::conversation_picture(conversation)
            }
            Holder::Message(conversation, seq)
                if self.may_access_conversation(reader, conversation)? =>
            {
                return Ok(self.files_of(reader, conversation, *seq, now_ms)?.contains(&id));
            }
            Holder::Conversation(_) | Holder::Message(..) => return Ok(false),
        };
        Ok(self.file_metadata(&picture)? == Some(id))
    }

    fn may_access_conversation(
        &self,
        reader: Option<&UserId>,
        id: &ConversationId,
    ) -> Result<bool, Fault> {
        reader.map_or(Ok(true), |reader| listing::may_read(self, reader, id))
    }

    /// The files that a member can read through a message.
    fn files_of(
        &self,
        reader: Option<&UserId>,
        id: &ConversationId,
        seq: u64,
        now_ms: u64,
    ) -> Result<Vec<FileId>, Fault> {
        let Some(record) = self.conversation(id)? else { return Ok(Vec::new()) };
        let hidden_to = reader.map_or(Ok(0), |reader| self.hidden_to(id, record.terms, reader))?;
        if seq <= hidden_to.max(record.deleted_to()) || seq > record.tail {
            return Ok(Vec::new());
        }
        if seq > record.gone_to()
            && let Some(message) = self.remaining_messages(id, seq, seq)?.pop()
            && let Some(more) = &message.more
        {
            let end = record.lifetimes().end_of(&message);
            let is_shown = end.is_none_or(|(ends_ms, _)| now_ms < ends_ms);
            let files = more.extras.files.attached().iter();
            return Ok(files.filter(|_| is_shown).map(|file| file.id).collect());
        }
        let delivered: Option<Delivered> = self.file_metadata(&keys::delivered(id, seq))?;
        Ok(delivered.filter(|it| now_ms < it.until_ms).map(|it| it.files).unwrap_or_default())
    }
}

impl<L: Lookup> FileLookup for L {}

impl View<'_> {
    /// A file's record, whoever may read it, until it is deleted.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn file(&self, id: FileId) -> Result<Option<FileRecord>, Fault> {
        self.any_file(id)
    }

    /// A file's additional details.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn file_details(&self, id: FileId) -> Result<FileDetails, Fault> {
        self.details(id)
    }

    /// Whether an upload would find an earlier one by its client ID.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn has_upload(&self, owner: &UserId, upload: &Upload) -> Result<bool, Fault> {
        Ok(self.named_upload(owner, upload)?.is_some())
    }

    /// Whether a message that all devices have still holds files.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn has_delivered_files(&self, id: &ConversationId, seq: u64) -> Result<bool, Fault> {
        Ok(self.metadata_at(&keys::delivered(id, seq))?.is_some())
    }

    /// A user's quota in bytes, if it has its own.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn file_quota(&self, user: &UserId) -> Result<Option<u64>, Fault> {
        self.file_metadata(&keys::quota(user))
    }

    /// A complete or awaited file, if a user, or a backend, may read it at `now_ms`. Without a holder, a user reads only its own
    /// files that were never sent, and a backend reads all.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn readable_file(
        &self,
        reader: Option<&UserId>,
        id: FileId,
        holder: Option<&Holder>,
        now_ms: u64,
    ) -> Result<Option<FileRecord>, Fault> {
        let Some(record) = self.live_file(id)? else { return Ok(None) };
        if !record.is_complete() && !super::awaited::is_awaited(self, &record)? {
            return Ok(None);
        }
        let may_read = match (holder, reader) {
            (Some(holder), _) => self.is_visible_through(reader, holder, id, now_ms)?,
            (None, None) => true,
            (None, Some(_)) => {
                record.owner.as_ref() == reader && matches!(record.keeping, Keeping::Unsent(_))
            }
        };
        Ok(may_read.then_some(record))
    }

    /// The committed version of a part of a file.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn part(&self, id: FileId, number: u32) -> Result<Option<Part>, Fault> {
        self.file_metadata(&keys::part(id, number))
    }

    /// All committed parts of a file, in order.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn parts(&self, id: FileId) -> Result<Vec<Part>, Fault> {
        let entries = self.metadata_after(keys::parts_of(id), &[], usize::MAX)?;
        entries.iter().map(|(_, bytes)| decode(bytes)).collect()
    }

    /// A page of files above `after`, in the order of their IDs.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn files(&self, after: Option<FileId>, limit: usize) -> Result<Vec<FileRecord>, Fault> {
        let after = after.map(keys::file).unwrap_or_default();
        let entries = self.metadata_after(keys::all_files(), &after, limit)?;
        entries.iter().map(|(_, bytes)| decode(bytes)).collect()
    }

    /// The file usage of a user, or of all users.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn file_usage(&self, owner: Option<&UserId>) -> Result<FileUsage, Fault> {
        self.usage(owner)
    }
}
