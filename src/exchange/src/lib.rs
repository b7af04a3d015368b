//! The exchange between a site and its hub. It reads a store and returns commands, and has no socket, clock or task.
//!
//! The site makes a [`Call`] with its unconfirmed requests and its cursors. The hub commits the requests, and then returns an
//! [`Answer`] with their outcomes and with state. Either may be lost or repeated.
//!
//! | module | |
//! | --- | --- |
//! | [`wire`] | the two messages, and their bytes |
//! | [`site`] | decides a site's next step, and turns an answer into commands |
//! | [`hub`] | turns a call into commands, and builds the answer from what the site's people may read |

pub mod wire;
pub mod site;
pub mod hub;

pub use self::wire::{Answer, Ask, Call, Chunk, Download, FileOffset, Mode, ShownBy};

/// About the most bytes of requests in a call, and of items in an answer, before compression. At 64 kbit/s that takes 7 s.
const PAGE_BYTES: usize = 96 * 1024;
/// The least time between two records of a busy link, in milliseconds.
pub const RECORD_INTERVAL_MS: u64 = 5_000;

/// How often each side records a quiet link, so that all of its nodes can tell that from a broken one.
pub fn heartbeat_ms(warn_after_ms: u64) -> u64 {
    (warn_after_ms / 3).min(20 * 60 * 1_000)
}
