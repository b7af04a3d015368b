//! Store reads for clients: consistency, page limits, and moving slow queries off the event loop.
//!
//! Queries are synchronous. Near a queue's tail they touch only memory and run inline; deeper pages may need the disk
//! and run on a blocking thread. Both their concurrency and their memory ([`paging`]) are bounded.
//!
//! Installing a snapshot takes seconds, so queries do not wait for it: clients get `not_available` and may try another
//! node.
//!
//! [`epochs`] validates the positions that clients bring from other nodes.

mod epochs;
pub(crate) mod paging;

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use quick_cache::sync::Cache;
use roost_cluster::{Cluster, host};
use roost_protocol::limits::{DEFAULT_PAGE, MAX_PAGE};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::Fault;
use roost_storage::limits::MAX_DEVICES_PER_USER;
use roost_storage::model::{ConversationId, DeviceId, DeviceRecord, UserId};
use roost_storage::planted::{self, Bug};
use roost_storage::store::{MetadataKey, Store, View};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::devices::resume::Numbers;
use crate::errors::{bad_request, error, fault, submit_error};

/// Maximum concurrent blocking reads.
const MAX_BLOCKING: usize = 16;

/// Reads for clients; cheap to clone.
#[derive(Clone)]
pub struct Reads {
    pub(crate) cluster: Cluster,
    blocking: Arc<Semaphore>,
    /// Sequence offsets of devices without resume tokens whose position predated a restore.
    renumbered: Arc<Cache<(UserId, DeviceId), Numbers>>,
}

impl Reads {
    /// Reads from this node's store.
    pub(crate) fn new(cluster: Cluster) -> Self {
        Self {
            cluster,
            blocking: Arc::new(Semaphore::new(MAX_BLOCKING)),
            renumbered: Arc::new(Cache::new(epochs::MAX_RENUMBERED)),
        }
    }

    /// Waits until this node applied `index`.
    pub(crate) async fn wait(&self, index: u64, deadline: Instant) -> Result<(), ErrorBody> {
        if self.cluster.applied() >= index || planted::is(Bug::AppliedIgnored) {
            return Ok(());
        }
        self.cluster.wait_applied(index, deadline).await.map_err(|why| submit_error(&why))
    }

    /// A user's device, if it is known.
    pub(crate) fn device(
        &self,
        user: &UserId,
        device: &DeviceId,
    ) -> Result<Option<DeviceRecord>, ErrorBody> {
        self.read_inline(|view| view.device(user, device))
    }

    /// Reads a metadata record.
    pub fn metadata(&self, key: &MetadataKey) -> Result<Option<Bytes>, ErrorBody> {
        self.read_inline(|view| view.metadata(key))
    }

    /// The released name of [`Self::metadata`].
    pub fn note(&self, key: &MetadataKey) -> Result<Option<Bytes>, ErrorBody> {
        self.metadata(key)
    }

    /// Whether a registered device was removed. At the user's device limit, a missing device is assumed to have been
    /// evicted instead.
    pub(crate) fn was_removed(&self, user: &UserId, device: &DeviceId) -> Result<bool, ErrorBody> {
        self.read_inline(|view| {
            let is_known = view.device(user, device)?.is_some();
            Ok(!is_known && view.devices(user)?.len() < MAX_DEVICES_PER_USER)
        })
    }

    /// Reads a few records inline.
    pub(crate) fn read_inline<T>(
        &self,
        read: impl FnOnce(&View<'_>) -> Result<T, Fault>,
    ) -> Result<T, ErrorBody> {
        outcome(self.cluster.store().try_view(read))
    }

    /// Makes a query on a thread that may block.
    pub async fn view<T: Send + 'static>(
        &self,
        query: impl FnOnce(&View<'_>) -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, ErrorBody> {
        outcome(self.blocking(move |store| store.try_view(query)).await?)
    }

    /// Runs a store call on a blocking thread, for calls that a snapshot installation does not delay.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        ask: impl FnOnce(&Store) -> T + Send + 'static,
    ) -> Result<T, ErrorBody> {
        let permit = Arc::clone(&self.blocking).acquire_owned().await;
        let store = Arc::clone(self.cluster.store());
        let result = host::run_blocking(move || {
            // Hold the permit until the thread finishes, even if the caller is gone.
            let _permit = permit;
            ask(&store)
        });
        result.await.map_err(|why| blocking_task_error(&why))
    }
}

pub(crate) fn blocking_task_error(why: &io::Error) -> ErrorBody {
    tracing::error!(%why, "a read ended early");
    error(ErrorCode::Internal, "the read ended early")
}

/// Converts a query's result; `None` means that a snapshot is being installed.
fn outcome<T>(found: Option<Result<T, Fault>>) -> Result<T, ErrorBody> {
    match found {
        Some(found) => found.map_err(|why| fault(&why)),
        None => Err(error(ErrorCode::NotAvailable, "this node is installing a snapshot")),
    }
}

/// The time against which a read checks expiry, in milliseconds since the Unix epoch. What has expired by the log's time
/// is expired on every node.
pub(crate) fn shown_ms(view: &View<'_>, clock_ms: u64) -> u64 {
    if planted::is(Bug::ClockInTtl) { clock_ms } else { clock_ms.max(view.shown_ms()) }
}

/// A request's `limit`.
pub(crate) fn page_limit(limit: Option<u32>) -> Result<usize, ErrorBody> {
    match limit.map(|limit| limit as usize) {
        None => Ok(DEFAULT_PAGE),
        Some(limit) if (1..=MAX_PAGE).contains(&limit) => Ok(limit),
        Some(_) => Err(bad_request(format!("`limit` must be between 1 and {MAX_PAGE}"))),
    }
}

/// Checks that the reader is a member of the conversation, or a backend.
pub(crate) fn check_reader(
    view: &View<'_>,
    id: &ConversationId,
    reader: Option<&UserId>,
) -> Result<Result<(), ErrorBody>, Fault> {
    if view.conversation(id)?.is_none() {
        return Ok(Err(error(ErrorCode::NotFound, "conversation not found")));
    }
    match reader {
        Some(reader) if view.role_of(reader, id)?.is_none() => {
            Ok(Err(error(ErrorCode::NotAMember, "not a member of this conversation")))
        }
        _ => Ok(Ok(())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_checked_and_has_a_default() {
        assert_eq!(page_limit(None), Ok(DEFAULT_PAGE));
        assert_eq!(page_limit(Some(500)), Ok(500));
        for limit in [0, 501, u32::MAX] {
            assert_eq!(page_limit(Some(limit)).unwrap_err().code, ErrorCode::BadRequest);
        }
    }
}
