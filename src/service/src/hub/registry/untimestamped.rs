//! A handle to a session that connected while there was no leader.
//!
//! The leader timestamps each connection, so that the newer one wins if a device is connected to two nodes. Once a
//! leader is available, this handle checks that the client is still alive, and sets the missing timestamp.

use std::sync::Arc;
use std::time::Duration;

use roost_cluster::ClaimTime;
use roost_storage::model::UserId;
use tokio::time::sleep;

use super::{Hub, Notifier};

/// Initial and maximum poll interval for a liveness probe.
const PROBE_INTERVALS: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(5));

/// A session that has no timestamp from a leader yet.
pub(crate) struct UntimestampedSession {
    pub(super) hub: Arc<Hub>,
    pub(super) user: UserId,
    pub(super) notifier: Arc<Notifier>,
}

impl UntimestampedSession {
    /// Whether the session is still registered.
    pub(crate) fn is_registered(&self) -> bool {
        let users = self.hub.users.lock();
        let mut sessions = users.get(&self.user).into_iter().flatten();
        sessions.any(|entry| Arc::ptr_eq(&entry.notifier, &self.notifier))
    }

    /// Probes the client. Returns `false` if the session ends first.
    pub(crate) async fn is_alive(&self) -> bool {
        let (mut pause, longest) = PROBE_INTERVALS;
        self.notifier.request_probe();
        while self.notifier.wants_sign() {
            if !self.is_registered() {
                return false;
            }
            sleep(pause).await;
            pause = longest.min(pause * 2);
        }
        true
    }

    /// Sets the timestamp. Returns `false` if the session is gone.
    pub(crate) fn set_timestamp(&self, time: ClaimTime) -> bool {
        self.hub.set_timestamp(&self.user, &self.notifier, time)
    }
}
