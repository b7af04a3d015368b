//! Between the store's words and the protocol's: the same things, in two crates that do not know
//! each other.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use roost_protocol as protocol;
use roost_protocol::{Body, CompactString, ErrorBody, Reacted, ReadMarker, Recalled};
use roost_storage::model;
use roost_storage::store::{ConversationSummary, Mark, MemberSummary};
use serde_json::Value;

use super::errors::bad_request;

// What a node publishes is what its store takes.
const _: () = {
    use roost_protocol::limits as published;
    use roost_storage::limits as taken;
    assert!(published::MAX_ID_BYTES == taken::MAX_ID_BYTES);
    assert!(published::MAX_BODY_BYTES == taken::MAX_BODY_BYTES);
    assert!(published::MAX_CONTENT_TYPE_BYTES == taken::MAX_CONTENT_TYPE_BYTES);
    assert!(published::MAX_NAME_BYTES == taken::MAX_NAME_BYTES);
    assert!(published::MAX_USERS_PER_REQUEST == taken::MAX_MEMBERS_PER_COMMAND);
    assert!(published::MAX_PAGE == taken::MAX_PAGE);
    assert!(published::MAX_PICTURE_BYTES == taken::MAX_PICTURE_BYTES);
    assert!(published::MAX_GREETING_BYTES == taken::MAX_GREETING_BYTES);
    assert!(published::MAX_FILES_PER_MESSAGE == taken::MAX_FILES_PER_MESSAGE);
    assert!(published::MAX_CONVERSATION_KEY_BYTES == taken::MAX_CONVERSATION_KEY_BYTES);
    assert!(published::MAX_REASON_BYTES == taken::MAX_REASON_BYTES);
    assert!(published::MAX_MENTIONS == taken::MAX_MENTIONS);
    assert!(published::MAX_DATA_BYTES == taken::MAX_DATA_BYTES);
    assert!(published::MAX_REACTION_BYTES == taken::MAX_REACTION_BYTES);
    assert!(published::DEDUP_WINDOW_MS == taken::DEDUP_WINDOW_MS);
};

/// A user's id out of a request. The decoder has checked its length already.
pub(crate) fn user_id(text: &str) -> Result<model::UserId, ErrorBody> {
    let user = model::UserId::new(text).map_err(|why| bad_request(why.to_string()))?;
    if user.is_feed() { Err(bad_request("this user ID is reserved")) } else { Ok(user) }
}

/// A device's id out of a request.
pub(crate) fn device_id(text: &str) -> Result<model::DeviceId, ErrorBody> {
    model::DeviceId::new(text).map_err(|why| bad_request(why.to_string()))
}

/// A conversation's id out of a request.
pub(crate) fn conversation_id(text: &str) -> Result<model::ConversationId, ErrorBody> {
    model::ConversationId::new(text).map_err(|why| bad_request(why.to_string()))
}

/// A client id out of a request.
pub(crate) fn client_id(text: &str) -> Result<model::ClientId, ErrorBody> {
    model::ClientId::new(text).map_err(|why| bad_request(format!("`client_id`: {why}")))
}

/// A message's body out of JSON, where it is a text or base64.
pub(crate) fn message_body(
    text: Option<String>,
    base64: Option<String>,
) -> Result<Body, ErrorBody> {
    match (text, base64) {
        (Some(text), None) => Ok(text.into()),
        (None, Some(base64)) => STANDARD
            .decode(base64)
            .map(Body::from)
            .map_err(|_| bad_request("`body_base64` is not base64")),
        (Some(_), Some(_)) => Err(bad_request("`body` and `body_base64` are mutually exclusive")),
        (None, None) => Err(bad_request("`body` or `body_base64` is missing")),
    }
}

/// A message's body for JSON: a text under its name, else base64.
pub(crate) fn body_field(body: &[u8]) -> (String, Value) {
    match std::str::from_utf8(body) {
        Ok(text) => ("body".to_owned(), text.into()),
        Err(_) => ("body_base64".to_owned(), STANDARD.encode(body).into()),
    }
}

/// Users' ids out of a request.
pub(crate) fn user_ids(texts: &[CompactString]) -> Result<Vec<model::UserId>, ErrorBody> {
    texts.iter().map(|text| user_id(text)).collect()
}

/// A mark, for clients: 22 characters that say nothing to them.
pub(crate) fn mark_out(mark: Mark) -> CompactString {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&mark.life.to_be_bytes());
    bytes[8..].copy_from_slice(&mark.at.to_be_bytes());
    let mut text = [0; 22];
    URL_SAFE_NO_PAD.encode_slice(bytes, &mut text).expect("16 bytes make 22 characters");
    CompactString::from_utf8(text).expect("base64 is ASCII")
}

/// A mark out of a request; `None` for what [`mark_out`] never gave.
pub(crate) fn mark_in(text: &str) -> Option<Mark> {
    let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
    let (life, at) = bytes.split_first_chunk()?;
    Some(Mark { life: u64::from_be_bytes(*life), at: u64::from_be_bytes(at.try_into().ok()?) })
}

/// A device's kind, for the store.
pub(crate) fn device_kind(kind: protocol::DeviceKind) -> model::DeviceKind {
    match kind {
        protocol::DeviceKind::App => model::DeviceKind::App,
        protocol::DeviceKind::Web => model::DeviceKind::Web,
        protocol::DeviceKind::OfficialAccount => model::DeviceKind::OfficialAccount,
        protocol::DeviceKind::MiniProgram => model::DeviceKind::MiniProgram,
    }
}

/// A device's kind, for clients.
pub(crate) fn device_kind_out(kind: model::DeviceKind) -> protocol::DeviceKind {
    match kind {
        model::DeviceKind::App => protocol::DeviceKind::App,
        model::DeviceKind::Web => protocol::DeviceKind::Web,
        model::DeviceKind::OfficialAccount => protocol::DeviceKind::OfficialAccount,
        model::DeviceKind::MiniProgram => protocol::DeviceKind::MiniProgram,
    }
}

/// A conversation's kind, for the store.
pub(crate) fn conversation_kind(kind: protocol::ConversationKind) -> model::ConversationKind {
    match kind {
        protocol::ConversationKind::Direct => model::ConversationKind::Direct,
        protocol::ConversationKind::Group => model::ConversationKind::Group,
        protocol::ConversationKind::Channel => model::ConversationKind::Channel,
    }
}

/// A conversation's kind, for clients.
pub(crate) fn conversation_kind_out(kind: model::ConversationKind) -> protocol::ConversationKind {
    match kind {
        model::ConversationKind::Direct => protocol::ConversationKind::Direct,
        model::ConversationKind::Group => protocol::ConversationKind::Group,
        model::ConversationKind::Channel => protocol::ConversationKind::Channel,
    }
}

/// A retention, for clients.
pub(crate) fn retention_out(retention: model::Retention) -> protocol::Retention {
    match retention {
        model::Retention::Forever => protocol::Retention::Forever,
        model::Retention::Ttl { ttl_ms } => protocol::Retention::Ttl { ttl_ms },
        model::Retention::UntilDelivered { .. } => protocol::Retention::UntilDelivered,
    }
}

/// A member's rights, for the store.
pub(crate) fn role(role: protocol::Role) -> model::Role {
    match role {
        protocol::Role::Owner => model::Role::Owner,
        protocol::Role::Admin => model::Role::Admin,
        protocol::Role::Member => model::Role::Member,
    }
}

/// A member's rights, for clients.
pub(crate) fn role_out(role: model::Role) -> protocol::Role {
    match role {
        model::Role::Owner => protocol::Role::Owner,
        model::Role::Admin => protocol::Role::Admin,
        model::Role::Member | model::Role::Muted => protocol::Role::Member,
    }
}

/// What a conversation lets its members do, for the store.
pub(crate) fn terms(terms: protocol::WholeTerms) -> model::Terms {
    let who = |who| match who {
        protocol::Who::Members => model::Who::Members,
        protocol::Who::Admins => model::Who::Admins,
    };
    let protocol::WholeTerms { write, add, change, history, join, .. } = terms;
    model::Terms {
        write: write.map(who),
        add: add.map(who),
        change: change.map(who),
        hides_past: history.map(|history| history == protocol::Past::Joined),
        is_open: join.map(|join| join == protocol::Joining::Anyone),
    }
}

/// The same, for clients.
pub(crate) fn terms_out(terms: model::Terms) -> protocol::Terms {
    let who = |who| match who {
        model::Who::Members => protocol::Who::Members,
        model::Who::Admins => protocol::Who::Admins,
    };
    let model::Terms { write, add, change, hides_past, is_open: _ } = terms;
    let past = |hides| if hides { protocol::Past::Joined } else { protocol::Past::All };
    protocol::Terms {
        write: write.map(who),
        add: add.map(who),
        change: change.map(who),
        history: hides_past.map(past),
    }
}

/// Their `join`.
pub(crate) fn joining_out(terms: model::Terms) -> Option<protocol::Joining> {
    terms
        .is_open
        .map(|is_open| if is_open { protocol::Joining::Anyone } else { protocol::Joining::Added })
}

/// Both together.
pub(crate) fn whole_terms_out(terms: model::Terms) -> protocol::WholeTerms {
    protocol::WholeTerms::new(terms_out(terms), joining_out(terms))
}

/// A report, for moderators.
pub(crate) fn report_out(report: model::Report) -> roost_api::reports::Report {
    let model::Report { id, at_ms, reporter, user, reason, message } = report;
    let (conversation, message) =
        message.map(|(id, message)| (id.into(), message_out(message))).unzip();
    let (reporter, user) = (reporter.into(), user.into());
    roost_api::reports::Report { id, at_ms, reporter, user, reason, conversation, message }
}

/// What another user is to a user, for this one.
pub(crate) fn relation_out(user: model::UserId, relation: model::Relation) -> protocol::Relation {
    let model::Relation { contact, text, remark, blocks } = relation;
    let contact = match contact {
        model::Contact::No => None,
        model::Contact::Asked => Some(protocol::Contact::Asked),
        model::Contact::Wanted => Some(protocol::Contact::Asks),
        model::Contact::Yes => Some(protocol::Contact::Yes),
    };
    protocol::Relation { user: user.into(), contact, text, remark, blocked: blocks }
}

fn change_out(change: model::MemberChange) -> protocol::MemberChange {
    match change {
        model::MemberChange::Joined => protocol::MemberChange::Joined,
        model::MemberChange::Left => protocol::MemberChange::Left,
        model::MemberChange::Removed => protocol::MemberChange::Removed,
    }
}

/// A message, for clients.
pub(crate) fn message_out(message: model::Message) -> protocol::Message {
    let files = message.files().iter().map(crate::files::attachment_out).collect();
    let status = message.more.as_ref().map(|more| status_out(&more.extras)).unwrap_or_default();
    protocol::Message {
        seq: message.seq,
        sender: message.sender.into(),
        at_ms: message.at_ms,
        body: protocol::Body::from(message.body).sent_with(files, status),
        content_type: message.content_type,
        client_id: message.client_id.into(),
        expires_at_ms: message.expires_at_ms,
        more: message.more.map(|more| Box::new(more_out(*more))),
    }
}

fn status_out(extras: &model::Extras) -> protocol::Status {
    let mut status = protocol::Status::default();
    status.thread = extras.thread;
    (status.reply_count, status.last_reply) = (extras.replies.count, extras.replies.last);
    status.streaming = extras.progress == model::Progress::Streaming;
    status.interrupted = matches!(extras.progress, model::Progress::Interrupted { .. });
    status.notify = extras.tone == model::Tone::Notice;
    status
}

fn more_out(more: model::More) -> protocol::More {
    let model::More { extras, edited_at_ms, reactions } = more;
    let model::Extras { reply_to, mentions, data, tone, .. } = extras;
    let mentions = mentions.into_iter().map(CompactString::from).collect();
    // One that nobody has any more keeps its place in the store.
    let reactions = reactions
        .into_iter()
        .filter(|reaction| reaction.count > 0)
        .map(|model::Reaction { text, count }| protocol::Reaction { text, count, mine: false });
    protocol::More {
        extras: protocol::Extras { reply_to, mentions, data, silent: tone == model::Tone::Silent },
        system: matches!(tone, model::Tone::System | model::Tone::Notice),
        edited_at_ms,
        reactions: reactions.collect(),
    }
}

/// An item of a queue, for clients.
pub(crate) fn item_out(item: model::Item) -> protocol::Item {
    let content = match item.content {
        model::ItemContent::Message { conversation, message } => protocol::ItemContent::Message {
            conversation: conversation.into(),
            message: message_out(message),
        },
        model::ItemContent::Member { conversation, user, change } => {
            protocol::ItemContent::Member {
                conversation: conversation.into(),
                user: user.into(),
                change: change_out(change),
            }
        }
        model::ItemContent::Edited { conversation, message }
        | model::ItemContent::Finished { conversation, message } => protocol::ItemContent::Edit {
            conversation: conversation.into(),
            message: message_out(message),
        },
        model::ItemContent::Recalled { conversation, message } => protocol::ItemContent::Recall {
            conversation: conversation.into(),
            message: Recalled {
                seq: message.seq,
                sender: message.sender.into(),
                at_ms: message.at_ms,
            },
        },
        model::ItemContent::Read { conversation, user, seq } => protocol::ItemContent::Read {
            conversation: conversation.into(),
            read: ReadMarker { user: user.into(), seq },
        },
        model::ItemContent::Reaction { conversation, message, user, reaction, on } => {
            let model::Reaction { text, count } = reaction;
            protocol::ItemContent::Reaction {
                conversation: conversation.into(),
                reaction: Reacted { seq: message, user: user.into(), text, on, count },
            }
        }
        model::ItemContent::Conversation { conversation, .. } => {
            protocol::ItemContent::Conversation { conversation: conversation.into() }
        }
        // What it is now, whoever reads the queue adds.
        model::ItemContent::Relation { other, .. } => protocol::ItemContent::Relation {
            relation: relation_out(other, model::Relation::default()),
        },
        // The last two are in no user's queue.
        model::ItemContent::Expired
        | model::ItemContent::User { .. }
        | model::ItemContent::Report { .. } => protocol::ItemContent::Expired,
    };
    protocol::Item { seq: item.seq, content }
}

/// A conversation in its member's list, for clients.
pub(crate) fn summary_out(summary: ConversationSummary) -> protocol::ConversationSummary {
    let (record, wishes) = (summary.record, summary.wishes);
    protocol::ConversationSummary {
        id: summary.id.into(),
        kind: conversation_kind_out(record.kind),
        name: record.name.map(CompactString::from),
        role: role_out(summary.role),
        tail: record.tail,
        read: summary.read,
        unread: summary.unread,
        last: summary.last.map(message_out),
        with: summary.with.map(CompactString::from),
        member_count: summary.members as u64,
        notifications: !wishes.is_quiet,
        mentions: summary.mentions,
        picture: summary.card.picture,
        data: summary.card.data,
        version: summary.card.version,
        pins: summary.card.pinned,
        terms: terms_out(record.terms),
        muted_until_ms: summary.muted_until_ms,
        pinned: wishes.is_pinned,
        hidden: wishes.hidden_at == Some(record.tail),
        marked_unread: wishes.unread_at == Some(summary.read),
        cleared_to: wishes.cleared_to,
        retention: (record.retention != model::Retention::Forever)
            .then(|| retention_out(record.retention)),
    }
}

/// One member, for clients.
pub(crate) fn member_out(member: MemberSummary) -> protocol::Member {
    let MemberSummary { user, role, read, muted_until_ms } = member;
    protocol::Member { user: user.into(), role: role_out(role), read, muted_until_ms }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_a_short_text_and_any_other_text_is_none() {
        for mark in [Mark { life: 0, at: 0 }, Mark { life: u64::MAX, at: 7 }] {
            let text = mark_out(mark);
            assert_eq!((text.len(), mark_in(&text)), (22, Some(mark)));
            for wrong in [&text[1..], &format!("{text}A"), &text.replace('A', "\u{e9}"), "", "7"] {
                assert_ne!(mark_in(wrong), Some(mark), "{wrong}");
            }
        }
    }
}
