//! Reference model: deleting conversations.
//!
//! The model always fans out to every member's queue. Only the event feed shows that a large conversation is deleted in
//! steps.

use std::collections::{BTreeMap, VecDeque};

use roost_storage::command::{Outcome, Reply};
use roost_storage::limits::MEMBERS_PER_STEP;
use roost_storage::model::{ConversationChange, ConversationId, MemberChange, UserId};

use super::feed::Event;
use super::{Model, not_yet};

#[derive(Debug, Default)]
pub(super) struct Large {
    /// Whether version 8 is active.
    pub(super) is_known: bool,
    /// The members of deleted conversations whose removal is not yet in the feed.
    unreported: BTreeMap<ConversationId, VecDeque<UserId>>,
}

impl Large {
    /// The outcome of a version 8 command that has no visible effect.
    pub(super) fn done(&self) -> Outcome {
        if self.is_known { Ok(Reply::Done) } else { Err(not_yet()) }
    }
}

impl Model {
    pub(super) fn delete_conversation(&mut self, id: &ConversationId) -> Outcome {
        let members = std::mem::take(&mut self.live(id)?.members);
        self.uploads.pictures.remove(id);
        self.imports.all.remove(id);
        self.directory.keys.retain(|_, known| known != id);
        let gone = self.live(id)?;
        (gone.deleted, gone.gone) = (true, gone.messages.len());
        gone.deleted_to = gone.gone;
        (gone.card, gone.banned, gone.cleared) = Default::default();
        (gone.muted, gone.preferences, gone.joined) = Default::default();
        for member in members.keys() {
            self.notify_member(member, id, member, MemberChange::Removed);
        }
        let is_large = self.large.is_known && members.len() > self.thresholds.stream_members;
        self.large.unreported.insert(id.clone(), members.into_keys().collect());
        if !is_large {
            self.report_removed(id, usize::MAX);
        }
        Ok(Reply::Deleted)
    }

    pub(super) fn clear_deleted(&mut self, id: &ConversationId, members: u32) -> Outcome {
        self.report_removed(id, members.clamp(1, MEMBERS_PER_STEP) as usize);
        self.large.done()
    }

    fn report_removed(&mut self, id: &ConversationId, count: usize) {
        let Some(mut left) = self.large.unreported.remove(id) else { return };
        let removed: Vec<UserId> = left.drain(..count.min(left.len())).collect();
        self.report_members(id, &removed, MemberChange::Removed);
        if left.is_empty() {
            self.report(Event::Conversation(id.clone(), ConversationChange::Deleted));
        } else {
            self.large.unreported.insert(id.clone(), left);
        }
    }
}
