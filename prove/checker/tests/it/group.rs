//! Calls and messages in alice's group `g`. Message `n` has the client ID `n`, and is stored at index and time `n`.

use roost_checker::history::Extras;
use roost_checker::{Answer, Op};
use roost_protocol::{Message, build};

use crate::support::Script;

/// A history in which alice has created the group with these other members.
pub(crate) fn created(others: &[&str]) -> Script {
    let members = ["alice"].iter().chain(others).map(|name| (*name).to_owned()).collect();
    let (user, client_id) = ("alice".into(), "g".into());
    let op = Op::Create { user, client_id, members, until_delivered: false, ttl_ms: None };
    let mut script = Script::default();
    script.call(1, op, Answer::Created { conversation: "g".into() });
    script
}

pub(crate) fn add_bob() -> Op {
    Op::AddMembers { user: "alice".into(), conversation: "g".into(), members: vec!["bob".into()] }
}

pub(crate) fn remove_bob() -> Op {
    Op::RemoveMembers {
        user: "alice".into(),
        conversation: "g".into(),
        members: vec!["bob".into()],
    }
}

pub(crate) fn recall(seq: u64) -> Op {
    Op::Recall { user: "alice".into(), conversation: "g".into(), seq }
}

/// An edit of the first message.
pub(crate) fn edit(client_id: &str, body: &str) -> Op {
    let (user, conversation) = ("alice".into(), "g".into());
    Op::Edit { user, conversation, seq: 1, client_id: client_id.into(), body: body.into() }
}

pub(crate) fn post(seq: u64, extras: Extras) -> Op {
    Op::Send {
        user: "alice".into(),
        client_id: seq.to_string(),
        body: "text".into(),
        conversation: Some("g".into()),
        to: None,
        ttl_ms: None,
        extras: Some(Box::new(extras)),
    }
}

pub(crate) fn message(seq: u64) -> Message {
    message_with(seq, "text", |_| {})
}

pub(crate) fn message_with(seq: u64, body: &str, change: impl FnOnce(&mut Message)) -> Message {
    let mut message = build!(Message {
        seq,
        sender: "alice".into(),
        at_ms: seq,
        body: body.into(),
        client_id: seq.to_string().into()
    });
    change(&mut message);
    message
}

impl Script {
    pub(crate) fn posts(&mut self, seq: u64) {
        self.posts_with(seq, Extras::default());
    }

    pub(crate) fn posts_with(&mut self, seq: u64, extras: Extras) {
        let conversation = "g".into();
        let sent = Answer::Sent { conversation, seq, at_ms: seq, duplicate: false, applied: seq };
        self.call(1, post(seq, extras), sent);
    }

    /// A call whose outcome stays unknown.
    pub(crate) fn times_out(&mut self, op: Op) {
        let pending = self.begin(3, 2, op);
        self.unknown(pending);
    }

    /// Alice reads the group's first message at a node that has applied this index.
    pub(crate) fn reads_first(&mut self, message: Message, applied: u64) {
        let op =
            Op::History { user: "alice".into(), conversation: "g".into(), after: 0, last: false };
        self.call(2, op, Answer::Messages { messages: vec![message], more: true, applied });
    }
}
