//! Begins the watches that were refused, once they are allowed: somebody who replies must not stay offline for the other.
//!
//! Many changes can allow a watch, so the refused ones are polled.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use roost_cluster::jobs;
use roost_protocol::ErrorBody;
use roost_storage::model::UserId;
use tokio::time::Instant;

use super::{MAX_WATCHED, ask};
use crate::hub::notifier::Notifier;
use crate::settings::active;
use crate::{Service, policies};

/// The refused watches that one session keeps. Its client must repeat any others.
const MAX_PER_SESSION: usize = 256;
/// The watches that are checked at a time.
const BATCH_SIZE: usize = 512;
const BATCH_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
struct Session {
    notifier: Arc<Notifier>,
    watcher: UserId,
    users: BTreeSet<UserId>,
}

/// The sessions with refused watches, by their notifier's address.
#[derive(Debug, Default)]
pub(super) struct Withheld(BTreeMap<usize, Session>);

fn key(notifier: &Arc<Notifier>) -> usize {
    Arc::as_ptr(notifier).addr()
}

impl Withheld {
    pub(super) fn add(&mut self, notifier: &Arc<Notifier>, watcher: &UserId, user: &UserId) {
        let session = self.0.entry(key(notifier)).or_insert_with(|| Session {
            notifier: Arc::clone(notifier),
            watcher: watcher.clone(),
            users: BTreeSet::new(),
        });
        if session.users.len() < MAX_PER_SESSION {
            session.users.insert(user.clone());
            notifier.mail.set_withheld(session.users.len());
        }
    }

    pub(super) fn forget(&mut self, notifier: &Arc<Notifier>) {
        self.0.remove(&key(notifier));
        notifier.mail.set_withheld(0);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes one watch, and returns whether it was there.
    fn take(&mut self, notifier: &Arc<Notifier>, user: &UserId) -> bool {
        let Some(session) = self.0.get_mut(&key(notifier)) else { return false };
        let was_there = session.users.remove(user);
        notifier.mail.set_withheld(session.users.len());
        if session.users.is_empty() {
            self.forget(notifier);
        }
        was_there
    }

    /// The next sessions from a key on, and the key at which to go on.
    fn batch(&self, from: usize) -> (Vec<Session>, usize) {
        let (mut sessions, mut watches) = (Vec::new(), 0);
        for (key, session) in self.0.range(from..) {
            if watches >= BATCH_SIZE {
                return (sessions, *key);
            }
            watches += session.users.len();
            sessions.push(session.clone());
        }
        (sessions, 0)
    }
}

/// Polls the refused watches. It never returns.
pub(super) async fn run(service: &Service) {
    let (presence, mut from) = (&service.hub.presence, 0);
    loop {
        if presence.state.lock().withheld.is_empty() {
            jobs::idle(presence.refused.notified()).await;
        }
        jobs::tick_after(BATCH_DELAY).await;
        let (sessions, next) = presence.state.lock().withheld.batch(from);
        from = next;
        // If the store cannot be read, the next round tries again.
        for session in with_allowed(service, sessions).await.unwrap_or_default() {
            let _ = begin_allowed(service, session).await;
        }
    }
}

/// The sessions that have an allowed watch. One read finds them all, since there usually are none.
async fn with_allowed(
    service: &Service,
    sessions: Vec<Session>,
) -> Result<Vec<Session>, ErrorBody> {
    let policy = active::load(service)?.policies.presence;
    let found = service.reads.view(move |view| {
        let mut found = Vec::new();
        for session in sessions {
            let users = session.users.iter().cloned();
            if !policies::visible_in(view, policy, &session.watcher, users)?.is_empty() {
                found.push(session);
            }
        }
        Ok(found)
    });
    found.await
}

async fn begin_allowed(service: &Service, session: Session) -> Result<(), ErrorBody> {
    let (presence, Session { notifier, watcher, users }) = (&service.hub.presence, session);
    let hidden = presence.state.lock().hidden;
    let policy = active::load(service)?.policies.presence;
    let mut users =
        policies::visible(service, policy, &watcher, users.into_iter().collect()).await?;
    if users.is_empty() {
        return Ok(());
    }
    let asked = users.clone();
    let Ok(_query) = ask(service, &asked).await else { return Ok(()) };
    let mut state = presence.state.lock();
    // Somebody may have blocked the watcher meanwhile.
    if state.hidden == hidden {
        users.retain(|user| state.withheld.take(&notifier, user));
        let new = notifier.mail.watch(&watcher, &users, MAX_WATCHED).unwrap_or_default();
        state.watches.reveal(&notifier, &new, Instant::now());
        // A recheck that began meanwhile has missed these watches.
        presence.rechecks.add(&watcher);
    }
    Ok(())
}
