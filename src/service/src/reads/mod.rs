//! Store reads for clients: consistency, page limits, and moving slow queries off the event loop.
//!
//! Queries are synchronous. Near a queue's tail they touch only memory and run inline; deeper pages may need the disk
//! and run on a blocking thread. Their memory is bounded ([`paging`]), and each [`Requester`] has a share of the threads.
//!
//! Installing a snapshot takes seconds, so queries do not wait for it: clients get `not_available` and may try another
//! node.
//!
//! [`epochs`] validates the positions that clients bring from other nodes.

mod epochs;
pub(crate) mod paging;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quick_cache::sync::Cache;
use roost_cluster::{Cluster, host};
use roost_protocol::limits::{DEFAULT_PAGE, MAX_PAGE};
use roost_protocol::{CloseCode, ErrorBody, ErrorCode};
use roost_storage::Fault;
use roost_storage::devices::{DeviceRecord, MAX_DEVICES_PER_USER};
use roost_storage::model::{ConversationId, DeviceId, UserId};
use roost_storage::planted::{self, Bug};
use roost_storage::store::{MetadataKey, Store, View};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::devices::resume::Numbers;
use crate::errors::{bad_request, error, fault, submit_error};
use crate::limits::MAX_RUNNING_READS;
use crate::requests::shares::{Requester, Sender, Shares};
use crate::usage;

/// How long a query waits while sled is rebuilt. After that, the client is told to retry, perhaps at another node.
const MAX_REBUILD_WAIT: Duration = Duration::from_secs(2);

/// A query about this many things, such as users or events, is short enough for the event loop.
const FEW: u64 = 4;

/// Reads for clients; cheap to clone.
#[derive(Clone)]
pub struct Reads {
    pub(crate) cluster: Cluster,
    blocking: Arc<Semaphore>,
    pub(crate) shares: Arc<Shares>,
    usage: Arc<usage::Counts>,
    /// Sequence offsets of devices without resume tokens whose position predated a restore.
    renumbered: Arc<Cache<(UserId, DeviceId), Numbers>>,
}

impl Reads {
    /// Reads from this node's store.
    pub(crate) fn new(cluster: Cluster, usage: Arc<usage::Counts>) -> Self {
        Self {
            cluster,
            blocking: Arc::new(Semaphore::new(MAX_RUNNING_READS)),
            shares: Shares::fixed(),
            usage,
            renumbered: Arc::new(Cache::new(epochs::MAX_RENUMBERED)),
        }
    }

    /// Waits until this node applied `index`.
    pub async fn wait(&self, index: u64, deadline: Instant) -> Result<(), ErrorBody> {
        if self.cluster.applied() >= index || planted::is(Bug::AppliedIgnored) {
            return Ok(());
        }
        self.cluster.wait_applied(index, deadline).await.map_err(|why| submit_error(&why))
    }

    /// A user's device, if it is known.
    pub fn device(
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

    /// Why a registered device's connection is to end, if the device is gone. At the user's device limit, it is assumed to
    /// have been evicted, and otherwise to have been removed.
    pub(crate) fn why_gone(
        &self,
        user: &UserId,
        device: &DeviceId,
    ) -> Result<Option<CloseCode>, ErrorBody> {
        self.read_inline(|view| {
            Ok(match view.device(user, device)? {
                Some(_) => None,
                None if view.devices(user)?.len() < MAX_DEVICES_PER_USER => {
                    Some(CloseCode::Unauthorized)
                }
                None => Some(CloseCode::Replaced),
            })
        })
    }

    /// Reads a few records inline.
    pub fn read_inline<T>(
        &self,
        read: impl FnOnce(&View<'_>) -> Result<T, Fault>,
    ) -> Result<T, ErrorBody> {
        outcome(self.cluster.store().try_view(read))
    }

    /// Like [`Self::view`], for a query about `count` things. If they are few and in memory, it stays on this thread.
    pub async fn look_up<T: Send + 'static>(
        &self,
        count: u64,
        query: impl Fn(&View<'_>) -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, ErrorBody> {
        if count <= FEW
            && let Some(found) = self.cluster.store().view_if_cached(|view| query(view).map(Some))
        {
            return Ok(found);
        }
        self.view(query).await
    }

    /// Makes a query on a thread that may block. It waits out a short rebuild of the store.
    pub async fn view<T: Send + 'static>(
        &self,
        query: impl FnOnce(&View<'_>) -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, ErrorBody> {
        let deadline = Instant::now() + MAX_REBUILD_WAIT;
        let mut query = Some(query);
        loop {
            let attempt = move |store: &Store| {
                let was_rebuilding = store.is_rebuilding();
                let found = store.try_view(|view| query.take().map(|it| it(view)).transpose());
                (found.and_then(Result::transpose), query, was_rebuilding || store.is_rebuilding())
            };
            let (found, unused, is_rebuilding) = self.blocking(attempt).await?;
            if found.is_some() || !is_rebuilding || Instant::now() >= deadline {
                return outcome(found);
            }
            query = unused;
            tokio::time::sleep(MAX_REBUILD_WAIT / 40).await;
        }
    }

    /// Runs a store call on a blocking thread, for calls that a snapshot installation does not delay.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        ask: impl FnOnce(&Store) -> T + Send + 'static,
    ) -> Result<T, ErrorBody> {
        let requester = Requester::current();
        let share = match requester.clone() {
            Some(requester) => Some(self.shares.enter(Sender::Reads(requester), 1).await),
            None => None,
        };
        let permit = Arc::clone(&self.blocking).acquire_owned().await;
        let (store, usage) = (Arc::clone(self.cluster.store()), Arc::clone(&self.usage));
        let result = host::run_blocking(move || {
            // Hold both until the thread finishes, even if the caller is gone.
            let _permits = (permit, share);
            let began = Instant::now();
            let found = ask(&store);
            if let Some(Requester::User(user)) = requester {
                usage.read(&user, began.elapsed());
            }
            found
        });
        result.await.map_err(|why| blocking_task_error(&why))
    }
}

pub(crate) fn blocking_task_error(why: &io::Error) -> ErrorBody {
    tracing::error!(%why, "a read ended early");
    error(ErrorCode::Internal, "the read ended early")
}

/// Converts a query's result; `None` means that the store is being replaced.
fn outcome<T>(found: Option<Result<T, Fault>>) -> Result<T, ErrorBody> {
    match found {
        Some(found) => found.map_err(|why| fault(&why)),
        None => Err(error(
            ErrorCode::NotAvailable,
            "this node is installing a snapshot, or rebuilding its store",
        )),
    }
}

/// The time against which a read checks expiry, in milliseconds since the Unix epoch. What has expired by the log's time
/// is expired on every node.
pub(crate) fn shown_ms(view: &View<'_>, clock_ms: u64) -> u64 {
    if planted::is(Bug::ClockInTtl) { clock_ms } else { clock_ms.max(view.shown_ms()) }
}

/// A request's `limit`.
pub fn page_limit(limit: Option<u32>) -> Result<usize, ErrorBody> {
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

/// Like [`check_reader`], for the messages, which a listed conversation also shows to others.
pub(crate) fn check_viewer(
    view: &View<'_>,
    id: &ConversationId,
    reader: Option<&UserId>,
) -> Result<Result<(), ErrorBody>, Fault> {
    Ok(match (check_reader(view, id, reader)?, reader) {
        (Err(_), Some(reader)) if view.may_read(reader, id)? => Ok(()),
        (checked, _) => checked,
    })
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
