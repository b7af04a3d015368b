//! The cluster-wide policies on what users may do.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::ObjectBuilder;

use crate::PathTemplate;
use crate::common::one_of;

pub const POLICIES_PATH: &str = "/v1/policies";
pub const PRESET_PATH: PathTemplate<1> = PathTemplate::new("/v1/policies/presets/{name}");

/// The default of `user_bytes_per_day`: a hundred times what the busiest people write.
pub const DEFAULT_BYTES_PER_DAY: u64 = 64 * 1024 * 1024;

/// What users may do. Backends are never restricted.
// Also the stored setting, whose bytes give its `ETag`: keep the order of the fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = Policies)]
pub struct PolicySet {
    /// With whom a user may begin a direct conversation.
    pub direct: Whom,
    /// Who may create groups and channels.
    #[schema(schema_with = groups)]
    pub groups: Whom,
    /// Whom a user may add to groups and channels.
    pub add: Whom,
    /// Whose presence a user sees. For `shared`, the other must have begun or joined the conversation, written in it, or
    /// been added by a backend.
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
    /// Always `writers`: only those who may send in a conversation edit their messages there.
    pub edits: Edits,
    /// Always `strict`: a blocked user sees neither the blocker's typing nor read marks, and causes it no notification.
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
    /// The bytes that a user's writes may store per day, at each node, including the references in members' queues. Unless
    /// it is raised above its default, at most a tenth of the disk.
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

impl Default for PolicySet {
    fn default() -> Self {
        Self {
            direct: Whom::Anyone,
            groups: Whom::Anyone,
            add: Whom::Anyone,
            presence: Whom::Shared,
            profiles: Whom::Anyone,
            user_rate: Some(600),
            connection_rate: Some(600),
            edits: Edits::Writers,
            blocks: Blocks::Strict,
            push_tokens: PushTokens::Exclusive,
            profile_readers: Whom::Anyone,
            group_visibility: GroupVisibility::Anyone,
            contact_requests: Whom::Anyone,
            recipients: Recipients::Anyone,
            user_request_rate: Some(6_000),
            user_upload_rate: Some(600),
            user_bytes_per_day: Some(DEFAULT_BYTES_PER_DAY),
            user_file_bytes_per_day: None,
            user_conversations_per_day: Some(200),
            user_recipients_per_day: Some(2_000),
            user_contact_requests_per_day: Some(100),
            user_devices_per_day: Some(200),
            directory: Directory::BackEnd,
        }
    }
}

impl PolicySet {
    /// Reads policies that were written for 0.1.5 or older, which named every default: each of those gives way to today's.
    #[must_use]
    pub fn with_current_defaults(self) -> Self {
        let now = Self::default();
        Self {
            presence: if self.presence == Whom::Anyone { now.presence } else { self.presence },
            edits: now.edits,
            blocks: now.blocks,
            push_tokens: now.push_tokens,
            user_rate: self.user_rate.or(now.user_rate),
            connection_rate: self.connection_rate.or(now.connection_rate),
            user_request_rate: self.user_request_rate.or(now.user_request_rate),
            user_upload_rate: self.user_upload_rate.or(now.user_upload_rate),
            user_bytes_per_day: self.user_bytes_per_day.or(now.user_bytes_per_day),
            user_conversations_per_day: self
                .user_conversations_per_day
                .or(now.user_conversations_per_day),
            user_recipients_per_day: self.user_recipients_per_day.or(now.user_recipients_per_day),
            user_contact_requests_per_day: self
                .user_contact_requests_per_day
                .or(now.user_contact_requests_per_day),
            user_devices_per_day: self.user_devices_per_day.or(now.user_devices_per_day),
            ..self
        }
    }
}

/// With `anyone`, each user can list all whose profiles that user may read. The default is `back_end`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = DirectoryPolicy)]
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

/// `shared` is those who are in a conversation with the user, and contacts; `back_end` is nobody.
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

/// Only `writers` is in effect. A request with `senders` was written for 0.1.5, whose defaults count as not chosen.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = EditPolicy)]
pub enum Edits {
    /// The default of 0.1.5.
    Senders,
    /// Only those who may also send a new message there.
    #[default]
    Writers,
}

/// Only `strict` is in effect. A request with `basic` was written for 0.1.5, whose defaults count as not chosen.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = BlockPolicy)]
pub enum Blocks {
    /// The default of 0.1.5.
    Basic,
    /// A blocked user does not see the blocker's typing and read marks, or cause it a notification.
    #[default]
    Strict,
}

/// With `exclusive`, the default, a push token belongs to the user who registered it last.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = PushTokenPolicy)]
pub enum PushTokens {
    /// Users may share one: an app can have several accounts on one phone.
    Shared,
    /// A token belongs to the user who registered it last.
    #[default]
    Exclusive,
}

/// With `members`, a non-member gets the errors for a conversation that does not exist. The default is `anyone`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum GroupVisibility {
    /// A non-member gets `not_a_member`.
    #[default]
    Anyone,
    /// A non-member gets `not_found`.
    Members,
}
