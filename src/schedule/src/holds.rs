//! Gives backups access to uploaded files: reads their parts, and sets holds, which are leases that defer file deletion.

use std::time::Duration;

use bytes::Bytes;
use roost_api::Deleted;
use roost_api::backups::{BackupHold, FILE_DELETED, HOLD_MS};
use roost_api::files::PartChecksum;
use roost_backups::{Fetched, Name, Record, Schedule, schedule_key};
use roost_cluster::FileError;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Command;
use roost_storage::files::bucket::Stage;
use roost_storage::files::{FileCommand, LOG_HOLD, Part};
use roost_storage::parts::PartName;

use super::backlog::Lane;
use crate::ScheduledBackups;
use crate::needs::Admin;
use crate::needs::Core;
use crate::needs::errors::{bad_request, error, submit_error};
use crate::needs::settings::read;

/// How long deleted files are kept for a paused or failing schedule: under disk pressure, and at most.
const STALLED_HOLD_LIMITS: (Duration, Duration) =
    (Duration::from_secs(30), Duration::from_secs(10 * 60));

pub(super) const RENEW_INTERVAL: Duration = Duration::from_millis(HOLD_MS / 4);
/// How long deleted files are kept for a log backup that is overdue for another reason, such as a slow full backup.
const OVERDUE_MS: u64 = 24 * 60 * 60 * 1_000;
/// Bytes of deleted files, charged to no quota, above which an incremental backup runs early.
const MAX_UNCHARGED_BYTES: u64 = 64 * 1024 * 1024;

impl ScheduledBackups {
    /// Sets the hold of a running backup.
    pub async fn set_backup_hold(
        &self,
        _: &Admin,
        id: u32,
        hold: BackupHold,
    ) -> Result<BackupHold, ErrorBody> {
        set_running(self, id, Some(hold)).await.map(|()| hold)
    }

    /// Releases the hold of a running backup.
    pub async fn end_backup_hold(&self, _: &Admin, id: u32) -> Result<Deleted, ErrorBody> {
        set_running(self, id, None).await?;
        Ok(Deleted { deleted: true, applied: self.cluster().applied() })
    }

    /// The bytes of a part that a backup names, also if its file was deleted since.
    pub async fn backup_part(
        &self,
        _: &Admin,
        name: &str,
        request: &PartChecksum,
    ) -> Result<Bytes, ErrorBody> {
        let missing = || error(ErrorCode::NotFound, "file not found");
        let name = PartName::parse(name).ok_or_else(missing)?;
        let checksum = u128::from_str_radix(&request.checksum, 16)
            .map_err(|_| bad_request("`checksum` is not hexadecimal"))?;
        let part = Part { attempt: name.attempt, len: name.len, checksum };
        let read = match request.full || request.after.is_some() {
            true => self.cluster().part_to_save(name, part, request.after).await,
            false => self.cluster().part_for_backup(name, part).await,
        };
        match found(read)? {
            Fetched::Bytes(bytes) => Ok(bytes),
            Fetched::Deleted => Err(error(ErrorCode::NotFound, FILE_DELETED)),
            Fetched::Lost => Err(missing()),
        }
    }
}

/// Distinguishes a missing part from a read failure.
pub(super) fn found(read: Result<Bytes, FileError>) -> Result<Fetched, ErrorBody> {
    match read {
        Err(FileError::Submit(why)) => Err(submit_error(&why)),
        Err(FileError::Bucket(why)) => {
            Err(error(ErrorCode::NotAvailable, format!("the file bucket cannot be read: {why}")))
        }
        Err(FileError::Erased(_)) => Ok(Fetched::Deleted),
        read => Ok(read.map_or(Fetched::Lost, Fetched::Bytes)),
    }
}

/// Commits a hold and applies it here.
async fn commit(service: &Core, hold: FileCommand) -> Result<(), ErrorBody> {
    let done = service.propose(Command::File(hold), service.deadline()).await;
    service.reads.wait(done.map_err(|why| submit_error(&why))?.index, service.deadline()).await
}

/// Sets or ends the hold of a running backup. A cluster without files needs none.
pub(super) async fn set_running(
    service: &Core,
    id: u32,
    hold: Option<BackupHold>,
) -> Result<(), ErrorBody> {
    // Offset the ID past those of the cluster's internal holds.
    let id = 1 << 32 | u64::from(id);
    service.read_barrier().await?;
    let is_needed = service.reads.view(move |view| {
        Ok(view.backup_holds()?.contains_key(&id) || view.file_usage(None)?.files > 0)
    });
    if !is_needed.await? {
        return Ok(());
    }
    let BackupHold { after, upto, .. } = hold.unwrap_or_default();
    let entries = after.map_or(0, |after| after.saturating_add(1))..=upto.unwrap_or(u64::MAX);
    commit(service, FileCommand::Hold { id, entries, ttl_ms: hold.map_or(0, |_| HOLD_MS) }).await
}

/// The hold for the log after an entry that was saved `age_ms` ago.
fn log_hold(saved: u64, log_ms: u64, age_ms: u64) -> FileCommand {
    let ttl_ms = log_ms.saturating_add(OVERDUE_MS).saturating_sub(age_ms);
    FileCommand::Hold { id: LOG_HOLD, entries: saved + 1..=u64::MAX, ttl_ms }
}

/// Holds the files from now on, before the full backup that starts a chain.
pub(super) async fn begin_log(service: &Core, log_ms: u64) -> Result<(), ErrorBody> {
    commit(service, log_hold(service.cluster().applied(), log_ms, 0)).await
}

/// Whether deleted files take so much disk space that they should not wait for the log's interval.
pub(super) async fn holds_too_much_space(service: &Core) -> bool {
    let stored = service.cluster().file_status().bytes;
    let is_too_much = service.reads.view(move |view| {
        let charged = view
            .file_usage(None)?
            .charged()
            .saturating_sub(view.bucket()?.total(&[Stage::Moved]).bytes);
        Ok(stored.saturating_sub(charged) > MAX_UNCHARGED_BYTES
            && !view.kept_files(None, 1)?.is_empty())
    });
    is_too_much.await.unwrap_or(false)
}

/// Moves the log's hold up to what is saved. Ends it with the schedule, or if that has been stalled for too long.
pub(super) async fn update_log_hold(
    service: &Core,
    schedule: &Schedule,
    stalled_for: Duration,
) -> Result<(), ErrorBody> {
    if log_hold_update(service, schedule, stalled_for).await?.is_some() {
        // A new leader may not have applied the newest schedule.
        service.read_barrier().await?;
        if let Some(hold) = log_hold_update(service, schedule, stalled_for).await? {
            commit(service, hold).await?;
        }
    }
    Ok(())
}

async fn log_hold_update(
    service: &Core,
    observed_schedule: &Schedule,
    stalled_for: Duration,
) -> Result<Option<FileCommand>, ErrorBody> {
    // `stalled_for` says nothing of a schedule that was resumed or changed since.
    let Some(schedule) =
        read::<Schedule>(service, schedule_key()).await?.filter(|it| it == observed_schedule)
    else {
        return Ok(None);
    };
    let current_hold = service.reads.view(|view| view.backup_holds()).await?.remove(&LOG_HOLD);
    let should_release = |stalled_for| async move {
        stalled_for >= STALLED_HOLD_LIMITS.1
            || stalled_for >= STALLED_HOLD_LIMITS.0 && holds_too_much_space(service).await
    };
    let (backlog, must_release) =
        (Lane::Log.backlog(service, &schedule), should_release(stalled_for).await);
    let Some(log_ms) = schedule.to.and(schedule.log_ms).filter(|_| !must_release) else {
        return Ok(current_hold.map(|hold| FileCommand::Hold {
            id: LOG_HOLD,
            entries: hold.entries,
            ttl_ms: 0,
        }));
    };
    // `about()` returns the metadata key under which a type is stored.
    let tip = read::<Record>(service, Record::about()).await?.and_then(|record| record.tip);
    let uncopied = match backlog {
        Some(it)
            if it.error.is_some()
                && should_release(Duration::from_millis(
                    service.cluster().unix_ms().saturating_sub(it.since_ms),
                ))
                .await =>
        {
            None
        }
        backlog => backlog.and_then(|it| it.entries.after),
    };
    let hold = tip.and_then(|tip| {
        let saved = tip.upto.index.min(uncopied.unwrap_or(u64::MAX));
        let age_ms = service.cluster().unix_ms().saturating_sub(Name::parse(&tip.name)?.time_ms);
        current_hold
            .is_none_or(|hold| *hold.entries.start() <= saved)
            .then(|| log_hold(saved, log_ms, age_ms))
    });
    Ok(hold.filter(|hold| matches!(hold, FileCommand::Hold { ttl_ms: 1.., .. })))
}
