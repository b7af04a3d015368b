//! Narrows a search to the users whom a reader has to do with, so that it need not check everybody else.

use roost_storage::Fault;
use roost_storage::limits::MAX_PAGE;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::View;
use xxhash_rust::xxh3::xxh3_64;

/// In a larger conversation, looking up the candidates costs less than listing the members.
const MAX_LISTED_MEMBERS: usize = 8_000;
/// So many users are listed faster than a pass through a large index.
pub(crate) const FEW_USERS: usize = 10_000;
/// With more users, the filter would admit nearly everybody.
pub(crate) const MANY_USERS: usize = 64 * FILTER_WORDS;
/// The filter's size: 64 KiB.
const FILTER_WORDS: usize = 8 * 1024;

/// The members of some conversations, and further users. It may also have a few others.
pub(crate) struct Circle {
    /// One bit for the hash of each listed user.
    filter: Vec<u64>,
    /// The users who were listed, with repeats.
    listed: usize,
    large: Vec<ConversationId>,
}

/// A user's word and bit in the filter.
fn place(user: &str) -> (usize, u64) {
    let hash = xxh3_64(user.as_bytes());
    ((hash >> 6) as usize % FILTER_WORDS, 1 << (hash % 64))
}

impl Circle {
    fn new() -> Self {
        Self { filter: vec![0; FILTER_WORDS], listed: 0, large: Vec::new() }
    }

    pub(crate) fn of_conversation(view: &View<'_>, id: &ConversationId) -> Result<Self, Fault> {
        let mut circle = Self::new();
        circle.add_members(view, id.clone()).map(|()| circle)
    }

    /// A user's relations, and with `has_members` those who share a conversation; `None` if they are more than `max_users`.
    pub(crate) fn of_user(
        view: &View<'_>,
        (user, has_members): (&UserId, bool),
        max_users: usize,
    ) -> Result<Option<Self>, Fault> {
        let (mut circle, mut after) = (Self::new(), None);
        circle.add(user);
        loop {
            let (mut page, more) = view.relations(user, after.as_ref(), MAX_PAGE)?;
            page.iter().for_each(|(other, _)| circle.add(other));
            after = page.pop().map(|(other, _)| other);
            if circle.listed > max_users {
                return Ok(None);
            } else if !more {
                break;
            }
        }
        // Each costs about as much as eight of its members.
        let max_conversations = max_users / 8;
        let conversations =
            if has_members { view.conversation_ids(user, max_conversations)? } else { Vec::new() };
        if conversations.len() == max_conversations {
            return Ok(None);
        }
        for id in conversations {
            circle.add_members(view, id)?;
            if circle.listed > max_users {
                return Ok(None);
            }
        }
        Ok(Some(circle))
    }

    fn add(&mut self, user: &UserId) {
        let (word, bit) = place(user.as_str());
        self.filter[word] |= bit;
        self.listed += 1;
    }

    fn add_members(&mut self, view: &View<'_>, id: ConversationId) -> Result<(), Fault> {
        if view.member_count(&id)? > MAX_LISTED_MEMBERS {
            self.large.push(id);
        } else {
            let members = view.members_after(&id, None, MAX_LISTED_MEMBERS)?;
            members.iter().for_each(|(member, _)| self.add(member));
        }
        Ok(())
    }

    pub(crate) fn may_have(&self, view: &View<'_>, user: &str) -> Result<bool, Fault> {
        let (word, bit) = place(user);
        if self.filter[word] & bit != 0 {
            return Ok(true);
        }
        for id in &self.large {
            let Ok(user) = UserId::new(user) else { break };
            if view.role_of(&user, id)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
