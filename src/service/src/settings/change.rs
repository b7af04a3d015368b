//! Changes settings and other records by compare-and-swap, retrying on conflict.

use bytes::Bytes;
use roost_cluster::{Committed, SubmitError};
use roost_protocol::ErrorBody;
use roost_storage::command::{Command, Condition, Rejection};
use roost_storage::model::WebhookId;
use roost_storage::store::MetadataKey;
use roost_storage::webhooks::WebhookSettings;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout_at};

use super::{active, decode};
use crate::Service;
use crate::errors::{bad_request, submit_error};

/// A command and its precondition; `None` if nothing changes.
pub(crate) type Write = Option<(Command, Condition)>;

/// Calls `plan` on fresh state and submits its write, retrying on conflict.
///
/// It bypasses the command budget, so that an overloaded node still accepts a new rate limit. A node makes one change at
/// a time, which also reduces conflicts.
pub async fn update<R, E: From<ErrorBody>>(
    service: &Service,
    mut plan: impl FnMut() -> Result<(Write, R), E>,
) -> Result<R, E> {
    let deadline = service.deadline();
    let failed = |why: SubmitError| E::from(submit_error(&why));
    let guard = timeout_at(deadline, service.changing_settings.lock()).await;
    let _guard = guard.map_err(|_| failed(SubmitError::NotAvailable))?;
    service.cluster.read_barrier(deadline).await.map_err(failed)?;
    let conditional = || {
        let (write, output) = plan()?;
        Ok::<_, E>((write.map(|(command, condition)| command.only_if(condition)), output))
    };
    let output =
        compare_and_swap(service, deadline, conditional, |it| service.propose(it, deadline))
            .await?;
    // Token keys change here before the answer. If this fails, the change is committed all the same.
    let _ = active::load(service);
    Ok(output)
}

/// Submits the command of `plan`, which reads this node's state, and waits until this node shows the result. While `apply`
/// rejects it as `Changed`, it plans again on fresh state, until the deadline.
pub async fn compare_and_swap<R, E: From<ErrorBody>, F>(
    service: &Service,
    deadline: Instant,
    mut plan: impl FnMut() -> Result<(Option<Command>, R), E>,
    submit: impl Fn(Command) -> F,
) -> Result<R, E>
where
    F: Future<Output = Result<Committed, SubmitError>>,
{
    let failed = |why: SubmitError| E::from(submit_error(&why));
    loop {
        let (command, output) = plan()?;
        let Some(command) = command else { return Ok(output) };
        match submit(command.clone()).await {
            Ok(done) => {
                let _ = service.cluster.wait_applied(done.index, deadline).await;
                return Ok(output);
            }
            Err(SubmitError::Rejected(Rejection::Changed)) => {
                service.cluster.read_barrier(deadline).await.map_err(failed)?;
            }
            // A command that is repeated after a change of leader may conflict with its own first attempt.
            Err(SubmitError::DeadlineExceeded)
                if service.cluster.read_barrier(deadline).await.is_ok()
                    && is_applied(service, command.unguarded()) =>
            {
                return Ok(output);
            }
            Err(why) => return Err(failed(why)),
        }
    }
}

/// Whether the state already reflects a command.
fn is_applied(service: &Service, command: &Command) -> bool {
    match command {
        Command::SetMetadata { about, value } => {
            service.reads.metadata(about).is_ok_and(|now| now == *value)
        }
        Command::SetWebhook { id, settings, after: None } => {
            webhook(service, id).as_ref() == Some(settings)
        }
        Command::RemoveWebhook { id } => webhook(service, id).is_none(),
        _ => false,
    }
}

/// Replaces a metadata record with the result of `change`; `None` means absent.
pub async fn change_metadata<R, E: From<ErrorBody>>(
    service: &Service,
    key: MetadataKey,
    mut change: impl FnMut(Option<&Bytes>) -> Result<(Option<Bytes>, R), E>,
) -> Result<R, E> {
    update(service, || {
        let old = service.reads.metadata(&key)?;
        let (new, output) = change(old.as_ref())?;
        Ok((swap(&key, old, new), output))
    })
    .await
}

/// The compare-and-swap of a metadata record from `old` to `new`.
pub(crate) fn swap(key: &MetadataKey, old: Option<Bytes>, new: Option<Bytes>) -> Write {
    (old != new).then(|| {
        let command = Command::SetMetadata { about: key.clone(), value: new };
        (command, Condition::Metadata { about: key.clone(), value: old })
    })
}

/// Changes a setting that is stored as JSON, in place; `None` is no setting.
pub async fn change<T: Serialize + DeserializeOwned, R, E: From<ErrorBody>>(
    service: &Service,
    key: MetadataKey,
    mut change: impl FnMut(&mut Option<T>) -> Result<R, E>,
) -> Result<R, E> {
    change_metadata(service, key, |old| {
        let mut value = decode(old);
        let output = change(&mut value)?;
        Ok((value.as_ref().map(encode).transpose()?, output))
    })
    .await
}

/// A setting as it is stored.
pub fn encode<T: Serialize>(value: &T) -> Result<Bytes, ErrorBody> {
    serde_json::to_vec(value).map(Bytes::from).map_err(|why| bad_request(why.to_string()))
}

/// Replaces a webhook's settings with the result of `change`, which may also move its cursor.
pub async fn change_webhook<R, E: From<ErrorBody>>(
    service: &Service,
    id: &WebhookId,
    mut change: impl FnMut(Option<WebhookSettings>) -> Result<(WebhookSettings, Option<u64>, R), E>,
) -> Result<R, E> {
    update(service, || {
        let old = webhook(service, id);
        let (settings, after, output) = change(old.clone())?;
        let command = Command::SetWebhook { id: id.clone(), settings, after };
        let condition = Condition::Webhook { id: id.clone(), settings: old.map(Box::new) };
        Ok((Some((command, condition)), output))
    })
    .await
}

/// A webhook's settings, as this node has them.
pub(crate) fn webhook(service: &Service, id: &WebhookId) -> Option<WebhookSettings> {
    let mut webhooks = service.cluster.store().feed().webhooks.into_iter();
    webhooks.find(|(known, _)| known == id).map(|(_, hook)| hook.settings)
}
