//! Uploads, downloads and signed URLs.

use roost_protocol::schema::{ClientId, Id, PageLimit, Seq};
use roost_protocol::{Attachment, CompactString};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::PathTemplate;

pub const FILES_PATH: &str = "/v1/files";
pub const FILE_PATH: PathTemplate<1> = PathTemplate::new("/v1/files/{id}");
pub const SIGNED_FILE_PATH: PathTemplate<1> = PathTemplate::new("/v1/files/{id}/signed");
pub const FILE_URLS_PATH: &str = "/v1/file-urls";
pub const FILE_USAGE_PATH: &str = "/v1/file-usage";
pub const FILE_QUOTA_PATH: PathTemplate<1> = PathTemplate::new("/v1/users/{user}/file-quota");
pub const UPLOADS_PATH: &str = "/v1/uploads";
pub const UPLOAD_PATH: PathTemplate<1> = PathTemplate::new("/v1/uploads/{id}");

/// The metadata of an upload.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
pub struct NewFile {
    /// Its name, of at most 255 bytes. In a form, the default is the field's file name.
    #[param(value_type = Option<String>)]
    pub name: Option<CompactString>,
    /// Its media type. The default is the `Content-Type` of the body or the form's field.
    #[param(value_type = Option<String>)]
    pub content_type: Option<CompactString>,
    /// Its length in bytes. Required with a form; otherwise the default is `Content-Length`.
    pub size: Option<u64>,
    /// An idempotency key: a repeated upload gives the same file, for as long as that exists.
    #[param(value_type = Option<ClientId>)]
    pub client_id: Option<CompactString>,
    /// The width of a picture or video, in pixels.
    pub width: Option<u32>,
    /// Its height.
    pub height: Option<u32>,
    /// How long a recording lasts, in milliseconds.
    pub duration_ms: Option<u64>,
    /// The ID of a small picture of it, which the same user has uploaded.
    #[param(value_type = Option<String>)]
    pub thumbnail: Option<CompactString>,
    /// For a backend: the user who owns it.
    #[param(value_type = Option<Id>)]
    pub user: Option<CompactString>,
}

/// A file that is stored on a majority of the nodes. Send it within a day, or it is deleted.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Uploaded {
    /// The file.
    pub file: Attachment,
}

impl From<Attachment> for Uploaded {
    fn from(file: Attachment) -> Self {
        Self { file }
    }
}

/// The message, conversation or profile through which a reader may access a file. Without one, a user reads only its own
/// unsent files.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams, ToSchema)]
pub struct FilePlace {
    /// The conversation of a message that has the file; or, without `seq`, whose picture it is.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(value_type = Option<Id>)]
    #[schema(value_type = Id)]
    pub conversation: Option<CompactString>,
    /// That message's sequence.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Seq)]
    pub seq: Option<u64>,
    /// The user whose picture it is.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(value_type = Option<Id>)]
    #[schema(value_type = Id)]
    pub profile: Option<CompactString>,
    /// Whether to read the file's thumbnail instead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[param(required = false)]
    pub thumbnail: bool,
    /// For a backend: the user as whom it reads.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[param(value_type = Option<Id>)]
    #[schema(value_type = Id)]
    pub user: Option<CompactString>,
}

/// A requested file, with the context that grants access to it.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct WantedFile {
    /// The file's ID.
    #[schema(value_type = String)]
    pub id: CompactString,
    /// The context that grants access.
    #[serde(flatten)]
    pub place: FilePlace,
}

/// The files to get URLs for.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct WantedUrls {
    /// At most 100.
    pub files: Vec<WantedFile>,
}

/// URLs that need no token.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct FileUrls {
    /// One for each file, in their order, relative to any node; `null` where the caller cannot read the file.
    pub urls: Vec<Option<String>>,
    /// For how long they are valid at least, in milliseconds.
    pub valid_ms: u64,
    /// For each file, whether its bytes have yet to cross a site's link. It is omitted if none waits.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<Option<FileWaiting>>,
}

/// Why a file cannot be read yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum FileWaiting {
    /// Its bytes are on their way.
    Coming,
    /// They come once somebody tries to download it.
    OnRequest,
}

/// The query of a signed URL.
#[derive(Debug, Clone, Deserialize, IntoParams)]
pub struct Signed {
    /// The signed grant from `POST /v1/file-urls`.
    pub grant: String,
}

/// Which version of a part a backup needs.
#[derive(Debug, Clone, Deserialize, IntoParams)]
pub struct PartChecksum {
    /// Its XXH3-128, in hexadecimal.
    pub checksum: String,
    /// Whether a full backup names it.
    #[serde(default)]
    #[param(required = false)]
    pub full: bool,
    /// For an incremental backup: the index of the entry that it follows.
    pub after: Option<u64>,
}

/// A node's file replication status.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct FileCheck {
    /// The cluster's files.
    pub files: u64,
    /// The disk space that they take at this node, in bytes.
    pub bytes: u64,
    /// Files of which this node may still lack parts.
    pub pending: u64,
    /// Parts that were found corrupt since the node started. They are fetched from other nodes.
    pub corrupt: u64,
    /// Parts of which no reachable node has an intact copy.
    pub unavailable: u64,
}

/// Selects files by owner.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct FileOwner {
    /// For a backend: the user who uploaded them.
    #[param(value_type = Option<Id>)]
    pub user: Option<CompactString>,
}

/// Which files to list. A user gets its own, and a backend by default all.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct FilesQuery {
    /// For a backend: only those that this user uploaded.
    #[param(value_type = Option<Id>)]
    pub user: Option<CompactString>,
    /// For a backend: only this conversation's picture and the files of its messages, the oldest first.
    #[param(value_type = Option<Id>)]
    pub conversation: Option<CompactString>,
    /// The previous page's `next`.
    pub after: Option<String>,
    /// Maximum page size. A page may be shorter and still have `more`. It never splits the files of one message.
    #[param(value_type = Option<PageLimit>)]
    pub limit: Option<u32>,
}

/// A file's lifecycle state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum FileState {
    /// Not all of its bytes have arrived.
    #[default]
    Uploading,
    /// Uploaded, but not referenced yet.
    Unsent,
    /// Referenced by a message, as a picture, or as another file's thumbnail.
    InUse,
}

/// A file in a list.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct StoredFile {
    /// The file.
    pub file: Attachment,
    /// Who uploaded it; none once that user is deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Id)]
    pub user: Option<CompactString>,
    /// The file's lifecycle state.
    pub state: FileState,
    /// When it is deleted unless it is sent, in milliseconds since the Unix epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub expires_at_ms: Option<u64>,
    /// In a conversation's list: the message that has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Seq)]
    pub seq: Option<u64>,
}

/// A page of files.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct FilesPage {
    /// The files.
    pub files: Vec<StoredFile>,
    /// Whether there may be more.
    pub more: bool,
    /// The next page's `after`; none when there is no more.
    #[schema(required)]
    pub next: Option<String>,
}

/// File storage usage of one user, or of all users.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct FileUsage {
    /// The number of files.
    pub files: u64,
    /// Bytes charged to the quota: the declared sizes, plus 4 KiB per file.
    pub used_bytes: u64,
    /// The user's quota; without a user, the default.
    pub quota_bytes: u64,
    /// Whether that quota was set for this user.
    pub custom_quota: bool,
}

/// A user's own quota.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct FileQuota {
    /// In bytes; `null` returns to the setting `file_quota`.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(required)]
    pub quota_bytes: Option<u64>,
}
