//! Batches of commands: what bounds one, and how it fills. Whether it waits for that says [`Linger`].

use roost_raft::Replica;
use roost_storage::command::{Command, Reach, Wanted};
use roost_storage::limits::{MAX_BATCH_COMMANDS, TARGET_BATCH_BYTES, TARGET_BATCH_REFERENCES};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use crate::linger::{Came, Linger, Wait};

/// What of a batch is bounded, since it becomes one entry of the log.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Size {
    pub(crate) commands: usize,
    /// Forwarded batches in it, each of which takes one more command to name it.
    pub(crate) batches: usize,
    pub(crate) bytes: usize,
    pub(crate) references: usize,
    /// Members that it adds to conversations. The store does not know them yet when later commands are weighed.
    pub(crate) joining: usize,
    /// References that it writes to each further member of its conversations.
    pub(crate) per_member: usize,
}

impl Size {
    pub(crate) fn of(replica: &Replica, command: &Command) -> Self {
        let joining = match command.unguarded() {
            Command::CreateConversation { members, .. } => members.len() + 1,
            Command::Create(creation) => creation.members.len() + 1,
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
        let (bytes, references) = (command.encoded_len(), fan_out(replica, command));
        Self { commands: 1, batches: 0, bytes, references, joining, per_member }
    }

    /// Of commands that follow each other.
    pub(crate) fn of_all(replica: &Replica, commands: &[Command]) -> Self {
        commands.iter().map(|command| Self::of(replica, command)).fold(Self::default(), Self::plus)
    }

    /// Both together, this one first. Whoever joins in it counts as a member of every conversation in the other.
    fn plus(self, other: Self) -> Self {
        Self {
            commands: self.commands + other.commands,
            batches: self.batches + other.batches,
            bytes: self.bytes + other.bytes,
            references: self.references + other.references + self.joining * other.per_member,
            joining: self.joining + other.joining,
            per_member: self.per_member + other.per_member,
        }
    }

    pub(crate) fn fits(self) -> bool {
        self.commands + self.batches.max(1) <= MAX_BATCH_COMMANDS
            && self.bytes <= TARGET_BATCH_BYTES
            && self.references <= TARGET_BATCH_REFERENCES
    }
}

/// How many of these commands, from the first one on, make one entry: one at least.
pub(crate) fn fitting(replica: &Replica, commands: &[Command]) -> usize {
    let mut size = Size::default();
    let fit = commands.iter().take_while(|command| {
        size = size.plus(Size::of(replica, command));
        size.fits()
    });
    fit.count().max(1).min(commands.len())
}

/// How many references a command appends, about.
fn fan_out(replica: &Replica, command: &Command) -> usize {
    if let Reach::Users(count) = command.reach() {
        return count;
    }
    // A store that can't tell any more refuses the command itself, and one that is being replaced is
    // no leader's, who counts again.
    let seen = replica.store().try_view(|view| view.fan_out(command));
    seen.map_or(0, |count| count.unwrap_or(0))
}

/// How many references count against a user's share while a command is under way. A send's do not: a burst of sends
/// waits for its entries instead of being refused.
pub(crate) fn references(replica: &Replica, command: &Command) -> usize {
    match command.unguarded() {
        Command::Send { .. }
        | Command::Post { wanted: Wanted::Message { .. }, .. }
        | Command::PostKeepingUnread { wanted: Wanted::Message { .. }, .. } => 0,
        command => fan_out(replica, command),
    }
}

/// An item on its way into a batch, and since when.
#[derive(Debug)]
pub(crate) struct Queued<T> {
    item: T,
    since: Instant,
}

impl<T> Queued<T> {
    pub(crate) fn now(item: T) -> Self {
        Self { item, since: Instant::now() }
    }
}

/// Makes batches of what comes through a queue, in its order.
#[derive(Debug)]
pub(crate) struct Batches<T> {
    queue: mpsc::Receiver<Queued<T>>,
    /// Taken from the queue, and too large for the last batch.
    held: Option<Queued<T>>,
    linger: Linger,
}

/// A batch that is being filled.
struct Filling<T> {
    items: Vec<T>,
    size: Size,
    came: Came,
}

impl<T> Batches<T> {
    pub(crate) fn of(queue: mpsc::Receiver<Queued<T>>) -> Self {
        Self { queue, held: None, linger: Linger::new() }
    }

    /// The next batch, once the last one is done; `None` when the queue is closed and empty. An
    /// item that is over a bound by itself is a batch of its own. It waits to fill only if `lingers`.
    pub(crate) async fn next(
        &mut self,
        lingers: bool,
        size_of: impl Fn(&T) -> Size,
    ) -> Option<(Vec<T>, Size)> {
        let items = Vec::with_capacity(self.queue.len().min(MAX_BATCH_COMMANDS));
        let mut batch = Filling { items, size: Size::default(), came: Came::none() };
        if let Some(held) = self.held.take() {
            batch.take_in(held, &size_of);
        }
        self.take_waiting(&mut batch, &size_of);
        self.linger.begins(batch.size.commands);
        if batch.items.is_empty() {
            batch.take_in(self.queue.recv().await?, &size_of);
            self.take_waiting(&mut batch, &size_of);
        }
        if lingers && let Some(wait) = self.linger.wait(batch.size.commands) {
            self.fill(&mut batch, wait, &size_of).await;
        }
        self.linger.leaves(batch.came);
        Some((batch.items, batch.size))
    }

    fn take_waiting(&mut self, batch: &mut Filling<T>, size_of: &impl Fn(&T) -> Size) {
        while self.held.is_none()
            && let Ok(item) = self.queue.try_recv()
        {
            self.held = batch.take_in(item, size_of);
        }
    }

    async fn fill(&mut self, batch: &mut Filling<T>, wait: Wait, size_of: &impl Fn(&T) -> Size) {
        while self.held.is_none()
            && batch.size.commands < wait.commands
            && let Ok(Some(item)) = timeout_at(wait.until, self.queue.recv()).await
        {
            self.held = batch.take_in(item, size_of);
        }
    }
}
impl<T> Filling<T> {
    /// Takes an item in, or gives it back if the next batch must have it.
    fn take_in(&mut self, queued: Queued<T>, size_of: &impl Fn(&T) -> Size) -> Option<Queued<T>> {
        let own = size_of(&queued.item);
        let size = self.size.plus(own);
        if !self.items.is_empty() && !size.fits() {
            return Some(queued);
        }
        self.size = size;
        self.came.add(queued.since, own.commands);
        self.items.push(queued.item);
        None
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::linger::MAX_WAIT;

    /// Items are their own sizes, in bytes.
    fn bytes(item: &usize) -> Size {
        Size { commands: 1, bytes: *item, ..Size::default() }
    }

    fn queue() -> (mpsc::Sender<Queued<usize>>, Batches<usize>) {
        let (sender, receiver) = mpsc::channel(4_096);
        (sender, Batches::of(receiver))
    }

    fn send(sender: &mpsc::Sender<Queued<usize>>, count: usize) {
        for _ in 0..count {
            sender.try_send(Queued::now(1)).unwrap();
        }
    }

    async fn next_len(batches: &mut Batches<usize>) -> usize {
        batches.next(true, bytes).await.unwrap().0.len()
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_ends_where_one_more_would_be_too_much() {
        let (sender, mut batches) = queue();
        for item in [TARGET_BATCH_BYTES - 1, 1, 1, 2 * TARGET_BATCH_BYTES, 1] {
            sender.try_send(Queued::now(item)).unwrap();
        }
        drop(sender);
        assert_eq!(batches.next(true, bytes).await.unwrap().0, [TARGET_BATCH_BYTES - 1, 1]);
        assert_eq!(batches.next(true, bytes).await.unwrap().0, [1]);
        assert_eq!(batches.next(true, bytes).await.unwrap().0, [2 * TARGET_BATCH_BYTES]);
        assert_eq!(batches.next(true, bytes).await.unwrap().0, [1]);
        assert!(batches.next(true, bytes).await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_lone_command_never_waits() {
        let (sender, mut batches) = queue();
        let began = Instant::now();
        for _ in 0..100 {
            let (len, ()) = tokio::join!(next_len(&mut batches), async { send(&sender, 1) });
            assert_eq!(len, 1);
        }
        assert_eq!(began.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn two_groups_of_callers_become_one() {
        let (sender, mut batches) = queue();
        send(&sender, 8);
        assert_eq!(next_len(&mut batches).await, 8);
        // The others come while the first batch is under way, its callers after it.
        send(&sender, 8);
        let (len, ()) = tokio::join!(next_len(&mut batches), async {
            tokio::time::sleep(MAX_WAIT / 2).await;
            send(&sender, 8);
        });
        assert_eq!(len, 16);
    }

    #[tokio::test(start_paused = true)]
    async fn without_lingering_two_groups_stay_two() {
        let (sender, mut batches) = queue();
        send(&sender, 8);
        assert_eq!(batches.next(false, bytes).await.unwrap().0.len(), 8);
        send(&sender, 4);
        let (batch, ()) = tokio::join!(batches.next(false, bytes), async { send(&sender, 4) });
        assert_eq!(batch.unwrap().0.len(), 4);
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_quiet_time_nobody_is_waited_for() {
        let (sender, mut batches) = queue();
        send(&sender, 64);
        assert_eq!(next_len(&mut batches).await, 64);
        let (took, ()) = tokio::join!(
            async {
                assert_eq!(next_len(&mut batches).await, 1);
                Instant::now()
            },
            async {
                tokio::time::sleep(10 * MAX_WAIT).await;
                send(&sender, 1);
            }
        );
        assert_eq!(took, Instant::now());
    }
}
