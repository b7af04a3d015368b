//! Purging the log early when the disk is short of space.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::sleep;

use super::Replica;
use crate::host;

/// Between two looks at how far the log is purged.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// After this many looks, a follower or a backup must still need the rest.
const MAX_LOOKS: usize = 10;

impl Replica {
    /// Purges, once, all log files that the store has applied and that no follower or backup needs, and waits a few
    /// seconds at most for that. Their files are removed rather than kept for reuse.
    pub async fn shorten_log(&self) {
        let wanted = self.log.surplus(1).min(self.applied());
        if self.raft.trigger().snapshot().await.is_err() {
            return;
        }
        self.is_short.store(true, Ordering::Relaxed);
        for _ in 0..MAX_LOOKS {
            let is_purged = self.status().purged >= wanted;
            // The files are free a moment after the purge is noted.
            sleep(LOOK_EVERY).await;
            if is_purged {
                break;
            }
        }
        self.is_short.store(false, Ordering::Relaxed);
        let log = self.log.clone();
        if let Err(error) = host::blocking(move || log.remove_recycled()).await {
            tracing::warn!(%error, "cannot remove the files of the purged log");
        }
    }
}
