//! Lets a session's task poll only what woke it.
//!
//! A task wakes several times for each message. Polling its socket, timer and requests every time costs more than the work.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker, ready};

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;

/// Remembers whether one source of events has woken the task since it was last pending.
#[derive(Debug)]
pub(super) struct Source {
    state: Arc<State>,
    waker: Waker,
}

#[derive(Debug)]
struct State {
    is_woken: AtomicBool,
    task: Waker,
}

impl Wake for State {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        self.task.wake_by_ref();
    }
}

impl Source {
    pub(super) fn new(task: &Waker) -> Self {
        let state = Arc::new(State { is_woken: AtomicBool::new(true), task: task.clone() });
        Self { waker: Arc::clone(&state).into(), state }
    }

    /// Makes the next [`Self::poll`] call its source.
    pub(super) fn reset(&self) {
        self.state.is_woken.store(true, Ordering::Relaxed);
    }

    /// Calls `source`, unless it is known to be pending.
    #[inline]
    pub(super) fn poll<T>(&self, source: impl FnOnce(&mut Context<'_>) -> Poll<T>) -> Poll<T> {
        let is_woken = &self.state.is_woken;
        if !(is_woken.load(Ordering::Relaxed) && is_woken.swap(false, Ordering::Acquire)) {
            return Poll::Pending;
        }
        let polled = source(&mut Context::from_waker(&self.waker));
        if polled.is_ready() {
            self.reset();
        }
        polled
    }
}

/// The requests in flight. Most clients have only one.
pub(super) struct Running<T> {
    source: Source,
    /// Older than all others.
    first: Option<BoxFuture<'static, T>>,
    others: Option<FuturesUnordered<BoxFuture<'static, T>>>,
}

impl<T> Running<T> {
    pub(super) fn new(task: &Waker) -> Self {
        Self { source: Source::new(task), first: None, others: None }
    }

    pub(super) fn push(&mut self, work: BoxFuture<'static, T>) {
        if self.first.is_none() && self.others.as_ref().is_none_or(FuturesUnordered::is_empty) {
            self.first = Some(work);
        } else {
            self.others.get_or_insert_default().push(work);
        }
        self.source.reset();
    }

    /// The next result.
    pub(super) fn poll(&mut self) -> Poll<T> {
        self.source.poll(|cx| {
            if let Some(first) = &mut self.first
                && let Poll::Ready(done) = first.as_mut().poll(cx)
            {
                self.first = None;
                return Poll::Ready(done);
            }
            let Some(others) = &mut self.others else { return Poll::Pending };
            ready!(others.poll_next_unpin(cx)).map_or(Poll::Pending, Poll::Ready)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_is_polled_until_it_is_pending_and_again_once_it_wakes() {
        let (source, mut waker) = (Source::new(Waker::noop()), None);
        let is_polled = || source.poll(|_| Poll::Ready(())).is_ready();
        assert!(is_polled() && is_polled());
        let _: Poll<()> = source.poll(|cx| {
            waker = Some(cx.waker().clone());
            Poll::Pending
        });
        assert!(!is_polled());
        waker.unwrap().wake();
        assert!(is_polled());
    }

    #[test]
    fn a_slow_request_holds_up_no_other() {
        let mut running = Running::new(Waker::noop());
        running.push(Box::pin(std::future::pending()));
        assert_eq!(running.poll(), Poll::Pending);
        running.push(Box::pin(async { 2 }));
        assert_eq!([running.poll(), running.poll()], [Poll::Ready(2), Poll::Pending]);
    }
}
