//! One attempt to notify a device: the request, its counts and health, and the removal of a dead token.

use roost_cluster::SubmitError;
use roost_protocol::ErrorBody;
use roost_storage::command::{Command, Condition, Rejection};
use roost_storage::store::MetadataKey;

use super::notification::Notification;
use super::queue::Recipient;
use super::transport::{Failure, Transport};
use crate::PushSenders;
use crate::needs::errors::submit_error;
use crate::needs::notifications::push::PushToken;
use crate::needs::outbound::PUSH;
use crate::needs::settings;

/// Makes one request through the sender `name`.
pub(super) async fn make(
    service: &PushSenders,
    (name, transport): (&str, &Transport),
    (to, token): (Recipient, &str),
    notification: &Notification,
) -> Result<(), Failure> {
    let monitor = service.health().of(PUSH, name);
    let result = transport.send(token, notification).await;
    let (outcome, problem) = match &result {
        Ok(()) => ("delivered", None),
        Err(Failure::InvalidToken(_, at_ms)) => {
            let removed = remove_token(service, to.clone(), (token, name), *at_ms).await;
            (if removed.map_err(|why| why.message)? { "removed" } else { "dropped" }, None)
        }
        Err(Failure::Refused(why)) => ("dropped", Some(why)),
        Err(Failure::Credentials(why) | Failure::Temporary(why, _) | Failure::Deferred(why, _)) => {
            ("failed", Some(why))
        }
    };
    service.metrics.outbound.push.add(name, outcome, 1);
    monitor.device(&transport.destination(token), to, problem.cloned());
    result
}

/// Removes a device's token if, when that is applied, it still is this one for this sender, and was not registered after
/// `invalid_at_ms`. Returns whether it did.
async fn remove_token(
    service: &PushSenders,
    (user, device): Recipient,
    (token, name): (&str, &str),
    invalid_at_ms: Option<u64>,
) -> Result<bool, ErrorBody> {
    let key = MetadataKey::Device(user.clone(), device.clone());
    let value = service.reads.metadata(&key)?;
    let stored = settings::decode::<PushToken>(value.as_ref());
    if !stored.is_some_and(|it| it.token == token && it.service.as_deref() == Some(name)) {
        return Ok(false);
    }
    let command = match invalid_at_ms {
        Some(at_ms) => Command::ExpirePushToken { user, device, at_ms },
        None => Command::SetMetadata { about: key.clone(), value: None },
    };
    match service
        .propose(command.only_if(Condition::Metadata { about: key, value }), service.deadline())
        .await
    {
        Ok(_) => Ok(true),
        Err(SubmitError::Rejected(Rejection::Changed | Rejection::NotFound(_))) => Ok(false),
        Err(why) => Err(submit_error(&why)),
    }
}
