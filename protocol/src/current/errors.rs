//! Request errors and close reasons.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

pub use crate::wire::code::{CloseCode, ErrorCode};
pub use crate::wire::reason::{Reason, ReasonValues};

/// The `error` of an error envelope.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ErrorBody {
    /// What kind of failure.
    pub code: ErrorCode,
    /// An English description for developers, whose wording may change. It never quotes a message or a token.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub message: String,
    /// Whether the same request may succeed later, unchanged.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub retry: bool,
    /// How long to wait before a retry, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub retry_after_ms: Option<u64>,
    /// The exact cause, if the code has several that a program or a person must tell apart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub reason: Option<Reason>,
    /// The reason's values, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub values: Option<Box<ReasonValues>>,
}

impl ErrorBody {
    /// An error whose `retry` is the default for `code`.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
            retry: code.retry(),
            retry_after_ms: None,
            reason: None,
            values: None,
        }
    }

    /// Adds a reason.
    #[must_use]
    pub fn because(self, reason: Reason) -> Self {
        Self { reason: Some(reason), ..self }
    }

    /// Adds the reason's values.
    #[must_use]
    pub fn with_values(self, values: ReasonValues) -> Self {
        Self { values: Some(Box::new(values)), ..self }
    }

    /// Adds a retry delay.
    #[must_use]
    pub fn after_ms(mut self, retry_after_ms: u64) -> Self {
        self.retry_after_ms = Some(retry_after_ms);
        self
    }
}

response! {
    /// Why the node closes the connection.
    pub struct Closing {
        /// One of [`CloseCode`]'s texts, or one of a later version.
        code: text(String),
        /// A human-readable reason.
        message: defaulted(String),
        /// Whether to connect again.
        reconnect: defaulted(bool),
        /// The reconnect delay, in milliseconds.
        retry_after_ms: optional_number,
    }
}

impl Closing {
    /// A close notice whose `reconnect` is the default for `code`.
    pub fn new(code: CloseCode, message: impl Into<String>) -> Self {
        Self {
            code: CompactString::const_new(code.as_str()),
            message: message.into(),
            reconnect: code.reconnect(),
            retry_after_ms: None,
        }
    }
}
