//! Wakes the local sessions of large conversations' members.
//!
//! A large conversation has a stream: one shared event log that members subscribe to, instead of an entry in each
//! member's queue. Applying a send therefore names no recipients. One task indexes the locally connected users by
//! stream, and wakes them outside the apply path. It also wakes each user after indexing them, so no event since the
//! session's first read is missed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::jobs::{self};
use roost_storage::model::{ConversationId, UserId};
use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::sleep;

use crate::Service;

/// Users to index or wake before yielding.
const BATCH_SIZE: usize = 1_024;
/// Retry delay while the store is unavailable.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The task's pending work.
#[derive(Debug, Default)]
pub(crate) struct Subscribers {
    pending: Mutex<Pending>,
    work: Notify,
}

#[derive(Debug, Default)]
struct Pending {
    /// Users who connected, disconnected or changed subscriptions.
    users: BTreeSet<UserId>,
    grown: BTreeSet<ConversationId>,
}

impl Subscribers {
    /// Schedules these users for reindexing.
    pub(crate) fn changed<'a>(&self, users: impl IntoIterator<Item = &'a UserId>) {
        self.pending.lock().users.extend(users.into_iter().cloned());
        self.work.notify_one();
    }

    /// Schedules a wake-up of a stream's subscribers.
    pub(crate) fn grew(&self, stream: &ConversationId) {
        self.pending.lock().grown.insert(stream.clone());
        self.work.notify_one();
    }

    /// The next users, and all streams that grew; `None` if there is nothing to do.
    fn take(&self) -> Option<(Vec<UserId>, BTreeSet<ConversationId>)> {
        let mut pending = self.pending.lock();
        let users: Vec<_> =
            std::iter::from_fn(|| pending.users.pop_first()).take(BATCH_SIZE).collect();
        let grown = std::mem::take(&mut pending.grown);
        (!users.is_empty() || !grown.is_empty()).then_some((users, grown))
    }
}

/// The connected users who have subscriptions.
#[derive(Debug, Default)]
struct Index {
    users: BTreeMap<ConversationId, BTreeSet<UserId>>,
    streams: BTreeMap<UserId, Vec<ConversationId>>,
}

impl Index {
    fn remove(&mut self, user: &UserId) {
        for stream in self.streams.remove(user).into_iter().flatten() {
            if self.users.get_mut(&stream).is_some_and(|all| all.remove(user) && all.is_empty()) {
                self.users.remove(&stream);
            }
        }
    }

    fn insert(&mut self, user: &UserId, streams: Vec<ConversationId>) {
        for stream in &streams {
            self.users.entry(stream.clone()).or_default().insert(user.clone());
        }
        self.streams.insert(user.clone(), streams);
    }
}

/// Runs the task. It never returns.
pub(crate) async fn run(service: &Service) {
    let (hub, mut index) = (&service.hub, Index::default());
    loop {
        let Some((mut users, grown)) = hub.subscribers.take() else {
            jobs::idle(hub.subscribers.work.notified()).await;
            continue;
        };
        for stream in &grown {
            let mut subscribers = index.users.get(stream).into_iter().flatten().peekable();
            while subscribers.peek().is_some() {
                hub.queues_grew(
                    &subscribers.by_ref().take(BATCH_SIZE).cloned().collect::<Vec<_>>(),
                );
                jobs::idle(yield_now()).await;
            }
        }
        users.iter().for_each(|user| index.remove(user));
        hub.retain_connected(&mut users);
        if users.is_empty() || !service.cluster.store().has_streams() {
            continue;
        }
        let to_read = users.clone();
        let found = service.reads.view(move |view| {
            to_read.iter().map(|user| view.streams_of(user)).collect::<Result<Vec<_>, _>>()
        });
        let Ok(found) = found.await else {
            hub.subscribers.changed(&users);
            sleep(RETRY_DELAY).await;
            continue;
        };
        let subscribed = users.into_iter().zip(found).filter(|(_, streams)| !streams.is_empty());
        let indexed = subscribed.map(|(user, streams)| {
            index.insert(&user, streams);
            user
        });
        hub.queues_grew(&indexed.collect::<Vec<_>>());
    }
}
