//! The limits at which users' queues are trimmed, and dry runs of limits and retentions.

use roost_api::Removed;
use roost_api::queues::{QueueLimits, RetentionDryRun, RetentionForecast, TrimForecast};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Command;
use roost_storage::members::MAX_MEMBERS_TOLD_OF_CHANGES;
use roost_storage::retention::{Retention, RetentionLimits, TrimSearch};
use roost_storage::store::MetadataKey;

use crate::admin::{ChangeError, Precondition, Tagged};
use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, error};
use crate::settings::change::change_metadata;
use crate::{Admin, Backend, Service};

impl Service {
    /// The limits of a user's queue, or the default for all.
    pub async fn queue_limits(
        &self,
        _: &Admin,
        user: Option<&str>,
    ) -> Result<Tagged<QueueLimits>, ErrorBody> {
        let user = user.map(user_id).transpose()?;
        self.read_barrier().await?;
        let stored = self.reads.view(move |view| match &user {
            Some(user) => view.retention_limits(user),
            None => Ok(view
                .metadata(&MetadataKey::Queues)?
                .map(|record| RetentionLimits::read(&record))
                .unwrap_or_default()),
        });
        Ok(Tagged::new(limits(stored.await?)))
    }

    /// Sets the limits of a user's queue, or the default for all.
    pub async fn set_queue_limits(
        &self,
        by: &Admin,
        user: Option<&str>,
        expected: &Precondition,
        request: QueueLimits,
    ) -> Result<Tagged<QueueLimits>, ChangeError> {
        let key = user.map(user_id).transpose()?.map_or(MetadataKey::Queues, MetadataKey::Queue);
        let new_limits = validate(request)?;
        change_metadata(self, key.clone(), |own| {
            // A user without limits of its own has the default.
            let existing = own
                .cloned()
                .map_or_else(|| self.reads.metadata(&MetadataKey::Queues), |own| Ok(Some(own)))?;
            expected.check(&limits(
                existing.map(|record| RetentionLimits::read(&record)).unwrap_or_default(),
            ))?;
            Ok::<_, ChangeError>((Some(new_limits.to_metadata()), ()))
        })
        .await?;
        tracing::info!(by = by.user.as_str(), about = ?key, kept = ?new_limits, "changed the queue retention limits");
        Ok(Tagged::new(request))
    }

    /// Returns a user's queue to the default limits.
    pub async fn remove_queue_limits(&self, _: &Admin, user: &str) -> Result<Removed, ErrorBody> {
        self.commit(Command::SetMetadata {
            about: MetadataKey::Queue(user_id(user)?),
            value: None,
        })
        .await?;
        Ok(Removed { deleted: true })
    }

    /// A dry run of default queue limits.
    pub async fn dry_run_queues(
        &self,
        _: &Admin,
        request: QueueLimits,
    ) -> Result<TrimForecast, ErrorBody> {
        let limits = validate(request)?;
        self.read_barrier().await?;
        let now_ms = self.cluster.unix_ms();
        let (mut scan, mut forecast) = (TrimSearch::default(), TrimForecast::default());
        while !scan.has_ended() {
            let step = self
                .reads
                .view(move |view| Ok((view.would_trim_next(&mut scan, limits, now_ms)?, scan)));
            let (counts, next) = step.await?;
            forecast = counts.into_iter().fold(forecast, with_queue);
            scan = next;
        }
        Ok(forecast)
    }

    /// A dry run of limits on a user's queue.
    pub async fn dry_run_queue(
        &self,
        _: &Admin,
        user: &str,
        request: QueueLimits,
    ) -> Result<TrimForecast, ErrorBody> {
        let (user, limits) = (user_id(user)?, validate(request)?);
        self.read_barrier().await?;
        let now_ms = self.cluster.unix_ms();
        let items = self.reads.view(move |view| view.would_trim(&user, limits, now_ms)).await?;
        Ok(with_queue(TrimForecast::default(), items))
    }

    /// A dry run of a conversation's retention.
    pub async fn dry_run_retention(
        &self,
        _: &Backend,
        conversation: &str,
        RetentionDryRun { retention }: RetentionDryRun,
    ) -> Result<RetentionForecast, ErrorBody> {
        let (id, retention) = (conversation_id(conversation)?, super::retention(retention)?);
        self.read_barrier().await?;
        let now_ms = self.cluster.unix_ms();
        let is_until_delivered = matches!(retention, Retention::UntilDelivered { .. });
        let count = self.reads.view(move |view| {
            if is_until_delivered && view.member_count(&id)? > MAX_MEMBERS_TOLD_OF_CHANGES {
                let why = format!(
                    "`until_delivered` supports at most {MAX_MEMBERS_TOLD_OF_CHANGES} members"
                );
                return Ok(Err(error(ErrorCode::TooLarge, why)));
            }
            let missing = || error(ErrorCode::NotFound, "conversation not found");
            Ok(view.would_release(&id, retention, now_ms)?.ok_or_else(missing))
        });
        Ok(RetentionForecast { messages: count.await?? })
    }
}

/// Validates queue limits, and converts them to their stored form, `Kept`.
fn validate(QueueLimits { items, ms }: QueueLimits) -> Result<RetentionLimits, ErrorBody> {
    if [items, ms].contains(&Some(0)) {
        return Err(bad_request("`items` and `ms` must be at least 1"));
    }
    Ok(RetentionLimits { items, ms })
}

fn limits(RetentionLimits { items, ms }: RetentionLimits) -> QueueLimits {
    QueueLimits { items, ms }
}

/// Counts one more queue, which would lose this many items.
fn with_queue(sum: TrimForecast, items: u64) -> TrimForecast {
    TrimForecast { items: sum.items + items, queues: sum.queues + u64::from(items > 0) }
}
