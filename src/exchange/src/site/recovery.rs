//! A site's part in settling a [`Gap`]: it counts the lost messages, and then sends or discards them.

use std::sync::Arc;

use roost_storage::sites::{Choice, Gap, Item, Link, LostMessage, MAX_LISTED, Request};
use roost_storage::store::View;
use roost_storage::{Fault, codec};

use crate::PAGE_BYTES;

/// How far the site has come. Forgetting it costs a search and some repeats, which the hub ignores.
#[derive(Debug, Clone)]
pub struct Recovery {
    gap: Gap,
    all: Arc<[LostMessage]>,
    /// How many of them are settled.
    done: usize,
}

impl Recovery {
    /// Continues an earlier one if that is about the same gap.
    pub(super) fn of(
        view: &View<'_>,
        gap: Gap,
        earlier: Option<Self>,
        now_ms: u64,
    ) -> Result<Self, Fault> {
        match earlier.filter(|it| it.gap.matches(&gap)) {
            Some(earlier) => Ok(earlier),
            None => Ok(Self { gap, all: view.lost_messages(gap.cutoff, now_ms)?.into(), done: 0 }),
        }
    }

    /// The gap, with the messages that are left.
    pub fn gap(&self) -> Gap {
        Gap { messages: Some(self.rest().len() as u64), ..self.gap }
    }

    fn rest(&self) -> &[LostMessage] {
        &self.all[self.done..]
    }

    pub(super) fn advance(self, count: usize) -> Self {
        Self { done: self.done + count, ..self }
    }

    /// The items that discard the next messages, if that was chosen.
    pub(super) fn discards(&self) -> Vec<Item> {
        let page = if self.gap.choice == Some(Choice::Discard) { MAX_LISTED } else { 0 };
        let next = self.rest().iter().take(page);
        next.map(|it| Item::Discard(it.conversation.clone(), it.seq)).collect()
    }

    /// If the site is trusted, puts the next messages among a page of the outbox, and says how many those are.
    ///
    /// They go in the order in which the site has seen them, so each reply finds its message.
    pub(super) fn merge(
        &self,
        view: &View<'_>,
        (link, own): (&Link, Vec<Request>),
        now_ms: u64,
    ) -> Result<(Vec<Request>, usize), Fault> {
        if self.gap.choice != Some(Choice::Trust) {
            return Ok((own, 0));
        }
        let is_last_page = link.confirmed.count + own.len() as u64 == link.written.count;
        let (mut own, mut page, mut bytes, mut count) = (own.into_iter().peekable(), vec![], 0, 0);
        while bytes < PAGE_BYTES && page.len() < MAX_LISTED {
            let next_ms = own.peek().map(|it| it.at_ms);
            let is_first =
                |it: &&LostMessage| next_ms.map_or(is_last_page, |ms| it.arrived_ms <= ms);
            let request = match self.rest().get(count).filter(is_first) {
                Some(lost) => {
                    count += 1;
                    view.recovery_of(&link.name, lost, now_ms)?
                }
                None if next_ms.is_some() => own.next(),
                None => break,
            };
            bytes += request.as_ref().map_or(1, codec::encoded_len);
            page.extend(request);
        }
        Ok((page, count))
    }
}
