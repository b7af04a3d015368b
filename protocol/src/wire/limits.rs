//! The protocol's limits. A node publishes them in the reply to `connect`.

/// Longest envelope, in bytes of its encoding, in either direction.
pub const MAX_FRAME_BYTES: usize = 1024 * 1024;
/// Longest message body, in bytes.
pub const MAX_BODY_BYTES: usize = 64 * 1024;
/// Longest user, device, conversation or client id, in bytes.
pub const MAX_ID_BYTES: usize = 64;
/// Longest content type, in bytes.
pub const MAX_CONTENT_TYPE_BYTES: usize = 128;
/// Longest conversation name, in bytes.
pub const MAX_NAME_BYTES: usize = 256;
/// Longest address of a picture, in bytes.
pub const MAX_PICTURE_BYTES: usize = 1_024;
/// Longest resume token, in bytes.
pub const MAX_MARK_BYTES: usize = 64;
/// Longest pagination cursor (`next`), in bytes.
pub const MAX_PLACE_BYTES: usize = MAX_ID_BYTES + 32;
/// Longest `next` of a page of listed conversations, in bytes.
pub const MAX_BROWSE_CURSOR_BYTES: usize = 16 * 1024;
/// Longest token, in bytes.
pub const MAX_TOKEN_BYTES: usize = 8 * 1024;
/// Longest token of a push service.
pub const MAX_PUSH_TOKEN_BYTES: usize = 2_048;
/// Longest text of a contact request, in bytes.
pub const MAX_GREETING_BYTES: usize = 1_024;
/// Maximum number of files of one message.
pub const MAX_FILES_PER_MESSAGE: usize = 10;
/// Maximum number of users that a message mentions.
pub const MAX_MENTIONS: usize = 50;
/// Maximum size of a message's application data including keys, in bytes.
pub const MAX_DATA_BYTES: usize = 2 * 1024;
/// The key in a message's data for the sources of a reply.
pub const SOURCES_KEY: &str = "roost.sources";
/// Maximum bytes of its value, which do not count towards [`MAX_DATA_BYTES`].
pub const MAX_SOURCES_BYTES: usize = 16 * 1024;
/// Longest label of a conversation, in bytes.
pub const MAX_LABEL_BYTES: usize = 64;
/// Longest interval of slow mode, in milliseconds (a day).
pub const MAX_SLOW_MS: u64 = 24 * 60 * 60 * 1_000;
/// Longest reaction, in bytes.
pub const MAX_REACTION_BYTES: usize = 64;
/// Longest key of a conversation, in bytes.
pub const MAX_CONVERSATION_KEY_BYTES: usize = 256;
/// Longest reason of a report, in bytes.
pub const MAX_REASON_BYTES: usize = 1_024;
/// Maximum size of a signal's data including keys, in bytes: enough for a WebRTC offer with audio and video.
pub const MAX_SIGNAL_BYTES: usize = 16 * 1024;
/// A streaming message is marked as interrupted after this long without an `append`, in milliseconds.
pub const STREAMING_SILENCE_MS: u64 = 15_000;
/// How long a message may be streaming, in milliseconds (half an hour).
pub const MAX_STREAMING_MS: u64 = 30 * 60 * 1_000;
/// Longest text of a search, in bytes.
pub const MAX_SEARCH_BYTES: usize = 256;
/// Longest `next` of a page of hits, in bytes.
pub const MAX_SEARCH_CURSOR_BYTES: usize = MAX_ID_BYTES + 48;
/// Maximum number of hits in one page; a search that asks for more is refused.
pub const MAX_SEARCH_HITS: usize = 100;
/// Hits in a page whose request names no limit.
pub const DEFAULT_SEARCH_HITS: usize = 20;
/// Maximum number of users that one request may name.
pub const MAX_USERS_PER_REQUEST: usize = 1_000;
/// Maximum number of users whose profiles one request may read.
pub const MAX_PROFILES: usize = 100;
/// Maximum number of requests of one connection that may wait for a reply.
pub const MAX_IN_FLIGHT: usize = 1_024;
/// Maximum number of elements in one page; a request that asks for more is refused.
pub const MAX_PAGE: usize = 500;
/// Elements in a page whose request names no limit.
pub const DEFAULT_PAGE: usize = 100;
/// Items pushed ahead of the acknowledged one when `connect` names no window.
pub const DEFAULT_WINDOW: u32 = 256;
/// Largest window; a client that asks for more gets this one.
pub const MAX_WINDOW: u32 = 4_096;
/// The deduplication window for client IDs, in milliseconds (24 h).
pub const DEDUP_WINDOW_MS: u64 = 24 * 60 * 60 * 1_000;
/// Timeout for a new connection's first request, in milliseconds.
pub const CONNECT_TIMEOUT_MS: u64 = 10_000;
/// Time between a server's liveness probes, in milliseconds.
pub const KEEP_ALIVE_MS: u64 = 25_000;
/// Silence after which a connection is closed, in milliseconds.
pub const IDLE_TIMEOUT_MS: u64 = 60_000;
/// Deepest nesting that a decoder follows.
pub const MAX_DEPTH: usize = 32;
/// Maximum number of values of one request that a decoder keeps.
pub const MAX_REQUEST_VALUES: usize = 4 * MAX_USERS_PER_REQUEST;

// The longest body fits into a frame in its longest form: JSON, each byte escaped as \u00XX.
const _: () = assert!((MAX_BODY_BYTES + MAX_SOURCES_BYTES) * 6 + 64 * 1024 <= MAX_FRAME_BYTES);
const _: () = assert!(DEFAULT_PAGE <= MAX_PAGE);
const _: () = assert!(DEFAULT_WINDOW <= MAX_WINDOW);
const _: () = assert!(KEEP_ALIVE_MS * 2 < IDLE_TIMEOUT_MS);

/// The effective limit on unacknowledged items for the `window` requested in `connect`.
pub fn window_size(window: Option<u32>) -> u32 {
    window.map_or(DEFAULT_WINDOW, |window| window.min(MAX_WINDOW))
}

/// The bytes of one entry of a message's data that count towards [`MAX_DATA_BYTES`].
pub fn counted_data_bytes(key: &str, value: &str) -> usize {
    if key == SOURCES_KEY && value.len() <= MAX_SOURCES_BYTES { 0 } else { key.len() + value.len() }
}
