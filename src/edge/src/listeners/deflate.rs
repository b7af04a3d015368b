//! WebSocket compression (RFC 7692).
//!
//! Each message is compressed by itself in both directions. So a connection keeps no state, and each thread has one coder.
//! Only the items of one page share a dictionary, never a token and a text.

use std::cell::RefCell;

use axum::http::header::SEC_WEBSOCKET_EXTENSIONS;
use axum::http::{HeaderMap, HeaderValue};
use bytes::Bytes;
use flate2::{Compress, Compression, Decompress, FlushCompress, FlushDecompress, Status};
use roost_protocol::limits::MAX_FRAME_BYTES;
use roost_protocol::{CloseCode, websocket};

use crate::limits::MIN_COMPRESSED_BYTES;

/// The end of a flushed block, which a sender leaves out.
const TAIL: [u8; 4] = [0, 0, 0xff, 0xff];
/// The least space in which a message is inflated at first.
const INITIAL_BYTES: usize = 256;

thread_local! {
    static DEFLATER: RefCell<Compress> = RefCell::new(Compress::new(Compression::fast(), false));
    static INFLATER: RefCell<Decompress> = RefCell::new(Decompress::new(false));
}

/// The response's `Sec-WebSocket-Extensions`, if the request offers compression. An offer that limits the node's window is
/// declined.
pub(super) fn negotiate(headers: &HeaderMap) -> Option<HeaderValue> {
    let lines = headers.get_all(SEC_WEBSOCKET_EXTENSIONS).iter().filter_map(|it| it.to_str().ok());
    let is_offered = lines.flat_map(|line| line.split(',')).any(|offer| {
        let mut names = offer.split(';').map(|it| it.split('=').next().unwrap_or(it).trim());
        names.next() == Some("permessage-deflate")
            && names.all(|name| {
                matches!(
                    name,
                    "client_max_window_bits"
                        | "client_no_context_takeover"
                        | "server_no_context_takeover"
                )
            })
    });
    is_offered.then_some(HeaderValue::from_static(
        "permessage-deflate; server_no_context_takeover; client_no_context_takeover",
    ))
}

/// A long frame in compressed form, if that is shorter.
pub(super) fn compress(frame: &[u8]) -> Option<Bytes> {
    if frame.len() < MIN_COMPRESSED_BYTES {
        return None;
    }
    websocket::compressed(frame, |payload| {
        let mut blocks = Vec::with_capacity(payload.len());
        DEFLATER.with_borrow_mut(|deflater| {
            deflater.reset();
            deflater.compress_vec(payload, &mut blocks, FlushCompress::Sync).ok()
        })?;
        // The deflater stops early only when the space is full.
        (blocks.len() < payload.len() && blocks.ends_with(&TAIL)).then(|| {
            blocks.truncate(blocks.len() - TAIL.len());
            blocks
        })
    })
}

/// A client's message, within the limit of a frame.
pub(super) fn inflate(blocks: &[u8]) -> Result<Bytes, CloseCode> {
    let input = [blocks, &TAIL].concat();
    INFLATER.with_borrow_mut(|inflater| {
        inflater.reset(false);
        let mut message = Vec::new();
        loop {
            let more = message.len().max(2 * blocks.len()).max(INITIAL_BYTES);
            message.reserve_exact(more.min(MAX_FRAME_BYTES + 1 - message.len()));
            let (read, written) = (inflater.total_in() as usize, message.len());
            let status =
                inflater.decompress_vec(&input[read..], &mut message, FlushDecompress::Sync);
            let is_done =
                inflater.total_in() as usize == input.len() && message.len() < message.capacity();
            match status {
                _ if message.len() > MAX_FRAME_BYTES => return Err(CloseCode::FrameTooLarge),
                Ok(status) if is_done || status == Status::StreamEnd => return Ok(message.into()),
                Ok(_) if (inflater.total_in() as usize, message.len()) != (read, written) => {}
                _ => return Err(CloseCode::BadFrame),
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use roost_protocol::websocket::Opcode;

    use super::*;

    /// The blocks that the node would send for a message.
    fn blocks(message: &[u8]) -> Option<Vec<u8>> {
        let frame = compress(&websocket::frame(Opcode::Text, message))?;
        let header = match frame[1] {
            126 => 4,
            127 => 10,
            _ => 2,
        };
        Some(frame[header..].to_vec())
    }

    #[test]
    fn only_an_offer_that_the_node_can_keep_is_accepted() {
        for (offer, is_accepted) in [
            ("permessage-deflate", true),
            ("permessage-deflate; client_max_window_bits", true),
            (
                "x-other, permessage-deflate;client_max_window_bits=\"9\";server_no_context_takeover",
                true,
            ),
            ("permessage-deflate; server_max_window_bits=10", false),
            ("permessage-deflate; server_max_window_bits=10, permessage-deflate", true),
            ("permessage-deflate; unknown", false),
            ("x-webkit-deflate-frame", false),
        ] {
            let headers =
                HeaderMap::from_iter([(SEC_WEBSOCKET_EXTENSIONS, offer.parse().unwrap())]);
            assert_eq!(negotiate(&headers).is_some(), is_accepted, "{offer}");
        }
    }

    #[test]
    fn each_form_that_the_standard_shows_inflates() {
        for blocks in [
            &[0xf2, 0x48, 0xcd, 0xc9, 0xc9, 0x07, 0x00][..],
            &[0x00, 0x05, 0x00, 0xfa, 0xff, 0x48, 0x65, 0x6c, 0x6c, 0x6f, 0x00],
            &[0xf3, 0x48, 0xcd, 0xc9, 0xc9, 0x07, 0x00, 0x00],
            &[0xf2, 0x48, 0x05, 0x00, 0x00, 0x00, 0xff, 0xff, 0xca, 0xc9, 0xc9, 0x07, 0x00],
        ] {
            assert_eq!(inflate(blocks).unwrap(), "Hello");
        }
        assert_eq!(inflate(&[0xff; 8]), Err(CloseCode::BadFrame));
    }

    #[test]
    fn a_message_cannot_refer_to_the_one_before_on_its_thread() {
        assert_eq!(inflate(&[0xf2, 0x48, 0xcd, 0xc9, 0xc9, 0x07, 0x00]).unwrap(), "Hello");
        // "H", and a copy of the four bytes before it.
        let again = inflate(&[0xf2, 0x00, 0x11, 0x00, 0x00]);
        assert!(!again.is_ok_and(|text| text.ends_with(b"ello")));
    }

    #[test]
    fn the_limit_of_a_frame_applies_to_the_inflated_message() {
        let inflated = |len| inflate(&blocks(&vec![b' '; len]).unwrap()).map(|it| it.len());
        for len in [4_096, 32_768, 65_536, MAX_FRAME_BYTES] {
            assert_eq!(inflated(len), Ok(len));
        }
        assert_eq!(inflated(MAX_FRAME_BYTES + 1), Err(CloseCode::FrameTooLarge));
        assert_eq!(inflated(20 * MAX_FRAME_BYTES), Err(CloseCode::FrameTooLarge));
    }

    #[test]
    fn what_is_short_or_random_stays_as_it_is() {
        assert_eq!(blocks(&[b'a'; 2_000]), None);
        assert_eq!(blocks(&(0..50_000).map(|_| rand::random()).collect::<Vec<u8>>()), None);
    }

    proptest! {
        #[test]
        fn text_comes_back_whole(word in "[a-h ]{2048,4000}", times in 1..30usize) {
            let text = word.repeat(times);
            prop_assert_eq!(inflate(&blocks(text.as_bytes()).unwrap()).unwrap(), text);
        }

        #[test]
        fn any_bytes_give_a_message_or_an_error(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            prop_assert!(!inflate(&bytes).is_ok_and(|it| it.len() > MAX_FRAME_BYTES));
        }
    }
}
