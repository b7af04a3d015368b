//! Helpers for writing histories concisely.

use roost_checker::{Answer, Event, History, Op, Report, Stage, check};
use roost_protocol::{Item, ItemContent, Message, build};

/// A history builder.
#[derive(Default)]
pub(crate) struct Script {
    events: Vec<Event>,
    calls: u64,
}

/// A pending call.
#[derive(Clone, Copy)]
pub(crate) struct PendingCall {
    call: u64,
    process: u64,
    node: u64,
}

impl Script {
    fn push(&mut self, pending: PendingCall, stage: Stage, op: Option<Op>, answer: Option<Answer>) {
        self.events.push(Event {
            time_ns: self.events.len() as u64 * 1_000_000,
            process: pending.process,
            node: pending.node,
            call: pending.call,
            stage,
            op,
            answer,
            error: None,
        });
    }

    pub(crate) fn begin(&mut self, process: u64, node: u64, op: Op) -> PendingCall {
        self.calls += 1;
        let pending = PendingCall { call: self.calls, process, node };
        self.push(pending, Stage::Invoke, Some(op), None);
        pending
    }

    pub(crate) fn ok(&mut self, pending: PendingCall, answer: Answer) {
        self.push(pending, Stage::Ok, None, Some(answer));
    }

    pub(crate) fn fail(&mut self, pending: PendingCall, code: &str) {
        self.push(pending, Stage::Fail, None, None);
        self.events.last_mut().unwrap().error = Some(code.to_owned());
    }

    pub(crate) fn unknown(&mut self, pending: PendingCall) {
        self.push(pending, Stage::Unknown, None, None);
    }

    /// A call and its answer, with nothing between.
    pub(crate) fn call(&mut self, process: u64, op: Op, answer: Answer) {
        let pending = self.begin(process, 1, op);
        self.ok(pending, answer);
    }

    /// A call that succeeds, and shows from this applied index on.
    pub(crate) fn done(&mut self, op: Op, applied: u64) {
        self.call(1, op, Answer::Done { applied });
    }

    /// Bob reads his whole queue at a node that has applied this index.
    pub(crate) fn bob_reads(&mut self, items: Vec<Item>, applied: u64) {
        self.call(2, pull("bob", 0, false, None), page(items, applied));
    }

    /// Checks that no promise is broken, whether or not everything was read at the end.
    #[track_caller]
    pub(crate) fn assert_no_violations(&self) {
        let report = self.report();
        assert!(report.violations.is_empty(), "{}", report.text(&self.history()));
    }

    /// Records a push.
    pub(crate) fn pushed(&mut self, user: &str, connection: PendingCall, items: Vec<Item>) {
        self.calls += 1;
        let op = Op::Push { user: user.into(), connection: connection.call };
        let pending = PendingCall { call: self.calls, ..connection };
        let tail = items.last().map_or(0, |item| item.seq);
        let answer = Answer::Items { items, head: 0, tail, more: false, applied: 0 };
        self.push(pending, Stage::Ok, Some(op), Some(answer));
    }

    /// Records the final read of a whole queue on a node.
    pub(crate) fn drain(&mut self, node: u64, user: &str, items: Vec<Item>) {
        let tail = items.last().map_or(0, |item| item.seq);
        let pending = self.begin(99, node, last_pull(user));
        self.ok(pending, Answer::Items { items, head: 1, tail, more: false, applied: 1_000 });
    }

    pub(crate) fn history(&self) -> History {
        History { events: self.events.clone() }
    }

    pub(crate) fn report(&self) -> Report {
        check(&self.history())
    }
}

/// A direct send of alice's to bob.
pub(crate) fn send(client_id: &str) -> Op {
    send_body(client_id, &format!("body of {client_id}"))
}

pub(crate) fn send_body(client_id: &str, body: &str) -> Op {
    Op::Send {
        user: "alice".into(),
        client_id: client_id.into(),
        body: body.into(),
        conversation: None,
        to: Some("bob".into()),
        ttl_ms: None,
        extras: None,
    }
}

pub(crate) fn sent(seq: u64) -> Answer {
    sent_at(seq, seq)
}

pub(crate) fn sent_at(seq: u64, at_ms: u64) -> Answer {
    Answer::Sent { conversation: "d".into(), seq, at_ms, duplicate: false, applied: seq }
}

pub(crate) fn duplicate(seq: u64) -> Answer {
    Answer::Sent { conversation: "d".into(), seq, at_ms: seq, duplicate: true, applied: seq }
}

pub(crate) fn pull(user: &str, after: u64, linearizable: bool, applied: Option<u64>) -> Op {
    Op::Pull { user: user.into(), after, linearizable, applied, last: false }
}

pub(crate) fn last_pull(user: &str) -> Op {
    Op::Pull { user: user.into(), after: 0, linearizable: false, applied: None, last: true }
}

/// A page that holds the whole queue.
pub(crate) fn page(items: Vec<Item>, applied: u64) -> Answer {
    let tail = items.last().map_or(0, |item| item.seq);
    Answer::Items { items, head: 1, tail, more: false, applied }
}

pub(crate) fn ack(seq: u64) -> Op {
    Op::Ack { user: "bob".into(), device: "phone".into(), seq }
}

pub(crate) fn connect(after: Option<u64>) -> Op {
    Op::Connect { user: "bob".into(), device: "phone".into(), after, window: None }
}

pub(crate) fn connected(tail: u64, cursor: u64) -> Answer {
    Answer::Connected { head: 1, tail, cursor, resumed: true, applied: tail }
}

/// Item `seq` of a queue: message `message` of the direct conversation, stamped `message` ms.
pub(crate) fn item(seq: u64, client_id: &str, message: u64) -> Item {
    item_with(seq, message, client_id, &format!("body of {client_id}"), message)
}

pub(crate) fn item_with(seq: u64, message: u64, client_id: &str, body: &str, at_ms: u64) -> Item {
    let message = build!(Message {
        seq: message,
        sender: "alice".into(),
        at_ms,
        body: body.into(),
        client_id: client_id.into()
    });
    build!(Item { seq, content: ItemContent::Message { conversation: "d".into(), message } })
}
