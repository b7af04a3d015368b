//! A peer's response that comes late or never, though its request was carried out. The weather does that too, but seldom
//! to the one request whose repetition would show.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::net::Place;

/// What happens to the response to a node's next request that has some text.
pub(crate) struct Late {
    /// The node.
    pub(crate) from: Place,
    /// The text.
    pub(crate) naming: String,
    /// How long the response is held.
    pub(crate) delay: Duration,
    /// Whether the connection breaks then.
    pub(crate) is_lost: bool,
}

/// The response that is to be late, if any. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct NextLate(Arc<Mutex<Option<Late>>>);

impl NextLate {
    /// Replaces it.
    pub(crate) fn set(&self, late: Option<Late>) {
        *self.0.lock() = late;
    }

    /// Whether one waits for its request.
    pub(crate) fn is_set(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Takes it if this is its request.
    pub(crate) fn take(&self, from: Place, request: &[u8]) -> Option<Late> {
        let has = |text: &str| request.windows(text.len()).any(|part| part == text.as_bytes());
        self.0.lock().take_if(|late| late.from == from && has(&late.naming))
    }
}
