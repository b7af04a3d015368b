//! Sending a message.

use roost_api::conversations::SendRequest;
use roost_protocol::limits::{MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_MENTIONS};
use roost_protocol::{ErrorBody, FileRef, SendMessage, Sent, Target, build};
use roost_storage::bots::{Answer, FullAnswer};
use roost_storage::command::Command;
use roost_storage::messages::{Extras, PostRequest, Progress, Tone};
use roost_storage::version;
use serde_json::{Value, json};

use super::{body_field, message_body, without_bot_mark};
use crate::convert::{client_id, conversation_id, user_id, user_ids};
use crate::errors::{bad_request, field};
use crate::filter::question::Content;
use crate::limits::{check_bytes, check_count, check_message_data, check_text};
use crate::requests::write::{Encoder, Write};
use crate::retention::check_ttl;
use crate::{Backend, Service, files};
use roost_storage::messages::SYSTEM_SENDER;

/// Validates a send, and converts it to the store's types.
pub fn validate(send: &SendMessage) -> Result<FullAnswer, ErrorBody> {
    let files = files::parse_refs(&send.files)?;
    if send.streaming && (send.body.text().is_none() || send.system) {
        return Err(bad_request("a `streaming` message is text, and no `system` message"));
    }
    check_bytes("body", send.body.len(), MAX_BODY_BYTES)?;
    check_text("content_type", send.content_type.as_deref(), MAX_CONTENT_TYPE_BYTES)?;
    send.ttl_ms.map_or(Ok(()), check_ttl)?;
    let answer = Answer {
        target: match &send.target {
            Target::Conversation(id) => {
                roost_storage::messages::Target::Conversation(conversation_id(id)?)
            }
            Target::User(id) => roost_storage::messages::Target::User(user_id(id)?),
        },
        client_id: client_id(&send.client_id)?,
        body: send.body.clone().into_bytes(),
        content_type: send.content_type.clone(),
        ttl_ms: send.ttl_ms,
    };
    check_count("mentions", send.mentions.len(), MAX_MENTIONS)?;
    check_message_data(&send.data)?;
    let extras = Extras {
        reply_to: send.reply_to,
        mentions: field("mentions", user_ids(&send.mentions))?,
        mention_all: send.mention_all,
        data: without_bot_mark(send.data.clone()),
        tone: tone(send.system, send.notify, send.silent),
        files,
        thread: send.thread,
        progress: if send.streaming { Progress::Streaming } else { Progress::Whole },
        ..Extras::default()
    };
    Ok(FullAnswer { answer, extras })
}

pub(crate) fn tone(system: bool, notify: bool, silent: bool) -> Tone {
    match system {
        true if notify => Tone::Notice,
        true => Tone::System,
        false if silent => Tone::Silent,
        false => Tone::Normal,
    }
}

impl Write for SendMessage {
    fn encode(&self, by: &Encoder<'_>) -> Result<Command, ErrorBody> {
        let FullAnswer { answer, extras } = validate(self)?;
        let Answer { mut target, client_id, body, content_type, ttl_ms } = answer;
        let (user, attempt) = (by.user.clone(), by.attempt);
        // Until all nodes are upgraded, only this command leaves earlier messages unread.
        let keeps_unread = self.keep_unread && by.version < version::SAFE_DEFAULTS;
        if by.rewrite.is_none() && !keeps_unread && extras == Extras::default() {
            return Ok(Command::Send {
                sender: user,
                target,
                client_id,
                attempt,
                body,
                content_type,
                ttl_ms,
            });
        }
        if self.system {
            target = roost_storage::messages::Target::Announcement(target.conversation(&user));
        }
        let post = |asked, body, content_type| {
            let payload = PostRequest::Message { target, body, content_type, ttl_ms, extras };
            match keeps_unread {
                true => Command::PostKeepingUnread { user, client_id, attempt, asked, payload },
                false => Command::Post { user, client_id, attempt, asked, payload },
            }
        };
        let Some(rewrite) = by.rewrite else { return Ok(post(None, body, content_type)) };
        // A retry is recognized by what the user sent.
        let original = post.clone()(None, body, content_type.clone()).fingerprint();
        Ok(post(original, rewrite.body.clone(), rewrite.content_type.clone().or(content_type)))
    }
}

impl Content for SendMessage {
    fn is_visible(&self) -> bool {
        true
    }

    fn filter_payload(&self) -> Value {
        let target = match &self.target {
            Target::Conversation(id) => ("conversation", id),
            Target::User(id) => ("to", id),
        };
        let (body_key, body) = body_field(self.body.as_bytes());
        json!({
            "client_id": self.client_id, target.0: target.1, body_key: body, "content_type": self.content_type,
            "ttl_ms": self.ttl_ms, "thread": self.thread, "reply_to": self.reply_to,
            "mentions": (!self.mentions.is_empty()).then_some(&self.mentions),
            "mention_all": self.mention_all.then_some(true),
            "data": (!self.data.is_empty()).then_some(&self.data),
            "streaming": self.streaming.then_some(true),
            "silent": (self.silent && !self.system).then_some(true),
            "system": self.system.then_some(true),
        })
    }

    fn files(&self) -> &[FileRef] {
        &self.files
    }
}

impl Service {
    /// Sends a message on behalf of a member, or a system message in any name.
    pub async fn send_message(
        &self,
        _: &Backend,
        id: &str,
        request: SendRequest,
    ) -> Result<Sent, ErrorBody> {
        let sender = request.sender.as_deref().or(request.system.then_some(SYSTEM_SENDER));
        let sender =
            field("sender", user_id(sender.ok_or_else(|| bad_request("`sender` is missing"))?))?;
        if request.notify && (request.silent || !request.system) {
            return Err(bad_request("`notify` is for `system` messages that are not `silent`"));
        }
        let needs_no_body =
            (request.streaming || !request.files.is_empty()) && request.body_base64.is_none();
        let body = request.body.or_else(|| needs_no_body.then(String::new));
        let message = build!(SendMessage {
            target: Target::Conversation(id.into()),
            client_id: request.client_id,
            body: message_body(body, request.body_base64)?,
            content_type: request.content_type,
            ttl_ms: request.ttl_ms,
            reply_to: request.reply_to,
            mentions: request.mentions,
            mention_all: request.mention_all,
            data: request.data,
            silent: request.silent,
            files: request.files,
            thread: request.thread,
            streaming: request.streaming,
            keep_unread: request.keep_unread,
            system: request.system,
            notify: request.notify,
        });
        self.as_user(sender, message).await
    }
}

#[cfg(test)]
mod tests {
    use roost_protocol::ErrorCode;
    use roost_storage::messages::MAX_TTL_MS;

    use super::*;

    fn refusal(bytes: usize, ttl_ms: Option<u64>) -> Option<ErrorCode> {
        let send = build!(SendMessage {
            target: Target::User("bob".into()),
            client_id: "1".into(),
            body: vec![b'x'; bytes].into(),
            ttl_ms
        });
        validate(&send).err().map(|why| why.code)
    }

    #[test]
    fn a_body_has_a_limit() {
        assert_eq!(refusal(MAX_BODY_BYTES, None), None);
        assert_eq!(refusal(MAX_BODY_BYTES + 1, None), Some(ErrorCode::TooLarge));
    }

    #[test]
    fn a_lifetime_is_neither_zero_nor_endless() {
        for ttl_ms in [0, MAX_TTL_MS + 1, u64::MAX] {
            assert_eq!(refusal(0, Some(ttl_ms)), Some(ErrorCode::BadRequest));
        }
        assert_eq!(refusal(0, Some(MAX_TTL_MS)), None);
    }
}
