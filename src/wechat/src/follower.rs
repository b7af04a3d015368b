//! The stored state of a WeChat account's follower: recent callbacks for deduplication, and the time windows in which
//! WeChat allows replies. It is kept as JSON in the link record of the follower's device.

use roost_api::wechat::Held;
use roost_storage::model::UserId;
use roost_storage::wechat::Link;
use serde::{Deserialize, Serialize};

use super::compose::Partial;

/// Callbacks remembered for deduplication, independently of the store's per-user window of client IDs.
const MAX_RECENT_CALLBACKS: usize = 16;

/// A follower's action that opens a reply window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReplyTrigger {
    /// Subscribing, scanning a code or a click in the menu.
    Event,
    Message,
}

impl ReplyTrigger {
    /// How many replies it allows, and for how many milliseconds.
    fn allows(self) -> (u32, u64) {
        match self {
            Self::Event => (3, 60 * 1_000),
            Self::Message => (5, 48 * 60 * 60 * 1_000),
        }
    }
}

/// A reply quota and its expiry, in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Window(u32, u64);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Follower {
    /// Hashes of the latest callbacks, the oldest first.
    recent: Vec<u64>,
    /// One for each [`ReplyTrigger`].
    windows: [Window; 2],
    /// How often a window was opened.
    pub(super) opened: u64,
    /// How many results of replies were recorded.
    pub(super) recorded: u64,
    /// Why WeChat refused a reply since a window was last opened.
    refused: Option<Held>,
    pub(super) partial: Option<Partial>,
    /// When the follower last subscribed or unsubscribed, in seconds by WeChat's clock.
    pub(super) changed_s: u64,
    /// When the follower's leaving was stored, in milliseconds since the Unix epoch.
    pub(super) left_at_ms: Option<u64>,
    /// Whether the next reply was held for an unknown error. If that happens again, it is dropped.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_stuck: bool,
}

impl Follower {
    pub(crate) fn of(link: Option<&Link>) -> Self {
        link.and_then(|link| serde_json::from_slice(&link.state).ok()).unwrap_or_default()
    }

    pub(crate) fn link(&self, user: Option<UserId>) -> Link {
        Link { user, state: serde_json::to_vec(self).unwrap_or_default().into() }
    }

    pub(super) fn knows(&self, callback: u64) -> bool {
        self.recent.contains(&callback)
    }

    pub(super) fn remember(&mut self, callback: u64) {
        self.recent.drain(..self.recent.len().saturating_sub(MAX_RECENT_CALLBACKS - 1));
        self.recent.push(callback);
    }

    /// The tombstone of an unsubscribed follower, kept until WeChat's retries end.
    pub(super) fn left(self, at_s: u64, now_ms: u64) -> Self {
        Self { recent: self.recent, changed_s: at_s, left_at_ms: Some(now_ms), ..Self::default() }
    }

    /// The state after a move to another user, and so to another queue.
    pub(crate) fn moved(self) -> Self {
        Self { partial: None, is_stuck: false, left_at_ms: None, ..self }
    }

    /// Opens a reply window. Quotas do not accumulate.
    pub(super) fn open(&mut self, trigger: ReplyTrigger, now_ms: u64) {
        let (replies, ms) = trigger.allows();
        self.windows[trigger as usize] = Window(replies, now_ms + ms);
        (self.opened, self.refused) = (self.opened + 1, None);
    }

    /// How many replies may be sent, and until when at the latest.
    pub(crate) fn allowance(&self, now_ms: u64) -> Option<(u32, u64)> {
        let open =
            self.windows.iter().filter(|Window(left, until_ms)| *left > 0 && now_ms < *until_ms);
        open.map(|it| (it.0, it.1)).reduce(|a, b| (a.0 + b.0, a.1.max(b.1)))
    }

    /// Counts a reply that was sent at this time against the window that ends first.
    pub(super) fn spend(&mut self, at_ms: u64) {
        if let Some(window) =
            self.windows.iter_mut().find(|Window(left, until_ms)| *left > 0 && at_ms < *until_ms)
        {
            window.0 -= 1;
        }
    }

    /// Records that WeChat refuses further replies.
    pub(super) fn hold(&mut self, why: Held) {
        (self.windows, self.refused) = (Default::default(), Some(why));
    }

    /// Why no reply can be sent.
    pub(crate) fn held(&self, now_ms: u64) -> Option<Held> {
        let is_open = self.windows.iter().any(|window| now_ms < window.1);
        let why =
            self.refused.unwrap_or(if is_open { Held::AllowanceSpent } else { Held::WindowClosed });
        self.allowance(now_ms).is_none().then_some(why)
    }
}

#[cfg(test)]
mod tests {
    use roost_storage::wechat::MAX_LINK_BYTES;

    use super::*;

    #[test]
    fn a_message_allows_five_replies_in_two_days_and_an_event_three_in_a_minute() {
        let (mut follower, days) = (Follower::default(), 48 * 3_600_000);
        assert_eq!(follower.held(0), Some(Held::WindowClosed));
        follower.open(ReplyTrigger::Message, 0);
        follower.open(ReplyTrigger::Message, 0);
        follower.open(ReplyTrigger::Event, 0);
        follower.spend(59_999);
        assert_eq!(
            [59_999, 60_000].map(|ms| follower.allowance(ms)),
            [Some((7, days)), Some((5, days))]
        );
        assert_eq!([days - 1, days].map(|ms| follower.held(ms)), [None, Some(Held::WindowClosed)]);
        (0..5).for_each(|_| follower.spend(60_000));
        assert_eq!(follower.held(60_000), Some(Held::AllowanceSpent));
        follower.hold(Held::Unreachable);
        assert_eq!(follower.held(0), Some(Held::Unreachable));
        follower.open(ReplyTrigger::Event, days);
        assert_eq!(follower.held(days), None);
    }

    #[test]
    fn the_stored_form_does_not_change_and_fits() {
        let state = r#"{"recent":[7],"windows":[[0,1],[4,9]],"opened":2,"recorded":1,"refused":"allowance_spent","partial":[3,1,8],"changed_s":5,"left_at_ms":null}"#;
        let link = Link { user: None, state: state.into() };
        let mut follower = Follower::of(Some(&link));
        assert_eq!(follower.link(None), link);
        (0..100).for_each(|n| follower.remember(u64::MAX - n));
        assert!(follower.knows(u64::MAX - 84) && !follower.knows(u64::MAX - 83));
        assert!(follower.link(None).state.len() + 10 * 20 <= MAX_LINK_BYTES);
    }
}
