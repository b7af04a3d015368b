//! Settings and status of the event feed and its webhooks.

use serde::{Deserialize, Serialize};

use crate::model::{UserId, WebhookId};

/// The feed's limits, by age and by count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedLimits {
    /// How long, in milliseconds.
    pub ms: u64,
    /// How many events.
    pub events: u64,
}

impl Default for FeedLimits {
    /// A week, and ten million events.
    fn default() -> Self {
        Self { ms: 7 * 24 * 60 * 60 * 1_000, events: 10_000_000 }
    }
}

/// Why a restore pauses webhooks. `apply` recognizes this text, so it never changes.
pub const PAUSED_BY_RESTORE: &str = "the cluster was restored from a backup";

/// A webhook's configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookSettings {
    /// The bot user whose queue the webhook reads and as whom it replies; `None` for the event feed.
    pub user: Option<UserId>,
    /// The address that is called.
    pub url: String,
    /// Signing secrets, newest first. Older ones stay valid for receivers that have not rotated yet.
    pub secrets: Vec<String>,
    /// The subscribed event kinds; empty for all.
    pub kinds: Vec<String>,
    /// The reason, if it is paused.
    pub paused: Option<String>,
}

impl WebhookSettings {
    /// The owner of the queue that it reads.
    pub fn queue(&self) -> UserId {
        self.user.clone().unwrap_or_else(UserId::feed)
    }
}

/// A webhook and its delivery position.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    /// Its configuration.
    pub settings: WebhookSettings,
    /// When it was made, in milliseconds since the Unix epoch.
    pub created_at_ms: u64,
    /// The newest event that the receiver acknowledged, or that preceded the webhook's start.
    pub taken: u64,
    /// The last event of the call in flight, fixed across retries; equal to `taken` between calls.
    pub next: u64,
    /// The epoch in which that call was begun.
    pub epoch: u64,
}

/// The feed's public status.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FeedStatus {
    /// The feed's retention; `None` without a feed.
    pub retention_limits: Option<FeedLimits>,
    /// The webhooks, in the order of their names.
    pub webhooks: Vec<(WebhookId, Webhook)>,
    /// The first event of each epoch, with the epoch's ID, ascending.
    pub epochs: Vec<(u64, u64)>,
}

impl FeedStatus {
    /// An event ID that stays unique even after a restore.
    pub fn event_id(&self, seq: u64) -> String {
        let epoch = self.epochs.iter().rev().find(|(first, _)| *first <= seq);
        event_id(epoch.map_or(0, |(_, epoch)| *epoch), seq)
    }
}

/// Builds an event ID from its epoch and sequence.
pub fn event_id(epoch: u64, seq: u64) -> String {
    format!("evt_{epoch:016x}{seq:x}")
}
