//! HTTP API types for conversations, their members, and messages sent on behalf of users.

use std::collections::BTreeMap;

use roost_protocol::schema::{
    Base64, ClientId, ContentType, Data, Id, Key, LabelText, Labels, Mentions, Name, PageLimit,
    Picture, Seq, Text, Users,
};
use roost_protocol::{CompactString, ConversationKind, Retention, Role, Terms};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::PathTemplate;

pub const CONVERSATIONS_PATH: &str = "/v1/conversations";
pub const CONVERSATION_PATH: PathTemplate<1> = PathTemplate::new("/v1/conversations/{id}");
pub const RETENTION_PATH: PathTemplate<1> = PathTemplate::new("/v1/conversations/{id}/retention");
pub const MEMBERS_PATH: PathTemplate<1> = PathTemplate::new("/v1/conversations/{id}/members");
pub const REMOVALS_PATH: PathTemplate<1> = PathTemplate::new("/v1/conversations/{id}/removals");
pub const MEMBER_PATH: PathTemplate<2> = PathTemplate::new("/v1/conversations/{id}/members/{user}");
pub const ROLE_PATH: PathTemplate<2> =
    PathTemplate::new("/v1/conversations/{id}/members/{user}/role");
pub const MUTE_PATH: PathTemplate<2> =
    PathTemplate::new("/v1/conversations/{id}/members/{user}/mute");
pub const BAN_PATH: PathTemplate<2> = PathTemplate::new("/v1/conversations/{id}/banned/{user}");
pub const NOTIFICATIONS_PATH: PathTemplate<2> =
    PathTemplate::new("/v1/conversations/{id}/members/{user}/notifications");
pub const MESSAGES_PATH: PathTemplate<1> = PathTemplate::new("/v1/conversations/{id}/messages");
pub const MESSAGE_PATH: PathTemplate<2> =
    PathTemplate::new("/v1/conversations/{id}/messages/{seq}");
pub const READERS_PATH: PathTemplate<2> =
    PathTemplate::new("/v1/conversations/{id}/messages/{seq}/readers");

/// A conversation to create.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = NewConversation)]
pub struct CreateRequest {
    /// Its owner, who can remove members and delete the history. Unless it is `managed`, the first of `members` by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Id)]
    pub owner: Option<CompactString>,
    /// The conversation's kind.
    pub kind: ConversationKind,
    /// Its members; none by default.
    #[serde(default)]
    #[schema(value_type = Users)]
    pub members: Vec<CompactString>,
    /// Its display name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Name)]
    pub name: Option<CompactString>,
    /// How long it keeps messages; forever by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub retention: Option<Retention>,
    /// An idempotency key: a retry with the same one gets the same response. Without it, each request creates a
    /// conversation.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = ClientId)]
    pub client_id: Option<CompactString>,
    /// The application's own name for it, such as `order-17`. If one has this key, that one is the
    /// response, and nothing changes. Clients do not see it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Key)]
    pub key: Option<CompactString>,
    /// The address of its picture; like `data`, `terms` and labels, not for a direct conversation without a `key`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Picture)]
    pub picture: Option<CompactString>,
    /// The application's own data.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = Data)]
    pub data: BTreeMap<CompactString, CompactString>,
    /// Its permissions.
    #[serde(default, skip_serializing_if = "Terms::are_none")]
    pub terms: Terms,
    /// Creates it without an owner; short for `terms.managed`. A direct conversation with a `key` always is.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub managed: bool,
    /// Its label in its members' lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = LabelText)]
    pub label: Option<CompactString>,
    /// Labels for single members, which they see in place of `label`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = Labels)]
    pub labels: BTreeMap<CompactString, CompactString>,
}

/// A conversation and its members.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Conversation)]
pub struct ConversationDetails {
    /// Its ID.
    #[schema(value_type = Id)]
    pub id: CompactString,
    /// The conversation's kind.
    pub kind: ConversationKind,
    /// Its display name.
    #[schema(required)]
    pub name: Option<String>,
    /// How long it keeps messages.
    pub retention: Retention,
    /// When it was created, in milliseconds since the Unix epoch.
    pub created_at_ms: u64,
    /// The newest message's sequence.
    pub tail: u64,
    /// The first 5,000 members, by ID.
    pub members: Vec<Membership>,
    /// Whether there are other members: `/v1/conversations/{id}/members` lists all.
    #[serde(default)]
    #[schema(required)]
    pub more: bool,
    /// How many members it has.
    #[serde(default)]
    #[schema(required)]
    pub member_count: usize,
    /// The address of its picture.
    #[schema(value_type = Option<String>, required)]
    pub picture: Option<CompactString>,
    /// The application's own data.
    #[serde(default)]
    #[schema(value_type = Data, required)]
    pub data: BTreeMap<CompactString, CompactString>,
    /// How often its name, picture, data or permissions were changed.
    #[serde(default)]
    #[schema(required)]
    pub version: u64,
    /// The messages that are pinned for all members, by sequence.
    #[serde(default)]
    #[schema(value_type = Vec<Seq>, required)]
    pub pins: Vec<u64>,
    /// The permissions that were set.
    #[serde(default)]
    #[schema(required)]
    pub terms: Terms,
    /// The application's own name for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Key)]
    pub key: Option<CompactString>,
    /// The banned users.
    #[serde(default)]
    #[schema(value_type = Vec<Id>, required)]
    pub banned: Vec<CompactString>,
    /// Its label in its members' lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = LabelText)]
    pub label: Option<CompactString>,
    /// The labels of single `members`, which they see in place of `label`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = Labels)]
    pub labels: BTreeMap<CompactString, CompactString>,
    /// The log index that the node had applied.
    pub applied: u64,
}

/// One member of a conversation.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Membership {
    /// The member.
    #[schema(value_type = Id)]
    pub user: CompactString,
    /// The member's role.
    pub role: Role,
    /// When the member joined, in milliseconds since the Unix epoch.
    pub joined_at_ms: u64,
}

/// A change to a conversation. Omitted fields stay; an empty string clears one.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = ConversationChange)]
pub struct ChangeRequest {
    /// Changes it only if it still has this version. Otherwise the response has `done: false`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub version: Option<u64>,
    /// Its display name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Name)]
    pub name: Option<CompactString>,
    /// The address of its picture.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Picture)]
    pub picture: Option<CompactString>,
    /// The application's own data, which is replaced as a whole.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Data)]
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    /// Its permissions.
    #[serde(default)]
    pub terms: Terms,
    /// Its label in its members' lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = LabelText)]
    pub label: Option<CompactString>,
    /// Labels for single members, which they see in place of `label`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = Labels)]
    pub labels: BTreeMap<CompactString, CompactString>,
}

/// A new retention for a conversation.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct RetentionChange {
    /// How long it keeps messages, including those that it has now.
    pub retention: Retention,
}

/// Users who are added to a conversation, or removed from it.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct MemberList {
    /// Their IDs.
    #[schema(value_type = Users)]
    pub members: Vec<CompactString>,
}

/// A new role for a member.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct RoleChange {
    /// The role.
    pub role: Role,
}

/// A mute of a member.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct NewMute {
    /// Until when, in milliseconds since the Unix epoch; indefinitely by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub until_ms: Option<u64>,
}

/// A member's notification setting for a conversation.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct NotificationsChange {
    /// Whether the member is notified of messages while offline.
    pub on: bool,
    /// With `on: false`: still notify of messages that mention the user.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(default = false, nullable = false)]
    pub mentions: Option<bool>,
}

/// A message to send. It has either `body` or `body_base64`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = NewMessage)]
pub struct SendRequest {
    /// The member on whose behalf it is sent. That of a `system` message need not be a member, and is `system` by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Id)]
    pub sender: Option<CompactString>,
    /// The sender's idempotency key: the same in each retry.
    #[schema(value_type = ClientId)]
    pub client_id: CompactString,
    /// The body.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Text)]
    pub body: Option<String>,
    /// The body in base64.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Base64)]
    pub body_base64: Option<String>,
    /// The body's media type.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = ContentType)]
    pub content_type: Option<CompactString>,
    /// How long the message is shown, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, nullable = false)]
    pub ttl_ms: Option<u64>,
    /// The message of the same conversation that this one replies to.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Seq)]
    pub reply_to: Option<u64>,
    /// The users that it mentions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Mentions)]
    pub mentions: Vec<CompactString>,
    /// Whether it mentions all members.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(default = false)]
    pub mention_all: bool,
    /// The application's own data.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = Data)]
    pub data: BTreeMap<CompactString, CompactString>,
    /// Whether it neither counts as unread nor causes a notification.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub silent: bool,
    /// Like `silent`, and it is from the application rather than the sender.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub system: bool,
    /// With `system`: it counts as unread and causes a notification all the same.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub notify: bool,
    /// The first message of the thread that it is a reply in.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Seq)]
    pub thread: Option<u64>,
    /// Whether its text follows by `append`, until an edit brings all of it. The body may then be left out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub streaming: bool,
    /// Has no effect: a send never marks earlier messages as read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_unread: bool,
    /// Its files, which the sender uploaded or can see. With any, the body may be left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 10)]
    pub files: Vec<roost_protocol::FileRef>,
}

/// A change to a message: its body, its data, or both. Omitted fields stay.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = MessageChange)]
pub struct EditRequest {
    /// The new body. It finishes a message that is streaming.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Text)]
    pub body: Option<String>,
    /// The new body in base64.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Base64)]
    pub body_base64: Option<String>,
    /// The application's own data, which is replaced as a whole.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Data)]
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    /// Ends a streaming message as incomplete.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub interrupted: bool,
    /// Stops a streaming message, so that its sender cannot complete it. It goes with `interrupted` or a body.
    #[serde(rename = "final", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_final: bool,
    /// An idempotency key: a retry with the same one changes nothing. All backends share these keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = ClientId)]
    pub client_id: Option<CompactString>,
    /// Edits only if the message still has this version; 0 for one that has none. Otherwise the error is `already_exists`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub version: Option<u64>,
    /// Streams the message again. Its text is reset, to `body` if there is one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub streaming: bool,
}

/// A message was edited.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct MessageEdited {
    /// A node that applied this log index shows the change.
    pub applied: u64,
    /// After an edit with `version` or `streaming`: the message's new version.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub version: Option<u64>,
    /// After an edit with `streaming`: what each `append` has to name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub edited_at_ms: Option<u64>,
}

/// Which members to list.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct MembersQuery {
    /// The previous page's `next`.
    #[param(value_type = Option<Id>)]
    pub after: Option<CompactString>,
    /// Maximum page size. A page is also limited to one frame, so it may be shorter and still have `more`.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
    /// Read this node's own state, which may be slightly behind, without asking the leader.
    #[serde(default)]
    #[param(default = false)]
    pub local: bool,
}

/// Which of a message's readers or non-readers to list.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ReadersQuery {
    /// List those who have not read it.
    #[serde(default)]
    #[param(default = false)]
    pub unread: bool,
    /// Respond as to this member, with its hidden history and blocks.
    #[param(value_type = Option<Id>)]
    pub user: Option<CompactString>,
    /// The previous page's `next`.
    #[param(value_type = Option<Id>)]
    pub after: Option<CompactString>,
    /// Maximum page size.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
    /// Read this node's own state, which may be slightly behind, without asking the leader.
    #[serde(default)]
    #[param(default = false)]
    pub local: bool,
}

/// Which messages to read.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct HistoryQuery {
    /// The newest messages below this sequence. Without `before` and `after`: the newest ones.
    pub before: Option<u64>,
    /// The oldest messages above this sequence.
    pub after: Option<u64>,
    /// Only the replies in the thread that starts at this message.
    pub thread: Option<u64>,
    /// Maximum page size. A page is also limited to one frame, so it may be shorter and still have `more`.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
    /// Read this node's own state, which may be slightly behind, without asking the leader.
    #[serde(default)]
    #[param(default = false)]
    pub local: bool,
}
