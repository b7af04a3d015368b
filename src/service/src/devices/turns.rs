//! Keeps a session's commands in order in the log, even if one has to wait or be resubmitted.
//!
//! Each command holds a [`Turn`], a position in a FIFO chain. Commands that are conditional on the same version of the
//! cluster's settings and of their user's access may be pipelined: if one is rejected as stale, so are the later ones.

use std::time::Duration;

use roost_cluster::Wait;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::time::Instant;

/// A session's acknowledgements or read marks that follow each other faster than this wait only if it allows that: it may
/// be working through a list, and awaiting each response.
pub const MIN_LAZY_INTERVAL: Duration = Duration::from_millis(200);

/// The tail of a session's command order.
#[derive(Debug, Default)]
pub struct Turns {
    last: Option<oneshot::Receiver<()>>,
    /// The settings version of the last command, if that was submitted immediately.
    version: Option<u64>,
    /// The settings version on which the last command may still be submitted, and the signal of its [`Slot`].
    slot: Option<(u64, oneshot::Receiver<()>)>,
    /// When the last read mark was submitted.
    read_at: Option<Instant>,
}

/// Permission to submit a command before its turn, conditional on a settings version. If the slot is dropped, later
/// commands wait for their turns.
#[derive(Debug)]
pub(crate) struct Slot {
    /// Whether the command may be submitted without waiting.
    is_open: bool,
    before: Option<oneshot::Receiver<()>>,
    next: oneshot::Sender<()>,
}

/// A position in the order. Dropping it releases the next command, so it must not be dropped before its turn.
#[derive(Debug)]
pub(crate) struct Turn {
    before: Option<oneshot::Receiver<()>>,
    _next: oneshot::Sender<()>,
    /// Whether an earlier command may be waiting in the lazy lane.
    follows_lazy: bool,
}

/// Nothing is sent on the channel: closing it ends the turn.
fn is_over(turn: &mut Option<oneshot::Receiver<()>>) -> bool {
    turn.take_if(|turn| turn.try_recv() != Err(TryRecvError::Empty));
    turn.is_none()
}

impl Turns {
    /// Whether a command may be submitted immediately, conditional on this settings version.
    pub(crate) fn admits(&mut self, version: u64) -> bool {
        self.version == Some(version) || is_over(&mut self.last)
    }

    /// Appends a turn for a command that was submitted on `version`, or that waits (`None`).
    pub(crate) fn next(&mut self, version: Option<u64>) -> Turn {
        let (next, last) = oneshot::channel();
        (self.version, self.slot) = (version, None);
        let follows_lazy = self.read_at.is_some_and(|at| at.elapsed() < Wait::MAX);
        Turn { before: self.last.replace(last), _next: next, follows_lazy }
    }

    /// Records a read mark, and returns how long it may wait. `is_lazy` is the client's permission.
    pub(crate) fn wait_of_read(&mut self, is_lazy: bool, now: Instant) -> Wait {
        match self.read_at.replace(now) {
            _ if is_lazy => Wait::Long,
            Some(last) if now < last + MIN_LAZY_INTERVAL => Wait::None,
            _ => Wait::Brief,
        }
    }

    /// Like [`Self::next`], for a command that is checked first and then submitted on this version.
    pub(crate) fn next_on(&mut self, version: u64) -> (Turn, Slot) {
        let (is_open, (next, last)) = (self.admits(version), oneshot::channel());
        let before = self.slot.take().filter(|(it, _)| *it == version).map(|(_, before)| before);
        let turn = self.next(None);
        self.slot = Some((version, last));
        (turn, Slot { is_open, before, next })
    }
}

impl Slot {
    /// Waits until each earlier command is done, or submitted on the same version.
    pub(crate) async fn wait(&mut self, turn: &mut Turn) {
        let follows = match self.before.take() {
            Some(before) => before.await.is_ok(),
            None => self.is_open,
        };
        if !follows {
            turn.wait_for_earlier().await;
        }
    }

    /// Lets the next command follow.
    pub(crate) fn submitted(self) {
        let _ = self.next.send(());
    }
}

impl Turn {
    /// Whether it would wait for a command that may be lazy.
    pub(crate) fn is_behind_lazy(&mut self) -> bool {
        self.follows_lazy && !is_over(&mut self.before)
    }

    /// Waits until all earlier turns have ended.
    pub(crate) async fn wait_for_earlier(&mut self) {
        if let Some(before) = self.before.take() {
            let _ = before.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_turn_comes_when_those_before_are_over() {
        let mut turns = Turns::default();
        assert!(turns.admits(1));
        let (mut first, mut second) = (turns.next(None), turns.next(None));
        first.wait_for_earlier().await;
        assert!(!turns.admits(1));
        let waiting = tokio::spawn(async move { second.wait_for_earlier().await });
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        drop(first);
        waiting.await.unwrap();
        assert!(turns.admits(1));
    }

    #[test]
    fn a_slot_opens_once_the_command_before_is_submitted_on_the_same_version() {
        for (version, is_submitted, opens) in [(1, true, true), (1, false, false), (2, true, false)]
        {
            let mut turns = Turns::default();
            let ((_first, before), (mut turn, mut slot)) =
                (turns.next_on(1), turns.next_on(version));
            let mut wait = Box::pin(slot.wait(&mut turn));
            assert!(wait.as_mut().now_or_never().is_none());
            if is_submitted {
                before.submitted();
            } else {
                drop(before);
            }
            assert_eq!(wait.now_or_never().is_some(), opens);
        }
    }

    #[test]
    fn only_a_command_on_the_same_version_follows_one_that_may_be_stale() {
        let mut turns = Turns::default();
        let first = turns.next(Some(1));
        assert!(turns.admits(1) && !turns.admits(2));
        let second = turns.next(None);
        assert!(!turns.admits(1));
        drop((first, second));
        assert!(turns.admits(2));
    }
}
