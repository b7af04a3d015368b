//! Sealing the log, so that old entries are physically erased. A purge alone leaves their bytes in the active segment
//! and in recycled files.

use super::queue::Call;
use super::{Done, Log};
use crate::Fault;

impl Log {
    /// Continues the log in a file that never held entries. The earlier segments are deleted once they are purged, and
    /// never reused. That holds until the log is closed.
    pub fn seal(&self, done: Done) -> Result<(), Fault> {
        let call = Call { records: Vec::new(), first_ticket: 0, seals: true, done: Some(done) };
        self.shared.queue.push(call).or_else(|_| self.shared.inner.lock().check_running())
    }

    /// The newest entry in a sealed segment that is not purged yet.
    pub fn last_sealed(&self) -> Option<u64> {
        let inner = self.shared.inner.lock();
        inner.index.last_before(inner.sealed_below)
    }

    /// Whether the disk still has a sealed segment.
    pub fn has_sealed_files(&self) -> Result<bool, Fault> {
        let sealed_below = self.shared.inner.lock().sealed_below;
        Ok(self.segments.numbers(".log")?.iter().any(|number| *number < sealed_below))
    }

    /// The disk space that a new segment takes, in bytes.
    pub fn segment_bytes(&self) -> u64 {
        self.segments.usual_bytes()
    }
}
