//! What travels between a site and its hub. The order of variants and fields is the format of the link and of the log.
//!
//! Times are in milliseconds since the Unix epoch, by the sender's clock. A `seq` is the hub's, unless it is part of an ID.

use std::collections::BTreeMap;

use bytes::Bytes;
use compact_str::CompactString;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::{MessageId, Trouble, Want};
use crate::codec;
use crate::command::Reach;
use crate::conversations::{ConversationKind, Terms};
use crate::files::{FileCopy, FileId, Holder};
use crate::governance::Controls;
use crate::legal_holds::{HoldSubject, Loss};
use crate::members::Role;
use crate::messages::Tone;
use crate::model::{ConversationId, UserId};
use crate::reactions::Reacting;
use crate::relations::{Relation, RelationUpdate};
use crate::retention::{DefaultRetention, Retention};
use crate::store::Mark;
use crate::users::{Deletion, ERASE_WORK, UserKind};

/// A place in a site's sequence of requests. The hash tells apart the sequences of a site and its restored or cloned copy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub count: u64,
    pub hash: u64,
}

impl Position {
    /// The position after one more request. Both sides compute it, so it does not travel.
    #[must_use]
    pub fn after(self, user: &UserId, conversation: &ConversationId, at_ms: u64) -> Self {
        let hash = xxh3_64(&codec::encode(&(self.hash, user, conversation, at_ms)));
        Self { count: self.count.saturating_add(1), hash }
    }
}

/// The part of a message that an edit replaces.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Text {
    pub body: Bytes,
    pub mentions: Vec<UserId>,
    pub mention_all: bool,
    pub data: BTreeMap<CompactString, CompactString>,
    pub is_edited: bool,
}

/// A message that is shown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Content {
    pub text: Text,
    pub content_type: Option<CompactString>,
    pub tone: Tone,
    pub reply_to: Option<MessageId>,
    pub thread: Option<MessageId>,
    /// The rest of its lifetime, in milliseconds.
    pub ttl_ms: Option<u64>,
    pub files: Vec<FileCopy>,
}

/// A version of a message that a site has lost under a legal hold, before the hub could have seen it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lost {
    pub id: MessageId,
    pub text: Text,
    pub content_type: Option<CompactString>,
    pub loss: Loss,
}

/// A write of one of a site's people.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    pub user: UserId,
    /// For a change outside any conversation, the ID that the user's chat with itself would have.
    pub conversation: ConversationId,
    pub at_ms: u64,
    pub action: Action,
    pub lost: Option<Box<Lost>>,
}

impl Request {
    /// The site's position once this request is decided.
    pub fn advance(&self, before: Position) -> Position {
        match self.action {
            Action::Recover(_) => before,
            _ => before.after(&self.user, &self.conversation, self.at_ms),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// The message has expired or was dropped. This only keeps the count.
    Nothing,
    /// `seq` and `hash` complete its ID. `peer` lets the hub create a direct conversation. Without content, it was recalled.
    Send {
        seq: u64,
        hash: u32,
        peer: Option<UserId>,
        content: Option<Box<Content>>,
    },
    Edit(MessageId, Text),
    Recall(MessageId),
    React {
        id: MessageId,
        reaction: CompactString,
        on: bool,
    },
    Create(Box<NewGroup>),
    /// An edit or a reaction whose message the site has recalled since, which has erased it.
    Erased(MessageId),
    Change(Box<Change>),
    /// It is not from the outbox, and has no position. The request has the message's sender, and its time at the hub.
    Recover(Recovered),
}

/// A message that the hub has [lost](super::Gap). The fields are as in [`Action::Send`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovered {
    pub seq: u64,
    pub hash: u32,
    pub peer: Option<UserId>,
    pub content: Option<Box<Content>>,
}

/// A write that is neither a message nor a new conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    Add(Vec<UserId>),
    Remove(Vec<UserId>),
    Leave,
    Join,
    /// What is `None` stays as it is.
    Describe {
        name: Option<CompactString>,
        picture: Option<CompactString>,
        picture_file: Option<FileCopy>,
        data: Option<BTreeMap<CompactString, CompactString>>,
    },
    Pin(MessageId, bool),
    /// The profile, and the file that is its picture.
    Profile(Option<Bytes>, Option<FileCopy>),
    Relate(UserId, RelationUpdate),
    ReportUser {
        user: UserId,
        reason: CompactString,
    },
    /// `text` is what the reporter saw, which the hub may never see.
    ReportMessage {
        id: MessageId,
        reason: CompactString,
        text: Option<CompactString>,
    },
    RemoveFile(FileId),
}

impl Action {
    /// The files that it announces.
    pub fn files(&self) -> &[FileCopy] {
        match self {
            Self::Send { content: Some(content), .. } => &content.files,
            Self::Create(group) => group.header.picture_file.as_slice(),
            Self::Change(change) => match &**change {
                Change::Describe { picture_file, .. } | Change::Profile(_, picture_file) => {
                    picture_file.as_slice()
                }
                _ => &[],
            },
            _ => &[],
        }
    }
}

/// A conversation that was created at a site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewGroup {
    pub header: Header,
    pub members: Vec<UserId>,
}

/// What became of a request, unless it took effect as it was.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The filter has rewritten it, it has lost its quote or thread, or the hub had it already.
    Adjusted,
    Refused {
        reason: String,
        keeps_text: bool,
    },
    /// It is refused, since the hub does not know its group. The site discards nothing for that.
    Lost,
}

/// A conversation without its members and messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    pub kind: ConversationKind,
    pub name: Option<String>,
    pub picture: Option<CompactString>,
    pub data: BTreeMap<CompactString, CompactString>,
    pub pinned: Vec<MessageId>,
    pub terms: Terms,
    pub controls: Controls,
    pub retention: Retention,
    pub new_ttl_ms: Option<u64>,
    /// The last message before it was deleted and started again.
    pub restarted_after: u64,
    pub picture_file: Option<FileCopy>,
    /// Those of the site's people who are banned.
    pub banned: Vec<UserId>,
    /// Whether a legal hold covers it.
    pub is_held: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberState {
    pub role: Role,
    /// The rest of its mute, in milliseconds.
    pub muted_ms: u64,
    /// The newest message when it joined.
    pub after: u64,
}

/// A message as the hub has it now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageCopy {
    pub seq: u64,
    pub id: MessageId,
    pub state: MessageState,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageState {
    /// The site has written it, and nobody has changed it.
    Unchanged,
    /// Without content, it was recalled or has expired.
    Written { sender: UserId, written_at_ms: u64, content: Option<Box<Content>> },
}

/// Why a message comes down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Arrival {
    /// It is the next of its conversation.
    InOrder,
    Changed,
    /// The site has asked for it, to undo a refused change.
    Asked,
}

/// One of a site's people.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    pub user: UserId,
    /// Also set for a guest whose time is up.
    pub is_suspended: bool,
    pub signed_out_ms: Option<u64>,
    pub limits: Option<Bytes>,
    pub kind: Option<UserKind>,
    /// The account that the hub has bound to it.
    pub binding: Option<u128>,
}

/// All of a site's people, and the hub's settings. It comes before any backlog.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    pub people: Vec<Person>,
    pub policies: Option<Bytes>,
    pub default_retention: Option<DefaultRetention>,
    pub holds: Vec<HoldSubject>,
    /// Changes with the list of open conversations.
    pub listing: u64,
}

impl Roster {
    /// What a site tells its hub to show that it is current.
    pub fn hash(&self) -> u64 {
        xxh3_64(&codec::encode(self))
    }
}

/// What all sites hear of before any backlog.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Erasure {
    /// A user's deletion, or with `None` the release of its name.
    User(UserId, Option<Deletion>),
    /// A file was removed although it was in use.
    File(FileId),
}

/// An open conversation, with the number of its members.
pub type Listed = (ConversationId, Header, u64);

/// The hub's progress on a [`Want`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub asked: Want,
    pub rest: Option<Want>,
}

/// One step of a site's state. Applying one again is harmless. An item for a conversation that the site lacks is ignored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Item {
    Message(ConversationId, MessageCopy, Arrival),
    /// Users' reactions to a message. With `is_complete`, no others have any.
    Reactions {
        conversation: ConversationId,
        id: MessageId,
        users: Vec<Reacting>,
        is_complete: bool,
    },
    /// A membership, or its end.
    Member(ConversationId, UserId, Option<MemberState>),
    /// All members above `after`, up to the last listed one or, with `is_last`, without a bound.
    Members {
        conversation: ConversationId,
        after: Option<UserId>,
        members: Vec<(UserId, MemberState)>,
        is_last: bool,
    },
    /// Like `Header`, and creates the conversation if the site lacks it.
    Begin(ConversationId, Box<Header>),
    Header(ConversationId, Box<Header>),
    /// No message up to this one follows.
    Skip(ConversationId, u64),
    /// The site may hold this conversation, and should fill it up to this message, or to the newest.
    Offer(ConversationId, Option<u64>),
    /// None of the site's people may read it any more.
    Drop {
        conversation: ConversationId,
        is_deleted: bool,
    },
    /// The hub has never heard of this conversation.
    Unknown(ConversationId),
    User {
        user: UserId,
        profile: Option<Bytes>,
        kind: Option<UserKind>,
        picture_file: Option<Box<FileCopy>>,
    },
    Relation {
        user: UserId,
        other: UserId,
        relation: Relation,
    },
    /// All of a user's relations in a range like that of `Members`.
    Relations {
        user: UserId,
        after: Option<UserId>,
        relations: Vec<(UserId, Relation)>,
        is_last: bool,
    },
    Roster(Roster),
    /// The erasure with this number.
    Erasure(u64, Erasure),
    Progress(Box<Progress>),
    /// The feed does not continue the site's cursor, so it fills everything again. After a restore of the hub, sequences `are_reused`.
    Reset {
        cursor: u64,
        are_reused: bool,
    },
    /// The site has had the feed up to this event.
    Cursor(u64),
    /// The hub's history that the following items are from.
    History(Mark),
    /// From here on, the site itself makes the items. What became of the request with this number.
    Outcome(ConversationId, u64, Outcome),
    /// The hub has this many requests, which after its restore may be fewer than before.
    Confirm(u64),
    /// Removes the next part of a dropped conversation.
    Purge(ConversationId),
    /// The hub has answered, perhaps with a refusal of the link.
    Contact(Option<Trouble>),
    /// From the hub again: the erasures continue after this one, for a new site or from a restored hub.
    ErasuresAfter(u64),
    /// The site's copies from the first to the second message may be wrong, but none of its people may read them now.
    Withheld(ConversationId, (u64, u64)),
    /// One of the site's people has read up to this message.
    Read(ConversationId, UserId, u64),
    /// One of them has turned notifications off, with `true` except for mentions.
    Quiet(ConversationId, UserId, bool),
    /// All open conversations in a range like that of `Members`.
    Listed {
        after: Option<ConversationId>,
        conversations: Vec<Listed>,
        is_last: bool,
    },
    /// From the site itself again: removes the next members of a dropped conversation whose files may still have to go up.
    Dismiss(ConversationId),
    /// Has a file come down that this holder shows. Like the next, it fits any step of the link.
    Fetch(FileId, Holder),
    /// The hub does not supply a file for this holder.
    PassOver(FileId, Holder),
    /// The hub has all files of this many requests.
    Uploaded(u64),
    /// Recalls the message with this sequence at the site, which the hub has [lost](super::Gap).
    Discard(ConversationId, u64),
}

impl Item {
    /// The link's step once this item is applied. A count would not do: of two answers to the same state, the longer
    /// one's last items would fit behind the other's.
    pub fn step_after(&self, step: u64) -> u64 {
        xxhash_rust::xxh3::xxh3_64_with_seed(&crate::codec::encode(self), step)
    }

    /// The conversation that it is about.
    pub fn conversation(&self) -> Option<&ConversationId> {
        match self {
            Self::Message(id, ..)
            | Self::Reactions { conversation: id, .. }
            | Self::Member(id, ..)
            | Self::Members { conversation: id, .. }
            | Self::Begin(id, _)
            | Self::Header(id, _)
            | Self::Skip(id, _)
            | Self::Withheld(id, _)
            | Self::Offer(id, _)
            | Self::Drop { conversation: id, .. }
            | Self::Unknown(id)
            | Self::Outcome(id, ..)
            | Self::Read(id, ..)
            | Self::Quiet(id, ..)
            | Self::Dismiss(id)
            | Self::Discard(id, _)
            | Self::Purge(id) => Some(id),
            _ => None,
        }
    }

    pub(crate) fn reach(&self) -> Reach<'_> {
        match self {
            Self::Members { conversation, members, .. } => {
                Reach::Changes(conversation, members.len())
            }
            Self::Roster(roster) => Reach::Users(roster.people.len()),
            Self::Erasure(_, Erasure::File(_)) => Reach::Users(ERASE_WORK as usize),
            item => item.conversation().map_or(Reach::Users(2), Reach::Members),
        }
    }

    /// A site with a full disk still hears of suspensions and deletions, and empties its outbox.
    pub(crate) fn adds(&self) -> bool {
        matches!(self, Self::Message(_, _, Arrival::InOrder) | Self::Begin(..))
    }
}
