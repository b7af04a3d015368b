//! Whether a user may connect, and with which tokens. The store keeps this; the nodes compare tokens with it.

use serde::{Deserialize, Serialize};

/// A user's suspension and sign-outs, since the seventh rules. It outlasts the user's deletion. Times are in
/// milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// Since when the user is suspended.
    pub suspended_at_ms: Option<u64>,
    /// Tokens issued up to this time are revoked on all devices.
    pub signed_out_ms: Option<u64>,
    /// The latest sign-out of a single device since then.
    pub device_signed_out_ms: Option<u64>,
}
