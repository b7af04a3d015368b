//! Server-side WebSocket framing (RFC 6455, section 5).
//!
//! An idle connection needs no memory here: the caller owns the buffer, and whole messages are split off without
//! copying. Lengths are validated before allocating. The opening and closing handshakes are handled elsewhere, and so
//! is the compression of RFC 7692, of which only the frames' bit is known here.

use bytes::{Buf as _, Bytes, BytesMut};

use crate::wire::limits::MAX_FRAME_BYTES;

/// Maximum size of a server frame's header.
pub const MAX_HEADER_BYTES: usize = 10;
/// Longest payload of a control frame.
const MAX_CONTROL_BYTES: usize = 125;
/// Bytes of a client's masking key.
const KEY_BYTES: usize = 4;

/// Standard close codes for a protocol violation and for invalid UTF-8.
const PROTOCOL_ERROR: u16 = 1002;
const INVALID_TEXT: u16 = 1007;

const FIN: u8 = 0x80;
const COMPRESSED: u8 = 0x40;
const RESERVED: u8 = 0x30;
const MASKED: u8 = 0x80;

/// A frame's type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Opcode {
    /// The rest of a message.
    Continuation = 0x0,
    /// A message of text.
    Text = 0x1,
    /// A message of bytes.
    Binary = 0x2,
    /// Closes the connection.
    Close = 0x8,
    /// Asks for a pong.
    Ping = 0x9,
    /// A ping response or heartbeat.
    Pong = 0xa,
}

impl Opcode {
    fn of(byte: u8) -> Option<Self> {
        Some(match byte & 0x0f {
            0x0 => Self::Continuation,
            0x1 => Self::Text,
            0x2 => Self::Binary,
            0x8 => Self::Close,
            0x9 => Self::Ping,
            0xa => Self::Pong,
            _ => return None,
        })
    }

    fn is_control(self) -> bool {
        matches!(self, Self::Close | Self::Ping | Self::Pong)
    }
}

/// The payload that answers a client's close frame. It echoes the code, unless clients may not send it.
pub fn close_answer(payload: &[u8]) -> Vec<u8> {
    let code = match payload {
        [] => return Vec::new(),
        [high, low, reason @ ..] => match u16::from_be_bytes([*high, *low]) {
            _ if std::str::from_utf8(reason).is_err() => INVALID_TEXT,
            code @ (1000..=1003 | 1007..=1014 | 3000..=4999) => code,
            _ => PROTOCOL_ERROR,
        },
        [_] => PROTOCOL_ERROR,
    };
    code.to_be_bytes().to_vec()
}

/// A message or control frame from a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Incoming {
    /// A complete text message, not yet validated as UTF-8.
    Text(Bytes),
    /// A whole message of bytes.
    Binary(Bytes),
    /// A whole compressed message.
    Compressed {
        /// Whether it inflates to text.
        is_text: bool,
        /// Its DEFLATE blocks.
        blocks: Bytes,
    },
    /// To be answered with a pong of the same bytes.
    Ping(Bytes),
    /// A ping response or heartbeat.
    Pong,
    /// The client closes, with the bytes of code and reason.
    Close(Bytes),
}

/// A fatal framing error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum WebSocketError {
    /// A message exceeds [`MAX_FRAME_BYTES`].
    #[error("a message exceeds the limit of {MAX_FRAME_BYTES} bytes")]
    TooLarge,
    /// The client breaks the protocol.
    #[error("invalid client frame: {0}")]
    Violation(&'static str),
}

/// A parsed frame header. `bytes` is the header's own length.
struct Header {
    fin: bool,
    is_compressed: bool,
    opcode: Opcode,
    payload: usize,
    key: [u8; KEY_BYTES],
    bytes: usize,
}

/// Cuts a client's bytes into messages.
#[derive(Debug, Default)]
pub struct WebSocketDecoder {
    /// The fragmented message being reassembled: whether it is text and is compressed, and its bytes so far.
    fragments: Option<((bool, bool), BytesMut)>,
}

impl WebSocketDecoder {
    /// Removes the next message or control frame from `buffer`. If it is incomplete, reserves space for the rest of the
    /// frame and returns `None`.
    ///
    /// # Errors
    /// [`WebSocketError`]; the connection cannot be read any further.
    pub fn next(&mut self, buffer: &mut BytesMut) -> Result<Option<Incoming>, WebSocketError> {
        loop {
            let Some(header) = header(buffer)? else { return Ok(None) };
            self.check(&header)?;
            let whole = header.bytes + header.payload;
            if buffer.len() < whole {
                buffer.reserve(whole - buffer.len());
                return Ok(None);
            }
            buffer.advance(header.bytes);
            // Splitting a buffer allocates.
            let is_last = buffer.len() == header.payload;
            let mut payload =
                if is_last { std::mem::take(buffer) } else { buffer.split_to(header.payload) };
            unmask(&mut payload, header.key);
            if let Some(incoming) = self.take(&header, payload) {
                return Ok(Some(incoming));
            }
        }
    }

    /// Whether a fragmented message still awaits its final frame.
    pub fn within_message(&self) -> bool {
        self.fragments.is_some()
    }

    /// The memory of a fragmented message so far.
    pub fn buffered_bytes(&self) -> usize {
        self.fragments.as_ref().map_or(0, |(_, bytes)| bytes.capacity())
    }

    fn check(&self, header: &Header) -> Result<(), WebSocketError> {
        let violation = |what| Err(WebSocketError::Violation(what));
        if header.is_compressed && !matches!(header.opcode, Opcode::Text | Opcode::Binary) {
            return violation("only a message's first frame may be marked as compressed");
        }
        if header.opcode.is_control() {
            return match header.fin && header.payload <= MAX_CONTROL_BYTES {
                true => Ok(()),
                false => violation("a control frame is too long or fragmented"),
            };
        }
        let before = match (&self.fragments, header.opcode) {
            (None, Opcode::Continuation) => {
                return violation("a continuation frame without a message");
            }
            (Some((_, bytes)), Opcode::Continuation) => bytes.len(),
            (Some(_), _) => return violation("a new message inside a fragmented one"),
            (None, _) => 0,
        };
        if header.payload > MAX_FRAME_BYTES - before {
            return Err(WebSocketError::TooLarge);
        }
        Ok(())
    }

    /// Processes a validated frame, and returns the message that it completes, if any.
    fn take(&mut self, header: &Header, payload: BytesMut) -> Option<Incoming> {
        let text = match header.opcode {
            Opcode::Close => return Some(Incoming::Close(payload.freeze())),
            Opcode::Ping => return Some(Incoming::Ping(payload.freeze())),
            Opcode::Pong => return Some(Incoming::Pong),
            Opcode::Text => true,
            Opcode::Binary | Opcode::Continuation => false,
        };
        let (kind, whole) = match self.fragments.take() {
            Some((kind, mut bytes)) => {
                bytes.extend_from_slice(&payload);
                (kind, bytes)
            }
            None => ((text, header.is_compressed), payload),
        };
        if !header.fin {
            self.fragments = Some((kind, whole));
            return None;
        }
        let whole = whole.freeze();
        Some(match kind {
            (is_text, true) => Incoming::Compressed { is_text, blocks: whole },
            (true, false) => Incoming::Text(whole),
            (false, false) => Incoming::Binary(whole),
        })
    }
}

/// The header at the front, if it is all there. The payload's length is not checked yet.
fn header(buffer: &[u8]) -> Result<Option<Header>, WebSocketError> {
    let violation = |what| Err(WebSocketError::Violation(what));
    let [first, second, rest @ ..] = buffer else { return Ok(None) };
    if first & RESERVED != 0 {
        return violation("a reserved bit is set");
    }
    let Some(opcode) = Opcode::of(*first) else { return violation("an unknown opcode") };
    if second & MASKED == 0 {
        return violation("not masked");
    }
    let (length, wide) = match second & !MASKED {
        126 => match rest.first_chunk::<2>() {
            Some(bytes) => (u64::from(u16::from_be_bytes(*bytes)), 2),
            None => return Ok(None),
        },
        127 => match rest.first_chunk::<8>() {
            Some(bytes) => (u64::from_be_bytes(*bytes), 8),
            None => return Ok(None),
        },
        short => (u64::from(short), 0),
    };
    let Ok(payload) = usize::try_from(length) else { return Err(WebSocketError::TooLarge) };
    let Some(key) = rest[wide..].first_chunk::<KEY_BYTES>() else { return Ok(None) };
    let bytes = 2 + wide + KEY_BYTES;
    let (fin, is_compressed) = (first & FIN != 0, first & COMPRESSED != 0);
    Ok(Some(Header { fin, is_compressed, opcode, payload, key: *key, bytes }))
}

fn unmask(payload: &mut [u8], key: [u8; KEY_BYTES]) {
    let (words, rest) = payload.as_chunks_mut();
    for word in words {
        *word = (u32::from_ne_bytes(*word) ^ u32::from_ne_bytes(key)).to_ne_bytes();
    }
    for (byte, key) in rest.iter_mut().zip(key) {
        *byte ^= key;
    }
}

/// Writes an unfragmented server frame's header at the end of `buffer`, and returns its start offset.
pub fn write_header(opcode: Opcode, payload: usize, buffer: &mut [u8; MAX_HEADER_BYTES]) -> usize {
    let start = match payload {
        0..=125 => MAX_HEADER_BYTES - 2,
        126..=0xffff => MAX_HEADER_BYTES - 4,
        _ => MAX_HEADER_BYTES - 10,
    };
    let header = &mut buffer[start..];
    header[0] = FIN | opcode as u8;
    match header.len() {
        2 => header[1] = payload as u8,
        4 => {
            header[1] = 126;
            header[2..].copy_from_slice(&(payload as u16).to_be_bytes());
        }
        _ => {
            header[1] = 127;
            header[2..].copy_from_slice(&(payload as u64).to_be_bytes());
        }
    }
    start
}

/// A server's whole frame.
pub fn frame(opcode: Opcode, payload: &[u8]) -> Bytes {
    frame_with(0, opcode, payload)
}

/// A server's whole frame, with its payload replaced by what `deflate` makes of it.
pub fn compressed(frame: &[u8], deflate: impl FnOnce(&[u8]) -> Option<Vec<u8>>) -> Option<Bytes> {
    let (opcode, payload) = match frame {
        [first, 126, _, _, payload @ ..]
        | [first, 127, _, _, _, _, _, _, _, _, payload @ ..]
        | [first, ..126, payload @ ..] => (Opcode::of(*first)?, payload),
        _ => return None,
    };
    Some(frame_with(COMPRESSED, opcode, &deflate(payload)?))
}

fn frame_with(bits: u8, opcode: Opcode, payload: &[u8]) -> Bytes {
    let mut buffer = [0; MAX_HEADER_BYTES];
    let start = write_header(opcode, payload.len(), &mut buffer);
    buffer[start] |= bits;
    let mut out = BytesMut::with_capacity(MAX_HEADER_BYTES - start + payload.len());
    out.extend_from_slice(&buffer[start..]);
    out.extend_from_slice(payload);
    out.freeze()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const KEY: [u8; 4] = [1, 2, 3, 0xff];

    /// A client's frame.
    fn masked(fin: bool, opcode: u8, payload: &[u8]) -> Vec<u8> {
        let mut out = vec![if fin { FIN | opcode } else { opcode }];
        match payload.len() {
            short @ 0..=125 => out.push(MASKED | short as u8),
            middle @ 126..=0xffff => {
                out.push(MASKED | 126);
                out.extend((middle as u16).to_be_bytes());
            }
            long => {
                out.push(MASKED | 127);
                out.extend((long as u64).to_be_bytes());
            }
        }
        out.extend(KEY);
        out.extend(payload.iter().enumerate().map(|(i, byte)| byte ^ KEY[i % 4]));
        out
    }

    fn decode(bytes: &[u8]) -> Result<Vec<Incoming>, WebSocketError> {
        let (mut decoder, mut buffer) = (WebSocketDecoder::default(), BytesMut::from(bytes));
        let mut found = Vec::new();
        while let Some(incoming) = decoder.next(&mut buffer)? {
            found.push(incoming);
        }
        Ok(found)
    }

    #[test]
    fn a_message_comes_out_whole_and_unmasked() {
        for len in [0, 1, 3, 4, 5, 125, 126, 127, 65_535, 65_536, MAX_FRAME_BYTES] {
            let payload: Vec<u8> = (0..len).map(|i| i as u8).collect();
            let expected = vec![Incoming::Binary(payload.clone().into())];
            assert_eq!(decode(&masked(true, 2, &payload)), Ok(expected), "{len}");
        }
    }

    #[test]
    fn fragments_become_one_message_with_control_frames_between() {
        let frames = [
            masked(false, 1, b"he"),
            masked(true, 9, b"?"),
            masked(false, 0, b""),
            masked(true, 10, b""),
            masked(true, 0, b"llo"),
            masked(true, 8, &[3, 0xe8]),
        ];
        let expected = vec![
            Incoming::Ping(Bytes::from_static(b"?")),
            Incoming::Pong,
            Incoming::Text(Bytes::from_static(b"hello")),
            Incoming::Close(Bytes::from_static(&[3, 0xe8])),
        ];
        assert_eq!(decode(&frames.concat()), Ok(expected));
    }

    #[test]
    fn the_first_fragment_says_whether_a_message_is_compressed() {
        let frames = [masked(false, COMPRESSED | 1, b"a"), masked(true, 0, b"b")].concat();
        let expected = Incoming::Compressed { is_text: true, blocks: Bytes::from_static(b"ab") };
        assert_eq!(decode(&frames), Ok(vec![expected]));
    }

    #[test]
    fn a_frame_of_any_length_is_compressed_without_its_header() {
        for len in [1, 125, 126, 65_535, 65_536] {
            let deflate = |payload: &[u8]| (payload == vec![7; len]).then(|| vec![9]);
            let packed = compressed(&frame(Opcode::Binary, &vec![7; len]), deflate);
            assert_eq!(packed.unwrap()[..], [0xc2, 1, 9]);
        }
    }

    #[test]
    fn what_no_client_may_send_is_refused() {
        let unmasked = vec![0x81, 0x00];
        let reserved = vec![0xa1, 0x80, 0, 0, 0, 0];
        let bad = [
            unmasked,
            reserved,
            masked(true, 3, b""),
            masked(true, 0, b"x"),
            [masked(false, 1, b"x"), masked(true, 1, b"y")].concat(),
            masked(true, COMPRESSED | 9, b""),
            [masked(false, COMPRESSED | 1, b"x"), masked(true, COMPRESSED, b"y")].concat(),
            masked(false, 9, b""),
            masked(true, 9, &[0; 126]),
        ];
        for bytes in bad {
            assert!(matches!(decode(&bytes), Err(WebSocketError::Violation(_))), "{bytes:x?}");
        }
    }

    #[test]
    fn a_message_that_is_too_long_is_refused_by_its_header() {
        let long = |len: u64| {
            let mut bytes = vec![0x82, MASKED | 127];
            bytes.extend(len.to_be_bytes());
            bytes.extend(KEY);
            bytes
        };
        assert_eq!(decode(&long(MAX_FRAME_BYTES as u64)), Ok(Vec::new()));
        for len in [MAX_FRAME_BYTES as u64 + 1, u64::MAX] {
            assert_eq!(decode(&long(len)), Err(WebSocketError::TooLarge));
        }
        let pieces = [masked(false, 2, &[0; 600_000]), masked(true, 0, &[0; 600_000])].concat();
        assert_eq!(decode(&pieces), Err(WebSocketError::TooLarge));
    }

    #[test]
    fn a_close_is_answered_with_its_own_code_if_there_is_such_a_one() {
        let answer = |payload: &[u8]| match *close_answer(payload) {
            [] => None,
            [high, low] => Some(u16::from_be_bytes([high, low])),
            ref other => panic!("{other:?}"),
        };
        let close = |code: u16, reason: &[u8]| [&code.to_be_bytes()[..], reason].concat();
        assert_eq!(answer(&[]), None);
        for code in [1000, 1001, 3000, 4999] {
            assert_eq!(answer(&close(code, b"bye")), Some(code));
        }
        for wrong in
            [vec![3], close(999, b""), close(1005, b""), close(1006, b""), close(5000, b"")]
        {
            assert_eq!(answer(&wrong), Some(1002), "{wrong:?}");
        }
        assert_eq!(answer(&close(1000, b"\xff")), Some(1007));
    }

    #[test]
    fn a_servers_header_has_the_shortest_form() {
        for (len, bytes) in [(0, 2), (125, 2), (126, 4), (65_535, 4), (65_536, 10)] {
            let out = frame(Opcode::Text, &vec![7; len]);
            assert_eq!((out.len() - len, out[0]), (bytes, 0x81));
        }
        assert_eq!(frame(Opcode::Binary, &[7; 300])[..4], [0x82, 126, 1, 44]);
    }

    proptest! {
        #[test]
        fn pieces_of_any_size_give_the_same(
            payloads in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..300), 1..6),
            cut in 1..40usize,
        ) {
            let bytes: Vec<u8> = payloads.iter().flat_map(|one| masked(true, 2, one)).collect();
            let (mut decoder, mut buffer) = (WebSocketDecoder::default(), BytesMut::new());
            let mut found = Vec::new();
            for piece in bytes.chunks(cut) {
                buffer.extend_from_slice(piece);
                while let Some(incoming) = decoder.next(&mut buffer).unwrap() {
                    found.push(incoming);
                }
            }
            let expected: Vec<_> =
                payloads.into_iter().map(|one| Incoming::Binary(one.into())).collect();
            prop_assert_eq!(found, expected);
        }

        #[test]
        fn any_bytes_give_messages_or_an_error(
            bytes in prop::collection::vec(any::<u8>(), 0..200),
        ) {
            let _ = decode(&bytes);
        }
    }
}
