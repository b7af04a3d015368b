//! Reference model: what version 22 keeps from one user's act: unread messages, a direct conversation's past, files that a
//! conversation must keep, a regenerated answer, and an edit beside a change of the other field.

use std::collections::BTreeMap;

use roost_storage::command::{Actor, Rejection};
use roost_storage::conversations::ConversationKind;
use roost_storage::files::{FILES_PER_STEP, FileId, Keeping};
use roost_storage::governance::{Allowed, Permission};
use roost_storage::legal_holds::Loss;
use roost_storage::members::Role;
use roost_storage::messages::{Message, Progress};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::retention::Retention;
use roost_storage::version;

use super::{Model, forbidden, unsupported_version};

#[derive(Debug, Default)]
pub(super) struct Safeguards {
    pub(super) are_active: bool,
    /// Whether the holders of files from before that version are yet to be indexed.
    is_indexing: bool,
    pub(super) new_ttls: BTreeMap<ConversationId, u64>,
    former_answers: BTreeMap<(ConversationId, u64), Message>,
    /// The versions in which a message's body and data last changed.
    field_versions: BTreeMap<(ConversationId, u64), [u64; 2]>,
}

fn is_blank(message: &Message) -> bool {
    message.body.iter().all(u8::is_ascii_whitespace)
}

impl Model {
    pub(super) fn upgrade_safeguards(&mut self, to: u32) {
        if to >= version::SAFE_DEFAULTS && !self.safeguards.are_active {
            self.safeguards.are_active = true;
            self.safeguards.is_indexing = !self.uploads.all.is_empty();
        }
    }

    /// Whether a member's send would pass over something unread.
    pub(super) fn has_unread_before(&self, user: &UserId, id: &ConversationId, seq: u64) -> bool {
        let Some((_, read)) = self.conversations[id].members.get(user) else { return false };
        self.safeguards.are_active
            && (read + 1 < seq || self.preferences_for(user, id).unread_at == Some(*read))
    }

    pub(crate) fn new_ttl_ms(&self, id: &ConversationId) -> Option<u64> {
        self.safeguards.new_ttls.get(id).copied()
    }

    /// The retention that a request gives a conversation's stored messages.
    pub(super) fn stored_retention(
        &self,
        actor: &Actor,
        id: &ConversationId,
        requested: Retention,
    ) -> Result<Retention, Rejection> {
        let known = &self.conversations[id];
        let is_shared = known.kind == ConversationKind::Direct
            && known.members.len() == 2
            && known.messages.len() > known.soft_deleted_seq;
        if !self.safeguards.are_active
            || !is_shared
            || *actor == Actor::Admin
            || self.governed.by_backend
        {
            return Ok(requested);
        }
        let longest = known.retention.ttl_ms().zip(requested.ttl_ms()).map(|(a, b)| a.max(b));
        let awaits = |it| matches!(it, Retention::UntilDelivered { .. });
        match longest {
            _ if awaits(requested) && !awaits(known.retention) => Err(forbidden()),
            Some(ttl_ms) if awaits(requested) => Ok(Retention::UntilDelivered { ttl_ms }),
            Some(ttl_ms) => Ok(Retention::Ttl { ttl_ms }),
            None => Ok(Retention::Forever),
        }
    }

    pub(super) fn index_holders(&mut self) {
        let uploads = &self.uploads;
        let pictures = uploads.pictures.len() + uploads.profiles.len();
        let holders = uploads.messages.len() + uploads.delivered.len() + pictures;
        assert!(!self.safeguards.is_indexing || holders < FILES_PER_STEP, "this takes one step");
        self.safeguards.is_indexing = false;
    }

    /// Refuses a removal by the uploader.
    pub(super) fn check_file_removal(&self, user: &UserId, file: FileId) -> Result<(), Rejection> {
        let record = &self.uploads.all[&file].0;
        if !self.safeguards.are_active {
            return if self.governed.protected_files.contains(&file) {
                Err(forbidden())
            } else {
                Ok(())
            };
        }
        if !matches!(record.keeping, Keeping::Held(_)) {
            return Ok(());
        }
        if self.safeguards.is_indexing {
            return Err(unsupported_version());
        }
        let is_kept = self.conversations_with(file).into_iter().any(|id| {
            match self.controls(id).who(Permission::Recall) {
                Some(Allowed::Admins) => !self.role(user, id).is_ok_and(Role::runs),
                who => who == Some(Allowed::Backend),
            }
        });
        if is_kept || self.predates_index(file) { Err(forbidden()) } else { Ok(()) }
    }

    /// Refuses anybody's removal of a file that a legal hold may need.
    pub(super) fn check_file_not_preserved(&self, file: FileId) -> Result<(), Rejection> {
        let is_held = matches!(self.uploads.all[&file].0.keeping, Keeping::Held(_));
        let may_be_needed = is_held
            && !self.compliance.holds.is_empty()
            && (self.safeguards.is_indexing
                || self.predates_index(file)
                || self.conversations_with(file).into_iter().any(|id| self.is_under_hold(id)));
        if may_be_needed || self.compliance.files().any(|it| it == file) {
            Err(forbidden())
        } else {
            Ok(())
        }
    }

    fn predates_index(&self, file: FileId) -> bool {
        self.uploads.all[&file].0.upload.file.size > 0
            && !self.lifecycle.completed.contains_key(&file)
    }

    /// The conversations that show a file.
    fn conversations_with(&self, file: FileId) -> Vec<&ConversationId> {
        let uploads = &self.uploads;
        let shows = |(id, index): &&(ConversationId, usize)| {
            let files = self.conversations[id].messages[*index].files();
            files.iter().any(|it| it.id == file || it.thumbnail == Some(file))
        };
        let delivered = uploads.delivered.iter().filter(|(_, it)| it.files.contains(&file));
        let messages = uploads.messages.iter().filter(shows).chain(delivered.map(|(key, _)| key));
        let pictures = uploads.pictures.iter().filter(|(_, it)| **it == file).map(|(id, _)| id);
        messages.map(|(id, _)| id).chain(pictures).collect()
    }

    /// The versions in which a message's body and data last changed.
    pub(super) fn field_versions(&self, id: &ConversationId, seq: u64) -> [u64; 2] {
        let known = self.safeguards.field_versions.get(&(id.clone(), seq));
        known.copied().unwrap_or([self.version_of(id, seq); 2])
    }

    /// Completes the edit of a message that was `old`, with its version and those of its fields.
    pub(super) fn finish_edit(
        &mut self,
        id: &ConversationId,
        (old, old_version, mut versions): (Message, u64, [u64; 2]),
        has_body: bool,
        restarts: bool,
    ) {
        if !self.safeguards.are_active {
            return;
        }
        let (key, version) = ((id.clone(), old.seq), self.version_of(id, old.seq));
        let new = &mut self.conversations.get_mut(id).unwrap().messages[old.seq as usize - 1];
        let former_answers = &mut self.safeguards.former_answers;
        let data = |it: &Message| it.more.clone().unwrap_or_default().extras.data;
        let only_grows = old.progress() == Progress::Streaming
            && new.progress() != Progress::Streaming
            && new.body.starts_with(&old.body);
        match new.progress() {
            _ if restarts && old.progress() != Progress::Streaming && !is_blank(&old) => {
                former_answers.insert(key.clone(), old.clone());
            }
            Progress::Finished { at_ms } | Progress::Interrupted { at_ms }
                if has_body || old.progress() == Progress::Streaming =>
            {
                if !is_blank(new) {
                    former_answers.remove(&key);
                } else if let Some(former) = former_answers.get(&key) {
                    new.body = former.body.clone();
                    let extras = &mut new.more.get_or_insert_default().extras;
                    extras.data = data(former);
                    extras.progress = match former.progress() {
                        Progress::Interrupted { .. } => Progress::Interrupted { at_ms },
                        _ => Progress::Finished { at_ms },
                    };
                }
            }
            _ => {}
        }
        if old.body != new.body || old.progress() != new.progress() {
            versions[0] = version;
        }
        if data(&old) != data(new) {
            versions[1] = version;
        }
        let is_lost = old.body != new.body && !only_grows || data(&old) != data(new);
        self.safeguards.field_versions.insert(key, versions);
        if is_lost {
            self.preserve(id, (old, old_version), Loss::Edited);
        }
    }
}
