//! A conversation's outline: a 128-bit hash, in hexadecimal, that detects changed input. The
//! cluster stores it, so the computation must never change.
//!
//! The low 80 bits hash the description and members. The high 48 hash the source system's ID, which
//! is recorded nowhere else for a direct conversation.

use sha2::{Digest as _, Sha256};

const CONTENT_BITS: u32 = 80;

pub(super) fn of(old_id: &str, content: Sha256) -> String {
    let (origin, content) = (Sha256::digest(old_id), content.finalize());
    let bytes = origin[..6].iter().chain(&content[6..16]);
    format!("{:x}", bytes.fold(0, |all, byte| all << 8 | u128::from(*byte)))
}

pub(super) fn content(outline: &str) -> Option<u128> {
    Some(u128::from_str_radix(outline, 16).ok()? % (1 << CONTENT_BITS))
}

pub(super) fn origin(outline: &str) -> Option<u128> {
    Some(u128::from_str_radix(outline, 16).ok()? >> CONTENT_BITS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_outline_keeps_its_bits() {
        let outline = of("abc", Sha256::new());
        assert_eq!(outline, "ba7816bf8f011c149afbf4c8996fb924");
        assert_eq!(origin(&outline), Some(0xba78_16bf_8f01));
        assert_eq!(content(&outline), Some(0x1c14_9afb_f4c8_996f_b924));
    }
}
