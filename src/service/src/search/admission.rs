//! Concurrency limits for searches. They have their own permits, so they never delay other reads.

use std::sync::Arc;

use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::UserId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::Service;
use crate::errors::{OVERLOADED_RETRY_MS, error};
use crate::limits::{MAX_RUNNING_SEARCHES, MAX_WAITING_SEARCHES};
use crate::requests::shares::{Charge, Sender};

pub(super) struct Admission {
    admitted: Arc<Semaphore>,
    running: Arc<Semaphore>,
}

impl Default for Admission {
    fn default() -> Self {
        Self {
            admitted: Arc::new(Semaphore::new(MAX_RUNNING_SEARCHES + MAX_WAITING_SEARCHES)),
            running: Arc::new(Semaphore::new(MAX_RUNNING_SEARCHES)),
        }
    }
}

/// Waits for the earlier searches of a user, or of the backends, so that neither fills the node's slots.
pub(super) async fn await_share(
    service: &Service,
    user: Option<UserId>,
    deadline: Instant,
) -> Result<Charge, ErrorBody> {
    let whose = if user.is_some() { "this user" } else { "backends" };
    service.reads.shares.wait(Sender::Searches(user), 1, deadline).await.map_err(|_| {
        let message = format!("too many concurrent searches of {whose}");
        error(ErrorCode::Overloaded, message).after_ms(OVERLOADED_RETRY_MS)
    })
}

impl Admission {
    /// Admits a search for the lifetime of the permit.
    pub(super) fn admit(&self) -> Result<OwnedSemaphorePermit, ErrorBody> {
        Arc::clone(&self.admitted).try_acquire_owned().map_err(|_| {
            let message = "too many concurrent searches on this node";
            error(ErrorCode::Overloaded, message).after_ms(OVERLOADED_RETRY_MS)
        })
    }

    /// Waits for an admitted search's turn.
    pub(super) async fn run_permit(&self) -> OwnedSemaphorePermit {
        Arc::clone(&self.running).acquire_owned().await.expect("the semaphore is never closed")
    }
}
