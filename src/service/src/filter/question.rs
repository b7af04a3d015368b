//! What the filter is told of a command: everything in it that other users will see.

use roost_api::filter::FilterKind as Kind;
use roost_protocol::{Attachment, ErrorBody};
use roost_storage::command::{
    Amendment, Command, Creation, Description, Relating, Revision, Target, Wanted,
};
use roost_storage::model::{ConversationId, Extras, Files, Message, Progress, Tone};
use roost_storage::note::About;
use serde_json::{Value, json};

use crate::Service;
use crate::convert::body_field;
use crate::files::attachment_out;
use crate::notes::decode_profile;

/// The kind of a command that shows something to other users.
pub(super) fn kind_of(command: &Command) -> Option<Kind> {
    Some(match command {
        Command::Send { .. } | Command::Post { wanted: Wanted::Message { .. }, .. } => {
            Kind::Message
        }
        Command::Revise { revision: Revision::Edit { .. }, .. }
        | Command::Post { wanted: Wanted::Edit { .. }, .. } => Kind::Edit,
        Command::Note { about: About::User(_), value: Some(_) } | Command::SetProfile { .. } => {
            Kind::Profile
        }
        Command::Amend(amendment) if amendment.body.is_some() || amendment.data.is_some() => {
            Kind::Edit
        }
        Command::CreateConversation { name: Some(_), .. } => Kind::Conversation,
        Command::Create(creation)
            if creation.name.is_some()
                || creation.details.picture.is_some()
                || !creation.details.data.is_empty() =>
        {
            Kind::Conversation
        }
        Command::Describe { wanted: Description { name, picture, data, terms: _ }, .. }
            if name.is_some() || picture.is_some() || data.is_some() =>
        {
            Kind::Conversation
        }
        Command::Relate { wanted: Relating { contact: Some(true), .. }, .. } => Kind::Relation,
        Command::React { on: true, .. } => Kind::Reaction,
        _ => return None,
    })
}

/// The files that a command attaches, as far as they exist. They may have been uploaded at another node a moment ago.
pub(super) async fn files_of(
    service: &Service,
    command: &Command,
) -> Result<Vec<Attachment>, ErrorBody> {
    let Command::Post {
        wanted: Wanted::Message { extras: Extras { files: Files::Asked(files), .. }, .. },
        ..
    } = command
    else {
        return Ok(Vec::new());
    };
    service.refreshed(false).await?;
    let files = files.clone();
    let records =
        service.reads.view(move |view| files.iter().map(|file| view.file(file.id)).collect());
    let records: Vec<_> = records.await?;
    Ok(records.iter().flatten().map(|record| attachment_out(&record.upload.file)).collect())
}

/// The question about a command of this kind, which attaches these files.
pub(super) fn question(kind: Kind, command: &Command, files: &[Attachment]) -> Value {
    let mut told = match command {
        Command::Send { sender, target, client_id, body, content_type, ttl_ms, .. }
        | Command::Post {
            user: sender,
            client_id,
            wanted: Wanted::Message { target, body, content_type, ttl_ms, .. },
            ..
        } => {
            let place = match target {
                Target::Conversation(id) | Target::Announcement(id) => {
                    ("conversation", id.as_str())
                }
                Target::User(id) => ("to", id.as_str()),
            };
            let (field, body) = body_field(body);
            json!({
                "sender": sender, "client_id": client_id, place.0: place.1, field: body,
                "content_type": content_type, "ttl_ms": ttl_ms,
            })
        }
        Command::Revise {
            user,
            conversation,
            seq,
            client_id,
            revision: Revision::Edit { body },
            ..
        }
        | Command::Post {
            user, client_id, wanted: Wanted::Edit { conversation, seq, body }, ..
        } => {
            let (field, body) = body_field(body);
            json!({
                "sender": user, "client_id": client_id, "conversation": conversation, "seq": seq,
                field: body,
            })
        }
        Command::Note { about: About::User(user), value: Some(profile) }
        | Command::SetProfile { user, profile, .. } => {
            let mut told = json!(decode_profile(profile).unwrap_or_default());
            told["sender"] = json!(user);
            told
        }
        Command::CreateConversation { owner, members, name, client_id, .. } => {
            json!({ "sender": owner, "client_id": client_id, "members": members, "name": name })
        }
        Command::Create(creation) => {
            let Creation { owner, members, name, client_id, details, .. } = &**creation;
            json!({
                "sender": owner, "client_id": client_id, "members": members, "name": name,
                "picture": details.picture, "data": (!details.data.is_empty()).then_some(&details.data),
            })
        }
        Command::Amend(amendment) => {
            let Amendment { actor, conversation, seq, client_id, body, data, .. } = &**amendment;
            let mut told = json!({
                "sender": actor.user(), "client_id": client_id, "conversation": conversation, "seq": seq,
                "data": data,
            });
            if let Some((field, body)) = body.as_deref().map(body_field) {
                told[field] = body;
            }
            told
        }
        Command::Describe { actor, conversation, wanted, .. } => {
            let Description { name, picture, data, terms: _ } = wanted;
            json!({
                "sender": actor.user(), "conversation": conversation, "name": name, "picture": picture,
                "data": data,
            })
        }
        Command::Relate { user, other, wanted } => {
            json!({ "sender": user, "to": other, "text": wanted.text })
        }
        Command::React { user, conversation, seq, reaction, .. } => {
            json!({ "sender": user, "conversation": conversation, "seq": seq, "reaction": reaction })
        }
        _ => json!({}),
    };
    if let Command::Post { wanted: Wanted::Message { extras, .. }, .. } = command {
        let Extras { reply_to, mentions, data, tone, thread, progress, .. } = extras;
        told["thread"] = json!(thread);
        told["streaming"] = json!((*progress == Progress::Streaming).then_some(true));
        told["files"] = json!((!files.is_empty()).then_some(files));
        told["reply_to"] = json!(reply_to);
        told["mentions"] = json!((!mentions.is_empty()).then_some(mentions));
        told["data"] = json!((!data.is_empty()).then_some(data));
        told["silent"] = json!((*tone == Tone::Silent).then_some(true));
        told["system"] = json!(matches!(tone, Tone::System | Tone::Notice).then_some(true));
    }
    told["kind"] = json!(kind);
    if let Some(fields) = told.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    told
}

/// The question about the text that a streaming message would have with its next piece.
pub(super) fn so_far(conversation: &ConversationId, message: &Message, text: &[u8]) -> Value {
    let (field, body) = body_field(text);
    json!({
        "kind": Kind::Edit, "sender": message.sender, "client_id": message.client_id,
        "conversation": conversation, "seq": message.seq, field: body, "streaming": true,
    })
}
