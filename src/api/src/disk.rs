//! HTTP API types for eviction, which deletes the oldest messages when a disk is nearly full.

use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

pub const DISK_PATH: &str = "/v1/disk";
pub const DISK_DRY_RUN_PATH: &str = "/v1/disk/dry-run";

/// What happens when a node's disk is nearly full.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[schema(as = Disk)]
pub struct DiskSettings {
    /// Whether sends are refused or old data is evicted.
    pub when_full: WhenFull,
    /// The eviction cutoff, in milliseconds since the Unix epoch. No later message has been evicted.
    #[schema(required)]
    #[serde(rename = "kept_from_ms")]
    pub retained_from_ms: Option<u64>,
    /// The minimum age for eviction. Absent without a minimum.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub min_age_ms: Option<u64>,
}

/// `refuse`: sends are refused until there is disk space. `let_go`: the oldest messages and queue items are evicted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum WhenFull {
    /// Refuse sends.
    Refuse,
    /// Evict the oldest data.
    #[serde(alias = "evict")]
    #[serde(rename = "let_go")]
    Evict,
}

/// A change of the disk settings. Omitted fields are unchanged.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DiskChange {
    /// `evict` and `let_go` mean the same.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = when_full_with_alias)]
    pub when_full: Option<WhenFull>,
    /// The minimum age for eviction; 0 or `null` for no minimum.
    #[serde(default, deserialize_with = "null_as_zero", skip_serializing_if = "Option::is_none")]
    pub min_age_ms: Option<u64>,
}

fn when_full_with_alias() -> utoipa::openapi::ObjectBuilder {
    crate::common::one_of(["refuse", "evict", "let_go"])
        .description(Some("`evict` and `let_go` mean the same."))
}

fn null_as_zero<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    Ok(Some(Option::deserialize(from)?.unwrap_or(0)))
}

/// A dry run of eviction under the given disk settings.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct EvictionForecast {
    /// The node that answers.
    pub node: u64,
    /// Messages that would be evicted.
    pub messages: u64,
    /// About how much disk space they take.
    pub bytes: u64,
    /// Messages sent before this time would be evicted, in milliseconds since the Unix epoch.
    #[schema(required)]
    pub before_ms: Option<u64>,
    /// Why the node would evict nothing although it is short of disk space.
    #[schema(required)]
    pub blocked: Option<EvictionBlocked>,
}

/// Why a node evicts nothing although it is short of disk space.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum EvictionBlocked {
    /// Files other than the store and the log cause the shortage.
    OtherFiles,
    /// The messages that are old enough take too little space.
    TooFewMessages,
    /// The space of the last round has not been reclaimed yet.
    SpaceNotBack,
}
