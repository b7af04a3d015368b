//! Decodes the value that some bytes begin with, within a bound on memory that follows their length.
//!
//! bincode takes that bound as a constant, and every type's decoder is compiled once for each constant. So there is
//! one, the greatest, and what a shorter input may not use of it is spent beforehand.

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

/// bincode counts a number by its type, so one byte of input as sixteen at most.
const MEMORY_PER_BYTE: usize = 16;
const MAX_MEMORY: usize = MEMORY_PER_BYTE * MAX_DECODE_BYTES;
const BOUNDED: Configuration<LittleEndian, Varint, Limit<MAX_MEMORY>> = CONFIG.with_limit();

/// The value, and how long it is.
pub(super) fn decode_front<'a, T: Deserialize<'a>>(
    what: &str,
    body: &'a [u8],
) -> Result<(T, usize), Fault> {
    let mut decoder = DecoderImpl::new(Unread(body), BOUNDED, ());
    let spare = MEMORY_PER_BYTE * MAX_DECODE_BYTES.saturating_sub(body.len());
    match decoder.claim_bytes_read(spare).and_then(|()| BorrowCompat::borrow_decode(&mut decoder)) {
        Ok(BorrowCompat(value)) => Ok((value, body.len() - decoder.reader().0.len())),
        Err(_) => Err(does_not_decode(what)),
    }
}

#[cold]
fn does_not_decode(what: &str) -> Fault {
    Fault::corrupt(format!("{what} does not decode"))
}

/// bincode's own reader of slices does not tell what is left.
struct Unread<'a>(&'a [u8]);

impl Reader for Unread<'_> {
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

impl<'a> BorrowReader<'a> for Unread<'a> {
    #[inline]
    fn take_bytes(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        match self.0.split_off(..length) {
            Some(taken) => Ok(taken),
            None => Err(DecodeError::UnexpectedEnd { additional: length - self.0.len() }),
        }
    }
}
