//! Imports: history from another system, with its own times and read positions.
//!
//! A conversation is filled while it is [held](Stage::Held) and has no members, so messages need no
//! fan-out. Each step states the [`Position`] that it continues from, so retries are always safe.
//! Imports emit no webhook events.

mod model;
pub(crate) mod record;
pub(crate) mod apply;
mod messages;
mod members;
pub(crate) mod users;
pub(crate) mod corrections;
mod restrictions;
mod coverage;

pub use self::corrections::Opened;
pub use self::coverage::never_exported;
pub use self::model::{
    Description, Details, FormerMember, Import, ImportedMember, ImportedMessage, ImportedRelation,
    Position, Restriction, Source, Step,
};
pub use self::record::{ImportRecord, Stage};

/// Maximum messages in one step.
pub const MAX_STEP_MESSAGES: usize = 500;
/// Maximum members in one step.
pub const MAX_STEP_MEMBERS: usize = 250;
/// Maximum reactions in one step, counting each user's.
pub const MAX_STEP_REACTIONS: usize = 5_000;
