//! Conversations: creation, description, pins, deletion and lists.

mod model;
mod encoding;
mod limits;
pub(crate) mod keys;
pub(crate) mod create;
pub(crate) mod update;
pub(crate) mod delete;
pub(crate) mod index;
mod directory;
pub(crate) mod listing;
pub(crate) mod direct;
pub(crate) mod query;
pub(crate) mod activity;

pub use self::activity::Activity;
pub use self::directory::{Listing, Prefix};
pub use self::limits::{
    LISTED_PER_PAGE, MAX_CONVERSATION_KEY_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES, MAX_PINNED,
};
pub use self::model::{
    Card, ConversationChange, ConversationKind, ConversationRecord, ConversationUpdate, Creation,
    Details, Existence, Terms, Who,
};
pub use self::query::ConversationSummary;
