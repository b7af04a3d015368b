//! Response, error and push types of earlier releases, frozen for API compatibility.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::Serialize;

use super::convert::{Released as _, encoded_as, frozen};
use super::item::Item;
use super::limits::Limits;
use super::messages::Message;
use super::model::{ConversationSummary, Device, DeviceKind, Member, Relation};
use super::requests::Profile;
use crate::current;
pub use crate::current::ErrorBody;

frozen! {
    Connected = Connected + Deserialize {
        user: CompactString, device: Device, node: u64, head: u64, tail: u64, cursor: u64, resumed: bool, missed: u64,
        restored: bool, applied: u64, mark: Option<CompactString>, server_time_ms: u64, limits: Limits,
    }
    Sent = Sent + Deserialize { conversation: CompactString, seq: u64, at_ms: u64, duplicate: bool, applied: u64 }
    Page = QueuePage + Deserialize {
        items: Vec<Item>, head: u64, tail: u64, more: bool, applied: u64, mark: Option<CompactString>,
    }
    Acked = Acked + Deserialize { cursor: u64, applied: u64 }
    HistoryPage = HistoryPage + Deserialize { messages: Vec<Message>, more: bool, applied: u64 }
    ReadDone = ReadMark + Deserialize { seq: u64, applied: u64 }
    Changed = Changed + Deserialize { seq: u64, at_ms: u64, applied: u64 }
    #[derive(Copy, Default)] Nothing = Empty + Deserialize { }
    ConversationsPage = ConversationsPage + Deserialize {
        conversations: Vec<ConversationSummary>, more: bool, next: Option<CompactString>, applied: u64,
    }
    MembersPage = MembersPage + Deserialize {
        members: Vec<Member>, more: bool, next: Option<CompactString>, applied: u64,
    }
    Created = Created + Deserialize { conversation: CompactString, duplicate: bool, applied: u64 }
    MembersCount = MembersCount + Deserialize { members: u64, applied: u64 }
    #[derive(Copy)] Noted = Done + Deserialize { applied: u64 }
    #[derive(Copy)] Described = ConversationVersion + Deserialize { version: u64, done: bool, applied: u64 }
    OnlineDevice = OnlineDevice + Deserialize { device: CompactString, kind: DeviceKind, since_ms: u64 }
    Pong = Pong + Deserialize { server_time_ms: u64 }
    RelationsPage = RelationsPage + Deserialize {
        relations: Vec<Relation>, more: bool, next: Option<CompactString>, applied: u64,
    }
    ConversationShown = ConversationShown + Deserialize {
        conversation: ConversationSummary, banned: Vec<CompactString>, applied: u64,
    }
    #[derive(Copy)] UnreadCount = UnreadCount + Deserialize { unread: u64, applied: u64 }
    ReactionsPage = ReactionsPage + Deserialize {
        reactions: Vec<Reacting>, more: bool, next: Option<CompactString>, applied: u64,
    }
    Reacting = Reacting + Deserialize { user: CompactString, texts: Vec<CompactString> }
    ItemsPush = ItemsPush + Deserialize { items: Vec<Item>, tail: u64, applied: u64, mark: Option<CompactString> }
    TypingPush = TypingPush + Deserialize { conversation: CompactString, user: CompactString }
    PresencePush = PresencePush + Deserialize {
        user: CompactString, device: CompactString, kind: DeviceKind, online: bool,
    }
    Closing = Closing + Deserialize { code: CompactString, message: String, reconnect: bool, retry_after_ms: Option<u64> }
}

/// Profiles by user. Empty ones are omitted.
pub type Profiles = BTreeMap<CompactString, Profile>;
/// The devices of users that are online; a user without any has an empty list.
pub type Presence = BTreeMap<CompactString, Vec<OnlineDevice>>;

impl Reacting {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        current::Reacting::from(self.clone()).encoded_bound()
    }
}

impl Closing {
    /// A close notice whose `reconnect` is the default for `code`.
    pub fn new(code: current::CloseCode, message: impl Into<String>) -> Self {
        current::Closing::new(code, message).into()
    }
}

/// The `ok` of a reply envelope, by the operation that it answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum OkBody {
    /// To `connect`.
    Connected(Box<Connected>),
    /// To `send`.
    Sent(Sent),
    /// To `pull`.
    Page(Page),
    /// To `ack`.
    Acked(Acked),
    /// To `history`.
    History(HistoryPage),
    /// To `read`.
    Read(ReadDone),
    /// To `edit` and `recall`.
    Changed(Changed),
    /// To `typing`.
    Typing(Nothing),
    /// To `conversations`.
    Conversations(ConversationsPage),
    /// To `members`.
    MembersPage(MembersPage),
    /// To `create_conversation`.
    Created(Created),
    /// To `add_members`, `remove_members` and `leave`.
    Members(MembersCount),
    /// To `presence`.
    Presence(Presence),
    /// To `ping`.
    Pong(Pong),
    /// To writes without a specific result, such as `react` and `set_push`.
    Noted(Noted),
    /// To `change_conversation`.
    Described(Described),
    /// To `profiles`.
    Profiles(Profiles),
    /// To `relations`.
    Relations(RelationsPage),
    /// To `conversation`.
    Conversation(Box<ConversationShown>),
    /// To `unread`.
    Unread(UnreadCount),
    /// To `reactions`.
    Reactions(ReactionsPage),
}

impl OkBody {
    /// The log index that later reads must reflect; 0 if it has none.
    pub fn applied(&self) -> u64 {
        match self {
            Self::Connected(ok) => ok.applied,
            Self::Sent(ok) => ok.applied,
            Self::Page(ok) => ok.applied,
            Self::Acked(ok) => ok.applied,
            Self::History(ok) => ok.applied,
            Self::Read(ok) => ok.applied,
            Self::Changed(ok) => ok.applied,
            Self::Conversations(ok) => ok.applied,
            Self::MembersPage(ok) => ok.applied,
            Self::Created(ok) => ok.applied,
            Self::Members(ok) => ok.applied,
            Self::Noted(ok) => ok.applied,
            Self::Described(ok) => ok.applied,
            Self::Relations(ok) => ok.applied,
            Self::Conversation(ok) => ok.applied,
            Self::Unread(ok) => ok.applied,
            Self::Reactions(ok) => ok.applied,
            Self::Typing(_) | Self::Presence(_) | Self::Pong(_) | Self::Profiles(_) => 0,
        }
    }
}

impl From<OkBody> for current::Response {
    fn from(ok: OkBody) -> Self {
        match ok {
            OkBody::Connected(ok) => Self::Connected(ok.upgrade()),
            OkBody::Sent(ok) => Self::Sent(ok.upgrade()),
            OkBody::Page(ok) => Self::QueuePage(ok.upgrade()),
            OkBody::Acked(ok) => Self::Acked(ok.upgrade()),
            OkBody::History(ok) => Self::HistoryPage(ok.upgrade()),
            OkBody::Read(ok) => Self::ReadMark(ok.upgrade()),
            OkBody::Changed(ok) => Self::Changed(ok.upgrade()),
            OkBody::Typing(ok) => Self::Empty(ok.upgrade()),
            OkBody::Conversations(ok) => Self::ConversationsPage(ok.upgrade()),
            OkBody::MembersPage(ok) => Self::MembersPage(ok.upgrade()),
            OkBody::Created(ok) => Self::Created(ok.upgrade()),
            OkBody::Members(ok) => Self::MembersCount(ok.upgrade()),
            OkBody::Presence(ok) => Self::Presence(current::Presence { users: ok.upgrade() }),
            OkBody::Pong(ok) => Self::Pong(ok.upgrade()),
            OkBody::Noted(ok) => Self::Done(ok.upgrade()),
            OkBody::Described(ok) => Self::ConversationVersion(ok.upgrade()),
            OkBody::Profiles(ok) => Self::Profiles(current::Profiles { users: ok.upgrade() }),
            OkBody::Relations(ok) => Self::RelationsPage(ok.upgrade()),
            OkBody::Conversation(ok) => Self::ConversationShown(ok.upgrade()),
            OkBody::Unread(ok) => Self::UnreadCount(ok.upgrade()),
            OkBody::Reactions(ok) => Self::ReactionsPage(ok.upgrade()),
        }
    }
}

/// An envelope without an id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Push {
    /// The queue's next items.
    Items(ItemsPush),
    /// A member is typing.
    Typing(TypingPush),
    /// A device connected or disconnected.
    Presence(PresencePush),
    /// The node is about to close the connection.
    Closing(Closing),
}

impl From<Push> for current::Push {
    fn from(push: Push) -> Self {
        match push {
            Push::Items(push) => Self::Items(push.into()),
            Push::Typing(push) => Self::Typing(push.into()),
            Push::Presence(push) => Self::Presence(push.into()),
            Push::Closing(push) => Self::Closing(push.into()),
        }
    }
}

/// One envelope from a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServerFrame {
    /// A request was carried out.
    Reply {
        /// The request's id.
        id: u64,
        /// The response body.
        ok: OkBody,
    },
    /// A request was not carried out, or its outcome is unknown.
    Error {
        /// The request's id.
        id: u64,
        error: ErrorBody,
    },
    /// An unsolicited push.
    Push(Push),
}

impl From<ServerFrame> for current::Frame {
    fn from(frame: ServerFrame) -> Self {
        match frame {
            ServerFrame::Reply { id, ok } => Self::Outcome(id, Ok(ok.into())),
            ServerFrame::Error { id, error } => Self::Outcome(id, Err(error)),
            ServerFrame::Push(push) => Self::Push(push.into()),
        }
    }
}

encoded_as!(Push = Push, without schema);
encoded_as!(ServerFrame = Frame, without schema);
