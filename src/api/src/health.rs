//! HTTP API types for liveness, readiness and the data integrity check.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::cluster::StoreCounts;
use crate::common::one_of;

pub const LIVENESS_PATH: &str = "/healthz";
pub const READINESS_PATH: &str = "/readyz";
pub const METRICS_PATH: &str = "/metrics";
pub const OPENAPI_PATH: &str = "/openapi.json";
pub const CHECK_PATH: &str = "/v1/check";

/// The node is alive.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Liveness {
    /// Always `ok`.
    #[schema(schema_with = ok)]
    pub status: String,
}

fn ok() -> utoipa::openapi::ObjectBuilder {
    one_of(["ok"])
}

/// The node can serve requests.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Readiness {
    /// Always `ready`.
    #[schema(schema_with = ready)]
    pub status: String,
    /// The log index that the node has caught up with.
    pub applied: u64,
}

fn ready() -> utoipa::openapi::ObjectBuilder {
    one_of(["ready"])
}

/// Whether a check has ended.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct CheckProgress {
    /// False while the node is reading.
    pub done: bool,
}

/// The result of a node's data integrity check.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Check)]
pub struct CheckReport {
    /// Always true.
    pub done: bool,
    /// The node's ID.
    #[schema(minimum = 1)]
    pub node: u64,
    /// The applied index of the checked state.
    #[schema(required)]
    pub applied: Option<u64>,
    /// The inconsistency found, if any.
    #[schema(required)]
    pub wrong: Option<String>,
    /// What the node stores.
    pub counts: StoreCounts,
    /// The space that each kind of record takes.
    pub kinds: Vec<KindUsage>,
    /// The conversations whose messages take the most space.
    pub conversations: Vec<ConversationUsage>,
    /// The users whose queues take the most space.
    pub users: Vec<UserUsage>,
    /// Its files, which were all read.
    #[serde(default)]
    #[schema(required)]
    pub files: crate::files::FileCheck,
}

macro_rules! usages {
    ($($(#[doc = $doc:literal])* $name:ident { $(#[doc = $of_doc:literal])* $of:ident })*) => {$(
        $(#[doc = $doc])*
        #[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
        pub struct $name {
            $(#[doc = $of_doc])*
            pub $of: String,
            /// Stored records: one may hold many messages or references.
            pub records: u64,
            /// Bytes, before the engine compresses them.
            pub bytes: u64,
        }
    )*};
}

usages! {
    /// The space that a kind of record takes.
    KindUsage {
        /// The kind.
        kind
    }
    /// The space that a conversation's messages take.
    ConversationUsage {
        /// The conversation.
        conversation
    }
    /// The space that a user's queue takes.
    UserUsage {
        /// The user.
        user
    }
}
