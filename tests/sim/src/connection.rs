//! A client's connection to a node, in the client protocol.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use roost_checker::history::{Answer, Op};
use roost_protocol::{
    Append, Encoding, ErrorBody, Frame, ItemsPush, Push, Request, RequestKind, Response,
};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use crate::net::{CLIENTS, Host, Net, Payload};
use crate::record::{Caller, Record};

/// Poll interval while waiting for a push.
const PUSH_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A failed call.
#[derive(Debug)]
pub(crate) enum CallError {
    /// The node returned an error.
    Answered(ErrorBody),
    /// The connection closed or timed out.
    Gone(&'static str),
}

/// An open connection.
pub(crate) struct Connection {
    net: Net,
    record: Record,
    caller: Caller,
    user: String,
    conn: u64,
    encoding: Encoding,
    frames: mpsc::UnboundedReceiver<Option<Bytes>>,
    next_id: u64,
    /// Response timeout.
    pub(crate) timeout: Duration,
    /// The `connect` call, once it is made.
    pub(crate) call: u64,
    /// Whether the items that are pushed to it go into the checker's history.
    pub(crate) is_recorded: bool,
    /// Where its pushes begin.
    pub(crate) start: u64,
    /// The newest item that came without a gap.
    pub(crate) seen: u64,
    /// The highest applied index that the node reported.
    pub(crate) applied: u64,
    /// Pushed chunks of streaming messages that are not yet consumed.
    pub(crate) chunks: Vec<Append>,
    /// Unconsumed item pushes, unless they are recorded in the history.
    pub(crate) pushes: Vec<ItemsPush>,
    ended: bool,
}

impl Connection {
    /// Opens a connection without checking that the node is up.
    pub(crate) fn open(
        net: Net,
        record: Record,
        caller: Caller,
        user: String,
        encoding: Encoding,
    ) -> Self {
        let node: Host = caller.node;
        let (conn, frames) = net.open(node, encoding);
        Self {
            net,
            record,
            caller,
            user,
            conn,
            encoding,
            frames,
            next_id: 1,
            timeout: Duration::from_secs(6),
            call: 0,
            is_recorded: true,
            start: 0,
            seen: 0,
            applied: 0,
            chunks: Vec::new(),
            pushes: Vec::new(),
            ended: false,
        }
    }

    /// One call.
    pub(crate) async fn call(&mut self, operation: Request) -> Result<Response, CallError> {
        self.calls(vec![operation]).await.pop().expect("one call, one answer")
    }

    /// One call, with the type of its response.
    pub(crate) async fn request<O: roost_protocol::Operation>(
        &mut self,
        operation: O,
    ) -> Result<O::Response, CallError> {
        let response = self.execute(&operation.into()).await?;
        Ok(O::response(response).expect("an answer is decoded as its operation's"))
    }

    async fn execute(&mut self, request: &Request) -> Result<Response, CallError> {
        let waiting = BTreeMap::from([self.send_request(request)]);
        self.responses(waiting).await.pop_first().expect("one call, one answer").1
    }

    /// Pipelines several calls. Returns their responses in order.
    pub(crate) async fn calls(
        &mut self,
        operations: Vec<Request>,
    ) -> Vec<Result<Response, CallError>> {
        // Half of the bursts are spread over several batches.
        let (is_spread, mut waiting) = (operations.len().is_multiple_of(2), Vec::new());
        for operation in operations {
            waiting.push(self.send_request(&operation));
            if is_spread {
                tokio::time::sleep(std::time::Duration::from_millis(3)).await;
            }
        }
        let waiting = waiting.into_iter().collect();
        self.responses(waiting).await.into_values().collect()
    }

    fn send_request(&mut self, operation: &Request) -> (u64, RequestKind) {
        let (id, kind) = (self.next_id, operation.kind());
        self.next_id += 1;
        let mut bytes = BytesMut::new();
        self.encoding.write_request(id, operation, false, &mut bytes);
        self.send(bytes.freeze());
        (id, kind)
    }

    async fn responses(
        &mut self,
        mut waiting: BTreeMap<u64, RequestKind>,
    ) -> BTreeMap<u64, Result<Response, CallError>> {
        let deadline = Instant::now() + self.timeout;
        let mut responses = BTreeMap::new();
        let failure_reason = loop {
            if waiting.is_empty() {
                return responses;
            }
            if self.ended {
                break "the connection ended";
            }
            let Ok(frame) = timeout_at(deadline, self.frames.recv()).await else {
                break "no answer in time";
            };
            if let Some((id, answer)) = self.handle_frame(frame.flatten(), &waiting) {
                waiting.remove(&id);
                responses.insert(id, answer.map_err(CallError::Answered));
            }
        };
        responses.extend(waiting.into_keys().map(|id| (id, Err(CallError::Gone(failure_reason)))));
        responses
    }

    /// Receives frames until the deadline.
    pub(crate) async fn listen(&mut self, until: Instant) {
        while !self.ended {
            let Ok(frame) = timeout_at(until, self.frames.recv()).await else { return };
            self.handle_frame(frame.flatten(), &BTreeMap::new());
        }
    }

    /// Receives frames until a push arrives; returns whether one did before the deadline.
    pub(crate) async fn pushed(&mut self, until: Instant) -> bool {
        while self.seen <= self.start && !self.ended && Instant::now() < until {
            self.listen(until.min(Instant::now() + PUSH_POLL_INTERVAL)).await;
        }
        self.seen > self.start
    }

    /// Whether it has ended.
    pub(crate) fn has_ended(&self) -> bool {
        self.ended
    }

    /// Stops reading for a while, like a hung client.
    pub(crate) async fn hang(&mut self, time: Duration) {
        self.net.set_slow(self.conn, true);
        tokio::time::sleep(time).await;
        self.net.set_slow(self.conn, false);
    }

    /// Closes the connection. With `quietly`, the node is not notified.
    pub(crate) fn leave(self, quietly: bool) {
        if quietly {
            self.net.mute(self.conn);
        } else {
            self.net.send(CLIENTS, self.caller.node, Payload::Gone { conn: self.conn });
        }
    }

    fn send(&self, bytes: Bytes) {
        self.net.send(CLIENTS, self.caller.node, Payload::FromClient { conn: self.conn, bytes });
    }

    fn handle_frame(
        &mut self,
        frame: Option<Bytes>,
        waiting: &BTreeMap<u64, RequestKind>,
    ) -> Option<(u64, Result<Response, ErrorBody>)> {
        let Some(bytes) = frame else {
            self.ended = true;
            return None;
        };
        if bytes.is_empty() {
            self.send(bytes);
            return None;
        }
        let operation = |id: u64| waiting.get(&id).copied();
        match self.encoding.read_frame(&bytes, &operation) {
            Ok(Some(Frame::Outcome(id, outcome))) if operation(id).is_some() => {
                if outcome.is_ok() {
                    self.record.coverage.record_operation(waiting[&id]);
                }
                return Some((id, outcome));
            }
            Ok(Some(Frame::Push(push))) => self.handle_push(push),
            Ok(_) => {}
            Err(_) => self.ended = true,
        }
        None
    }

    fn handle_push(&mut self, push: roost_protocol::Push) {
        match push {
            Push::Items(push) if self.is_recorded => {
                self.applied = self.applied.max(push.applied);
                self.seen = push.items.last().map_or(self.seen, |item| item.seq);
                let op = Op::Push { user: self.user.clone(), connection: self.call };
                let (items, tail) = (push.items, push.tail);
                let answer = Answer::Items { items, head: 0, tail, more: false, applied: 0 };
                self.record.record_event(self.caller, op, answer);
            }
            Push::Items(push) => self.pushes.push(push),
            Push::Piece(chunk) => self.chunks.push(chunk),
            _ => {}
        }
    }
}
