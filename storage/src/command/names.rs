//! The features' types and handlers that the [table of commands](super::table) names.

pub(super) use crate::bots::{self, Answer, FullAnswer};
pub(super) use crate::conversations::{
    self, ConversationKind, ConversationUpdate, Creation, create,
};
pub(super) use crate::devices::{self, DeviceKind};
pub(super) use crate::files::bucket::BucketCommand;
pub(super) use crate::files::{FileCommand, FileId, Part, Upload, holders, uploads};
pub(super) use crate::governance::Governance;
pub(super) use crate::imports::{self, Import};
pub(super) use crate::limits::GARBAGE_PER_ENTRY;
pub(super) use crate::members::{self, MuteOrBan, Role, moderation};
pub(super) use crate::messages::revise::{self, MessageRef};
pub(super) use crate::messages::{
    Amendment, PostRequest, Revision, StreamingEnd, Target, VersionedEdit, edit, send,
};
pub(super) use crate::model::{ClientId, ConversationId, DeviceId, UserId, WebhookId};
pub(super) use crate::notifications::{PreferencesUpdate, preferences, tokens};
pub(super) use crate::receipts::{self, read};
pub(super) use crate::relations::{self, RelationUpdate};
pub(super) use crate::reports::{self, MessageReport, Reported};
pub(super) use crate::retention::{EvictStep, Retention, eviction, expiry, release, trim};
pub(super) use crate::store::apply::{self, restored};
pub(super) use crate::store::dedup::{revision_fingerprint, send_fingerprint};
pub(super) use crate::store::tx::{Refusal, Tx};
pub(super) use crate::store::{MetadataKey, garbage, metadata};
pub(super) use crate::users::{self, AccessChange, Trace, access, admin_access};
pub(super) use crate::webhooks::{FeedKept, WebhookSettings, feed};
pub(super) use crate::wechat::{self, Linking};
pub(super) use crate::{legacy, presence, profiles, reactions, settings, streams, version};
