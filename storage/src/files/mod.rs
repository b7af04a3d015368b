//! Replicated metadata of uploaded files. Their contents are stored outside the log, in chunks called
//! [parts](crate::parts).

pub(crate) mod model;
mod limits;
pub(crate) mod keys;
mod command;
pub(crate) mod uploads;
mod attempts;
pub(crate) mod awaited;
pub(crate) mod holders;
pub(crate) mod removal;
pub(crate) mod protection;
pub(crate) mod preserved;
pub(crate) mod backups;
pub mod bucket;
pub(crate) mod query;
mod lists;
pub(crate) mod gc_index;
mod jobs;
pub(crate) mod check;

pub use self::awaited::{Due, FileCopy, MAX_UNASKED_BYTES};
pub use self::backups::{BackupHold, BackupNeed, LOG_HOLD};
pub use self::command::FileCommand;
pub use self::jobs::FileSearch;
pub use self::limits::{
    DELIVERED_FILE_MS, DROPPED_PARTS, FILE_OVERHEAD_BYTES, FILES_PER_STEP, MAX_BACKUP_HOLDS,
    MAX_CHECKED_CONVERSATIONS, MAX_FILE_NAME_BYTES, MAX_FILES_PER_MESSAGE, MAX_PART_BYTES,
    MAX_PARTS, MAX_PARTS_PER_COMMAND, MAX_UPLOAD_ATTEMPTS, MAX_UPLOAD_METADATA_BYTES,
    STALLED_UPLOAD_MS, UNSENT_FILE_MS, UNSENT_GRACE_MS, UPLOAD_LEASE_MS,
};
pub use self::lists::{ConversationFiles, FileSpace};
pub use self::model::{
    Attachment, FileDetails, FileId, FileRecord, FileRef, FileUsage, Files, Holder, InvalidFileId,
    Keeping, PICTURE_PREFIX, Part, Upload,
};
pub use self::query::{SnapshotFile, files_of_snapshot, files_of_snapshot_file};
