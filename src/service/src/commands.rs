//! From requests to the store's commands, and from their replies to answers. What a request breaks
//! of the published limits is refused here, before anything is proposed.

pub(crate) mod added;

use std::collections::BTreeSet;

use bytes::Bytes;
use roost_cluster::{Committed, SubmitError};
use roost_protocol::reply::{
    Acked, Changed, Created, Described, MembersCount, Noted, ReadDone, Sent,
};
use roost_protocol::request::{
    Arrange, Ban, ChangeConversation, ChangeMembers, CreateConversation, Edit, MarkRead, Mute, Pin,
    Profile, React, Recall, SendMessage, SetNotifications, SetRelation, SetRetention, SetRole,
};
use roost_protocol::{
    self as protocol, AnyOperation, ErrorBody, Joining, OkBody, Operation, Post,
    Target as WireTarget, WholeTerms,
};
use roost_storage::command::{
    Actor, Attempt, Command, Description, Relating, Reply, Restraint, Revision, Target, Wanted,
    Wanting,
};
use roost_storage::limits::{
    MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_MEMBERS_PER_COMMAND, MAX_MENTIONS, MAX_NAME_BYTES,
    MAX_PICTURE_BYTES, MAX_TTL_MS,
};
use roost_storage::model::{
    ConversationId, DeviceId, Extras, FileId, Progress, Retention, Tone, UserId,
};
use roost_storage::note::About;
use serde::Serialize;

use super::convert::{
    client_id, conversation_id, conversation_kind, role, terms, user_id, user_ids,
};
use super::errors::{bad_request, submit_error, unexpected_reply};
use super::events::push::PushToken;
use crate::limits::{check_bytes, check_count, check_data, check_text};
use crate::notes::encode_profile;
use crate::operations::field;
use crate::reads::query::Query;

/// How long a conversation that keeps messages until they are delivered waits for who never comes back: 30 days.
const MAX_UNDELIVERED_MS: u64 = 30 * 24 * 60 * 60 * 1_000;

/// The latest moment that every client can name: JavaScript's last one, in milliseconds since the Unix epoch.
const FOREVER_MS: u64 = 8_640_000_000_000_000;

/// What a request asks of a node.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a box would cost each send an allocation")]
pub enum Work {
    /// To bring a command to the log.
    Submit(Command),
    /// To look at what it has.
    Look(Query),
    /// To note how far the device has taken over its queue; many are one command.
    Acknowledge {
        /// Up to where, in the client's numbers.
        seq: u64,
    },
    /// To say what time it is.
    TellTime,
}

/// What each operation of a user asks for; some are a connected device's alone.
pub fn work(
    user: &UserId,
    device: Option<&DeviceId>,
    asked: AnyOperation,
    attempt: Attempt,
) -> Result<Work, ErrorBody> {
    let user = user.clone();
    let (asked, additions) = match asked {
        AnyOperation::Released(asked, additions) => (asked, additions),
        AnyOperation::Added(asked) => return added::work(user, asked),
    };
    let command = match asked {
        Operation::Connect(_) => Err(bad_request("`connect` was already sent on this connection")),
        Operation::Ack(ack) => return Ok(Work::Acknowledge { seq: ack.seq }),
        Operation::Ping(_) => return Ok(Work::TellTime),

        Operation::Pull(pull) => return Ok(Work::Look(Query::Pull(pull))),
        Operation::History(history) => {
            return Ok(Work::Look(Query::History(history, additions.thread)));
        }
        Operation::Conversations(page) => return Ok(Work::Look(Query::Conversations(page))),
        Operation::Members(page) => return Ok(Work::Look(Query::Members(page))),
        Operation::Typing(typing) => return Ok(Work::Look(Query::Typing(typing))),
        Operation::Presence(presence) => return Ok(Work::Look(Query::Presence(presence))),
        Operation::Profiles(wanted) => {
            return Ok(Work::Look(Query::Profiles(wanted, additions.watch)));
        }
        Operation::Relations(page) => return Ok(Work::Look(Query::Relations(page))),
        Operation::Conversation(wanted) => return Ok(Work::Look(Query::Conversation(wanted))),
        Operation::Unread(wanted) => return Ok(Work::Look(Query::Unread(wanted))),
        Operation::Reactions(page) => return Ok(Work::Look(Query::Reactions(page))),

        Operation::Send(message) if !message.body.wants_more() => send(user, message, attempt),
        Operation::Send(message) => {
            post(user, Post { message, extras: Box::default() }, Tone::Normal, attempt)
        }
        Operation::Post(post) => self::post(user, post, Tone::Normal, attempt),
        Operation::CreateConversation(wanted) => {
            added::create((user, false), wanted, added::details(None, additions)?, attempt)
        }
        Operation::AddMembers(change) => add_members(Actor::User(user), &change),
        Operation::RemoveMembers(change) => remove_members(Actor::User(user), &change),
        Operation::Leave(leave) => conversation_id(&leave.conversation)
            .map(|conversation| Command::Leave { user, conversation }),
        Operation::Read(marker) => read(user, &marker),
        Operation::Edit(change) if additions.data.is_some() || additions.interrupted => {
            let (keeps_body, interrupts) = (additions.keeps_body, additions.interrupted);
            let changes = added::Changes { keeps_body, data: additions.data, interrupts };
            added::amend(Actor::User(user), change, changes, attempt)
        }
        Operation::Edit(change) => edit(user, change, attempt),
        Operation::Recall(place) => recall(user, &place, attempt),
        Operation::React(React { conversation, seq, reaction, on }) => {
            conversation_id(&conversation).map(|conversation| Command::React {
                user,
                conversation,
                seq,
                reaction,
                on,
            })
        }
        Operation::ChangeConversation(wanted) => {
            describe(Actor::User(user), wanted, additions.terms.join)
        }
        Operation::SetRetention(wanted) => retain(Actor::User(user), &wanted),
        Operation::SetRole(wanted) => set_role(Actor::User(user), &wanted),
        Operation::SetProfile(profile) => Ok(set_profile(user, &profile)),
        Operation::SetPush(wanted) => {
            let device = device.ok_or_else(devices_own)?.clone();
            set_push(About::Device(user, device), PushToken::of(wanted).as_ref())
        }
        Operation::SetNotifications(SetNotifications { conversation, on }) => {
            conversation_id(&conversation).map(|conversation| match additions.mentions && !on {
                true => Command::NotifyOfMentions { user, conversation },
                false => set_notifications(conversation, user, on),
            })
        }
        Operation::SetRelation(wanted) => relate(user, wanted),
        Operation::Arrange(wanted) => arrange(user, &wanted),
        Operation::Mute(wanted) => mute(Actor::User(user), &wanted),
        Operation::Ban(wanted) => ban(Actor::User(user), &wanted),
        Operation::Pin(Pin { conversation, seq, on }) => {
            let actor = Actor::User(user);
            conversation_id(&conversation).map(|conversation| Command::Pin {
                actor,
                conversation,
                seq,
                on,
            })
        }
    };
    command.map(Work::Submit)
}

/// A `send` of this user.
pub(crate) fn send(
    sender: UserId,
    request: SendMessage,
    attempt: Attempt,
) -> Result<Command, ErrorBody> {
    check_bytes("body", request.body.len(), MAX_BODY_BYTES)?;
    check_text("content_type", request.content_type.as_deref(), MAX_CONTENT_TYPE_BYTES)?;
    if let Some(ttl_ms) = request.ttl_ms {
        check_ttl(ttl_ms)?;
    }
    Ok(Command::Send {
        sender,
        target: match request.target {
            WireTarget::Conversation(id) => Target::Conversation(conversation_id(&id)?),
            WireTarget::User(id) => Target::User(user_id(&id)?),
        },
        client_id: client_id(&request.client_id)?,
        attempt,
        body: request.body.into_bytes(),
        content_type: request.content_type,
        ttl_ms: request.ttl_ms,
    })
}

/// A `send` of this user that says more than most; `tone` is what it asks for besides.
pub fn post(user: UserId, post: Post, tone: Tone, attempt: Attempt) -> Result<Command, ErrorBody> {
    let Post { message, extras } = post;
    let files = crate::files::asked(message.body.wanted_files())?;
    let thread = message.body.wanted_thread();
    let progress =
        if message.body.wants_streaming() { Progress::Streaming } else { Progress::Whole };
    if progress == Progress::Streaming && (message.body.text().is_none() || tone != Tone::Normal) {
        return Err(bad_request("a `streaming` message is text, and no `system` message"));
    }
    let plain = send(user, message, attempt)?;
    let protocol::Extras { reply_to, mentions, data, silent } = *extras;
    let tone = if silent && tone == Tone::Normal { Tone::Silent } else { tone };
    check_count("mentions", mentions.len(), MAX_MENTIONS)?;
    check_data(&data)?;
    let extras = Extras {
        reply_to,
        mentions: field("mentions", user_ids(&mentions))?,
        data,
        tone,
        files,
        thread,
        progress,
        ..Extras::default()
    };
    if extras == Extras::default() {
        return Ok(plain);
    }
    let Command::Send { sender: user, target, client_id, attempt, body, content_type, ttl_ms } =
        plain
    else {
        return Ok(plain);
    };
    let wanted = Wanted::Message { target, body, content_type, ttl_ms, extras };
    Ok(Command::Post { user, client_id, attempt, asked: None, wanted })
}

/// A `create_conversation` of this user.
pub fn create(
    owner: UserId,
    request: CreateConversation,
    attempt: Attempt,
) -> Result<Command, ErrorBody> {
    check_text("name", request.name.as_deref(), MAX_NAME_BYTES)?;
    let others = request.members.iter().filter(|member| *member != owner.as_str());
    check_count("members", others.collect::<BTreeSet<_>>().len(), MAX_MEMBERS_PER_COMMAND)?;
    Ok(Command::CreateConversation {
        owner,
        kind: conversation_kind(request.kind),
        members: user_ids(&request.members)?,
        name: request.name.map(String::from),
        retention: request.retention.map_or(Ok(Retention::Forever), retention)?,
        client_id: client_id(&request.client_id)?,
        attempt,
    })
}

/// Validates a requested retention.
pub fn retention(asked: protocol::Retention) -> Result<Retention, ErrorBody> {
    match asked {
        protocol::Retention::Forever => Ok(Retention::Forever),
        protocol::Retention::Ttl { ttl_ms } => {
            check_ttl(ttl_ms)?;
            Ok(Retention::Ttl { ttl_ms })
        }
        protocol::Retention::UntilDelivered => {
            Ok(Retention::UntilDelivered { ttl_ms: MAX_UNDELIVERED_MS })
        }
    }
}

/// A `set_retention`.
pub fn retain(actor: Actor, request: &SetRetention) -> Result<Command, ErrorBody> {
    let conversation = conversation_id(&request.conversation)?;
    Ok(Command::Retain { actor, conversation, retention: retention(request.retention)? })
}

fn check_ttl(ttl_ms: u64) -> Result<(), ErrorBody> {
    if (1..=MAX_TTL_MS).contains(&ttl_ms) {
        Ok(())
    } else {
        Err(bad_request(format!("`ttl_ms` must be between 1 and {MAX_TTL_MS}")))
    }
}

/// An `add_members`.
pub(crate) fn add_members(actor: Actor, request: &ChangeMembers) -> Result<Command, ErrorBody> {
    Ok(Command::AddMembers {
        actor,
        conversation: conversation_id(&request.conversation)?,
        members: user_ids(&request.members)?,
    })
}

/// A `remove_members`.
pub(crate) fn remove_members(actor: Actor, request: &ChangeMembers) -> Result<Command, ErrorBody> {
    Ok(Command::RemoveMembers {
        actor,
        conversation: conversation_id(&request.conversation)?,
        members: user_ids(&request.members)?,
    })
}

/// A `change_conversation`.
pub fn describe(
    actor: Actor,
    request: ChangeConversation,
    join: Option<Joining>,
) -> Result<Command, ErrorBody> {
    let ChangeConversation { conversation, version, name, picture, data, terms: say } = request;
    check_text("name", name.as_deref(), MAX_NAME_BYTES)?;
    check_text("picture", picture.as_deref(), MAX_PICTURE_BYTES)?;
    data.as_ref().map_or(Ok(()), check_data)?;
    let wanted = Description { name, picture, data, terms: terms(WholeTerms::new(say, join)) };
    let conversation = conversation_id(&conversation)?;
    Ok(Command::Describe { actor, conversation, version, wanted })
}

/// A `set_role`.
pub fn set_role(actor: Actor, request: &SetRole) -> Result<Command, ErrorBody> {
    Ok(Command::SetRole {
        actor,
        conversation: conversation_id(&request.conversation)?,
        user: user_id(&request.user)?,
        role: role(request.role),
    })
}

/// A `set_profile` of this user.
pub(crate) fn set_profile(user: UserId, profile: &Profile) -> Command {
    let value = (*profile != Profile::default()).then(|| encode_profile(profile));
    match value.clone().zip(profile.picture.as_deref().and_then(FileId::of_picture)) {
        Some((profile, picture)) => Command::SetProfile { user, profile, picture },
        None => Command::Note { about: About::User(user), value },
    }
}

/// An `edit` of this user.
fn edit(user: UserId, request: Edit, attempt: Attempt) -> Result<Command, ErrorBody> {
    check_bytes("body", request.body.len(), MAX_BODY_BYTES)?;
    let Edit { conversation, seq, client_id, body } = request;
    let revision = Revision::Edit { body: body.into_bytes() };
    revise(user, &Recall { conversation, seq, client_id }, attempt, revision)
}

/// A `recall` of this user.
fn recall(user: UserId, request: &Recall, attempt: Attempt) -> Result<Command, ErrorBody> {
    revise(user, request, attempt, Revision::Recall)
}

/// A change of the message that `place` names.
fn revise(
    user: UserId,
    place: &Recall,
    attempt: Attempt,
    revision: Revision,
) -> Result<Command, ErrorBody> {
    Ok(Command::Revise {
        user,
        conversation: conversation_id(&place.conversation)?,
        seq: place.seq,
        client_id: client_id(&place.client_id)?,
        attempt,
        revision,
    })
}

/// A `read` of this user.
fn read(user: UserId, request: &MarkRead) -> Result<Command, ErrorBody> {
    let conversation = conversation_id(&request.conversation)?;
    Ok(Command::Read { user, conversation, seq: request.seq })
}

/// Says how a device is notified while it is away; `None` for not at all.
pub fn set_push(device: About, token: Option<&PushToken>) -> Result<Command, ErrorBody> {
    note(device, token)
}

/// Turns a member's notifications off or on.
pub fn set_notifications(conversation: ConversationId, user: UserId, on: bool) -> Command {
    let wanted = Wanting { notifications: Some(on), ..Wanting::default() };
    Command::Wish { user, conversation, wanted }
}

/// An `arrange` of this user.
fn arrange(user: UserId, request: &Arrange) -> Result<Command, ErrorBody> {
    let Arrange { ref conversation, pinned, hidden, unread, cleared_to } = *request;
    let wanted = Wanting { notifications: None, pinned, hidden, unread, cleared_to };
    Ok(Command::Wish { user, conversation: conversation_id(conversation)?, wanted })
}

/// A `set_relation` of this user.
fn relate(user: UserId, request: SetRelation) -> Result<Command, ErrorBody> {
    let SetRelation { user: other, contact, text, remark, blocked } = request;
    let wanted = Relating { contact, text, remark, blocks: blocked };
    Ok(Command::Relate { user, other: user_id(&other)?, wanted })
}

/// A `mute`.
pub fn mute(actor: Actor, request: &Mute) -> Result<Command, ErrorBody> {
    let until_ms =
        if request.on { request.until_ms.unwrap_or(FOREVER_MS).min(FOREVER_MS) } else { 0 };
    Ok(Command::Restrain {
        actor,
        conversation: conversation_id(&request.conversation)?,
        user: user_id(&request.user)?,
        wanted: Restraint::Muted { until_ms },
    })
}

/// A `ban`.
pub(crate) fn ban(actor: Actor, request: &Ban) -> Result<Command, ErrorBody> {
    Ok(Command::Restrain {
        actor,
        conversation: conversation_id(&request.conversation)?,
        user: user_id(&request.user)?,
        wanted: Restraint::Banned { on: request.on },
    })
}

/// Sets the note about something, or removes it.
pub(crate) fn note<T: Serialize>(about: About, value: Option<&T>) -> Result<Command, ErrorBody> {
    let value = value.map(serde_json::to_vec).transpose();
    let value = value.map_err(|why| bad_request(why.to_string()))?.map(Bytes::from);
    Ok(Command::Note { about, value })
}

/// Why a back end can't do something in a user's name.
pub(crate) fn devices_own() -> ErrorBody {
    bad_request("this operation is only available to connected devices")
}

/// The answer to a request whose command is done.
pub fn answer(result: Result<Committed, SubmitError>) -> Result<OkBody, ErrorBody> {
    let Committed { reply, index: applied } = result.map_err(|why| submit_error(&why))?;
    Ok(match reply {
        Reply::Sent { conversation, seq, at_ms, duplicate } => {
            OkBody::Sent(Sent { conversation: conversation.into(), seq, at_ms, duplicate, applied })
        }
        Reply::Created { conversation, duplicate } => {
            OkBody::Created(Created { conversation: conversation.into(), duplicate, applied })
        }
        Reply::Members { count } => {
            OkBody::Members(MembersCount { members: u64::from(count), applied })
        }
        Reply::Cursor { cursor } => OkBody::Acked(Acked { cursor, applied }),
        Reply::Revised { seq, at_ms } => OkBody::Changed(Changed { seq, at_ms, applied }),
        Reply::Read { seq } => OkBody::Read(ReadDone { seq, applied }),
        Reply::Done => OkBody::Noted(Noted { applied }),
        Reply::Described { version, done } => {
            OkBody::Described(Described { version, done, applied })
        }
        // No request of the client protocol deletes, uploads, or is the nodes' own.
        Reply::Deleted | Reply::Refused(_) | Reply::File { .. } => return Err(unexpected_reply()),
    })
}

#[cfg(test)]
mod tests;
