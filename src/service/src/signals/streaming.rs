//! Handlers for streaming messages, whose text arrives in pieces: `append` adds a piece, and `partial` reads the text so
//! far.

use roost_cluster::TextRequest;
use roost_protocol::limits::MAX_BODY_BYTES;
use roost_protocol::{Append, Appended, ErrorBody, ErrorCode, Partial, PartialText, Reason, build};
use roost_storage::Fault;
use roost_storage::messages::{Message, Progress};
use roost_storage::model::UserId;
use roost_storage::store::View;
use tokio::time::sleep_until;

use super::leader;
use super::relay::{self, TextUpdate};
use super::texts::{Key, LimitReached, new_suffix, position};
use crate::convert::conversation_id;
use crate::errors::{OVERLOADED_RETRY_MS, error};
use crate::filter;
use crate::policies::rates::Allowance;
use crate::reads::{check_reader, shown_ms};
use crate::requests::query::{Query, Reader};
use crate::settings::active;

/// The message that a member's request names.
fn message_for(
    view: &View<'_>,
    user: &UserId,
    (conversation, seq): &Key,
    clock_ms: u64,
) -> Result<Result<Message, ErrorBody>, Fault> {
    if let Err(why) = check_reader(view, conversation, Some(user))? {
        return Ok(Err(why));
    }
    let message = view.message(conversation, Some(user), *seq, shown_ms(view, clock_ms))?;
    Ok(message.ok_or_else(|| error(ErrorCode::NotFound, "message not found")))
}

/// The message that a user may append to.
async fn appendable_message(
    by: &Reader<'_>,
    key: &Key,
    restarted_at_ms: Option<u64>,
) -> Result<Message, ErrorBody> {
    let (user, key, clock_ms) = (by.user.clone(), key.clone(), by.service.cluster.unix_ms());
    let is_privileged = by.is_privileged;
    let found = by.service.reads.view(move |view| {
        if let Some(why) = view.why_not_write_as(&user, &key.0, clock_ms, is_privileged)? {
            return Ok(Err(super::refused(why)));
        }
        Ok(match message_for(view, &user, &key, clock_ms)? {
            Ok(message) if message.sender != user => {
                Err(error(ErrorCode::Forbidden, "this message is somebody else's"))
            }
            Ok(message)
                if message.progress() == Progress::Streaming
                    && message.restarted_at_ms() != restarted_at_ms =>
            {
                Err(error(
                    ErrorCode::Forbidden,
                    "this reply was restarted: a piece needs its `edited_at_ms`",
                )
                .because(Reason::ReplyRestarted))
            }
            Ok(message) => view
                .why_not_streaming(&key.0, &message)?
                .map(super::refused)
                .map_or(Ok(message), Err),
            refused => refused,
        })
    });
    found.await?
}

fn limit_error(_: LimitReached) -> ErrorBody {
    let message = "too much text is streaming at once; finish the message with `edit`";
    error(ErrorCode::Overloaded, message).after_ms(OVERLOADED_RETRY_MS)
}

/// Submits a text, whose first `existing_len` bytes are already accepted, to the filter and then the leader. Returns the
/// leader's resulting text and its offset.
async fn extend(
    by: &Reader<'_>,
    key: &Key,
    message: &Message,
    (text, existing_len): (&str, usize),
) -> Result<(usize, String), ErrorBody> {
    let (service, settings) = (by.service, active::load(by.service)?);
    let filter = settings.filter.as_ref().filter(|set| by.device.is_some() || set.back_ends);
    if let Some(filter) = filter {
        if by.device.is_some() {
            sleep_until(service.filter.pace.reserve(&by.user, Some(key))?).await;
        }
        let rewrite =
            filter::check_stream_text(service, filter, (&key.0, message), text, true).await?;
        if rewrite.is_some_and(|rewrite| rewrite.body != text) {
            return Ok((existing_len, String::new()));
        }
    }
    // Send filtered text whole, so that no node appends it to a different prefix. A new leader may also lack the prefix.
    for from in filter.is_none().then_some(existing_len).into_iter().chain([0]) {
        let request = TextRequest::Extend {
            offset: position(message.restarted_at_ms(), from as u64),
            piece: text[from..].to_owned(),
        };
        if let Some(accepted) = leader::ask(service, key, request, by.deadline).await? {
            return Ok((from, accepted));
        }
    }
    active::fresh(service, by.deadline).await?;
    appendable_message(by, key, message.restarted_at_ms()).await.and(Err(limit_error(LimitReached)))
}

/// Counts a device's new text as stored, since an interrupted message keeps it.
async fn extend_within_limits(
    by: &Reader<'_>,
    key: &Key,
    message: &Message,
    (text, existing_len): (&str, usize),
) -> Result<(usize, String), ErrorBody> {
    let Some(device) = &by.device else {
        return extend(by, key, message, (text, existing_len)).await;
    };
    let (service, bytes) = (by.service, (text.len() - existing_len) as u64);
    let taken = service.meter(&device.lease, &[Allowance::Bytes.times(bytes)]).await?;
    let result = extend(by, key, message, (text, existing_len)).await;
    match &result {
        Ok(_) => {
            service.hub.usage.streamed(&by.user, bytes);
            taken.iter().for_each(|taken| service.keep(taken));
        }
        // The leader may have the text.
        Err(why) if why.code.outcome_unknown() => {}
        Err(_) => taken.iter().for_each(|taken| service.refund(taken)),
    }
    result
}

impl Query for Append {
    /// # Errors
    /// What a `send` there would be refused with, also by the filter; `forbidden` if the message was stopped, and
    /// `bad_request` if it has ended otherwise.
    async fn answer(self, by: Reader<'_>) -> Result<Appended, ErrorBody> {
        by.catch_up(None).await?;
        let key = (conversation_id(&self.conversation)?, self.seq);
        if !self.body.is_empty() || self.edited_at_ms.is_some() {
            // A mute, a stop, a restart or a filter may have been acknowledged at another node.
            active::fresh(by.service, by.deadline).await?;
        }
        let (message, texts) =
            (appendable_message(&by, &key, self.edited_at_ms).await?, &by.service.hub.live.texts);
        let text = texts.lock().text(&key, &message).map(str::to_owned);
        let mut text = text.unwrap_or_else(|| String::from_utf8_lossy(&message.body).into_owned());
        let existing_len = text.len();
        text.push_str(new_suffix(existing_len, (self.offset, &self.body)));
        if text.len() > MAX_BODY_BYTES {
            let message = format!("the text would be longer than {MAX_BODY_BYTES} bytes");
            return Err(error(ErrorCode::TooLarge, message));
        }
        let publish = |from: usize, chunk: &str| {
            let offset =
                texts.lock().append(&key.0, &message, (from as u64, chunk)).map_err(limit_error)?;
            let update = TextUpdate {
                user: by.user.clone(),
                device: by.device.as_ref().map(|session| session.device.clone()),
                offset: from as u64,
            };
            relay::grew(by.service, &key, &update);
            Ok(build!(Appended { offset }))
        };
        if text.len() == existing_len {
            return publish(existing_len, "");
        }
        match Box::pin(extend_within_limits(&by, &key, &message, (&text, existing_len))).await {
            Ok((from, chunk)) => publish(from, &chunk),
            // A rate-limited sender must not time out as inactive.
            Err(why) if why.code == ErrorCode::RateLimited => {
                publish(existing_len, "").and(Err(why))
            }
            Err(why) => Err(why),
        }
    }
}

impl Query for Partial {
    /// # Errors
    /// Those of `history`; `not_found` for a message that it would not show.
    async fn answer(self, by: Reader<'_>) -> Result<PartialText, ErrorBody> {
        by.catch_up(None).await?;
        let Reader { service, user, .. } = by;
        let key = (conversation_id(&self.conversation)?, self.seq);
        // Before the message, which may end in between: a text is dropped only after that.
        let text =
            service.hub.live.texts.lock().newest(&key).map(|(run, text)| (run, text.to_owned()));
        let clock_ms = service.cluster.unix_ms();
        let message =
            service.reads.view(move |view| message_for(view, &user, &key, clock_ms)).await??;
        let mut answer = PartialText::default();
        answer.streaming = message.progress() == Progress::Streaming;
        answer.edited_at_ms = message.restarted_at_ms();
        answer.body = match text {
            Some((run, text)) if answer.streaming && run == answer.edited_at_ms => text,
            _ => String::from_utf8_lossy(&message.body).into_owned(),
        };
        Ok(answer)
    }
}
