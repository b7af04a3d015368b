//! Command batching: size limits, and the window of batches in flight.
//!
//! An entry costs about the same whatever it holds, so batches are spaced evenly over the measured commit time. Their
//! number follows the delay of links and disks: without any, one batch waits for the other. With nothing in flight, a
//! batch is sent at once. [Lazy](crate::lazy) items may wait longer, but delay no others.
//!
//! An entry crosses a link in one piece, and heartbeats wait behind it. So batches become small while a backlog grows.

use std::collections::VecDeque;
use std::time::Duration;

use roost_raft::{Replica, Timing};
use roost_storage::command::{Command, Reach, Retired};
use roost_storage::limits::{
    MAX_BATCH_COMMANDS, MAX_BATCHES_IN_FLIGHT, TARGET_BATCH_BYTES, TARGET_BATCH_REFERENCES,
};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout_at};

/// The most batches per commit time. Half of the limit, so that jitter does not close the window.
pub(crate) const MAX_BATCHES_PER_ROUND: u32 = MAX_BATCHES_IN_FLIGHT as u32 / 2;
/// With fewer batches per commit time, they are still no further apart than this: the delay may just have grown.
const MAX_SHALLOW_SPACING: Duration = Duration::from_millis(10);
/// The least time between a batch in flight and one that has only lazy items, so that those cannot fill the window.
const LAZY_SPACING: Duration = Duration::from_millis(10);
/// Yields before a batch is sent. Its first item wakes the batcher ahead of other tasks that are ready to add theirs.
const YIELDS: usize = 4;
/// The limit on bytes and references in flight, in full batches.
const FULL_BATCHES: usize = 4;
/// A commit that takes this many times the expected latency shows a backlog.
const BACKLOG_LATENCIES: u32 = 3;
/// The limit on a batch's bytes during a backlog.
const BACKLOG_BYTES: usize = 32 * 1024;
/// Members that one batch adds. Their records are in memory at once, and are far larger than their references.
const MAX_JOINING: usize = 4_000;
/// Adding a member is about as much work as this many references.
const REFERENCES_PER_ADDITION: usize = 25;

/// The quantities that limit a batch, which becomes one log entry.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Size {
    pub(crate) commands: usize,
    /// Its forwarded batches, each of which adds a header command.
    pub(crate) batches: usize,
    pub(crate) bytes: usize,
    pub(crate) references: usize,
    /// Members that it adds to conversations. The store does not know them yet when later commands are sized.
    pub(crate) joining: usize,
    /// Those that earlier batches in flight add.
    pub(crate) joining_earlier: usize,
    /// References that it writes to each further member of its conversations.
    pub(crate) per_member: usize,
}

impl Size {
    pub(crate) fn of(replica: &Replica, command: &Command) -> Self {
        let joining = match command.unguarded() {
            Command::CreateConversation { members, .. } => members.len() + 1,
            Command::Retired(Retired::Create(creation))
            | Command::CreateGoverned { creation, .. } => creation.members.len() + 1,
            Command::AddMembers { members, .. } => members.len(),
            _ => 0,
        };
        let per_member = match command.reach() {
            Reach::Users(_) => 0,
            Reach::Members(_) => 1,
            Reach::Changes(_, changes) => changes,
            Reach::Answers(answers) => answers.len(),
            Reach::FullAnswers(answers) => answers.len(),
        };
        // With little memory, batches are smaller.
        let weight = replica.store().memory_divisor();
        Self {
            commands: 1,
            bytes: command.encoded_len(),
            references: weight * fan_out(replica, command),
            joining: weight * joining,
            per_member,
            ..Self::default()
        }
    }

    /// The total size of consecutive commands.
    pub(crate) fn of_all(replica: &Replica, commands: &[Command]) -> Self {
        commands.iter().map(|command| Self::of(replica, command)).fold(Self::default(), Self::plus)
    }

    /// The combined size, with `self` first. Its joining users count as members of every conversation in `other`.
    fn plus(self, other: Self) -> Self {
        let unknown = self.joining_earlier + self.joining;
        Self {
            commands: self.commands + other.commands,
            batches: self.batches + other.batches,
            bytes: self.bytes + other.bytes,
            references: self.references + other.references + unknown * other.per_member,
            joining_earlier: self.joining_earlier,
            joining: self.joining + other.joining,
            per_member: self.per_member + other.per_member,
        }
    }

    pub(crate) fn fits(self) -> bool {
        self.commands + self.batches.max(1) <= MAX_BATCH_COMMANDS
            && self.bytes <= TARGET_BATCH_BYTES
            && self.references <= TARGET_BATCH_REFERENCES
            && self.joining <= MAX_JOINING
    }
}

/// How many leading commands fit in one entry; at least one.
pub(crate) fn fitting(replica: &Replica, commands: &[Command]) -> usize {
    let mut size = Size::default();
    let fit = commands.iter().take_while(|command| {
        size = size.plus(Size::of(replica, command));
        size.fits()
    });
    fit.count().max(1).min(commands.len())
}

/// Estimates the queue references that a command appends.
pub(crate) fn fan_out(replica: &Replica, command: &Command) -> usize {
    if let Reach::Users(count) = command.reach() {
        return count;
    }
    // A failed store rejects the command anyway. One that is being replaced is not the leader's, and the leader
    // recounts.
    let estimate = replica.store().try_view(|view| view.fan_out(command));
    estimate.map_or(0, |count| count.unwrap_or(0))
}

/// How many references count against a user's quota while a command is in flight. A send's do not: a burst of sends
/// waits for its entries instead of being refused.
pub(crate) fn references(replica: &Replica, command: &Command) -> usize {
    match command.unguarded() {
        _ if command.sending().is_some() => 0,
        Command::AddMembers { members, .. } => {
            fan_out(replica, command).max(REFERENCES_PER_ADDITION * members.len())
        }
        _ => fan_out(replica, command),
    }
}

/// A batch in flight.
#[derive(Debug)]
struct Sent {
    at: Instant,
    size: Size,
    /// Whether all of its items were lazy.
    is_lazy: bool,
}

/// Groups queued items into batches, in order.
#[derive(Debug)]
pub(crate) struct Batches<T> {
    queue: mpsc::Receiver<T>,
    /// Taken from the queue: the first items of the next batch.
    waiting: VecDeque<T>,
    /// Oldest first.
    in_flight: VecDeque<Sent>,
    /// Whether the newest batch was full, so that waiting would not enlarge the next.
    was_full: bool,
    spacing: Duration,
    /// No item joins a batch beyond these bytes.
    max_bytes: usize,
    timing: Timing,
}

impl<T> Batches<T> {
    pub(crate) fn of(queue: mpsc::Receiver<T>, timing: Timing) -> Self {
        let (waiting, in_flight, was_full, spacing) = Default::default();
        Self { queue, waiting, in_flight, was_full, spacing, max_bytes: TARGET_BATCH_BYTES, timing }
    }

    /// Whether the window has space for another batch.
    pub(crate) fn is_open(&self) -> bool {
        self.in_flight.len() < MAX_BATCHES_IN_FLIGHT
            && self.total(|size| size.bytes) < FULL_BATCHES * TARGET_BATCH_BYTES
            && self.total(|size| size.references) < FULL_BATCHES * TARGET_BATCH_REFERENCES
    }

    fn total(&self, part: fn(&Size) -> usize) -> usize {
        self.in_flight.iter().map(|sent| part(&sent.size)).sum()
    }

    /// The next batch, when it is due; `None` when the queue is closed and empty. An item that is over a bound by itself is
    /// a batch of its own. `lazy_until` says how long a lazy item is to wait for others. Cancelling the call loses nothing.
    pub(crate) async fn next(
        &mut self,
        size_of: impl Fn(&T) -> Size,
        lazy_until: impl Fn(&T) -> Option<Instant>,
    ) -> Option<(Vec<T>, Size)> {
        if self.waiting.is_empty() {
            self.waiting.push_back(self.queue.recv().await?);
        }
        if !self.was_full {
            self.await_company(&lazy_until).await;
            let last = self.in_flight.iter().rfind(|sent| !sent.is_lazy);
            if let Some(due) =
                last.map(|it| it.at + self.spacing).filter(|due| *due > Instant::now())
            {
                sleep_until(due).await;
            }
            for _ in 0..YIELDS {
                tokio::task::yield_now().await;
            }
        }
        // The store does not know the members yet that the batches in flight add.
        let mut size = Size { joining_earlier: self.total(|size| size.joining), ..Size::default() };
        let mut items =
            Vec::with_capacity(MAX_BATCH_COMMANDS.min(self.waiting.len() + self.queue.len()));
        while let Some(item) = self.waiting.pop_front().or_else(|| self.queue.try_recv().ok()) {
            let combined = size.plus(size_of(&item));
            if !items.is_empty() && (!combined.fits() || combined.bytes > self.max_bytes) {
                self.waiting.push_front(item);
                break;
            }
            size = combined;
            items.push(item);
        }
        self.was_full = !self.waiting.is_empty();
        let is_lazy = items.iter().all(|item| lazy_until(item).is_some());
        self.in_flight.push_back(Sent { at: Instant::now(), size, is_lazy });
        Some((items, size))
    }

    /// The first item of the next batch.
    pub(crate) fn first_mut(&mut self) -> Option<&mut T> {
        if self.waiting.is_empty() {
            self.waiting.extend(self.queue.try_recv().ok());
        }
        self.waiting.front_mut()
    }

    /// While only lazy items wait, takes more from the queue until the first of them is due.
    async fn await_company(&mut self, lazy_until: &impl Fn(&T) -> Option<Instant>) {
        // `None` is the least, so one item that is not lazy ends the wait.
        let mut earliest = self.waiting.iter().map(lazy_until).min().flatten();
        let spaced = self.in_flight.back().map(|it| it.at + LAZY_SPACING.max(2 * self.spacing));
        while let Some(due) = earliest.max(earliest.and(spaced))
            && due > Instant::now()
            && self.waiting.len() < MAX_BATCH_COMMANDS
            && let Ok(Some(item)) = timeout_at(due, self.queue.recv()).await
        {
            earliest = earliest.min(lazy_until(&item));
            self.waiting.push_back(item);
        }
    }

    /// Removes the oldest batch from the window once it completes. From now on, this many batches share its commit time.
    pub(crate) fn done(&mut self, batches_per_round: u32) {
        if let Some(sent) = self.in_flight.pop_front().filter(|sent| !sent.is_lazy) {
            self.max_bytes = match sent.at.elapsed() > BACKLOG_LATENCIES * self.timing.allowed() {
                true => BACKLOG_BYTES,
                false => TARGET_BATCH_BYTES.min(self.max_bytes + sent.size.bytes),
            };
            // Cap the sample, so that a stall or an election does not inflate the spacing.
            let commit_time = sent.at.elapsed().min(2 * self.timing.latency());
            let spacing = MAX_SHALLOW_SPACING.min(commit_time / batches_per_round.max(1));
            self.spacing = spacing.max(commit_time / MAX_BATCHES_PER_ROUND);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Items are their own sizes, in bytes.
    fn bytes(item: &usize) -> Size {
        Size { commands: 1, bytes: *item, ..Size::default() }
    }

    fn queue<T>() -> (mpsc::Sender<T>, Batches<T>) {
        let (sender, receiver) = mpsc::channel(4_096);
        (sender, Batches::of(receiver, Timing::default()))
    }

    #[tokio::test(start_paused = true)]
    async fn full_batches_leave_at_once_until_their_bytes_close_the_window() {
        let ((sender, mut batches), began) = (queue(), Instant::now());
        for item in [TARGET_BATCH_BYTES - 1, 1, 1, 3 * TARGET_BATCH_BYTES, 1] {
            sender.try_send(item).unwrap();
        }
        drop(sender);
        assert_eq!(batches.next(bytes, |_| None).await.unwrap().0, [TARGET_BATCH_BYTES - 1, 1]);
        assert_eq!(batches.next(bytes, |_| None).await.unwrap().0, [1]);
        assert_eq!(batches.next(bytes, |_| None).await.unwrap().0, [3 * TARGET_BATCH_BYTES]);
        assert!(!batches.is_open());
        batches.done(MAX_BATCHES_PER_ROUND);
        assert!(batches.is_open());
        assert_eq!(batches.next(bytes, |_| None).await.unwrap().0, [1]);
        assert!(batches.next(bytes, |_| None).await.is_none());
        assert_eq!(began.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn batches_are_small_during_a_backlog_and_grow_again_after_it() {
        let ((sender, mut batches), mut counts) = (queue(), Vec::new());
        (0..200).for_each(|_| sender.try_send(BACKLOG_BYTES).unwrap());
        for commit_ms in [300, 300, 1, 1, 1, 1] {
            counts.push(batches.next(bytes, |_| None).await.unwrap().0.len());
            tokio::time::sleep(Duration::from_millis(commit_ms)).await;
            batches.done(1);
        }
        assert_eq!(counts, [TARGET_BATCH_BYTES / BACKLOG_BYTES, 1, 1, 2, 4, 8]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_lone_batch_never_waits_and_the_next_waits_a_part_of_the_measured_time() {
        let (sender, mut batches) = queue();
        let wait = async |batches: &mut Batches<usize>| {
            let started = Instant::now();
            sender.try_send(1).unwrap();
            batches.next(bytes, |_| None).await;
            started.elapsed().as_millis()
        };
        assert_eq!(wait(&mut batches).await, 0);
        tokio::time::sleep(Duration::from_millis(128)).await;
        batches.done(MAX_BATCHES_PER_ROUND);
        assert_eq!([wait(&mut batches).await, wait(&mut batches).await], [0, 8]);
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_delay_a_batch_waits_for_the_one_before() {
        for (commit_ms, wait_ms) in [(4, 4), (100, 10)] {
            let (sender, mut batches) = queue();
            let next = async |batches: &mut Batches<usize>| {
                sender.try_send(1).unwrap();
                batches.next(bytes, |_| None).await;
                Instant::now()
            };
            next(&mut batches).await;
            tokio::time::sleep(Duration::from_millis(commit_ms)).await;
            batches.done(1);
            let first = next(&mut batches).await;
            assert_eq!(next(&mut batches).await - first, Duration::from_millis(wait_ms));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn members_that_a_batch_in_flight_adds_count_towards_the_next() {
        let (sender, mut batches) = queue();
        sender.try_send(Size { joining: TARGET_BATCH_REFERENCES / 2, ..Size::default() }).unwrap();
        batches.next(Size::clone, |_| None).await;
        (0..9).for_each(|_| sender.try_send(Size { per_member: 1, ..Size::default() }).unwrap());
        assert_eq!(batches.next(Size::clone, |_| None).await.unwrap().0.len(), 2);
        batches.done(MAX_BATCHES_PER_ROUND);
        assert_eq!(batches.next(Size::clone, |_| None).await.unwrap().0.len(), 7);
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_adds_a_bounded_number_of_members() {
        let (sender, mut batches) = queue();
        (0..9).for_each(|_| sender.try_send(Size { joining: 1_000, ..Size::default() }).unwrap());
        for expected in [4, 4, 1] {
            assert_eq!(batches.next(Size::clone, |_| None).await.unwrap().0.len(), expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn lazy_items_wait_for_another_or_their_time_and_delay_nothing() {
        let ((sender, mut batches), began) = (queue::<Option<Instant>>(), Instant::now());
        let at = |ms| began + Duration::from_millis(ms);
        let one = |_: &Option<Instant>| bytes(&1);
        [Some(at(90)), Some(at(95))].into_iter().for_each(|it| sender.try_send(it).unwrap());
        assert_eq!(batches.next(one, Option::clone).await.unwrap().0.len(), 2);
        assert_eq!(Instant::now(), at(90));

        sender.try_send(Some(at(180))).unwrap();
        let later = async {
            sleep_until(at(93)).await;
            sender.try_send(None).unwrap();
        };
        let (batch, ()) = tokio::join!(batches.next(one, Option::clone), later);
        assert_eq!((batch.unwrap().0, Instant::now()), (vec![Some(at(180)), None], at(93)));
    }
}
