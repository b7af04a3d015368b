//! HTTP API types for signing out and suspending users, and for revoking what has leaked.

use roost_protocol::schema::Id;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::PathTemplate;

pub const SIGN_OUT_PATH: PathTemplate<1> = PathTemplate::new("/v1/users/{user}/sign-out");
pub const SUSPENSION_PATH: PathTemplate<1> = PathTemplate::new("/v1/users/{user}/suspension");
pub const REVOKE_NAME_PATH: PathTemplate<1> = PathTemplate::new("/v1/revocations/names/{name}");
pub const REVOKE_USER_TOKENS_PATH: &str = "/v1/revocations/user-tokens";
pub const REVOKE_FILE_URLS_PATH: &str = "/v1/revocations/file-urls";
pub const REVOKE_LOGOUT_KEYS_PATH: &str = "/v1/revocations/logout-keys";

/// Credentials were revoked.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Revocation {
    /// Those issued until this time are refused, in milliseconds since the Unix epoch.
    pub revoked_at_ms: u64,
}

/// A user was signed out on all devices.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SignedOut {
    /// The user.
    #[schema(value_type = Id)]
    pub user: String,
    /// Tokens issued until this time are revoked, in milliseconds since the Unix epoch.
    pub signed_out_at_ms: u64,
}

/// Whether a user is suspended.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Suspension {
    /// The user.
    #[schema(value_type = Id)]
    pub user: String,
    /// Whether the user's tokens are refused.
    pub suspended: bool,
    /// Since when, in milliseconds since the Unix epoch.
    #[schema(required)]
    pub since_ms: Option<u64>,
}

pub const GUEST_PATH: PathTemplate<1> = PathTemplate::new("/v1/users/{user}/guest");

/// A guest's access.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Guest {
    /// When it ends, in milliseconds since the Unix epoch.
    pub until_ms: u64,
    /// The IDs of up to 100 groups or channels to add the guest to.
    #[serde(default)]
    pub conversations: Vec<String>,
}

/// Whether a user is a guest.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct GuestStatus {
    /// The user.
    pub user: String,
    /// When its access ends, in milliseconds since the Unix epoch; none for an ordinary user.
    #[schema(required)]
    pub until_ms: Option<u64>,
}
