//! Why a request failed ([`ErrorCode`]) and why a connection ends ([`CloseCode`]).

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

macro_rules! error_codes {
    ($($(#[$doc:meta])* $variant:ident = $text:literal, retry: $retry:literal;)*) => {
        /// Why a request failed, in an error envelope.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        pub enum ErrorCode {
            $($(#[$doc])* $variant,)*
        }

        impl ErrorCode {
            /// All codes of this version, in the order of the protocol's page.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// The code's text.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }

            /// Whether the same request may succeed later, unchanged.
            pub fn retry(self) -> bool {
                match self { $(Self::$variant => $retry,)* }
            }

            /// The code with this text; a text of a later version is [`ErrorCode::Other`].
            pub fn from_text(text: &str) -> Self {
                match text { $($text => Self::$variant,)* _ => Self::Other }
            }
        }
    };
}

error_codes! {
    /// A field is missing or invalid, or the request conflicts with the current state.
    BadRequest = "bad_request", retry: false;
    /// This node does not support the operation.
    UnknownOperation = "unknown_operation", retry: false;
    /// The first request on a connection must be `connect`.
    NotConnected = "not_connected", retry: false;
    /// The token is missing, invalid or expired, or its user was deleted, signed out or suspended.
    Unauthorized = "unauthorized", retry: false;
    /// The user lacks permission for this operation. In slow mode, `retry_after_ms` says for how long.
    Forbidden = "forbidden", retry: false;
    /// The user is not a member of the conversation.
    NotAMember = "not_a_member", retry: false;
    /// The other user has blocked this user.
    Blocked = "blocked", retry: false;
    /// The conversation, message or other object does not exist.
    NotFound = "not_found", retry: false;
    /// The object already exists, or a newer version of the message that an edit depends on.
    AlreadyExists = "already_exists", retry: false;
    /// This `client_id` was already used for a different request.
    ClientIdReused = "client_id_reused", retry: false;
    /// The request exceeds a published limit.
    TooLarge = "too_large", retry: false;
    /// A rate limit on writes or searches was exceeded, or this user's writes with a large fan-out are
    /// still in progress. Retry after `retry_after_ms`.
    RateLimited = "rate_limited", retry: true;
    /// The node is overloaded, or a node's disk is full. The request had no effect.
    Overloaded = "overloaded", retry: true;
    /// There is no leader, or this node is too far behind, is installing a snapshot, has stopped
    /// serving, or cannot fetch the identity provider's keys. The request had no effect.
    NotAvailable = "not_available", retry: true;
    /// The request timed out. The outcome is unknown.
    DeadlineExceeded = "deadline_exceeded", retry: true;
    /// The node failed while handling the request. The outcome is unknown.
    Internal = "internal", retry: true;
    /// Stands for a code from a later protocol version. A node never sends it.
    Other = "other", retry: false;
}

impl ErrorCode {
    /// Whether the request may still have taken effect.
    pub fn outcome_unknown(self) -> bool {
        matches!(self, Self::DeadlineExceeded | Self::Internal | Self::Other)
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl Serialize for ErrorCode {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl<'de> Deserialize<'de> for ErrorCode {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = compact_str::CompactString::deserialize(deserializer)?;
        Ok(Self::from_text(&text))
    }
}

macro_rules! close_codes {
    ($($(#[$doc:meta])* $variant:ident = $number:literal, $text:literal, reconnect: $reconnect:literal;)*) => {
        /// Why a connection ends: the WebSocket close code, and the QUIC application error code.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        pub enum CloseCode {
            $($(#[$doc])* $variant,)*
        }

        impl CloseCode {
            /// All codes of this version.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// The number on the wire; the same on WebSocket and QUIC.
            pub fn number(self) -> u16 {
                match self { $(Self::$variant => $number,)* }
            }

            /// The code's text, in the `closing` push.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }

            /// Whether the client should connect again.
            pub fn reconnect(self) -> bool {
                match self { $(Self::$variant => $reconnect,)* }
            }

            /// The code with this text.
            pub fn from_text(text: &str) -> Option<Self> {
                match text { $($text => Some(Self::$variant),)* _ => None }
            }
        }
    };
}

close_codes! {
    /// The node is shutting down or has stopped serving. Reconnect to another node immediately.
    ShuttingDown = 4000, "shutting_down", reconnect: true;
    /// The token is missing, invalid or expired, or access was revoked. Reconnect only with a new token.
    Unauthorized = 4001, "unauthorized", reconnect: false;
    /// The same device opened another connection, or a new device has taken its place.
    Replaced = 4002, "replaced", reconnect: false;
    /// A frame exceeded the size limit.
    FrameTooLarge = 4003, "frame_too_large", reconnect: false;
    /// A frame was not a valid envelope.
    BadFrame = 4003, "bad_frame", reconnect: false;
    /// The client did not read fast enough what the node sent.
    TooSlow = 4004, "too_slow", reconnect: true;
    /// The connection was idle for too long, or the client did not send `connect` in time.
    Idle = 4004, "idle", reconnect: true;
    /// The node is overloaded. Reconnect after `retry_after_ms`.
    Overloaded = 4005, "overloaded", reconnect: true;
}

impl CloseCode {
    /// A code with this number; where two share one, the first of them. All that share a number
    /// agree on [`CloseCode::reconnect`].
    pub fn from_number(number: u64) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| u64::from(code.number()) == number)
    }
}

impl fmt::Display for CloseCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(feature = "schema")]
crate::impl_schema!(
    ErrorCode,
    "ErrorCode",
    super::schema::one_of(
        ErrorCode::ALL.iter().filter(|code| **code != ErrorCode::Other).map(|code| code.as_str())
    )
);
