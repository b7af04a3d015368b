//! Orders appends to streaming messages through the leader. Each piece of text is added to the leader's copy first, so
//! all nodes show the same text.

use std::time::Duration;

use roost_cluster::TextRequest;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::Fault;
use roost_storage::store::View;
use tokio::time::{Instant, sleep, timeout_at};

use super::texts::{Key, offset_in};
use super::{may_still_write, streaming_message};
use crate::Service;
use crate::errors::error;
use crate::hub::registry::Hub;

/// Retry delay for reaching the leader.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Calls [`answer`] on the leader.
pub(super) async fn ask(
    service: &Service,
    key: &Key,
    request: TextRequest,
    deadline: Instant,
) -> Result<Option<String>, ErrorBody> {
    let silent = || error(ErrorCode::DeadlineExceeded, "the leader does not respond");
    let asking = async {
        while !service.leads() {
            match service.cluster.ask_text(key.clone(), request.clone()).await {
                Ok(text) => return Ok(text),
                // The piece may have been added, so no later refusal would be true.
                Err(_) if matches!(request, TextRequest::Extend { .. }) => return Err(silent()),
                Err(_) => sleep(RETRY_DELAY).await,
            }
        }
        let (hub, key) = (service.hub.clone(), key.clone());
        service.reads.view(move |view| answer(&hub, view, &key, &request)).await
    };
    timeout_at(deadline, Box::pin(asking)).await.map_err(|_| silent())?
}

/// Records a new term. Returns the cluster's time at which the present one was first noted here.
pub(super) fn record_term(service: &Service) -> u64 {
    if !service.cluster.has_started() {
        return u64::MAX;
    }
    let (term, mut last_term) = (service.cluster.status().term, service.hub.live.term.lock());
    last_term.take_if(|(noticed, _)| *noticed != term);
    last_term.get_or_insert_with(|| (term, service.cluster.unix_ms())).1
}

/// `None` if the message is not streaming, or if a piece follows a gap, exceeds a limit or may no longer be written.
pub(crate) fn answer(
    hub: &Hub,
    view: &View<'_>,
    key: &Key,
    request: &TextRequest,
) -> Result<Option<String>, Fault> {
    let Some(message) = streaming_message(view, key, view.shown_ms())? else { return Ok(None) };
    // The sender may have been muted while the filter was asked.
    if matches!(request, TextRequest::Extend { .. })
        && !may_still_write(hub, view, &message.sender, &key.0, true)?
    {
        return Ok(None);
    }
    let mut texts = hub.live.texts.lock();
    let from = match request {
        TextRequest::Extend { offset, piece: chunk } => {
            let Some(offset) = offset_in(&message, *offset) else { return Ok(None) };
            let chunk = if texts.is_held(key, &message) { "" } else { chunk };
            texts.append(&key.0, &message, (offset, chunk)).ok().and(usize::try_from(offset).ok())
        }
        TextRequest::Hold => texts.hold(&key.0, &message).ok().map(|()| 0),
        _ => Some(0),
    };
    Ok(from.and_then(|from| texts.text(key, &message)?.get(from..)).map(str::to_owned))
}
