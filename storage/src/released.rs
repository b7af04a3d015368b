//! Released paths and names of items that have since moved to their feature's module. Nothing new is added here.

/// Released paths.
pub mod access {
    pub use crate::users::Access;
}

pub(crate) mod command {
    pub use crate::conversations::{ConversationUpdate as Description, Creation, Details};
    pub use crate::members::MuteOrBan as Restraint;
    pub use crate::messages::{Amendment, PostRequest as Wanted, Revision, Target};
    pub use crate::notifications::PreferencesUpdate as Wanting;
    pub use crate::relations::RelationUpdate as Relating;
    pub use crate::wechat::{Link, Linking, Relayed};
}

/// Released paths.
pub mod eviction {
    pub use crate::retention::{EvictStep, Eviction, Shortage};
}

/// Released paths.
pub mod feed {
    pub use crate::bots::{Answer, FullAnswer};
    pub use crate::webhooks::{
        FeedKept, FeedStatus, PAUSED_BY_RESTORE, Webhook, WebhookSettings, event_id,
    };
}

pub(crate) mod limits {
    pub use crate::bots::{MAX_ANSWERED_RANGES, MAX_ANSWERS};
    pub use crate::conversations::{
        LISTED_PER_PAGE, MAX_CONVERSATION_KEY_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES, MAX_PINNED,
    };
    pub use crate::devices::{DEVICE_USE_MS, MAX_DEVICES_PER_USER};
    pub use crate::files::{
        DELIVERED_FILE_MS, DROPPED_PARTS, FILE_OVERHEAD_BYTES, FILES_PER_STEP, MAX_FILE_NAME_BYTES,
        MAX_FILES_PER_MESSAGE, MAX_PART_BYTES, MAX_PARTS, MAX_PARTS_PER_COMMAND, STALLED_UPLOAD_MS,
        UNSENT_FILE_MS,
    };
    pub use crate::legacy::{MAX_MEMBERS_WITHOUT_STREAMS, MAX_TRACES, NAMES_PER_STEP};
    pub use crate::members::{
        MAX_BANNED, MAX_LISTED_MEMBERS, MAX_MEMBERS, MAX_MEMBERS_PER_COMMAND,
        MAX_MEMBERS_TOLD_OF_CHANGES,
    };
    pub use crate::messages::{
        ENDINGS_BLOCK, LAST_MESSAGE_LOOKBACK, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES,
        MAX_DATA_BYTES, MAX_MENTIONS, MAX_MENTIONS_KEPT, MAX_TTL_MS,
    };
    pub use crate::reactions::{
        MAX_MEMBERS_TOLD_OF_REACTIONS, MAX_REACTION_BYTES, MAX_REACTIONS, MAX_REACTIONS_INTRODUCED,
    };
    pub use crate::receipts::MAX_MEMBERS_TOLD_OF_READS;
    pub use crate::relations::MAX_GREETING_BYTES;
    pub use crate::reports::{
        MAX_OPEN_REPORTS, MAX_REASON_BYTES, REPORT_KEPT_MS, REPORTS_PER_STEP,
    };
    pub use crate::retention::{
        EXPIRED_KEPT_MS, EXPIRY_STEP_SEGMENTS, MAX_EXPIRED_PER_COMMAND, RELEASE_STEP,
        RELEASED_PER_COMMAND, TRIM_STEP, TRIM_STEP_USERS,
    };
    pub use crate::settings::MAX_SETTINGS;
    pub use crate::streams::{
        MAX_SUBSCRIPTIONS, MEMBERS_PER_STEP, STREAM_BLOCK_EVENTS, STREAM_MEMBERS, TRIMMED_BLOCKS,
    };
    pub use crate::users::{
        ERASE_STEP_WORK, ERASE_WORK, ERASE_WORK_BYTES, ERASED_PER_COMMAND, ERASED_RELATIONS,
    };
    pub use crate::webhooks::{
        FEED_MARKS, MAX_URL_BYTES, MAX_WEBHOOK_KINDS, MAX_WEBHOOK_SECRETS, MAX_WEBHOOKS,
    };
    pub use crate::wechat::MAX_LINK_BYTES;
}

pub(crate) mod model {
    pub use crate::conversations::{
        Card, ConversationChange, ConversationKind, ConversationRecord, Existence, Terms, Who,
    };
    pub use crate::devices::{DeviceKind, DeviceRecord};
    pub use crate::files::{
        Attachment, FileId, FileRecord, FileRef, FileUsage, Files, Holder, InvalidFileId, Keeping,
        PICTURE_PREFIX, Part, Upload,
    };
    pub use crate::members::{Member, MemberChange, Members, MembershipRecord, Role, Stay};
    pub use crate::messages::{
        Change, Extras, Message, MessageDetails as More, Progress, Replies, Tone,
    };
    pub use crate::notifications::Preferences as Wishes;
    pub use crate::queues::{Item, ItemContent};
    pub use crate::reactions::Reaction;
    pub use crate::relations::{Contact, Relation};
    pub use crate::reports::{Report, Reported};
    pub use crate::retention::{Released as LetGo, Retention};
    pub use crate::users::{Deletion, Erasing, Reuse, Trace, UserChange, UserRecord};
}

/// Released paths.
pub mod note {
    pub use crate::retention::{Kept, Oldest};
    pub use crate::store::MetadataKey as About;
}

pub(crate) mod store {
    pub use crate::conversations::{Activity, ConversationSummary, Listing, Prefix};
    pub use crate::files::{FileSearch, parts_of_snapshot_file};
    pub use crate::legacy::TraceSearch;
    pub use crate::members::MemberSummary;
    pub use crate::messages::{HistoryPage, HistoryRange};
    pub use crate::queues::{QueueBounds, QueuePage};
    pub use crate::reactions::Reacting;
    pub use crate::retention::{
        EvictionPlan, EvictionSurvey, ExpirySearch, ReleaseSearch, TrimSearch,
    };
    pub use crate::signals::Streaming;
    pub use crate::streams::StreamSearch;
    pub use crate::users::{Reading, Writings};
}
