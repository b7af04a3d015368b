//! Retention, which deletes data in four ways:
//!
//! - *Expiry* removes the content of a message whose lifetime has ended.
//! - *Purging* (`release` in public names) deletes a conversation's oldest messages.
//! - *Trimming* deletes a queue's oldest items.
//! - *Eviction* purges and trims early when a disk fills.

pub(crate) mod model;
mod limits;
pub(crate) mod keys;
pub(crate) mod retained;
pub(crate) mod policy;
pub(crate) mod ages;
pub(crate) mod expiry;
pub(crate) mod release;
pub(crate) mod default;
pub(crate) mod trim;
pub(crate) mod eviction;
pub(crate) mod eviction_plan;
pub mod erasure;

pub use self::default::DefaultRetention;
pub use self::eviction::{EvictStep, Eviction, Shortage};
pub use self::eviction_plan::{EvictionPlan, EvictionSurvey};
pub use self::expiry::ExpirySearch;
pub use self::limits::{
    EXPIRED_KEPT_MS, EXPIRY_STEP_SEGMENTS, MAX_EXPIRED_PER_COMMAND, RELEASE_STEP,
    RELEASED_PER_COMMAND, TRIM_STEP, TRIM_STEP_USERS,
};
pub use self::model::{Oldest, Released, Retention, RetentionLimits};
pub use self::release::ReleaseSearch;
pub use self::trim::TrimSearch;
