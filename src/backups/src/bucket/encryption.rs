//! Encrypts the parts of uploaded files that are stored in a bucket.
//!
//! An object is a random 12-byte nonce followed by the AES-256-GCM ciphertext. Each object has its own key, the
//! HMAC-SHA256 of its name under the destination's key, so nonce reuse stays unlikely however many objects there are.

use bytes::Bytes;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;

/// The size of the nonce and the tag.
pub(super) const OVERHEAD_BYTES: u64 = NONCE_LEN as u64 + 16;

fn cipher(key: &[u8; 32], name: &str) -> Option<LessSafeKey> {
    let key = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), name.as_bytes());
    UnboundKey::new(&AES_256_GCM, key.as_ref()).ok().map(LessSafeKey::new)
}

pub(super) fn encrypt(key: &[u8; 32], name: &str, mut part: Vec<u8>) -> Option<[Bytes; 3]> {
    let nonce = rand::random::<[u8; NONCE_LEN]>();
    let tag = cipher(key, name)?
        .seal_in_place_separate_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut part)
        .ok()?;
    Some([nonce.to_vec(), part, tag.as_ref().to_vec()].map(Bytes::from))
}

pub(super) fn decrypt(key: &[u8; 32], name: &str, mut object: Vec<u8>) -> Option<Bytes> {
    let (nonce, encrypted) = object.split_first_chunk_mut()?;
    let len = cipher(key, name)?
        .open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), encrypted)
        .ok()?
        .len();
    Some(Bytes::from(object).slice(NONCE_LEN..NONCE_LEN + len))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: [u8; 32] = [1; 32];
    const NAME: &str = "07070707070707070707070707070707-00000001-00000002";

    #[test]
    fn it_reads_what_openssl_wrote() {
        let encrypted =
            data_encoding::HEXLOWER.decode(b"1cd0b3b16d74a6fb18a47e042a88523a99cd").unwrap();
        assert_eq!(decrypt(&KEY, NAME, [vec![2; NONCE_LEN], encrypted].concat()).unwrap(), "hi");
    }

    #[test]
    fn another_key_name_or_length_is_refused() {
        let object = encrypt(&KEY, NAME, b"hi".to_vec()).unwrap().concat();
        assert_eq!(
            (decrypt(&KEY, NAME, object.clone()), object.len() as u64),
            (Some("hi".into()), 2 + OVERHEAD_BYTES)
        );
        assert_eq!(
            [decrypt(&[2; 32], NAME, object.clone()), decrypt(&KEY, "other", object.clone())],
            [None, None]
        );
        assert!((0..object.len()).all(|len| decrypt(&KEY, NAME, object[..len].to_vec()).is_none()));
    }
}
