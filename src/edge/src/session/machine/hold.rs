//! Delays acknowledgements, replies and pushes while the node is [busy](crate::bounds::load), to save commands and
//! socket writes.
//!
//! - An acknowledgement waits a moment, so that later ones replace it and others share its log entry.
//! - Its reply, once committed, waits for the next frame, and shares that write.
//! - A push waits for the reply that a writing client is about to get, and shares that write.
//!
//! An acknowledgement is then deferred for the rest of its time, or for all of it on a node that is not busy: it waits
//! at the leader for the next log entry.
//!
//! Acknowledgements and their replies are not held or deferred for a client that has more to handle, or that needs space in its
//! window.

use std::time::Duration;

use roost_cluster::{Committed, MAX_DEFERRAL, SubmitError};
use roost_protocol::{RequestKind, Response};
use roost_service::requests::write::response;
use roost_storage::command::Reply;

use super::{Open, Phase, Session};
use crate::session::event::Action;

/// Acknowledgements that are held at most. They count as requests in flight.
const MAX_HELD_ACKS: usize = 64;
/// What a held acknowledgement and its held reply leave of the protocol's 100 ms.
const DEFERRAL_AFTER_HOLD: Duration = Duration::from_millis(10);

/// The kind of delayed work, which determines the delay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Held {
    /// A push, for a client that has its reply and may write again.
    Echo,
    /// A push, for the reply to a command in flight.
    Push,
    /// Only acknowledgements or their replies.
    Acks,
}

/// The progress of a deferred acknowledgement.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Deferral {
    #[default]
    None,
    /// It is about to be submitted.
    Wanted,
    Waiting,
    /// It is in flight, and waits no longer.
    Hurried,
}

/// One connection's delayed work.
#[derive(Debug, Default)]
pub(super) struct Hold {
    /// Whether the waiting acknowledgements are held.
    acks: bool,
    deferral: Deferral,
    /// The requests of committed acknowledgements, and their reply.
    replies: Option<Box<(Vec<u64>, Response)>>,
    /// Whether a push is held.
    push: bool,
    /// Commands in flight other than acknowledgements.
    pub(super) commands: u32,
    /// Whether the client's latest send may not have been pushed to it yet.
    pub(super) echo: bool,
}

impl Open {
    /// Queues an acknowledgement.
    pub(super) fn acknowledge(&mut self, id: u64, seq: u64, may_hold: bool) {
        // It joins an acknowledgement that is already due.
        let joins = self.hold.acks || self.acks.waiting() == 0;
        let can_wait = seq <= self.known_tail && self.push.can_wait(seq);
        // One that waits for another has used up its time.
        if !may_hold && can_wait && self.acks.is_idle() {
            self.hold.deferral = Deferral::Wanted;
        }
        self.acks.push(id, seq);
        self.hold.acks = may_hold && joins && can_wait && self.acks.waiting() < MAX_HELD_ACKS;
    }

    /// Submits the acknowledgements that wait, unless they are held or others are in flight.
    pub(super) fn submit_acks(&mut self, may_hold: bool, out: &mut Vec<Action>) {
        let was_held = self.hold.acks && self.push.is_mostly_free();
        self.hold.acks = was_held && may_hold;
        if !self.hold.acks
            && let Some(run) = self.acks.next(self.known_tail)
        {
            let is_deferred = self.hold.deferral == Deferral::Wanted;
            self.hold.deferral = if is_deferred { Deferral::Waiting } else { Deferral::None };
            let after_hold = if was_held { DEFERRAL_AFTER_HOLD } else { Duration::ZERO };
            let wait = if is_deferred { MAX_DEFERRAL } else { after_hold };
            out.push(Action::Acknowledge { ids: run.ids, seq: run.seq, wait });
        }
        let can_wait = self.push.is_mostly_free()
            && (self.acks.waiting() == 0 || self.push.can_wait(self.acks.newest()));
        if self.hold.deferral == Deferral::Waiting && !can_wait {
            self.hold.deferral = Deferral::Hurried;
            out.push(Action::Hurry);
        }
    }

    /// Decides whether the next push waits for a reply.
    pub(super) fn holds_push(&mut self, may_hold: bool) -> bool {
        let expects_reply = self.hold.commands > 0 || self.hold.echo;
        self.hold.push = may_hold && expects_reply && self.push.is_due();
        self.hold.push
    }
}

impl Session {
    /// Sets whether the node is busy.
    pub(crate) fn set_busy(&mut self, busy: bool) {
        self.busy = busy;
    }

    /// The work that waits for [`Event::Release`](crate::session::event::Event::Release).
    pub(crate) fn held(&self) -> Option<Held> {
        let Phase::Open(open) = &self.phase else { return None };
        match open.hold.push {
            true if open.hold.commands == 0 => Some(Held::Echo),
            true => Some(Held::Push),
            false => (open.hold.acks || open.hold.replies.is_some()).then_some(Held::Acks),
        }
    }

    /// Handles the result of submitted acknowledgements.
    pub(super) fn acknowledged(
        &mut self,
        (ids, seq): (Vec<u64>, u64),
        result: Result<Committed, SubmitError>,
        out: &mut Vec<Action>,
    ) {
        self.send_ack_replies(out);
        let Phase::Open(open) = &mut self.phase else { return };
        open.acks.done();
        if let Ok(Committed { reply: Reply::Cursor { cursor }, .. }) = &result {
            open.push.acknowledge(seq, *cursor);
            open.known_tail = open.known_tail.max(*cursor);
        }
        let was_deferred = std::mem::take(&mut open.hold.deferral) != Deferral::None;
        let holds = self.busy
            && !was_deferred
            && ids.len() < MAX_HELD_ACKS
            && open.push.can_wait(open.acks.newest());
        match response(result) {
            Ok(answer) if holds => open.hold.replies = Some(Box::new((ids, answer))),
            answer => {
                for id in ids {
                    self.finish(id, RequestKind::Ack, answer.clone(), out);
                }
            }
        }
    }

    /// Sends the replies that are held.
    pub(super) fn send_ack_replies(&mut self, out: &mut Vec<Action>) {
        let Phase::Open(open) = &mut self.phase else { return };
        let Some(replies) = open.hold.replies.take() else { return };
        let (ids, answer) = *replies;
        for id in ids {
            self.finish(id, RequestKind::Ack, Ok(answer.clone()), out);
        }
    }

    /// Submits the remaining acknowledgements on close, since a client may leave without waiting for their replies.
    pub(super) fn submit_last_acks(&mut self, out: &mut Vec<Action>) {
        if let Phase::Open(open) = &mut self.phase {
            open.acks.done();
            open.submit_acks(false, out);
        }
    }
}
