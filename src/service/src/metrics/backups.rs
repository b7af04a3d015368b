//! The health of the backup schedule, as metrics.

use roost_api::backups::{BackupHealth, BackupState};

use super::Gauge64;
use super::register::metrics;

metrics! {
    /// The gauges.
    pub struct BackupMetrics {
        last_ms: Gauge64 = "last_backup_time_ms",
            "Time of the cluster's last successful scheduled full backup, in milliseconds since the Unix epoch; 0 if there is none";
        scheduled: Gauge64 = "backup_scheduled", "1 while a backup schedule is active";
        failing: Gauge64 = "backup_failing", "1 while scheduled backups are failing";
        paused: Gauge64 = "backup_paused",
            "1 while the backup schedule is paused, as after a restore";
        at_risk: Gauge64 = "backup_at_risk",
            "1 while this node lacks the key of the backups, cannot use their destination, or does not see the newest backup";
    }
}

impl BackupMetrics {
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
