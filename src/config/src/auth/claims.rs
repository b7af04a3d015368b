//! Token claims and rights.

use clap::ValueEnum;
use serde::de::{Error as _, IgnoredAny};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::{Issuer, KeyHash};

/// The first second after the year 9999. Larger values are taken to be milliseconds by mistake.
const END_OF_DATES_S: u64 = 253_402_300_800;

/// A token's privilege level. Each includes the previous ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Rights {
    /// Only what its own user may do.
    #[default]
    User,
    /// The HTTP API for the application's back end: conversations, messages, queues, tokens.
    Backend,
    /// Backend rights, plus cluster administration.
    Admin,
}

/// How a person has signed in at the chat page.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SignInMethod {
    /// At an identity provider, or from a device that did. The token cannot be renewed.
    Provider,
    /// With an administrator's invitation, or from a device that did.
    Invitation,
}

/// A token's claims as they are on the wire.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Claims {
    pub(super) sub: Option<String>,
    pub(super) exp: Option<Seconds>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) nbf: Option<Seconds>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) iat: Option<Seconds>,
    /// `iat` in milliseconds, in a node's own tokens: a name may be deleted and reused within one second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) roost_iat_ms: Option<u64>,
    #[serde(default, skip_serializing, deserialize_with = "present")]
    pub(super) aud: Option<Audience>,
    /// Of any type, since it is ignored unless issuers are configured.
    #[serde(default, skip_serializing)]
    pub(super) iss: Option<Value>,
    /// The application that a provider has issued an access token to (RFC 8693, section 4.3).
    #[serde(default, skip_serializing)]
    pub(super) client_id: Option<Value>,
    /// What a provider's security event token reports (RFC 8417).
    #[serde(default, skip_serializing)]
    pub(super) events: Option<Value>,
    /// The keys of the tokens that this one was derived from.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) roost_keys: Vec<KeyHash>,
    /// The backends' and administrators' tokens that this one was obtained with.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) roost_by: Vec<Issuer>,
    /// Counts only if one of the cluster's keys has signed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) roost_sign_in: Option<SignInMethod>,
    /// See [`Scopes`](super::Scopes). Either of these claims makes a limited backend token, whatever else is claimed.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub(super) roost_scopes: Option<Value>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub(super) roost_conversation: Option<Value>,
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "device")]
    pub(super) device: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not", deserialize_with = "is_true")]
    pub(super) backend: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not", deserialize_with = "is_true")]
    pub(super) admin: bool,
}

impl Claims {
    /// When the token was issued, or else when it begins, in milliseconds since the Unix epoch.
    pub(super) fn issued_at_ms(&self) -> Option<u64> {
        let issued = self.iat.or(self.nbf).filter(|issued| issued.is_date());
        self.roost_iat_ms.or_else(|| issued?.to_ms())
    }

    /// The rights that the token claims.
    pub(super) fn rights(&self) -> Rights {
        match (self.admin, self.backend) {
            _ if self.roost_scopes.is_some() || self.roost_conversation.is_some() => {
                Rights::Backend
            }
            (true, _) => Rights::Admin,
            (false, true) => Rights::Backend,
            (false, false) => Rights::User,
        }
    }
}

/// A token's audience (RFC 7519, section 4.1.3).
#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub(super) enum Audience {
    One(String),
    Many(Vec<String>),
    /// A malformed audience, which matches nothing.
    Malformed(IgnoredAny),
}

impl Audience {
    /// Whether it includes an accepted audience.
    pub(super) fn includes(&self, accepted: &[String]) -> bool {
        match self {
            Self::One(name) => accepted.contains(name),
            Self::Many(names) => names.iter().any(|name| accepted.contains(name)),
            Self::Malformed(_) => false,
        }
    }
}

/// Treats any value as present, including `null`.
fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    claim: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(claim).map(Some)
}

/// Only `true` grants a right. Any other value is the issuer's own use of the name.
fn is_true<'de, D: Deserializer<'de>>(claim: D) -> Result<bool, D::Error> {
    Ok(Value::deserialize(claim)? == true)
}

/// An object is the issuer's own use of the name. Anything else may be meant to restrict the token, and must be a text.
fn device<'de, D: Deserializer<'de>>(claim: D) -> Result<Option<String>, D::Error> {
    match Value::deserialize(claim)? {
        Value::Object(_) => Ok(None),
        other => serde_json::from_value(other).map_err(D::Error::custom),
    }
}

/// A time in seconds since the Unix epoch, which may have a fraction (RFC 7519, `NumericDate`).
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum Seconds {
    Whole(u64),
    Fraction(f64),
}

impl Seconds {
    /// Milliseconds, without overflow; `None` for a time before the epoch or no number at all.
    pub(super) fn to_ms(self) -> Option<u64> {
        match self {
            Self::Whole(seconds) => Some(seconds.saturating_mul(1_000)),
            // The cast saturates; its fraction of a millisecond does not matter.
            Self::Fraction(seconds) if seconds >= 0.0 => Some((seconds * 1_000.0) as u64),
            Self::Fraction(_) => None,
        }
    }

    /// Whether the value is within the range of valid dates.
    pub(super) fn is_date(self) -> bool {
        self.to_ms().is_none_or(|ms| ms < END_OF_DATES_S * 1_000)
    }
}
