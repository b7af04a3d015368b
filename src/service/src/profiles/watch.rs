//! Pushes changes of profiles to the sessions that watch them. Every node applies each change, so none asks another.
//!
//! A profile that the policy hides is pushed once it is visible. Many changes can cause that, so such watches are polled.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::jobs::{self};
use roost_protocol::{ErrorBody, ErrorCode, ProfilePush, Push};
use roost_storage::model::UserId;
use roost_storage::store::MetadataKey;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::stored::decode_profile;
use crate::Service;
use crate::errors::{OVERLOADED_RETRY_MS, error};
use crate::hub::notifier::Notifier;
use crate::policies::{may_read_profile, stored_in};
use crate::presence::MAX_WATCHED;

/// Maximum watches of all of a node's sessions.
const MAX_WATCHES: usize = 2_000_000;
/// Profiles that are read at a time.
const BATCH_SIZE: usize = 256;
/// The delay between batches, which coalesces frequent profile changes.
const BATCH_DELAY: Duration = Duration::from_millis(100);
/// The delay between batches of hidden profiles, while nothing changes.
const RECHECK_DELAY: Duration = Duration::from_secs(1);

/// A watched user, and a watcher's ID.
type Watch = (UserId, u64);

/// Who watches whose profile.
#[derive(Debug, Default)]
pub(crate) struct ProfileWatches {
    state: Mutex<State>,
    work: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// Each user's watchers with their users, by watcher ID.
    watchers: HashMap<UserId, BTreeMap<u64, (UserId, Arc<Notifier>)>>,
    /// Each watcher's ID and watched users, by its notifier's address.
    sessions: HashMap<usize, (u64, BTreeSet<UserId>)>,
    last_id: u64,
    watches: usize,
    changed: BTreeSet<UserId>,
    /// The watches whose profile was withheld.
    hidden: BTreeSet<Watch>,
}

impl ProfileWatches {
    /// Adds these users to a session's watches.
    ///
    /// # Errors
    /// `too_large` if it would watch too many, `overloaded` if all sessions would. Then nothing is added.
    pub(crate) fn watch(
        &self,
        notifier: &Arc<Notifier>,
        reader: &UserId,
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
            watchers
                .entry(user.clone())
                .or_default()
                .insert(*watcher_id, (reader.clone(), Arc::clone(notifier)));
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
            state.hidden.remove(&(user.clone(), watcher_id));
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

    /// Records that these watched profiles were withheld from a session.
    pub(crate) fn hide(&self, notifier: &Arc<Notifier>, users: Vec<UserId>) {
        let State { sessions, hidden, .. } = &mut *self.state.lock();
        let Some((watcher_id, own)) = sessions.get(&Arc::as_ptr(notifier).addr()) else { return };
        for user in users.into_iter().filter(|user| own.contains(user)) {
            hidden.insert((user, *watcher_id));
            self.work.notify_one();
        }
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

/// Pushes the profiles that have changed, or are no longer hidden. It never returns.
pub(crate) async fn run(service: &Service) {
    let watches = &service.hub.profiles;
    let mut rechecked_to: Option<Watch> = None;
    loop {
        let mut due: Vec<Watch> = Vec::new();
        let is_idle = {
            let State { watchers, changed, hidden, .. } = &mut *watches.state.lock();
            for user in std::iter::from_fn(|| changed.pop_first()).take(BATCH_SIZE) {
                let ids = watchers.get(&user).into_iter().flat_map(BTreeMap::keys);
                due.extend(ids.map(|id| (user.clone(), *id)));
            }
            let is_idle = due.is_empty() && changed.is_empty();
            let from = rechecked_to.take().map_or(Unbounded, Excluded);
            let again: Vec<_> = hidden.range((from, Unbounded)).take(BATCH_SIZE).cloned().collect();
            rechecked_to = again.get(BATCH_SIZE - 1).cloned();
            due.extend(again);
            is_idle
        };
        for batch in due.chunks(BATCH_SIZE) {
            if push(service, batch).await.is_err() {
                batch.iter().for_each(|(user, _)| watches.changed(user));
            }
        }
        if !due.is_empty() {
            jobs::tick_after(BATCH_DELAY).await;
        }
        let has_hidden = !watches.state.lock().hidden.is_empty();
        if is_idle && has_hidden {
            let _ = jobs::idle(timeout(RECHECK_DELAY, watches.work.notified())).await;
        } else if is_idle {
            jobs::idle(watches.work.notified()).await;
        }
    }
}

/// Pushes each watch's profile, or records that it is hidden.
async fn push(service: &Service, batch: &[Watch]) -> Result<(), ErrorBody> {
    let state = &service.hub.profiles.state;
    let watcher = |state: &State, (user, id): &Watch| state.watchers.get(user)?.get(id).cloned();
    let readers: Vec<(Watch, UserId)> = {
        let state = state.lock();
        batch.iter().filter_map(|watch| Some((watch.clone(), watcher(&state, watch)?.0))).collect()
    };
    let found = service.reads.view(move |view| {
        let mut pushes: HashMap<UserId, Arc<Push>> = HashMap::new();
        for ((user, _), _) in &readers {
            if !pushes.contains_key(user) {
                let record = view.metadata(&MetadataKey::User(user.clone()))?;
                let mut push = ProfilePush::default();
                push.user = user.clone().into();
                push.profile =
                    record.and_then(|record| decode_profile(&record)).unwrap_or_default();
                pushes.insert(user.clone(), Arc::new(Push::Profile(push)));
            }
        }
        // After the profiles: whoever sees a change also sees the policy and the block that preceded it.
        let audience = stored_in(view)?.profile_readers;
        let decide = |(watch, reader): (Watch, UserId)| {
            let is_visible = may_read_profile(view, audience, &reader, &watch.0)?;
            Ok((pushes.get(&watch.0).filter(|_| is_visible).cloned(), watch))
        };
        readers.into_iter().map(decide).collect::<Result<Vec<_>, _>>()
    });
    for (push, watch) in found.await? {
        let mut state = state.lock();
        let Some((_, notifier)) = watcher(&state, &watch) else { continue };
        let Some(push) = push else {
            state.hidden.insert(watch);
            continue;
        };
        state.hidden.remove(&watch);
        drop(state);
        notifier.put(&push);
    }
    Ok(())
}
