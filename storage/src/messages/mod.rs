//! Messages: sending, editing, recalling and reading history.

mod model;
mod extras;
mod encoding;
mod limits;
pub(crate) mod keys;
pub(crate) mod send;
pub(crate) mod edit;
pub(crate) mod revise;
pub(crate) mod stops;
pub(crate) mod regeneration;
pub(crate) mod conflicts;
pub(crate) mod own_unread;
pub(crate) mod mentions;
pub(crate) mod notices;
mod history;
pub(crate) mod segments;
pub(crate) mod endings;
pub(crate) mod ended;
pub(crate) mod ending_summaries;

pub use self::edit::VersionedEdit;
pub use self::extras::{Extras, MessageDetails, Progress, Replies, Tone};
pub use self::history::{HistoryPage, HistoryRange};
pub use self::limits::{
    ENDINGS_BLOCK, LAST_MESSAGE_LOOKBACK, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_DATA_BYTES,
    MAX_MENTIONS, MAX_MENTIONS_KEPT, MAX_OWN_UNREAD, MAX_SOURCES_BYTES, MAX_TTL_MS, REPLY_LOOKBACK,
    SOURCES_KEY,
};
pub use self::mentions::Mentioned;
pub use self::model::{Amendment, Change, Message, PostRequest, Revision, Target};
pub use self::notices::{NOTICE_TYPE, SYSTEM_SENDER};
pub use self::stops::StreamingEnd;
