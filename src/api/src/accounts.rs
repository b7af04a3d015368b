//! HTTP API types for deleting users and exporting their data.

use roost_protocol::schema::{Id, Seq};
use roost_protocol::{CompactString, ConversationSummary, DeviceKind, Message, Profile, Relation};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::PathTemplate;

pub const USER_PATH: PathTemplate<1> = PathTemplate::new("/v1/users/{user}");
pub const DELETION_PATH: PathTemplate<1> = PathTemplate::new("/v1/users/{user}/deletion");
pub const EXPORT_PATH: PathTemplate<1> = PathTemplate::new("/v1/users/{user}/export");

/// What happens to a deleted user's messages: `keep` leaves them without the user's name, `remove` recalls them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DeletedMessages {
    /// They stay, without the user's name.
    Keep,
    /// They are recalled.
    Remove,
}

/// How to delete a user.
#[derive(Debug, Clone, Copy, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct DeletionQuery {
    /// What happens to the user's messages.
    #[param(default = "keep")]
    pub messages: Option<DeletedMessages>,
}

/// The progress of a user's deletion.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Deletion {
    /// Whether it is complete.
    pub done: bool,
    /// What is being deleted: `conversations`, `messages`, `relations` or `queue`.
    #[schema(required)]
    pub step: Option<String>,
    /// When it began, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// What happens to the user's messages.
    pub messages: DeletedMessages,
    /// The ID that replaces the user's in messages that stay, and in its direct conversations.
    #[schema(value_type = Id)]
    pub successor: CompactString,
}

/// A deleted user's ID can be used again.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Restored {
    /// The user.
    #[schema(value_type = Id)]
    pub user: CompactString,
}

/// One line of a user's export.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum ExportLine {
    /// The user; the first line.
    User {
        /// Its ID.
        #[schema(value_type = Id)]
        user: CompactString,
        /// Its profile.
        #[schema(required)]
        profile: Option<Profile>,
        /// The oldest sequence of its queue.
        head: u64,
        /// The newest sequence of its queue.
        tail: u64,
        /// When it was last recorded as connected, in milliseconds since the Unix epoch.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[schema(nullable = false)]
        last_seen_at_ms: Option<u64>,
    },
    /// A device.
    Device {
        /// Its ID.
        #[schema(value_type = Id)]
        id: CompactString,
        /// The device's kind.
        device: DeviceKind,
        /// The highest queue sequence that it acknowledged.
        cursor: u64,
        /// When it first connected, in milliseconds since the Unix epoch.
        registered_at_ms: u64,
        /// Its push token.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[schema(nullable = false)]
        push: Option<crate::users::PushRegistration>,
        /// The WeChat official account follower that this device represents.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[schema(nullable = false)]
        follower: Option<crate::wechat::Follower>,
    },
    /// A contact, block or remark.
    Relation {
        /// The relation.
        relation: Relation,
    },
    /// A conversation that the user is a member of.
    Conversation {
        /// The conversation, without `last`, which may be another user's.
        conversation: Box<ConversationSummary>,
    },
    /// A message that the user sent.
    Message {
        /// Its conversation.
        #[schema(value_type = Id)]
        conversation: CompactString,
        /// The message.
        message: Message,
    },
    /// The user's reactions to a message.
    Reactions {
        /// The conversation.
        #[schema(value_type = Id)]
        conversation: CompactString,
        /// The message.
        #[schema(value_type = Seq)]
        seq: u64,
        /// The reactions.
        #[schema(value_type = Vec<String>)]
        reactions: Vec<CompactString>,
    },
    /// An open report that the user made.
    Report {
        /// The report, without `message`, which is another user's.
        report: crate::reports::Report,
    },
    /// The last line. Without it, the export is incomplete.
    End {
        /// How many lines there are, this one included.
        lines: u64,
    },
}
