//! Per-user queues: the ordered inbox of events that all of a user's devices read. Covers item types, storage and
//! queries.

pub(crate) mod item;
pub(crate) mod runs;
pub(crate) mod spans;
mod fan_out;
pub(crate) mod query;
mod newest;
mod changes;

pub use self::changes::Changed;
pub use self::item::{Item, ItemContent};
pub use self::newest::PlainMessage;
pub use self::query::{QueueBounds, QueuePage};
