//! A session that was registered while no leader could give it a time.

use std::sync::Arc;
use std::time::Duration;

use roost_cluster::ClaimTime;
use roost_storage::model::UserId;
use tokio::time::sleep;

use super::{Hub, Notifier};

/// Pauses between looks whether a client gave a sign of life: the first, and the longest.
const SIGN_PAUSES: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(5));

/// A seat that was taken before a leader could say when.
pub(crate) struct Undated {
    pub(super) hub: Arc<Hub>,
    pub(super) user: UserId,
    pub(super) notifier: Arc<Notifier>,
}

impl Undated {
    /// Whether somebody still sits there.
    pub(crate) fn is_taken(&self) -> bool {
        let users = self.hub.users.lock();
        let mut seats = users.get(&self.user).into_iter().flatten();
        seats.any(|seat| Arc::ptr_eq(&seat.notifier, &self.notifier))
    }

    /// Waits for a sign of life from who sits there; `false` if the seat is left before one comes.
    pub(crate) async fn lives(&self) -> bool {
        let (mut pause, longest) = SIGN_PAUSES;
        self.notifier.want_sign();
        while self.notifier.wants_sign() {
            if !self.is_taken() {
                return false;
            }
            sleep(pause).await;
            pause = longest.min(pause * 2);
        }
        true
    }

    /// Says when it was taken; `false` if nobody sits there any more.
    pub(crate) fn date(&self, time: ClaimTime) -> bool {
        self.hub.date(&self.user, &self.notifier, time)
    }
}
