//! Queue subscribers without a session: webhooks and feed readers.

use std::collections::HashMap;

use parking_lot::Mutex;
use roost_storage::command::Effect;
use roost_storage::model::UserId;
use tokio::sync::watch;

/// The newest item of each queue that is followed.
#[derive(Debug, Default)]
pub(crate) struct QueueSubscribers(Mutex<HashMap<UserId, watch::Sender<u64>>>);

impl QueueSubscribers {
    /// Subscribes to a queue's growth.
    pub(crate) fn follow(&self, owner: &UserId) -> watch::Receiver<u64> {
        let mut queue_subscribers = self.0.lock();
        queue_subscribers.entry(owner.clone()).or_insert_with(|| watch::Sender::new(0)).subscribe()
    }

    /// Handles applied effects. A send has one for each recipient, so nothing is looked up for former subscribers.
    pub(crate) fn applied(&self, effects: &[Effect]) {
        let mut queue_subscribers = self.0.lock();
        queue_subscribers.retain(|_, grew| grew.receiver_count() > 0);
        if queue_subscribers.is_empty() {
            return;
        }
        // There are few subscribers, and a spurious wake-up is cheap.
        if effects.iter().any(|effect| matches!(effect, Effect::StreamGrew { .. })) {
            let users = queue_subscribers.iter().filter(|(owner, _)| !owner.is_feed());
            users.for_each(|(_, grew)| grew.send_modify(|_| ()));
        }
        for effect in effects {
            if let Effect::QueueGrew { user, seq } = effect
                && let Some(grew) = queue_subscribers.get(user)
            {
                grew.send_replace(*seq);
            }
        }
    }

    /// Wakes all: each queue may have grown, or this node has stopped serving.
    pub(crate) fn wake_all(&self) {
        self.0.lock().values().for_each(|grew| grew.send_modify(|_| ()));
    }
}
