//! Submits acknowledgements, and decides how long each may [wait](Wait) in the node's lazy lane.
//!
//! One waits only while its client loses nothing by that. So the wait ends when the window fills or the connection closes.

use roost_cluster::{Committed, SubmitError, Wait};
use roost_protocol::{Ack, RequestKind};
use roost_service::devices::turns::MIN_LAZY_INTERVAL;
use roost_service::requests::write::response;
use roost_storage::command::Reply;

use super::{Open, Phase, Session};
use crate::session::event::Action;

impl Open {
    /// Queues an acknowledgement, and submits it unless another is in flight.
    pub(super) fn acknowledge(
        &mut self,
        (id, ack): (u64, &Ack),
        is_busy: bool,
        now_ms: u64,
        out: &mut Vec<Action>,
    ) {
        let since_last_ms = now_ms.abs_diff(std::mem::replace(&mut self.acked_at_ms, now_ms));
        let is_unhurried = is_busy || u128::from(since_last_ms) >= MIN_LAZY_INTERVAL.as_millis();
        let wait = if ack.seq > self.known_tail || !self.push.is_mostly_free() {
            Wait::None
        } else if ack.lazy {
            Wait::Long
        } else if is_unhurried && self.push.has_handled_all(ack.seq) {
            Wait::Brief
        } else {
            Wait::None
        };
        self.acks.push(id, ack.seq);
        // It would wait for the one in flight, and so for longer than it allows.
        if self.ack_wait > wait {
            self.hurry(out);
        }
        self.submit_acks(wait, out);
    }

    /// Submits the queued acknowledgements, unless others are in flight.
    fn submit_acks(&mut self, wait: Wait, out: &mut Vec<Action>) {
        if let Some(batch) = self.acks.next(self.known_tail) {
            self.ack_wait = wait;
            out.push(Action::Acknowledge { ids: batch.ids, seq: batch.seq, wait });
        }
    }

    /// Ends the wait of an acknowledgement once the window needs it.
    pub(super) fn hurry_for_window(&mut self, out: &mut Vec<Action>) {
        if self.ack_wait != Wait::None && !self.push.is_mostly_free() {
            self.hurry(out);
        }
    }

    /// Ends the wait of acknowledgements and read marks, for a connection that is about to close.
    pub(super) fn hurry_for_close(&mut self, out: &mut Vec<Action>) {
        if self.ack_wait != Wait::None || self.hold.commands > 0 {
            self.hurry(out);
        }
    }

    fn hurry(&mut self, out: &mut Vec<Action>) {
        self.ack_wait = Wait::None;
        out.push(Action::Hurry);
    }
}

impl Session {
    /// Handles the result of submitted acknowledgements.
    pub(super) fn acknowledged(
        &mut self,
        (ids, seq): (Vec<u64>, u64),
        result: Result<Committed, SubmitError>,
        out: &mut Vec<Action>,
    ) {
        let Phase::Open(open) = &mut self.phase else { return };
        open.acks.done();
        open.ack_wait = Wait::None;
        if let Ok(Committed { reply: Reply::Cursor { cursor }, .. }) = &result {
            open.push.acknowledge(seq, *cursor);
            open.known_tail = open.known_tail.max(*cursor);
        }
        let answer = response(result);
        for id in ids {
            self.finish(id, RequestKind::Ack, answer.clone(), out);
        }
        if let Phase::Open(open) = &mut self.phase {
            // Those that have waited for these have used up their time.
            open.submit_acks(Wait::None, out);
        }
    }

    /// Submits the remaining acknowledgements on close, since a client may leave without waiting for their replies.
    pub(super) fn submit_last_acks(&mut self, out: &mut Vec<Action>) {
        if let Phase::Open(open) = &mut self.phase {
            open.hurry_for_close(out);
            open.acks.done();
            open.submit_acks(Wait::None, out);
        }
    }
}
