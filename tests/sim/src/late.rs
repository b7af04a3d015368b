//! Delays or drops a peer's response to an executed request. Random network faults do that too, but rarely hit a request
//! whose retry would be observable.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::net::Host;

/// A fault for the response to a node's next request that contains a given text.
pub(crate) struct ResponseFault {
    /// The node.
    pub(crate) from: Host,
    /// The text.
    pub(crate) pattern: String,
    /// How long the response is held.
    pub(crate) delay: Duration,
    /// Whether the connection breaks then.
    pub(crate) is_lost: bool,
}

/// The pending response fault, if any. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct PendingResponseFault(Arc<Mutex<Option<ResponseFault>>>);

impl PendingResponseFault {
    /// Sets or clears the pending fault.
    pub(crate) fn set(&self, late: Option<ResponseFault>) {
        *self.0.lock() = late;
    }

    /// Whether a fault is pending.
    pub(crate) fn is_set(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Takes the pending fault if this request matches it.
    pub(crate) fn take(&self, from: Host, request: &[u8]) -> Option<ResponseFault> {
        let has = |text: &str| request.windows(text.len()).any(|part| part == text.as_bytes());
        self.0.lock().take_if(|late| late.from == from && has(&late.pattern))
    }
}
