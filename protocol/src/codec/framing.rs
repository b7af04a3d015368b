//! Encodes a node's envelopes (responses and pushes) and adds the WebSocket or QUIC frame header.

use std::cell::RefCell;

use bytes::Bytes;

use super::encoding::Encoding;
use super::items;
use super::plain::Writer;
use crate::current::PlainItem;
use crate::current::{Frame, Push, Response};
use crate::frame::HEADER_BYTES;
use crate::websocket::{self, Opcode};

/// How a connection carries a node's envelopes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Framing {
    /// Each in a WebSocket message: text for JSON, binary for MessagePack.
    WebSocket(Encoding),
    /// On a QUIC stream: a length, then MessagePack.
    Quic,
    /// Unframed, for transports that delimit envelopes themselves.
    Bare(Encoding),
}

/// Capacity of the per-thread encoding buffer. Any excess is freed.
const SCRATCH_BYTES: usize = 64 * 1024;

thread_local! {
    static SCRATCH: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

impl Framing {
    /// The encoding of the envelopes.
    pub fn encoding(self) -> Encoding {
        match self {
            Self::WebSocket(encoding) | Self::Bare(encoding) => encoding,
            Self::Quic => Encoding::MessagePack,
        }
    }

    /// Encodes and frames an envelope in an exact-size allocation, since it may be queued for a slow client.
    pub fn write_frame(self, frame: &Frame) -> Bytes {
        match frame {
            Frame::Push(push) => self.write_push(push),
            Frame::Outcome(id, Ok(Response::Sent(sent))) => {
                self.envelope(|out| Writer { encoding: self.encoding(), out }.sent(*id, sent))
            }
            Frame::Outcome(..) => self.envelope(|out| self.encoding().encode(frame, out)),
        }
    }

    /// Encodes and frames a push that many connections share.
    pub fn write_push(self, push: &Push) -> Bytes {
        self.envelope(|out| match push {
            Push::Items(push) => items::encode(self.encoding(), push, out),
            _ => self.encoding().encode(push, out),
        })
    }

    /// Encodes and frames an `items` push of plain messages.
    pub fn write_plain_items<'a>(
        self,
        items: impl ExactSizeIterator<Item = PlainItem<'a>>,
        tail: u64,
        applied: u64,
        mark: Option<&str>,
    ) -> Bytes {
        self.envelope(|out| {
            Writer { encoding: self.encoding(), out }.items(
                items,
                (tail, applied, mark),
                |to, item| to.plain_item(&item),
            );
        })
    }

    fn envelope(self, encode: impl FnOnce(&mut Vec<u8>)) -> Bytes {
        SCRATCH.with_borrow_mut(|scratch| {
            scratch.clear();
            scratch.extend_from_slice(&[0; websocket::MAX_HEADER_BYTES]);
            encode(scratch);
            let (header, envelope) = scratch
                .split_first_chunk_mut::<{ websocket::MAX_HEADER_BYTES }>()
                .expect("space for the header was made first");
            let start = self.write_header(envelope.len(), header);
            let bytes = Bytes::copy_from_slice(&scratch[start..]);
            if scratch.capacity() > SCRATCH_BYTES {
                *scratch = Vec::new();
            }
            bytes
        })
    }

    /// Writes the frame header at the end of `space`, and returns its start offset.
    fn write_header(self, len: usize, space: &mut [u8; websocket::MAX_HEADER_BYTES]) -> usize {
        match self {
            Self::WebSocket(Encoding::Json) => websocket::write_header(Opcode::Text, len, space),
            Self::WebSocket(Encoding::MessagePack) => {
                websocket::write_header(Opcode::Binary, len, space)
            }
            Self::Quic => {
                let start = space.len() - HEADER_BYTES;
                let len = u32::try_from(len).expect("an envelope is shorter than 4 GiB");
                space[start..].copy_from_slice(&len.to_be_bytes());
                start
            }
            Self::Bare(_) => space.len(),
        }
    }
}
