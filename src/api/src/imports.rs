//! What `roost import` and `roost export` exchange with the nodes. `docs/import-format.md` describes the fields of their files.
//!
//! Times are in milliseconds since the Unix epoch. An import names a message by its number in the conversation's import, from 1,
//! and an export by its sequence.

use std::collections::BTreeMap;

use roost_protocol::CompactString;
use roost_protocol::current::{
    Attachment, ConversationKind, Profile, RelationsPage, Retention, Role, Terms,
};
use roost_protocol::schema::{Data, PageLimit};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::PathTemplate;

pub const IMPORTS_PATH: &str = "/v1/imports";
pub const IMPORT_PATH: PathTemplate<1> = PathTemplate::new("/v1/imports/{id}");
pub const IMPORT_LOOKUP_PATH: &str = "/v1/import-lookup";
pub const CONVERSATION_EXPORT_PATH: PathTemplate<1> =
    PathTemplate::new("/v1/conversations/{id}/export");

/// Most users, relations and conversations in one request, together.
pub const MAX_IMPORT_ENTRIES: usize = 100;

/// The key under which a group or channel without one is exported. Other clusters have the same IDs, but not at the same times.
pub fn export_key(id: &str, created_at_ms: u64) -> String {
    format!("{id}@{created_at_ms}")
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// A part of an import, with at most 100 entries in its lists together. It can be repeated at any time.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportRequest {
    /// Users. An existing profile stays.
    #[serde(default, skip_serializing_if = "is_default")]
    pub users: Vec<ImportUser>,
    /// Additions to relations.
    #[serde(default, skip_serializing_if = "is_default")]
    pub relations: Vec<ImportRelation>,
    /// The next part of each conversation.
    #[serde(default, skip_serializing_if = "is_default")]
    pub conversations: Vec<ImportPart>,
}

/// A user to import.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportUser {
    /// Its ID.
    pub id: String,
    /// Its profile.
    #[serde(default, skip_serializing_if = "is_default")]
    pub profile: Profile,
}

/// What another user is to a user.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportRelation {
    /// The user.
    pub user: String,
    /// The other one.
    pub other: String,
    /// Whether they are each other's contacts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub contact: bool,
    /// Whether the user has asked for that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub asked: bool,
    /// What it said when it asked.
    #[serde(default, skip_serializing_if = "is_default")]
    pub text: Option<String>,
    /// The user's own name for the other.
    #[serde(default, skip_serializing_if = "is_default")]
    pub remark: Option<String>,
    /// Whether the user blocks the other.
    #[serde(default, skip_serializing_if = "is_default")]
    pub blocked: bool,
}

/// Names a conversation without its ID.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportSource {
    /// What it is.
    pub kind: ConversationKind,
    /// The key of a group or channel.
    #[serde(default, skip_serializing_if = "is_default")]
    pub key: Option<String>,
    /// The two users of a direct conversation.
    #[serde(default, skip_serializing_if = "is_default")]
    pub users: Vec<String>,
}

/// The next messages and members of a conversation. It is ignored unless the import is at `after` and `after_hash`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportPart {
    /// Which conversation.
    pub source: ImportSource,
    /// How many messages were imported before; 0 creates the conversation, and holds it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub after: u64,
    /// The `hash` of the previous part.
    #[serde(default, skip_serializing_if = "is_default")]
    pub after_hash: String,
    /// Any hash of all messages so far, as up to 32 hexadecimal digits.
    #[serde(default, skip_serializing_if = "is_default")]
    pub hash: String,
    /// At most 500, in the order of their times.
    #[serde(default, skip_serializing_if = "is_default")]
    pub messages: Vec<ImportMessage>,
    /// Ends the hold. No messages can follow it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub description: Option<ImportDescription>,
    /// At most 250, with the description or after it. The owner is the first.
    #[serde(default, skip_serializing_if = "is_default")]
    pub members: Vec<ImportMember>,
    /// Whether these are the last members.
    #[serde(default, skip_serializing_if = "is_default")]
    pub last: bool,
}

/// A message with its own time. The other fields are those of `send`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportMessage {
    /// It need not be a member.
    pub sender: String,
    /// Its ID in the old system.
    pub client_id: String,
    /// When it was sent, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub body: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub body_base64: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub content_type: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub reply_to: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub thread: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub mentions: Vec<String>,
    #[schema(value_type = Data)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub data: BTreeMap<CompactString, CompactString>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub silent: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub system: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub notify: bool,
    /// When it was last edited.
    #[serde(default, skip_serializing_if = "is_default")]
    pub edited_at_ms: Option<u64>,
    /// When its own lifetime ends.
    #[serde(default, skip_serializing_if = "is_default")]
    pub expires_at_ms: Option<u64>,
    /// Each different reaction.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reactions: Vec<ImportReaction>,
    /// The IDs of files that the sender owns.
    #[serde(default, skip_serializing_if = "is_default")]
    pub files: Vec<String>,
}

/// A reaction to a message.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportReaction {
    /// An emoji, or the application's own word.
    pub reaction: String,
    /// Who reacts with it.
    pub users: Vec<String>,
}

/// A conversation's own fields.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportDescription {
    /// When it was created, in milliseconds since the Unix epoch.
    pub created_at_ms: u64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub picture: Option<String>,
    #[schema(value_type = Data)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub data: BTreeMap<CompactString, CompactString>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub terms: Terms,
    #[serde(default, skip_serializing_if = "is_default")]
    pub retention: Retention,
    /// Its pinned messages.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pins: Vec<u64>,
    /// Who may not join it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub banned: Vec<String>,
}

/// A member with its positions and preferences.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportMember {
    /// The user.
    pub user: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub role: Role,
    /// When it joined, in milliseconds since the Unix epoch.
    pub joined_at_ms: u64,
    /// The newest message that it has read.
    #[serde(default, skip_serializing_if = "is_default")]
    pub read: u64,
    /// The newest message that it has cleared; at most `read`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cleared_to: u64,
    /// Only in an import: the newest message from before it joined; at most `read`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub joined_after: u64,
    /// Only in an import: its own newest 1,000 messages above `read`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub own: Vec<u64>,
    /// Only in an import: the newest 100 messages above `read` that mention it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mentions: Vec<u64>,
    /// Until when it may not write.
    #[serde(default, skip_serializing_if = "is_default")]
    pub muted_until_ms: Option<u64>,
    /// Whether its notifications are off.
    #[serde(default, skip_serializing_if = "is_default")]
    pub quiet: bool,
    /// Whether only mentions notify it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mentions_only: bool,
    /// Whether the conversation is at the top of its list.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pinned: bool,
    /// Whether the conversation is out of its list until the next message.
    #[serde(default, skip_serializing_if = "is_default")]
    pub hidden: bool,
}

/// `absent`: there is no such conversation. `exists`: there is one that was not imported. `held`: it takes messages, and has no
/// members. `opening`: it takes members. `done`: its import has ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ImportStage {
    #[default]
    Absent,
    Exists,
    Held,
    Opening,
    Done,
}

/// How far a conversation's import is.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportState {
    pub stage: ImportStage,
    /// The conversation's ID, unless it is absent.
    #[serde(default, skip_serializing_if = "is_default")]
    pub id: String,
    pub kind: ConversationKind,
    /// Its key.
    #[serde(default, skip_serializing_if = "is_default")]
    pub key: Option<String>,
    /// How many messages were imported.
    pub messages: u64,
    /// Their hash, without leading zeros.
    pub hash: String,
    /// What is added to a message's number to give its sequence.
    pub base: u64,
}

/// The states of some imports.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportStates {
    pub imports: Vec<ImportState>,
    /// The next page's `after`, if there may be more.
    #[serde(default, skip_serializing_if = "is_default")]
    pub next: Option<String>,
}

/// Which unfinished imports to list.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[non_exhaustive]
pub struct ImportsQuery {
    /// The previous page's `next`.
    pub after: Option<String>,
    /// The most elements wanted.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
}

/// What an importer needs to know beforehand, with at most 100 entries in its lists together.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportLookup {
    #[serde(default, skip_serializing_if = "is_default")]
    pub users: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub conversations: Vec<ImportSource>,
    /// The disk space that the import needs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub bytes: u64,
    /// A user whose relations are wanted. Unlike a URL, this can name every user.
    #[serde(default, skip_serializing_if = "is_default")]
    pub relations_of: Option<String>,
    /// The `next` of the previous page of its relations.
    #[serde(default, skip_serializing_if = "is_default")]
    pub relations_after: Option<String>,
}

/// What a lookup found, in the order of its lists.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportFacts {
    pub users: Vec<ImportUserFacts>,
    pub conversations: Vec<ImportState>,
    /// A page of the relations that were asked for.
    #[serde(default, skip_serializing_if = "is_default")]
    pub relations: Option<RelationsPage>,
    /// Whether every voter has the disk space.
    pub has_space: bool,
    /// The setting `max_file_size`.
    pub max_file_bytes: u64,
    /// The cluster's time.
    pub now_ms: u64,
}

/// What the cluster has of a user.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ImportUserFacts {
    /// Whether an import refuses it as deleted.
    pub deleted: bool,
    pub profile: Profile,
    /// Its picture, if that is a file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub picture: Option<ExportedFile>,
    /// What is left of its quota for files.
    pub free_bytes: u64,
}

/// Where an export continues.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[non_exhaustive]
pub struct ExportQuery {
    /// The last message of the previous page.
    pub after: Option<u64>,
    /// The last member of the previous page. No messages follow it.
    pub after_member: Option<String>,
    /// The most messages, and the most members, wanted.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
}

/// A page of a conversation's export: first all messages, then all members.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ExportPage {
    pub source: ImportSource,
    pub description: ImportDescription,
    /// Its picture, if that is a file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub picture: Option<ExportedFile>,
    /// Whether an import holds it.
    pub held: bool,
    pub messages: Vec<ExportedMessage>,
    pub members: Vec<ImportMember>,
    /// Whether there are more.
    pub more: bool,
}

/// A message in an export.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ExportedMessage {
    pub seq: u64,
    /// Its fields, without `files`.
    pub message: ImportMessage,
    /// Its files, without removed ones.
    #[serde(default, skip_serializing_if = "is_default")]
    pub files: Vec<ExportedFile>,
}

/// A file in an export.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ExportedFile {
    pub file: Attachment,
    #[serde(default, skip_serializing_if = "is_default")]
    pub thumbnail: Option<Attachment>,
}
