//! Pushes changes of profiles to the sessions that watch them. Every node applies each change, so none asks another.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::jobs::{self};
use roost_protocol::current::{ProfilePush, Push};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::UserId;
use roost_storage::store::MetadataKey;
use tokio::sync::Notify;

use super::stored::decode_profile;
use crate::Service;
use crate::errors::{OVERLOADED_RETRY_MS, error};
use crate::hub::notifier::Notifier;
use crate::presence::MAX_WATCHED;

/// Maximum watches of all of a node's sessions.
const MAX_WATCHES: usize = 2_000_000;
/// Profiles that are read at a time.
const BATCH_SIZE: usize = 256;
/// The delay between batches, which coalesces frequent profile changes.
const BATCH_DELAY: Duration = Duration::from_millis(100);

/// Who watches whose profile.
#[derive(Debug, Default)]
pub(crate) struct ProfileWatches {
    state: Mutex<State>,
    work: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// Each user's watchers, by watcher ID.
    watchers: HashMap<UserId, BTreeMap<u64, Arc<Notifier>>>,
    /// Each watcher's ID and watched users, by its notifier's address.
    sessions: HashMap<usize, (u64, BTreeSet<UserId>)>,
    last_id: u64,
    watches: usize,
    changed: BTreeSet<UserId>,
}

impl ProfileWatches {
    /// Adds these users to a session's watches.
    ///
    /// # Errors
    /// `too_large` if it would watch too many, `overloaded` if all sessions would. Then nothing is added.
    pub(crate) fn watch(
        &self,
        notifier: &Arc<Notifier>,
        users: &[UserId],
    ) -> Result<(), ErrorBody> {
        let State { watchers, sessions, last_id, watches, .. } = &mut *self.state.lock();
        *last_id += 1;
        let (watcher_id, own) =
            sessions.entry(Arc::as_ptr(notifier).addr()).or_insert((*last_id, BTreeSet::new()));
        let new: BTreeSet<&UserId> = users.iter().filter(|user| !own.contains(*user)).collect();
        if own.len() + new.len() > MAX_WATCHED {
            let message = format!(
                "a connection can watch at most {MAX_WATCHED} profiles; `watch` with no users ends all watches"
            );
            return Err(error(ErrorCode::TooLarge, message));
        }
        if *watches + new.len() > MAX_WATCHES {
            let message = "too many profiles are being watched on this node";
            return Err(error(ErrorCode::Overloaded, message).after_ms(OVERLOADED_RETRY_MS));
        }
        *watches += new.len();
        for user in new {
            own.insert(user.clone());
            watchers.entry(user.clone()).or_default().insert(*watcher_id, Arc::clone(notifier));
        }
        notifier.mail.watch_profiles(own.len());
        Ok(())
    }

    /// Ends all watches of a session.
    pub(crate) fn unwatch(&self, notifier: &Arc<Notifier>) {
        let mut state = self.state.lock();
        let Some((watcher_id, users)) = state.sessions.remove(&Arc::as_ptr(notifier).addr()) else {
            return;
        };
        state.watches -= users.len();
        for user in &users {
            if state
                .watchers
                .get_mut(user)
                .is_some_and(|all| all.remove(&watcher_id).is_some() && all.is_empty())
            {
                state.watchers.remove(user);
            }
        }
        notifier.mail.watch_profiles(0);
    }

    /// A user's profile may have changed.
    pub(crate) fn changed(&self, user: &UserId) {
        let mut state = self.state.lock();
        if state.watchers.contains_key(user) {
            state.changed.insert(user.clone());
            self.work.notify_one();
        }
    }

    /// Marks all watched profiles as possibly changed.
    pub(crate) fn all_changed(&self) {
        let State { watchers, changed, .. } = &mut *self.state.lock();
        changed.extend(watchers.keys().cloned());
        self.work.notify_one();
    }
}

/// Pushes the profiles that have changed. It never returns.
pub(crate) async fn run(service: &Service) {
    let watches = &service.hub.profiles;
    loop {
        let users: Vec<UserId> = {
            let changed = &mut watches.state.lock().changed;
            std::iter::from_fn(|| changed.pop_first()).take(BATCH_SIZE).collect()
        };
        if users.is_empty() {
            jobs::idle(watches.work.notified()).await;
            continue;
        }
        let to_read = users.clone();
        let records = service.reads.view(move |view| {
            to_read
                .into_iter()
                .map(|user| view.metadata(&MetadataKey::User(user)))
                .collect::<Result<Vec<_>, _>>()
        });
        match records.await {
            Ok(records) => {
                for (user, record) in users.iter().zip(records) {
                    let mut push = ProfilePush::default();
                    push.user = user.clone().into();
                    push.profile =
                        record.and_then(|record| decode_profile(&record)).unwrap_or_default();
                    let push = Arc::new(Push::Profile(push));
                    let watchers = watches.state.lock().watchers.get(user).cloned();
                    watchers.into_iter().flatten().for_each(|(_, notifier)| notifier.put(&push));
                }
            }
            Err(_) => users.iter().for_each(|user| watches.changed(user)),
        }
        jobs::tick_after(BATCH_DELAY).await;
    }
}
