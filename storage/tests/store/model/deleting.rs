//! Reference model: deleting conversations.
//!
//! The model always fans out to every member's queue. Only the event feed shows that a large conversation is deleted in
//! steps.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use roost_storage::command::{Outcome, Reply};
use roost_storage::conversations::ConversationChange;
use roost_storage::members::MemberChange;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::streams::MEMBERS_PER_STEP;

use super::feed::Event;
use super::{Model, unsupported_version};

#[derive(Debug, Default)]
pub(super) struct LargeDeletions {
    /// Whether version 8 is active.
    pub(super) is_supported: bool,
    /// The conversations that have a stream, which they keep when they shrink.
    pub(super) streams: BTreeSet<ConversationId>,
    /// The members of deleted conversations whose removal is not yet in the feed.
    unreported: BTreeMap<ConversationId, VecDeque<UserId>>,
}

impl LargeDeletions {
    /// The outcome of a version 8 command that has no visible effect.
    pub(super) fn ok_if_supported(&self) -> Outcome {
        if self.is_supported { Ok(Reply::Done) } else { Err(unsupported_version()) }
    }
}

impl Model {
    pub(super) fn create_stream_if_large(&mut self, id: &ConversationId) {
        let members = self.conversations.get(id).map_or(0, |known| known.members.len());
        if self.large_deletions.is_supported && members > self.thresholds.stream_members {
            self.large_deletions.streams.insert(id.clone());
        }
    }

    pub(super) fn delete_conversation(&mut self, id: &ConversationId) -> Outcome {
        let members = std::mem::take(&mut self.live(id)?.members);
        self.uploads.pictures.remove(id);
        self.imports.all.remove(id);
        self.governed.forget(id);
        self.compliance.exceptions.remove(id);
        self.directory.keys.retain(|_, known| known != id);
        let conversation = self.live(id)?;
        (conversation.deleted, conversation.soft_deleted_seq) = (true, conversation.messages.len());
        conversation.tail_at_deletion = conversation.soft_deleted_seq;
        (conversation.card, conversation.banned, conversation.cleared) = Default::default();
        (conversation.muted, conversation.preferences, conversation.joined) = Default::default();
        for member in members.keys() {
            self.notify_member(member, id, member, MemberChange::Removed);
        }
        let is_large =
            self.large_deletions.is_supported && members.len() > self.thresholds.stream_members;
        self.large_deletions.unreported.insert(id.clone(), members.into_keys().collect());
        if !is_large {
            self.report_removed(id, usize::MAX);
        }
        Ok(Reply::Deleted)
    }

    pub(super) fn clear_deleted(&mut self, id: &ConversationId, members: u32) -> Outcome {
        self.report_removed(id, members.clamp(1, MEMBERS_PER_STEP) as usize);
        self.large_deletions.ok_if_supported()
    }

    fn report_removed(&mut self, id: &ConversationId, count: usize) {
        let Some(mut remaining) = self.large_deletions.unreported.remove(id) else { return };
        let removed: Vec<UserId> = remaining.drain(..count.min(remaining.len())).collect();
        self.report_members(id, &removed, MemberChange::Removed);
        if remaining.is_empty() {
            self.emit_event(Event::Conversation(id.clone(), ConversationChange::Deleted));
        } else {
            self.large_deletions.unreported.insert(id.clone(), remaining);
        }
    }
}
