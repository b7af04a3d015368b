//! Attaches the text streamed so far to commands that end or report a streaming message. Until then, that text exists
//! only in the nodes' memory.

use bytes::Bytes;
use futures_util::future::join_all;
use roost_cluster::TextRequest;
use roost_protocol::ErrorBody;
use roost_protocol::limits::MAX_STREAMING_MS;
use roost_storage::command::{Actor, Command};
use roost_storage::messages::{Amendment, Message, PostRequest, Progress, Revision, StreamingEnd};
use tokio::time::Instant;

use super::texts::Key;
use super::{leader, streaming_message};
use crate::devices::session::DeviceSession;
use crate::settings::active;
use crate::{Service, filter};

/// An edit in its most general form, with the same fingerprint: its retry may take another form.
pub(crate) fn as_amendment(command: &Command) -> Option<StreamingEnd> {
    Some(match command {
        Command::Revise {
            user,
            conversation,
            seq,
            client_id,
            attempt,
            revision: Revision::Edit { body },
        }
        | Command::Post {
            user,
            client_id,
            attempt,
            payload: PostRequest::Edit { conversation, seq, body },
            ..
        } => StreamingEnd::new(Amendment {
            actor: Actor::User(user.clone()),
            conversation: conversation.clone(),
            seq: *seq,
            client_id: client_id.clone(),
            attempt: *attempt,
            asked: command.fingerprint(),
            body: Some(body.clone()),
            data: None,
            interrupts: false,
        }),
        Command::EndStreaming(end) => (**end).clone(),
        Command::EditVersion(edit) if !edit.restarts => edit.end.clone(),
        _ => return None,
    })
}

/// An edit that would end a streaming message.
fn as_streaming_end(command: &Command) -> Option<StreamingEnd> {
    as_amendment(command).filter(|end| end.edit.interrupts || end.edit.body.is_some())
}

/// Whether a command has to be [completed](complete).
pub(crate) fn is_needed(service: &Service, command: &Command) -> bool {
    // This node may not know yet that the message streams again.
    if as_streaming_end(command).is_some_and(|end| end.edit.interrupts) {
        return true;
    }
    let key = match command {
        Command::ReportMessage(report) => Some((report.conversation.clone(), report.seq)),
        _ => as_streaming_end(command).map(|end| (end.edit.conversation, end.edit.seq)),
    };
    key.is_some_and(|(id, seq)| {
        !matches!(
            service.cluster.store().try_view(|view| view.may_be_streaming(&id, seq)),
            Some(Ok(false))
        )
    })
}

/// Adds the text streamed so far to a command that needs it. A command that `apply` will reject is unchanged.
pub(crate) async fn complete(
    service: &Service,
    device: Option<&DeviceSession>,
    mut command: Command,
    deadline: Instant,
) -> Result<Command, ErrorBody> {
    if let Command::ReportMessage(report) = &mut command {
        let key = (report.conversation.clone(), report.seq);
        let texts = collect_texts(service, &key, TextRequest::Read, deadline).await?;
        report.so_far = longest_text(&texts).map(|text| text.to_owned().into());
    }
    let Some(mut end) = as_streaming_end(&command) else { return Ok(command) };
    let version = match &command {
        Command::EditVersion(edit) => edit.version.filter(|_| edit.follows.is_none()),
        _ => None,
    };
    let is_outdated = move |message: &Message| version.is_some_and(|it| it != message.version());
    let (id, seq) = (end.edit.conversation.clone(), end.edit.seq);
    let may_be_behind = service.reads.view(move |view| {
        Ok(view.conversation(&id)?.is_none_or(|it| it.tail < seq)
            || version.is_some()
                && view
                    .message(&id, None, seq, view.shown_ms())?
                    .is_some_and(|it| is_outdated(&it)))
    });
    if may_be_behind.await? || end.edit.interrupts {
        // An earlier write of this connection may be the message's start, and another node may have restarted it.
        if let Some(device) = device {
            drop(device.submitted.write().await);
        }
        active::fresh(service, deadline).await?;
    }
    let found = service.reads.view(move |view| {
        let Amendment { actor, conversation: id, seq, body, data, .. } = &end.edit;
        let Actor::User(user) = actor else {
            return Ok(
                streaming_message(view, &(id.clone(), *seq), view.shown_ms())?.map(|it| (end, it))
            );
        };
        let message = view.message(id, Some(user), *seq, view.shown_ms())?;
        let Some(message) = message.filter(|it| it.progress() == Progress::Streaming) else {
            return Ok(None);
        };
        let is_own = message.sender == *user;
        let is_allowed =
            (is_own || body.is_none() && data.is_none()) && view.may_stop(user, id, &message)?;
        end.is_final |= !is_own;
        Ok(is_allowed.then_some((end, message)))
    });
    // An earlier run's end must not freeze the text of the run that replaced it.
    let found = found.await?.filter(|(_, message)| !is_outdated(message));
    let Some((mut end, message)) = found else { return Ok(command) };
    compare(service, &mut end, &message, deadline).await?;
    let Command::EditVersion(edit) = &mut command else {
        return Ok(Command::EndStreaming(Box::new(end)));
    };
    edit.end = end;
    Ok(command)
}

/// Freezes a streaming message's text, and compares the final body with it. Without a body, the filtered text is used.
pub(super) async fn compare(
    service: &Service,
    end: &mut StreamingEnd,
    message: &Message,
    deadline: Instant,
) -> Result<(), ErrorBody> {
    let key = (end.edit.conversation.clone(), message.seq);
    let texts = collect_texts(service, &key, TextRequest::Hold, deadline).await?;
    let start = String::from_utf8_lossy(&message.body);
    let body = match &end.edit.body {
        Some(body) => body,
        None => end.so_far.insert(
            filter_text(service, &key, message, longest_text(&texts).unwrap_or(&start)).await?,
        ),
    };
    end.replaces_shown = texts.iter().any(|text| !body.starts_with(text.as_bytes()));
    // An unchanged start stays as it is stored: if it is not UTF-8, its text may be too long for a body.
    end.so_far.take_if(|text| !end.replaces_shown && *text == start.as_bytes());
    Ok(())
}

/// This node's text and the leader's, which continues all others. If the message is older than the leader's term, the
/// leader may lack pieces that members have seen, so the text of each node that answers follows.
async fn collect_texts(
    service: &Service,
    key: &Key,
    request: TextRequest,
    deadline: Instant,
) -> Result<Vec<String>, ErrorBody> {
    let own = service.hub.live.texts.lock().newest(key).map(|(run, text)| (run, text.to_owned()));
    let leader_text = leader::ask(service, key, request, deadline).await?;
    let (requested, since_ms) = (key.clone(), leader::record_term(service));
    let message = service
        .reads
        .view(move |view| streaming_message(view, &requested, view.shown_ms()))
        .await?;
    let own = own.filter(|(run, _)| message.as_ref().is_none_or(|it| it.restarted_at_ms() == *run));
    let mut texts = Vec::from_iter(own.map(|(_, text)| text).into_iter().chain(leader_text));
    if message.is_some_and(|it| it.streaming_since_ms() <= since_ms) {
        let ask = |peer| service.cluster.ask_shown(peer, key.clone());
        let answers = join_all(service.cluster.peers().into_iter().map(ask)).await;
        texts.extend(answers.into_iter().flatten().flatten());
    }
    Ok(texts)
}

fn longest_text(texts: &[String]) -> Option<&str> {
    texts
        .iter()
        .map(String::as_str)
        .reduce(|own, other| if other.starts_with(own) { other } else { own })
}

/// The streamed text to store: nothing if the filter rejects it as a final text.
async fn filter_text(
    service: &Service,
    key: &Key,
    message: &Message,
    text: &str,
) -> Result<Bytes, ErrorBody> {
    let settings = active::load(service)?;
    let verdict = match settings.filter.as_ref().filter(|_| !text.is_empty()) {
        Some(filter) => {
            filter::check_stream_text(service, filter, (&key.0, message), text, false).await
        }
        None => Ok(None),
    };
    match verdict {
        Ok(change) => Ok(change.map_or_else(|| text.to_owned().into(), |change| change.body)),
        Err(why)
            if why.retry
                && service.cluster.unix_ms().abs_diff(message.streaming_since_ms())
                    < MAX_STREAMING_MS =>
        {
            Err(why)
        }
        Err(_) => Ok(Bytes::new()),
    }
}
