//! HTTP API types for listing users and conversations, and for querying presence.

use std::collections::BTreeMap;

use roost_protocol::schema::{Data, Id, PageLimit};
use roost_protocol::{CompactString, ConversationKind, OnlineDevice, Profile, Terms};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::PathTemplate;

pub const USERS_PATH: &str = "/v1/users";
pub const USER_LOOKUPS_PATH: &str = "/v1/user-lookups";
pub const PRESENCE_PATH: &str = "/v1/presence";
pub const USER_PRESENCE_PATH: PathTemplate<1> = PathTemplate::new("/v1/users/{user}/presence");

/// Which users to list: all, or those of one filter.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct AllUsersQuery {
    /// Only users whose ID has this prefix.
    pub prefix: Option<String>,
    /// Only users whose name has this prefix, ignoring case, accents and separators. Sorted by name.
    pub name_prefix: Option<String>,
    /// Only users whose name or ID has words that begin like these. The best matches are first.
    pub search: Option<String>,
    /// The previous page's `next`.
    pub after: Option<String>,
    /// Maximum page size. A page may be shorter, even empty, and still have `more`.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
    /// Read this node's own state, which may be slightly behind, without asking the leader.
    #[serde(default)]
    #[param(default = false)]
    pub local: bool,
}

/// A page of all users.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct UserEntries {
    /// The users, without deleted ones.
    pub users: Vec<UserEntry>,
    /// Whether there may be more.
    pub more: bool,
    /// The next page's `after`; none when there is no more.
    #[schema(required)]
    pub next: Option<String>,
    /// The log index that the node had applied.
    pub applied: u64,
}

/// One user in a list.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct UserEntry {
    /// Its ID.
    #[schema(value_type = Id)]
    pub id: CompactString,
    /// Its profile, which may be empty.
    pub profile: Profile,
    /// Whether it is suspended.
    pub suspended: bool,
    /// When a guest's access ends, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guest_until_ms: Option<u64>,
    /// When it was last recorded as connected, in milliseconds since the Unix epoch; none if it never was.
    #[schema(required)]
    pub last_seen_at_ms: Option<u64>,
}

/// The most users of one lookup.
pub const MAX_LOOKUPS: usize = 1_000;

/// Users to look up.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct UserLookup {
    /// Up to 1,000 IDs, or what somebody has typed for one.
    pub users: Vec<String>,
    /// Leave `similar` empty, which is faster.
    #[serde(default)]
    #[schema(default = false)]
    pub exact: bool,
    /// Read this node's own state, which may be slightly behind, without asking the leader.
    #[serde(default)]
    #[schema(default = false)]
    pub local: bool,
}

/// What the cluster has under some IDs.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct UserStatuses {
    /// In the order of the request.
    pub users: Vec<UserStatus>,
}

/// What the cluster has under an ID.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct UserStatus {
    /// The ID, as it was given.
    pub id: String,
    pub state: UserState,
    /// The name in its profile.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Absent for an ordinary user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<roost_protocol::UserKind>,
    /// When a guest's access ends, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guest_until_ms: Option<u64>,
    /// Whether it is suspended, which an unknown user can be in advance.
    pub suspended: bool,
    /// When it was last recorded as connected, in milliseconds since the Unix epoch.
    #[schema(required)]
    pub last_seen_at_ms: Option<u64>,
    /// For the first ten that are `unknown` or `named`: up to five users who may be meant.
    pub similar: Vec<SimilarUser>,
}

/// Whether somebody has an ID. `named` was only written to or added to conversations, and `invited` has not signed in yet.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum UserState {
    #[default]
    Unknown,
    Named,
    Invited,
    Active,
    Deleted,
}

/// A user whose name or ID is like a text.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct SimilarUser {
    /// Its ID.
    #[schema(value_type = Id)]
    pub id: String,
    /// The name in its profile.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

/// Which conversations to list: all, or those of one filter.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct AllConversationsQuery {
    /// Only the one with this key.
    pub key: Option<String>,
    /// Only conversations whose key has this prefix. Sorted by key.
    pub key_prefix: Option<String>,
    /// Only conversations whose ID has this prefix: `g-` for groups, `c-` for channels, `d-` for direct conversations.
    pub prefix: Option<String>,
    /// Only groups and channels whose name has this prefix, ignoring case, accents and separators. Sorted by name.
    pub name_prefix: Option<String>,
    /// The previous page's `next`.
    pub after: Option<String>,
    /// Maximum page size. A page may be shorter, even empty, and still have `more`.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
    /// Read this node's own state, which may be slightly behind, without asking the leader.
    #[serde(default)]
    #[param(default = false)]
    pub local: bool,
}

/// A page of all conversations.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ConversationEntries {
    /// The conversations, without deleted ones.
    pub conversations: Vec<ConversationEntry>,
    /// Whether there may be more.
    pub more: bool,
    /// The next page's `after`; none when there is no more.
    #[schema(required)]
    pub next: Option<String>,
    /// The log index that the node had applied.
    pub applied: u64,
}

/// One conversation in a list.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ConversationEntry {
    /// Its ID.
    #[schema(value_type = Id)]
    pub id: CompactString,
    /// The conversation's kind.
    pub kind: ConversationKind,
    /// The application's own name for it.
    #[schema(value_type = Option<String>, required)]
    pub key: Option<CompactString>,
    /// Its display name.
    #[schema(required)]
    pub name: Option<String>,
    /// The address of its picture.
    #[schema(value_type = Option<String>, required)]
    pub picture: Option<CompactString>,
    /// The application's own data.
    #[schema(value_type = Data)]
    pub data: BTreeMap<CompactString, CompactString>,
    /// The permissions that were set.
    pub terms: Terms,
    /// When it was created, in milliseconds since the Unix epoch.
    pub created_at_ms: u64,
    /// The newest message's sequence.
    pub tail: u64,
    /// How many members it has.
    pub member_count: usize,
}

/// Whose presence to read.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct PresenceQuery {
    /// At most 100 user IDs, separated by commas.
    pub users: String,
    /// Read `last_seen_at_ms` from this node's own state, without asking the leader.
    #[serde(default)]
    #[param(default = false)]
    pub local: bool,
}

/// The presence of some users.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Presences {
    /// Each user that was asked about, by ID.
    pub users: BTreeMap<String, UserPresence>,
}

/// Whether a user is online.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct UserPresence {
    /// Whether an `app` or `web` device is connected.
    pub online: bool,
    /// Those devices.
    pub devices: Vec<OnlineDevice>,
    /// When any device was last connected, to within a minute, in milliseconds since the Unix epoch; now while the user is
    /// online, and none if it never was.
    #[schema(required)]
    pub last_seen_at_ms: Option<u64>,
}
