//! What happens to a session, and what it wants done: the whole language between the state machine
//! and the task that carries it.

use std::sync::Arc;

use bytes::Bytes;
use roost_cluster::{Committed, SubmitError};
use roost_protocol::current::{Connect, Push, Request, RequestKind, Response};
use roost_protocol::{CloseCode, ErrorBody, ErrorCode};
use roost_service::devices::admit::Admission;
use roost_service::queues::PushPage;
use roost_service::queues::encoded::EncodedPage;
use roost_service::requests::submit::Failure;
use roost_storage::command::Attempt;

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
        operation: RequestKind,
        /// What came of it.
        result: Result<Response, ErrorBody>,
    },
    /// A request was refused before it became a command of the log.
    Denied {
        /// Its request.
        id: u64,
        /// Which operation it was.
        operation: RequestKind,
        /// Why.
        error: ErrorBody,
    },
    /// A page of the queue was read for pushing.
    Page(Result<PushPage, ErrorBody>),
    /// The same, as a frame.
    EncodedPage(EncodedPage),
    /// The queue is said to have grown up to here.
    Grew(u64),
    /// The queue is said to have grown by an unknown amount.
    Longer,
    /// What the session holds back has waited long enough.
    Release,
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
    /// The connection is gone.
    Gone,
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
        operation: RequestKind,
    },
    /// Acknowledgements that travel together.
    Acks {
        /// The requests.
        ids: Vec<u64>,
        /// What they acknowledge.
        seq: u64,
    },
}

impl Job {
    /// The event of its outcome.
    pub(crate) fn ended(self, outcome: Result<Committed, Failure>) -> Event {
        match (self, outcome) {
            (job, Ok(done)) => Event::Committed { job, result: Ok(done) },
            (job, Err(Failure::Submit(why))) => Event::Committed { job, result: Err(why) },
            (Self::Request { id, operation }, Err(Failure::Denied(error))) => {
                Event::Denied { id, operation, error }
            }
            // No check applies to acknowledgements.
            (job, Err(Failure::Denied(_))) => {
                Event::Committed { job, result: Err(SubmitError::NotAvailable) }
            }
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
    /// Submit a write, in the order of these actions; [`Event::Committed`] or [`Event::Denied`] follows.
    Submit { id: u64, request: Request, attempt: Attempt },
    /// The same for the acknowledgements of these requests.
    Acknowledge { ids: Vec<u64>, seq: u64 },
    /// Answer a query; [`Event::Answered`] follows.
    Read {
        /// Its request.
        id: u64,
        request: Request,
        /// The log index that the answer must reflect at least.
        seen: u64,
    },
    /// Read the queue for pushing; [`Event::Page`] or [`Event::EncodedPage`] follows.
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
        operation: Option<RequestKind>,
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
