//! What can be asked of the store, what it answers, and which effects it reports.
//!
//! A [`Batch`] is the payload of one log entry: commands with the leader's time. Applying it is
//! deterministic: each command gives a [`Reply`] or a [`Rejection`], the same on every node, and
//! [`Effect`]s that tell the node which queues grew.

mod table;
pub(crate) mod names;
pub(crate) mod facts;
mod encoding;
mod sending;
mod batch;
mod condition;
mod outcome;
mod cause;
mod parts;

pub use self::batch::{Batch, Forwarded, Pipelined};
pub use self::cause::Cause;
pub use self::condition::{Condition, Ground, Guarded, Privileged};
pub use self::facts::Reach;
pub(crate) use self::facts::check_extended;
pub use self::outcome::{Effect, Outcome, Rejection, Reply};
pub use self::parts::{Actor, Attempt, Fingerprint};
pub(crate) use self::parts::{copied, maybe_copied};
pub use self::sending::Sending;
pub use self::table::Command;
pub use crate::replay::commands::Retired;
