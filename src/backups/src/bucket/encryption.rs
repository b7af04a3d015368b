//! An encrypted object: a random nonce of 24 bytes, then the part under XChaCha20-Poly1305, with the object's name as
//! associated data.

use bytes::Bytes;
use chacha20poly1305::aead::{Aead as _, Payload};
use chacha20poly1305::{KeyInit as _, XChaCha20Poly1305};

const NONCE_BYTES: usize = 24;
/// What the nonce and the tag add.
pub(super) const OVERHEAD_BYTES: u64 = NONCE_BYTES as u64 + 16;

pub(super) fn encrypt(key: &[u8; 32], name: &str, part: &[u8]) -> Option<[Bytes; 2]> {
    let (nonce, payload) =
        (rand::random::<[u8; NONCE_BYTES]>(), Payload { msg: part, aad: name.as_bytes() });
    let encrypted = XChaCha20Poly1305::new(key.into()).encrypt(&nonce.into(), payload).ok()?;
    Some([nonce.to_vec(), encrypted].map(Bytes::from))
}

pub(super) fn decrypt(key: &[u8; 32], name: &str, object: &[u8]) -> Option<Bytes> {
    let (nonce, encrypted) = object.split_first_chunk::<NONCE_BYTES>()?;
    let payload = Payload { msg: encrypted, aad: name.as_bytes() };
    XChaCha20Poly1305::new(key.into()).decrypt(nonce.into(), payload).ok().map(Bytes::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: [u8; 32] = [1; 32];
    const NAME: &str = "07070707070707070707070707070707-00000001-00000002";

    #[test]
    fn it_reads_what_libsodium_wrote() {
        let encrypted =
            data_encoding::HEXLOWER.decode(b"a40f518f03c47b73a6da3aca15bab0075eae").unwrap();
        assert_eq!(decrypt(&KEY, NAME, &[vec![2; NONCE_BYTES], encrypted].concat()).unwrap(), "hi");
    }

    #[test]
    fn another_key_name_or_length_is_refused() {
        let object = encrypt(&KEY, NAME, b"hi").unwrap().concat();
        assert_eq!(
            (decrypt(&KEY, NAME, &object), object.len() as u64),
            (Some("hi".into()), 2 + OVERHEAD_BYTES)
        );
        assert_eq!(
            [decrypt(&[2; 32], NAME, &object), decrypt(&KEY, "other", &object)],
            [None, None]
        );
        assert!((0..object.len()).all(|len| decrypt(&KEY, NAME, &object[..len]).is_none()));
    }
}
