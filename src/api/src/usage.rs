//! One user's own limits, and the users who cost most.

use roost_protocol::schema::Id;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::PathTemplate;

pub const USER_LIMITS_PATH: PathTemplate<1> = PathTemplate::new("/v1/users/{user}/limits");
pub const USAGE_PATH: &str = "/v1/usage";

/// A user's own values for the policies of the same names. `null` leaves the policy's value. Where a policy sets no limit,
/// the user has none either.
// Also the stored record.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UserLimits {
    /// Replaces the policy `user_rate`.
    #[schema(minimum = 1)]
    pub user_rate: Option<u64>,
    /// Replaces the policy `connection_rate`.
    #[schema(minimum = 1)]
    pub connection_rate: Option<u64>,
    /// Replaces the policy `user_request_rate`.
    #[schema(minimum = 1)]
    pub user_request_rate: Option<u64>,
    /// Replaces the policy `user_upload_rate`.
    #[schema(minimum = 1)]
    pub user_upload_rate: Option<u64>,
    /// Replaces the policy `user_bytes_per_day`.
    #[schema(minimum = 1)]
    pub user_bytes_per_day: Option<u64>,
    /// Replaces the policy `user_file_bytes_per_day`.
    #[schema(minimum = 1)]
    pub user_file_bytes_per_day: Option<u64>,
    /// Replaces the policy `user_conversations_per_day`.
    #[schema(minimum = 1)]
    pub user_conversations_per_day: Option<u64>,
    /// Replaces the policy `user_recipients_per_day`.
    #[schema(minimum = 1)]
    pub user_recipients_per_day: Option<u64>,
    /// Replaces the policy `user_contact_requests_per_day`.
    #[schema(minimum = 1)]
    pub user_contact_requests_per_day: Option<u64>,
    /// Replaces the policy `user_devices_per_day`.
    #[schema(minimum = 1)]
    pub user_devices_per_day: Option<u64>,
}

/// The users whose own devices have cost the cluster most in the last 30 to 60 minutes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Usage {
    /// At most 50, the costliest first.
    pub users: Vec<UserCost>,
    /// The nodes that did not respond, whose users are missing.
    pub missing_nodes: Vec<u64>,
}

/// What one user's requests have cost.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UserCost {
    /// The user.
    #[schema(value_type = Id)]
    pub user: String,
    /// Writes that were submitted to the log, without acknowledgements.
    pub writes: u64,
    /// Their bytes, and those of uploads and streamed text.
    pub bytes: u64,
    /// The references that they added to queues.
    pub references: u64,
    /// The time that reads and searches took on their threads, in microseconds.
    pub read_us: u64,
    /// Requests that a limit refused or delayed.
    pub limited: u64,
}
