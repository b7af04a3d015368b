//! HTTP API types for downloading and scheduling backups.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::PathTemplate;
use crate::cluster::LogPosition;

pub const BACKUP_PATH: &str = "/v1/backup";
pub const BACKUP_PART_PATH: PathTemplate<1> = PathTemplate::new("/v1/backup/parts/{name}");
pub const BACKUP_HOLD_PATH: PathTemplate<1> = PathTemplate::new("/v1/backup/holds/{id}");
pub const BACKUP_TRANSFER_PATH: PathTemplate<1> = PathTemplate::new("/v1/backup/transfers/{id}");
pub const BACKUPS_PATH: &str = "/v1/backups";

/// The 404 message for a part of a deleted file, as opposed to a temporarily unavailable part.
pub const FILE_DELETED: &str = "the file was deleted";

/// Where a download continues.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
pub struct BackupOffset {
    /// The bytes received so far; 0 begins a new backup.
    #[serde(default)]
    pub offset: u64,
}

/// What a backup is to contain.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct BackupRange {
    /// The last entry that an earlier file has, as `TERM-INDEX`: only the log after it is returned.
    pub after: Option<String>,
    /// With `after`: the file names the history that it belongs to, so that `roost restore` never applies it to another
    /// one. This is version 2 of the format, which earlier releases do not read.
    #[serde(default)]
    pub history: bool,
}

/// How long a backup's hold on files lasts unless renewed, in milliseconds.
pub const HOLD_MS: u64 = 120_000;

/// The files that a running backup needs, by the log entries that completed them. By default, all.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BackupHold {
    /// For an incremental backup: the index of the entry that it follows.
    pub after: Option<u64>,
    /// The index of the backup's last entry.
    pub upto: Option<u64>,
}

/// The schedule of automatic backups.
// Also the stored setting, whose bytes give its `ETag`: keep the order of the fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BackupSchedule {
    /// The destination: a directory on each node, or `s3://bucket/prefix`. Without it there are no backups.
    pub to: Option<String>,
    /// The interval of full backups, in milliseconds: at least a minute.
    pub every_ms: u64,
    /// The number of full backups to retain.
    pub keep: u32,
    /// The interval of incremental backups of the log: at least ten seconds. Without it only full backups are made.
    pub log_ms: Option<u64>,
    /// Whether they are encrypted with `backup.key` of each node's key directory.
    pub encrypt: bool,
    /// The reason, if backups are paused.
    pub paused: Option<String>,
}

/// The schedule, and the results of the last backups.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Backups {
    /// The schedule.
    #[serde(flatten)]
    pub schedule: BackupSchedule,
    /// The ID in the names of this cluster's backup files. A restored cluster has a new one.
    pub cluster: Option<String>,
    /// The result of the last full backup.
    pub last: Option<BackupOutcome>,
    /// The result of the last incremental backup.
    pub last_log: Option<BackupOutcome>,
}

/// The result of a scheduled backup.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct BackupOutcome {
    /// When, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The node that made it.
    pub node: u64,
    /// The destination.
    pub to: String,
    /// The file. There is none after a failure, or where the log had nothing new.
    pub name: Option<String>,
    /// Why the backup failed, which uploaded files it lacks, or why older backups were not removed.
    pub error: Option<String>,
    /// The last log entry in the backup.
    pub upto: Option<LogPosition>,
}

/// The health of scheduled backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupHealth {
    /// The overall state.
    pub state: BackupState,
    /// When the last successful full backup began, in milliseconds since the Unix epoch.
    pub last_ms: Option<u64>,
    /// Why they are failing or paused, or what a pending one lacks.
    pub reason: Option<String>,
}

/// `pending` until the first backup to this destination has succeeded, and while uploaded files are being copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum BackupState {
    /// The last backup succeeded, and the next is not overdue.
    Ok,
    /// The destination has not received its first backup yet, or not all files of the newest one.
    Pending,
    /// An operator or a restore has paused them.
    Paused,
    /// Also stands for states of later releases.
    #[serde(other)]
    Failing,
}
