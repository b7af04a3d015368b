//! A session's device among those that the store knows.
//!
//! It is registered when it connects, and again once a day: a user's device that was unused for longest makes
//! room for another one. One that is connected all the same comes back with its next acknowledgement.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use roost_cluster::{Committed, Pending, SubmitError};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::{Command, Rejection, Reply};
use roost_storage::limits::DEVICE_USE_MS;
use roost_storage::model::{DeviceId, DeviceKind, UserId};
use tokio::sync::RwLock;
use tokio::time::Instant;

use crate::edge::Context;
use crate::edge::errors::{submit_error, unexpected_reply};
use crate::edge::policies::Allowances;
use crate::edge::signals::signal::Signal;

/// Who holds a connection.
#[derive(Debug)]
pub(super) struct Terminal {
    pub(super) user: UserId,
    pub(super) device: DeviceId,
    pub(super) kind: DeviceKind,
    /// The connection's rate limit.
    pub(super) pace: Mutex<Allowances>,
    /// Shared by the checked commands that have had their turn and wait for their outcome.
    pub(super) submitted: RwLock<()>,
    pub(super) grant: Grant,
}

/// The token that a connection came with.
#[derive(Debug)]
pub(super) struct Grant {
    pub(super) issued_at_ms: Option<u64>,
    /// The settings version at which it was last found valid. Each sign-out and suspension raises that.
    pub(super) checked_at: AtomicU64,
}

impl Terminal {
    /// Checks that the connection was neither signed out nor suspended up to this settings version.
    pub(super) fn check(&self, context: &Context, version: Option<u64>) -> Result<(), ErrorBody> {
        let Grant { issued_at_ms, checked_at } = &self.grant;
        if let Some(version) = version.filter(|it| *it != checked_at.load(Ordering::Relaxed)) {
            context.reads.check_access(&self.user, Some(&self.device), *issued_at_ms)?;
            checked_at.store(version, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Whether the device was removed or signed out, or its user suspended.
    pub(super) fn has_ended(&self, context: &Context) -> Result<bool, ErrorBody> {
        match context.reads.check_access(&self.user, Some(&self.device), self.grant.issued_at_ms) {
            Ok(()) => context.reads.was_removed(&self.user, &self.device),
            Err(why) if why.code == ErrorCode::Unauthorized => Ok(true),
            Err(why) => Err(why),
        }
    }

    /// Makes the device known with its kind, and notes that it is in use, where that is not so already.
    pub(super) async fn register(
        &self,
        context: &Context,
        deadline: Instant,
    ) -> Result<(), ErrorBody> {
        let known = context.reads.device(&self.user, &self.device)?;
        // Nothing notes a use under the first rules of the log.
        let noted = context.cluster.store().rules() >= 2;
        let long_ago_ms = context.cluster.unix_ms().saturating_sub(DEVICE_USE_MS);
        if known.is_some_and(|record| {
            record.kind == self.kind && (!noted || record.used_at_ms > long_ago_ms)
        }) {
            return Ok(());
        }
        let done = context.cluster.submit(self.registration(), deadline).await;
        match done.map_err(|why| submit_error(&why))? {
            Committed { reply: Reply::Cursor { .. }, index } => {
                context.reads.wait(index, deadline).await
            }
            _ => Err(unexpected_reply()),
        }
    }

    fn registration(&self) -> Command {
        let (user, device, kind) = (self.user.clone(), self.device.clone(), self.kind);
        Command::RegisterDevice { user, device, kind }
    }

    /// Submits an acknowledgement. Where the device that acknowledges had to make room for another one meanwhile, registers it
    /// and acknowledges again; one that was removed stays so.
    pub(super) fn submit(
        self: &Arc<Self>,
        context: &Arc<Context>,
        signal: &Arc<Signal>,
        command: Command,
        deadline: Instant,
    ) -> Pending {
        let submitted = context.cluster.submit(command.clone(), deadline);
        let (context, signal, terminal) =
            (Arc::clone(context), Arc::clone(signal), Arc::clone(self));
        Box::pin(async move {
            let result = submitted.await;
            let unknown = matches!(&result, Err(SubmitError::Rejected(Rejection::NotFound(what))) if what == "device");
            if !unknown {
                return result;
            }
            // By then this node has seen all that happened to the device.
            context.cluster.read_barrier(deadline).await?;
            if signal.is_removed() {
                return result;
            }
            context.cluster.submit(terminal.registration(), deadline).await?;
            context.cluster.submit(command, deadline).await
        })
    }
}
