//! Delivers a user's queue items once each and in order, across connections.
//!
//! [`Feed`] deduplicates pushed items; [`Items`] is the consumer's end. An item counts as consumed when the consumer
//! requests the next one.
//!
//! Sequences can go backwards after a restore from a backup. Both ends therefore count in monotonic positions (`position`):
//! the sequence plus an offset, [`Feed::offset`].

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use roost_protocol::{CompactString, Connected, Item};
use tokio::sync::{Notify, mpsc};

use crate::client::Command;

/// An element of [`Items`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "nearly every delivery is an item")]
pub enum Delivery {
    /// The next item.
    Item(Item),
    /// A gap in the queue. Either items were trimmed before this device consumed them, or the cluster was restored from
    /// a backup and redelivers the queue from `head`, which may be lower than `after`. In the second case
    /// [`Link::Up`](crate::Link::Up) has `restored` set, and data cached by queue or conversation sequence may no longer
    /// be valid.
    Skipped {
        /// The last sequence before the gap.
        after: u64,
        /// The first available sequence.
        head: u64,
    },
}

/// A buffered delivery.
#[derive(Debug)]
struct Buffered {
    delivery: Delivery,
    /// The consumer's position after this delivery.
    position: u64,
    mark: Option<CompactString>,
}

/// The consumer's progress.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// The position of the newest consumed delivery; 0 for none.
    consumed: AtomicU64,
    moved: Notify,
}

impl Progress {
    fn consumed(&self) -> u64 {
        self.consumed.load(Ordering::Acquire)
    }

    /// Waits until the consumer advances.
    pub(crate) async fn moved(&self) {
        self.moved.notified().await;
    }
}

/// The items of a user's queue, as long as the [`Client`](crate::Client) lasts.
#[derive(Debug)]
pub struct Items {
    deliveries: mpsc::Receiver<Buffered>,
    progress: Arc<Progress>,
    last_returned: u64,
    mark: Option<CompactString>,
    /// Keeps the client running after its other handles are dropped.
    _commands: mpsc::Sender<Command>,
}

impl Items {
    /// The next item; the one before counts as consumed from now on. `None` when the client has
    /// ended.
    pub async fn next(&mut self) -> Option<Delivery> {
        if self.last_returned > self.progress.consumed() {
            self.progress.consumed.store(self.last_returned, Ordering::Release);
            self.progress.moved.notify_one();
        }
        let Buffered { delivery, position, mark } = self.deliveries.recv().await?;
        self.last_returned = position;
        self.mark = mark;
        Some(delivery)
    }

    /// The resume token. Persist it with the last delivery's sequence, and pass both in the
    /// [`ClientOptions`](crate::ClientOptions) of the next run. `None` if the cluster gave none.
    pub fn mark(&self) -> Option<&CompactString> {
        self.mark.as_ref()
    }
}

/// The result of offering a pushed item.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OfferResult {
    /// The item was buffered, or was a duplicate.
    Accepted,
    /// Items before it are missing: the connection is broken.
    Gap,
}

/// The client's end of [`Items`].
#[derive(Debug)]
pub(crate) struct Feed {
    deliveries: mpsc::Sender<Buffered>,
    backlog: VecDeque<Buffered>,
    progress: Arc<Progress>,
    /// The position at which this consumer started or restarted; `None` before the first connection.
    base: Option<u64>,
    /// The newest position buffered or delivered; at least `base`.
    delivered: u64,
    /// The offset from a sequence to its position.
    offset: u64,
}

impl Feed {
    /// Creates a feed and its consumer's end, with capacity for `window` items.
    pub(crate) fn new(window: usize, commands: mpsc::Sender<Command>) -> (Self, Items) {
        let (sender, deliveries) = mpsc::channel(window.max(1));
        let progress = Arc::new(Progress::default());
        let items = Items {
            deliveries,
            progress: progress.clone(),
            last_returned: 0,
            mark: None,
            _commands: commands,
        };
        let feed = Self {
            deliveries: sender,
            backlog: VecDeque::new(),
            progress,
            base: None,
            delivered: 0,
            offset: 0,
        };
        (feed, items)
    }

    /// The sequence after which the next connection resumes; `None` for the device's cursor.
    ///
    /// This is the last consumed item, not the last delivered one. The node counts the window from there, so the backlog
    /// stays within one window across reconnections. Duplicates are skipped.
    pub(crate) fn resume_after(&self) -> Option<u64> {
        self.base.map(|base| base.max(self.progress.consumed()) - self.offset)
    }

    /// The newest consumed sequence; 0 for none, or while the consumer is still reading items from before a restore.
    pub(crate) fn consumed(&self) -> u64 {
        let consumed = self.progress.consumed();
        if self.base.is_some_and(|base| consumed >= base) { consumed - self.offset } else { 0 }
    }

    /// The consumer's progress.
    pub(crate) fn progress(&self) -> &Arc<Progress> {
        &self.progress
    }

    /// Handles a new connection that requested to resume after `requested`.
    pub(crate) fn connected(&mut self, requested: Option<u64>, connected: &Connected) {
        let expected = requested.unwrap_or(connected.cursor);
        if self.base.is_none() {
            self.base = Some(expected);
            self.delivered = expected;
        }
        let before_head = connected.head.saturating_sub(1);
        let after = self.delivered - self.offset;
        let position = if connected.restored {
            // Exceed all earlier positions, to detect when the consumer reaches this point.
            (self.delivered + 1).max(before_head)
        } else if !connected.resumed && before_head > after {
            before_head + self.offset
        } else {
            return;
        };
        let delivery = Delivery::Skipped { after, head: connected.head };
        self.backlog.push_back(Buffered { delivery, position, mark: connected.mark.clone() });
        self.base = Some(position);
        self.delivered = position;
        self.offset = position - before_head;
    }

    /// Accepts a pushed item and its resume token (`mark`), if the item is next in sequence.
    pub(crate) fn offer(&mut self, item: Item, mark: Option<&CompactString>) -> OfferResult {
        let position = item.seq.saturating_add(self.offset);
        let next = self.delivered + 1;
        if position > next {
            return OfferResult::Gap;
        }
        if position == next {
            self.delivered = next;
            let delivery = Delivery::Item(item);
            self.backlog.push_back(Buffered { delivery, position, mark: mark.cloned() });
        }
        OfferResult::Accepted
    }

    /// Whether deliveries are buffered for the consumer.
    pub(crate) fn has_backlog(&self) -> bool {
        !self.backlog.is_empty()
    }

    /// Moves the backlog into the consumer's channel as capacity allows. Returns on progress, or if the consumer was
    /// dropped.
    pub(crate) async fn deliver(&mut self) {
        match self.deliveries.reserve().await {
            Ok(permit) => {
                if let Some(delivery) = self.backlog.pop_front() {
                    permit.send(delivery);
                }
            }
            Err(_) => self.backlog.clear(),
        }
        while let Ok(permit) = self.deliveries.try_reserve() {
            match self.backlog.pop_front() {
                Some(delivery) => permit.send(delivery),
                None => return,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use roost_protocol::{Device, DeviceKind, ItemContent, build};

    use super::*;

    fn feed() -> (Feed, Items) {
        let (commands, _) = mpsc::channel(1);
        Feed::new(4, commands)
    }

    fn item(seq: u64) -> Item {
        build!(Item { seq, content: ItemContent::Expired })
    }

    fn connected(head: u64, cursor: u64, resumed: bool) -> Connected {
        build!(Connected {
            user: "u".into(),
            device: build!(Device { id: "d".into(), kind: DeviceKind::App }),
            node: 1,
            head,
            tail: 100,
            cursor,
            resumed,
            missed: 0,
            restored: false,
            applied: 0,
            server_time_ms: 0,
            limits: roost_protocol::Limits::default()
        })
    }

    #[test]
    fn an_item_is_taken_once_and_only_as_the_next_one() {
        let (mut feed, _items) = feed();
        feed.connected(None, &connected(1, 7, true));
        assert_eq!(feed.offer(item(8), None), OfferResult::Accepted);
        assert_eq!(feed.offer(item(8), None), OfferResult::Accepted);
        assert_eq!(feed.offer(item(10), None), OfferResult::Gap);
        assert_eq!(feed.backlog.len(), 1);
    }

    #[tokio::test]
    async fn a_new_connection_continues_after_what_was_consumed() {
        let (mut feed, mut items) = feed();
        assert_eq!(feed.resume_after(), None);
        feed.connected(None, &connected(1, 7, true));
        assert_eq!(feed.resume_after(), Some(7));
        for seq in 8..=10 {
            assert_eq!(feed.offer(item(seq), None), OfferResult::Accepted);
        }
        feed.deliver().await;
        items.next().await;
        assert_eq!(feed.resume_after(), Some(7));
        items.next().await;
        assert_eq!(feed.resume_after(), Some(8));
        feed.connected(Some(8), &connected(1, 7, true));
        for seq in 9..=11 {
            assert_eq!(feed.offer(item(seq), None), OfferResult::Accepted);
        }
        feed.deliver().await;
        assert_eq!(items.next().await, Some(Delivery::Item(item(10))));
        assert_eq!(items.next().await, Some(Delivery::Item(item(11))));
    }

    #[tokio::test]
    async fn a_trimmed_queue_is_reported_and_resumes_from_its_head() {
        let (mut feed, mut items) = feed();
        feed.connected(Some(3), &connected(50, 0, false));
        assert_eq!(feed.offer(item(50), None), OfferResult::Accepted);
        feed.deliver().await;
        assert_eq!(items.next().await, Some(Delivery::Skipped { after: 3, head: 50 }));
        assert_eq!(items.next().await, Some(Delivery::Item(item(50))));
        assert_eq!(feed.consumed(), 49);
    }

    #[tokio::test]
    async fn after_a_restore_lower_items_are_new_and_the_consumer_is_told_where_they_begin() {
        let (mut feed, mut items) = feed();
        feed.connected(None, &connected(1, 7, true));
        for seq in 8..=10 {
            feed.offer(item(seq), None);
        }
        feed.deliver().await;
        for seq in 8..=10 {
            assert_eq!(items.next().await, Some(Delivery::Item(item(seq))));
        }
        for (round, before) in [10, 9].into_iter().enumerate() {
            let mark = CompactString::from(format!("life {round}"));
            let restored = build!(Connected {
                restored: true,
                mark: Some(mark.clone()),
                ..connected(1, 7, false)
            });
            feed.connected(feed.resume_after(), &restored);
            // Also while the consumer has not got there yet.
            assert_eq!((feed.resume_after(), feed.consumed()), (Some(0), 0));
            for seq in 1..=9 {
                assert_eq!(feed.offer(item(seq), Some(&mark)), OfferResult::Accepted);
            }
            let (consumer, ()) = tokio::join!(
                async {
                    let first = items.next().await;
                    assert_eq!(first, Some(Delivery::Skipped { after: before, head: 1 }));
                    for seq in 1..=9 {
                        assert_eq!(items.next().await, Some(Delivery::Item(item(seq))));
                    }
                    items.mark().cloned()
                },
                async {
                    while feed.has_backlog() {
                        feed.deliver().await;
                    }
                }
            );
            assert_eq!(consumer, Some(mark));
            assert_eq!((feed.resume_after(), feed.consumed()), (Some(8), 8));
        }
    }
}
