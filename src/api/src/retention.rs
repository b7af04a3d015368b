//! The default retention, and legal holds.

use roost_protocol::Retention;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::PathTemplate;

pub const DEFAULT_RETENTION_PATH: &str = "/v1/retention";
pub const DEFAULT_RETENTION_DRY_RUN_PATH: &str = "/v1/retention/dry-run";
pub const HOLDS_PATH: &str = "/v1/holds";
pub const USER_HOLD_PATH: PathTemplate<1> = PathTemplate::new("/v1/holds/users/{user}");
pub const CONVERSATION_HOLD_PATH: PathTemplate<1> =
    PathTemplate::new("/v1/holds/conversations/{id}");

/// The retention of all conversations, except those for which one is chosen while this is set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DefaultRetention {
    /// Not `until_delivered`.
    pub retention: Retention,
    /// Whether members may choose another for their conversations.
    #[serde(default)]
    #[schema(default = false)]
    pub members_may_change: bool,
}

/// The default retention.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct DefaultRetentionStatus {
    /// None until one is set.
    #[schema(required)]
    pub default: Option<DefaultRetention>,
}

/// A default retention to try.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct DefaultRetentionTrial {
    pub default: DefaultRetention,
    /// The previous page's `next`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
}

/// What a default retention would do to some conversations. Add up all pages.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct DefaultRetentionForecast {
    /// The conversations that would get it.
    pub conversations: u64,
    /// Those of them that have a retention which was chosen before there was a default.
    pub replaced: u64,
    /// The messages that it would delete now.
    pub messages: u64,
    /// Those of them that a legal hold would keep.
    pub held_messages: u64,
    /// The next page's `after`; none on the last page.
    #[schema(required)]
    pub next: Option<String>,
}

/// A legal hold to place.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct NewHold {
    /// What it is for, such as a case number: up to 128 bytes.
    #[serde(default)]
    pub note: String,
}

/// A legal hold on a `user` or on a `conversation`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Hold {
    /// The user, all of whose present and former conversations it covers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The conversation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conversation: Option<String>,
    /// The name of either.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// When it was placed, in milliseconds since the Unix epoch.
    pub since_ms: u64,
    /// What it is for.
    pub note: String,
}

/// All legal holds.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Holds {
    pub holds: Vec<Hold>,
    /// The deleted messages and earlier versions that they keep.
    pub preserved: u64,
    /// The sites that have not yet heard of the newest hold. Until then they do not keep what is edited or recalled before it goes up.
    #[serde(default)]
    #[schema(required)]
    pub missed_sites: Vec<String>,
}
