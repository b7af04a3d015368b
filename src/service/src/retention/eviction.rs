//! Settings and dry runs for eviction, which deletes the oldest messages when a disk is nearly full.

use roost_api::disk::{DiskChange, DiskSettings, EvictionBlocked, EvictionForecast, WhenFull};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::Command;
use roost_storage::messages::MAX_TTL_MS;
use roost_storage::retention::{Eviction, Oldest};

use crate::errors::{bad_request, error};
use crate::{Admin, Service};

impl Service {
    /// The policy for nearly full disks.
    pub async fn disk_settings(&self, _: &Admin) -> Result<DiskSettings, ErrorBody> {
        // `Oldest` is the stored eviction state; `goes` means that eviction is enabled.
        let (Oldest { is_enabled, before_ms }, Eviction { min_age_ms, .. }) = read(self).await?;
        let when_full = if is_enabled { WhenFull::Evict } else { WhenFull::Refuse };
        let [retained_from_ms, min_age_ms] =
            [before_ms, min_age_ms].map(|ms| (ms > 0).then_some(ms));
        Ok(DiskSettings { when_full, retained_from_ms, min_age_ms })
    }

    /// Changes the settings that are named.
    pub async fn set_disk(
        &self,
        by: &Admin,
        request: DiskChange,
    ) -> Result<DiskSettings, ErrorBody> {
        let command = match (enabled(request)?, request.min_age_ms) {
            (None, None) => return Err(bad_request("specify `when_full`, `min_age_ms`, or both")),
            (enabled, min_age_ms) => Command::SetEviction { enabled, min_age_ms },
        };
        self.commit(command).await?;
        tracing::info!(by = by.user.as_str(), ?request, "changed the full-disk policy");
        self.disk_settings(by).await
    }

    /// A dry run of eviction on this node with this change.
    pub async fn dry_run_disk(
        &self,
        _: &Admin,
        request: DiskChange,
    ) -> Result<EvictionForecast, ErrorBody> {
        let (oldest, eviction) = read(self).await?;
        let nothing = EvictionForecast { node: self.cluster.node_id(), ..Default::default() };
        if !enabled(request)?.unwrap_or(oldest.is_enabled) {
            return Ok(nothing);
        }
        let forecast = self.cluster.would_evict(request.min_age_ms.unwrap_or(eviction.min_age_ms));
        let stopped = |_| error(ErrorCode::NotAvailable, "this node's store has stopped");
        Ok(match forecast.await.map_err(stopped)? {
            Ok(Some(plan)) => {
                let before_ms = Some(plan.before_ms);
                EvictionForecast {
                    messages: plan.messages,
                    bytes: plan.bytes,
                    before_ms,
                    ..nothing
                }
            }
            Ok(None) => nothing,
            Err(why) => EvictionForecast { blocked: Some(eviction_blocked(why)), ..nothing },
        })
    }
}

async fn read(service: &Service) -> Result<(Oldest, Eviction), ErrorBody> {
    service.read_barrier().await?;
    service.reads.view(|view| Ok((view.oldest()?, view.eviction()?))).await
}

/// Validates a change. Returns whether it enables eviction, if it names that.
fn enabled(request: DiskChange) -> Result<Option<bool>, ErrorBody> {
    if request.min_age_ms > Some(MAX_TTL_MS) {
        return Err(bad_request(format!("`min_age_ms` must be at most {MAX_TTL_MS}")));
    }
    Ok(request.when_full.map(|when_full| when_full == WhenFull::Evict))
}

pub(crate) fn eviction_blocked(why: roost_cluster::EvictionBlocked) -> EvictionBlocked {
    match why {
        roost_cluster::EvictionBlocked::OtherFiles => EvictionBlocked::OtherFiles,
        roost_cluster::EvictionBlocked::TooFewMessages => EvictionBlocked::TooFewMessages,
        roost_cluster::EvictionBlocked::SpaceNotBack => EvictionBlocked::SpaceNotBack,
    }
}
