//! HTTP API types for users' queue limits, and for dry runs of limit and retention changes.

use roost_protocol::Retention;
use roost_protocol::schema::Id;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::PathTemplate;

pub const QUEUES_PATH: &str = "/v1/queues";
pub const QUEUES_DRY_RUN_PATH: &str = "/v1/queues/dry-run";
pub const QUEUE_PATH: PathTemplate<1> = PathTemplate::new("/v1/users/{user}/queue");
pub const QUEUE_DRY_RUN_PATH: PathTemplate<1> = PathTemplate::new("/v1/users/{user}/queue/dry-run");
pub const RETENTION_DRY_RUN_PATH: PathTemplate<1> =
    PathTemplate::new("/v1/conversations/{id}/retention/dry-run");

/// How much of a queue is kept.
// Its JSON gives its `ETag`: keep the order of the fields.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = Kept)]
pub struct QueueLimits {
    /// Maximum items to keep; unlimited if absent.
    #[schema(minimum = 1)]
    pub items: Option<u64>,
    /// Maximum item age in milliseconds; unlimited if absent.
    #[schema(minimum = 1)]
    pub ms: Option<u64>,
}

/// Whose queue limits are read.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct QueueOwner {
    /// This user's, instead of the default for all.
    #[param(value_type = Option<Id>)]
    pub user: Option<String>,
}

/// What queue limits would delete.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct TrimForecast {
    /// Items that would be deleted.
    pub items: u64,
    /// Queues that would lose some.
    pub queues: u64,
}

/// A retention to try.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RetentionDryRun {
    /// How long messages would be kept.
    pub retention: Retention,
}

/// What a retention would delete.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct RetentionForecast {
    /// Messages that would be deleted.
    pub messages: u64,
}
