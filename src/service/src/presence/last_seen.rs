//! Records when users last had a foreground connection, coarsely: a client that comes and goes all the time writes once a minute.

use std::collections::BTreeSet;
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::Wait;
use roost_cluster::jobs::{self, Job};
use roost_protocol::ErrorBody;
use roost_storage::command::Command;
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::model::UserId;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};

use crate::Service;
use crate::errors::submit_error;
use crate::limits::{LAST_SEEN_MS, LAST_SEEN_REFRESH_MS};

/// How long connects and disconnects are batched, to share a log entry.
const BATCH_DELAY: Duration = Duration::from_secs(1);
/// Maximum pending users. Further updates are dropped while the cluster accepts no writes.
const MAX_WAITING: usize = 200_000;

/// Local connects and disconnects that are not yet recorded.
#[derive(Debug, Default)]
pub(crate) struct PendingLastSeen {
    users: Mutex<BTreeSet<UserId>>,
    work: Notify,
}

impl PendingLastSeen {
    pub(crate) fn add(&self, user: &UserId) {
        let mut users = self.users.lock();
        if users.len() < MAX_WAITING {
            users.insert(user.clone());
            self.work.notify_one();
        }
    }
}

pub(crate) fn job() -> Job {
    Job::every("last_seen", Duration::from_millis(LAST_SEEN_REFRESH_MS))
}

/// Records connects and disconnects, and periodically all connected users in case this node fails. Never returns.
pub(crate) async fn run(service: &Service) {
    let (pending, refresh) =
        (&service.hub.pending_last_seen, Duration::from_millis(LAST_SEEN_REFRESH_MS));
    let mut next_refresh = Instant::now() + refresh;
    loop {
        let _ = jobs::idle(timeout_at(next_refresh, pending.work.notified())).await;
        sleep(BATCH_DELAY).await;
        let mut users = std::mem::take(&mut *pending.users.lock());
        if next_refresh <= Instant::now() {
            next_refresh = Instant::now() + refresh;
            users.extend(service.hub.foreground_users());
        }
        for users in Vec::from_iter(users).chunks(MAX_MEMBERS_PER_COMMAND) {
            // A later attempt would record a later time than they were seen at.
            let _ = record(service, users.to_vec()).await;
        }
    }
}

async fn record(service: &Service, users: Vec<UserId>) -> Result<(), ErrorBody> {
    let now_ms = service.cluster.unix_ms();
    let stale = service.reads.view(move |view| {
        let mut stale = Vec::new();
        for user in users {
            // A user without a timestamp has no devices left.
            if view
                .last_seen_ms(&user)?
                .is_some_and(|at_ms| now_ms.saturating_sub(at_ms) >= LAST_SEEN_MS)
            {
                stale.push(user);
            }
        }
        Ok(stale)
    });
    let stale = stale.await?;
    if !stale.is_empty() {
        let done =
            service.cluster.submit_lazily(Command::Seen(stale), Wait::Brief, service.deadline());
        done.await.map_err(|why| submit_error(&why))?;
    }
    Ok(())
}
