//! Code for old state machine versions and upgrades from them. A new cluster needs none of it.

mod limits;
pub(crate) mod keys;
pub(crate) mod traces;
pub(crate) mod bots;
pub(crate) mod names;
pub(crate) mod expiry;

pub use self::limits::{MAX_MEMBERS_WITHOUT_STREAMS, MAX_TRACES, NAMES_PER_STEP};
pub use self::traces::TraceSearch;
