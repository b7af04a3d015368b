//! Limits on HTTP requests, and on what a connection may hold without asking.

/// Longest request line with its headers, in bytes.
pub const MAX_HEAD_BYTES: usize = 64 * 1024;
/// Maximum headers of a request.
pub const MAX_HEADERS: usize = 100;
/// Longest request body, in bytes. The longest message in its longest JSON form fits, as it does in a frame.
pub const MAX_REQUEST_BODY_BYTES: usize = roost_protocol::limits::MAX_FRAME_BYTES;
/// Longest `X-Request-Id`, in bytes; a longer one is replaced.
pub const MAX_REQUEST_ID_BYTES: usize = 64;
/// Longest message from a backend on the feed's WebSocket, in bytes. It only needs to send keep-alives.
pub const MAX_FEED_MESSAGE_BYTES: usize = 4 * 1024;
/// Longest request body of a route that needs no token, in bytes.
pub const MAX_PUBLIC_BODY_BYTES: usize = 64 * 1024;
/// Longest frame before `connect` has succeeded, in bytes: the longest token, and as much again.
pub const MAX_CONNECT_BYTES: usize = 2 * roost_protocol::limits::MAX_TOKEN_BYTES;
/// Input or output up to this many bytes is part of a connection's own cost, and is never refused for lack of memory.
pub const UNCLAIMED_BYTES: usize = 8 * 1024;
/// Shortest response or frame that is compressed, in bytes. A shorter one takes about one packet anyway.
pub const MIN_COMPRESSED_BYTES: usize = 2_048;
/// Maximum requests in progress on one HTTP/2 connection.
pub const MAX_HTTP2_STREAMS: u32 = 16;
