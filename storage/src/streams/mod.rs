//! Fan-out on read for large conversations: each event is stored once, in a *stream* that members subscribe to.
//! [`model`] explains how.

pub(crate) mod model;
mod limits;
pub(crate) mod keys;
pub(crate) mod subscriptions;
pub(crate) mod read;
mod write;
pub(crate) mod apply;
mod jobs;
pub(crate) mod check;

pub use self::jobs::StreamSearch;
pub use self::limits::{
    MAX_SUBSCRIPTIONS, MEMBERS_PER_STEP, STREAM_BLOCK_EVENTS, STREAM_MEMBERS, TRIMMED_BLOCKS,
};
