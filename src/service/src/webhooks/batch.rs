//! Reads batches of events from the feed or a user's queue.

use roost_api::events::{Event, EventChange, EventKind, EventMessage};
use roost_protocol as protocol;
use roost_protocol::MemberChange;
use roost_storage::Fault;
use roost_storage::conversations::ConversationChange;
use roost_storage::model::{UserId, WebhookId};
use roost_storage::queues::{Item, ItemContent};
use roost_storage::store::View;
use roost_storage::users::UserChange;
use roost_storage::webhooks::{FeedStatus, Webhook, event_id};

use super::{Filter, digest};
use crate::queues::item_out;
use crate::relations::relation_out;
use crate::reports::report_out;

/// Items that are read at a time.
const BATCH_SIZE: usize = 50;
/// Approximate limit on the body bytes in one batch.
const MAX_BYTES: usize = 512 * 1024;
/// Maximum events scanned per batch when few match.
const MAX_SCANNED: u64 = 2_000;

/// Whose queue is read, and how its events are named.
#[derive(Debug, Clone)]
pub enum Source {
    /// The cluster's event feed.
    Feed(FeedStatus),
    /// A user's queue without its own messages, so that a bot never replies to itself.
    Queue {
        user: UserId,
        // The epoch in which the webhook call began.
        epoch: u64,
        /// Distinguishes this webhook's events from those of others.
        salt: u64,
    },
}

impl Source {
    /// The queue that a webhook reads.
    pub(crate) fn of(id: &WebhookId, hook: &Webhook, status: FeedStatus) -> Self {
        let Some(user) = hook.settings.user.clone() else { return Self::Feed(status) };
        let salt = digest(&[id.as_str(), user.as_str(), &hook.created_at_ms.to_string()]);
        Self::Queue { user, epoch: hook.epoch, salt }
    }

    pub(crate) fn is_feed(&self) -> bool {
        matches!(self, Self::Feed(_))
    }

    pub(super) fn owner(&self) -> UserId {
        match self {
            Self::Feed(_) => UserId::feed(),
            Self::Queue { user, .. } => user.clone(),
        }
    }

    /// Names a position.
    pub(crate) fn event_id(&self, seq: u64) -> String {
        match self {
            Self::Feed(status) => status.event_id(seq),
            Self::Queue { epoch, salt, .. } => event_id(epoch ^ salt, seq),
        }
    }

    /// An item's event ID. A user's queue does not record epochs, so the ID includes the item's subject: a replay gives
    /// the same ID, but another item at that position after a restore does not.
    fn item_id(&self, item: &Item) -> String {
        let Self::Queue { salt, .. } = self else { return self.event_id(item.seq) };
        let subject = match &item.content {
            ItemContent::Message { conversation, message }
            | ItemContent::Edited { conversation, message }
            | ItemContent::Finished { conversation, message }
            | ItemContent::Recalled { conversation, message } => {
                format!("message {conversation} {} {}", message.seq, message.at_ms)
            }
            ItemContent::Member { conversation, user, change } => {
                format!("member {conversation} {} {user}", *change as u8)
            }
            ItemContent::Read { conversation, user, seq } => {
                format!("read {conversation} {seq} {user}")
            }
            ItemContent::Reaction { conversation, message, user, on, .. } => {
                format!("reaction {conversation} {message} {on} {user}")
            }
            ItemContent::Conversation { conversation, .. } => {
                format!("conversation {conversation}")
            }
            ItemContent::Relation { other: user, .. } | ItemContent::User { user, .. } => {
                format!("user {user}")
            }
            ItemContent::Report { id } => format!("report {id}"),
            ItemContent::Expired => String::new(),
        };
        event_id(salt ^ digest(&[&subject]), item.seq)
    }

    fn is_event(&self, item: &Item) -> bool {
        // In a user's queue this is from an import, which calls no webhook.
        if let ItemContent::Conversation { change: ConversationChange::Created, .. } = item.content
        {
            return self.is_feed();
        }
        if let ItemContent::Member { change, .. } = item.content
            && crate::members::change_out(change).is_none()
        {
            return false;
        }
        let (
            Self::Queue { user, .. },
            ItemContent::Message { message, .. }
            | ItemContent::Edited { message, .. }
            | ItemContent::Recalled { message, .. },
        ) = (self, &item.content)
        else {
            return true;
        };
        message.sender != *user
    }
}

/// Consecutive events that match the filter.
pub(crate) struct Batch {
    pub(crate) events: Vec<Event>,
    /// The last sequence scanned.
    pub(crate) last: u64,
    /// Whether there are more.
    pub(crate) more: bool,
    /// Whether earlier events were already trimmed.
    pub(crate) missed: bool,
}

/// Reads the events above `after`, up to `last`.
pub(crate) fn batch(
    view: &View<'_>,
    source: &Source,
    after: u64,
    last: u64,
    limit: usize,
    filter: &Filter,
    now_ms: u64,
) -> Result<Batch, Fault> {
    let owner = source.owner();
    let bounds = view.queue_bounds(&owner)?;
    let missed = after + 1 < bounds.head;
    let (end, mut bytes) = (last.min(bounds.tail), 0);
    let mut batch = Batch { events: Vec::new(), last: after.min(end), more: false, missed };
    // A batch with a fixed end must reach it, whatever its size.
    let has_fixed_end = last != u64::MAX;
    let furthest = after.saturating_add(MAX_SCANNED);
    let has_capacity = |batch: &Batch, bytes| {
        has_fixed_end || batch.events.len() < limit && bytes < MAX_BYTES && batch.last < furthest
    };
    while batch.last < end && has_capacity(&batch, bytes) {
        let space =
            if has_fixed_end { BATCH_SIZE } else { BATCH_SIZE.min(limit - batch.events.len()) };
        let page = view.queue_page(&owner, batch.last, space, now_ms)?;
        let Some(newest) = page.items.last().map(|item| item.seq) else { break };
        for item in page.items.into_iter().filter(|item| item.seq <= end && source.is_event(item)) {
            bytes += message_bytes(&item);
            let event = event(view, source.item_id(&item), item)?;
            let copy = event.report.as_ref().and_then(|report| report.message.as_ref());
            bytes += copy.map_or(0, protocol::Message::encoded_bound);
            batch.events.extend(Some(event).filter(|event| filter.wants(event)));
        }
        batch.last = newest.min(end);
    }
    batch.more = batch.last < end;
    Ok(batch)
}

fn message_bytes(item: &Item) -> usize {
    match &item.content {
        ItemContent::Message { message, .. }
        | ItemContent::Edited { message, .. }
        | ItemContent::Finished { message, .. } => roost_storage::codec::encoded_len(message),
        _ => 0,
    }
}

/// An item as clients see it, with an id of its own instead of its sequence.
fn event(view: &View<'_>, id: String, item: Item) -> Result<Event, Fault> {
    let new = |kind| Event::new(id, kind);
    Ok(match item.content {
        ItemContent::Relation { user, other } => {
            let relation = Some(relation_out(other.clone(), view.relation(&user, &other)?));
            Event { user: Some(user.into()), relation, ..new(EventKind::Relation) }
        }
        ItemContent::Conversation { conversation, change } => {
            let change = Some(match change {
                ConversationChange::Created => EventChange::Created,
                ConversationChange::Deleted => EventChange::Deleted,
                ConversationChange::Changed => EventChange::Changed,
            });
            Event {
                conversation: Some(conversation.into()),
                change,
                ..new(EventKind::Conversation)
            }
        }
        ItemContent::User { user, change } => {
            let change = Some(match change {
                UserChange::Appeared => EventChange::Appeared,
                UserChange::Devices => EventChange::Devices,
                UserChange::Profile => EventChange::Profile,
            });
            Event { user: Some(user.into()), change, ..new(EventKind::User) }
        }
        ItemContent::Report { id } => match view.report(id)?.map(report_out) {
            Some(report) => Event {
                conversation: report.conversation.clone(),
                report: Some(Box::new(report)),
                ..new(EventKind::Report)
            },
            None => new(EventKind::Expired),
        },
        content => from_queue_item(item_out(Item { seq: item.seq, content }).content, new),
    })
}

/// The event of an item that has the same fields in a user's queue.
fn from_queue_item(item: protocol::ItemContent, new: impl FnOnce(EventKind) -> Event) -> Event {
    use protocol::ItemContent as Shown;
    let (conversation, event) = match item {
        Shown::Message { conversation, message } => {
            let message = Some(EventMessage::Shown(message));
            (conversation, Event { message, ..new(EventKind::Message) })
        }
        Shown::Edit { conversation, message } => {
            let message = Some(EventMessage::Shown(message));
            (conversation, Event { message, ..new(EventKind::Edit) })
        }
        Shown::Recall { conversation, message } => {
            let message = Some(EventMessage::Recalled(message));
            (conversation, Event { message, ..new(EventKind::Recall) })
        }
        Shown::Read { conversation, read } => {
            (conversation, Event { read: Some(read), ..new(EventKind::Read) })
        }
        Shown::Reaction { conversation, reaction } => {
            (conversation, Event { reaction: Some(reaction), ..new(EventKind::Reaction) })
        }
        Shown::Member { conversation, user, change } => {
            let change = Some(match change {
                MemberChange::Joined => EventChange::Joined,
                MemberChange::Left => EventChange::Left,
                MemberChange::Removed => EventChange::Removed,
            });
            (conversation, Event { user: Some(user), change, ..new(EventKind::Member) })
        }
        // The feed has its own form of changes of conversations and relations.
        _ => return new(EventKind::Expired),
    };
    Event { conversation: Some(conversation), ..event }
}

impl Filter {
    fn wants(&self, event: &Event) -> bool {
        let kind =
            self.kinds.is_empty() || self.kinds.iter().any(|kind| kind == event.kind.as_str());
        let conversation = self.conversation.as_ref();
        kind && conversation
            .is_none_or(|requested| event.conversation.as_deref() == Some(requested.as_str()))
    }
}
