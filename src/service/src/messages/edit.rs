//! Editing and recalling a message.

use roost_api::Deleted;
use roost_api::conversations::{EditRequest, MessageEdited};
use roost_protocol::limits::MAX_BODY_BYTES;
use roost_protocol::{Body, Edit, ErrorBody, ErrorCode, Recall, build};
use roost_storage::command::{Actor, Command};
use roost_storage::messages::{
    Amendment, HistoryRange, PostRequest, Revision, StreamingEnd, VersionedEdit,
};
use serde_json::{Value, json};

use roost_storage::messages::Mentioned;

use super::{body_field, message_body, without_bot_mark};
use crate::convert::user_ids;
use crate::convert::{client_id, conversation_id};
use crate::errors::{bad_request, error};
use crate::filter::question::Content;
use crate::limits::{check_bytes, check_message_data};
use crate::reads::shown_ms;
use crate::requests::backend::unique_key;
use crate::requests::write::{Encoder, Write};
use crate::signals::shown::as_amendment;
use crate::{Backend, Service};

impl Write for Edit {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let command = unconditional(self, by)?;
        if self.follows.is_some() && self.version.is_none() {
            return Err(bad_request("`follows` needs `version`"));
        }
        if self.mention_all && self.mentions.is_none() {
            return Err(bad_request("`mention_all` needs `mentions`"));
        }
        if !self.streaming && self.version.is_none() && self.mentions.is_none() {
            return Ok(command);
        }
        let Some(end) = as_amendment(&command) else { return Ok(command) };
        let mut edit = VersionedEdit::new(end);
        edit.version = self.version;
        edit.follows = self.follows.as_deref().map(client_id).transpose()?;
        edit.restarts = self.streaming;
        let users = self.mentions.as_deref().map(user_ids).transpose()?;
        edit.mentioned = users.map(|users| Mentioned { users, all: self.mention_all });
        Ok(Command::EditVersion(Box::new(edit)))
    }
}

/// The command for an edit, without its condition and its `streaming`.
fn unconditional(edit: &Edit, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
    let body =
        edit.body.clone().or_else(|| edit.streaming.then(Body::default)).map(Body::into_bytes);
    check_bytes("body", body.as_ref().map_or(0, |body| body.len()), MAX_BODY_BYTES)?;
    edit.data.as_ref().map_or(Ok(()), check_message_data)?;
    let (conversation, seq) = (conversation_id(&edit.conversation)?, edit.seq);
    let (client_id, attempt) = (client_id(&edit.client_id)?, by.attempt);
    let is_plain = edit.data.is_none() && !edit.interrupted && !edit.is_final;
    // Use the shortest command that can express the edit.
    let command = |asked, body| match (by.actor(), body, asked) {
        (Actor::User(user), Some(body), None) if is_plain => {
            let revision = Revision::Edit { body };
            Command::Revise { user, conversation, seq, client_id, attempt, revision }
        }
        (Actor::User(user), Some(body), asked) if is_plain => Command::Post {
            user,
            client_id,
            attempt,
            asked,
            payload: PostRequest::Edit { conversation, seq, body },
        },
        (actor, body, asked) => {
            let mut end = StreamingEnd::new(Amendment {
                actor,
                conversation,
                seq,
                client_id,
                attempt,
                asked,
                body,
                data: edit.data.clone().map(without_bot_mark),
                interrupts: edit.interrupted,
            });
            end.is_final = edit.is_final;
            Command::EndStreaming(Box::new(end))
        }
    };
    // The filter cannot rewrite a body that it was not shown.
    let Some(rewrite) = by.rewrite.filter(|_| edit.body.is_some()) else {
        return Ok(command(None, body));
    };
    // A retry is recognized by what the user sent.
    let original = command.clone()(None, body).fingerprint();
    Ok(command(original, Some(rewrite.body.clone())))
}

impl Content for Edit {
    fn is_visible(&self) -> bool {
        self.body.is_some() || self.data.is_some()
    }

    fn filter_payload(&self) -> Value {
        let Self { client_id, conversation, seq, data, .. } = self;
        let mut payload = json!({ "client_id": client_id, "conversation": conversation, "seq": seq, "data": data });
        if let Some((key, body)) = self.body.as_ref().map(|body| body_field(body.as_bytes())) {
            payload[key] = body;
        }
        payload
    }
}

impl Write for Recall {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        // The member in whose name a backend recalls may have cleared the message, or have joined after it.
        Ok(Command::Revise {
            user: by.user.clone(),
            conversation: conversation_id(&self.conversation)?,
            seq: self.seq,
            client_id: client_id(&self.client_id)?,
            attempt: by.attempt,
            revision: if by.is_privileged { Revision::TakeDown } else { Revision::Recall },
        })
    }
}

impl Service {
    /// Edits a message, whoever sent it.
    pub async fn edit_message(
        &self,
        _: &Backend,
        id: &str,
        seq: u64,
        change: EditRequest,
    ) -> Result<MessageEdited, ErrorBody> {
        let EditRequest {
            body,
            body_base64,
            data,
            interrupted,
            is_final,
            client_id,
            version,
            streaming,
            ..
        } = change;
        let keeps_body = body.is_none() && body_base64.is_none();
        let body = (!keeps_body).then(|| message_body(body, body_base64)).transpose()?;
        let client_id = client_id.unwrap_or_else(unique_key);
        let edit = build!(Edit {
            conversation: id.into(),
            seq,
            client_id,
            body,
            data,
            interrupted,
            is_final,
            version,
            streaming
        });
        let changed = self.as_backend(edit).await?;
        Ok(MessageEdited {
            applied: changed.applied,
            version: changed.version,
            edited_at_ms: streaming.then_some(changed.at_ms),
        })
    }

    /// Recalls a message for all members, whoever sent it.
    pub async fn recall_message(
        &self,
        by: &Backend,
        id: &str,
        seq: u64,
    ) -> Result<Deleted, ErrorBody> {
        let conversation = conversation_id(id)?;
        self.read_barrier().await?;
        let clock_ms = self.cluster.unix_ms();
        let found = self.reads.view(move |view| {
            let range = HistoryRange::Before(seq.saturating_add(1));
            let page = view.history(&conversation, None, range, 1, shown_ms(view, clock_ms))?;
            let sender = page.messages.into_iter().find(|it| it.seq == seq).map(|it| it.sender);
            if sender.is_none() && !view.has_delivered_files(&conversation, seq)? {
                return Ok(None);
            }
            // The store requires an acting member: the sender, or the conversation's owner.
            if let Some(sender) = sender
                && view.role_of(&sender, &conversation)?.is_some()
            {
                return Ok(Some(Some(sender)));
            }
            // A conversation that users joined by themselves may have no owner.
            let any = view.members_after(&conversation, None, 1)?.pop().map(|(user, _)| user);
            Ok(Some(view.owner(&conversation)?.or(any)))
        });
        let not_found = |what: &str| error(ErrorCode::NotFound, what);
        let user = found.await?.ok_or_else(|| not_found("message not found"))?;
        let user =
            user.ok_or_else(|| not_found("no user remains who could recall this message"))?;
        let recall = build!(Recall { conversation: id.into(), seq, client_id: unique_key() });
        let applied = self.as_user(user, recall).await?.applied;
        tracing::info!(by = by.user.as_str(), conversation = id, seq, "recalled a message");
        Ok(Deleted { deleted: true, applied })
    }
}
