//! Some events of the feed, or of a user's queue, as JSON.

use roost_storage::Fault;
use roost_storage::feed::{FeedStatus, Webhook, event_id};
use roost_storage::model::{ConversationChange, Item, ItemContent, UserChange, UserId};
use roost_storage::store::View;
use serde_json::{Value, json};

use super::Filter;
use crate::edge::convert::{item_out, relation_out};

/// What events are called.
pub(crate) const KINDS: [&str; 10] = [
    "message",
    "edit",
    "recall",
    "read",
    "member",
    "reaction",
    "conversation",
    "relation",
    "user",
    "expired",
];

/// Items that are read at a time.
const PIECE: usize = 50;
/// Bodies of one answer come to about so many bytes at most.
const MAX_BYTES: usize = 512 * 1024;
/// Events that are looked at for one answer, where few of them are wanted.
const MAX_LOOKED_AT: u64 = 2_000;

/// Whose queue is read, and how its events are named.
#[derive(Debug, Clone)]
pub(super) enum Source {
    /// All that happens.
    Feed(FeedStatus),
    /// What a user gets, but for its own messages: an echo must not answer itself.
    Queue { user: UserId, life: u64 },
}

impl Source {
    /// What a webhook reads.
    pub(super) fn of(hook: &Webhook, status: FeedStatus) -> Self {
        let user = hook.settings.user.clone();
        user.map_or(Self::Feed(status), |user| Self::Queue { user, life: hook.life })
    }

    pub(super) fn is_feed(&self) -> bool {
        matches!(self, Self::Feed(_))
    }

    fn owner(&self) -> UserId {
        match self {
            Self::Feed(_) => UserId::feed(),
            Self::Queue { user, .. } => user.clone(),
        }
    }

    pub(super) fn event_id(&self, seq: u64) -> String {
        match self {
            Self::Feed(status) => status.event_id(seq),
            Self::Queue { life, .. } => event_id(*life, seq),
        }
    }

    fn tells(&self, item: &Item) -> bool {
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

/// Events that follow each other, but for those that nobody wanted.
pub(super) struct Batch {
    pub(super) events: Vec<Value>,
    /// The last one that was looked at.
    pub(super) last: u64,
    /// Whether there are more.
    pub(super) more: bool,
    /// Whether some before them were let go of already.
    pub(super) missed: bool,
}

/// Reads the events above `after`, up to `last`.
pub(super) fn batch(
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
    // What ends at a given event has all up to there, however much that has become.
    let is_given = last != u64::MAX;
    let furthest = after.saturating_add(MAX_LOOKED_AT);
    let has_room = |batch: &Batch, bytes| {
        is_given || batch.events.len() < limit && bytes < MAX_BYTES && batch.last < furthest
    };
    while batch.last < end && has_room(&batch, bytes) {
        let room = if is_given { PIECE } else { PIECE.min(limit - batch.events.len()) };
        let page = view.queue_page(&owner, batch.last, room, now_ms)?;
        let Some(newest) = page.items.last().map(|item| item.seq) else { break };
        for item in page.items.into_iter().filter(|item| item.seq <= end && source.tells(item)) {
            bytes += message_bytes(&item);
            let id = source.event_id(item.seq);
            batch.events.extend(event(view, id, item)?.filter(|event| filter.wants(event)));
        }
        batch.last = newest.min(end);
    }
    batch.more = batch.last < end;
    Ok(batch)
}

fn message_bytes(item: &Item) -> usize {
    match &item.content {
        ItemContent::Message { message, .. } | ItemContent::Edited { message, .. } => {
            roost_storage::codec::encoded_len(message)
        }
        _ => 0,
    }
}

/// An item as clients see it, with an id of its own in the place of its number.
fn event(view: &View<'_>, id: String, item: Item) -> Result<Option<Value>, Fault> {
    let mut event = match item.content {
        ItemContent::Relation { user, other } => {
            let relation = relation_out(other.clone(), view.relation(&user, &other)?);
            json!({ "kind": "relation", "user": user, "relation": relation })
        }
        ItemContent::Conversation { conversation, change } => {
            let change = match change {
                ConversationChange::Created => "created",
                ConversationChange::Deleted => "deleted",
                ConversationChange::Changed => "changed",
            };
            json!({ "kind": "conversation", "conversation": conversation, "change": change })
        }
        ItemContent::User { user, change } => {
            let change = match change {
                UserChange::Appeared => "appeared",
                UserChange::Devices => "devices",
            };
            json!({ "kind": "user", "user": user, "change": change })
        }
        content => match serde_json::to_value(item_out(Item { seq: item.seq, content })) {
            Ok(event) => event,
            Err(_) => return Ok(None),
        },
    };
    debug_assert!(KINDS.iter().any(|kind| event["kind"] == *kind), "nobody can choose {event}");
    if let Some(fields) = event.as_object_mut() {
        fields.remove("seq");
        fields.insert("id".to_owned(), Value::String(id));
    }
    Ok(Some(event))
}

impl Filter {
    fn wants(&self, event: &Value) -> bool {
        let kind = self.kinds.is_empty() || self.kinds.iter().any(|kind| event["kind"] == **kind);
        let conversation = self.conversation.as_ref();
        kind && conversation.is_none_or(|wanted| event["conversation"] == wanted.as_str())
    }
}
