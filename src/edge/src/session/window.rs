//! Flow control for pushes.
//!
//! Items are pushed in order, once per connection, and at most `window` ahead of the acknowledgements. Nothing is read
//! from the queue until the window has space, so a device that acknowledges nothing costs no memory. Growth hints may be
//! late, duplicated or lost; they decide when to read, never what is pushed.
//!
//! A client may resume far below its device's cursor. Its window then starts there, and advances with this connection's
//! acknowledgements. Some clients never acknowledge an item twice, so if a poll finds the window full and no
//! acknowledgement, everything up to the cursor is pushed.

use roost_storage::limits::MAX_PAGE;
use roost_storage::planted::{self, Bug};

/// A range of the queue to read for pushing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct QueueRead {
    /// The items above this sequence.
    pub(crate) after: u64,
    /// Maximum items; 0 only reads the queue's head.
    pub(crate) limit: usize,
}

/// The queue was trimmed past the next item: a push would leave a hole.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Gap;

/// One connection's position in its queue.
#[derive(Debug)]
pub(crate) struct PushWindow {
    /// How many items may be ahead of `acknowledged`; 0 for no pushes.
    window: u64,
    /// The newest item that the client has acknowledged on this connection, or reported on connect.
    acknowledged: u64,
    /// The newest item that the device has ever acknowledged.
    cursor: u64,
    /// Whether the client has acknowledged nothing on this connection.
    never_acked: bool,
    /// The newest item that was pushed.
    pushed: u64,
    /// The newest item that is believed to exist.
    tail: u64,
    /// Whether to read even if nothing new is known.
    must_poll: bool,
    /// Whether a hint said that the queue grew beyond `tail`.
    grew_past_tail: bool,
    /// The item limit of the read in progress.
    reading: Option<usize>,
}

impl PushWindow {
    /// A window whose first item is `start` + 1.
    pub(crate) fn new(window: u64, cursor: u64, start: u64, tail: u64) -> Self {
        let (acknowledged, pushed) = (start, start);
        let (never_acked, must_poll, grew_past_tail, reading) = (true, false, false, None);
        Self {
            window,
            acknowledged,
            cursor,
            never_acked,
            pushed,
            tail,
            must_poll,
            grew_past_tail,
            reading,
        }
    }

    /// How many items may be pushed now.
    fn capacity(&self) -> u64 {
        let window = if planted::is(Bug::WindowIgnored) { u64::MAX } else { self.window };
        self.acknowledged.saturating_add(window).saturating_sub(self.pushed)
    }

    /// Records a hint that the queue grew to `tail`.
    pub(crate) fn grew(&mut self, tail: u64) {
        self.tail = self.tail.max(tail);
    }

    /// Records a hint that the queue grew by an unknown amount.
    pub(crate) fn grew_by_unknown(&mut self) {
        self.grew_past_tail = true;
    }

    /// Whether a client that has acknowledged `seq` has handled all that was pushed.
    pub(crate) fn has_handled_all(&self, seq: u64) -> bool {
        seq >= self.pushed
    }

    /// Whether more than half of the window is free.
    pub(crate) fn is_mostly_free(&self) -> bool {
        self.window > 0 && self.capacity() > self.window / 2
    }

    /// Whether there is something to read now.
    pub(crate) fn is_due(&self) -> bool {
        let grew = self.capacity() > 0 && (self.grew_past_tail || self.tail > self.pushed);
        self.reading.is_none() && self.window > 0 && (self.must_poll || grew)
    }

    /// Schedules a queue read, since a wake-up may have been missed.
    pub(crate) fn request_poll(&mut self) {
        self.must_poll = true;
        if self.never_acked && self.capacity() == 0 {
            self.acknowledged = self.acknowledged.max(self.cursor);
        }
    }

    /// The client has acknowledged up to `seq`; the device's cursor is now at least at `cursor`.
    pub(crate) fn acknowledge(&mut self, seq: u64, cursor: u64) {
        self.never_acked = false;
        // If the cursor advanced, other connections may have moved it further.
        let acknowledged = if cursor > self.cursor { cursor } else { seq };
        self.acknowledged = self.acknowledged.max(acknowledged);
        self.cursor = self.cursor.max(cursor);
    }

    /// The next read, if one is due; the caller reports with [`PushWindow::page`] or [`PushWindow::failed`].
    pub(crate) fn next(&mut self) -> Option<QueueRead> {
        if !self.is_due() {
            return None;
        }
        (self.must_poll, self.grew_past_tail) = (false, false);
        let limit = usize::try_from(self.capacity()).unwrap_or(MAX_PAGE).min(MAX_PAGE);
        self.reading = Some(limit);
        Some(QueueRead { after: self.pushed, limit })
    }

    /// Accepts the requested page, given its sequences and the queue's head and tail.
    ///
    /// # Errors
    /// [`Gap`] if it does not continue the previous page. None of it may then be pushed.
    pub(crate) fn page(
        &mut self,
        head: u64,
        seqs: impl IntoIterator<Item = u64>,
        tail: u64,
    ) -> Result<(), Gap> {
        let (limit, before) = (self.reading.take(), self.pushed);
        if head > self.pushed + 1 {
            return Err(Gap);
        }
        for seq in seqs {
            if seq != self.pushed + 1 {
                return Err(Gap);
            }
            self.pushed = seq;
        }
        if self.pushed == before && limit != Some(0) {
            // The hint was ahead of the queue. Wait for the next hint or poll.
            self.tail = tail.min(self.pushed);
        } else {
            self.tail = self.tail.max(tail);
        }
        Ok(())
    }

    /// Records a failed page read. The next tick retries.
    pub(crate) fn failed(&mut self) {
        self.reading = None;
        self.tail = self.pushed;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Reads the window's next page out of a queue that holds 1..=tail.
    fn serve(window: &mut PushWindow, tail: u64) -> Vec<u64> {
        let Some(read) = window.next() else { return Vec::new() };
        let last = tail.min(read.after + read.limit as u64);
        let seqs: Vec<u64> = (read.after + 1..=last).collect();
        window.page(1, seqs.iter().copied(), tail).unwrap();
        seqs
    }

    #[test]
    fn pushes_stop_at_the_window_and_continue_with_acknowledgements() {
        let mut window = PushWindow::new(3, 0, 0, 10);
        assert_eq!(serve(&mut window, 10), [1, 2, 3]);
        assert_eq!(window.next(), None);
        window.acknowledge(2, 2);
        assert_eq!(serve(&mut window, 10), [4, 5]);
        window.acknowledge(1, 1);
        assert_eq!(window.next(), None);
    }

    #[test]
    fn a_client_that_starts_far_below_the_cursor_has_a_window_too() {
        let mut window = PushWindow::new(3, 50, 10, 60);
        assert_eq!(serve(&mut window, 60), [11, 12, 13]);
        assert_eq!(window.next(), None);
        window.acknowledge(12, 50);
        assert_eq!(serve(&mut window, 60), [14, 15]);
        window.request_poll();
        assert_eq!(serve(&mut window, 60), [0; 0], "it acknowledges, so it is waited for");
        window.acknowledge(15, 55);
        assert_eq!(serve(&mut window, 60).last(), Some(&58), "others acknowledged more meanwhile");
    }

    #[test]
    fn a_client_that_does_not_acknowledge_again_gets_all_up_to_the_cursor_at_the_next_poll() {
        let mut window = PushWindow::new(3, 50, 10, 60);
        window.request_poll();
        assert_eq!(serve(&mut window, 60), [11, 12, 13]);
        window.request_poll();
        assert_eq!(serve(&mut window, 60).last(), Some(&53));
        window.request_poll();
        assert_eq!(serve(&mut window, 60), [0; 0]);
    }

    #[test]
    fn a_window_of_zero_never_reads() {
        let mut window = PushWindow::new(0, 0, 0, 10);
        window.request_poll();
        window.grew(20);
        assert_eq!(window.next(), None);
    }

    #[test]
    fn one_page_is_read_at_a_time() {
        let mut window = PushWindow::new(10, 0, 0, 5);
        assert_eq!(window.next(), Some(QueueRead { after: 0, limit: 10 }));
        window.grew(7);
        assert_eq!(window.next(), None);
        window.page(1, [1, 2, 3, 4, 5], 5).unwrap();
        assert_eq!(window.next(), Some(QueueRead { after: 5, limit: 5 }));
    }

    #[test]
    fn growth_of_an_unknown_amount_is_not_lost_during_a_read_or_at_a_full_window() {
        let mut window = PushWindow::new(2, 0, 0, 1);
        assert!(window.next().is_some());
        window.grew_by_unknown();
        window.page(1, [1], 1).unwrap();
        assert_eq!(serve(&mut window, 2), [2]);
        window.grew_by_unknown();
        assert_eq!(window.next(), None);
        window.acknowledge(2, 2);
        assert_eq!(serve(&mut window, 3), [3]);
        assert_eq!(window.next(), None);
    }

    #[test]
    fn a_false_hint_reads_once() {
        let mut window = PushWindow::new(10, 0, 0, 0);
        window.grew(3);
        assert_eq!(serve(&mut window, 0), Vec::<u64>::new());
        assert_eq!(window.next(), None);
        window.request_poll();
        assert!(window.next().is_some());
    }

    #[test]
    fn a_hole_is_never_pushed() {
        let mut window = PushWindow::new(10, 0, 0, 8);
        assert!(window.next().is_some());
        assert_eq!(window.page(4, [4, 5], 8), Err(Gap));
    }

    #[test]
    fn being_overtaken_with_a_full_window_is_detected_at_the_next_poll() {
        let mut window = PushWindow::new(3, 0, 0, 8);
        assert_eq!(serve(&mut window, 8), [1, 2, 3]);
        window.request_poll();
        assert_eq!(window.next(), Some(QueueRead { after: 3, limit: 0 }));
        window.page(4, [], 8).unwrap();
        window.acknowledge(1, 1);
        assert_eq!(serve(&mut window, 8), [4], "what it has not yet is not forgotten");
        window.request_poll();
        assert!(window.next().is_some());
        assert_eq!(window.page(6, [], 8), Err(Gap));
    }

    #[test]
    fn a_failed_page_is_read_again_at_the_next_poll() {
        let mut window = PushWindow::new(10, 0, 0, 8);
        assert!(window.next().is_some());
        window.failed();
        assert_eq!(window.next(), None);
        window.request_poll();
        assert_eq!(serve(&mut window, 8), [1, 2, 3, 4, 5, 6, 7, 8]);
    }

    #[derive(Debug, Clone)]
    enum Step {
        /// The queue grows, with or without a hint.
        Grow(u64, bool),
        PollQueue,
        Acknowledge(u64),
        Read,
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        let step = prop_oneof![
            (1..5u64, any::<bool>()).prop_map(|(by, hinted)| Step::Grow(by, hinted)),
            Just(Step::PollQueue),
            (0..8u64).prop_map(Step::Acknowledge),
            Just(Step::Read),
        ];
        prop::collection::vec(step, 0..200)
    }

    proptest! {
        #[test]
        fn every_item_is_pushed_once_in_order_within_the_window(
            steps in steps(), size in 1..20u64, start in 0..5u64,
        ) {
            let mut window = PushWindow::new(size, start, start, start);
            let (mut tail, mut acknowledged, mut pushed) = (start, start, start);
            let read = |window: &mut PushWindow, tail: u64, pushed: &mut u64, acknowledged: u64| {
                for seq in serve(window, tail) {
                    assert_eq!(seq, *pushed + 1);
                    assert!(seq <= acknowledged + size);
                    *pushed = seq;
                }
            };
            for step in steps {
                match step {
                    Step::Grow(by, hinted) => {
                        tail += by;
                        if hinted { window.grew(tail); }
                    }
                    Step::PollQueue => window.request_poll(),
                    Step::Acknowledge(by) => {
                        acknowledged = pushed.min(acknowledged + by);
                        window.acknowledge(acknowledged, acknowledged);
                    }
                    Step::Read => read(&mut window, tail, &mut pushed, acknowledged),
                }
            }
            // After acknowledging and polling, every item is pushed.
            while pushed < tail {
                window.request_poll();
                window.acknowledge(pushed, pushed);
                acknowledged = pushed;
                read(&mut window, tail, &mut pushed, acknowledged);
            }
            prop_assert_eq!(pushed, tail);
        }
    }
}
