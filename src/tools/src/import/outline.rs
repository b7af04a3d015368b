//! A conversation's outline: 128 bits in hexadecimal that the cluster stores, so a later build must compute the same.
//!
//! The low 80 bits hash its description and members. The others hash its old ID, which a direct conversation has nowhere else.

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
