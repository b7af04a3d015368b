//! Reference model: the default retention, legal holds, and the copies that those keep.

use std::collections::{BTreeMap, BTreeSet};

use compact_str::CompactString;
use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::files::{FileId, Keeping};
use roost_storage::legal_holds::{HoldSubject, LegalHold, Loss, MAX_HOLD_NOTE_BYTES};
use roost_storage::messages::{MAX_TTL_MS, Message};
use roost_storage::model::ConversationId;
use roost_storage::retention::{DefaultRetention, Retention};

use super::imports::require_valid;
use super::{Model, forbidden, too_large};

/// The copies that one command deletes, or the covered conversations that it passes.
const SWEPT_PER_STEP: usize = 256;
const CHECKED_PER_STEP: usize = 32;

/// A copy's conversation, after the length of its ID, and its sequence and version.
type Place = (usize, ConversationId, u64, u64);

#[derive(Debug)]
pub(crate) struct Preserved {
    pub(crate) message: Message,
    pub(crate) loss: Loss,
    pub(crate) lost_at_ms: u64,
    files: Vec<FileId>,
}

#[derive(Debug, Default)]
pub(crate) struct Compliance {
    pub(crate) default: Option<DefaultRetention>,
    /// Every default that was set.
    defaults: Vec<Retention>,
    /// The conversations with a retention of their own, and whether a backend has chosen it.
    pub(super) exceptions: BTreeMap<ConversationId, bool>,
    pub(crate) holds: BTreeMap<HoldSubject, LegalHold>,
    pub(crate) copies: BTreeMap<Place, Preserved>,
    /// Whether a sweep is running, and the last place that it has passed.
    pub(crate) sweep: Option<Option<Place>>,
}

impl Compliance {
    /// Each file, once for each copy that holds it.
    pub(super) fn files(&self) -> impl Iterator<Item = FileId> {
        self.copies.values().flat_map(|it| it.files.iter().copied())
    }
}

impl Model {
    pub(super) fn set_default_retention(&mut self, default: DefaultRetention) -> Outcome {
        require_valid(matches!(
            default.retention,
            Retention::Forever | Retention::Ttl { ttl_ms: 1..=MAX_TTL_MS }
        ))?;
        self.compliance.default = Some(default);
        self.compliance.defaults.push(default.retention);
        Ok(Reply::Done)
    }

    /// The default that a conversation is to get.
    pub(super) fn due_default(&self, id: &ConversationId) -> Option<Retention> {
        let own = self.conversations.get(id).filter(|it| !it.deleted)?.retention;
        let default = self.compliance.default?;
        let mut recent = self.compliance.defaults.iter().rev().take(16);
        let is_given = (own == Retention::Forever || recent.any(|it| *it == own))
            && self.new_ttl_ms(id).is_none();
        let follows = match self.compliance.exceptions.get(id) {
            Some(by_backend) => !by_backend && !default.members_may_change,
            None => {
                (is_given || !default.members_may_change) && self.check_not_importing(id).is_ok()
            }
        };
        (follows && (own, self.new_ttl_ms(id)) != (default.retention, None))
            .then_some(default.retention)
    }

    pub(super) fn follow_default(&mut self, id: &ConversationId) -> Outcome {
        let Some(retention) = self.due_default(id) else { return Ok(Reply::Done) };
        self.compliance.exceptions.remove(id);
        self.store_retention(id, retention, None)
    }

    /// Refuses a member's choice of a retention, unless the default allows that.
    pub(super) fn check_choice(&self, by_backend: bool) -> Result<(), Rejection> {
        let is_locked = self.compliance.default.is_some_and(|it| !it.members_may_change);
        if is_locked && !by_backend { Err(forbidden()) } else { Ok(()) }
    }

    pub(super) fn record_choice(
        &mut self,
        id: &ConversationId,
        chosen: Retention,
        by_backend: bool,
    ) {
        self.compliance.exceptions.remove(id);
        if self.compliance.default.is_some_and(|it| it.retention != chosen) {
            self.compliance.exceptions.insert(id.clone(), by_backend);
        }
    }

    pub(crate) fn is_under_hold(&self, id: &ConversationId) -> bool {
        let Some(known) = self.conversations.get(id).filter(|it| !it.deleted) else { return false };
        self.compliance.holds.keys().any(|subject| match subject {
            HoldSubject::Conversation(held) => held == id,
            HoldSubject::User(user) => {
                known.members.contains_key(user) || known.departures.contains_key(user)
            }
        })
    }

    pub(super) fn check_not_under_hold(&self, id: &ConversationId) -> Result<(), Rejection> {
        if self.is_under_hold(id) { Err(forbidden()) } else { Ok(()) }
    }

    pub(super) fn set_hold(
        &mut self,
        subject: HoldSubject,
        note: Option<CompactString>,
    ) -> Outcome {
        let Some(note) = note else {
            self.compliance
                .holds
                .remove(&subject)
                .ok_or_else(|| Rejection::NotFound("legal hold".to_owned()))?;
            self.compliance.sweep = (!self.compliance.copies.is_empty()).then_some(None);
            return Ok(Reply::Done);
        };
        if note.len() > MAX_HOLD_NOTE_BYTES {
            return Err(too_large());
        }
        if let HoldSubject::Conversation(id) = &subject {
            self.live(id)?;
        }
        let since_ms = self.compliance.holds.get(&subject).map_or(self.now_ms, |it| it.since_ms);
        self.compliance.holds.insert(subject, LegalHold { since_ms, note });
        Ok(Reply::Done)
    }

    /// Copies the stored messages with these indexes, which are about to be lost.
    pub(super) fn preserve_all(
        &mut self,
        id: &ConversationId,
        indexes: impl IntoIterator<Item = usize>,
        loss: Loss,
    ) {
        for index in
            indexes.into_iter().filter(|_| !self.compliance.holds.is_empty()).collect::<Vec<_>>()
        {
            let known = &self.conversations[id];
            if index >= known.purged_seq && !known.erased_content.contains(&index) {
                let message = known.messages[index].clone();
                self.preserve(id, (message, self.version_of(id, index as u64 + 1)), loss);
            }
        }
    }

    pub(super) fn preserve(
        &mut self,
        id: &ConversationId,
        (message, version): (Message, u64),
        loss: Loss,
    ) {
        if self.is_under_hold(id) && message.has_content() {
            let shown =
                message.files().iter().flat_map(|it| [it.id].into_iter().chain(it.thumbnail));
            let files = shown.filter(|file| self.uploads.live(*file).is_ok()).collect();
            let place = (id.as_str().len(), id.clone(), message.seq, version);
            self.compliance.copies.entry(place).or_insert(Preserved {
                message,
                loss,
                lost_at_ms: self.now_ms,
                files,
            });
        }
    }

    pub(super) fn sweep_preserved(&mut self) -> Outcome {
        let mut checked = BTreeSet::new();
        for _ in 0..SWEPT_PER_STEP {
            let Some(after) = self.compliance.sweep.take() else { break };
            let Some(place) =
                self.compliance.copies.keys().find(|it| Some(*it) > after.as_ref()).cloned()
            else {
                break;
            };
            checked.insert(place.1.clone());
            if checked.len() > CHECKED_PER_STEP {
                self.compliance.sweep = Some(after);
                break;
            }
            self.compliance.sweep = Some(Some(if self.is_under_hold(&place.1) {
                (place.0, place.1, u64::MAX, u64::MAX)
            } else {
                self.compliance.copies.remove(&place);
                place
            }));
        }
        Ok(Reply::Done)
    }

    /// Takes the files that only copies hold from their owners, with their thumbnails.
    pub(super) fn disown_preserved_files(&mut self) {
        let copies = |file: FileId| self.compliance.files().filter(|it| *it == file).count() as u64;
        let mut lost = Vec::new();
        for (record, _) in self.uploads.all.values().filter(|(it, _)| it.owner.is_some()) {
            let file = &record.upload.file;
            if record.keeping == Keeping::Held(copies(file.id)) {
                let is_live = |small: &FileId| self.uploads.live(*small).is_ok();
                lost.extend([file.id].into_iter().chain(file.thumbnail.filter(is_live)));
            }
        }
        for id in lost {
            let (record, _) = self.uploads.all.get_mut(&id).unwrap();
            (record.owner, record.upload.client_id) = (None, None);
            self.lifecycle.metadata.remove(&id);
        }
    }
}
