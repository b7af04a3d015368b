//! Protects uploaded files from deletion while a backup runs.

use std::time::Duration;

use roost_api::backups::{BackupHold, HOLD_MS};
use tokio::sync::watch;
use tokio::time::timeout;

/// How long the end of a hold may delay the backup's result. It expires anyway.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs a backup under a hold, which the backup narrows through `needed` once it knows its entries. `set` sets the hold with an
/// ID, or ends it. If that fails, the backup goes on: it finds out whether a file is missing.
pub async fn while_holding<T, F: Future>(
    needed: &watch::Sender<BackupHold>,
    set: impl Fn(u32, Option<BackupHold>) -> F,
    backup: impl Future<Output = T>,
) -> T {
    let (id, mut changes) = (rand::random(), needed.subscribe());
    set(id, Some(BackupHold::default())).await;
    let renewals = async {
        loop {
            // Either is a reason to set it.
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
