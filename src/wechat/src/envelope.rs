//! The signature and the encryption of WeChat's requests.
//!
//! Nothing is decrypted before its signature is verified, so an error about padding tells a stranger nothing.

use aes::Aes256;
use base64::Engine as _;
use base64::engine::general_purpose::{GeneralPurpose, PAD, STANDARD};
use cbc::cipher::block_padding::NoPadding;
use cbc::cipher::{BlockModeDecrypt as _, KeyIvInit as _};
use data_encoding::HEXLOWER;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use roost_api::wechat::WeChatQuery;
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use subtle::ConstantTimeEq as _;

use super::account::Account;
use super::fields::Fields;
use crate::needs::errors::{bad_request, error};

/// A request whose timestamp is this many seconds off is refused.
const SKEW_S: u64 = 5 * 60;
/// Plaintext is padded to a multiple of this, which is twice the cipher's block.
const PADDED_TO: usize = 32;

/// The key that an EncodingAESKey stands for. WeChat draws its 43 characters freely, so the last one has spare bits.
pub(super) fn key(text: &str) -> Option<[u8; 32]> {
    let lenient =
        GeneralPurpose::new(&base64::alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));
    lenient.decode(format!("{text}=")).ok()?.try_into().ok()
}

fn forbidden(why: &str) -> ErrorBody {
    error(ErrorCode::Forbidden, why)
}

fn malformed(why: &str) -> ErrorBody {
    bad_request(format!("the callback cannot be read: {why}"))
}

/// Checks a signature over the token, the timestamp, the nonce and the ciphertext, which may be empty.
fn verify(
    account: &Account,
    query: &WeChatQuery,
    signature: Option<&str>,
    ciphertext: &str,
    now_ms: u64,
) -> Result<(), ErrorBody> {
    let [timestamp, nonce] =
        [&query.timestamp, &query.nonce].map(|it| it.as_deref().unwrap_or_default());
    let mut parts = [&account.token, timestamp, nonce, ciphertext];
    parts.sort_unstable();
    let expected =
        HEXLOWER.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, parts.concat().as_bytes()).as_ref());
    if !bool::from(expected.as_bytes().ct_eq(signature.unwrap_or_default().as_bytes())) {
        return Err(
            forbidden("the signature is wrong: check the token").because(Reason::WrongSignature)
        );
    }
    if !timestamp.parse::<u64>().is_ok_and(|at_s| at_s.abs_diff(now_ms / 1_000) < SKEW_S) {
        return Err(forbidden("the timestamp is five minutes or more off this node's clock"));
    }
    Ok(())
}

/// Checks a request that has no body.
pub(super) fn verify_query(
    account: &Account,
    query: &WeChatQuery,
    now_ms: u64,
) -> Result<(), ErrorBody> {
    verify(account, query, query.signature.as_deref(), "", now_ms)
}

/// Verifies a callback, and returns its content.
pub(super) fn open(
    account: &Account,
    query: &WeChatQuery,
    body: &[u8],
    now_ms: u64,
) -> Result<Fields, ErrorBody> {
    let key = account.aes_key.as_deref().and_then(key).filter(|_| query.msg_signature.is_some());
    if query.signature.is_some() || key.is_none() {
        verify_query(account, query, now_ms)?;
    }
    if key.is_none() && !account.allow_plain {
        return Err(forbidden(
            "the callback is not encrypted: choose the safe mode in WeChat's console",
        ));
    }
    let outer = Fields::parse(body).map_err(malformed)?;
    let Some(key) = key else { return Ok(outer) };
    let ciphertext = outer.text("Encrypt").ok_or_else(|| malformed("`Encrypt` is missing"))?;
    verify(account, query, query.msg_signature.as_deref(), &ciphertext, now_ms)?;
    decrypt_fields(account, &key, &ciphertext).or_else(|why| {
        let previous = account.previous_key.as_deref().and_then(self::key);
        previous.and_then(|key| decrypt_fields(account, &key, &ciphertext).ok()).ok_or(why)
    })
}

/// Whether a callback that was refused after [`open`] saw it had passed a check of its signature.
pub(super) fn was_signed(query: &WeChatQuery, body: &[u8], why: &ErrorBody) -> bool {
    why.reason != Some(Reason::WrongSignature)
        && (query.signature.is_some()
            || Fields::parse(body).is_ok_and(|it| it.text("Encrypt").is_some()))
}

fn decrypt_fields(
    account: &Account,
    key: &[u8; 32],
    ciphertext: &str,
) -> Result<Fields, ErrorBody> {
    let wrong_key = || malformed("it does not decrypt: check the EncodingAESKey");
    let plain = decrypt(key, ciphertext).ok_or_else(wrong_key)?;
    // 16 random bytes, the message's length, the message, the AppID.
    let parts = plain.get(16..).and_then(<[u8]>::split_first_chunk).and_then(|(length, rest)| {
        rest.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)
    });
    // One wrong key in 256 gives a valid padding.
    let (message, app_id) = parts.ok_or_else(wrong_key)?;
    // A text that was cut inside a character is still a message.
    match Fields::parse(String::from_utf8_lossy(message).as_bytes()).map_err(malformed)? {
        fields if app_id == account.app_id.as_bytes() => Ok(fields),
        _ => Err(forbidden("the callback is for another AppID")),
    }
}

/// AES-256-CBC, with the start of the key as its IV and PKCS #7 padding.
fn decrypt(key: &[u8; 32], ciphertext: &str) -> Option<Vec<u8>> {
    let mut bytes = STANDARD.decode(ciphertext.trim()).ok()?;
    let cipher = cbc::Decryptor::<Aes256>::new_from_slices(key, &key[..16]).ok()?;
    cipher.decrypt_padded::<NoPadding>(&mut bytes).ok()?;
    let pad = *bytes.last().filter(|pad| (1..=PADDED_TO).contains(&usize::from(**pad)))?;
    let padding = bytes.split_off(bytes.len().checked_sub(pad.into())?);
    padding.iter().all(|byte| *byte == pad).then_some(bytes)
}

#[cfg(test)]
mod tests {
    use super::super::account::tests::account;
    use super::*;

    /// The example of the safe mode in WeChat's documentation.
    const CIPHERTEXT: &str = "+qdx1OKCy+5JPCBFWw70tm0fJGb2Jmeia4FCB7kao+/Q5c/ohsOzQHi8khUOb05JCpj0JB4RvQMkUyus8TPxLKJGQqcvZqzDpVzazhZv6JsXUnnR8XGT740XgXZUXQ7vJVnAG+tE8NUd4yFyjPy7GgiaviNrlCTj+l5kdfMuFUPpRSrfMZuMcp3Fn2Pede2IuQrKEYwKSqFIZoNqJ4M8EajAsjLY2km32IIjdf8YL/P50F7mStwntrA2cPDrM1kb6mOcfBgRtWygb3VIYnSeOBrebufAlr7F9mFUPAJGj04=";
    const AT_MS: u64 = 1_714_112_445_000;

    fn opened(account: &Account, ciphertext: &str, now_ms: u64) -> Result<Fields, ErrorCode> {
        let query = WeChatQuery {
            msg_signature: Some("046e02f8204d34f8ba5fa3b1db94908f3df2e9b3".to_owned()),
            timestamp: Some("1714112445".to_owned()),
            nonce: Some("415670741".to_owned()),
            ..WeChatQuery::default()
        };
        let body = format!("<xml><Encrypt><![CDATA[{ciphertext}]]></Encrypt></xml>");
        open(account, &query, body.as_bytes(), now_ms).map_err(|why| why.code)
    }

    #[test]
    fn the_documented_example_opens_and_nothing_near_it_does() {
        for now_ms in [AT_MS - 299_000, AT_MS + 299_999] {
            assert_eq!(
                opened(&account(), CIPHERTEXT, now_ms).unwrap().text("debug_str").unwrap(),
                "hello world"
            );
        }
        let refused = [
            opened(&account(), CIPHERTEXT, AT_MS + 300_000),
            opened(&account(), CIPHERTEXT, AT_MS - 300_000),
            opened(&account(), &CIPHERTEXT.replace("qdx", "qdy"), AT_MS),
            opened(&Account { token: "BBBBB".to_owned(), ..account() }, CIPHERTEXT, AT_MS),
            opened(&Account { app_id: "wx0".to_owned(), ..account() }, CIPHERTEXT, AT_MS),
        ];
        assert!(refused.iter().all(|result| *result == Err(ErrorCode::Forbidden)), "{refused:?}");
        let other_key = Account { aes_key: Some("z".repeat(43)), ..account() };
        assert_eq!(opened(&other_key, CIPHERTEXT, AT_MS), Err(ErrorCode::BadRequest));
        assert!(
            key(&"z".repeat(43)).is_some()
                && key(&"z".repeat(42)).is_none()
                && key(&"z".repeat(44)).is_none()
        );
    }

    #[test]
    fn each_wrong_key_is_named_as_the_cause() {
        for number in 0..2_000 {
            let wrong = key(&format!("{number:z>42}A")).unwrap();
            let why = decrypt_fields(&account(), &wrong, CIPHERTEXT).unwrap_err();
            assert!(why.message.contains("EncodingAESKey"), "{number}: {}", why.message);
        }
    }
}
