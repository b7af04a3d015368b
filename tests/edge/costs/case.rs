//! A cost test case: a request, and the data dimensions with which its record reads may grow.

use roost_protocol::RequestKind;
use roost_storage::command::Command;
use serde_json::{Value, json};

/// A way in which data grows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dimension {
    /// The conversations of one user, each with an unread message.
    Conversations,
    /// The messages of one conversation.
    Messages,
    /// Expired or recalled messages.
    Ended,
    /// The members of one conversation, and their reactions to one message.
    Members,
    /// The contacts of one user, and those who block the user.
    Contacts,
    /// The users of the cluster.
    Users,
}

impl Dimension {
    pub(super) const ALL: [Self; 6] = [
        Self::Conversations,
        Self::Messages,
        Self::Ended,
        Self::Members,
        Self::Contacts,
        Self::Users,
    ];
}

/// The `limit` of every page. The test checks that each one is full.
pub(super) const PAGE: usize = 10;

/// Paths and fields may contain fixture [variables](super::world::Fixture::variables), such as `$group`.
#[derive(Debug, Clone)]
pub(super) enum Request {
    /// An operation in Ann's session; `connect` opens another one.
    Operation(RequestKind, Value),
    /// An administrator's HTTP request: method and path, and the body.
    Http(String, Option<Value>),
    /// A command, made from the value of `$n`.
    Command(fn(&str) -> Command),
    /// Turns search on or off, and waits until the index is complete or deleted.
    SwitchSearch(bool),
}

pub(super) fn ask(kind: RequestKind, fields: Value) -> Request {
    Request::Operation(kind, fields)
}

/// An operation in the group.
pub(super) fn in_group(kind: RequestKind, mut fields: Value) -> Request {
    fields["conversation"] = "$group".into();
    ask(kind, fields)
}

pub(super) fn http(route: &str) -> Request {
    Request::Http(route.to_owned(), None)
}

pub(super) fn http_with(route: &str, body: Value) -> Request {
    Request::Http(route.to_owned(), Some(body))
}

/// An operation on behalf of a user.
pub(super) fn as_user(user: &str, kind: RequestKind, fields: Value) -> Request {
    http_with(
        &format!("POST /v1/users/{user}/requests"),
        Value::from_iter([(kind.as_str(), fields)]),
    )
}

/// Adds a user to the group.
pub(super) fn join(user: &str) -> Request {
    http(&format!("PUT /v1/conversations/$group/members/{user}"))
}

/// Sends a message to the group, and so sets `$seq`.
pub(super) fn say(user: &str) -> Request {
    let message = json!({ "sender": user, "client_id": "said-$n", "body": "hi" });
    http_with("POST /v1/conversations/$group/messages", message)
}

/// A request that can be repeated, and does the same work each time.
#[derive(Debug, Clone)]
pub(super) struct Case {
    pub(super) before: Vec<Request>,
    /// The measured request.
    pub(super) request: Request,
    pub(super) after: Vec<Request>,
    pub(super) may_grow_with: &'static [Dimension],
    /// `ok`, or an error code.
    pub(super) outcome: &'static str,
}

impl Request {
    /// Declares a constant cost.
    pub(super) fn constant(self) -> Case {
        self.grows_with(&[])
    }

    pub(super) fn grows_with(self, may_grow_with: &'static [Dimension]) -> Case {
        Case { before: Vec::new(), request: self, after: Vec::new(), may_grow_with, outcome: "ok" }
    }

    pub(super) fn name(&self) -> String {
        match self {
            Self::Operation(kind, fields) => format!("{} {fields}", kind.as_str()),
            Self::Http(route, None) => route.clone(),
            Self::Http(route, Some(body)) => format!("{route} {body}"),
            Self::Command(make) => format!("{:?}", make("0")),
            Self::SwitchSearch(on) => format!("search: {on}"),
        }
    }
}

impl Case {
    /// Adds a request that prepares each measurement.
    pub(super) fn given(mut self, request: Request) -> Self {
        self.before.push(request);
        self
    }

    /// Adds a request that follows each measurement, to undo it.
    pub(super) fn then(mut self, request: Request) -> Self {
        self.after.push(request);
        self
    }

    pub(super) fn forbidden(self) -> Self {
        Self { outcome: "forbidden", ..self }
    }
}
