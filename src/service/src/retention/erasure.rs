//! Administration of erasure, which purges deleted text from a node's files: its deadline, manual passes and status.

use roost_api::Warning;
use roost_api::erasure::{ErasureSettings, ErasureStatus};
use roost_cluster::ErasureWait;
use roost_protocol::ErrorBody;
use roost_storage::limits::CLOCK_SKEW_MS;
use roost_storage::retention::erasure::{MAX_DEADLINE_MS, MIN_DEADLINE_MS, Obstacle, Setting};
use roost_storage::store::View;

use crate::errors::bad_request;
use crate::settings::change::change;
use crate::{Admin, Service};

impl Service {
    /// This node's erasure progress. It needs no leader.
    pub async fn erasure_status(&self, _: &Admin) -> Result<ErasureStatus, ErrorBody> {
        let (own, mut status) = (self.cluster.erasure(), ErasureStatus::default());
        status.node = self.node_id();
        (status.deadline_ms, status.requested_ms) =
            (own.setting.deadline_ms, own.setting.requested_ms);
        (status.erased_before_ms, status.tables_skipped) = (own.erased_before_ms, own.skips_tables);
        (status.running, status.overdue) = (own.is_running, own.is_overdue);
        status.waiting_for = own.wait.map(|it| describe(it).to_owned());
        status.next_pass_ms = own.next_pass_ms;
        let kept =
            |view: &View<'_>| Ok((view.legal_holds()?.len() as u64, view.preserved_count()?));
        // The store cannot be read during a rebuild, which is part of an erasure.
        (status.holds, status.preserved) = self.reads.read_inline(kept).unwrap_or_default();
        let now_ms = self.cluster.unix_ms();
        let sites = |view: &View<'_>| crate::sites::erasure(view, status.deadline_ms, now_ms);
        status.sites = self.reads.read_inline(sites).unwrap_or_default();
        Ok(status)
    }

    /// Sets the deadline for all nodes.
    pub async fn set_erasure(
        &self,
        by: &Admin,
        request: ErasureSettings,
    ) -> Result<ErasureStatus, ErrorBody> {
        let deadline_ms = request.deadline_ms;
        if !(MIN_DEADLINE_MS..=MAX_DEADLINE_MS).contains(&deadline_ms) {
            return Err(bad_request("deadline_ms: must be between 10 minutes and 365 days"));
        }
        self.change_erasure(&|setting| setting.deadline_ms = deadline_ms).await?;
        tracing::info!(by = by.user.as_str(), deadline_ms, "changed the erasure deadline");
        self.erasure_status(by).await
    }

    /// Requests an erasure pass on every node, including those that are down.
    pub async fn request_erasure(&self, by: &Admin) -> Result<ErasureStatus, ErrorBody> {
        let now_ms = self.cluster.unix_ms();
        // It must differ from the previous one, but not follow a clock that was far ahead.
        let after = |previous_ms: u64| {
            if (now_ms..now_ms + CLOCK_SKEW_MS / 4).contains(&previous_ms) {
                previous_ms + 1
            } else {
                now_ms
            }
        };
        self.change_erasure(&|it| it.requested_ms = Some(it.requested_ms.map_or(now_ms, after)))
            .await?;
        tracing::info!(by = by.user.as_str(), "erasing deleted text on request");
        self.erasure_status(by).await
    }

    async fn change_erasure(
        &self,
        update: &(dyn Fn(&mut Setting) + Sync),
    ) -> Result<(), ErrorBody> {
        change(self, Setting::key(), |setting: &mut Option<Setting>| {
            update(setting.get_or_insert_default());
            Ok(())
        })
        .await
    }
}

/// The warning of a node that has missed the deadline.
pub(crate) fn warning(service: &Service) -> Option<Warning> {
    let status = Some(service.cluster.erasure()).filter(|status| status.is_overdue)?;
    let cause = status.wait.map(|it| format!("; it waits for {}", describe(it)));
    let message =
        format!("the erasure of deleted text is past its deadline{}", cause.unwrap_or_default());
    Some(Warning::new(
        "erasure_overdue",
        message,
        "`roost erasure status` shows each node's progress",
        false,
    ))
}

/// The warning of a node on sled that has no disk space for its recovery copy.
pub(crate) fn copy_warning(service: &Service) -> Option<Warning> {
    let erasure = match service.cluster.erasure().skips_tables {
        true => ", and deleted text stays in sled's files",
        false => "",
    };
    service.cluster.store().lacks_space_for_copy().then(|| {
        Warning::new(
            "no_recovery_copy",
            format!("there is no disk space for sled's recovery copy, so a power loss can corrupt this node's store{erasure}"),
            "Add disk space or raise max_disk, until the store fits twice below 80 % of the limit",
            false,
        )
    })
}

fn describe(wait: ErasureWait) -> &'static str {
    let obstacle = match wait {
        ErasureWait::For(obstacle) => obstacle,
        ErasureWait::Turn => return "its turn, while another node erases",
        ErasureWait::Peer => return "a peer that is down or behind, and needs the log",
        ErasureWait::Parts => return "deleted files to leave this node's disk",
        ErasureWait::Bucket => return "deleted files to leave the bucket",
    };
    match obstacle {
        Obstacle::Upgrade => "the upgrade of all nodes and of their older messages",
        Obstacle::Leader => "contact with the leader",
        Obstacle::Deletions => "the leader to finish earlier deletions and expiry",
        Obstacle::Reader => "a running backup, snapshot or check",
        Obstacle::DiskSpace => roost_api::erasure::WAITING_FOR_SPACE,
        Obstacle::Log => "the log's purge, which a peer or a scheduled backup may delay",
        Obstacle::Search => "the search index's purge",
    }
}
