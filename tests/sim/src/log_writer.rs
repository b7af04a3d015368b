//! Stands in for the log's writer thread, with the delays of the simulated disk.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use roost_storage::log::LogDriver;
use tokio::sync::Notify;
use tokio::time::sleep;

use crate::random::Random;

/// Writes the log: writes that queue up during a sync share the next one.
pub(crate) async fn sync_log(
    mut driver: LogDriver,
    wake: Arc<Notify>,
    (base_ms, sync_ms): (u64, Arc<AtomicU64>),
    mut random: Random,
) {
    loop {
        wake.notified().await;
        while sync_ms.load(Ordering::Relaxed) == crate::plan::HUNG {
            sleep(Duration::from_millis(20)).await;
        }
        let max = sync_ms.load(Ordering::Relaxed);
        if base_ms + max > 0 {
            sleep(Duration::from_millis(base_ms + random.within(0, max))).await;
        }
        driver.write_waiting();
    }
}
