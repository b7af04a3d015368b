//! File listings: by owner, by conversation, and the unsent files that are evicted first when a disk fills.

use std::collections::BTreeMap;

use super::limits::FILES_PER_STEP;
use super::model::{FileId, FileRecord, Keeping};
use super::query::FileLookup as _;
use super::{gc_index, keys, removal};
use crate::Fault;
use crate::model::{ConversationId, UserId};
use crate::parts::BLOCK_BYTES;
use crate::retention::retained::Retained as _;
use crate::store::View;
use crate::store::keys::{last_number, with_number};
use crate::store::lookup::Lookup;

/// Maximum messages scanned per page among those that predate the file index.
const UNINDEXED_PER_PAGE: u64 = 1_000;

/// A page of a conversation's files.
#[derive(Debug, Default)]
pub struct ConversationFiles {
    /// Each with its message's sequence, in that order. The conversation's picture has 0.
    pub files: Vec<(u64, FileRecord)>,
    /// The sequence after which the next page begins, if there may be one.
    pub next: Option<u64>,
}

/// Disk usage of files, for planning eviction.
#[derive(Debug, Default)]
pub struct FileSpace {
    /// Bytes of files referenced by messages and pictures, except those that move to the bucket.
    pub held: u64,
    /// The unsent files that may be evicted, with their bytes, the oldest first.
    pub idle: Vec<(FileId, u64)>,
}

impl View<'_> {
    /// A page of the files in a user's quota above `after`, in the order of their IDs.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn files_of_user(
        &self,
        user: &UserId,
        after: Option<FileId>,
        limit: usize,
    ) -> Result<Vec<FileId>, Fault> {
        let after = after.map(|id| keys::owned(user, id)).unwrap_or_default();
        let entries = self.metadata_after(keys::owned_by(user), &after, limit)?;
        entries.iter().map(|(key, _)| keys::last_file(key)).collect()
    }

    /// The files that can be read at `now_ms` through a conversation's messages above `after`. A page ends with the message that
    /// reaches `limit` files, or earlier.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn files_in(
        &self,
        id: &ConversationId,
        after: u64,
        limit: usize,
        now_ms: u64,
    ) -> Result<ConversationFiles, Fault> {
        let mut page = ConversationFiles::default();
        let Some(record) = Lookup::conversation(self, id)? else { return Ok(page) };
        if after == 0
            && let Some(picture) = self.file_metadata(&keys::conversation_picture(id))?
        {
            page.files.extend(self.live_file(picture)?.map(|file| (0, file)));
        }
        let listed = |prefix: Vec<u8>, after, limit| -> Result<Vec<u64>, Fault> {
            let entries =
                self.metadata_after(prefix.clone(), &with_number(prefix, after), limit)?;
            entries.iter().map(|(key, _)| last_number(key)).collect()
        };
        let (after, limit) = (after.clamp(record.deleted_to(), record.tail), limit.max(1));
        let mut messages = listed(keys::messages_in(id), after, limit + 1)?;
        if gc_index::migration(self)?.is_some() {
            let first = after.max(record.gone_to()) + 1;
            let older_to =
                listed(keys::messages_in(id), 0, 1)?.pop().map_or(record.tail, |seq| seq - 1);
            let last = older_to.min(first + UNINDEXED_PER_PAGE - 1);
            if last < older_to {
                (messages, page.next) = (Vec::new(), Some(last));
            }
            if first <= last {
                let older = self.remaining_messages(id, first, last)?;
                messages.extend(older.iter().filter(|it| !it.files().is_empty()).map(|it| it.seq));
            }
        }
        messages.extend(listed(keys::delivered_in(id), after, limit + 1)?);
        messages.sort_unstable();
        messages.dedup();
        for (count, &seq) in (1..).zip(&messages) {
            for file in self.files_of(None, id, seq, now_ms)? {
                page.files.extend(self.live_file(file)?.map(|file| (seq, file)));
            }
            if page.files.len().max(count) >= limit && count < messages.len() {
                page.next = Some(seq);
                break;
            }
        }
        Ok(page)
    }

    /// Reads every file's record.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn file_space(&self, now_ms: u64) -> Result<FileSpace, Fault> {
        let space = |record: &FileRecord| {
            let full = u64::from(record.upload.part_bytes);
            record.received / full * full.next_multiple_of(BLOCK_BYTES)
                + (record.received % full).next_multiple_of(BLOCK_BYTES)
        };
        let (mut held, mut after) = (0_u64, None);
        let (mut idle, mut thumbnails) = (BTreeMap::new(), BTreeMap::<FileId, u64>::new());
        loop {
            let page = self.files(after, FILES_PER_STEP)?;
            let Some(last) = page.last() else { break };
            after = Some(last.upload.file.id);
            for record in &page {
                match record.keeping {
                    Keeping::Held(_) => {
                        if !self.leaves_disk(record.upload.file.id)? {
                            held += space(record);
                        }
                        continue;
                    }
                    Keeping::Unsent(until_ms) if removal::is_idle(record, now_ms) => {
                        idle.insert((until_ms, record.upload.file.id), space(record));
                    }
                    _ => {}
                }
                if let Some(id) = record.upload.file.thumbnail {
                    *thumbnails.entry(id).or_default() += 1;
                }
            }
        }
        // A thumbnail that only unsent files hold is unsent too.
        for (id, holders) in thumbnails {
            let unsent = self.any_file(id)?.filter(|it| it.keeping == Keeping::Held(holders));
            held = held.saturating_sub(unsent.as_ref().map_or(0, space));
        }
        Ok(FileSpace { held, idle: idle.into_iter().map(|((_, id), bytes)| (id, bytes)).collect() })
    }
}
