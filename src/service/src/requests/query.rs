//! The [`Query`] trait, for operations that a node answers without writing to the Raft log.

use std::sync::Arc;

use roost_protocol::{ErrorBody, Operation};
use roost_storage::model::UserId;
use tokio::time::Instant;

use crate::Service;
use crate::devices::session::DeviceSession;
use crate::hub::notifier::Notifier;

/// An operation that stores nothing.
pub(crate) trait Query: Operation {
    async fn answer(self, by: Reader<'_>) -> Result<Self::Response, ErrorBody>;
}

/// A query's caller and freshness requirement.
pub struct Reader<'a> {
    pub service: &'a Service,
    pub user: UserId,
    /// `None` for a backend that asks in the user's name.
    pub device: Option<Arc<DeviceSession>>,
    /// Whether a backend asks with its own permissions in the conversation.
    pub is_privileged: bool,
    /// Notifies its session of later changes.
    pub notifier: Arc<Notifier>,
    /// The log index of its connection's own writes.
    pub seen: u64,
    pub deadline: Instant,
}

impl Reader<'_> {
    /// Waits until this node shows the connection's own writes, and the log index that the request names.
    pub(crate) async fn catch_up(&self, applied: Option<u64>) -> Result<(), ErrorBody> {
        self.service.reads.wait(self.seen, self.deadline).await?;
        self.service.reads.catch_up(applied, self.deadline).await
    }
}
