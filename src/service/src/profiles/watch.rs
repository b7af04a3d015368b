//! Pushes changes of profiles to the sessions that watch them. Every node applies each change, so none asks another.
//!
//! A profile that the policy hides is pushed once it is visible. Many changes can cause that, so such watches are polled.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound::{Excluded, Unbounded};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::jobs::{self};
use roost_protocol::{ErrorBody, ErrorCode, ProfilePush, Push};
use roost_storage::model::UserId;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::Service;
use crate::errors::error;
use crate::hub::notifier::Notifier;
use crate::policies::audience_of;
use crate::policies::{may_read_profile, stored_in};
use crate::presence::MAX_WATCHED;
use crate::requests::query::Reader;

/// Profiles that are read at a time.
const BATCH_SIZE: usize = 256;
/// The delay between batches, which coalesces frequent profile changes.
const BATCH_DELAY: Duration = Duration::from_millis(100);
/// The delay between batches of hidden profiles, while nothing changes.
const RECHECK_DELAY: Duration = Duration::from_secs(1);

/// A watched user, and a watcher's ID.
type Watch = (UserId, u64);

/// A session that watches profiles.
#[derive(Debug)]
struct Watcher {
    id: u64,
    user: UserId,
    notifier: Arc<Notifier>,
}

/// Who watches whose profile.
#[derive(Debug, Default)]
pub(crate) struct ProfileWatches {
    state: Mutex<State>,
    work: Notify,
}

#[derive(Debug, Default)]
struct State {
    watches: BTreeMap<Watch, Arc<Watcher>>,
    /// Each watcher and its watched users, by its notifier's address.
    sessions: HashMap<usize, (Arc<Watcher>, BTreeSet<UserId>)>,
    last_id: u64,
    changed: BTreeSet<UserId>,
    /// The watches whose profile was withheld.
    hidden: BTreeSet<Watch>,
}

fn watches_of(user: &UserId) -> RangeInclusive<Watch> {
    (user.clone(), 0)..=(user.clone(), u64::MAX)
}

impl ProfileWatches {
    /// Adds these users to a session's watches.
    ///
    /// # Errors
    /// `too_large` if it would watch too many, `overloaded` if there is no memory for that. Then nothing is added.
    pub(crate) fn watch(&self, by: &Reader<'_>, users: &[UserId]) -> Result<(), ErrorBody> {
        let Reader { service, user: reader, notifier, .. } = by;
        let State { watches, sessions, last_id, .. } = &mut *self.state.lock();
        let (watcher, own) = sessions.entry(Arc::as_ptr(notifier).addr()).or_insert_with(|| {
            *last_id += 1;
            let watcher =
                Watcher { id: *last_id, user: reader.clone(), notifier: notifier.clone() };
            (Arc::new(watcher), BTreeSet::new())
        });
        let new: BTreeSet<&UserId> = users.iter().filter(|user| !own.contains(*user)).collect();
        if own.len() + new.len() > MAX_WATCHED {
            let message = format!(
                "a connection can watch at most {MAX_WATCHED} profiles; `watch` with no users ends all watches"
            );
            return Err(error(ErrorCode::TooLarge, message));
        }
        notifier.reserve_watches(&service.hub.memory.watches, reader, new.len())?;
        for user in new {
            own.insert(user.clone());
            watches.insert((user.clone(), watcher.id), Arc::clone(watcher));
        }
        notifier.mail.watch_profiles(own.len());
        Ok(())
    }

    /// Ends all watches of a session.
    pub(crate) fn unwatch(&self, notifier: &Arc<Notifier>) {
        let mut state = self.state.lock();
        let Some((watcher, users)) = state.sessions.remove(&Arc::as_ptr(notifier).addr()) else {
            return;
        };
        for watch in users.into_iter().map(|user| (user, watcher.id)) {
            state.hidden.remove(&watch);
            state.watches.remove(&watch);
        }
        notifier.mail.watch_profiles(0);
    }

    /// Records that these watched profiles were withheld from a session.
    pub(crate) fn hide(&self, notifier: &Arc<Notifier>, users: Vec<UserId>) {
        let State { sessions, hidden, .. } = &mut *self.state.lock();
        let Some((watcher, own)) = sessions.get(&Arc::as_ptr(notifier).addr()) else { return };
        for user in users.into_iter().filter(|user| own.contains(user)) {
            hidden.insert((user, watcher.id));
            self.work.notify_one();
        }
    }

    /// A user's profile may have changed.
    pub(crate) fn changed(&self, user: &UserId) {
        let mut state = self.state.lock();
        if state.watches.range(watches_of(user)).next().is_some() {
            state.changed.insert(user.clone());
            self.work.notify_one();
        }
    }

    /// Marks all watched profiles as possibly changed.
    pub(crate) fn all_changed(&self) {
        let State { watches, changed, .. } = &mut *self.state.lock();
        changed.extend(watches.keys().map(|(user, _)| user.clone()));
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
            let State { watches: all, changed, hidden, .. } = &mut *watches.state.lock();
            for user in std::iter::from_fn(|| changed.pop_first()).take(BATCH_SIZE) {
                due.extend(all.range(watches_of(&user)).map(|(watch, _)| watch.clone()));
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
    let readers: Vec<(Watch, UserId)> = {
        let state = state.lock();
        let known = batch.iter().filter_map(|watch| state.watches.get_key_value(watch));
        known.map(|(watch, watcher)| (watch.clone(), watcher.user.clone())).collect()
    };
    let found = service.reads.view(move |view| {
        let mut pushes: HashMap<UserId, Arc<Push>> = HashMap::new();
        for ((user, _), _) in &readers {
            if !pushes.contains_key(user) {
                let mut push = ProfilePush::default();
                push.user = user.clone().into();
                push.profile = super::shown(view, user)?.unwrap_or_default();
                pushes.insert(user.clone(), Arc::new(Push::Profile(push)));
            }
        }
        // After the profiles: whoever sees a change also sees the policy and the block that preceded it.
        let policies = stored_in(view)?;
        let decide = |(watch, reader): (Watch, UserId)| {
            let audience = audience_of(view, &reader, policies.profile_readers)?;
            let is_visible = may_read_profile(view, audience, &reader, &watch.0)?;
            Ok((pushes.get(&watch.0).filter(|_| is_visible).cloned(), watch))
        };
        readers.into_iter().map(decide).collect::<Result<Vec<_>, _>>()
    });
    for (push, watch) in found.await? {
        let mut state = state.lock();
        let Some(watcher) = state.watches.get(&watch).cloned() else { continue };
        let Some(push) = push else {
            state.hidden.insert(watch);
            continue;
        };
        state.hidden.remove(&watch);
        drop(state);
        watcher.notifier.put(&push);
    }
    Ok(())
}
