//! Reading a backup of the cluster's state, and scheduling automatic ones.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::{BoxStream, TryStreamExt as _, iter, once, try_unfold};
use roost_api::backups::{BackupOutcome, BackupRange, BackupSchedule, Backups};
use roost_backups::{ChannelWriter, Outcome, Record, schedule_key};
use roost_cluster::snapshot::{Recipient, Transfer};
use roost_cluster::{Cluster, host};
use roost_config::quote::{excerpt, is_control};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::LogPosition;
use tokio::sync::mpsc;

use super::backlog::Lane;
use super::destination;
use crate::ScheduledBackups;
use crate::needs::Admin;
use crate::needs::admin::status::log_position;
use crate::needs::admin::{ChangeError, Precondition, Tagged};
use crate::needs::errors::{bad_request, error};
use crate::needs::limits::{MAX_BACKUP_DESTINATION_BYTES, MAX_PAUSE_REASON_BYTES, check_text};
use crate::needs::settings;
use crate::needs::settings::change::change;

/// The shortest interval of full backups.
const MIN_INTERVAL_MS: u64 = 60_000;
/// The shortest interval of incremental backups.
const MIN_LOG_INTERVAL_MS: u64 = 10_000;

/// A backup file's bytes, as they are read.
type File = BoxStream<'static, io::Result<Bytes>>;

impl ScheduledBackups {
    /// Streams a consistent full backup with all acknowledged writes, or the log after an entry. A truncated file fails
    /// verification.
    pub async fn backup(&self, _: &Admin, range: BackupRange) -> Result<File, ErrorBody> {
        self.cluster().keep_parts_for_backup();
        self.read_barrier().await?;
        if let Some(after) = range.after {
            let entry = after.split_once('-').and_then(|(term, index)| {
                Some(LogPosition { term: term.parse().ok()?, index: index.parse().ok()? })
            });
            let invalid = || {
                bad_request(format!("`after`: \"{}\" is not a valid log position", excerpt(&after)))
            };
            return log_part(self.cluster().clone(), entry.ok_or_else(invalid)?, range.history)
                .await;
        }
        let (cluster, to) = (self.cluster().clone(), Recipient::Backup(rand::random()));
        // Nobody can resume it, so it ends with its stream.
        let begin = async move {
            cluster.outgoing().begin(to).await.inspect(|_| cluster.outgoing().close(to))
        };
        let cluster = self.cluster().clone();
        Ok(once(begin)
            .map_ok(|it| bytes_from(it, 0))
            .try_flatten()
            .inspect(move |_| cluster.keep_parts_for_backup())
            .boxed())
    }

    /// A full backup that can be resumed at an offset.
    pub async fn backup_transfer(
        &self,
        _: &Admin,
        id: u32,
        offset: u64,
    ) -> Result<File, ErrorBody> {
        let (outgoing, to) = (self.cluster().outgoing().clone(), Recipient::Backup(id.into()));
        if offset > 0 {
            let expired =
                || error(ErrorCode::NotFound, "this download has expired: begin a new one");
            let mut rest = bytes_from(outgoing.find(to).ok_or_else(expired)?, offset);
            // Read before the status is sent. A transfer that was released, or whose read fails, has ended.
            let first = rest.try_next().await.map_err(|_| expired())?;
            return Ok(iter(first.map(Ok)).chain(rest).boxed());
        }
        self.read_barrier().await?;
        Ok(once(async move { outgoing.begin(to).await })
            .map_ok(|it| bytes_from(it, 0))
            .try_flatten()
            .boxed())
    }

    /// The schedule, and the results of the last backups.
    pub async fn backup_schedule(&self, _: &Admin) -> Result<Tagged<Backups>, ErrorBody> {
        self.read_barrier().await?;
        let schedule = or_default(settings::read(self, schedule_key()).await?);
        let with_backlog = |lane: Lane| {
            let problem = lane.backlog(self, &schedule).and_then(|it| it.problem());
            |it: Outcome| outcome(Outcome { error: it.error.or(problem), ..it })
        };
        // `about()` returns the metadata key under which a type is stored.
        let last = settings::read(self, Outcome::about()).await?.map(with_backlog(Lane::Full));
        let last_log =
            settings::read(self, Outcome::about_part()).await?.map(with_backlog(Lane::Log));
        let record: Record = settings::read(self, Record::about()).await?.unwrap_or_default();
        let cluster = record.cluster(&self.cluster().store().lineage());
        Ok(Tagged::new(schedule).map(|schedule| Backups { schedule, cluster, last, last_log }))
    }

    /// Replaces the schedule, if this node can write to its destination.
    pub async fn set_backup_schedule(
        &self,
        by: &Admin,
        expected: &Precondition,
        mut request: BackupSchedule,
    ) -> Result<Tagged<Backups>, ChangeError> {
        validate(&request)?;
        self.read_barrier().await?;
        let old = or_default(settings::read(self, schedule_key()).await?);
        expected.check(&old)?;
        // An encrypted file store turns backup encryption on. Turning it off is refused below.
        request.encrypt |= !old.encrypt
            && request.to.as_deref().is_some_and(roost_backups::Location::is_bucket)
            && request.paused.is_none()
            && destination::file_bucket(self).await?.is_some_and(|it| it.key.is_some());
        let admitted = Box::pin(destination::admit(self, &old, &request)).await;
        admitted.map_err(|why| bad_request(format!("{why:#}")))?;
        change(self, schedule_key(), |known| {
            expected.check(&or_default(known.replace(request.clone())))
        })
        .await?;
        tracing::info!(by = by.user.as_str(), schedule = ?request, "changed the backup schedule");
        Ok(self.backup_schedule(by).await?)
    }
}

fn validate(schedule: &BackupSchedule) -> Result<(), ErrorBody> {
    check_text("paused", schedule.paused.as_deref(), MAX_PAUSE_REASON_BYTES)?;
    let Some(to) = &schedule.to else { return Ok(()) };
    check_text("to", Some(to), MAX_BACKUP_DESTINATION_BYTES)?;
    if to.contains(is_control) {
        return Err(bad_request("`to` must not contain control characters"));
    }
    if schedule.every_ms < MIN_INTERVAL_MS || schedule.keep == 0 {
        return Err(bad_request("every_ms must be at least one minute, and keep at least 1"));
    }
    if schedule.log_ms.is_some_and(|every| every < MIN_LOG_INTERVAL_MS) {
        return Err(bad_request("log_ms must be at least ten seconds"));
    }
    Ok(())
}

/// Without a schedule: the defaults, which lack only a destination.
fn or_default(schedule: Option<BackupSchedule>) -> BackupSchedule {
    schedule.unwrap_or_else(|| BackupSchedule {
        every_ms: 24 * 60 * 60 * 1_000,
        keep: 7,
        ..BackupSchedule::default()
    })
}

fn outcome(Outcome { at_ms, node, to, name, error, upto }: Outcome) -> BackupOutcome {
    BackupOutcome { at_ms, node, to, name, error, upto: upto.map(log_position) }
}

/// The log after an entry, as it is read.
async fn log_part(cluster: Cluster, after: LogPosition, history: bool) -> Result<File, ErrorBody> {
    let (sender, mut parts) = mpsc::channel(2);
    let written = tokio::spawn(host::background(move || {
        cluster.write_log_part(after, history, &mut ChannelWriter(sender))
    }));
    // Where the log does not reach back that far, nothing is written.
    let Some(first) = parts.recv().await else {
        let why = "the log no longer contains that entry: take a full backup";
        return Err(error(ErrorCode::NotFound, why));
    };
    let parts = try_unfold((Some(first), parts, written), |(first, mut parts, written)| async {
        let part = match first {
            Some(first) => Some(first),
            None => parts.recv().await,
        };
        match part {
            Some(part) => Ok(Some((part, (None, parts, written)))),
            None => match written.await.map_err(io::Error::other)?? {
                Some(_) => Ok(None),
                None => Err(io::Error::other("the log was purged while it was being read")),
            },
        }
    });
    Ok(parts.boxed())
}

/// Streams a transfer from an offset. It stays open until a request at its end confirms that the reader has everything.
fn bytes_from(transfer: Arc<Transfer>, start: u64) -> File {
    let parts = try_unfold((transfer, start), move |(transfer, offset)| async move {
        let part = transfer.read(offset, 1 << 20).await?;
        let next = offset + part.len() as u64;
        if next == start {
            transfer.finish();
        }
        Ok((next > offset).then_some((part, (transfer, next))))
    });
    parts.boxed()
}
