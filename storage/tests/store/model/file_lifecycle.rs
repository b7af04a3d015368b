//! Reference model: upload attempts, quotas, file removal, and the holds by which backups retain deleted files.
//!
//! Terminology: `Role::runs` is true for the owner and admins.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::files::*;
use roost_storage::model::{ConversationId, UserId};

use super::bucket::Bucket;
use super::files::no_file;
use super::{Model, forbidden, too_large, unsupported_version};

#[derive(Debug)]
pub(crate) struct Hold {
    pub(crate) entries: RangeInclusive<u64>,
    pub(crate) until_ms: u64,
    begun: u64,
}

#[derive(Debug)]
pub(crate) struct Kept {
    pub(crate) parts: Vec<Part>,
    hold: u64,
    completed: u64,
    deleted: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Lifecycle {
    pub(super) is_supported: bool,
    /// The index of the entry that is applied.
    pub(crate) entry: u64,
    pub(crate) attempts: BTreeMap<FileId, Vec<u64>>,
    pub(crate) completed: BTreeMap<FileId, u64>,
    pub(crate) metadata: BTreeMap<FileId, String>,
    pub(crate) quotas: BTreeMap<UserId, u64>,
    /// Removed files that are still referenced.
    pub(super) removed: BTreeSet<FileId>,
    pub(crate) holds: BTreeMap<u64, Hold>,
    pub(crate) kept: BTreeMap<FileId, Kept>,
    pub(crate) bucket: Bucket,
}

impl Lifecycle {
    pub(super) fn accepts_attempt(&self, id: FileId, attempt: u64) -> bool {
        self.attempts.get(&id).is_none_or(|all| all.contains(&attempt))
    }

    fn keep_if_needed(&mut self, id: FileId, kept: Kept) {
        let needs =
            |hold: &Hold| hold.entries.contains(&kept.completed) && hold.begun <= kept.deleted;
        if let Some((&hold, _)) = self.holds.iter().find(|(_, hold)| needs(hold)) {
            self.kept.insert(id, Kept { hold, ..kept });
        }
    }

    fn release(&mut self, files: Vec<FileId>, now_ms: u64) {
        self.holds.retain(|_, hold| hold.until_ms > now_ms);
        let mut parts = 0;
        for id in files {
            let Some(kept) = self.kept.get(&id).filter(|_| parts < DROPPED_PARTS as usize) else {
                continue;
            };
            if !self
                .holds
                .get(&kept.hold)
                .is_some_and(|hold| hold.entries.contains(&kept.completed))
            {
                let kept = self.kept.remove(&id).unwrap();
                parts += kept.parts.len();
                self.keep_if_needed(id, kept);
            }
        }
    }
}

impl Model {
    fn record(&mut self, id: FileId) -> &mut FileRecord {
        &mut self.uploads.all.get_mut(&id).unwrap().0
    }

    pub(super) fn file_command(&mut self, command: FileCommand) -> Outcome {
        match command {
            _ if !self.lifecycle.is_supported => return Err(unsupported_version()),
            FileCommand::Begin { metadata, .. } if metadata.len() > MAX_UPLOAD_METADATA_BYTES => {
                return Err(too_large());
            }
            FileCommand::EvictUnsent { files } | FileCommand::ReleaseKept { files }
                if files.len() > FILES_PER_STEP =>
            {
                return Err(too_large());
            }
            FileCommand::Begin { owner, upload, quota, attempt, metadata } => {
                let is_resumable = upload.is_resumable;
                let reply @ Reply::File { id, .. } = self.begin_file(owner, *upload, quota)? else {
                    panic!()
                };
                if !metadata.is_empty() {
                    self.lifecycle.metadata.entry(id).or_insert(metadata.into());
                }
                let (until_ms, record) = (self.now_ms + UNSENT_FILE_MS, self.record(id));
                if is_resumable
                    && !record.is_complete()
                    && !std::mem::replace(&mut record.upload.is_resumable, true)
                {
                    record.keeping = Keeping::Unsent(until_ms);
                }
                return attempt
                    .map_or(Ok(reply), |attempt| self.continue_upload(id, attempt, true));
            }
            FileCommand::Admit { id, attempt } => return self.continue_upload(id, attempt, true),
            FileCommand::Renew { id, attempt } => return self.continue_upload(id, attempt, false),
            FileCommand::Abandon { id, attempt } => {
                if let (Ok(record), Some(all)) =
                    (self.uploads.live(id), self.lifecycle.attempts.get_mut(&id))
                {
                    all.retain(|it| *it != attempt);
                    if all.is_empty() && !record.upload.is_resumable {
                        self.record(id).keeping = Keeping::Over;
                    }
                }
            }
            FileCommand::Remove { actor, id } => {
                let FileRecord { owner, upload, .. } = self.uploads.live(id)?.clone();
                if actor.user().is_some() && actor.user() != owner.as_ref() {
                    return Err(no_file());
                }
                actor.user().map_or(Ok(()), |user| self.check_file_removal(user, id))?;
                self.check_file_not_preserved(id)?;
                self.lifecycle.removed.insert(id);
                self.delete_file(id);
                return self.drop_files(upload.file.thumbnail.as_slice());
            }
            FileCommand::SetQuota { user, quota } => {
                self.check_exist([&user])?;
                self.users.entry(user.clone()).or_default();
                self.lifecycle.quotas.remove(&user);
                self.lifecycle.quotas.extend(quota.map(|quota| (user, quota)));
            }
            FileCommand::EvictUnsent { files } => {
                let is_on = self.eviction_setting().is_enabled;
                for (id, (record, _)) in &mut self.uploads.all {
                    if let Keeping::Unsent(until_ms) = record.keeping
                        && is_on
                        && files.contains(id)
                        && (record.is_complete() || record.upload.is_resumable)
                        && until_ms - UNSENT_FILE_MS + UNSENT_GRACE_MS <= self.now_ms
                    {
                        record.keeping = Keeping::Over;
                    }
                }
            }
            FileCommand::Hold { id, ttl_ms: 0, .. } => drop(self.lifecycle.holds.remove(&id)),
            FileCommand::Hold { id, entries, ttl_ms } => {
                let holds = &mut self.lifecycle.holds;
                if id != LOG_HOLD
                    && holds.keys().filter(|it| ![id, LOG_HOLD].contains(it)).count()
                        == MAX_BACKUP_HOLDS
                {
                    return Err(too_large());
                }
                let begun = holds.get(&id).map_or(self.lifecycle.entry, |hold| hold.begun);
                holds.insert(
                    id,
                    Hold { entries, until_ms: self.now_ms.saturating_add(ttl_ms), begun },
                );
            }
            FileCommand::ReleaseKept { files } => self.lifecycle.release(files, self.settled_ms()),
            FileCommand::Index => self.index_holders(),
        }
        Ok(Reply::Done)
    }

    fn continue_upload(&mut self, id: FileId, attempt: u64, is_new: bool) -> Outcome {
        let FileRecord { upload, received, .. } = self.uploads.live(id)?.clone();
        if received < upload.file.size {
            if is_new {
                let all = self.lifecycle.attempts.entry(id).or_default();
                all.push(attempt);
                all.drain(..all.len().saturating_sub(MAX_UPLOAD_ATTEMPTS));
            }
            if !self.lifecycle.accepts_attempt(id, attempt) {
                return Err(Rejection::Changed);
            }
            self.record(id).keeping = self.unsent_retention(&upload, received);
        }
        Ok(Reply::File { id, received })
    }

    /// Returns how many parts it had.
    pub(super) fn delete_file(&mut self, id: FileId) -> usize {
        let (record, parts) = self.uploads.all.remove(&id).unwrap();
        let (count, completed) = (parts.len(), self.lifecycle.completed.remove(&id).unwrap_or(0));
        self.lifecycle.attempts.remove(&id);
        self.governed.protected_files.remove(&id);
        self.lifecycle.metadata.remove(&id);
        if record.is_complete() && count > 0 {
            self.lifecycle.keep_if_needed(
                id,
                Kept { parts, hold: 0, completed, deleted: self.lifecycle.entry },
            );
        }
        self.recount_file_references();
        if let Some((small, _)) =
            record.upload.file.thumbnail.and_then(|id| self.uploads.all.get_mut(&id))
            && self.lifecycle.is_supported
            && !record.is_complete()
            && !record.upload.is_resumable
            && small.keeping == Keeping::Over
            && small.owner.is_some()
        {
            small.keeping = Keeping::Unsent(self.now_ms + UNSENT_FILE_MS);
        }
        count
    }

    /// Returns whether this recall, by a member or a backend, detached a delivered message's files.
    pub(super) fn recall_delivered(
        &mut self,
        member: Option<&UserId>,
        id: &ConversationId,
        seq: u64,
    ) -> Result<bool, Rejection> {
        let (own, known) = ((id.clone(), (seq as usize).wrapping_sub(1)), &self.conversations[id]);
        let found = self
            .uploads
            .delivered
            .get(&own)
            .filter(|_| self.lifecycle.is_supported && own.1 >= known.tail_at_deletion);
        let Some(delivered) = found else { return Ok(false) };
        if member.is_some_and(|user| {
            delivered.sender.as_ref() != member && !known.members[user].0.runs()
        }) {
            return Err(forbidden());
        }
        Ok(self.uploads.delivered.remove(&own).is_some())
    }
}
