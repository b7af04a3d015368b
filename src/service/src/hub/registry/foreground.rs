//! Which users are looking at a device. A connection in the background has no presence, does not count as last seen, and
//! delays no notification.

use parking_lot::Mutex;
use roost_storage::model::UserId;
use tokio::time::Instant;

use super::{Hub, Registration, SessionEntry};
use crate::hub::notifier::Notifier;
use crate::notifications::push::{ACK_GRACE, RECONNECT_GRACE};
use crate::presence::RecentSet;

/// The most users that are remembered in one [`ACK_GRACE`]. The others are notified at once.
const MAX_DEPARTURES: usize = 200_000;

/// The users who just had a foreground connection, and may be about to reconnect.
#[derive(Debug)]
pub(super) struct Departures {
    users: Mutex<RecentSet<UserId>>,
    /// Until then, any user may just have had a connection to this node's previous process.
    unknown_until: Instant,
}

impl Departures {
    pub(super) fn new() -> Self {
        Self {
            users: Mutex::new(RecentSet::new(ACK_GRACE, MAX_DEPARTURES)),
            unknown_until: Instant::now() + RECONNECT_GRACE,
        }
    }
}

fn has_foreground(sessions: &[SessionEntry]) -> bool {
    sessions.iter().any(|entry| !entry.notifier.is_background())
}

impl Hub {
    /// Records that a user is present at this moment, unless the session is in the background.
    pub(super) fn record_foreground(&self, user: &UserId, notifier: &Notifier) {
        if !notifier.is_background() {
            self.pending_last_seen.add(user);
            self.departures.users.lock().put(user.clone(), Instant::now());
        }
    }

    /// The users with a local foreground session.
    pub(crate) fn foreground_users(&self) -> Vec<UserId> {
        let users = self.users.lock();
        users.iter().filter(|(_, it)| has_foreground(it)).map(|(user, _)| user.clone()).collect()
    }

    /// Those of these users who have a local foreground session, or had one in the last five to ten seconds.
    pub(crate) fn recently_in_foreground(&self, mut users: Vec<UserId>) -> Vec<UserId> {
        let now = Instant::now();
        if now >= self.departures.unknown_until {
            // In this order: a departure is recorded before its session is removed.
            users.retain(|user| {
                let is_present = self.users.lock().get(user).is_some_and(|it| has_foreground(it));
                is_present || self.departures.users.lock().has(user, now)
            });
        }
        users
    }
}

impl Registration {
    /// Moves the session to the background, or back.
    pub fn set_background(&self, is_background: bool) {
        let Self { hub, user, notifier } = self;
        if notifier.is_background() != is_background {
            hub.record_foreground(user, notifier);
            notifier.set_background(is_background);
            hub.record_foreground(user, notifier);
            hub.presence.moved(user);
        }
    }
}
