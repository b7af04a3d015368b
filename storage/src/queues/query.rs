//! Reads pages of a user's queue, resolving stored references to the content that the user may currently see.

use std::collections::BTreeMap;

use super::item::{Item, ItemContent, MessageEvent, Resolution};
use super::runs::Span;
use crate::limits::MAX_PAGE;
use crate::members::rights::Rights as _;
use crate::messages::{Change, Message, Replies};
use crate::model::{ConversationId, UserId};
use crate::notifications::query::PreferenceLookup as _;
use crate::planted::Bug;
use crate::retention::model::ExpiryPolicy;
use crate::retention::retained::Retained as _;
use crate::store::View;
use crate::store::hot::{Hot, HotConversation};
use crate::store::lookup::Lookup;
use crate::users::UserRecord;
use crate::{Fault, planted};

/// The sequence range of a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueueBounds {
    /// The oldest sequence that it still holds; 1 for a new queue.
    pub head: u64,
    /// The newest sequence; 0 for an empty queue.
    pub tail: u64,
}

/// A page of a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueuePage {
    /// Items in ascending order, without a gap.
    pub items: Vec<Item>,
    /// The queue's ends.
    pub bounds: QueueBounds,
    /// Whether there are items above this page.
    pub more: bool,
}

/// How much of a conversation a queue's owner may see; looked up once for a page.
#[derive(Debug, Clone, Copy, Default)]
struct Visibility {
    /// The highest deleted or purged sequence.
    gone_to: u64,
    lifetimes: ExpiryPolicy,
    /// The newest message before the owner joined, if those are hidden from new members.
    pre_join_hidden_to: u64,
    /// The newest one that the owner cleared; looked up only for edits and reactions.
    cleared_to: Option<u64>,
    /// When the owner left, if that hides anything. Looked up only for changed messages.
    departure: Option<Change>,
    is_member: bool,
    is_membership_loaded: bool,
}

impl Visibility {
    /// Whether a message is gone, or its current content was written while the owner was not a member.
    fn hides(&self, message: &Message, message_event: MessageEvent<'_>) -> bool {
        let changed = message.changed.zip(self.access_lost_at(message));
        let changed = changed.is_some_and(|(changed, departure)| changed >= departure);
        // A recall still reaches devices that have not dropped a cleared message yet.
        let cleared_to = self.cleared_to.filter(|_| !message.is_recalled()).unwrap_or(0);
        let is_hidden_history = message.seq <= self.pre_join_hidden_to.max(cleared_to)
            && !matches!(message_event, MessageEvent::New);
        message.seq <= self.gone_to || changed || is_hidden_history
    }

    /// When the owner lost access to a message by leaving, unless rejoining restored it.
    fn access_lost_at(&self, message: &Message) -> Option<Change> {
        self.departure.filter(|_| !self.is_member || message.seq <= self.pre_join_hidden_to)
    }

    /// A message with its conversation's retention applied, and without reactions and replies added since the owner
    /// left.
    fn redact(&self, message: Message) -> Message {
        let has_left = self.access_lost_at(&message).is_some();
        let mut message = self.lifetimes.with_effective_expiry(message);
        if let Some(more) = message.more.as_mut().filter(|_| has_left) {
            more.reactions.clear();
            more.extras.replies = Replies::default();
        }
        message
    }
}

/// Resolves leading spans while the hot tier has everything they refer to. Returns their number.
fn resolve_in_hot(
    hot: &Hot,
    user: &UserId,
    spans: &[Span],
    now_ms: u64,
    items: &mut Vec<Item>,
) -> usize {
    let mut cache: Vec<(&ConversationId, HotConversation<'_>)> = Vec::new();
    for (index, span) in spans.iter().enumerate() {
        let (conversation, first_seq, count) = match span.content.resolution() {
            Resolution::Messages { conversation, first_seq, count, event: MessageEvent::New } => {
                (conversation, first_seq, count)
            }
            Resolution::Messages { .. } => return index,
            Resolution::Inline(content) => {
                items.push(Item { seq: span.first, content });
                continue;
            }
        };
        // A page refers to few conversations, so a linear search beats hashing.
        let cached = cache.iter().find(|(id, _)| *id == conversation).map(|(_, cached)| *cached);
        let cached = cached.unwrap_or_else(|| {
            let cached = hot.conversation(conversation);
            cache.push((conversation, cached));
            cached
        });
        match cached.record() {
            None => return index,
            Some(record) if first_seq + (count - 1) <= record.gone_to() => {
                items.extend(expired_items(span));
            }
            Some(record) if cached.revised || first_seq <= record.gone_to() => return index,
            Some(record) => {
                let lifetimes = record.lifetimes();
                let before = items.len();
                let messages = cached.messages(first_seq, first_seq + (count - 1));
                let numbered = (span.first..).zip(first_seq..).zip(messages);
                // Non-members and rejoined members may not see all changes, so they take the slow path.
                let shows_earlier_history = record.terms.hides_past != Some(true);
                let is_fully_visible = |message: &Message| {
                    !message.has_changed()
                        || user.is_feed()
                        || shows_earlier_history && hot.has_member(user, conversation)
                };
                let resolvable = numbered.take_while(|((_, expected), message)| {
                    message.seq == *expected && is_fully_visible(message)
                });
                items.extend(resolvable.map(|((seq, _), message)| Item {
                    seq,
                    content: resolve_message(
                        conversation,
                        lifetimes.with_effective_expiry(message.clone()),
                        MessageEvent::New,
                        (user, now_ms),
                    ),
                }));
                if (items.len() - before) as u64 != count {
                    items.truncate(before);
                    return index;
                }
            }
        }
    }
    spans.len()
}

/// The items of a span whose conversation was deleted.
fn expired_items(span: &Span) -> impl Iterator<Item = Item> {
    (span.first..=span.last()).map(|seq| Item { seq, content: ItemContent::Expired })
}

/// Resolves a message reference to its current content.
fn resolve_message(
    conversation: &ConversationId,
    message: Message,
    message_event: MessageEvent<'_>,
    (reader, now_ms): (&UserId, u64),
) -> ItemContent {
    let conversation = conversation.clone();
    match message_event {
        MessageEvent::New | MessageEvent::Revision | MessageEvent::Finished
            if message.is_recalled() =>
        {
            ItemContent::Recalled { conversation, message }
        }
        _ if !message.is_shown(now_ms) => ItemContent::Expired,
        MessageEvent::New => ItemContent::Message { conversation, message },
        MessageEvent::Revision => ItemContent::Edited { conversation, message },
        MessageEvent::Finished => ItemContent::Finished { conversation, message },
        MessageEvent::Reaction { user, place, on } => {
            match message.more.as_ref().and_then(|more| more.reactions.get(usize::from(place))) {
                Some(reaction) if !reaction.text.is_empty() => {
                    let (user, reaction) = (user.clone(), reaction.clone());
                    ItemContent::Reaction { conversation, message: message.seq, user, reaction, on }
                }
                // Its text is erased. A device that still shows it gets the message's current reactions.
                Some(_) if !reader.is_feed() => ItemContent::Edited { conversation, message },
                _ => ItemContent::Expired,
            }
        }
    }
}

/// Clamps a requested page size to the maximum.
pub(crate) fn page(limit: usize) -> u64 {
    limit.min(MAX_PAGE) as u64
}

fn bounds(record: Option<UserRecord>) -> QueueBounds {
    record.map_or(QueueBounds { head: 1, tail: 0 }, |UserRecord { head, tail, .. }| QueueBounds {
        head,
        tail,
    })
}

impl View<'_> {
    /// The ends of a user's queue; an unknown user's queue is empty.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn queue_bounds(&self, user: &UserId) -> Result<QueueBounds, Fault> {
        Ok(bounds(self.user(user)?))
    }

    /// The items above `after`, as [`Store::queue_page`](crate::store::Store::queue_page) tells.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn queue_page(
        &self,
        user: &UserId,
        after: u64,
        limit: usize,
        now_ms: u64,
    ) -> Result<QueuePage, Fault> {
        let bounds = self.queue_bounds(user)?;
        let off = u64::from(planted::is(Bug::HeadOffByOne) && bounds.head > 1);
        let from = after.saturating_add(1).max(bounds.head + off);
        let to = bounds.tail.min(after.max(bounds.head - 1).saturating_add(page(limit)));
        if from > to {
            let more = limit == 0 && from <= bounds.tail;
            return Ok(QueuePage { items: Vec::new(), bounds, more });
        }
        let spans = match self.spans(user, from, to) {
            // The items may have been removed concurrently.
            Err(_) if self.queue_bounds(user)?.head > from => {
                return self.queue_page(user, after, limit, now_ms);
            }
            spans => spans?,
        };
        let items = self.resolve(user, &spans, now_ms)?;
        Ok(QueuePage { items, bounds, more: to < bounds.tail })
    }

    /// Resolves references to items, with as few hot tier accesses as possible, and otherwise one read per run of
    /// messages.
    fn resolve(&self, user: &UserId, spans: &[Span], now_ms: u64) -> Result<Vec<Item>, Fault> {
        let count = spans.iter().map(Span::count).sum::<u64>();
        let mut items =
            Vec::with_capacity(usize::try_from(count).unwrap_or(MAX_PAGE).min(MAX_PAGE));
        let mut visibilities = BTreeMap::new();
        let mut rest = spans;
        while !rest.is_empty() {
            let resolved = self.in_hot(|hot| resolve_in_hot(hot, user, rest, now_ms, &mut items));
            rest = &rest[resolved..];
            if let Some((span, after)) = rest.split_first() {
                self.resolve_stored(user, span, now_ms, &mut visibilities, &mut items)?;
                rest = after;
            }
        }
        Ok(items)
    }

    fn resolve_stored<'a>(
        &self,
        user: &UserId,
        span: &'a Span,
        now_ms: u64,
        visibilities: &mut BTreeMap<&'a ConversationId, Visibility>,
        items: &mut Vec<Item>,
    ) -> Result<(), Fault> {
        let (conversation, first_seq, count, event) = match span.content.resolution() {
            Resolution::Messages { conversation, first_seq, count, event } => {
                (conversation, first_seq, count, event)
            }
            Resolution::Inline(content) => {
                items.push(Item { seq: span.first, content });
                return Ok(());
            }
        };
        if matches!(event, MessageEvent::Revision)
            && let Some(message) = self.refused_send(user, conversation, first_seq)?
        {
            let content = ItemContent::Recalled { conversation: conversation.clone(), message };
            items.push(Item { seq: span.first, content });
            return Ok(());
        }
        let mut visibility = match visibilities.get(conversation) {
            Some(visibility) => *visibility,
            None => self.visibility(user, conversation)?,
        };
        let last_seq = first_seq + (count - 1);
        if last_seq <= visibility.gone_to {
            visibilities.insert(conversation, visibility);
            items.extend(expired_items(span));
            return Ok(());
        }
        let messages = self.remaining_messages(conversation, first_seq, last_seq)?;
        if !visibility.is_membership_loaded && messages.iter().any(Message::has_changed) {
            visibility.is_member = user.is_feed() || self.membership(user, conversation)?.is_some();
            if !visibility.is_member || visibility.pre_join_hidden_to > 0 {
                visibility.departure =
                    Some(self.departure(user, conversation)?.unwrap_or(Change::FIRST));
            }
            visibility.is_membership_loaded = true;
        }
        if visibility.cleared_to.is_none() && !matches!(event, MessageEvent::New) && !user.is_feed()
        {
            let cleared_to = self.preferences(conversation, user)?.cleared_to;
            visibility.cleared_to =
                Some(cleared_to.max(self.former_member_cleared_to(conversation, user)?));
        }
        visibilities.insert(conversation, visibility);
        let mut messages = messages.into_iter().peekable();
        items.extend((span.first..=span.last()).zip(first_seq..).map(|(seq, message_seq)| Item {
            seq,
            content: match messages.next_if(|message| message.seq == message_seq) {
                Some(message) if !visibility.hides(&message, event) => {
                    resolve_message(conversation, visibility.redact(message), event, (user, now_ms))
                }
                _ => ItemContent::Expired,
            },
        }));
        Ok(())
    }

    /// A conversation's visibility to a queue's owner, as far as known without reading messages.
    fn visibility(&self, user: &UserId, id: &ConversationId) -> Result<Visibility, Fault> {
        let record = Lookup::conversation(self, id)?;
        let (gone_to, lifetimes) = match &record {
            Some(record) => (record.gone_to(), record.lifetimes()),
            None => (u64::MAX, ExpiryPolicy::default()),
        };
        let pre_join_hidden_to = match record.filter(|_| !user.is_feed()) {
            Some(record) => self.pre_join_hidden_to(id, record.terms, user)?,
            None => 0,
        };
        Ok(Visibility { gone_to, pre_join_hidden_to, lifetimes, ..Visibility::default() })
    }
}
