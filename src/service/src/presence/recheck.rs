//! Ends open watches that the `presence` policy no longer allows.
//!
//! The apply path only records whose contacts or memberships have ended; the store is read here. A change of the policy,
//! and a snapshot, which has no effects, cause a recheck of all watches.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use roost_cluster::jobs::{self};
use roost_protocol::ErrorBody;
use roost_storage::model::UserId;
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::Service;
use crate::hub::notifier::Notifier;
use crate::policies::{self, Whom};
use crate::settings::active;

/// The pause before another attempt when the store cannot be read.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The watches that are to be checked again.
#[derive(Debug, Default)]
pub(crate) struct Rechecks {
    waiting: Mutex<Waiting>,
    added: Notify,
    round: AtomicU64,
}

#[derive(Debug, Default)]
struct Waiting {
    all: bool,
    /// Watches by or of these users.
    users: BTreeSet<UserId>,
}

impl Rechecks {
    /// Schedules a recheck of the watches by and of a user.
    pub(crate) fn add(&self, user: &UserId) {
        self.waiting.lock().users.insert(user.clone());
        self.added.notify_one();
    }

    /// Schedules a recheck of all watches.
    pub(crate) fn add_all(&self) {
        self.waiting.lock().all = true;
        self.added.notify_one();
    }

    /// How many rechecks have begun.
    pub(super) fn round(&self) -> u64 {
        self.round.load(Ordering::SeqCst)
    }

    fn take(&self) -> Waiting {
        self.round.fetch_add(1, Ordering::SeqCst);
        std::mem::take(&mut self.waiting.lock())
    }
}

/// Runs scheduled rechecks. Never returns.
pub(super) async fn run(service: &Service) {
    let rechecks = &service.hub.presence.rechecks;
    let mut settings = service.hub.settings_changed();
    let mut checked = Whom::Anyone;
    loop {
        tokio::select! {
            () = jobs::idle(rechecks.added.notified()) => {}
            Ok(()) = settings.changed() => {}
        }
        match recheck(service, rechecks.take(), checked).await {
            Ok(policy) => checked = policy,
            Err(_) => {
                sleep(RETRY_DELAY).await;
                rechecks.add_all();
            }
        }
    }
}

/// Ends the queued watches that the policy forbids. Checks all watches if the policy differs from `checked`. Returns the
/// current policy.
async fn recheck(service: &Service, waiting: Waiting, checked: Whom) -> Result<Whom, ErrorBody> {
    let presence = &service.hub.presence;
    let policy = active::load(service)?.policies.presence;
    if waiting.all || policy != checked {
        let all = presence.state.lock().watches.watchers();
        for notifier in all {
            check(service, policy, &notifier, notifier.mail.watched()).await?;
        }
    } else {
        for user in &waiting.users {
            let watchers = presence.state.lock().watches.watchers_of(user).to_vec();
            for notifier in watchers {
                check(service, policy, &notifier, vec![user.clone()]).await?;
            }
            for notifier in service.hub.notifiers(&[user]) {
                check(service, policy, &notifier, notifier.mail.watched()).await?;
            }
        }
    }
    Ok(policy)
}

/// Ends a session's watches of the given users that it may not see. The users must be sorted by ID.
async fn check(
    service: &Service,
    policy: Whom,
    notifier: &Arc<Notifier>,
    users: Vec<UserId>,
) -> Result<(), ErrorBody> {
    let Some(watcher) = notifier.mail.watcher() else { return Ok(()) };
    let visible = policies::visible(service, policy, &watcher, users.clone()).await?;
    for user in users.iter().filter(|user| visible.binary_search(user).is_err()) {
        service.hub.presence.hide(notifier, user);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use roost_cluster::Observer as _;
    use roost_storage::command::Effect;
    use roost_storage::devices::DeviceKind;

    use super::*;
    use crate::hub::registry::Hub;

    #[test]
    fn the_deletion_of_a_large_conversation_puts_all_watches_in_doubt() {
        let (hub, user, device) = (Hub::new(), "ann".parse().unwrap(), "phone".parse().unwrap());
        let _registration = hub.register(
            &user,
            (&device, DeviceKind::App),
            (hub.arrival(), None),
            0,
            Arc::default(),
        );
        hub.applied(1, &[Effect::AllParted]);
        assert!(hub.presence.rechecks.take().all);
    }
}
