//! What only old logs and upgrades from them need: retired commands, migrations, and old behaviour of `apply`.
//!
//! A handler that gave another result under an older version asks `tx.before(version::X)`. Replaying under today's rules would be
//! wrong: a refused send might succeed, and shift every later sequence.

pub(crate) mod commands;
mod limits;
pub(crate) mod keys;
pub(crate) mod traces;
pub(crate) mod bots;
pub(crate) mod names;
pub(crate) mod expiry;

pub use self::limits::{MAX_MEMBERS_WITHOUT_STREAMS, MAX_TRACES, NAMES_PER_STEP};
pub use self::traces::TraceSearch;
