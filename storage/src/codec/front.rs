//! Decodes a value from the front of a byte slice, with a memory limit proportional to the input length.
//!
//! bincode takes the limit as a constant, and compiles every decoder once per constant. So only the largest limit is
//! used, and the excess for a shorter input is charged up front.

use bincode::BorrowDecode;
use bincode::config::{Configuration, Limit, LittleEndian, Varint};
use bincode::de::read::{BorrowReader, Reader};
use bincode::de::{Decoder, DecoderImpl};
use bincode::error::DecodeError;
use bincode::serde::BorrowCompat;
use serde::Deserialize;

use super::CONFIG;
use crate::Fault;
use crate::limits::MAX_DECODE_BYTES;

/// bincode charges an integer by its type's size, so one input byte counts as at most sixteen.
const MEMORY_PER_BYTE: usize = 16;
const MAX_MEMORY: usize = MEMORY_PER_BYTE * MAX_DECODE_BYTES;
const BOUNDED: Configuration<LittleEndian, Varint, Limit<MAX_MEMORY>> = CONFIG.with_limit();

/// Decodes a value, and returns it with its encoded length.
pub(super) fn decode_front<'a, T: Deserialize<'a>>(
    what: &str,
    body: &'a [u8],
) -> Result<(T, usize), Fault> {
    let mut decoder = DecoderImpl::new(SliceReader(body), BOUNDED, ());
    let spare = MEMORY_PER_BYTE * MAX_DECODE_BYTES.saturating_sub(body.len());
    match decoder.claim_bytes_read(spare).and_then(|()| BorrowCompat::borrow_decode(&mut decoder)) {
        Ok(BorrowCompat(value)) => Ok((value, body.len() - decoder.reader().0.len())),
        Err(_) => Err(decode_error(what)),
    }
}

#[cold]
fn decode_error(what: &str) -> Fault {
    Fault::corrupt(format!("{what} does not decode"))
}

/// bincode's own slice reader does not expose the remaining bytes.
struct SliceReader<'a>(&'a [u8]);

impl Reader for SliceReader<'_> {
    #[inline]
    fn read(&mut self, bytes: &mut [u8]) -> Result<(), DecodeError> {
        bytes.copy_from_slice(self.take_bytes(bytes.len())?);
        Ok(())
    }

    #[inline]
    fn peek_read(&mut self, length: usize) -> Option<&[u8]> {
        self.0.get(..length)
    }

    #[inline]
    fn consume(&mut self, length: usize) {
        self.0 = self.0.get(length..).unwrap_or_default();
    }
}

impl<'a> BorrowReader<'a> for SliceReader<'a> {
    #[inline]
    fn take_bytes(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        match self.0.split_off(..length) {
            Some(taken) => Ok(taken),
            None => Err(DecodeError::UnexpectedEnd { additional: length - self.0.len() }),
        }
    }
}
