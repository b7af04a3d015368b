//! Reading a user's queue, for pulls and for pushes.

pub(crate) mod pages;
mod changes;
pub mod encoded;

use roost_api::users::QueueQuery;
use roost_protocol as protocol;
use roost_protocol::{
    CompactString, ErrorBody, Item, Pull, QueuePage, Reacted, ReadMarker, Recalled, Request,
    Response, build,
};
use roost_storage::model::UserId;
use roost_storage::queues::QueueBounds;
use tokio::time::Instant;

use self::pages::{QueueSlice, read_queue_slice};
use crate::convert::{encode_resume_token, user_id};
use crate::errors::{fault, submit_error};
use crate::members::change_out;
use crate::messages::message_out;
use crate::reads::{Reads, page_limit};
use crate::relations::relation_out;
use crate::requests::query::{Query, Reader};
use crate::{Backend, Requester, Service};

/// Pages that start within this distance of the tail are read inline.
const MAX_INLINE_DISTANCE: u64 = 64;

/// A page of the queue, ready for clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PushPage {
    /// The queue's oldest sequence.
    pub head: u64,
    /// In ascending order.
    pub items: Vec<Item>,
    /// The queue's newest sequence.
    pub tail: u64,
    /// The log index that the node had applied.
    pub applied: u64,
    /// The resume token to store with the items.
    pub mark: Option<CompactString>,
}

impl Query for Pull {
    async fn answer(self, by: Reader<'_>) -> Result<QueuePage, ErrorBody> {
        by.service.reads.pull(by.user, self, by.seen, by.deadline).await
    }
}

impl Service {
    /// A page of a user's queue.
    pub async fn pull_queue(
        &self,
        _: &Backend,
        user: &str,
        query: QueueQuery,
    ) -> Result<QueuePage, ErrorBody> {
        let QueueQuery { after, limit, mark, local } = query;
        let (user, deadline) = (user_id(user)?, self.deadline());
        // A position from before a restore means nothing now.
        let is_resume_token_known = match &mark {
            Some(mark) => self.reads.has_issued(mark, deadline).await?,
            None => true,
        };
        let after = if is_resume_token_known { after } else { 0 };
        let pull = build!(Pull { after, limit, linearizable: !local, applied: None });
        self.reads.pull(user, pull, 0, deadline).await
    }
}

impl Reads {
    /// Answers a read inline, if it is a pull near the queue's tail that need not wait.
    pub fn answer_now(
        &self,
        user: &UserId,
        request: &Request,
        seen: u64,
    ) -> Option<Result<Response, ErrorBody>> {
        let Request::Pull(pull) = request else { return None };
        let required_index = seen.max(pull.applied.unwrap_or(0));
        if pull.linearizable || self.cluster.applied() < required_index {
            return None;
        }
        let limit = match page_limit(pull.limit) {
            Ok(limit) => limit,
            Err(rejection) => return Some(Err(rejection)),
        };
        let found = self.queue_now(user, pull.after, limit)?;
        Some(found.map(|(chunk, applied)| chunk.into_page(applied).into()))
    }

    /// A page for pushing, if it can be read inline.
    pub fn push_page_now(
        &self,
        user: &UserId,
        after: u64,
        limit: usize,
    ) -> Option<Result<PushPage, ErrorBody>> {
        let found = self.queue_now(user, after, limit)?;
        Some(found.map(|(chunk, applied)| chunk.into_push(applied)))
    }

    /// A page of a user's queue.
    pub async fn pull(
        &self,
        user: UserId,
        pull: Pull,
        seen: u64,
        deadline: Instant,
    ) -> Result<QueuePage, ErrorBody> {
        let limit = page_limit(pull.limit)?;
        if pull.linearizable {
            self.cluster.read_barrier(deadline).await.map_err(|why| submit_error(&why))?;
        }
        self.wait(seen, deadline).await?;
        self.catch_up(pull.applied, deadline).await?;
        let (chunk, applied) = self.queue(user, pull.after, limit).await?;
        Ok(chunk.into_page(applied))
    }

    /// A page for pushing.
    pub async fn push_page(
        &self,
        user: UserId,
        after: u64,
        limit: usize,
    ) -> Result<PushPage, ErrorBody> {
        let requester = Requester::User(user.clone());
        let (chunk, applied) = requester.scope(self.queue(user, after, limit)).await?;
        Ok(chunk.into_push(applied))
    }

    async fn queue(
        &self,
        user: UserId,
        after: u64,
        limit: usize,
    ) -> Result<(QueueSlice, u64), ErrorBody> {
        if let Some(found) = self.queue_now(&user, after, limit) {
            return found;
        }
        // Read before the page, so that the page reflects at least this index.
        let applied = self.cluster.applied();
        let clock_ms = self.cluster.unix_ms();
        let chunk = self.view(move |view| read_queue_slice(view, clock_ms, &user, after, limit));
        Ok((chunk.await?, applied))
    }

    /// A page near the queue's tail; `None` for one that begins deeper, or must wait.
    fn queue_now(
        &self,
        user: &UserId,
        after: u64,
        limit: usize,
    ) -> Option<Result<(QueueSlice, u64), ErrorBody>> {
        let store = self.cluster.store();
        let applied = self.cluster.applied();
        let found = store.try_view(|view| {
            let is_near_tail =
                view.queue_bounds(user)?.tail.saturating_sub(after) <= MAX_INLINE_DISTANCE;
            is_near_tail
                .then(|| read_queue_slice(view, self.cluster.unix_ms(), user, after, limit))
                .transpose()
        });
        match found? {
            Ok(chunk) => chunk.map(|chunk| Ok((chunk, applied))),
            Err(why) => Some(Err(fault(&why))),
        }
    }

    /// Where a user's queue begins and ends.
    pub fn queue_bounds(&self, user: &UserId) -> Result<QueueBounds, ErrorBody> {
        self.read_inline(|view| view.queue_bounds(user))
    }

    /// A queue's bounds, with the matching resume token.
    pub(crate) fn bounds_with_resume_token(
        &self,
        user: &UserId,
    ) -> Result<(QueueBounds, Option<CompactString>), ErrorBody> {
        self.read_inline(|view| {
            Ok((view.queue_bounds(user)?, view.mark().map(encode_resume_token)))
        })
    }
}

/// An item of a queue, for clients.
pub(crate) fn item_out(item: roost_storage::queues::Item) -> protocol::Item {
    let content = match item.content {
        roost_storage::queues::ItemContent::Message { conversation, message } => {
            protocol::ItemContent::Message {
                conversation: conversation.into(),
                message: message_out(message),
            }
        }
        roost_storage::queues::ItemContent::Member { conversation, user, change } => {
            change_out(change).map_or(protocol::ItemContent::Expired, |change| {
                protocol::ItemContent::Member {
                    conversation: conversation.into(),
                    user: user.into(),
                    change,
                }
            })
        }
        roost_storage::queues::ItemContent::Edited { conversation, message }
        | roost_storage::queues::ItemContent::Finished { conversation, message } => {
            protocol::ItemContent::Edit {
                conversation: conversation.into(),
                message: message_out(message),
            }
        }
        roost_storage::queues::ItemContent::Recalled { conversation, message } => {
            protocol::ItemContent::Recall {
                conversation: conversation.into(),
                message: build!(Recalled {
                    refused: message.origin().is_some_and(|origin| origin.is_refused),
                    seq: message.seq,
                    sender: message.sender.into(),
                    at_ms: message.at_ms,
                }),
            }
        }
        roost_storage::queues::ItemContent::Read { conversation, user, seq } => {
            protocol::ItemContent::Read {
                conversation: conversation.into(),
                read: build!(ReadMarker { user: user.into(), seq }),
            }
        }
        roost_storage::queues::ItemContent::Reaction {
            conversation,
            message,
            user,
            reaction,
            on,
        } => {
            let roost_storage::reactions::Reaction { text, count } = reaction;
            protocol::ItemContent::Reaction {
                conversation: conversation.into(),
                reaction: build!(Reacted { seq: message, user: user.into(), text, on, count }),
            }
        }
        roost_storage::queues::ItemContent::Conversation { conversation, .. } => {
            protocol::ItemContent::Conversation { conversation: conversation.into() }
        }
        // The queue's reader fills in the current relation.
        roost_storage::queues::ItemContent::Relation { other, .. } => {
            protocol::ItemContent::Relation {
                relation: relation_out(other, roost_storage::relations::Relation::default()),
            }
        }
        // The last two are in no user's queue.
        roost_storage::queues::ItemContent::Expired
        | roost_storage::queues::ItemContent::User { .. }
        | roost_storage::queues::ItemContent::Report { .. } => protocol::ItemContent::Expired,
    };
    build!(protocol::Item { seq: item.seq, content })
}
