//! Turns: the commands of a session come to the log in their order, also where one has to wait before, or has to be
//! submitted again.

use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

/// Who came last.
#[derive(Debug, Default)]
pub struct Turns {
    last: Option<oneshot::Receiver<()>>,
    /// The settings version on which the last one was submitted at once, if it was.
    version: Option<u64>,
}

/// A place in the order; who is next comes once it is dropped, which must not be before it has come.
#[derive(Debug)]
pub(crate) struct Turn {
    before: Option<oneshot::Receiver<()>>,
    _next: oneshot::Sender<()>,
}

/// Nobody sends anything: a turn's end says it.
fn is_over(turn: &mut Option<oneshot::Receiver<()>>) -> bool {
    turn.take_if(|turn| turn.try_recv() != Err(TryRecvError::Empty));
    turn.is_none()
}

impl Turns {
    /// Whether a command may be submitted at once, on the condition of this settings version. It can overtake none that
    /// went on the same condition: if that one is stale, so is this one.
    pub(crate) fn lets_go(&mut self, version: u64) -> bool {
        self.version == Some(version) || is_over(&mut self.last)
    }

    /// The turn after all others, for a command that was submitted on a settings version, or that waits.
    pub(crate) fn next(&mut self, version: Option<u64>) -> Turn {
        let (next, last) = oneshot::channel();
        self.version = version;
        Turn { before: self.last.replace(last), _next: next }
    }
}

impl Turn {
    /// Returns once all before have had theirs.
    pub(crate) async fn came(&mut self) {
        if let Some(before) = self.before.take() {
            let _ = before.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_turn_comes_when_those_before_are_over() {
        let mut turns = Turns::default();
        assert!(turns.lets_go(1));
        let (mut first, mut second) = (turns.next(None), turns.next(None));
        first.came().await;
        assert!(!turns.lets_go(1));
        let waiting = tokio::spawn(async move { second.came().await });
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        drop(first);
        waiting.await.unwrap();
        assert!(turns.lets_go(1));
    }

    #[test]
    fn only_a_command_on_the_same_version_follows_one_that_may_be_stale() {
        let mut turns = Turns::default();
        let first = turns.next(Some(1));
        assert!(turns.lets_go(1) && !turns.lets_go(2));
        let second = turns.next(None);
        assert!(!turns.lets_go(1));
        drop((first, second));
        assert!(turns.lets_go(2));
    }
}
