//! HTTP API types for the cluster's certificate authority (CA) and token signing keys.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::PathTemplate;

pub const CA_CERTIFICATES_PATH: &str = "/v1/authority";
pub const CA_PATH: &str = "/v1/cluster/ca";
pub const CA_ROTATION_PATH: &str = "/v1/cluster/ca/rotation";
pub const CA_ROTATION_FINISH_PATH: &str = "/v1/cluster/ca/rotation/finish";
pub const TOKEN_KEYS_PATH: &str = "/v1/token-keys";
pub const TOKEN_KEY_PATH: PathTemplate<1> = PathTemplate::new("/v1/token-keys/{kid}");

/// The cluster's CA.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Ca {
    /// The SHA-256 of the signing CA's certificate, in hexadecimal.
    pub fingerprint: String,
    /// What clients should trust, in PEM: two certificates during a rotation.
    pub certificates: String,
    /// Whether this node has the signing CA's key, and so can invite nodes.
    pub has_key: bool,
    /// The rotation that is in progress.
    #[schema(required)]
    pub rotation: Option<CaRotation>,
}

/// A rotation of the cluster's CA.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct CaRotation {
    /// The SHA-256 of the new CA's certificate, in hexadecimal.
    pub next_fingerprint: String,
    /// The current step.
    pub step: RotationStep,
    /// Whether the switch has been allowed.
    pub finishing: bool,
    /// The nodes that have not done this step yet.
    pub waiting_for: Vec<u64>,
}

/// Nodes first trust the new CA beside the old one, then switch their certificates to it.
// Also stored, in the rotation's setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RotationStep {
    /// The first step.
    Trusting,
    /// The second step.
    Switching,
}

/// The nodes' current and former token signing keys.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct TokenKeys {
    /// The keys.
    pub keys: Vec<TokenKey>,
    /// Stands for the caller's token and its key. `roost node invite` stores it, so that an invitation ends with those.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provenance: Option<String>,
}

/// A key that signs tokens.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct TokenKey {
    /// Its ID, as tokens name it.
    pub kid: String,
    /// Whether its tokens are refused.
    pub retired: bool,
    /// The nodes that hold it, or did; none once it is retired.
    #[serde(default)]
    pub nodes: Vec<u64>,
}

/// A token key was retired.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct TokenKeyRetired {
    /// Its ID.
    pub retired: String,
}
