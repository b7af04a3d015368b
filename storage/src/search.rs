//! Store access for the search index: message changes, stored messages, and a user's conversations.

use crate::Fault;
use crate::cold::Cold;
use crate::conversations::ConversationRecord;
use crate::messages::Message;
use crate::model::{ConversationId, UserId};
use crate::retention::retained::Retained as _;
use crate::store::View;
use crate::store::hot::Hot;
use crate::store::lookup::Lookup;
use crate::store::query::lists::MembershipLookup as _;
use crate::store::recent::Recent;

/// Reads for an index. They bypass the cache of segments, where they would displace what clients read.
struct Uncached<'a, 'b>(&'a View<'b>);

impl Lookup for Uncached<'_, '_> {
    fn in_hot<T>(&self, read: impl FnOnce(&Hot) -> T) -> T {
        self.0.in_hot(read)
    }

    fn recent(&self) -> &Recent {
        self.0.recent
    }

    fn cold(&self) -> &Cold {
        self.0.cold
    }

    fn count_read(&self, records: usize) {
        self.0.count_read(records);
    }
}

impl View<'_> {
    /// A conversation, even if deleted.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn stored_conversation(
        &self,
        id: &ConversationId,
    ) -> Result<Option<ConversationRecord>, Fault> {
        Lookup::conversation(self, id)
    }

    /// The stored messages in `from..=to`, including hidden ones but not purged ones. `to` must not exceed the
    /// conversation's newest sequence.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn stored_messages(
        &self,
        id: &ConversationId,
        from: u64,
        to: u64,
    ) -> Result<Vec<Message>, Fault> {
        Uncached(self).remaining_messages(id, from, to)
    }

    /// The first `limit` conversations that a user is a member of, in the order of their IDs.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn conversation_ids(
        &self,
        user: &UserId,
        limit: usize,
    ) -> Result<Vec<ConversationId>, Fault> {
        Ok(self.memberships(user, None, limit)?.into_iter().map(|(id, _)| id).collect())
    }
}
