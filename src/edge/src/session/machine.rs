//! The session as a state machine: events in, actions out. It has no socket, clock or task.
//!
//! Guarantees:
//!
//! - Commands are submitted in request order ([`Action::Submit`]).
//! - Every request that was read is answered once, unless the connection ends first.
//! - Pushed items are dense and in order, within the window ([`PushWindow`]).
//! - A delayed push ([`hold`]) is sent with [`Event::Release`] at the latest.
//! - Responses and other pushes overtake a [`backlog`] of items.
//! - Reads reflect this connection's completed writes.
//! - Output for a client that does not read is bounded: past [`MAX_QUEUED_BYTES`] no page is
//!   read for it, and past [`MAX_IN_FLIGHT`] answers, open or unsent, no request is read from it.

mod acknowledging;
mod backlog;
mod hold;

use std::collections::VecDeque;

use backlog::Backlog;
use bytes::Bytes;
use hold::Hold;
use roost_cluster::{Committed, SubmitError, Wait};
use roost_protocol::limits::MAX_IN_FLIGHT;
use roost_protocol::{
    CloseCode, Closing, DecodeError, Effect, ErrorBody, ErrorCode, Frame, Framing, Pong, Push,
    Request, RequestKind, Response, build,
};
use roost_service::devices::admit::Admission;
use roost_service::devices::resume::Numbers;
use roost_service::errors::error;

use roost_service::requests::write::response;
use roost_storage::command::Attempt;

use super::acks::Acks;
use super::event::{Action, Event, Job, Packing};
use super::window::PushWindow;

pub(crate) use hold::Held;

/// Unsent bytes past which nothing more is read for a connection.
pub(crate) const MAX_QUEUED_BYTES: usize = 256 * 1024;
/// Memory of waiting reads past which no request is read.
const MAX_WAITING_BYTES: usize = 512 * 1024;
/// Either limit while the node's memory for it is scarce.
const SCARCE_BYTES: usize = 4 * 1024;
/// A decoded request takes about this much, and this many times its frame.
const REQUEST_BYTES: usize = 256;
const DECODING_FACTOR: usize = 4;
/// Capacity that an empty queue of reads retains.
const RETAINED_READS: usize = 4;
/// Reads of one connection that are under way at once; each may give a whole frame.
pub(crate) const MAX_READS: usize = 2;

type Clock<'a> = &'a dyn Times;

/// The times that a session tells its client.
pub(crate) trait Times {
    /// The milliseconds since the Unix epoch.
    fn unix_ms(&self) -> u64;

    /// At a site: up to when its hub has its writes.
    fn site(&self) -> Option<Box<roost_protocol::SiteProgress>>;
}

/// One connection's session.
#[derive(Debug)]
pub(crate) struct Session {
    framing: Framing,
    phase: Phase,
    /// Requests that were read and not answered yet.
    in_flight: usize,
    /// Frames that were handed over and not written yet, and their bytes.
    queued_frames: usize,
    queued_bytes: usize,
    /// Unsent bytes past which nothing more is read for this connection now.
    max_unsent: usize,
    /// The memory of the reads that are not answered yet, and its limit now.
    waiting_bytes: usize,
    max_waiting: usize,
    /// The next attempt's ID.
    attempt: u64,
    /// Whether to close once nothing is in flight.
    shutting_down: bool,
    /// Whether the node is busy, so that pushes may be held back.
    busy: bool,
    /// Whether its user has used up the share of the write path. No request is read then, unless it has no write in flight.
    pub(super) is_throttled: bool,
    /// Running pauses for its user's request rate, during which no request is read.
    pub(super) pauses: u16,

    /// The client's sequence offset. Internally, sequences are the queue's own.
    numbers: Numbers,
}

#[derive(Debug)]
enum Phase {
    /// Waiting for `connect`.
    Waiting,
    /// Admission is in progress; nothing is read meanwhile.
    Admitting,
    /// The client is connected.
    Open(Box<Open>),
    /// The final state.
    Closed,
}

/// The state of a connected client.
#[derive(Debug)]
struct Open {
    push: PushWindow,
    backlog: Backlog,
    acks: Acks,
    /// How long the acknowledgement in flight may still wait, and when the latest one arrived.
    ack_wait: Wait,
    acked_at_ms: u64,
    hold: Hold,
    /// Reads that wait for their turn.
    reads: VecDeque<WaitingRead>,
    /// Reads under way, and their memory.
    reading: usize,
    reading_bytes: usize,
    /// Whether something is in the mailbox.
    mail: bool,
    /// The newest log index of this connection's own finished commands.
    seen: u64,
    /// The newest queue sequence that surely exists.
    known_tail: u64,
}

#[derive(Debug)]
struct WaitingRead {
    id: u64,
    request: Request,
    bytes: usize,
}

impl Session {
    /// A session that waits for `connect`. Its attempt IDs count up from the random `attempts`.
    pub(crate) fn new(framing: Framing, attempts: u64) -> Self {
        Self {
            framing,
            phase: Phase::Waiting,
            in_flight: 0,
            queued_frames: 0,
            queued_bytes: 0,
            max_unsent: MAX_QUEUED_BYTES,
            waiting_bytes: 0,
            max_waiting: MAX_WAITING_BYTES,
            attempt: attempts,
            shutting_down: false,
            busy: false,
            is_throttled: false,
            pauses: 0,

            numbers: Numbers::default(),
        }
    }

    /// Sets whether the node's memory for input and for output is scarce.
    pub(crate) fn set_scarce(&mut self, input: bool, output: bool) {
        self.max_waiting = if input { SCARCE_BYTES } else { MAX_WAITING_BYTES };
        self.max_unsent = if output { SCARCE_BYTES } else { MAX_QUEUED_BYTES };
    }

    /// The memory of the reads that are not answered yet.
    pub(crate) fn waiting_bytes(&self) -> usize {
        self.waiting_bytes
    }

    /// The length of a response's frame.
    pub(crate) fn encoded_len(&self, response: &Response) -> usize {
        self.framing.write_frame(&Frame::Outcome(u64::MAX, Ok(response.clone()))).len()
    }

    /// Whether the next request may be read.
    pub(crate) fn wants_input(&self) -> bool {
        let open = matches!(self.phase, Phase::Waiting | Phase::Open(_)) && !self.shutting_down;
        let waits =
            self.is_throttled && matches!(&self.phase, Phase::Open(open) if open.hold.commands > 0);
        open && !waits
            && self.pauses == 0
            && self.in_flight + self.queued_frames < MAX_IN_FLIGHT
            && self.queued_bytes < self.max_unsent
            && self.waiting_bytes < self.max_waiting
    }

    /// The frames and bytes queued for writing.
    #[cfg(test)]
    pub(crate) fn queued(&self) -> (usize, usize) {
        (self.queued_frames, self.queued_bytes)
    }

    /// Whether a client is connected.
    pub(crate) fn is_open(&self) -> bool {
        matches!(self.phase, Phase::Open(_))
    }

    /// Whether it waits for `connect`.
    pub(crate) fn awaits_connect(&self) -> bool {
        matches!(self.phase, Phase::Waiting)
    }

    /// Whether admission is in progress.
    pub(crate) fn is_admitting(&self) -> bool {
        matches!(self.phase, Phase::Admitting)
    }

    /// Handles an event, and appends the resulting actions. Only `ping` and `ack` read the clock.
    pub(crate) fn step(&mut self, clock: Clock<'_>, event: Event, out: &mut Vec<Action>) {
        if matches!(self.phase, Phase::Closed) {
            return;
        }

        let releases = matches!(event, Event::Release);
        match event {
            Event::Frame(bytes) => self.frame(&bytes, clock, out),
            Event::Unreadable(code) | Event::End(code) => self.close(code, out),
            Event::Admitted(admission) => self.admitted(*admission, out),
            Event::Refused { id, error } => self.refused(id, error, out),
            Event::Committed { job, result } => self.committed(job, result, out),
            Event::Answered { id, operation, result } => {
                if let Phase::Open(open) = &mut self.phase {
                    // The average, since IDs need not be unique.
                    let bytes = open.reading_bytes / open.reading;
                    open.reading_bytes -= bytes;
                    self.waiting_bytes -= bytes;
                    open.reading -= 1;
                }
                self.finish(id, operation, result, out);
            }
            Event::Denied { id, operation, error } => {
                self.finish_command(id, operation, Err(error), out);
            }
            Event::Page(page) => self.page(page, out),
            Event::EncodedPage(page) => self.encoded_page(page, out),
            Event::Grew(tail) => {
                if let Phase::Open(open) = &mut self.phase {
                    open.push.grew(tail);
                    open.known_tail = open.known_tail.max(tail);
                }
            }
            Event::GrewByUnknown => {
                if let Phase::Open(open) = &mut self.phase {
                    open.push.grew_by_unknown();
                }
            }
            Event::PollQueue => {
                if let Phase::Open(open) = &mut self.phase {
                    open.push.request_poll();
                }
            }
            Event::Mail => {
                if let Phase::Open(open) = &mut self.phase {
                    open.mail = true;
                }
            }
            Event::Pushes(pushes) => {
                for push in pushes {
                    self.send(&push, out);
                }
            }
            Event::Written { frames, bytes } => {
                self.queued_frames -= frames;
                self.queued_bytes -= bytes;
            }
            Event::Disconnected => {
                self.submit_last_acks(out);
                self.phase = Phase::Closed;
            }
            Event::Nothing | Event::Release => {}
            Event::ConnectTimeout => {
                if !self.is_open() {
                    self.close(CloseCode::Idle, out);
                }
            }
            Event::ShuttingDown => {
                self.shutting_down = true;
                if let Phase::Open(open) = &mut self.phase {
                    open.hurry_for_close(out);
                }
            }
        }
        self.pump(self.busy && !releases && !self.shutting_down, out);
    }

    /// Starts any pending work that is no longer blocked.
    fn pump(&mut self, may_hold: bool, out: &mut Vec<Action>) {
        self.send_backlog(out);
        if self.shutting_down && self.in_flight == 0 && !matches!(self.phase, Phase::Closed) {
            self.close(CloseCode::ShuttingDown, out);
        }
        let has_capacity = self.queued_bytes < self.max_unsent;
        let is_saturated = self.is_saturated();
        let Phase::Open(open) = &mut self.phase else { return };
        open.hurry_for_window(out);
        while has_capacity && open.reading < MAX_READS {
            // A query that notifies others must not overtake an earlier request.
            let is_due = |read: &WaitingRead| {
                open.reading == 0 || read.request.kind().effect() != Effect::Relayed
            };
            if !open.reads.front().is_some_and(is_due) {
                break;
            }
            let Some(WaitingRead { id, request, bytes }) = open.reads.pop_front() else { break };
            open.reading_bytes += bytes;
            if open.reads.is_empty() {
                open.reads.shrink_to(RETAINED_READS);
            }
            open.reading += 1;
            out.push(Action::Read { id, request, seen: open.seen });
        }
        if has_capacity && !self.shutting_down && std::mem::take(&mut open.mail) {
            out.push(Action::TakeMail);
        }
        if !open.holds_push(may_hold && self.queued_frames == 0)
            && has_capacity
            && !is_saturated
            && open.backlog.is_empty()
            && !self.shutting_down
            && let Some(read) = open.push.next()
        {
            out.push(Action::ReadQueue { after: read.after, limit: read.limit });
        }
    }

    fn frame(&mut self, bytes: &[u8], clock: Clock<'_>, out: &mut Vec<Action>) {
        match self.framing.encoding().read_request(bytes) {
            Ok(request) if self.is_open() => self.request(request, bytes.len(), clock, out),
            Ok(request) => self.first_request(request, out),

            // An undecodable request may have been `connect`.
            Err(DecodeError::Refused { id, operation, code, .. })
                if !self.is_open()
                    && operation != Some(RequestKind::Connect)
                    && (operation, code) != (None, ErrorCode::BadRequest) =>
            {
                self.answer(id, operation, Err(not_connected()), out);
            }
            Err(DecodeError::Refused { id, operation, code, message }) => {
                self.answer(id, operation, Err(error(code, message)), out);
            }
            Err(_) => self.close(CloseCode::BadFrame, out),
        }
    }

    fn first_request(&mut self, (id, asked): (u64, Request), out: &mut Vec<Action>) {
        let operation = asked.kind();
        match (asked, &self.phase) {
            (Request::Connect(connect), Phase::Waiting) => {
                self.phase = Phase::Admitting;
                self.in_flight += 1;
                out.push(Action::Admit { id, connect });
            }
            _ => self.answer(id, Some(operation), Err(not_connected()), out),
        }
    }

    fn admitted(&mut self, admission: Admission, out: &mut Vec<Action>) {
        let Admission { id, connected, start, cursor, window, numbers } = admission;
        self.numbers = numbers;
        let tail = connected.tail;
        let mut push = PushWindow::new(window, cursor, start, tail);
        push.request_poll();
        self.phase = Phase::Open(Box::new(Open {
            push,
            backlog: Backlog::default(),
            acks: Acks::default(),
            ack_wait: Wait::None,
            acked_at_ms: 0,
            hold: Hold::default(),
            reads: VecDeque::new(),
            reading: 0,
            reading_bytes: 0,
            mail: false,
            seen: connected.applied,
            known_tail: tail,
        }));
        let ok = Response::Connected(Box::new(connected));
        self.finish(id, RequestKind::Connect, Ok(ok), out);
    }

    fn refused(&mut self, id: u64, error: ErrorBody, out: &mut Vec<Action>) {
        self.phase = Phase::Waiting;
        let unauthorized = error.code == ErrorCode::Unauthorized;
        self.finish(id, RequestKind::Connect, Err(error), out);
        if unauthorized {
            self.close(CloseCode::Unauthorized, out);
        }
    }

    /// A connected client's request.
    fn request(
        &mut self,
        (id, mut request): (u64, Request),
        frame_len: usize,
        clock: Clock<'_>,
        out: &mut Vec<Action>,
    ) {
        let kind = request.kind();
        let Phase::Open(open) = &mut self.phase else { return };
        self.attempt = self.attempt.wrapping_add(1);
        self.numbers.read_request(&mut request);
        match request {
            Request::Connect(_) => {
                let why =
                    error(ErrorCode::BadRequest, "`connect` was already sent on this connection");
                self.answer(id, Some(kind), Err(why), out);
            }
            Request::Ack(ack) => {
                self.in_flight += 1;
                open.acknowledge((id, &ack), self.busy, clock.unix_ms(), out);
            }
            Request::Ping(ping) => {
                out.extend(ping.background.map(Action::SetBackground));
                let pong = build!(Pong { server_time_ms: clock.unix_ms(), site: clock.site() });
                self.answer(id, Some(kind), Ok(pong.into()), out);
            }
            request if kind.is_write() => {
                self.in_flight += 1;
                open.hold.commands += 1;
                out.push(Action::Submit { id, request, attempt: Attempt(self.attempt) });
            }
            request => {
                self.in_flight += 1;
                let bytes = REQUEST_BYTES + DECODING_FACTOR * frame_len;
                self.waiting_bytes += bytes;
                open.reads.push_back(WaitingRead { id, request, bytes });
            }
        }
    }

    fn committed(
        &mut self,
        job: Job,
        result: Result<Committed, SubmitError>,
        out: &mut Vec<Action>,
    ) {
        if let (Phase::Open(open), Ok(committed)) = (&mut self.phase, &result) {
            open.seen = open.seen.max(committed.index);
        }
        match job {
            Job::Request { id, operation } => {
                self.finish_command(id, operation, response(result), out);
            }
            Job::Acks { ids, seq } => self.acknowledged((ids, seq), result, out),
        }
    }

    /// Answers a request that was a command.
    fn finish_command(
        &mut self,
        id: u64,
        operation: RequestKind,
        result: Result<Response, ErrorBody>,
        out: &mut Vec<Action>,
    ) {
        if let Phase::Open(open) = &mut self.phase {
            open.hold.commands -= 1;
            open.hold.echo |= self.busy && operation == RequestKind::Send && result.is_ok();
        }
        self.finish(id, operation, result, out);
    }

    /// Answers a request that was in flight.
    fn finish(
        &mut self,
        id: u64,
        operation: RequestKind,
        result: Result<Response, ErrorBody>,
        out: &mut Vec<Action>,
    ) {
        self.in_flight -= 1;
        self.answer(id, Some(operation), result, out);
    }

    fn answer(
        &mut self,
        id: u64,
        operation: Option<RequestKind>,
        mut result: Result<Response, ErrorBody>,
        out: &mut Vec<Action>,
    ) {
        let error = result.as_ref().err().map(|error| error.code);
        if let Ok(ok) = &mut result {
            self.numbers.show_answer(ok);
        }
        let bytes = self.framing.write_frame(&Frame::Outcome(id, result));
        out.push(Action::Count { operation, error });
        // No query returns a token, a key or a signed URL.
        let is_query = operation.is_some_and(|it| it.effect() == Effect::Query);
        self.send_bytes(bytes, if is_query { Packing::Compressible } else { Packing::Plain }, out);
    }

    fn send(&mut self, push: &Push, out: &mut Vec<Action>) {
        self.send_bytes(self.framing.write_push(push), Packing::Plain, out);
    }

    fn send_bytes(&mut self, bytes: Bytes, packing: Packing, out: &mut Vec<Action>) {
        self.queued_frames += 1;
        self.queued_bytes += bytes.len();
        out.push(Action::Send(bytes, packing));
    }

    fn close(&mut self, code: CloseCode, out: &mut Vec<Action>) {
        if code != CloseCode::Unauthorized {
            self.submit_last_acks(out);
        }
        let message = close_message(code);
        let mut closing = Closing::new(code, message);
        if code == CloseCode::Overloaded {
            closing.retry_after_ms = Some(roost_service::errors::OVERLOADED_RETRY_MS);
        }
        self.send(&Push::Closing(closing), out);
        self.phase = Phase::Closed;
        out.push(Action::Close { code, message });
    }
}

fn not_connected() -> ErrorBody {
    error(ErrorCode::NotConnected, "the first request must be `connect`")
}

fn close_message(code: CloseCode) -> &'static str {
    match code {
        CloseCode::ShuttingDown => {
            "this node is shutting down or cannot serve now; connect to another node"
        }
        CloseCode::Unauthorized => "no valid token, or this device was removed",
        CloseCode::Replaced => "the same device connected elsewhere",
        CloseCode::FrameTooLarge => "a frame was longer than the limit",
        CloseCode::BadFrame => "a frame was not a valid envelope",
        CloseCode::TooSlow => "the client did not keep up; connect again",
        CloseCode::Idle => "the connection was idle for too long",
        CloseCode::Overloaded => "this node is overloaded",
    }
}
