//! The features' types and handlers that the tables of commands name.

pub(crate) use crate::bots::{self, Answer, FullAnswer};
pub(crate) use crate::conversations::{
    self, ConversationKind, ConversationUpdate, Creation, create,
};
pub(crate) use crate::devices::{self, DeviceKind};
pub(crate) use crate::files::bucket::BucketCommand;
pub(crate) use crate::files::{FileCommand, FileId, Part, Upload, holders, uploads};
pub(crate) use crate::governance::Governance;
pub(crate) use crate::imports::{self, Import};
pub(crate) use crate::legal_holds::{self, HoldSubject};
pub(crate) use crate::limits::GARBAGE_PER_ENTRY;
pub(crate) use crate::members::{self, MuteOrBan, Role, moderation};
pub(crate) use crate::messages::revise::{self, MessageRef};
pub(crate) use crate::messages::{
    Amendment, PostRequest, Revision, StreamingEnd, Target, VersionedEdit, edit, send,
};
pub(crate) use crate::model::{ClientId, ConversationId, DeviceId, SiteId, UserId, WebhookId};
pub(crate) use crate::notifications::{PreferencesUpdate, preferences, tokens};
pub(crate) use crate::receipts::{self, read};
pub(crate) use crate::relations::{self, RelationUpdate};
pub(crate) use crate::reports::{self, MessageReport, Reported};
pub(crate) use crate::retention::{
    self, DefaultRetention, EvictStep, Retention, eviction, expiry, release, trim,
};
pub(crate) use crate::sites::{self, SiteChange};
pub(crate) use crate::store::apply::{self, restored};
pub(crate) use crate::store::dedup::{revision_fingerprint, send_fingerprint};
pub(crate) use crate::store::tx::{Refusal, Tx};
pub(crate) use crate::store::{MetadataKey, garbage, metadata};
pub(crate) use crate::users::{self, AccessChange, Trace, UserKind, access, admin_access};
pub(crate) use crate::webhooks::{FeedLimits, WebhookSettings, feed};
pub(crate) use crate::wechat::{self, Linking};
pub(crate) use crate::{presence, profiles, reactions, settings, streams, version};
