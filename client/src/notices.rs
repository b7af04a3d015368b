//! The pushes that are not stored: typing, presence, signals, chunks of streaming messages, and changes of profiles.
//!
//! A presence subscription lasts for one connection. [`PresenceTracker`] tracks the watched users and their last reported state,
//! so that the client can resubscribe after reconnecting and report missed changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use roost_protocol::limits::MAX_USERS_PER_REQUEST;
use roost_protocol::{
    Append, CompactString, OnlineDevice, PresencePush, ProfilePush, SignalPush, TypingPush, build,
};
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::RecvError;

/// Maximum notices buffered for the slowest reader.
const MAX_BUFFERED: usize = 1_024;

/// The devices of users that are online; a user without any has an empty list.
pub type Presence = BTreeMap<CompactString, Vec<OnlineDevice>>;

/// An ephemeral notice.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notice {
    /// A member of a conversation is typing.
    Typing(TypingPush),
    /// A device of a user passed to [`Calls::presence`](crate::Calls::presence) connected or disconnected.
    Presence(PresencePush),
    /// A member sent a signal.
    Signal(SignalPush),
    /// A streaming message grew.
    Piece(Append),
    /// A watched user's profile changed.
    Profile(ProfilePush),
    /// The reader lagged and missed this many notices. Request presence again if you rely on it.
    Missed(u64),
}

/// A subscription to the notices of a [`Client`](crate::Client), across reconnections.
#[derive(Debug)]
pub struct Notices(broadcast::Receiver<Notice>);

impl Notices {
    /// The next event; `None` when the client has ended.
    pub async fn next(&mut self) -> Option<Notice> {
        match self.0.recv().await {
            Ok(notice) => Some(notice),
            Err(RecvError::Lagged(missed)) => Some(Notice::Missed(missed)),
            Err(RecvError::Closed) => None,
        }
    }
}

/// The source of [`Notices`] for a client's handles.
#[derive(Debug, Clone)]
pub(crate) struct Source(Arc<broadcast::Receiver<Notice>>);

impl Source {
    /// The notices from now on.
    pub(crate) fn notices(&self) -> Notices {
        Notices(self.0.resubscribe())
    }
}

/// Watched users and their devices, as last reported to the application.
#[derive(Debug)]
pub(crate) struct PresenceTracker {
    notices: broadcast::Sender<Notice>,
    online: Presence,
    /// Pushes received before a new connection's presence response was processed. They are newer than it.
    deferred: Option<Vec<PresencePush>>,
    /// Pushes received while the application awaited a response, which may be older.
    recent: Vec<PresencePush>,
}

impl PresenceTracker {
    /// Starts with no watched users.
    pub(crate) fn new() -> (Self, Source) {
        let (notices, source) = broadcast::channel(MAX_BUFFERED);
        let watched = Self { notices, online: Presence::new(), deferred: None, recent: Vec::new() };
        (watched, Source(Arc::new(source)))
    }

    /// Records a presence response. An empty one ends all watches.
    pub(crate) fn answered(&mut self, online: &Presence) {
        if online.is_empty() {
            self.online.clear();
            self.recent.clear();
        }
        self.online.extend(online.clone());
        for push in &self.recent {
            apply_push(&mut self.online, push);
        }
    }

    /// The users to resubscribe to, in one batch per request.
    pub(crate) fn requests(&mut self) -> Vec<Vec<CompactString>> {
        let users: Vec<_> = self.online.keys().cloned().collect();
        self.recent.clear();
        self.deferred = (!users.is_empty()).then(Vec::new);
        users.chunks(MAX_USERS_PER_REQUEST).map(<[_]>::to_vec).collect()
    }

    /// Handles a new connection's presence response, and reports the differences.
    pub(crate) fn on_resubscribed(&mut self, online: Presence) {
        for (user, devices) in online {
            let Some(previous) = self.online.insert(user.clone(), devices.clone()) else {
                continue;
            };
            let missing = |from: &[OnlineDevice], one: &OnlineDevice| {
                !from.iter().any(|other| other.device == one.device)
            };
            let disconnected =
                previous.iter().filter(|device| missing(&devices, device)).map(|it| (it, false));
            let connected =
                devices.iter().filter(|device| missing(&previous, device)).map(|it| (it, true));
            for (OnlineDevice { device, kind, .. }, online) in disconnected.chain(connected) {
                let (user, device, kind) = (user.clone(), device.clone(), *kind);
                self.notify(Notice::Presence(build!(PresencePush { user, device, kind, online })));
            }
        }
        for push in self.deferred.take().into_iter().flatten() {
            self.pushed(Notice::Presence(push));
        }
    }

    /// Handles a presence push, possibly while a `presence` request is pending.
    pub(crate) fn changed(&mut self, push: PresencePush, is_request_pending: bool) {
        if is_request_pending {
            self.recent.push(push.clone());
        } else {
            self.recent.clear();
        }
        self.pushed(Notice::Presence(push));
    }

    /// Handles a pushed notice.
    pub(crate) fn pushed(&mut self, notice: Notice) {
        if let (Notice::Presence(push), Some(deferred)) = (&notice, &mut self.deferred) {
            return deferred.push(push.clone());
        }
        if let Notice::Presence(push) = &notice {
            apply_push(&mut self.online, push);
        }
        self.notify(notice);
    }

    fn notify(&self, notice: Notice) {
        // There may be no subscribers.
        let _ = self.notices.send(notice);
    }
}

/// Applies a push to the devices of its user, if that user is watched.
fn apply_push(online: &mut Presence, push: &PresencePush) {
    let Some(devices) = online.get_mut(&push.user) else { return };
    devices.retain(|previous| previous.device != push.device);
    if push.online {
        devices.push(build!(OnlineDevice {
            device: push.device.clone(),
            kind: push.kind,
            since_ms: 0
        }));
    }
}

#[cfg(test)]
mod tests {
    use roost_protocol::DeviceKind;

    use super::*;

    fn online(user: &str, devices: &[&str]) -> Presence {
        let device = |device: &&str| {
            build!(OnlineDevice {
                device: CompactString::from(*device),
                kind: DeviceKind::App,
                since_ms: 1
            })
        };
        [(user.into(), devices.iter().map(device).collect())].into()
    }

    fn presence_notice(user: &str, device: &str, online: bool) -> Notice {
        let (user, device, kind) = (user.into(), device.into(), DeviceKind::App);
        Notice::Presence(build!(PresencePush { user, device, kind, online }))
    }

    #[tokio::test]
    async fn after_a_reconnect_only_changes_are_reported() {
        let (mut watched, source) = PresenceTracker::new();
        let mut notices = source.notices();
        watched.answered(&online("bob", &["phone", "web"]));
        watched.pushed(presence_notice("bob", "web", false));
        watched.pushed(presence_notice("bob", "till", true));
        assert_eq!(watched.requests(), [["bob"]]);
        // A push that arrives before the new connection's response is processed takes precedence.
        watched.pushed(presence_notice("bob", "desk", false));
        watched.on_resubscribed(online("bob", &["phone", "desk"]));
        drop(watched);
        let notice =
            [("web", false), ("till", true), ("till", false), ("desk", true), ("desk", false)];
        for (device, online) in notice {
            assert_eq!(notices.next().await, Some(presence_notice("bob", device, online)));
        }
        assert_eq!(notices.next().await, None);
    }

    #[tokio::test]
    async fn an_answer_does_not_undo_a_push_that_overtook_it() {
        let (mut watched, source) = PresenceTracker::new();
        let mut notices = source.notices();
        let (user, device, kind) = ("bob".into(), "phone".into(), DeviceKind::App);
        watched.changed(build!(PresencePush { user, device, kind, online: true }), true);
        watched.answered(&online("bob", &[]));
        watched.requests();
        watched.on_resubscribed(online("bob", &[]));
        drop(watched);
        assert_eq!(notices.next().await, Some(presence_notice("bob", "phone", true)));
        assert_eq!(notices.next().await, Some(presence_notice("bob", "phone", false)));
    }

    #[tokio::test]
    async fn an_empty_response_ends_the_watch_and_a_slow_reader_is_notified() {
        let (mut watched, source) = PresenceTracker::new();
        let mut notices = source.notices();
        watched.answered(&online("bob", &[]));
        watched.answered(&Presence::new());
        assert!(watched.requests().is_empty());
        for _ in 0..=MAX_BUFFERED {
            watched.pushed(presence_notice("bob", "phone", true));
        }
        assert_eq!(notices.next().await, Some(Notice::Missed(1)));
    }
}
