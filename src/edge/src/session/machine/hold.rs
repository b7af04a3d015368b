//! Delays pushes while the node is [busy](crate::bounds::load), to save socket writes: a push waits for the reply that a
//! writing client is about to get, and shares that write.

use super::{Open, Phase, Session};

/// What a delayed push waits for, which determines the delay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Held {
    /// The next write of a client that has its reply.
    Echo,
    /// The reply to a command in flight.
    Push,
}

/// One connection's delayed push.
#[derive(Debug, Default)]
pub(super) struct Hold {
    /// Whether a push is held.
    push: bool,
    /// Commands in flight other than acknowledgements.
    pub(super) commands: u32,
    /// Whether the client's latest send may not have been pushed to it yet.
    pub(super) echo: bool,
}

impl Open {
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

    /// The push that waits for [`Event::Release`](crate::session::event::Event::Release).
    pub(crate) fn held(&self) -> Option<Held> {
        let Phase::Open(open) = &self.phase else { return None };
        open.hold.push.then_some(if open.hold.commands == 0 { Held::Echo } else { Held::Push })
    }
}
