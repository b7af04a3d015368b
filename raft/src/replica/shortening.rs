//! Purging the log early: when the disk is short of space, and to erase deleted text.

use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::Replica;
use crate::host;
use crate::purge::ErasureRequest;

/// Poll interval for purge progress.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// After this many polls, assume that a follower or a backup needs the rest.
const MAX_POLLS: usize = 10;

impl Replica {
    /// [Seals](roost_storage::log::Log::seal) the log.
    ///
    /// # Errors
    /// The disk has no space for another log file, or the node has stopped.
    pub async fn seal_log(&self) -> io::Result<()> {
        let (store, log, (done, sealed)) =
            (self.store.clone(), self.log.clone(), oneshot::channel());
        let seal = move || {
            // Otherwise the log would wait for that space, and take no entries meanwhile.
            store
                .poll_disk_space(log.segment_bytes().saturating_sub(log.stats().recycled_bytes))?;
            log.seal(Box::new(|result| drop(done.send(result))))
        };
        host::blocking(seal).await?;
        Ok(sealed.await.map_err(io::Error::other)??)
    }

    /// Requests a purge of the sealed log files, and returns whether they are gone; the caller repeats this until they
    /// are. Unless it is forced, they stay while a follower or a backup needs them.
    ///
    /// # Errors
    /// The node has stopped.
    pub async fn purge_sealed_log(&self, is_forced: bool) -> io::Result<bool> {
        let upto = self.log.last_sealed();
        *self.erasing.lock() = ErasureRequest { upto, is_forced };
        let snapshot = self.raft.metrics().borrow_watched().snapshot.as_ref().map(|it| it.index);
        if snapshot < upto.min(self.applied()) {
            self.raft.trigger().snapshot().await.map_err(io::Error::other)?;
        }
        let (log, store) = (self.log.clone(), self.store.clone());
        Ok(!host::blocking(move || log.has_sealed_files().inspect_err(|fault| store.fail(fault)))
            .await?)
    }

    /// Purges, once, all log files that the store has applied and that no follower or backup needs, and waits a few
    /// seconds at most for that. Their files are removed rather than kept for reuse.
    pub async fn shorten_log(&self) {
        let target = self.log.surplus(1).min(self.applied());
        if self.raft.trigger().snapshot().await.is_err() {
            return;
        }
        self.is_short.store(true, Ordering::Relaxed);
        for _ in 0..MAX_POLLS {
            let is_purged = self.status().purged >= target;
            // The files are free a moment after the purge is noted.
            sleep(POLL_INTERVAL).await;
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
