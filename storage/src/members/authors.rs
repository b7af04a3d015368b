//! Whether a user has written in a conversation, for the policies on presence and profiles.

use std::ops::RangeInclusive;

use super::query::MemberLookup as _;
use crate::Fault;
use crate::conversations::direct::Direct as _;
use crate::model::{ConversationId, UserId};
use crate::retention::retained::Retained as _;
use crate::store::View;
use crate::store::lookup::Lookup as _;
use crate::store::query::lists::MembershipLookup as _;

/// The messages that one search reads.
const MAX_SEARCHED: u64 = 32;

/// The result of a search for a user's message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Search {
    Found,
    Absent,
    /// It is not among the newest, and there are older ones.
    Incomplete,
}

impl View<'_> {
    /// Looks for a user's message among the newest of a range.
    pub(super) fn find_author(
        &self,
        id: &ConversationId,
        user: &UserId,
        range: RangeInclusive<u64>,
    ) -> Result<Search, Fault> {
        let Some(record) = self.conversation(id)? else { return Ok(Search::Absent) };
        let first = (*range.start()).max(record.head()).max(record.gone_to() + 1);
        let last = (*range.end()).min(record.tail);
        if first > last {
            return Ok(Search::Absent);
        }
        let from = first.max(last.saturating_sub(MAX_SEARCHED - 1));
        if self.remaining_messages(id, from, last)?.iter().any(|message| message.sender == *user) {
            return Ok(Search::Found);
        }
        Ok(if from > first { Search::Incomplete } else { Search::Absent })
    }

    /// Whether one of a reader's conversations may show it a message of `author`, who has left or never was a member.
    /// The cost depends on the one who has fewer conversations.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn sees_former_member(&self, reader: &UserId, author: &UserId) -> Result<bool, Fault> {
        let mut after = None;
        // Both lists are in the order of the IDs, so each skips ahead to the other's position.
        while let Some(left) = self.next_departure(author, after.as_ref())? {
            if self.membership(reader, &left)?.is_some() && self.shows(&left, reader, author)? {
                return Ok(true);
            }
            let Some((joined, _)) = self.memberships(reader, Some(&left), 1)?.pop() else { break };
            if self.departure(author, &joined)?.is_some() && self.shows(&joined, reader, author)? {
                return Ok(true);
            }
            after = Some(joined);
        }
        Ok(false)
    }

    /// Whether a conversation may show a member a message from before the author left.
    fn shows(&self, id: &ConversationId, member: &UserId, author: &UserId) -> Result<bool, Fault> {
        let Some(record) = self.conversation(id)? else { return Ok(false) };
        let (first, left_at) = (self.first_for(id, &record, member)?, self.stay(id, author)?.to);
        // The newest messages first: a backend can write in the name of somebody who has left.
        Ok(match (self.find_author(id, author, first..=u64::MAX)?, left_at) {
            (Search::Found, _) => true,
            (Search::Absent, _) => false,
            (Search::Incomplete, Some(last)) => {
                self.find_author(id, author, first..=last)? != Search::Absent
            }
            // The departure may be that of the name's previous owner.
            (Search::Incomplete, None) => self.reuse(author)?.is_none(),
        })
    }
}
