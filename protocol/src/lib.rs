//! The client protocol: what travels between a client and a node, on every transport.
//!
//! One request is an envelope with an id and one operation; a node answers it with a reply or an
//! error of that id, and pushes envelopes without an id. An envelope is JSON or MessagePack, with
//! the same field names in both; [`Encoding`] turns one into bytes and back.
//!
//! This crate promises that decoding is total: any bytes give a value or an error, with memory
//! bounded by the frame's length and [`limits`], never a panic. It knows types and codecs only: no
//! socket, no clock, no session. What a request *means* is the server's; how a connection is kept
//! is the client's. `docs/protocol.md` describes the protocol in full.
//!
//! Start with the table of [`operations!`]. Structs may gain fields, so other crates create them with [`build!`].

#[macro_use]
mod wire;
pub mod current;
pub mod frame;
pub mod websocket;
mod codec;
#[cfg(feature = "schema")]
pub mod schema;

pub use compact_str::{CompactString, format_compact};

pub use self::codec::{DecodeError, Encoding, FrameError, Framing};
pub use self::current::*;
pub use self::wire::{limits, size};

/// The ALPN protocol name on QUIC.
pub const ALPN: &[u8] = b"roost/1";
/// The path of the WebSocket on the client port.
pub const WEBSOCKET_PATH: &str = "/v1/ws";
/// The WebSocket subprotocol with JSON in text frames; also what none offered means.
pub const SUBPROTOCOL_JSON: &str = "roost.v1.json";
/// The WebSocket subprotocol with MessagePack in binary frames.
pub const SUBPROTOCOL_MSGPACK: &str = "roost.v1.msgpack";
