//! Counts a session's input and output against the node's [memory](roost_service::memory).
//!
//! While a pool is scarce, the session reads little ahead. If a page does not fit, it is read again later, and a long
//! response becomes `overloaded`. Only what the session already holds can end it.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use roost_protocol::{CloseCode, ErrorBody, ErrorCode, Item};
use roost_service::errors::{OVERLOADED_RETRY_MS, error};
use roost_service::hub::notifier::Notifier;
use roost_service::memory::{Claim, Holder, Memory};

use super::Driver;
use crate::limits::{MAX_CONNECT_BYTES, UNCLAIMED_BYTES};
use crate::listeners::transport::{CloseReason, Link};
use crate::session::event::Event;

/// A buffer that has grown beyond this holds a frame that is longer than [`MAX_CONNECT_BYTES`].
const MAX_STRANGER_BUFFER_BYTES: usize = 4 * MAX_CONNECT_BYTES;
/// Items in a page while output is scarce.
const SCARCE_PAGE_ITEMS: usize = 8;
/// The longest pause before a page that did not fit is read again, in milliseconds.
const MAX_PAGE_PAUSE_MS: u64 = 1_000;

/// A session's memory.
pub(super) struct Claims {
    input: Claim,
    output: Claim,
}

impl Claims {
    pub(super) fn new(memory: &Memory, notifier: &Arc<Notifier>, holder: Holder) -> Self {
        let input = notifier.claim(&memory.input, holder.clone());
        Self { input, output: notifier.claim(&memory.output, holder) }
    }
}

fn claimed(bytes: usize) -> usize {
    if bytes > UNCLAIMED_BYTES { bytes } else { 0 }
}

fn no_memory() -> ErrorBody {
    error(ErrorCode::Overloaded, "this node has no memory for this response now")
        .after_ms(OVERLOADED_RETRY_MS)
}

impl<L: Link> Driver<L> {
    /// Prepares the session for an event, and replaces one whose output would not fit.
    pub(super) fn fit_memory(&mut self, event: Event) -> Event {
        let Memory { input, output, .. } = self.context.memory();
        let is_output_scarce = output.is_scarce();
        self.session.set_scarce(input.is_scarce(), is_output_scarce);
        if matches!(&event, Event::Frame(frame) if frame.len() > MAX_CONNECT_BYTES)
            && !self.session.is_open()
        {
            return Event::Unreadable(CloseCode::FrameTooLarge);
        }
        let bytes = match &event {
            // Also before output is scarce, since a user's devices may all read a page at once.
            Event::Page(Ok(page)) => page.items.iter().map(Item::encoded_bound).sum(),
            Event::EncodedPage(page) => page.frame.len(),
            Event::Answered { result: Ok(response), .. } if is_output_scarce => {
                self.session.encoded_len(response)
            }
            _ => 0,
        };
        if claimed(bytes) == 0
            || self.claims.output.resize(self.session.unsent_bytes() + bytes).is_ok()
        {
            return event;
        }
        if let Event::Answered { id, operation, .. } = event {
            return Event::Answered { id, operation, result: Err(no_memory()) };
        }
        let pause = Duration::from_millis(rand::random_range(1..=MAX_PAGE_PAUSE_MS));
        self.deadlines.queue_poll = self.deadlines.queue_poll.min(self.now + pause);
        Event::Page(Err(no_memory()))
    }

    /// How many items to read for a push.
    pub(super) fn page_limit(&self, limit: usize) -> usize {
        if self.context.memory().output.is_scarce() { limit.min(SCARCE_PAGE_ITEMS) } else { limit }
    }

    /// Claims what the session holds while it waits, or ends it.
    pub(super) fn claim_memory(&mut self) -> ControlFlow<CloseReason> {
        let buffered = self.link.buffered_bytes();
        let mut input = claimed(buffered + self.early.bytes() + self.session.waiting_bytes());
        if self.session.awaits_connect() {
            if buffered > MAX_STRANGER_BUFFER_BYTES {
                return self.step(Event::Unreadable(CloseCode::FrameTooLarge));
            }
            // Silent strangers count too, so that they cannot take all sessions.
            input = input.max(UNCLAIMED_BYTES);
        }
        let output = claimed(self.session.unsent_bytes());
        match self.claims.input.resize(input).and(self.claims.output.resize(output)) {
            Ok(()) => ControlFlow::Continue(()),
            Err(_) => self.step(Event::End(CloseCode::Overloaded)),
        }
    }
}
