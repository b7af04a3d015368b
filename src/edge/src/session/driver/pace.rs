//! Slows down the connections of a user who is over the policy `user_request_rate`.

use roost_service::BYTES_PER_REQUEST;
use tokio::time::sleep_until;

use super::{Done, Driver};
use crate::listeners::transport::Link;
use crate::session::event::Event;

/// What an event counts towards the rate. Pushes count nothing, since others cause them.
#[derive(Clone, Copy)]
pub(super) struct Work {
    requests: usize,
    bytes: usize,
}

impl Work {
    pub(super) fn of(event: &Event) -> Option<Self> {
        match event {
            Event::Frame(frame) => Some(Self { requests: 1, bytes: frame.len() }),
            Event::Answered { .. } => Some(Self { requests: 0, bytes: 0 }),
            _ => None,
        }
    }
}

impl<L: Link> Driver<L> {
    /// Counts an event that the session has handled. `unsent` is its output before that, in bytes.
    pub(super) fn pace(&mut self, work: Option<Work>, unsent: usize) {
        let (Some(work), Some(device)) = (work, &self.device_session) else { return };
        let bytes = work.bytes + self.session.unsent_bytes().saturating_sub(unsent);
        let requests = work.requests + bytes / BYTES_PER_REQUEST;
        if requests > 0
            && let Some(pause) = self.context.pace(device, requests, self.now)
        {
            self.session.pauses += 1;
            let until = self.now + pause;
            self.start(async move {
                sleep_until(until).await;
                Done::Paused
            });
        }
    }

    pub(super) fn resume(&mut self) -> Event {
        self.session.pauses -= 1;
        Event::Nothing
    }
}
