//! Query and page types for exporting a conversation.

use roost_protocol::Attachment;
use roost_protocol::schema::PageLimit;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{ImportDescription, ImportMember, ImportMessage, ImportSource, is_default};

/// Where an export continues.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ExportQuery {
    /// The last message of the previous page.
    pub after: Option<u64>,
    /// The last member of the previous page. No messages follow it.
    pub after_member: Option<String>,
    /// Maximum messages, and members, per page.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
    /// Also give each member's `joined_after`, and the restricted users who have `left`.
    pub restrictions: Option<bool>,
}

/// A page of a conversation's export: first all messages, then all members.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExportPage {
    pub source: ImportSource,
    pub description: ImportDescription,
    /// Its picture, if that is a file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub picture: Option<ExportedFile>,
    /// Whether an import holds it.
    pub held: bool,
    /// Whether a legal hold covers it, which may have preserved further messages.
    #[serde(default)]
    #[schema(required)]
    pub under_hold: bool,
    pub messages: Vec<ExportedMessage>,
    pub members: Vec<ImportMember>,
    /// Whether there are more.
    pub more: bool,
}

/// A message in an export.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExportedMessage {
    pub seq: u64,
    /// Its fields, without `files`.
    pub message: ImportMessage,
    /// Its files, without removed ones.
    #[serde(default, skip_serializing_if = "is_default")]
    pub files: Vec<ExportedFile>,
    /// Whether a file of it was removed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_removed_files: bool,
    /// When it was written at another place, in milliseconds since the Unix epoch. Its `at_ms` is then when it arrived.
    #[serde(default, skip_serializing_if = "is_default")]
    pub written_at_ms: Option<u64>,
}

/// A file in an export.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExportedFile {
    pub file: Attachment,
    #[serde(default, skip_serializing_if = "is_default")]
    pub thumbnail: Option<Attachment>,
    /// Whose quota is charged.
    #[serde(default, skip_serializing_if = "is_default")]
    pub owner: Option<String>,
    /// The `client_id` of its upload.
    #[serde(default, skip_serializing_if = "is_default")]
    pub client_id: Option<String>,
    /// The `client_id` of its thumbnail's upload.
    #[serde(default, skip_serializing_if = "is_default")]
    pub thumbnail_client_id: Option<String>,
    /// Whether its bytes have not crossed a site's link.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lacks_bytes: bool,
}

/// Where a list continues.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct PageQuery {
    /// The previous page's `next`.
    pub after: Option<String>,
    /// Maximum page size.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
}

/// A page of the messages and earlier versions that a conversation has lost under a legal hold.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct PreservedPage {
    /// It may be empty although there are more. A version may come twice, if it is deleted meanwhile.
    pub messages: Vec<PreservedMessage>,
    /// The next page's `after`; none on the last page.
    #[schema(required)]
    pub next: Option<String>,
}

/// A message as it was before it was lost.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct PreservedMessage {
    pub message: ExportedMessage,
    /// Its version, which grows with each edit.
    pub version: u64,
    pub loss: Loss,
    /// When that was, in milliseconds since the Unix epoch.
    pub lost_at_ms: u64,
}

/// How a message, or a version of it, was lost. `expired` is by its own lifetime or by a retention.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Loss {
    Edited,
    Recalled,
    Expired,
    UserDeleted,
}

/// A page of the conversations in which a user is or was a member, or has written.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct TakenPart {
    pub conversations: Vec<crate::directory::ConversationEntry>,
    /// The next page's `after`; none on the last page.
    #[schema(required)]
    pub next: Option<String>,
}
