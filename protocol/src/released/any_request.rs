//! The request types of release 40f098e, kept for API compatibility: an [`Operation`] with its
//! later fields, or an operation that was added later.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::Serialize;

use super::added::{AddedKind, AddedOperation};
use super::messages::{Edit, Extras, Post};
use super::model::Terms;
use super::operation::{Operation, OperationKind};
use super::requests::ChangeMembers;
pub use crate::current::Terms as WholeTerms;
use crate::current::{Joining, Request, RequestKind};

impl WholeTerms {
    /// Combines the released permissions type with the `join` permission that it lacks.
    pub fn new(terms: Terms, join: Option<Joining>) -> Self {
        Self { join, ..terms.into() }
    }
}

/// The fields of a request that its [`Operation`] cannot represent. Other operations ignore them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Additions {
    /// Of `set_notifications`: messages that mention the user notify even while notifications are off.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub mentions: bool,
    /// Of `profiles`: changes of these profiles are pushed from now on. Without users, that ends for all.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub watch: bool,
    /// Of `history`: only the replies in the thread that starts at this message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub thread: Option<u64>,
    /// Of `edit`: the message's body stays, and the operation's is ignored.
    #[serde(skip)]
    pub keeps_body: bool,
    /// Of `edit`: the message stops streaming, and is marked as incomplete.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub interrupted: bool,
    /// Of `edit` and `create_conversation`: the application's own data, all of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    /// For `create_conversation`: the picture's location.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub picture: Option<CompactString>,
    /// Of `create_conversation` and `change_conversation`: its permissions. If any is set, these replace the operation's own.
    #[serde(skip_serializing_if = "WholeTerms::are_none")]
    pub terms: WholeTerms,
}

/// Any operation, with all its fields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AnyOperation {
    /// An [`Operation`], with the fields that were added later.
    Released(Operation, Additions),
    /// An operation added in a later release.
    Added(AddedOperation),
}

impl AnyOperation {
    /// The operation's kind.
    pub fn kind(&self) -> AnyKind {
        match self {
            Self::Released(operation, _) => operation.kind().into(),
            Self::Added(operation) => operation.kind().into(),
        }
    }

    /// `None` for an operation that no release had.
    pub(super) fn downgrade(request: Request) -> Option<Self> {
        let mut additions = Additions::default();
        let operation = match request {
            Request::Send(send) => match Post::from(send) {
                post if *post.extras == Extras::default() => Operation::Send(post.message),
                post => Operation::Post(post),
            },
            Request::Edit(edit) => {
                (additions.keeps_body, additions.interrupted, additions.data) =
                    (edit.body.is_none(), edit.interrupted, edit.data);
                let (conversation, seq, client_id) = (edit.conversation, edit.seq, edit.client_id);
                let body = edit.body.unwrap_or_default().into_bytes().into();
                Operation::Edit(Edit { conversation, seq, client_id, body })
            }
            Request::RemoveMembers(it) => Operation::RemoveMembers(ChangeMembers {
                conversation: it.conversation,
                members: it.members,
            }),
            Request::CreateConversation(mut it) => {
                (additions.data, additions.picture, additions.terms) =
                    (it.data.take(), it.picture.take(), it.terms);
                Operation::CreateConversation(it.into())
            }
            Request::ChangeConversation(it) => {
                additions.terms = it.terms;
                Operation::ChangeConversation(it.into())
            }
            Request::SetNotifications(it) => {
                additions.mentions = it.mentions;
                Operation::SetNotifications(it.into())
            }
            Request::Profiles(it) => {
                additions.watch = it.watch;
                Operation::Profiles(it.into())
            }
            Request::History(it) => {
                additions.thread = it.thread;
                Operation::History(it.into())
            }
            Request::Connect(it) => Operation::Connect(it.into()),
            Request::Pull(it) => Operation::Pull(it.into()),
            Request::Ack(it) => Operation::Ack(it.into()),
            Request::Conversations(it) => Operation::Conversations(it.into()),
            Request::Members(it) => Operation::Members(it.into()),
            Request::AddMembers(it) => Operation::AddMembers(it.into()),
            Request::Leave(it) => Operation::Leave(it.into()),
            Request::Ping(it) => Operation::Ping(it.into()),
            Request::Read(it) => Operation::Read(it.into()),
            Request::Recall(it) => Operation::Recall(it.into()),
            Request::Typing(it) => Operation::Typing(it.into()),
            Request::Presence(it) => Operation::Presence(it.into()),
            Request::React(it) => Operation::React(it.into()),
            Request::SetRetention(it) => Operation::SetRetention(it.into()),
            Request::SetRole(it) => Operation::SetRole(it.into()),
            Request::SetProfile(it) => Operation::SetProfile(it.into()),
            Request::SetPush(it) => Operation::SetPush(it.into()),
            Request::SetRelation(it) => Operation::SetRelation(it.into()),
            Request::Relations(it) => Operation::Relations(it.into()),
            Request::Conversation(it) => Operation::Conversation(it.into()),
            Request::Unread(it) => Operation::Unread(it.into()),
            Request::Arrange(it) => Operation::Arrange(it.into()),
            Request::Mute(it) => Operation::Mute(it.into()),
            Request::Ban(it) => Operation::Ban(it.into()),
            Request::Pin(it) => Operation::Pin(it.into()),
            Request::Reactions(it) => Operation::Reactions(it.into()),
            Request::Join(it) => return Some(Self::Added(it.into())),
            Request::Report(it) => return Some(Self::Added(it.into())),
            Request::Signal(it) => return Some(Self::Added(it.into())),
            Request::Append(it) => return Some(Self::Added(it.into())),
            Request::Partial(it) => return Some(Self::Added(it.into())),
            Request::Search(it) => return Some(Self::Added(it.into())),
            #[allow(unreachable_patterns, reason = "a new operation needs no change here")]
            _ => return None,
        };
        Some(Self::Released(operation, additions))
    }
}

impl From<Operation> for AnyOperation {
    fn from(operation: Operation) -> Self {
        Self::Released(operation, Additions::default())
    }
}

impl From<AnyOperation> for Request {
    fn from(operation: AnyOperation) -> Self {
        let (mut request, additions) = match operation {
            AnyOperation::Released(operation, additions) => (Self::from(operation), additions),
            AnyOperation::Added(operation) => return operation.into(),
        };
        let Additions { mentions, watch, thread, keeps_body, interrupted, data, picture, terms } =
            additions;
        match &mut request {
            Self::SetNotifications(it) => it.mentions = mentions,
            Self::Profiles(it) => it.watch = watch,
            Self::History(it) => it.thread = thread,
            Self::Edit(it) => {
                it.body.take_if(|_| keeps_body);
                (it.interrupted, it.data) = (interrupted, data);
            }
            Self::CreateConversation(it) => {
                (it.data, it.picture, it.terms) = (data, picture, terms);
            }
            Self::ChangeConversation(it) if !terms.are_none() => it.terms = terms,
            _ => {}
        }
        request
    }
}

/// Any operation, without its fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AnyKind {
    /// An operation that [`OperationKind`] lists.
    Released(OperationKind),
    /// One that was added since.
    Added(AddedKind),
}

impl AnyKind {
    /// All operations of this version.
    pub fn all() -> impl Iterator<Item = Self> {
        let released = OperationKind::ALL.iter().copied().map(Self::Released);
        released.chain(AddedKind::ALL.iter().copied().map(Self::Added))
    }

    /// Its position in [`AnyKind::all`].
    pub fn index(self) -> usize {
        match self {
            Self::Released(kind) => kind as usize,
            Self::Added(kind) => OperationKind::ALL.len() + kind as usize,
        }
    }

    /// The operation's key in the envelope.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Released(kind) => kind.as_str(),
            Self::Added(kind) => kind.as_str(),
        }
    }

    /// The released kind, if there is one.
    pub fn released(self) -> Option<OperationKind> {
        if let Self::Released(kind) = self { Some(kind) } else { None }
    }
}

impl From<AnyKind> for RequestKind {
    fn from(kind: AnyKind) -> Self {
        match kind {
            AnyKind::Released(kind) => kind.into(),
            AnyKind::Added(kind) => kind.into(),
        }
    }
}
