//! Webhooks, and the retention of the event feed that they deliver.

use roost_protocol::schema::Id;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::ArrayBuilder;

use crate::PathTemplate;
use crate::common::one_of;
use crate::events::EventKind;

pub const FEED_PATH: &str = "/v1/feed";
pub const WEBHOOKS_PATH: &str = "/v1/webhooks";
pub const WEBHOOK_PATH: PathTemplate<1> = PathTemplate::new("/v1/webhooks/{id}");
pub const WEBHOOK_SECRET_PATH: PathTemplate<1> = PathTemplate::new("/v1/webhooks/{id}/secret");
pub const WEBHOOK_REPLAY_PATH: PathTemplate<1> = PathTemplate::new("/v1/webhooks/{id}/replay");

/// The webhook kinds that select push notifications instead of events, optionally with previews or names.
pub const PUSH_KINDS: [&str; 3] = ["push", "preview", "context"];

/// The schema of a webhook's `kinds`.
struct WebhookKinds;

roost_protocol::impl_schema!(
    WebhookKinds,
    "WebhookKinds",
    ArrayBuilder::new().items(one_of(EventKind::NAMES.into_iter().chain(PUSH_KINDS))).description(Some(
        "Which events it is called with; empty for all. `push`, alone or with `preview` and `context`, asks for push \
         notifications instead."
    ))
);

/// The event feed's retention. The stricter of the two limits applies.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct FeedRetention {
    /// How long, in milliseconds.
    #[schema(minimum = 1)]
    pub ms: u64,
    /// How many events.
    #[schema(minimum = 1)]
    pub events: u64,
}

/// A webhook's settings.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NewWebhook {
    /// The URL to deliver events to.
    pub url: String,
    /// The user whose queue it gets, except for this user's own messages; the `replies` in its response are sent as this
    /// user. Without it, the webhook gets the feed.
    #[schema(value_type = Option<Id>)]
    pub user: Option<String>,
    /// The kinds of events to deliver.
    #[serde(default)]
    #[schema(value_type = WebhookKinds)]
    pub kinds: Vec<String>,
    /// Whether delivery is paused.
    #[serde(default)]
    #[schema(default = false)]
    pub paused: bool,
    /// The length of a chain of bots' replies at which this bot's replies to other bots are dropped; 0 for no limit.
    /// Without it the setting stays as it is, at first 100.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>, maximum = 4294967295_u64)]
    pub max_bot_chain: Option<u32>,
}

/// A webhook was created or changed.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct WebhookSet {
    /// The webhook.
    #[schema(value_type = Id)]
    pub id: String,
    /// Its URL.
    pub url: String,
    /// A new webhook's signing secret; `null` after a change. It is returned only once.
    #[schema(required)]
    pub secret: Option<String>,
}

/// A webhook's new secret.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct WebhookSecret {
    /// The webhook.
    #[schema(value_type = Id)]
    pub id: String,
    /// The signing secret. It is returned only once.
    pub secret: String,
}

/// Where a webhook's delivery starts again.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct WebhookReplay {
    /// A cursor of `GET /v1/events`; by default the beginning of what is kept.
    pub after: Option<String>,
}

/// A webhook's delivery starts again.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct WebhookReplaying {
    /// The webhook.
    #[schema(value_type = Id)]
    pub id: String,
}

/// All webhooks.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Webhooks {
    /// The webhooks.
    pub webhooks: Vec<Webhook>,
    /// The node that answers.
    #[schema(minimum = 1)]
    pub node: u64,
    /// The node that calls them: the leader.
    #[schema(required)]
    pub called_by: Option<u64>,
}

/// A webhook without its secrets, and its progress.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Webhook {
    /// Its name.
    #[schema(value_type = Id)]
    pub id: String,
    /// Its URL.
    pub url: String,
    /// The user whose queue it gets; `null` for the feed.
    #[schema(required, value_type = Option<Id>)]
    pub user: Option<String>,
    /// The kinds of events that it gets.
    #[schema(value_type = WebhookKinds)]
    pub kinds: Vec<String>,
    /// Why delivery is paused, if it is.
    #[schema(required)]
    pub paused: Option<String>,
    /// When it was created, in milliseconds since the Unix epoch.
    pub created_at_ms: u64,
    /// Events that were not delivered yet; `null` while the node installs a snapshot.
    #[schema(required)]
    pub lag: Option<u64>,
    /// This node's calls.
    pub calls: WebhookCalls,
    /// Why the last call failed, if it did.
    #[schema(required)]
    pub last_error: Option<String>,
    /// When it is retried, in milliseconds since the Unix epoch.
    #[schema(required)]
    pub next_try_ms: Option<u64>,
    /// The length of a chain of bots' replies at which this bot's replies to other bots are dropped; 0 for no limit.
    #[serde(default)]
    #[schema(required, value_type = u64, maximum = 4294967295_u64)]
    pub max_bot_chain: u32,
    /// What it has dropped, if anything.
    #[schema(required)]
    pub dropped: Option<WebhookDrops>,
}

/// How many calls of a webhook a node has made.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct WebhookCalls {
    /// Calls that were accepted.
    pub taken: u64,
    /// Calls that failed.
    pub failed: u64,
}

/// Events that the receiver refused as too large, responses that could not be read, and replies that were not sent.
// Also stored, as a metadata record.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct WebhookDrops {
    /// How many.
    #[schema(minimum = 1)]
    pub count: u64,
    /// What was dropped last, and why.
    pub last: String,
    /// When, in milliseconds since the Unix epoch.
    pub at_ms: u64,
}
