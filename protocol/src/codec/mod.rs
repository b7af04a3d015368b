//! Encodes and decodes envelopes as JSON or MessagePack.

mod encoding;
mod repair;
mod request;
mod response;
mod plain;
mod items;
mod framing;

pub use self::encoding::Encoding;
pub use self::framing::Framing;
pub use self::request::DecodeError;
pub use self::response::FrameError;
