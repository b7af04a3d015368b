//! Converts protocol requests and responses into history events.

use roost_protocol::{
    Body, CompactString, History, Message, Past, Request, Response, Retention, SendMessage, Switch,
    Target,
};

use crate::history::{Answer, Extras, Op};

impl Op {
    /// The record of a request that this device of this user makes.
    pub fn of(user: &str, device: &str, operation: &Request) -> Self {
        let (user, device) = (user.to_owned(), device.to_owned());
        match operation {
            Request::Connect(request) => {
                Self::Connect { user, device, after: request.after, window: request.window }
            }
            Request::Send(message) => send(user, message),
            Request::Pull(request) => Self::Pull {
                user,
                after: request.after,
                linearizable: request.linearizable,
                applied: request.applied,
                last: false,
            },
            Request::Ack(request) => Self::Ack { user, device, seq: request.seq },
            Request::History(History { conversation, after: Some(after), thread, .. }) => {
                let (conversation, after) = (conversation.to_string(), *after);
                match *thread {
                    Some(root) => Self::Thread { user, conversation, root, after },
                    None => Self::History { user, conversation, after, last: false },
                }
            }
            Request::CreateConversation(request) => {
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
            Request::AddMembers(request) => Self::AddMembers {
                user,
                conversation: request.conversation.to_string(),
                members: texts(&request.members),
            },
            Request::RemoveMembers(request) => Self::RemoveMembers {
                user,
                conversation: request.conversation.to_string(),
                members: texts(&request.members),
            },
            Request::Leave(request) => {
                Self::Leave { user, conversation: request.conversation.to_string() }
            }
            Request::Append(chunk) => Self::Append {
                conversation: chunk.conversation.to_string(),
                seq: chunk.seq,
                offset: chunk.offset,
                body: chunk.body.clone(),
            },
            Request::Partial(request) => {
                Self::Piece { conversation: request.conversation.to_string(), seq: request.seq }
            }
            Request::Search(request) => Self::Search { user, text: request.text.clone() },
            other => Self::change(user, other),
        }
    }

    /// The record of a request that may change what readers see of earlier messages.
    fn change(user: String, operation: &Request) -> Self {
        match operation {
            Request::Edit(request) => Self::Edit {
                user,
                conversation: request.conversation.to_string(),
                seq: request.seq,
                client_id: request.client_id.to_string(),
                body: request.body.as_ref().map(text).unwrap_or_default(),
            },
            Request::Recall(request) => Self::Recall {
                user,
                conversation: request.conversation.to_string(),
                seq: request.seq,
            },
            Request::React(request) => Self::React {
                user,
                conversation: request.conversation.to_string(),
                seq: request.seq,
                reaction: request.reaction.to_string(),
                on: request.on,
            },
            Request::SetRetention(request) => Self::SetRetention {
                conversation: request.conversation.to_string(),
                retention: request.retention,
            },
            Request::Ban(request) if request.on => Self::Ban {
                conversation: request.conversation.to_string(),
                member: request.user.to_string(),
            },
            Request::Arrange(request) if request.cleared_to.is_some() => Self::Clear {
                user,
                conversation: request.conversation.to_string(),
                to: request.cleared_to.unwrap_or(0),
            },
            Request::ChangeConversation(request) if request.terms.history == Some(Past::Joined) => {
                Self::HidePast { conversation: request.conversation.to_string() }
            }
            Request::ChangeConversation(request) if request.terms.history.is_some() => {
                Self::ShowPast { conversation: request.conversation.to_string() }
            }
            Request::ChangeConversation(request)
                if request.terms.switch(Switch::Listed) == Some(true) =>
            {
                Self::List { conversation: request.conversation.to_string() }
            }
            Request::SetRelation(request) => Self::Relate { user, other: request.user.to_string() },
            other => Self::Other { name: other.kind().as_str().to_owned() },
        }
    }
}

impl Answer {
    /// The record of a reply.
    pub fn of(ok: &Response) -> Self {
        match ok {
            Response::Connected(connected) => Self::Connected {
                head: connected.head,
                tail: connected.tail,
                cursor: connected.cursor,
                resumed: connected.resumed,
                applied: connected.applied,
            },
            Response::Sent(sent) => Self::Sent {
                conversation: sent.conversation.to_string(),
                seq: sent.seq,
                at_ms: sent.at_ms,
                duplicate: sent.duplicate,
                applied: sent.applied,
            },
            Response::QueuePage(page) => Self::Items {
                items: page.items.clone(),
                head: page.head,
                tail: page.tail,
                more: page.more,
                applied: page.applied,
            },
            Response::Acked(acked) => Self::Acked { cursor: acked.cursor },
            Response::HistoryPage(page) => Self::Messages {
                messages: page.messages.clone(),
                more: page.more,
                applied: page.applied,
            },
            Response::Created(created) => {
                Self::Created { conversation: created.conversation.to_string() }
            }
            Response::MembersCount(members) => Self::Members { count: members.members },
            Response::PartialText(text) => Self::Text { offset: 0, body: text.body.clone() },
            Response::SearchPage(page) => {
                let hits = page.hits.iter();
                let hits = hits.map(|hit| (hit.conversation.to_string(), hit.message.clone()));
                Self::Hits { hits: hits.collect(), applied: page.applied }
            }
            other => Self::Done { applied: other.applied() },
        }
    }
}

/// The record of the fields that a send and a message have besides the body.
macro_rules! extras_of {
    ($message:ident) => {
        Extras {
            content_type: $message.content_type.as_deref().map(str::to_owned),
            reply_to: $message.reply_to,
            mentions: texts(&$message.mentions),
            data: $message
                .data
                .iter()
                .map(|(name, value)| (name.to_string(), value.to_string()))
                .collect(),
            silent: $message.silent,
            thread: $message.thread,
            streaming: $message.streaming,
        }
    };
}

impl Extras {
    /// The record of a message's fields besides its body.
    pub(crate) fn of(message: &Message) -> Self {
        extras_of!(message)
    }
}

fn send(user: String, message: &SendMessage) -> Op {
    let (conversation, to) = match &message.target {
        Target::Conversation(id) => (Some(id.to_string()), None),
        Target::User(user) => (None, Some(user.to_string())),
    };
    let extras = extras_of!(message);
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
