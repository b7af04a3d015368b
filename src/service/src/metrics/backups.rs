//! The health of the backup schedule, as metrics.

use prometheus_client::registry::Registry;
use roost_api::backups::{BackupHealth, BackupState};

use super::Gauge64;

/// The gauges.
#[derive(Debug, Default)]
pub struct BackupMetrics {
    last_ms: Gauge64,
    scheduled: Gauge64,
    failing: Gauge64,
    paused: Gauge64,
    at_risk: Gauge64,
}

impl BackupMetrics {
    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register("last_backup_time_ms","Time of the cluster's last successful scheduled full backup, in milliseconds since the Unix epoch; 0 \
                 if there is none",self.last_ms.clone());
        registry.register(
            "backup_scheduled",
            "1 while a backup schedule is active",
            self.scheduled.clone(),
        );
        registry.register(
            "backup_failing",
            "1 while scheduled backups are failing",
            self.failing.clone(),
        );
        registry.register(
            "backup_paused",
            "1 while the backup schedule is paused, as after a restore",
            self.paused.clone(),
        );
        registry.register(
            "backup_at_risk",
            "1 while this node lacks the key of the backups, cannot use their destination, or does not see the newest backup",
            self.at_risk.clone(),
        );
    }

    /// Records how the schedule is doing, if there is one.
    pub fn set(&self, health: Option<&BackupHealth>, is_at_risk: bool) {
        let state = health.map(|health| health.state);
        self.last_ms.set(health.and_then(|health| health.last_ms).unwrap_or(0));
        self.scheduled.set(u64::from(state.is_some_and(|state| state != BackupState::Paused)));
        self.failing.set(u64::from(state == Some(BackupState::Failing)));
        self.paused.set(u64::from(state == Some(BackupState::Paused)));
        self.at_risk.set(u64::from(is_at_risk));
    }
}
