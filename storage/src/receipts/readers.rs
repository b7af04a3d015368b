//! Who has read a message.
//!
//! A message's recipients are the current members who joined before it, without its sender. Joining sets the read
//! position to the newest message, so the position alone would count a later member as a reader.
//!
//! Read positions are stored by user. The query uses an [`index`] of them by conversation, which is a [`summary`].

mod index;
pub(crate) mod summary;

use std::collections::BTreeSet;

use self::index::{ReadIndex, Status};
use crate::Fault;
use crate::limits::MAX_PAGE;
use crate::messages::Message;
use crate::model::{ConversationId, UserId};
use crate::store::View;
use crate::store::lookup::Lookup as _;

/// Which page of a message's recipients to list.
#[derive(Debug, Clone, Copy)]
pub struct ReadersQuery<'a> {
    /// List those who have not read the message.
    pub unread: bool,
    pub after: Option<&'a UserId>,
    /// At most [`MAX_PAGE`] are listed.
    pub limit: usize,
    /// Members who block this user count as not having read anything.
    pub blocked: Option<&'a UserId>,
}

impl ReadersQuery<'_> {
    /// The first page of readers.
    pub fn new(limit: usize) -> Self {
        Self { unread: false, after: None, limit, blocked: None }
    }
}

/// A page of a message's recipients, and their counts at the same moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadersPage {
    pub read_count: usize,
    pub unread_count: usize,
    /// In the order of their IDs.
    pub users: Vec<UserId>,
    pub more: bool,
}

impl View<'_> {
    /// The members who have or have not read a message. The caller must have obtained it from [`View::message`].
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn readers(
        &self,
        id: &ConversationId,
        message: &Message,
        query: ReadersQuery<'_>,
    ) -> Result<ReadersPage, Fault> {
        let blockers = query.blocked.map(|user| self.barred_by(user)).transpose()?;
        let (page, leaves) = self.with_read_index(id, |index| {
            page(index, message, query, blockers.unwrap_or_default())
        })?;
        self.count_read(leaves + page.users.len());
        Ok(page)
    }
}

/// The page, and how many leaves of the index it took.
fn page(
    index: &ReadIndex,
    Message { seq, sender, .. }: &Message,
    ReadersQuery { unread, after, limit, .. }: ReadersQuery<'_>,
    mut hidden: BTreeSet<UserId>,
) -> (ReadersPage, usize) {
    let has =
        |user: &UserId, status| index.get(user).and_then(|it| it.status(*seq)) == Some(status);
    let count = |status| index.count(*seq, status) - usize::from(has(sender, status));
    hidden.retain(|user| user != sender && has(user, Status::Read));

    let (limit, mut users) = (limit.min(MAX_PAGE), Vec::new());
    let status = if unread { Status::Unread } else { Status::Read };
    let leaves = index.scan(*seq, status, after, |user| {
        if user != sender && !hidden.contains(user) {
            users.push(user.clone());
        }
        users.len() <= limit
    });
    if unread {
        users.extend(hidden.iter().filter(|user| Some(*user) > after).take(limit + 1).cloned());
        users.sort();
    }
    let more = users.len() > limit;
    users.truncate(limit);
    let read_count = count(Status::Read) - hidden.len();
    let unread_count = count(Status::Unread) + hidden.len();
    (ReadersPage { read_count, unread_count, users, more }, leaves)
}
