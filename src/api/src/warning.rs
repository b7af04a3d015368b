//! Warnings for operators, in `GET /v1/cluster`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Something that an operator should know.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Warning {
    /// The kind of warning, such as `provider_unavailable` or `certificate_expiring`. More may be added.
    pub code: String,
    /// What is wrong.
    pub message: String,
    /// What to do about it.
    pub action: String,
    /// Whether something already fails because of it.
    pub unhealthy: bool,
    /// The name of the push sender, WeChat bridge, webhook or site that it is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    /// The node that it concerns, if that is not the one that reports it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub node: Option<u64>,
    /// The arguments of the `roost` command to run next, if they depend on more than the code.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub next: Option<String>,
}

impl Warning {
    /// A warning of the kind `code`.
    pub fn new(code: &str, message: String, action: &str, unhealthy: bool) -> Self {
        Self {
            code: code.to_owned(),
            message,
            action: action.to_owned(),
            unhealthy,
            name: None,
            node: None,
            next: None,
        }
    }
}
