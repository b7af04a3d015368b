//! Reference model: uploaded files. Instead of counting references, it scans all messages and pictures (*holders*) after
//! each command.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::files::{
    Attachment, DELIVERED_FILE_MS, DROPPED_PARTS, FILE_OVERHEAD_BYTES, FILES_PER_STEP, FileId,
    FileRecord, FileRef, Files, Holder, Keeping, MAX_FILE_NAME_BYTES, MAX_FILES_PER_MESSAGE,
    MAX_PART_BYTES, MAX_PARTS, MAX_PARTS_PER_COMMAND, Part, STALLED_UPLOAD_MS, UNSENT_FILE_MS,
    UPLOAD_LEASE_MS, Upload,
};
use roost_storage::messages::MAX_CONTENT_TYPE_BYTES;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::retention::{EXPIRED_KEPT_MS, Retention};
use roost_storage::store::MetadataKey;
use roost_storage::users::ERASED_RELATIONS;

use super::releasing::with_retention;
use super::{Model, bad_request, forbidden, is_visible, too_large, unsupported_version};

/// The files of a message that all devices have.
#[derive(Debug)]
pub(super) struct Delivered {
    pub(super) files: Vec<FileId>,
    pub(super) sender: Option<UserId>,
    until_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Uploads {
    /// Whether version 9 is active.
    pub(super) is_supported: bool,
    pub(super) all: BTreeMap<FileId, (FileRecord, Vec<Part>)>,
    /// The messages whose content with files is still stored, by index.
    pub(super) messages: BTreeSet<(ConversationId, usize)>,
    pub(super) delivered: BTreeMap<(ConversationId, usize), Delivered>,
    pub(super) profiles: BTreeMap<UserId, FileId>,
    pub(super) pictures: BTreeMap<ConversationId, FileId>,
}

impl Uploads {
    fn require_supported(&self) -> Result<(), Rejection> {
        if self.is_supported { Ok(()) } else { Err(unsupported_version()) }
    }

    pub(super) fn live(&self, id: FileId) -> Result<&FileRecord, Rejection> {
        let record = self.all.get(&id).map(|(record, _)| record);
        record.filter(|record| record.keeping != Keeping::Over).ok_or_else(no_file)
    }
}

pub(super) fn no_file() -> Rejection {
    Rejection::NotFound("file".to_owned())
}

/// Stateless validation.
pub(super) fn check_file_refs(files: &Files) -> Result<(), Rejection> {
    let Files::Asked(requested) = files else {
        return if *files == Files::None { Ok(()) } else { Err(bad_request()) };
    };
    let distinct: BTreeSet<FileId> = requested.iter().map(|file| file.id).collect();
    match requested.len() {
        count if count > MAX_FILES_PER_MESSAGE => Err(too_large()),
        count if count == 0 || count > distinct.len() => Err(bad_request()),
        _ => Ok(()),
    }
}

impl Model {
    pub(crate) fn files(&self) -> impl Iterator<Item = &(FileRecord, Vec<Part>)> {
        self.uploads.all.values()
    }

    /// Every holder that ever referenced a file, with that file.
    pub(crate) fn file_references(&self) -> Vec<(Holder, FileId)> {
        let mut all = Vec::new();
        for (id, conversation) in &self.conversations {
            for (index, message) in conversation.messages.iter().enumerate() {
                // A user's deletion empties its messages some steps before it releases their delivered files.
                let files = match self.uploads.delivered.get(&(id.clone(), index)) {
                    Some(delivered) => delivered.files.clone(),
                    None => message.files().iter().map(|it| it.id).collect(),
                };
                let holder = Holder::Message(id.clone(), message.seq);
                all.extend(files.into_iter().map(|file| (holder.clone(), file)));
            }
        }
        all.extend(
            self.uploads.profiles.iter().map(|(user, id)| (Holder::Profile(user.clone()), *id)),
        );
        all.extend(
            self.uploads.pictures.iter().map(|(of, id)| (Holder::Conversation(of.clone()), *id)),
        );
        all
    }

    /// Whether a user or a backend can read a file through this reference.
    pub(crate) fn can_read(
        &self,
        user: Option<&UserId>,
        holder: &Holder,
        file: FileId,
        now_ms: u64,
    ) -> bool {
        let has_access = |id| user.is_none_or(|user| self.may_read(user, id));
        match holder {
            _ if self.lifecycle.removed.contains(&file) => false,
            Holder::Profile(of) => self.uploads.profiles.get(of) == Some(&file),
            Holder::Conversation(id) => {
                has_access(id) && self.uploads.pictures.get(id) == Some(&file)
            }
            Holder::Message(id, seq) => {
                let index = (*seq as usize).wrapping_sub(1);
                let conversation = self.conversations.get(id).filter(|conversation| {
                    has_access(id) && index >= conversation.tail_at_deletion
                });
                let Some((conversation, message)) =
                    conversation.and_then(|it| Some((it, it.messages.get(index)?)))
                else {
                    return false;
                };
                let key = (id.clone(), index);
                let is_shown = index >= conversation.soft_deleted_seq
                    && self.uploads.messages.contains(&key)
                    && message.files().iter().any(|it| it.id == file)
                    && is_visible(&with_retention(message, conversation.lifetimes()), now_ms);
                let is_kept = self
                    .uploads
                    .delivered
                    .get(&key)
                    .is_some_and(|it| now_ms < it.until_ms && it.files.contains(&file));
                user.is_none_or(|user| *seq > self.hidden_to(user, id)) && (is_shown || is_kept)
            }
        }
    }

    /// Returns the attachment for a file, if `user` (`None` for a backend) may attach it.
    pub(super) fn check_attachable(
        &self,
        user: Option<&UserId>,
        FileRef { id, from }: &FileRef,
    ) -> Result<Attachment, Rejection> {
        let record = self.uploads.live(*id)?;
        let is_own = user.is_none() || record.owner.as_ref() == user;
        if !from
            .as_ref()
            .map_or(is_own, |holder| self.can_read(user, holder, *id, self.visibility_time_ms()))
        {
            return Err(no_file());
        }
        if record.received < record.upload.file.size {
            Err(bad_request())
        } else {
            Ok(record.upload.file.clone())
        }
    }

    pub(super) fn resolve_attachments<'a>(
        &self,
        sender: impl Into<Option<&'a UserId>> + Copy,
        files: &Files,
    ) -> Result<Files, Rejection> {
        let Files::Asked(requested) = files else { return Ok(Files::None) };
        self.uploads.require_supported()?;
        Ok(Files::Attached(
            requested
                .iter()
                .map(|file| self.check_attachable(sender.into(), file))
                .collect::<Result<_, _>>()?,
        ))
    }

    /// Recomputes each file's references.
    pub(super) fn recount_file_references(&mut self) {
        let Self { uploads, conversations, .. } = self;
        uploads.messages.retain(|(id, index)| !conversations[id].messages[*index].is_recalled());
        let sent = uploads
            .messages
            .iter()
            .flat_map(|(id, index)| conversations[id].messages[*index].files());
        let mut references: Vec<FileId> = sent.map(|file| file.id).collect();
        references.extend(uploads.delivered.values().flat_map(|it| &it.files));
        references.extend(self.compliance.files());
        references.extend(uploads.profiles.values().chain(uploads.pictures.values()));
        references
            .extend(uploads.all.values().filter_map(|(record, _)| record.upload.file.thumbnail));
        self.lifecycle.removed.retain(|id| references.contains(id));
        let is_discarded = |(id, index): &&(ConversationId, usize)| {
            Some(index) < self.corrections.discarded.get(id)
        };
        let discarded = Vec::from_iter(
            uploads
                .messages
                .iter()
                .filter(is_discarded)
                .flat_map(|(id, index)| conversations[id].messages[*index].files()),
        );
        for (id, (record, _)) in &mut uploads.all {
            let holders = references.iter().filter(|one| *one == id).count();
            let is_kept = self.corrections.files.remove(id) && record.owner.is_some();
            if holders > 0 && holders == discarded.iter().filter(|it| it.id == *id).count() {
                self.corrections.files.insert(*id);
            }
            record.keeping = match (holders, record.keeping) {
                (0, Keeping::Held(_)) if is_kept => Keeping::Unsent(self.now_ms + UNSENT_FILE_MS),
                (0, Keeping::Held(_)) => Keeping::Over,
                (0, as_before) => as_before,
                (holders, _) => Keeping::Held(holders as u64),
            };
        }
        self.disown_preserved_files();
    }

    pub(super) fn unsent_retention(&self, upload: &Upload, received: u64) -> Keeping {
        let may_wait = upload.is_resumable || received == upload.file.size;
        if !may_wait && self.lifecycle.attempts.contains_key(&upload.file.id) {
            return Keeping::Unsent(self.now_ms + UPLOAD_LEASE_MS);
        }
        Keeping::Unsent(self.now_ms + if may_wait { UNSENT_FILE_MS } else { STALLED_UPLOAD_MS })
    }

    pub(super) fn begin_file(&mut self, owner: UserId, upload: Upload, quota: u64) -> Outcome {
        self.uploads.require_supported()?;
        let file = &upload.file;
        if file.name.len() > MAX_FILE_NAME_BYTES || file.content_type.len() > MAX_CONTENT_TYPE_BYTES
        {
            return Err(too_large());
        }
        if upload.part_bytes == 0 || upload.part_bytes > MAX_PART_BYTES {
            return Err(bad_request());
        }
        if file.size.div_ceil(upload.part_bytes.into()) > MAX_PARTS.into() {
            return Err(too_large());
        }
        self.check_exist([&owner])?;
        if self.lifecycle.removed.contains(&file.id) || self.lifecycle.kept.contains_key(&file.id) {
            return Err(no_file());
        }
        let quota = self.lifecycle.quotas.get(&owner).copied().unwrap_or(quota);
        let owned =
            self.files().map(|(record, _)| record).filter(|it| it.owner.as_ref() == Some(&owner));
        let owned: Vec<&FileRecord> = owned.collect();
        let is_named = |it: &&FileRecord| {
            it.keeping != Keeping::Over
                && upload.client_id.is_some()
                && it.upload.client_id == upload.client_id
        };
        let earlier = match self.uploads.all.contains_key(&file.id) {
            true => Some(self.uploads.live(file.id)?),
            false => owned.iter().copied().find(is_named),
        };
        if let Some(FileRecord { upload: existing, owner: earlier_owner, received, .. }) = earlier {
            let is_same = earlier_owner.as_ref() == Some(&owner)
                && existing.file == Attachment { id: existing.file.id, ..file.clone() };
            let reply = Reply::File { id: existing.file.id, received: *received };
            return if is_same { Ok(reply) } else { Err(Rejection::ClientIdReused) };
        }
        let sizes = owned.iter().map(|it| it.upload.file.size).chain([file.size]);
        if sizes.map(|size| size + FILE_OVERHEAD_BYTES).sum::<u64>() > quota {
            return Err(too_large());
        }
        if let Some(id) = file.thumbnail
            && self.check_attachable(Some(&owner), &FileRef { id, from: None })?.thumbnail.is_some()
        {
            return Err(bad_request());
        }
        self.users.entry(owner.clone()).or_default();
        let (id, keeping) = (file.id, self.unsent_retention(&upload, 0));
        self.uploads.all.insert(
            id,
            (FileRecord { upload, owner: Some(owner), received: 0, keeping }, Vec::new()),
        );
        Ok(Reply::File { id, received: 0 })
    }

    pub(super) fn add_parts(
        &mut self,
        id: FileId,
        (offset, first): (u64, u32),
        new: &[Part],
    ) -> Outcome {
        self.uploads.require_supported()?;
        if new.len() > MAX_PARTS_PER_COMMAND {
            return Err(too_large());
        }
        let FileRecord { upload, received, .. } = self.uploads.live(id)?.clone();
        let (part_bytes, index) = (u64::from(upload.part_bytes), first as usize);
        let end =
            u64::from(first) * part_bytes + new.iter().map(|part| u64::from(part.len)).sum::<u64>();
        let fits = |(n, part): (usize, &Part)| {
            part.len == upload.part_bytes
                || n + 1 == new.len() && (1..upload.part_bytes).contains(&part.len)
        };
        let is_in_place =
            offset / part_bytes == u64::from(first) && offset < end && end <= upload.file.size;
        if new.is_empty() || !is_in_place || !new.iter().enumerate().all(fits) {
            return Err(bad_request());
        }
        let keeping = self.unsent_retention(&upload, end);
        let (record, parts) = self.uploads.all.get_mut(&id).unwrap();
        if offset != received {
            let exists = parts.get(index..index + new.len()) == Some(new);
            return if exists { Ok(Reply::File { id, received }) } else { Err(Rejection::Changed) };
        }
        if new.iter().any(|part| !self.lifecycle.accepts_attempt(id, part.attempt)) {
            return Err(Rejection::Changed);
        }
        if end == upload.file.size && self.lifecycle.is_supported {
            self.lifecycle.attempts.remove(&id);
            self.lifecycle.completed.insert(id, self.lifecycle.entry);
        }
        parts.splice(index.., new.iter().copied());
        (record.received, record.keeping) = (end, keeping);
        Ok(Reply::File { id, received: end })
    }

    pub(super) fn cancel_file(&mut self, owner: &UserId, id: FileId) -> Outcome {
        self.uploads.require_supported()?;
        let entry =
            self.uploads.all.get_mut(&id).filter(|(it, _)| it.owner.as_ref() == Some(owner));
        let (record, _) = entry.ok_or_else(no_file)?;
        if matches!(record.keeping, Keeping::Held(_)) {
            return Err(forbidden());
        }
        record.keeping = Keeping::Over;
        Ok(Reply::Deleted)
    }

    pub(super) fn drop_files(&mut self, files: &[FileId]) -> Outcome {
        self.uploads.require_supported()?;
        if files.len() > FILES_PER_STEP {
            return Err(too_large());
        }
        let mut parts = 0;
        for id in files {
            let is_due = self.uploads.all.get(id).is_some_and(|(record, _)| match record.keeping {
                Keeping::Unsent(until_ms) => until_ms <= self.settled_ms(),
                keeping => keeping == Keeping::Over,
            });
            if is_due && parts < DROPPED_PARTS as usize {
                parts += self.delete_file(*id);
            }
        }
        Ok(Reply::Deleted)
    }

    pub(super) fn set_profile(&mut self, user: UserId, profile: Bytes, picture: FileId) -> Outcome {
        self.uploads.require_supported()?;
        if self.uploads.profiles.get(&user) != Some(&picture) {
            self.check_attachable(Some(&user), &FileRef { id: picture, from: None })?;
        }
        self.set_metadata(MetadataKey::User(user.clone()), Some(profile))?;
        self.uploads.profiles.insert(user, picture);
        Ok(Reply::Done)
    }

    fn is_file_retention_over(&self, (id, index): &(ConversationId, usize), until_ms: u64) -> bool {
        let conversation = &self.conversations[id];
        until_ms + EXPIRED_KEPT_MS <= self.settled_ms()
            || self.is_evicted(conversation.messages[*index].at_ms)
            || *index < conversation.tail_at_deletion
    }

    /// Drops the file references of messages up to `to`, before they are purged.
    pub(super) fn release_files(&mut self, id: &ConversationId, to: usize) {
        let purged: Vec<_> =
            self.uploads.messages.extract_if(.., |(of, index)| of == id && *index < to).collect();
        for key in purged {
            let conversation = &self.conversations[id];
            let message = with_retention(&conversation.messages[key.1], conversation.lifetimes());
            let until_ms =
                message.expires_at_ms.unwrap_or(u64::MAX).min(self.now_ms + DELIVERED_FILE_MS);
            let awaited_delivery =
                matches!(conversation.retention, Retention::UntilDelivered { .. })
                    && key.1 >= conversation.soft_deleted_seq;
            if awaited_delivery && !self.is_file_retention_over(&key, until_ms) {
                let files = message.files().iter().map(|file| file.id).collect();
                self.uploads
                    .delivered
                    .insert(key, Delivered { files, sender: Some(message.sender), until_ms });
            }
        }
    }

    pub(super) fn end_delivered(&mut self, messages: Vec<(ConversationId, u64)>) -> Outcome {
        self.uploads.require_supported()?;
        if messages.len() > FILES_PER_STEP {
            return Err(too_large());
        }
        for key in messages.into_iter().map(|(id, seq)| (id, (seq as usize).wrapping_sub(1))) {
            if self
                .uploads
                .delivered
                .get(&key)
                .is_some_and(|it| self.is_file_retention_over(&key, it.until_ms))
            {
                self.uploads.delivered.remove(&key);
            }
        }
        Ok(Reply::Deleted)
    }

    /// One step of a user's deletion; returns how many delivered messages or files it changed.
    pub(super) fn erase_user_files(&mut self, user: &UserId, keeps_messages: bool) -> usize {
        self.lifecycle.quotas.remove(user);
        self.recount_file_references();
        let sent = self.uploads.delivered.iter().filter(|(_, it)| it.sender.as_ref() == Some(user));
        let mut sent: Vec<_> = sent.map(|(own, _)| own.clone()).collect();
        sent.sort_by_key(|(id, index)| (id.as_str().len(), id.clone(), *index));
        sent.truncate(ERASED_RELATIONS);
        for own in &sent {
            match keeps_messages {
                true => self.uploads.delivered.get_mut(own).unwrap().sender = None,
                false => drop(self.uploads.delivered.remove(own)),
            }
        }
        if !sent.is_empty() {
            return sent.len();
        }
        let own = self.uploads.all.values_mut().filter(|(it, _)| it.owner.as_ref() == Some(user));
        let mut count = 0;
        for (record, _) in own.take(ERASED_RELATIONS) {
            (record.owner, record.upload.client_id, count) = (None, None, count + 1);
            self.lifecycle.metadata.remove(&record.upload.file.id);
            if matches!(record.keeping, Keeping::Unsent(_)) {
                record.keeping = Keeping::Over;
            }
        }
        count
    }
}
