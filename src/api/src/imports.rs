//! HTTP request and response types for `roost import` and `roost export`. `docs/import-format.md`
//! describes the file format.
//!
//! Times are in milliseconds since the Unix epoch. An import names a message by its number in the conversation's import, from 1,
//! and an export by its sequence.

mod export;

use std::collections::BTreeMap;

use roost_protocol::schema::{Data, PageLimit};
use roost_protocol::{
    CompactString, ConversationKind, Profile, RelationsPage, Retention, Role, Terms,
};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

pub use self::export::{
    ExportPage, ExportQuery, ExportedFile, ExportedMessage, Loss, PageQuery, PreservedMessage,
    PreservedPage, TakenPart,
};
use crate::PathTemplate;

pub const IMPORTS_PATH: &str = "/v1/imports";
pub const IMPORT_PATH: PathTemplate<1> = PathTemplate::new("/v1/imports/{id}");
pub const IMPORT_LOOKUP_PATH: &str = "/v1/import-lookup";
pub const CONVERSATION_EXPORT_PATH: PathTemplate<1> =
    PathTemplate::new("/v1/conversations/{id}/export");

pub const PRESERVED_PATH: PathTemplate<1> = PathTemplate::new("/v1/conversations/{id}/preserved");
pub const TAKEN_PART_PATH: PathTemplate<1> =
    PathTemplate::new("/v1/users/{user}/all-conversations");

/// Maximum users, relations and conversations in one request, together.
pub const MAX_IMPORT_ENTRIES: usize = 100;

/// The export key of a group or channel that has no key. The creation time distinguishes it from
/// conversations with the same ID in other clusters.
pub fn export_key(id: &str, created_at_ms: u64) -> String {
    format!("{id}@{created_at_ms}")
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// An idempotent batch of an import, with at most 100 list entries in total.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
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
    /// The IDs of `unused` imports to delete first. Their files stay for a day, as unsent uploads.
    #[serde(default, skip_serializing_if = "is_default")]
    pub discard: Vec<String>,
    /// If given, `discard` is ignored unless this is still the `id_counter` of a lookup.
    #[serde(default, skip_serializing_if = "is_default")]
    pub if_id_counter: Option<u64>,
}

/// A user to import.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ImportUser {
    /// Its ID.
    pub id: String,
    /// Its profile.
    #[serde(default, skip_serializing_if = "is_default")]
    pub profile: Profile,
    /// Whether the profile replaces one that is still as it was imported.
    #[serde(default, skip_serializing_if = "is_default")]
    pub replace: bool,
    /// Each is imported once.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restrictions: ImportRestrictions,
}

/// A user's restrictions.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ImportRestrictions {
    /// Whether it is suspended.
    #[serde(default, skip_serializing_if = "is_default")]
    pub suspended: bool,
    /// Its tokens from up to this time are revoked.
    #[serde(default, skip_serializing_if = "is_default")]
    pub signed_out_at_ms: Option<u64>,
    /// Revocation times by device.
    #[serde(default, skip_serializing_if = "is_default")]
    pub signed_out_devices: BTreeMap<String, u64>,
    /// Its own quota for files, in bytes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub file_quota: Option<u64>,
    /// When it was deleted.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deleted_at_ms: Option<u64>,
    /// Whether the ID is a placeholder for a deleted user in retained messages.
    #[serde(default, skip_serializing_if = "is_default")]
    pub stand_in: bool,
    /// The identity provider's account that alone signs in as this user: a hash, as 32 hexadecimal digits.
    #[serde(default, skip_serializing_if = "is_default")]
    pub account: Option<String>,
    /// Whether it is a guest.
    #[serde(default, skip_serializing_if = "is_default")]
    pub guest: bool,
    /// When a guest's access ends.
    #[serde(default, skip_serializing_if = "is_default")]
    pub guest_until_ms: Option<u64>,
    /// Whether it is a program.
    #[serde(default, skip_serializing_if = "is_default")]
    pub bot: bool,
    /// The note of a legal hold on it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub legal_hold: Option<String>,
}

/// A user's relation to another.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ImportRelation {
    /// The user.
    pub user: String,
    /// The other one.
    pub other: String,
    /// Whether they are each other's contacts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub contact: bool,
    /// Whether the user sent a contact request.
    #[serde(default, skip_serializing_if = "is_default")]
    pub asked: bool,
    /// The contact request's text.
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
pub struct ImportSource {
    /// Its type.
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
    /// With `after` 0: takes the place of an `empty` conversation, whose members and description are removed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub adopt: bool,
    /// With `adopt`: the part is ignored unless the conversation still has this `restrictions_hash`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restrictions_hash: Option<String>,
    /// With the description: any hash of that and all members, as up to 32 hexadecimal digits.
    #[serde(default, skip_serializing_if = "is_default")]
    pub outline: String,
}

/// A message with its own time. The other fields are those of `send`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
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
    #[serde(default, skip_serializing_if = "is_default")]
    pub mention_all: bool,
    /// When it was last edited.
    #[serde(default, skip_serializing_if = "is_default")]
    pub edited_at_ms: Option<u64>,
    /// When its own lifetime ends.
    #[serde(default, skip_serializing_if = "is_default")]
    pub expires_at_ms: Option<u64>,
    /// Each different reaction.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reactions: Vec<ImportReaction>,
    /// The IDs of uploaded files.
    #[serde(default, skip_serializing_if = "is_default")]
    pub files: Vec<String>,
    /// Whether it was streamed, and is incomplete.
    #[serde(default, skip_serializing_if = "is_default")]
    pub interrupted: bool,
    /// Whether it was streamed and stopped, so that its sender cannot change it.
    #[serde(default, skip_serializing_if = "is_default", rename = "final")]
    pub is_final: bool,
}

/// A reaction to a message.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ImportReaction {
    /// An emoji, or the application's own word.
    pub reaction: String,
    /// Who reacts with it.
    pub users: Vec<String>,
}

/// A conversation's own fields.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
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
    /// The note of a legal hold on it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub legal_hold: Option<String>,
    /// Its label for members who have none of their own.
    #[serde(default, skip_serializing_if = "is_default")]
    pub label: Option<String>,
}

/// A member with its positions and preferences.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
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
    /// The newest message from before it joined; at most `read`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub joined_after: u64,
    /// Only in an import: its own newest 1,000 messages above `read`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub own: Vec<u64>,
    /// Only in an import: the newest 100 messages above `read` that mention it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mentions: Vec<u64>,
    /// When the mute ends.
    #[serde(default, skip_serializing_if = "is_default")]
    pub muted_until_ms: Option<u64>,
    /// Whether notifications are off.
    #[serde(default, skip_serializing_if = "is_default")]
    pub quiet: bool,
    /// Whether only mentions notify it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mentions_only: bool,
    /// Whether the member pinned the conversation.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pinned: bool,
    /// Whether the conversation is hidden until the next message.
    #[serde(default, skip_serializing_if = "is_default")]
    pub hidden: bool,
    /// Whether it has marked the conversation as unread.
    #[serde(default, skip_serializing_if = "is_default")]
    pub marked_unread: bool,
    /// Whether the user has left. The mute and cleared history apply on rejoining.
    #[serde(default, skip_serializing_if = "is_default")]
    pub left: bool,
    /// The member's own label for the conversation.
    #[serde(default, skip_serializing_if = "is_default")]
    pub label: Option<String>,
}

/// `absent`: there is no such conversation. `exists`: there is one that was not imported. `held`: it takes messages, and has no
/// members. `opening`: it takes members. `done`: its import has ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ImportStage {
    #[default]
    Absent,
    Exists,
    Held,
    Opening,
    Done,
}

/// A conversation's import progress.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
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
    /// The offset from a message's import number to its sequence.
    pub base: u64,
    /// In a list: a direct conversation's users, as far as they are known.
    #[serde(default, skip_serializing_if = "is_default")]
    pub users: Vec<String>,
    /// The hash of its description and members, if the import gave one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub outline: String,
    /// Whether nobody has written in it or changed it since its import.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unused: bool,
    /// Whether it has never had a message, so that an import can adopt it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub empty: bool,
    /// Whether an earlier import of it was deleted, other than by cancelling.
    #[serde(default, skip_serializing_if = "is_default")]
    pub erased: bool,
    /// If it is `empty`: a hash of its bans, mutes, terms and retention.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restrictions_hash: Option<String>,
}

/// The states of some imports.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ImportStates {
    pub imports: Vec<ImportState>,
    /// The next page's `after`, if there may be more.
    #[serde(default, skip_serializing_if = "is_default")]
    pub next: Option<String>,
}

/// Which unfinished imports to list.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ImportsQuery {
    /// The previous page's `next`.
    pub after: Option<String>,
    /// Maximum page size.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
    /// List the imports that have members instead.
    pub opened: Option<bool>,
}

/// A pre-import query, with at most 100 list entries in total.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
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
    /// Whether those relations have only the fields that an import has set.
    #[serde(default, skip_serializing_if = "is_default")]
    pub only_imported: bool,
    /// Asks for a page of the users with restrictions: empty at first, and then the previous `restricted_next`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restricted_after: Option<String>,
}

/// What a lookup found, in the order of its lists.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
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
    /// A page of the users with restrictions. One may come several times.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restricted: Vec<String>,
    /// Where that list continues.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restricted_next: Option<String>,
    /// Whether a deletion of a user is in progress.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deleting_users: bool,
    /// Changes whenever a user is deleted, or a group or channel is created.
    #[serde(default, skip_serializing_if = "is_default")]
    pub id_counter: Option<u64>,
}

/// A user's state in the cluster.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ImportUserFacts {
    /// Whether an import refuses it as deleted.
    pub deleted: bool,
    pub profile: Profile,
    /// Its picture, if that is a file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub picture: Option<ExportedFile>,
    /// Remaining file quota.
    pub free_bytes: u64,
    /// Whether the user exists.
    #[serde(default, skip_serializing_if = "is_default")]
    pub exists: bool,
    /// Whether it has any relation.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_relations: bool,
    /// When the name's previous owner was deleted.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reused_after_ms: Option<u64>,
    /// Whether its profile is as an import has set it; none if no import has offered one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub imported_profile: Option<bool>,
    /// The user's restrictions.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restrictions: ImportRestrictions,
}
