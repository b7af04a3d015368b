//! Events and actions: the interface between a session's state machine and its driver.

use std::sync::Arc;

use bytes::Bytes;
use roost_cluster::{Committed, SubmitError, Wait};
use roost_protocol::{
    CloseCode, Connect, ErrorBody, ErrorCode, Push, Request, RequestKind, Response,
};
use roost_service::devices::admit::Admission;
use roost_service::queues::PushPage;
use roost_service::queues::encoded::EncodedPage;
use roost_service::requests::submit::Failure;
use roost_storage::command::Attempt;

/// An input to the state machine.
#[derive(Debug)]
pub(crate) enum Event {
    /// A frame came from the client.
    Frame(Bytes),
    /// The transport read an invalid frame.
    Unreadable(CloseCode),
    /// A `connect` was accepted.
    Admitted(Box<Admission>),
    /// A `connect` was refused.
    Refused {
        /// The request ID.
        id: u64,
        /// Why. A refusal with `unauthorized` ends the connection.
        error: ErrorBody,
    },
    /// A command is done.
    Committed {
        job: Job,
        result: Result<Committed, SubmitError>,
    },
    /// A read is done.
    Answered {
        /// The request ID.
        id: u64,
        operation: RequestKind,
        result: Result<Response, ErrorBody>,
    },
    /// A request was refused before it became a command of the log.
    Denied {
        /// The request ID.
        id: u64,
        operation: RequestKind,
        error: ErrorBody,
    },
    /// A page of the queue was read for pushing.
    Page(Result<PushPage, ErrorBody>),
    /// A page of the queue was read and encoded as a frame.
    EncodedPage(EncodedPage),
    /// A hint that the queue grew to this sequence.
    Grew(u64),
    /// A hint that the queue grew by an unknown amount.
    GrewByUnknown,
    /// The hold timer has expired.
    Release,
    /// The queue may have grown unnoticed.
    PollQueue,
    /// Something is in the mailbox.
    Mail,
    /// Pushes taken from the mailbox.
    Pushes(Vec<Arc<Push>>),
    /// The transport wrote this much.
    Written {
        frames: usize,
        bytes: usize,
    },
    /// The connection is to end for this reason.
    End(CloseCode),
    Disconnected,
    /// A no-op.
    Nothing,
    /// The client did not send `connect` in time.
    ConnectTimeout,
    /// The node is stopping: requests in flight may finish, and no new ones start.
    ShuttingDown,
}

/// The purpose of a submitted command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Job {
    /// One request.
    Request { id: u64, operation: RequestKind },
    /// Coalesced acknowledgements.
    Acks {
        /// The requests.
        ids: Vec<u64>,
        /// The acknowledged sequence.
        seq: u64,
    },
}

impl Job {
    /// Converts the job's outcome into an event.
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

/// An output of the state machine.
#[derive(Debug, PartialEq, Eq)]

pub(crate) enum Action {
    /// Admit the client; [`Event::Admitted`] or [`Event::Refused`] follows.
    Admit {
        /// The request ID.
        id: u64,
        connect: Connect,
    },
    /// Submit a write, in the order of these actions; [`Event::Committed`] or [`Event::Denied`] follows.
    Submit { id: u64, request: Request, attempt: Attempt },
    /// Submit the coalesced acknowledgement of these requests.
    Acknowledge {
        ids: Vec<u64>,
        seq: u64,
        /// How long it may wait in the lazy lane.
        wait: Wait,
    },
    /// End the wait of the lazy commands.
    Hurry,
    /// Answer a query; [`Event::Answered`] follows.
    Read {
        /// The request ID.
        id: u64,
        request: Request,
        /// The log index that the answer must reflect at least.
        seen: u64,
    },
    /// Read the queue for pushing; [`Event::Page`] or [`Event::EncodedPage`] follows.
    ReadQueue {
        /// Items above this sequence.
        after: u64,
        limit: usize,
    },
    /// Move the connection to the background, or back.
    SetBackground(bool),
    /// Take out what is in the mailbox; [`Event::Pushes`] follows.
    TakeMail,
    /// Send a frame; [`Event::Written`] follows.
    Send(Bytes, Packing),
    /// Count a response in the metrics.
    Count {
        /// The operation, if it has one.
        operation: Option<RequestKind>,
        /// Its error.
        error: Option<ErrorCode>,
    },
    /// Count pushed items.
    CountPushed(usize),
    /// Close the connection after flushing queued frames. No event follows.
    Close {
        code: CloseCode,
        /// The human-readable reason.
        message: &'static str,
    },
}

/// Whether a transport may compress a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Packing {
    /// It may hold a secret, which its compressed length could reveal, or is not worth the time.
    Plain,
    Compressible,
}
