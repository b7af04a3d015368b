//! Optimistic concurrency for settings: a read returns an entity tag, and a write with that tag fails if the setting has
//! changed since.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_protocol::ErrorBody;
use serde::Serialize;
use sha2::{Digest as _, Sha256};

/// A setting's entity tag, identical on every node.
fn tag(setting: &impl Serialize) -> String {
    let digest = Sha256::digest(serde_json::to_vec(setting).unwrap_or_default());
    format!("\"{}\"", URL_SAFE_NO_PAD.encode(&digest[..16]))
}

/// A response that shows a setting.
#[derive(Debug)]
pub struct Tagged<T> {
    pub value: T,
    /// The quoted entity tag.
    pub tag: String,
}

impl<T: Serialize> Tagged<T> {
    pub fn new(value: T) -> Self {
        Self { tag: tag(&value), value }
    }

    /// A larger response that contains this setting.
    pub fn map<U>(self, wrap: impl FnOnce(T) -> U) -> Tagged<U> {
        Tagged { value: wrap(self.value), tag: self.tag }
    }
}

/// A precondition for changing a setting.
#[derive(Debug)]
pub enum Precondition {
    /// No precondition.
    Any,
    /// A value with one of these tags.
    OneOf(Vec<String>),
}

impl Precondition {
    pub fn check(&self, setting: &impl Serialize) -> Result<(), ChangeError> {
        match self {
            Self::OneOf(tags) if !tags.contains(&tag(setting)) => Err(ChangeError::Changed),
            _ => Ok(()),
        }
    }
}

/// Why a conditional change failed.
#[derive(Debug)]
pub enum ChangeError {
    /// The precondition does not hold; nothing was done.
    Changed,
    /// Any other reason.
    Failed(ErrorBody),
}

impl From<ErrorBody> for ChangeError {
    fn from(why: ErrorBody) -> Self {
        Self::Failed(why)
    }
}
