//! Which members have consented to their conversations.

use std::collections::BTreeMap;

use roost_storage::model::{ConversationId, UserId};

use super::Model;

#[derive(Debug, Default)]
pub(super) struct Consents {
    pub(super) is_supported: bool,
    /// Each user's latest membership of a conversation, if it began or was confirmed under a version that records that.
    known: BTreeMap<(ConversationId, UserId), bool>,
}

impl Consents {
    pub(super) fn set(&mut self, id: &ConversationId, user: &UserId, consents: bool) {
        if self.is_supported {
            self.known.insert((id.clone(), user.clone()), consents);
        }
    }

    pub(super) fn forget(&mut self, id: &ConversationId, user: &UserId) {
        self.known.remove(&(id.clone(), user.clone()));
    }
}

impl Model {
    /// Records the members whom `initiator` has brought in; `None` is a backend.
    pub(super) fn bring_in<'a>(
        &mut self,
        id: &ConversationId,
        initiator: Option<&UserId>,
        users: impl IntoIterator<Item = &'a UserId>,
    ) {
        for user in users {
            let consents = self.governed.by_backend || initiator.is_none_or(|it| it == user);
            self.governed.consents.set(id, user, consents);
        }
    }

    /// Whether a member has consented; `None` if that was never recorded.
    pub(crate) fn consent(&self, id: &ConversationId, user: &UserId) -> Option<bool> {
        self.governed.consents.known.get(&(id.clone(), user.clone())).copied()
    }
}
