//! Registers a session's device in the store.
//!
//! A device is registered on connect and once a day, since a user's least recently used device is evicted for a new one.
//! A device that is evicted while connected registers again with its next acknowledgement.

use std::sync::Arc;

use parking_lot::Mutex;
use roost_cluster::{Committed, Pending, SubmitError};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::{Command, Rejection, Reply};
use roost_storage::limits::DEVICE_USE_MS;
use roost_storage::model::{DeviceId, DeviceKind, UserId};
use roost_storage::version;
use tokio::sync::RwLock;
use tokio::time::Instant;

use crate::errors::{submit_error, unexpected_reply};
use crate::hub::notifier::Notifier;
use crate::policies::rates::Allowances;
use crate::{Lease, Service};

/// A connection's user and device.
#[derive(Debug)]
pub struct DeviceSession {
    pub user: UserId,
    pub device: DeviceId,
    pub(crate) kind: DeviceKind,
    /// The connection's rate limit.
    pub(crate) pace: Mutex<Allowances>,
    /// Read-locked by each checked command in flight, so that taking the write lock waits for all of them.
    pub(crate) submitted: RwLock<()>,
    pub(crate) lease: Lease,
}

impl DeviceSession {
    /// Checks that the connection's token was not revoked. A timer of the session handles its expiry.
    ///
    /// # Errors
    /// `unauthorized` with the reason; others if the store cannot be read now.
    #[inline]
    pub fn check(&self, service: &Service) -> Result<(), ErrorBody> {
        self.lease.check_as(service, Some(&self.device))
    }

    /// Whether the device was removed, or its token revoked.
    pub fn has_ended(&self, service: &Service) -> Result<bool, ErrorBody> {
        match self.check(service) {
            Ok(()) => service.reads.was_removed(&self.user, &self.device),
            Err(why) if why.code == ErrorCode::Unauthorized => Ok(true),
            Err(why) => Err(why),
        }
    }

    /// Registers the device and records its use, unless the record is current.
    pub(crate) async fn register(
        &self,
        service: &Service,
        deadline: Instant,
    ) -> Result<(), ErrorBody> {
        let existing = service.reads.device(&self.user, &self.device)?;
        // The first state machine version does not record use.
        let records_use = service.version() >= version::DEVICE_REPLACEMENT;
        let stale_before_ms = service.cluster.unix_ms().saturating_sub(DEVICE_USE_MS);
        if existing.is_some_and(|record| {
            record.kind == self.kind && (!records_use || record.used_at_ms > stale_before_ms)
        }) {
            return Ok(());
        }
        let done = service.cluster.submit(self.registration(), deadline).await;
        match done.map_err(|why| submit_error(&why))? {
            Committed { reply: Reply::Cursor { .. }, index } => {
                service.reads.wait(index, deadline).await
            }
            _ => Err(unexpected_reply()),
        }
    }

    fn registration(&self) -> Command {
        let (user, device, kind) = (self.user.clone(), self.device.clone(), self.kind);
        Command::RegisterDevice { user, device, kind }
    }

    /// Submits an acknowledgement. If the device was evicted, registers it again and retries; a removed device stays
    /// removed.
    pub(crate) fn submit(
        self: &Arc<Self>,
        service: &Arc<Service>,
        notifier: &Arc<Notifier>,
        command: Command,
        deadline: Instant,
    ) -> Pending {
        let submitted = service.cluster.submit(command.clone(), deadline);
        let (service, notifier, device_session) =
            (Arc::clone(service), Arc::clone(notifier), Arc::clone(self));
        Box::pin(async move {
            let result = submitted.await;
            let unknown = matches!(&result, Err(SubmitError::Rejected(Rejection::NotFound(what))) if what == "device");
            if !unknown {
                return result;
            }
            // By then this node has seen all that happened to the device.
            service.cluster.read_barrier(deadline).await?;
            if notifier.is_removed() {
                return result;
            }
            service.cluster.submit(device_session.registration(), deadline).await?;
            service.cluster.submit(command, deadline).await
        })
    }
}
