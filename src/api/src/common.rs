//! Types shared by many operations.

use roost_protocol::ErrorBody;
use serde::{Deserialize, Serialize};
use utoipa::openapi::{ObjectBuilder, Type};
use utoipa::{IntoParams, ToSchema};

/// The response to a request that failed.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Error)]
pub struct ErrorResponse {
    /// Why it failed.
    pub error: ErrorBody,
}

/// Something was deleted.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct Deleted {
    /// Always true.
    pub deleted: bool,
    /// A node that applied this log index shows the effect.
    pub applied: u64,
}

/// A setting was removed.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[schema(as = SettingRemoved)]
pub struct Removed {
    /// Always true.
    pub deleted: bool,
}

/// The schema of a string enum.
pub(crate) fn one_of(texts: impl IntoIterator<Item = &'static str>) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::String).enum_values(Some(texts))
}

/// How fresh a read must be.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct Freshness {
    /// Read this node's own state, which may be slightly behind, without asking the leader.
    #[serde(default)]
    #[param(default = false)]
    pub local: bool,
}
