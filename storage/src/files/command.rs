//! Commands for upload attempts, file removal, quotas and backup holds, added in
//! [`FILE_LIFECYCLE`](crate::version::FILE_LIFECYCLE). Variant order is the log format.
//!
//! An *attempt* is one request that writes to an upload. A *hold* is a backup's lease, which keeps the bytes of deleted
//! files.

use std::ops::RangeInclusive;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::model::{FileId, Upload};
use super::{attempts, backups, gc_index, protection, removal, uploads};
use crate::command::{Actor, Reply};
use crate::model::UserId;
use crate::store::tx::{Refusal, Tx};
use crate::users::ERASE_WORK;

/// A change of a file, of a quota, or of what backups hold.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileCommand {
    /// Begins an upload or finds it again, and admits an attempt. `quota` applies to an owner who has none of its own.
    Begin {
        owner: UserId,
        upload: Box<Upload>,
        quota: u64,
        attempt: Option<u64>,
        metadata: CompactString,
    },
    /// Lets an attempt commit parts. Its number is never used again.
    Admit { id: FileId, attempt: u64 },
    /// Renews an attempt whose request is still running.
    Renew { id: FileId, attempt: u64 },
    /// Ends an attempt. Ending the last one also cancels an incomplete, non-resumable upload.
    Abandon { id: FileId, attempt: u64 },
    /// Deletes a file at once, even if it is referenced. A user may delete only their own.
    Remove { actor: Actor, id: FileId },
    /// Sets a user's quota in bytes; `None` returns to the default.
    SetQuota { user: UserId, quota: Option<u64> },
    /// Internal: ends those of these files that are unsent and idle, if eviction is enabled.
    EvictUnsent { files: Vec<FileId> },
    /// Keeps the parts of the files that these log entries completed, also after their deletion. A `ttl_ms` of 0 ends the hold.
    Hold { id: u64, entries: RangeInclusive<u64>, ttl_ms: u64 },
    /// Internal: ends expired holds, and erases those of these deleted files that no hold needs.
    ReleaseKept { files: Vec<FileId> },
    /// Migration: adds the next files, delivered messages and holders to the indexes that they predate.
    Index,
}

impl FileCommand {
    /// The command's cost, as an equivalent number of queue writes.
    pub(crate) fn work(&self) -> usize {
        match self {
            Self::Remove { .. }
            | Self::EvictUnsent { .. }
            | Self::ReleaseKept { .. }
            | Self::Index => ERASE_WORK as usize,
            _ => 0,
        }
    }

    pub(crate) fn apply(self, tx: &mut Tx<'_>) -> Result<Reply, Refusal> {
        match self {
            Self::Begin { owner, upload, quota, attempt, metadata } => {
                attempts::begin(tx, &owner, *upload, quota, attempt, metadata)
            }
            Self::Admit { id, attempt } => attempts::admit(tx, id, attempt),
            Self::Renew { id, attempt } => attempts::renew(tx, id, attempt),
            Self::Abandon { id, attempt } => attempts::abandon(tx, id, attempt),
            Self::Remove { actor, id } => removal::remove(tx, &actor, id),
            Self::SetQuota { user, quota } => uploads::set_quota(tx, &user, quota),
            Self::EvictUnsent { files } => removal::evict_unsent(tx, &files),
            Self::Hold { id, entries, ttl_ms } => backups::hold(tx, id, entries, ttl_ms),
            Self::ReleaseKept { files } => backups::release(tx, &files),
            Self::Index => {
                protection::backfill(tx)?;
                gc_index::backfill_index(tx)
            }
        }
    }
}
