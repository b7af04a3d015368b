//! Replicated state for offloading files to object storage (the bucket). Background jobs do the I/O, as this state
//! permits.
//!
//! ```text
//! Disk ─Begin→ Copying ─Finish→ Moved ─BeginReturn→ Returning ─FinishReturn→ Disk
//!                 └─Cancel→ Disk
//! ```
//!
//! Each move of a file has a number, which its objects' names and its steps carry. A move that has ended never begins again, so
//! a late step changes nothing, and a late deletion removes no object that is in use.

mod model;
mod keys;
mod query;
pub(crate) mod apply;
pub(super) mod check;

pub use self::model::{
    BucketCommand, BucketState, Deletion, Destination, MAX_BUCKET_URL_BYTES, Move, MoveStep,
    ObjectName, Placement, Relocation, Stage,
};
