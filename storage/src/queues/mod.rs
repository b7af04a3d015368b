//! Each user's queue: its items, how they are stored, and how they are read.

pub(crate) mod item;
pub(crate) mod runs;
pub(crate) mod spans;
mod fan_out;
pub(crate) mod query;
mod newest;

pub use self::item::{Item, ItemContent};
pub use self::newest::PlainMessage;
pub use self::query::{QueueBounds, QueuePage};
