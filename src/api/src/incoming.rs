//! Incoming webhooks: secret URLs that post to one conversation.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::PathTemplate;

pub const INCOMING_WEBHOOKS_PATH: &str = "/v1/incoming-webhooks";
pub const INCOMING_WEBHOOK_PATH: PathTemplate<1> = PathTemplate::new("/v1/incoming-webhooks/{id}");
pub const HOOK_PATH: PathTemplate<1> = PathTemplate::new("/v1/hooks/{secret}");

/// The key in a message's `data` that has the name of the site's webhook which posted it. Sends and edits cannot set it.
pub const BOT_KEY: &str = "roost.bot";

/// An incoming webhook to create.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct NewIncomingWebhook {
    /// The ID of the group or channel that it posts to.
    pub conversation: String,
    /// The name that it posts under.
    pub name: String,
    /// At a site, and only there: the person as whom it posts, who must be a member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}

/// An incoming webhook.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct IncomingWebhook {
    /// Its ID, which is also that of its bot.
    pub id: String,
    /// The conversation that it posts to.
    pub conversation: String,
    /// That conversation's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conversation_name: Option<String>,
    /// The name that it posts under.
    pub name: String,
    /// At a site: the person as whom it posts. It has no bot there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// When it was created, in milliseconds since the Unix epoch.
    pub created_at_ms: u64,
    /// Its secret URL, which only the response to its creation has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
}

/// All incoming webhooks.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct IncomingWebhooks {
    pub webhooks: Vec<IncomingWebhook>,
}
