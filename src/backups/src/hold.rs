//! Protects uploaded files from deletion while a backup runs.

use std::time::Duration;

use roost_api::backups::{BackupHold, HOLD_MS};
use tokio::sync::watch;
use tokio::time::timeout;

/// Timeout for releasing a hold, which expires anyway.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs a backup under a hold, a lease that defers file deletion. The backup narrows the hold through `needed` once it
/// knows its log range. `set` sets or releases the hold with a given ID. If `set` fails, the backup continues, and
/// detects missing files itself.
pub async fn while_holding<T, F: Future>(
    needed: &watch::Sender<BackupHold>,
    set: impl Fn(u32, Option<BackupHold>) -> F,
    backup: impl Future<Output = T>,
) -> T {
    let (id, mut changes) = (rand::random(), needed.subscribe());
    set(id, Some(BackupHold::default())).await;
    let renewals = async {
        loop {
            // Renew the hold on a change or on the timeout.
            let _ = timeout(Duration::from_millis(HOLD_MS / 4), changes.changed()).await;
            let hold = *changes.borrow_and_update();
            set(id, Some(hold)).await;
        }
    };
    let result = tokio::select! {
        result = backup => result,
        never = renewals => never,
    };
    drop(timeout(RELEASE_TIMEOUT, set(id, None)).await);
    result
}
