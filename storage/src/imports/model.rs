//! The commands of an import. The order of variants and fields is the log's format.
//!
//! Commands identify a message by its 1-based number in the import. Its sequence is higher than
//! that in a direct conversation that was previously deleted.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::command::{copied, maybe_copied};
use crate::conversations::{ConversationKind, Terms};
use crate::files::FileId;
use crate::governance::Governance;
use crate::members::Role;
use crate::messages::Extras;
use crate::model::{ClientId, ConversationId, DeviceId, UserId};
use crate::retention::Retention;
use crate::users::UserKind;
use crate::version;

/// What a `Command::Import` does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Import {
    /// Creates a user. Sets the profile unless the user has one or an earlier import supplied one.
    User {
        user: UserId,
        #[serde(deserialize_with = "maybe_copied")]
        profile: Option<Bytes>,
        picture: Option<FileId>,
    },
    /// Adds to a relation, unless an import has added this kind before.
    Relation { user: UserId, other: UserId, relation: ImportedRelation },
    /// Creates a conversation in the staging (`Held`) state, at the initial position.
    Begin(Source),
    /// Continues an import. It is rejected as `Changed` at any other position, or in the wrong stage.
    Continue { source: Source, at: Position, step: Step },
    /// Deletes a conversation, if it is still held.
    Cancel(ConversationId),
    /// [`Self::Continue`] with details. Its messages may have been streamed, and may have any user's files. This and
    /// later variants need [`version::IMPORT_CORRECTIONS`].
    ContinueWith { source: Source, at: Position, step: Step, details: Details },
    /// Deletes a conversation that is held, or that nobody has used since its import. Its files become unsent uploads.
    Discard(ConversationId),
    /// Like [`Self::Begin`], but takes over a conversation that has never had a message. A small
    /// one of the same kind keeps its ID.
    Adopt(Source),
    /// Replaces a profile that is unchanged since its import. Otherwise it is rejected as `Changed`.
    ReplaceProfile {
        user: UserId,
        #[serde(deserialize_with = "maybe_copied")]
        profile: Option<Bytes>,
        picture: Option<FileId>,
    },
    /// Restricts a user, unless an import has done the same before.
    Restrict { user: UserId, restriction: Restriction },
    /// [`Self::Adopt`], rejected as `Changed` unless the conversation's bans, mutes, terms and retention have this
    /// [hash](crate::store::View::restrictions_hash). It needs [`version::CHECKED_REMOVALS`].
    AdoptUnchanged { source: Source, restrictions: u128 },
    /// [`Self::Discard`], rejected as `Changed` unless the [ID counter](crate::store::Store::id_counter) has this value, which
    /// shows that no user was deleted since it was read. It needs [`version::CHECKED_DISCARDS`].
    DiscardIf { id: ConversationId, id_counter: u64 },
    /// [`Self::ContinueWith`], with the labels of the members that a step adds. Only [`Step::Open`] sets the controls and the
    /// shared label. It needs [`version::GOVERNANCE`].
    ContinueGoverned {
        source: Source,
        at: Position,
        step: Step,
        details: Details,
        governance: Governance,
    },
    /// Places a legal hold on a conversation that is still held by its import. It needs [`version::COMPLIANCE`].
    Hold { source: Source, note: CompactString },
}

/// Step fields added after the format of [`Step`] was released.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Details {
    /// With [`Step::Open`]: the importer's hash of the description and all members; 0 for none.
    pub outline: u128,
    /// The numbers of the step's streamed messages that nobody may complete.
    pub stopped: BTreeSet<u64>,
    /// The step's members who have marked the conversation as unread.
    pub unread: BTreeSet<UserId>,
    /// Former members. Only valid in steps that add members to a group or channel.
    pub former: Vec<FormerMember>,
}

/// A former member's restrictions, which apply again on rejoining.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerMember {
    pub user: UserId,
    pub muted_until_ms: u64,
    pub cleared_to: u64,
}

impl FormerMember {
    pub fn new(user: UserId, muted_until_ms: u64, cleared_to: u64) -> Self {
        Self { user, muted_until_ms, cleared_to }
    }
}

/// A limit on a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Restriction {
    Suspension,
    /// Signs out one device, or all.
    SignOut {
        device: Option<DeviceId>,
        at_ms: u64,
    },
    FileQuota(u64),
    /// The name is that of a deleted user. It is rejected for a user who exists: an import deletes nobody.
    Deletion {
        at_ms: u64,
    },
    /// The ID is a placeholder for a user who was deleted at this time.
    StandIn {
        at_ms: u64,
    },
    /// Only this account of a provider signs in as the user. It needs [`version::SIGN_IN`].
    Binding(u128),
    /// The user is a guest or a bot. It needs [`version::USER_KINDS`].
    Kind(UserKind),
    /// A legal hold with this note. It needs [`version::COMPLIANCE`].
    Hold(CompactString),
}

/// Names a conversation before it has an ID, so that its steps need not wait for each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    Direct([UserId; 2]),
    /// By its key.
    Group(CompactString),
    /// By its key, which no group may have either.
    Channel(CompactString),
    /// A direct conversation with a key. It needs [`version::GOVERNANCE`].
    KeyedDirect(CompactString, [UserId; 2]),
}

impl Source {
    /// The kind of conversation that it creates.
    pub fn kind(&self) -> ConversationKind {
        match self {
            Self::Direct(_) | Self::KeyedDirect(..) => ConversationKind::Direct,
            Self::Group(_) => ConversationKind::Group,
            Self::Channel(_) => ConversationKind::Channel,
        }
    }

    pub fn key(&self) -> Option<&CompactString> {
        match self {
            Self::Direct(_) => None,
            Self::Group(key) | Self::Channel(key) | Self::KeyedDirect(key, _) => Some(key),
        }
    }

    /// The users of a direct conversation.
    pub fn users(&self) -> Option<&[UserId; 2]> {
        match self {
            Self::Direct(users) | Self::KeyedDirect(_, users) => Some(users),
            Self::Group(_) | Self::Channel(_) => None,
        }
    }
}

/// An import's progress.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub messages: u64,
    /// The importer's hash of these messages. The store only compares it.
    pub hash: u128,
}

impl Position {
    pub fn new(messages: u64, hash: u128) -> Self {
        Self { messages, hash }
    }
}

/// One step of a conversation's import.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Appends to a held conversation; `hash` is that of the new position.
    Messages { messages: Vec<ImportedMessage>, hash: u128 },
    /// Ends the hold, and adds the first members: in a direct conversation, all.
    Open { description: Description, members: Vec<ImportedMember>, is_last: bool },
    /// Adds further members. Skips users who are members, have left or are banned.
    Members { members: Vec<ImportedMember>, is_last: bool },
}

/// A message. Times are in milliseconds since the Unix epoch, and none is in the future.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedMessage {
    pub sender: UserId,
    pub client_id: ClientId,
    /// Not before the previous message's.
    pub at_ms: u64,
    #[serde(deserialize_with = "copied")]
    pub body: Bytes,
    pub content_type: Option<CompactString>,
    /// Its own lifetime, from `at_ms`.
    pub ttl_ms: Option<u64>,
    /// Its `thread` is dropped if that message is no longer shown, or is in a thread itself.
    pub extras: Extras,
    pub edited_at_ms: Option<u64>,
    /// Each different reaction, with its users.
    pub reactions: Vec<(CompactString, BTreeSet<UserId>)>,
}

impl ImportedMessage {
    /// A message without optional fields.
    pub fn new(sender: UserId, client_id: ClientId, at_ms: u64, body: Bytes) -> Self {
        let (content_type, ttl_ms, extras, edited_at_ms, reactions) = Default::default();
        Self {
            sender,
            client_id,
            at_ms,
            body,
            content_type,
            ttl_ms,
            extras,
            edited_at_ms,
            reactions,
        }
    }

    pub(super) fn reacting(&self) -> impl Iterator<Item = &UserId> {
        self.reactions.iter().flat_map(|(_, users)| users)
    }
}

/// The metadata set when a conversation is opened. A direct conversation has no bans, and
/// without a key no picture, data or permissions (`terms`).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    pub created_at_ms: u64,
    pub name: Option<String>,
    pub picture: Option<CompactString>,
    pub data: BTreeMap<CompactString, CompactString>,
    pub terms: Terms,
    /// Never `UntilDelivered`: no queue waits for imported messages.
    pub retention: Retention,
    pub pinned: Vec<u64>,
    pub banned: BTreeSet<UserId>,
}

/// A member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedMember {
    pub user: UserId,
    /// An owner becomes an admin, unless it is the first member of [`Step::Open`]. A direct conversation ignores it.
    pub role: Role,
    pub joined_at_ms: u64,
    /// The last message sent before the member joined; at most `read`.
    pub joined_after: u64,
    pub read: u64,
    /// At most `read`.
    pub cleared_to: u64,
    /// Its own messages above `read`, which do not count as unread.
    pub own: BTreeSet<u64>,
    /// The messages above `read` that mention it.
    pub mentions: BTreeSet<u64>,
    /// Only a plain member of a group or channel can be muted.
    pub muted_until_ms: u64,
    pub is_quiet: bool,
    /// Whether only mentions notify the member.
    pub mentions_only: bool,
    pub is_pinned: bool,
    pub is_hidden: bool,
}

impl ImportedMember {
    /// A plain member who has read nothing.
    pub fn new(user: UserId, joined_at_ms: u64) -> Self {
        Self {
            user,
            role: Role::Member,
            joined_at_ms,
            joined_after: 0,
            read: 0,
            cleared_to: 0,
            own: BTreeSet::new(),
            mentions: BTreeSet::new(),
            muted_until_ms: 0,
            is_quiet: false,
            mentions_only: false,
            is_pinned: false,
            is_hidden: false,
        }
    }
}

/// One aspect of a relation. A block by either user prevents `Contact` and `Request`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImportedRelation {
    /// They are each other's contacts.
    Contact,
    /// The user sent a contact request with this text.
    Request(CompactString),
    /// The user's alias for the other. An existing alias is kept.
    Remark(CompactString),
    Block,
}

impl Import {
    pub(crate) fn version(&self) -> u32 {
        match self {
            Self::ContinueGoverned { governance, .. } => governance.version(),
            Self::Continue { step: Step::Messages { messages, .. }, .. }
            | Self::ContinueWith { step: Step::Messages { messages, .. }, .. }
                if messages.iter().any(|it| it.extras.version() == version::CHANNELS) =>
            {
                version::CHANNELS
            }
            Self::Restrict { restriction: Restriction::Kind(_), .. } => version::USER_KINDS,
            Self::Hold { .. } | Self::Restrict { restriction: Restriction::Hold(_), .. } => {
                version::COMPLIANCE
            }
            Self::Begin(Source::KeyedDirect(..))
            | Self::Adopt(Source::KeyedDirect(..))
            | Self::AdoptUnchanged { source: Source::KeyedDirect(..), .. }
            | Self::Continue { source: Source::KeyedDirect(..), .. }
            | Self::ContinueWith { source: Source::KeyedDirect(..), .. } => version::GOVERNANCE,
            Self::User { .. }
            | Self::Relation { .. }
            | Self::Begin(_)
            | Self::Continue { .. }
            | Self::Cancel(_) => version::IMPORTS,
            Self::Restrict { restriction: Restriction::Binding(_), .. } => version::SIGN_IN,
            Self::AdoptUnchanged { .. } => version::CHECKED_REMOVALS,
            Self::DiscardIf { .. } => version::CHECKED_DISCARDS,
            _ => version::IMPORT_CORRECTIONS,
        }
    }

    /// Estimates the number of records that the command writes.
    pub(crate) fn work(&self) -> usize {
        let step = match self {
            Self::Continue { step, .. }
            | Self::ContinueWith { step, .. }
            | Self::ContinueGoverned { step, .. } => step,
            // Each member is notified.
            Self::Discard(_)
            | Self::DiscardIf { .. }
            | Self::Adopt(_)
            | Self::AdoptUnchanged { .. } => {
                return super::MAX_STEP_MEMBERS;
            }
            _ => return 2,
        };
        match step {
            Step::Messages { messages, .. } => {
                messages.iter().map(|it| 1 + it.reacting().count()).sum()
            }
            Step::Open { description, members, .. } => description.banned.len() + members.len(),
            Step::Members { members, .. } => members.len(),
        }
    }
}
