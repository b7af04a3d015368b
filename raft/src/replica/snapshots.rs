//! This replica's incoming and outgoing snapshot transfers.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use tokio::sync::watch;
use tokio::time::Instant;

use super::Replica;
use crate::purge;
use crate::snapshot::offer::{self, Query};
use crate::snapshot::{Offer, Outgoing};

/// How long a majority may take to confirm the leader.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);

impl Replica {
    /// The outgoing transfers.
    pub fn outgoing(&self) -> &Outgoing {
        &self.outgoing
    }

    /// The leader's offer, while this node receives a snapshot. `is_dispensable` is cleared before the installation begins.
    pub fn incoming(&self) -> Option<Offer> {
        self.receiver.offer()
    }

    /// Signals each new offer.
    pub fn offers(&self) -> watch::Receiver<()> {
        self.receiver.offered.subscribe()
    }

    /// Removes what an interrupted transfer left. For a node that has caught up without it.
    pub async fn discard_partial_snapshot(&self) {
        if let Err(error) = self.receiver.discard(None).await {
            self.on_receive_error(error).await;
        }
    }

    /// Sets the log's size limits: for any node that may return, and for those that are catching up.
    pub fn note_log_space(&self, spare_bytes: u64, max_bytes: u64) {
        *self.log_space.lock() = (spare_bytes, max_bytes);
    }

    pub(super) async fn answer_query(&self, query: Query) -> Vec<u8> {
        match query {
            Query::Position(_) if self.is_disk_hung() || self.jobs.is_stopped() => {
                offer::encode(&Err::<(), _>("it has stopped, or its disk is hung"))
            }
            Query::Position(offer) => {
                self.receiver.record_offer(offer);
                let position = self.receiver.position().await;
                let reply = offer::encode(&position.as_ref().map_err(ToString::to_string));
                if let Err(error) = position {
                    self.on_receive_error(error).await;
                }
                reply
            }
            Query::Offer(node) => {
                let timing = self.options.timing;
                let leads =
                    self.read_index(Instant::now() + timing.scale(CONFIRM_TIMEOUT)).await.is_ok();
                let is_dispensable = leads
                    && purge::dispensable(&self.raft.metrics().borrow_watched(), timing)
                        .contains(&node);
                offer::encode(&Offer {
                    store_bytes: self.store.tier_stats().cold_bytes,
                    leads,
                    is_dispensable,
                })
            }
        }
    }
}
