//! Converts protocol requests and responses into history events.

use roost_protocol::added::{AddedAnswer, AddedOperation};
use roost_protocol::request::SendMessage;
use roost_protocol::{
    AnyAnswer, AnyOperation, Body, CompactString, OkBody, Operation, Past, Retention, Target,
};

use crate::history::{Answer, Extras, Op};

impl Op {
    /// The record of a request that this device of this user makes.
    pub fn of(user: &str, device: &str, operation: &Operation) -> Self {
        let (user, device) = (user.to_owned(), device.to_owned());
        match operation {
            Operation::Connect(request) => {
                Self::Connect { user, device, after: request.after, window: request.window }
            }
            Operation::Send(message) => send(user, message, None),
            Operation::Post(post) => send(user, &post.message, Some(&post.extras)),
            Operation::Pull(request) => Self::Pull {
                user,
                after: request.after,
                linearizable: request.linearizable,
                applied: request.applied,
                last: false,
            },
            Operation::Ack(request) => Self::Ack { user, device, seq: request.seq },
            Operation::History(request) if request.after.is_some() => Self::History {
                user,
                conversation: request.conversation.to_string(),
                after: request.after.unwrap_or(0),
                last: false,
            },
            Operation::CreateConversation(request) => {
                let mut members = texts(&request.members);
                members.retain(|member| *member != user);
                members.insert(0, user.clone());
                Self::Create {
                    user,
                    client_id: request.client_id.to_string(),
                    members,
                    until_delivered: request.retention == Some(Retention::UntilDelivered),
                    ttl_ms: match request.retention {
                        Some(Retention::Ttl { ttl_ms }) => Some(ttl_ms),
                        _ => None,
                    },
                }
            }
            Operation::AddMembers(request) => Self::AddMembers {
                user,
                conversation: request.conversation.to_string(),
                members: texts(&request.members),
            },
            Operation::RemoveMembers(request) => Self::RemoveMembers {
                user,
                conversation: request.conversation.to_string(),
                members: texts(&request.members),
            },
            Operation::Leave(request) => {
                Self::Leave { user, conversation: request.conversation.to_string() }
            }
            other => Self::change(user, other),
        }
    }

    /// The record of a request of any protocol version.
    pub fn of_any(user: &str, device: &str, operation: &AnyOperation) -> Self {
        match operation {
            AnyOperation::Released(operation, additions) => {
                match (Self::of(user, device, operation), additions.thread) {
                    (Self::History { user, conversation, after, .. }, Some(root)) => {
                        Self::Thread { user, conversation, root, after }
                    }
                    (op, _) => op,
                }
            }
            AnyOperation::Added(AddedOperation::Append(chunk)) => Self::Append {
                conversation: chunk.conversation.to_string(),
                seq: chunk.seq,
                offset: chunk.offset,
                body: chunk.body.clone(),
            },
            AnyOperation::Added(AddedOperation::Partial(request)) => {
                Self::Piece { conversation: request.conversation.to_string(), seq: request.seq }
            }
            AnyOperation::Added(AddedOperation::Search(request)) => {
                Self::Search { user: user.to_owned(), text: request.text.clone() }
            }
            AnyOperation::Added(other) => Self::Other { name: other.kind().as_str().to_owned() },
        }
    }

    /// The record of a request that may change what readers see of earlier messages.
    fn change(user: String, operation: &Operation) -> Self {
        match operation {
            Operation::Edit(request) => Self::Edit {
                user,
                conversation: request.conversation.to_string(),
                seq: request.seq,
                client_id: request.client_id.to_string(),
                body: text(&request.body),
            },
            Operation::Recall(request) => Self::Recall {
                user,
                conversation: request.conversation.to_string(),
                seq: request.seq,
            },
            Operation::React(request) => Self::React {
                user,
                conversation: request.conversation.to_string(),
                seq: request.seq,
                reaction: request.reaction.to_string(),
                on: request.on,
            },
            Operation::SetRetention(request) => Self::SetRetention {
                conversation: request.conversation.to_string(),
                retention: request.retention,
            },
            Operation::Ban(request) if request.on => Self::Ban {
                conversation: request.conversation.to_string(),
                member: request.user.to_string(),
            },
            Operation::Arrange(request) if request.cleared_to.is_some() => Self::Clear {
                user,
                conversation: request.conversation.to_string(),
                to: request.cleared_to.unwrap_or(0),
            },
            Operation::ChangeConversation(request)
                if request.terms.history == Some(Past::Joined) =>
            {
                Self::HidePast { conversation: request.conversation.to_string() }
            }
            Operation::ChangeConversation(request) if request.terms.history.is_some() => {
                Self::ShowPast { conversation: request.conversation.to_string() }
            }
            Operation::SetRelation(request) => {
                Self::Relate { user, other: request.user.to_string() }
            }
            other => Self::Other { name: other.kind().as_str().to_owned() },
        }
    }
}

impl Answer {
    /// The record of a reply.
    pub fn of(ok: &OkBody) -> Self {
        match ok {
            OkBody::Connected(connected) => Self::Connected {
                head: connected.head,
                tail: connected.tail,
                cursor: connected.cursor,
                resumed: connected.resumed,
                applied: connected.applied,
            },
            OkBody::Sent(sent) => Self::Sent {
                conversation: sent.conversation.to_string(),
                seq: sent.seq,
                at_ms: sent.at_ms,
                duplicate: sent.duplicate,
                applied: sent.applied,
            },
            OkBody::Page(page) => Self::Items {
                items: page.items.clone(),
                head: page.head,
                tail: page.tail,
                more: page.more,
                applied: page.applied,
            },
            OkBody::Acked(acked) => Self::Acked { cursor: acked.cursor },
            OkBody::History(page) => Self::Messages {
                messages: page.messages.clone(),
                more: page.more,
                applied: page.applied,
            },
            OkBody::Created(created) => {
                Self::Created { conversation: created.conversation.to_string() }
            }
            OkBody::Members(members) => Self::Members { count: members.members },
            other => Self::Done { applied: other.applied() },
        }
    }

    /// The record of a response of any protocol version.
    pub fn of_any(answer: &AnyAnswer) -> Self {
        match answer {
            AnyAnswer::Released(ok) => Self::of(ok),
            AnyAnswer::Added(AddedAnswer::Partial(text)) => {
                Self::Text { offset: 0, body: text.body.clone() }
            }
            AnyAnswer::Added(AddedAnswer::Search(page)) => {
                let hits = page.hits.iter();
                let hits = hits.map(|hit| (hit.conversation.to_string(), hit.message.clone()));
                Self::Hits { hits: hits.collect(), applied: page.applied }
            }
            AnyAnswer::Added(_) => Self::Done { applied: 0 },
        }
    }
}

impl Extras {
    /// The record of a message's fields besides its body.
    pub(crate) fn of(content_type: Option<&str>, extras: Option<&roost_protocol::Extras>) -> Self {
        let content_type = content_type.map(str::to_owned);
        let Some(extras) = extras else { return Self { content_type, ..Self::default() } };
        let data = extras.data.iter().map(|(name, value)| (name.to_string(), value.to_string()));
        Self {
            content_type,
            reply_to: extras.reply_to,
            mentions: texts(&extras.mentions),
            data: data.collect(),
            silent: extras.silent,
            ..Self::default()
        }
    }
}

fn send(user: String, message: &SendMessage, extras: Option<&roost_protocol::Extras>) -> Op {
    let (conversation, to) = match &message.target {
        Target::Conversation(id) => (Some(id.to_string()), None),
        Target::User(user) => (None, Some(user.to_string())),
    };
    let extras = Extras {
        thread: message.body.wanted_thread(),
        streaming: message.body.wants_streaming(),
        ..Extras::of(message.content_type.as_deref(), extras)
    };
    Op::Send {
        user,
        client_id: message.client_id.to_string(),
        body: text(&message.body),
        conversation,
        to,
        ttl_ms: message.ttl_ms,
        extras: (extras != Extras::default()).then(|| Box::new(extras)),
    }
}

/// Histories hold bodies that are text.
fn text(body: &Body) -> String {
    body.text().unwrap_or_default().to_owned()
}

fn texts(all: &[CompactString]) -> Vec<String> {
    all.iter().map(CompactString::to_string).collect()
}
