//! Read positions, unread counts, and who has read a message.

pub(crate) mod read;
pub(crate) mod readers;
mod unread;
pub(crate) mod unread_total;

pub use self::read::MAX_MEMBERS_TOLD_OF_READS;
pub use self::unread_total::UnreadSum;
