//! Builds queue pages that fit into a frame, reading in small batches to bound memory.

use roost_protocol::size::MAX_PAGE_BYTES;
use roost_protocol::{CompactString, Item, ItemContent, QueuePage, build};
use roost_storage::Fault;
use roost_storage::model::UserId;
use roost_storage::queues::QueueBounds;
use roost_storage::store::View;

use super::{PushPage, item_out};
use crate::convert::encode_resume_token;
use crate::reactions::mark_own;
use crate::reads::paging::{BATCH_SIZE, PageSpace};
use crate::reads::shown_ms;
use crate::relations::relation_out;

/// Consecutive queue items that fit into a frame.
pub(crate) struct QueueSlice {
    items: Vec<Item>,
    bounds: QueueBounds,
    more: bool,
    /// The resume token as of the end of the read.
    mark: Option<CompactString>,
}

impl QueueSlice {
    pub(crate) fn into_page(self, applied: u64) -> QueuePage {
        let QueueBounds { head, tail } = self.bounds;
        build!(QueuePage {
            items: self.items,
            head,
            tail,
            more: self.more,
            applied,
            mark: self.mark
        })
    }

    pub(crate) fn into_push(self, applied: u64) -> PushPage {
        let QueueBounds { head, tail } = self.bounds;
        PushPage { head, items: self.items, tail, applied, mark: self.mark }
    }
}

/// The remaining space in a page of items. Most pages are far below the frame limit, so texts are measured only if the
/// items' rough upper bounds exceed it.
enum ItemSpace {
    Rough(PageSpace),
    Exact(PageSpace),
}

impl ItemSpace {
    fn new() -> Self {
        Self::Rough(PageSpace(MAX_PAGE_BYTES))
    }

    /// Reserves space for `item` after `items`, and returns whether it fits.
    fn take(&mut self, items: &[Item], item: &Item) -> bool {
        if let Self::Rough(space) = self {
            if space.take(item.encoded_max(), false) {
                return true;
            }
            let used_bytes: usize = items.iter().map(|item| item.encoded_bound() + 1).sum();
            *self = Self::Exact(PageSpace(MAX_PAGE_BYTES.saturating_sub(used_bytes)));
        }
        let Self::Exact(space) = self else { return true };
        space.take(item.encoded_bound(), items.is_empty())
    }
}

pub(crate) fn read_queue_slice(
    view: &View<'_>,
    clock_ms: u64,
    user: &UserId,
    after: u64,
    limit: usize,
) -> Result<QueueSlice, Fault> {
    let now_ms = shown_ms(view, clock_ms);
    let read = |after, limit| view.queue_page(user, after, limit, now_ms);
    let chunk = collect_page(after, limit, read, |item| item_for_reader(view, user, item, now_ms))?;
    Ok(QueueSlice { mark: view.mark().map(encode_resume_token), ..chunk })
}

/// Joins batches into a page without gaps, even if the queue is trimmed between two reads.
fn collect_page(
    after: u64,
    limit: usize,
    mut read: impl FnMut(u64, usize) -> Result<roost_storage::queues::QueuePage, Fault>,
    convert: impl Fn(roost_storage::queues::Item) -> Result<Item, Fault>,
) -> Result<QueueSlice, Fault> {
    let mut space = ItemSpace::new();
    let mut items: Vec<Item> = Vec::new();
    let mut first_head = None;
    loop {
        let after = items.last().map_or(after, |item| item.seq);
        let page = read(after, BATCH_SIZE.min(limit - items.len()))?;
        let head = *first_head.get_or_insert(page.bounds.head);
        let bounds = QueueBounds { head, ..page.bounds };
        if !items.is_empty() && page.bounds.head > after + 1 {
            return Ok(QueueSlice { items, bounds, more: true, mark: None });
        }
        let empty = page.items.is_empty();
        items.reserve(page.items.len());
        for item in page.items {
            let item = convert(item)?;
            if !space.take(&items, &item) {
                return Ok(QueueSlice { items, bounds, more: true, mark: None });
            }
            items.push(item);
        }
        if !page.more || empty || items.len() >= limit {
            return Ok(QueueSlice { items, bounds, more: page.more, mark: None });
        }
    }
}

/// An item with its reader-specific fields: own reactions and relations.
fn item_for_reader(
    view: &View<'_>,
    user: &UserId,
    mut item: roost_storage::queues::Item,
    now_ms: u64,
) -> Result<Item, Fault> {
    let own_reactions = match &mut item.content {
        roost_storage::queues::ItemContent::Message { conversation, message }
        | roost_storage::queues::ItemContent::Edited { conversation, message } => {
            view.count_replies(conversation, message, now_ms)?;
            view.reacts(user, conversation, message)?
        }
        roost_storage::queues::ItemContent::Relation { other, .. } => {
            let relation = relation_out(other.clone(), view.relation(user, other)?);
            return Ok(build!(Item { seq: item.seq, content: ItemContent::Relation { relation } }));
        }
        _ => Vec::new(),
    };
    let mut item = item_out(item);
    if let ItemContent::Message { message, .. } | ItemContent::Edit { message, .. } =
        &mut item.content
    {
        mark_own(message, &own_reactions);
    }
    Ok(item)
}

#[cfg(test)]
mod tests {
    use roost_protocol::Message;

    use super::*;

    #[test]
    fn a_queue_that_is_trimmed_between_two_pieces_gives_a_page_without_a_gap() {
        for (later_head, last) in [(10, 200), (100, BATCH_SIZE as u64)] {
            let read = |after: u64, limit| {
                let head = if after == 0 { 1 } else { later_head };
                let seqs = (head.max(after + 1)..=200).take(limit);
                let item = |seq| roost_storage::queues::Item {
                    seq,
                    content: roost_storage::queues::ItemContent::Expired,
                };
                let items: Vec<_> = seqs.map(item).collect();
                let more = items.last().is_some_and(|item| item.seq < 200);
                Ok(roost_storage::queues::QueuePage {
                    items,
                    bounds: QueueBounds { head, tail: 200 },
                    more,
                })
            };
            let page = collect_page(0, 500, read, |item| Ok(item_out(item))).unwrap();
            assert!(page.items.iter().map(|item| item.seq).eq(1..=last));
            assert_eq!((page.bounds.head, page.more), (1, last < 200));
        }
    }

    #[test]
    fn a_page_of_items_is_cut_by_what_they_really_take() {
        let item = |len: usize| {
            build!(Item {
                seq: 1,
                content: ItemContent::Message {
                    conversation: "g-0-1".into(),
                    message: build!(Message {
                        seq: 1,
                        sender: "alice".into(),
                        at_ms: 1,
                        body: "x".repeat(len).into(),
                        content_type: None,
                        client_id: "1".into(),
                        expires_at_ms: None,
                    }),
                },
            })
        };
        for len in [0, 200, 60_000] {
            let (mut space, mut items) = (ItemSpace::new(), Vec::new());
            while space.take(&items, &item(len)) && items.len() < 10_000 {
                items.push(item(len));
            }
            let item_bytes = item(len).encoded_bound() + 1;
            assert_eq!(items.len(), (MAX_PAGE_BYTES / item_bytes).min(10_000), "bodies of {len}");
        }
    }

    #[test]
    fn a_page_takes_the_first_element_whatever_its_size() {
        let mut space = PageSpace(10);
        assert!(space.take(100, true));
        assert!(!space.take(1, false));
        let mut space = PageSpace(10);
        assert!(space.take(4, true));
        assert!(space.take(4, false));
        assert!(!space.take(1, false));
    }
}
