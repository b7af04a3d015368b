//! HTTP API types for choosing where uploaded files are stored: on the nodes' disks, or in an S3 bucket.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

pub const FILE_STORE_PATH: &str = "/v1/file-store";
pub const FILE_STORE_CHECK_PATH: &str = "/v1/file-store/check";
pub const FILE_STORE_REPAIR_PATH: &str = "/v1/file-store/repair";

/// A change of the file store setting. Omitted fields are unchanged.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct FileStoreChange {
    /// `s3://BUCKET/PREFIX`, or `disk` to bring all files back.
    pub to: Option<String>,
    /// The delay between a file's first send and its move to the bucket. Initially seven days.
    pub after_ms: Option<u64>,
    /// Whether the objects are encrypted. Off at first.
    pub encrypt: Option<bool>,
    /// Leaves the objects of deleted and returned files in a bucket that cannot be reached any more.
    #[serde(default)]
    pub abandon: bool,
}

/// The setting, and where the files are.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct FileStore {
    /// `s3://BUCKET/PREFIX` or `disk`.
    pub to: String,
    /// The delay between a file's first send and its move to the bucket.
    pub after_ms: u64,
    /// Whether the objects are encrypted.
    pub encrypt: bool,
    /// The folder of this cluster's objects, once a bucket was named.
    #[schema(required)]
    pub folder: Option<String>,
    /// The folder that they are still being copied from, after a change of the bucket or the encryption.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub previous_folder: Option<String>,
    /// The disk space that files take at this node.
    pub disk_bytes: u64,
    /// The files in the bucket.
    pub bucket_files: u64,
    /// The total size of the files in the bucket.
    pub bucket_bytes: u64,
    /// The files that have yet to move or return, including those that are too young, and an estimate of those in the previous folder.
    pub waiting_files: u64,
    /// The total size of the waiting files.
    pub waiting_bytes: u64,
    /// The files whose objects have yet to be deleted.
    pub deleting_files: u64,
    /// Current errors, each with its node.
    pub errors: Vec<String>,
}

/// Options for checking the bucket's objects against the file records.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
pub struct FileStoreCheckQuery {
    /// The previous page's `next`.
    pub after: Option<String>,
    /// Downloads each object and verifies its checksum, instead of comparing its length.
    #[serde(default)]
    pub read: bool,
}

/// A page of the comparison. An object's name begins with its file's ID.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct FileStoreCheck {
    /// How many objects are as expected.
    pub intact: u64,
    /// The objects that are missing or corrupt.
    pub lost: Vec<String>,
    /// The objects that belong to no file.
    pub orphans: Vec<String>,
    /// The next page's `after`; `null` at the end.
    #[schema(required)]
    pub next: Option<String>,
}

/// Which objects to repair, and from where.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct FileStoreRepair {
    /// The backups: a directory on this node, or `s3://BUCKET/PREFIX`. By default, the schedule's.
    pub backups: Option<String>,
    /// The previous page's `next`.
    pub after: Option<String>,
    /// Also downloads the objects of the right length, and verifies their checksums.
    #[serde(default)]
    pub read: bool,
}

/// A page of a repair.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct FileStoreRepaired {
    /// The objects that were written again.
    pub repaired: Vec<String>,
    /// The objects that the backups lack too.
    pub lost: Vec<String>,
    /// The next page's `after`; `null` at the end.
    #[schema(required)]
    pub next: Option<String>,
}
