//! Users that are deleted, or made anew, and all that one has.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use axum::{Extension, Json};
use futures_util::stream::try_unfold;
use roost_cluster::host::unix_ms;
use roost_config::auth::Identity;
use roost_protocol::reply::ConversationsPage;
use roost_protocol::request::{Conversations, Relations};
use roost_protocol::{CompactString, ErrorBody, ErrorCode};
use roost_service::convert::{device_kind_out, message_out, user_id};
use roost_service::events::submit;
use roost_storage::command::Command;
use roost_storage::model::{Deletion, Erasing, UserId};
use roost_storage::note::About;
use roost_storage::store::{Reading, Writings};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::ApiError;
use super::input::{Freshness, Params};
use super::unknown::NoBody;
use crate::Context;

/// What becomes of a deleted user's messages.
#[derive(Debug, Clone, Copy, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Messages {
    /// They stay, without its name.
    Keep,
    /// They are taken back.
    Remove,
}

#[derive(Deserialize)]
pub(super) struct Fate {
    messages: Option<Messages>,
}

/// `DELETE /v1/users/{user}`.
pub(super) async fn delete(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    Path(user): Path<CompactString>,
    Params(Fate { messages }): Params<Fate>,
    _: NoBody,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let user = user_id(&user)?;
    let keeps_messages = !matches!(messages, Some(Messages::Remove));
    submit(&context, Command::DeleteUser { user: user.clone(), keeps_messages }).await?;
    tracing::info!(by = by.user.as_str(), user = user.as_str(), keeps_messages, "deleting a user");
    // This node may learn of it a moment later.
    context.refreshed(false).await?;
    Ok((StatusCode::ACCEPTED, Json(state(&context, user).await?)))
}

/// `GET /v1/users/{user}/deletion`: how far it is.
pub(super) async fn show(
    State(context): State<Arc<Context>>,
    Path(user): Path<CompactString>,
    Params(freshness): Params<Freshness>,
) -> Result<Json<Value>, ApiError> {
    context.refreshed(freshness.local).await?;
    Ok(Json(state(&context, user_id(&user)?).await?))
}

async fn state(context: &Context, user: UserId) -> Result<Value, ApiError> {
    let found = context.reads.view(move |view| view.deletion(&user)).await?;
    let missing = || ApiError::new(ErrorCode::NotFound, "this user was not deleted");
    let (Deletion { at_ms, keeps_messages, successor }, left) = found.ok_or_else(missing)?;
    let step = left.as_ref().map(|left| match left {
        Erasing::Conversations | Erasing::Leaving(_) => "conversations",
        Erasing::Messages(..) => "messages",
        Erasing::Relations => "relations",
        Erasing::Queue => "queue",
    });
    Ok(json!({
        "done": left.is_none(),
        "step": step,
        "at_ms": at_ms,
        "messages": if keeps_messages { Messages::Keep } else { Messages::Remove },
        "successor": successor.as_str(),
    }))
}

/// `PUT /v1/users/{user}`: makes a user anew that was deleted.
pub(super) async fn restore(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    Path(user): Path<CompactString>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    let user = user_id(&user)?;
    submit(&context, Command::RestoreUser { user: user.clone() }).await?;
    tracing::info!(by = by.user.as_str(), user = user.as_str(), "restored a deleted user ID");
    Ok(Json(json!({ "user": user.as_str() })))
}

/// Where an export is: each part is read once the last one was taken.
enum Export {
    Begin,
    Relations(Option<CompactString>),
    Conversations(Option<CompactString>),
    Written(Reading),
    End,
}

/// `GET /v1/users/{user}/export`: all that a user has or wrote, as lines of JSON. The last one says that this was all.
pub(super) async fn export(
    State(context): State<Arc<Context>>,
    Path(user): Path<CompactString>,
) -> Result<Response, ApiError> {
    let user = user_id(&user)?;
    context.refreshed(false).await?;
    let lines = try_unfold(Some((Export::Begin, 1_u64)), move |state| {
        let (context, user) = (Arc::clone(&context), user.clone());
        async move {
            let Some((part, count)) = state else { return Ok::<_, ErrorBody>(None) };
            let (found, next) = read(&context, &user, part, count).await?;
            let count = count + found.len() as u64;
            let lines: String = found.iter().map(|line| format!("{line}\n")).collect();
            Ok(Some((lines, next.map(|next| (next, count)))))
        }
    });
    let lines =
        futures_util::TryStreamExt::map_err(lines, |why| std::io::Error::other(why.message));
    Ok(([(CONTENT_TYPE, "application/x-ndjson")], Body::from_stream(lines)).into_response())
}

/// The lines of one part, and what comes next.
async fn read(
    context: &Context,
    user: &UserId,
    part: Export,
    count: u64,
) -> Result<(Vec<Value>, Option<Export>), ErrorBody> {
    let owner = user.clone();
    Ok(match part {
        Export::Begin => (about(context, owner).await?, Some(Export::Relations(None))),
        Export::Relations(after) => {
            let page = context.reads.relations(owner, Relations { after, ..Relations::default() });
            let page = page.await?;
            let next = match page.next {
                Some(next) => Export::Relations(Some(next)),
                None => Export::Conversations(None),
            };
            (page.relations.iter().map(|one| line("relation", one)).collect(), Some(next))
        }
        Export::Conversations(after) => {
            let wanted = Conversations { after, ..Conversations::default() };
            let ConversationsPage { conversations, next, .. } =
                context.reads.conversations(owner, wanted).await?;
            let next = match next {
                Some(next) => Export::Conversations(Some(next)),
                None => Export::Written(Reading::default()),
            };
            let lines = conversations.into_iter().map(|mut one| {
                // It may be somebody else's.
                one.last = None;
                line("conversation", &one)
            });
            (lines.collect(), Some(next))
        }
        Export::Written(mut reading) => {
            let look = context.reads.view(move |view| {
                let found = view.writings(&owner, &mut reading, unix_ms())?;
                Ok((found, reading))
            });
            match look.await? {
                (Some(found), reading) => (written(found), Some(Export::Written(reading))),
                (None, _) => (Vec::new(), Some(Export::End)),
            }
        }
        Export::End => (vec![json!({ "kind": "end", "lines": count })], None),
    })
}

/// What there is of a user itself.
async fn about(context: &Context, user: UserId) -> Result<Vec<Value>, ErrorBody> {
    let look = context.reads.view(move |view| {
        let profile = view.note(&About::User(user.clone()))?;
        Ok((view.devices(&user)?, view.queue_bounds(&user)?, profile, user))
    });
    let (devices, bounds, profile, user) = look.await?;
    let profile = profile.and_then(|note| serde_json::from_slice::<Value>(&note).ok());
    let own = json!({
        "kind": "user",
        "user": user.as_str(),
        "profile": profile,
        "head": bounds.head,
        "tail": bounds.tail,
    });
    let devices = devices.into_iter().map(|(id, device)| {
        json!({
            "kind": "device",
            "id": id.as_str(),
            "device": device_kind_out(device.kind),
            "cursor": device.cursor,
            "registered_at_ms": device.registered_at_ms,
        })
    });
    Ok(std::iter::once(own).chain(devices).collect())
}

fn written(Writings { conversation, messages, reactions }: Writings) -> Vec<Value> {
    let id = conversation.as_str();
    let messages = messages.into_iter().map(
        |message| json!({ "kind": "message", "conversation": id, "message": message_out(message) }),
    );
    let reactions = reactions.into_iter().map(|(seq, texts)| {
        json!({ "kind": "reactions", "conversation": id, "seq": seq, "reactions": texts })
    });
    messages.chain(reactions).collect()
}

/// A line that says what it is.
fn line(kind: &str, of: &impl Serialize) -> Value {
    json!({ "kind": kind, kind: of })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_says_what_it_is() {
        assert_eq!(line("relation", &7), json!({ "kind": "relation", "relation": 7 }));
    }
}
