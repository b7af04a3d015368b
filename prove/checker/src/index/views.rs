//! The sequences that several guarantees walk: acknowledged sends, observed messages, and the steps of all calls.

use roost_protocol::Message;

use super::{Call, Index, Position, SeenItems, SeenMessages, content_of, message_of};
use crate::history::Answer;

/// The acknowledgement of a send.
pub(crate) struct Ack<'a, 'h> {
    pub(crate) call: &'a Call<'h>,
    /// The event of the response.
    pub(crate) end: usize,
    pub(crate) position: Position<'h>,
    pub(crate) at_ms: u64,
    pub(crate) applied: u64,
    pub(crate) is_duplicate: bool,
}

/// A message as one reader saw it.
#[derive(Clone, Copy)]
pub(crate) struct Observation<'h> {
    pub(crate) reader: &'h str,
    pub(crate) conversation: &'h str,
    pub(crate) message: &'h Message,
    pub(crate) event: usize,
    /// The log index of the read, or 0 if it is unknown.
    pub(crate) applied: u64,
    /// Whether it arrived as a new message in the reader's queue, and not in an edit, a history or a search.
    pub(crate) is_delivery: bool,
}

impl<'h> Call<'h> {
    /// The acknowledgement, if this is a send that got one.
    pub(crate) fn ack(&self) -> Option<Ack<'_, 'h>> {
        let &Answer::Sent { ref conversation, seq, at_ms, duplicate, applied } = self.answer?
        else {
            return None;
        };
        let position = (conversation.as_str(), seq);
        Some(Ack { call: self, end: self.end?, position, at_ms, applied, is_duplicate: duplicate })
    }
}

impl<'h> Index<'h> {
    /// All acknowledgements, in the order in which their sends began.
    pub(crate) fn acks(&self) -> impl Iterator<Item = Ack<'_, 'h>> {
        self.calls.iter().filter_map(Call::ack)
    }

    /// Every sight of a message: those in queues, and then those in histories.
    pub(crate) fn observations(&self) -> Vec<Observation<'h>> {
        let mut all = Vec::new();
        for &SeenItems { event, user: reader, items, applied } in &self.seen {
            for item in items {
                let Some((conversation, message)) = content_of(item) else { continue };
                let is_delivery = message_of(item).is_some();
                all.push(Observation {
                    reader,
                    conversation,
                    message,
                    event,
                    applied,
                    is_delivery,
                });
            }
        }
        for &SeenMessages { event, user: reader, conversation, messages, applied } in
            &self.histories
        {
            let is_delivery = false;
            for message in messages {
                all.push(Observation {
                    reader,
                    conversation,
                    message,
                    event,
                    applied,
                    is_delivery,
                });
            }
        }
        all
    }

    /// Each call's invocation and response in the order of their events: the event, whether it is the response, and the
    /// call's index.
    pub(crate) fn steps(&self) -> Vec<(usize, bool, usize)> {
        let mut steps = Vec::new();
        for (at, call) in self.calls.iter().enumerate() {
            steps.push((call.begin, false, at));
            steps.extend(call.end.map(|end| (end, true, at)));
        }
        steps.sort_unstable();
        steps
    }
}
