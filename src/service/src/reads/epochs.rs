//! Validates clients' resume tokens and log indices, which may predate a restore.
//!
//! A restore begins a new epoch, which reuses log indices and sequences. After a read barrier, a token that is still
//! unknown or an index that is still ahead belongs to a lost epoch, and is not waited for.

use roost_protocol::{CompactString, ErrorBody};
use roost_storage::model::{DeviceId, UserId};
use roost_storage::planted::{self, Bug};
use tokio::time::Instant;

use super::Reads;
use crate::convert::{decode_resume_token, encode_resume_token};
use crate::devices::resume::Numbers;
use crate::errors::submit_error;

/// Maximum cached sequence offsets. A client loses its offset only if it exits before storing a sequence.
pub(super) const MAX_RENUMBERED: usize = 64 * 1024;

impl Reads {
    /// Waits until this node has applied what a client saw at another node, or everything committed.
    pub(crate) async fn catch_up(
        &self,
        applied: Option<u64>,
        deadline: Instant,
    ) -> Result<(), ErrorBody> {
        let index = applied.unwrap_or(0);
        if self.cluster.applied() >= index || planted::is(Bug::AppliedIgnored) {
            return Ok(());
        }
        tokio::select! {
            shown = self.cluster.wait_applied(index, deadline) => {
                shown.map_err(|why| submit_error(&why))
            }
            Ok(_) = self.cluster.read_barrier(deadline) => Ok(()),
        }
    }

    /// Whether this node recognizes a resume token. If so, it has applied all that the client had seen by then.
    pub(crate) fn knows(&self, mark: &str) -> Result<bool, ErrorBody> {
        match decode_resume_token(mark) {
            Some(mark) => self.read_inline(|view| Ok(view.has_issued(mark))),
            None => Ok(false),
        }
    }

    /// If `is_wanted`, the resume token that covers everything read so far.
    pub(crate) fn mark_if(&self, is_wanted: bool) -> Result<Option<CompactString>, ErrorBody> {
        match is_wanted {
            true => self.read_inline(|view| Ok(view.mark().map(encode_resume_token))),
            false => Ok(None),
        }
    }

    /// Whether this cluster issued a resume token.
    pub(crate) async fn has_issued(
        &self,
        mark: &str,
        deadline: Instant,
    ) -> Result<bool, ErrorBody> {
        if self.knows(mark)? {
            return Ok(true);
        }
        self.cluster.read_barrier(deadline).await.map_err(|why| submit_error(&why))?;
        self.knows(mark)
    }

    /// The sequence offset that this node assigned to a device after a restore.
    pub(crate) fn seq_offset(&self, user: &UserId, device: &DeviceId) -> Numbers {
        self.renumbered.get(&(user.clone(), device.clone())).unwrap_or_default()
    }

    /// Records a device's sequence offset.
    pub(crate) fn set_seq_offset(&self, user: &UserId, device: &DeviceId, numbers: Numbers) {
        self.renumbered.insert((user.clone(), device.clone()), numbers);
    }
}
