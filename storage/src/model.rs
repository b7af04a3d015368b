//! What all features share: IDs and log positions.
//!
//! Ids are opaque UTF-8 strings of 1 to [`MAX_ID_BYTES`](crate::limits::MAX_ID_BYTES) bytes; the store gives them no meaning.
//! Sequences start at 1 and have no gaps; 0 stands for "before the first".

mod id;

pub use roost_storage_base::model::LogPosition;
use serde::{Deserialize, Serialize};

pub use self::id::{
    ClientId, ConversationId, DeviceId, InvalidId, SettingId, SiteId, UserId, WebhookId,
};

/// One Raft group with its own log, state and queues.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ShardId(pub u16);
