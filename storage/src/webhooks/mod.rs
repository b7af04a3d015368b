//! The event feed, and the webhooks that read it.

mod model;
mod limits;
pub(crate) mod feed;

pub use self::limits::{
    FEED_MARKS, MAX_INCOMING_WEBHOOKS, MAX_URL_BYTES, MAX_WEBHOOK_KINDS, MAX_WEBHOOK_SECRETS,
    MAX_WEBHOOKS,
};
pub use self::model::{
    FeedLimits, FeedStatus, PAUSED_BY_RESTORE, Webhook, WebhookSettings, event_id,
};
