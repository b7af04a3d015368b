//! The limits of webhooks.

/// Maximum webhooks.
pub const MAX_WEBHOOKS: usize = 32;
/// Longest address of a webhook, in bytes.
pub const MAX_URL_BYTES: usize = 2_048;
/// Maximum secrets that a webhook's calls are signed with at a time.
pub const MAX_WEBHOOK_SECRETS: usize = 4;
/// Maximum kinds of events that a webhook names.
pub const MAX_WEBHOOK_KINDS: usize = 32;
/// The number of time steps in which the feed removes old events.
pub const FEED_MARKS: usize = 32;
/// Maximum incoming webhooks of a cluster.
pub const MAX_INCOMING_WEBHOOKS: usize = 1_000;
