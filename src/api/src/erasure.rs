//! Erasure: the deadline for removing deleted text from disk, and a node's progress.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub const ERASURE_PATH: &str = "/v1/erasure";
/// What a pass on a full disk waits for.
pub const WAITING_FOR_SPACE: &str = "disk space";

/// The erasure setting of the whole cluster.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ErasureSettings {
    /// How long recalled, expired and deleted text may stay in a node's files: from 10 minutes to 365 days.
    pub deadline_ms: u64,
}

/// One node's erasure. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ErasureStatus {
    /// The node that answers.
    pub node: u64,
    /// How long deleted text may stay in its files.
    pub deadline_ms: u64,
    /// When an operator last asked for an erasure.
    #[schema(required)]
    pub requested_ms: Option<u64>,
    /// Text that was recalled, expired or deleted before this has left the node's files. `null` before its first pass, and with `tables_skipped`.
    #[schema(required)]
    pub erased_before_ms: Option<u64>,
    /// Whether the latest pass left out sled's files, since the disk had no space to rebuild them.
    pub tables_skipped: bool,
    /// Whether a pass is running, or about to.
    pub running: bool,
    /// What it waits for, in words.
    #[schema(required)]
    pub waiting_for: Option<String>,
    /// When the next scheduled pass is due.
    pub next_pass_ms: u64,
    /// Whether text may have outlasted the deadline.
    pub overdue: bool,
    /// The legal holds.
    #[serde(default)]
    #[schema(required)]
    pub holds: u64,
    /// The deleted messages and earlier versions that they keep from being erased.
    #[serde(default)]
    #[schema(required)]
    pub preserved: u64,
    /// At a hub: its sites, which hold copies.
    #[serde(default)]
    #[schema(required)]
    pub sites: Vec<crate::sites::SiteErasure>,
}
