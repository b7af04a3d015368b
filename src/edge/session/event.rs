//! What happens to a session, and what it wants done: the whole language between the state machine
//! and the task that carries it.

use std::sync::Arc;

use bytes::Bytes;
use roost_cluster::{Committed, SubmitError};
use roost_protocol::reply::Connected;
use roost_protocol::request::{
    Connect, Conversations, History, Members, OneConversation, OperationKind, Pull, QueryPresence,
    QueryProfiles, Reactions, Relations, Typing, Unread,
};
use roost_protocol::{CloseCode, CompactString, ErrorBody, ErrorCode, Item, Push, WholeAnswer};
use roost_storage::command::Command;
use roost_storage::model::{DeviceId, UserId};

use super::resume::Numbers;

/// Something that happened.
#[derive(Debug)]
pub(crate) enum Event {
    /// A frame came from the client.
    Frame(Bytes),
    /// The transport read something that is no frame of this connection.
    Unreadable(CloseCode),
    /// A `connect` was accepted.
    Admitted(Box<Admission>),
    /// A `connect` was refused.
    Refused {
        /// Its request.
        id: u64,
        /// Why. A refusal with `unauthorized` ends the connection.
        error: ErrorBody,
    },
    /// A command is done.
    Committed {
        /// What it was for.
        job: Job,
        /// What came of it.
        result: Result<Committed, SubmitError>,
    },
    /// A read is done.
    Answered {
        /// Its request.
        id: u64,
        /// Which operation it was.
        operation: OperationKind,
        /// What came of it.
        result: Result<WholeAnswer, ErrorBody>,
    },
    /// A request was refused before it became a command of the log.
    Denied {
        /// Its request.
        id: u64,
        /// Which operation it was.
        operation: OperationKind,
        /// Why.
        error: ErrorBody,
    },
    /// A page of the queue was read for pushing.
    Page(Result<PushPage, ErrorBody>),
    /// The queue is said to have grown up to here.
    Grew(u64),
    /// The queue may have grown unnoticed.
    Look,
    /// Something is in the mailbox.
    Mail,
    /// What was in the mailbox.
    Pushes(Vec<Arc<Push>>),
    /// The transport took over so much of what was sent.
    Written {
        /// Frames.
        frames: usize,
        /// Their bytes.
        bytes: usize,
    },
    /// The connection is to end for this reason.
    End(CloseCode),
    /// Nothing that matters to the session.
    Nothing,
    /// The time for `connect` is over.
    ConnectTimeout,
    /// The node stops: what is under way may finish, nothing new begins.
    ShuttingDown,
}

/// What a command was for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Job {
    /// One request.
    Request {
        /// Its id.
        id: u64,
        /// Which operation it was.
        operation: OperationKind,
    },
    /// Acknowledgements that travel together.
    Acks {
        /// The requests.
        ids: Vec<u64>,
        /// What they acknowledge.
        seq: u64,
    },
}

/// A client that was let in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Admission {
    /// Its request.
    pub(crate) id: u64,
    /// Its user.
    pub(crate) user: UserId,
    /// Its device.
    pub(crate) device: DeviceId,
    /// What it is told.
    pub(crate) connected: Connected,
    /// Pushes start above this sequence.
    pub(crate) start: u64,
    /// What the device has acknowledged; perhaps more than where the pushes start.
    pub(crate) cursor: u64,
    /// The window; 0 for no pushes.
    pub(crate) window: u64,
    /// The client's numbers for sequences: all others here are the queue's own.
    pub(crate) numbers: Numbers,
}

/// A page of the queue, ready for clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PushPage {
    /// The queue's oldest sequence.
    pub(crate) head: u64,
    /// In ascending order.
    pub(crate) items: Vec<Item>,
    /// The queue's newest sequence.
    pub(crate) tail: u64,
    /// The log index that the node had applied.
    pub(crate) applied: u64,
    /// The mark to keep with the items.
    pub(crate) mark: Option<CompactString>,
}

/// What a client asked for that changes nothing in the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Query {
    /// A page of the queue.
    Pull(Pull),
    /// A page of a conversation.
    History(History),
    /// A page of the user's conversations.
    Conversations(Conversations),
    /// A page of a conversation's members.
    Members(Members),
    /// Telling that the user is typing.
    Typing(Typing),
    /// Who is online.
    Presence(QueryPresence),
    /// What users show of themselves.
    Profiles(QueryProfiles),
    /// A page of the user's relations.
    Relations(Relations),
    /// One conversation of the user's.
    Conversation(OneConversation),
    /// How much the user has not read.
    Unread(Unread),
    /// A page of those who react to a message.
    Reactions(Reactions),
}

impl Query {
    /// Which operation it is.
    pub(crate) fn operation(&self) -> OperationKind {
        match self {
            Self::Pull(_) => OperationKind::Pull,
            Self::History(_) => OperationKind::History,
            Self::Conversations(_) => OperationKind::Conversations,
            Self::Members(_) => OperationKind::Members,
            Self::Typing(_) => OperationKind::Typing,
            Self::Presence(_) => OperationKind::Presence,
            Self::Profiles(_) => OperationKind::Profiles,
            Self::Relations(_) => OperationKind::Relations,
            Self::Conversation(_) => OperationKind::Conversation,
            Self::Unread(_) => OperationKind::Unread,
            Self::Reactions(_) => OperationKind::Reactions,
        }
    }
}

/// Something to do.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// See whether the client may come in; [`Event::Admitted`] or [`Event::Refused`] follows.
    Admit {
        /// Its request.
        id: u64,
        /// What it says.
        connect: Connect,
    },
    /// Hand a command to the cluster, in the order of these actions; [`Event::Committed`] follows.
    Submit {
        /// What it is for.
        job: Job,
        /// The command.
        command: Command,
    },
    /// Answer a query; [`Event::Answered`] follows.
    Read {
        /// Its request.
        id: u64,
        /// The query.
        query: Query,
        /// The log index that the answer must reflect at least.
        seen: u64,
    },
    /// Read the queue for pushing; [`Event::Page`] follows.
    ReadQueue {
        /// Items above this sequence.
        after: u64,
        /// At most so many.
        limit: usize,
    },
    /// Take out what is in the mailbox; [`Event::Pushes`] follows.
    TakeMail,
    /// Send a frame; [`Event::Written`] follows.
    Send(Bytes),
    /// Count an answer.
    Count {
        /// The operation, if it has one.
        operation: Option<OperationKind>,
        /// Its error.
        error: Option<ErrorCode>,
    },
    /// Count pushed items.
    CountPushed(usize),
    /// Close the connection, once what was sent is out. Nothing follows.
    Close {
        /// Why.
        code: CloseCode,
        /// The same for people.
        message: &'static str,
    },
}
