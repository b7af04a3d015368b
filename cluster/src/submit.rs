//! Admission of commands: those that the active version or a full disk forbids are not [forwarded](crate::forward).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use roost_storage::command::{Command, Rejection, Reply};
use roost_storage::planted::{self, Bug};
use roost_storage::timings::Timings;
use roost_storage::version;
use tokio::time::Instant;

use crate::disk::Disks;
use crate::disk::admission::Admitted;
use crate::forward::Forwarder;
use crate::group::Group;
use crate::lazy::Due;
use crate::outcome::{Committed, Pending, SubmitError};

/// Submits commands. Clones share this node's order.
#[derive(Clone)]
pub(crate) struct Submitter {
    pub(crate) group: Group,
    pub(crate) disks: Arc<Disks>,
    pub(crate) forwarder: Forwarder,
    pub(crate) acknowledged: Arc<Acknowledged>,
}

/// The commands that this node has acknowledged.
#[derive(Default)]
pub(crate) struct Acknowledged {
    /// The time from submitting each that was not lazy until its outcome was known.
    pub(crate) times: Timings,
    /// The highest log index among them.
    pub(crate) index: AtomicU64,
}

impl Submitter {
    /// Submits a command. Commands take effect in the order of these calls, not in the order in which their futures are
    /// polled.
    pub(crate) fn submit(&self, command: Command, deadline: Instant) -> Pending {
        self.submit_when(command, Due::now(deadline))
    }

    /// Refuses a command that adds data while a disk is full, or may be.
    fn admit(&self, command: &Command) -> Result<Option<Admitted>, SubmitError> {
        if !command.adds() {
            return Ok(None);
        }
        if let Some(node) = self.disks.full() {
            return Err(SubmitError::NoDiskSpace(node));
        }
        let admitted = self.disks.admission.admit(self.group.store(), command.encoded_len());
        admitted.map(Some).ok_or(SubmitError::Overloaded)
    }

    /// Like [`Self::submit`], for a command that may be [lazy](crate::lazy).
    pub(crate) fn submit_when(&self, command: Command, due: Due) -> Pending {
        let needed = command.required_version();
        if needed > version::FLOOR && self.group.store().active_version() < needed {
            return Box::pin(std::future::ready(Err(Rejection::NotYet(needed).into())));
        }
        let admitted = match self.admit(&command) {
            Ok(admitted) => admitted,
            Err(why) => return Box::pin(std::future::ready(Err(why))),
        };
        let early = match &command {
            Command::Acknowledge { seq, .. } if planted::is(Bug::AckBeforeCommit) => Some(*seq),
            _ => None,
        };
        let (began, acknowledged) = (Instant::now(), self.acknowledged.clone());
        let outcome = self.forwarder.submit(command, due);
        if let Some(cursor) = early {
            let index = self.group.applied();
            let committed = Committed { reply: Reply::Cursor { cursor }, index };
            return Box::pin(std::future::ready(Ok(committed)));
        }
        Box::pin(async move {
            let _admitted = admitted;
            match tokio::time::timeout_at(due.deadline, outcome?).await {
                Ok(Ok(result)) => {
                    if due.lazy_until.is_none() {
                        acknowledged.times.took(began.elapsed());
                    }
                    result.inspect(|done| {
                        acknowledged.index.fetch_max(done.index, Ordering::AcqRel);
                    })
                }
                // The forwarding task has ended, so the outcome is unknown.
                Ok(Err(_)) => Err(SubmitError::DeadlineExceeded),
                Err(_) => Err(SubmitError::DeadlineExceeded),
            }
        })
    }
}
