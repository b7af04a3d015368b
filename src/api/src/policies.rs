//! The cluster-wide policies on what users may do.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::ObjectBuilder;

use crate::PathTemplate;
use crate::common::one_of;
pub use crate::released::Policies;

pub const POLICIES_PATH: &str = "/v1/policies";
pub const PRESET_PATH: PathTemplate<1> = PathTemplate::new("/v1/policies/presets/{name}");

/// What users may do. By default only `directory` restricts them, and backends never are.
// Also the stored setting, whose bytes give its `ETag`: keep the order of the fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = Policies)]
#[non_exhaustive]
pub struct PolicySet {
    /// With whom a user may begin a direct conversation.
    pub direct: Whom,
    /// Who may create groups and channels.
    #[schema(schema_with = groups)]
    pub groups: Whom,
    /// Whom a user may add to groups and channels.
    pub add: Whom,
    /// Whose presence a user sees.
    pub presence: Whom,
    /// Who sets a user's profile.
    #[schema(schema_with = profiles)]
    pub profiles: Whom,
    /// A user's writes per minute, at each node; a sixth of them may come at once. Read marks have a separate, larger
    /// allowance. `null` for no limit.
    #[schema(minimum = 1)]
    pub user_rate: Option<u32>,
    /// Like `user_rate`, but per connection.
    #[schema(minimum = 1)]
    pub connection_rate: Option<u32>,
    /// Who may edit their own messages.
    pub edits: Edits,
    /// What blocking a user prevents.
    pub blocks: Blocks,
    /// Whether several users may have the same push token.
    pub push_tokens: PushTokens,
    /// Whose profile a user reads. Unless it is `anyone`, a block also hides the blocker's.
    pub profile_readers: Whom,
    /// Who can tell that a group or channel exists.
    pub group_visibility: GroupVisibility,
    /// Whom a user may send a contact request.
    #[schema(schema_with = contact_requests)]
    pub contact_requests: Whom,
    /// Whether a user may name somebody who does not exist yet, which creates that user.
    pub recipients: Recipients,
    /// A user's requests of every kind per minute, at each node, counting one more for each 16 KiB. Beyond it, connections
    /// are slowed down, and new connections and HTTP requests are refused.
    #[schema(minimum = 1)]
    pub user_request_rate: Option<u64>,
    /// A user's requests per minute that begin, continue or cancel an upload, at each node.
    #[schema(minimum = 1)]
    pub user_upload_rate: Option<u64>,
    /// The bytes that a user's writes may store per day, at each node, including the references in members' queues.
    #[schema(minimum = 1)]
    pub user_bytes_per_day: Option<u64>,
    /// The bytes of files that a user may upload per day, at each node.
    #[schema(minimum = 1)]
    pub user_file_bytes_per_day: Option<u64>,
    /// The groups, channels and direct conversations that a user may begin per day, at each node.
    #[schema(minimum = 1)]
    pub user_conversations_per_day: Option<u64>,
    /// The others whom a user may bring into conversations per day, at each node.
    #[schema(minimum = 1)]
    pub user_recipients_per_day: Option<u64>,
    /// The contact requests that a user may send per day, at each node.
    #[schema(minimum = 1)]
    pub user_contact_requests_per_day: Option<u64>,
    /// The devices that a user may register per day, at each node.
    #[schema(minimum = 1)]
    pub user_devices_per_day: Option<u64>,
    /// Who may find users by name.
    pub directory: Directory,
}

/// With `anyone`, each user can list all whose profiles that user may read. The default is `back_end`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = DirectoryPolicy)]
#[non_exhaustive]
pub enum Directory {
    /// Only backends list users.
    #[default]
    BackEnd,
    /// Users do too.
    Anyone,
}

fn contact_requests() -> ObjectBuilder {
    one_of(["anyone", "shared", "back_end"])
        .description(Some("Whom a user may send a contact request. Anybody may accept one."))
}

/// With `known`, a user can only write to, add and relate to users who exist. The default is `anyone`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = RecipientPolicy)]
#[non_exhaustive]
pub enum Recipients {
    /// Naming a user creates it.
    #[default]
    Anyone,
    /// Those who have connected, or whom a backend has named.
    Known,
}

fn groups() -> ObjectBuilder {
    one_of(["anyone", "back_end"]).description(Some("Who may create groups and channels."))
}

fn profiles() -> ObjectBuilder {
    one_of(["anyone", "back_end"])
        .description(Some("Who sets a user's profile: the user as well, or the backend alone."))
}

/// `anyone` is the default; `shared` is those who are in a conversation with the user, and contacts; `back_end` is nobody.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = PolicyScope)]
pub enum Whom {
    /// Anyone.
    #[default]
    Anyone,
    /// Those who are in a conversation with the user, and contacts.
    Shared,
    /// Contacts.
    Contacts,
    /// Nobody: only the backend does it.
    BackEnd,
}

/// `senders` (the default): every sender who is neither muted nor blocked. `writers`: only those who may also send there.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = EditPolicy)]
pub enum Edits {
    /// Every sender who is neither muted nor blocked.
    #[default]
    Senders,
    /// Only those who may also send a new message there.
    Writers,
}

/// With `strict`, a blocked user also sees neither the blocker's typing nor read marks, and causes the blocker no
/// notification in groups. The default is `basic`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = BlockPolicy)]
pub enum Blocks {
    /// The blocked user cannot write to the blocker, add them or see their presence.
    #[default]
    Basic,
    /// Nor do they see the blocker's typing and read marks, or cause them a notification.
    Strict,
}

/// With `exclusive`, a push token belongs to the user who registered it last. The default is `shared`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = PushTokenPolicy)]
pub enum PushTokens {
    /// Users may share one: an app can have several accounts on one phone.
    #[default]
    Shared,
    /// A token belongs to the user who registered it last.
    Exclusive,
}

/// With `members`, a non-member gets the errors for a conversation that does not exist. The default is `anyone`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum GroupVisibility {
    /// A non-member gets `not_a_member`.
    #[default]
    Anyone,
    /// A non-member gets `not_found`.
    Members,
}
