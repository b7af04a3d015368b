//! Tracks which WeChat followers may have new replies for the leader to send. Only followers who can receive replies are
//! watched, so the others cost nothing.

use std::collections::{HashMap, HashSet};

use parking_lot::Mutex;
use roost_storage::command::Effect;
use roost_storage::model::{ConversationId, DeviceId, UserId};
use tokio::sync::Notify;

/// The changes since the last [`Watches::take`].
#[derive(Debug, Default)]
pub struct Changes {
    /// Followers whose link has changed, or whose watched queue has grown.
    pub devices: HashSet<DeviceId>,
    pub streams: HashSet<ConversationId>,
    /// Whether a snapshot has replaced the state.
    pub needs_full_scan: bool,
}

#[derive(Debug, Default)]
struct State {
    users: HashMap<UserId, Vec<DeviceId>>,
    changes: Changes,
}

/// Updated on the apply path. The inner state is `None` while this node sends no replies.
#[derive(Debug, Default)]
pub struct Watches {
    state: Mutex<Option<State>>,
    pub changed: Notify,
}

impl Watches {
    /// Clears all watches, and enables or disables them.
    pub fn reset(&self, is_on: bool) {
        *self.state.lock() = is_on.then(State::default);
    }

    pub fn watch(&self, user: &UserId, device: &DeviceId) {
        if let Some(state) = &mut *self.state.lock() {
            let devices = state.users.entry(user.clone()).or_default();
            devices.extend((!devices.contains(device)).then(|| device.clone()));
        }
    }

    pub fn unwatch(&self, user: &UserId, device: &DeviceId) {
        if let Some(state) = &mut *self.state.lock()
            && let Some(devices) = state.users.get_mut(user)
        {
            devices.retain(|known| known != device);
            if devices.is_empty() {
                state.users.remove(user);
            }
        }
    }

    pub fn take(&self) -> Changes {
        self.state
            .lock()
            .as_mut()
            .map(|state| std::mem::take(&mut state.changes))
            .unwrap_or_default()
    }

    pub fn applied(&self, effects: &[Effect]) {
        let Some(State { users, changes }) = &mut *self.state.lock() else { return };
        for effect in effects {
            match effect {
                Effect::QueueGrew { user, .. } | Effect::SubscriptionsChanged { user } => {
                    changes.devices.extend(users.get(user).into_iter().flatten().cloned());
                }
                Effect::StreamGrew { conversation } => {
                    changes.streams.insert(conversation.clone());
                }
                Effect::Linked { device } => {
                    changes.devices.insert(device.clone());
                }
                _ => {}
            }
        }
        if !changes.devices.is_empty() || !changes.streams.is_empty() {
            self.changed.notify_one();
        }
    }

    pub(crate) fn state_replaced(&self) {
        self.state.lock().iter_mut().for_each(|state| state.changes.needs_full_scan = true);
    }
}
