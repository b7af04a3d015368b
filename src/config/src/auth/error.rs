//! Key and token errors.

use roost_storage::limits::MAX_ID_BYTES;

use super::{MAX_KEYS, MIN_SECRET_BYTES};

/// A key error. It names the file, never its contents.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// The key file can't be read.
    #[error("{file}: {source}")]
    Read {
        /// The file.
        file: String,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// Not an Ed25519 key in PEM.
    #[error("{0}: not an Ed25519 key in PEM")]
    NotEd25519(String),
    /// A shared secret that can be guessed.
    #[error("{0}: a shared secret must have at least {MIN_SECRET_BYTES} bytes")]
    ShortSecret(String),
    /// More keys than [`MAX_KEYS`].
    #[error("more than {MAX_KEYS} token keys")]
    TooMany,
}

/// Why a token is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AuthError {
    /// Not a JWT, too long, or a claim of the wrong type.
    #[error("not a valid token")]
    Malformed,
    /// No accepted key has this name and algorithm.
    #[error("the token is signed by a key that is not accepted here")]
    UnknownKey,
    /// The signature does not match.
    #[error("the token's signature does not match")]
    Signature,
    /// `exp` has passed.
    #[error("the token has expired")]
    Expired,
    /// `nbf` has not come yet.
    #[error("the token is not valid yet")]
    NotYetValid,
    /// `iat` has not come yet.
    #[error(
        "the token's `iat` is in the future; check the issuer's clock, and that it does not write local time"
    )]
    IssuedInFuture,
    /// A required claim is missing or unusable.
    #[error("the token's claim `{0}` is missing or invalid")]
    Claim(&'static str),
    /// A time after the year 9999: most likely in milliseconds.
    #[error("the token's claim `{0}` is not a time in seconds since the Unix epoch")]
    NotInSeconds(&'static str),
    /// The header names extensions that must be understood; none is.
    #[error("the token's header has `crit`, and no critical extensions are supported")]
    Critical,
    /// An identity provider's token whose `iss` is not configured.
    #[error(
        "the token's issuer (`iss`) is missing or not in `token_issuers`, which must match exactly"
    )]
    Issuer,
    /// A claim that is too long for an id.
    #[error("the token's claim `{0}` is longer than the limit of {MAX_ID_BYTES} bytes")]
    TooLong(&'static str),
}
