//! Pushes a page of the queue in small frames, and no faster than the transport takes them.
//!
//! A browser sees only whole frames, so to it a long frame on a slow link is silence. And a response cannot overtake what the
//! transport already has, so most of a long page waits here.

use std::collections::VecDeque;

use bytes::Bytes;
use roost_protocol::{CloseCode, ErrorBody, Framing, Item, ItemContent, ItemsPush, Push, build};
use roost_service::devices::resume::Numbers;
use roost_service::queues::PushPage;
use roost_service::queues::encoded::{EncodedPage, FRAME_BYTES, ITEM_BYTES};

use super::{Phase, Session};
use crate::listeners::transport::BURST_BYTES;
use crate::session::event::{Action, Packing};

/// The frames of a page that the transport does not have yet.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    frames: VecDeque<(Bytes, Packing)>,
    bytes: usize,
}

impl Backlog {
    pub(super) fn is_empty(&self) -> bool {
        self.frames.is_empty()
    }

    fn pop(&mut self) -> Option<(Bytes, Packing)> {
        let frame = self.frames.pop_front()?;
        self.bytes -= frame.0.len();
        if self.frames.is_empty() {
            // An idle connection keeps no buffer.
            *self = Self::default();
        }
        Some(frame)
    }
}

/// Estimates an item's encoded size. It runs for each reader, so it does not scan a plain message.
fn size(item: &Item) -> usize {
    match &item.content {
        ItemContent::Message { message, .. } if message.is_plain() => {
            ITEM_BYTES + message.body.len()
        }
        _ => item.encoded_bound(),
    }
}

/// How many of the first items share a frame: at least one.
fn items_per_frame(items: &[Item]) -> usize {
    if items.len() == 1 {
        return 1;
    }
    let mut bytes = 0;
    let fits = |item: &&Item| {
        bytes += size(item);
        bytes <= FRAME_BYTES
    };
    items.iter().take_while(fits).count().max(1)
}

impl Session {
    /// The bytes of all frames that were not written yet.
    pub(crate) fn unsent_bytes(&self) -> usize {
        match &self.phase {
            Phase::Open(open) => self.queued_bytes + open.backlog.bytes,
            _ => self.queued_bytes,
        }
    }

    /// Whether the transport's write buffer is full.
    pub(crate) fn is_saturated(&self) -> bool {
        self.queued_bytes >= BURST_BYTES
    }

    /// The framing for pre-encoded pages; `None` if this client has a sequence offset.
    pub(crate) fn page_framing(&self) -> Option<Framing> {
        (self.numbers == Numbers::default()).then_some(self.framing)
    }

    pub(super) fn page(&mut self, page: Result<PushPage, ErrorBody>, out: &mut Vec<Action>) {
        let Phase::Open(open) = &mut self.phase else { return };
        let Ok(PushPage { head, mut items, mut tail, applied, mark }) = page else {
            return open.push.failed();
        };
        if self.advance((head, tail), items.iter().map(|item| item.seq), applied, out)
            && !items.is_empty()
        {
            out.push(Action::CountPushed(items.len()));
            let packing = self.packing(items.last().is_some_and(|last| last.seq == tail));
            self.numbers.show_items(&mut items, &mut tail);
            self.push_items(build!(ItemsPush { items, tail, applied, mark }), packing, out);
        }
    }

    pub(super) fn encoded_page(&mut self, page: EncodedPage, out: &mut Vec<Action>) {
        let EncodedPage { frame, count, bounds, applied, .. } = page;
        let seqs = bounds.tail + 1 - count as u64..=bounds.tail;
        if self.advance((bounds.head, bounds.tail), seqs, applied, out) {
            out.push(Action::CountPushed(count));
            self.send_bytes(frame, self.packing(true), out);
        }
    }

    /// A busy node would compress the newest messages once for each of their readers.
    fn packing(&self, is_newest: bool) -> Packing {
        if self.busy && is_newest { Packing::Plain } else { Packing::Compressible }
    }

    /// Moves the window past a page; returns whether that may be pushed.
    fn advance(
        &mut self,
        (head, tail): (u64, u64),
        seqs: impl Iterator<Item = u64>,
        applied: u64,
        out: &mut Vec<Action>,
    ) -> bool {
        let Phase::Open(open) = &mut self.phase else { return false };
        open.known_tail = open.known_tail.max(tail);
        open.hold.echo &= applied < open.seen;
        let follows = open.push.page(head, seqs, tail).is_ok();
        if !follows {
            // The client learns from the next `connect` where the queue begins now.
            self.close(CloseCode::TooSlow, out);
        }
        follows
    }

    /// Pushes a page. The backlog is empty, since no page is read before that.
    fn push_items(&mut self, push: ItemsPush, packing: Packing, out: &mut Vec<Action>) {
        if items_per_frame(&push.items) == push.items.len() {
            return self.send_bytes(self.framing.write_push(&Push::Items(push)), packing, out);
        }
        let Phase::Open(open) = &mut self.phase else { return };
        let ItemsPush { items, tail, applied, mark, .. } = push;
        let mut rest = items.into_iter();
        while !rest.as_slice().is_empty() {
            let count = items_per_frame(rest.as_slice());
            let items = rest.by_ref().take(count).collect();
            let push = Push::Items(build!(ItemsPush { items, tail, applied, mark: mark.clone() }));
            let frame = self.framing.write_push(&push);
            open.backlog.bytes += frame.len();
            open.backlog.frames.push_back((frame, packing));
        }
    }

    /// Hands frames of the backlog to the transport, which writes them together.
    pub(super) fn send_backlog(&mut self, out: &mut Vec<Action>) {
        while !self.is_saturated()
            && let Phase::Open(open) = &mut self.phase
            && let Some((frame, packing)) = open.backlog.pop()
        {
            self.send_bytes(frame, packing, out);
        }
    }
}
