//! Each user's delivery queue: an ordered inbox of messages and other events, called items.

#[cfg(feature = "schema")]
mod item_schema;
mod item;
mod pull;

pub use self::item::*;
#[cfg(feature = "schema")]
pub use self::item_schema::*;
pub use self::pull::*;

/// A `message` item without optional fields other than these, borrowed for encoding.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct PlainItem<'a> {
    /// Its sequence in the queue.
    pub seq: u64,
    pub conversation: &'a str,
    /// Its sequence in the conversation.
    pub message_seq: u64,
    pub sender: &'a str,
    pub at_ms: u64,
    pub body: &'a [u8],
    pub content_type: Option<&'a str>,
    pub client_id: &'a str,
    pub expires_at_ms: Option<u64>,
}
