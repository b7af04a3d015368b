//! A push registration is an access, and depends on the token that made it.
//!
//! It ends when that token or its issuer is revoked, or a key of theirs retired. Only a new registration follows, since the old
//! one may be a thief's. When a person's sign-in merely runs out, the device gets a notice without content until its next
//! sign-in. The expiry of other tokens ends nothing.

use std::sync::Arc;

use bytes::Bytes;
use roost_api::users::MAX_TOKEN_TTL_S;
use roost_config::auth::{Credential, KeyHash, Rights};
use roost_protocol::ErrorBody;
use roost_storage::command::{Command, Condition};
use roost_storage::devices::DeviceKind;
use roost_storage::model::{DeviceId, UserId};
use roost_storage::store::{MetadataKey, View};
use roost_storage::users::SignInChange;
use roost_storage::{Fault, version};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::push::Notice;
use crate::Service;
use crate::revocations::Issued;
use crate::settings::active::{self, Active};
use crate::settings::change::encode;
use crate::settings::decode;
use crate::users::providers::has_account;

/// The field that marks a notice without content.
pub const SIGN_IN_REQUIRED: &str = "sign_in_required";
/// The other fields of such a notice.
const ADDRESS_FIELDS: [&str; 6] = ["id", "kind", "user", "device", "token", "service"];
/// For how long after its sign-in's end a device gets those notices.
const NOTICE_MS: u64 = MAX_TOKEN_TTL_S * 1_000;

/// The record beside a push token, which is stored as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PushAccess {
    issued: Issued,
    /// Whether revoking all user tokens ends it.
    is_user_token: bool,
    /// Whether its key is a provider's. Those are replaced as a routine, so that counts as the end of a sign-in.
    is_providers: bool,
    /// When a person's sign-in ends, in milliseconds since the Unix epoch.
    ends_ms: Option<u64>,
}

impl PushAccess {
    pub(super) fn of(token: &Credential, now_ms: u64) -> Self {
        Self {
            issued: Issued::by(token, now_ms),
            is_user_token: token.signed_by_cluster_ms().is_some() || token.rights > Rights::User,
            is_providers: token.provider().is_some() && token.rights == Rights::User,
            ends_ms: token.sign_in().map(|_| token.expires_at_ms),
        }
    }

    pub(super) fn command(
        &self,
        (user, device): (&UserId, &DeviceId),
        token: Bytes,
    ) -> Result<Command, ErrorBody> {
        let change = SignInChange::Push { device: device.clone(), token, access: encode(self)? };
        Ok(Command::SignIn { user: user.clone(), change })
    }

    /// What it becomes when its device has a later token, if that changes it.
    fn renewed(self, later: Self) -> Option<Self> {
        if self.is_providers && later.is_providers {
            return (later.issued.by != self.issued.by).then_some(later);
        }
        let is_extended = self.ends_ms? < later.ends_ms.unwrap_or(u64::MAX);
        is_extended.then_some(Self { ends_ms: later.ends_ms, ..self })
    }
}

/// What a push registration may receive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    Valid,
    /// Only notices without content.
    RunOut,
    /// Nothing, until its device signs in again.
    Dormant,
    Revoked,
}

/// The keys, revocations and time by which registrations are judged.
#[derive(Debug, Clone)]
pub struct Judge {
    settings: Arc<Active>,
    keys: Vec<KeyHash>,
    now_ms: u64,
}

impl Judge {
    pub fn new(service: &Service) -> Result<Self, ErrorBody> {
        let settings = active::load(service)?;
        Ok(Self {
            settings,
            keys: service.auth.verifier.accepted_keys(),
            now_ms: service.unix_ms(),
        })
    }

    pub(crate) fn standing(
        &self,
        view: &View<'_>,
        user: &UserId,
        device: &DeviceId,
    ) -> Result<Standing, Fault> {
        let access = match decode(view.push_access(user, device)?.as_ref()) {
            Some(access) => access,
            None => self.assumed_access(view, user, device)?,
        };
        let PushAccess { issued, is_user_token, is_providers, ends_ms } = access;
        let revocations = &self.settings.revocations;
        let has_keys = issued.by.keys.iter().all(|key| self.keys.contains(key));
        let is_revoked = revocations.ends(&issued)
            || is_user_token && revocations.check_user_token(issued.at_ms).is_err()
            || !has_keys && !is_providers;
        Ok(match ends_ms.and_then(|ends_ms| self.now_ms.checked_sub(ends_ms)) {
            _ if is_revoked => Standing::Revoked,
            None if has_keys => Standing::Valid,
            Some(NOTICE_MS..) => Standing::Dormant,
            _ => Standing::RunOut,
        })
    }

    /// For a registration from before version 22. The chat page repeats it at each connection, so a sign-in at the provider
    /// has begun before it. Its issuer is unknown, so any later revocation of a name counts as the end of its sign-in.
    fn assumed_access(
        &self,
        view: &View<'_>,
        user: &UserId,
        device: &DeviceId,
    ) -> Result<PushAccess, Fault> {
        let at_ms = view.push_token_time(user, device)?.unwrap_or(0);
        let mut ends_ms = None;
        if let Some(provider) = &self.settings.sign_in_provider
            && has_account(view, user)?
            && view.device(user, device)?.is_some_and(|it| it.kind == DeviceKind::Web)
        {
            ends_ms = Some(at_ms + provider.session_ms);
        }
        let revoked_ms = self.settings.revocations.last_name_ms().filter(|ms| at_ms <= *ms);
        let ends_ms = ends_ms.into_iter().chain(revoked_ms).min();
        let issued = Issued { by: Default::default(), at_ms };
        Ok(PushAccess { issued, is_user_token: true, is_providers: false, ends_ms })
    }

    /// A notification as far as its device may receive it.
    pub(super) fn admit(
        &self,
        view: &View<'_>,
        mut notice: Notice,
    ) -> Result<Option<Notice>, Fault> {
        match (self.standing(view, &notice.user, &notice.device)?, &mut notice.event) {
            (Standing::Valid, _) => {}
            (Standing::RunOut, Value::Object(fields)) if !fields.contains_key("withdrawn") => {
                fields.retain(|name, _| ADDRESS_FIELDS.contains(&name.as_str()));
                fields.insert(SIGN_IN_REQUIRED.to_owned(), true.into());
                notice.expires_at_ms = None;
            }
            _ => return Ok(None),
        }
        Ok(Some(notice))
    }
}

/// Lets a device's registration last as long as its new sign-in. After a failure, its next connection does that.
pub async fn renew(service: &Service, token: &Credential, device: &DeviceId) {
    if let Ok(Some(command)) = renewal(service, token, device)
        && let Err(why) = service.propose(command, service.deadline()).await
    {
        tracing::debug!(%why, "a push registration was not renewed");
    }
}

fn renewal(
    service: &Service,
    token: &Credential,
    device: &DeviceId,
) -> Result<Option<Command>, ErrorBody> {
    let user = &token.user;
    let about = MetadataKey::Device(user.clone(), device.clone());
    let record = service.reads.metadata(&about)?;
    let Some(record) = record.filter(|_| service.version() >= version::SAFE_DEFAULTS) else {
        return Ok(None);
    };
    let later = PushAccess::of(token, service.unix_ms());
    let stored = service.reads.read_inline(|view| view.push_access(user, device))?;
    let renewed = match decode::<PushAccess>(stored.as_ref()) {
        Some(access) => access.renewed(later),
        None => Some(later),
    };
    let Some(renewed) = renewed else { return Ok(None) };
    let judge = Judge::new(service)?;
    // Setting the token again would take it back from another device.
    let has_ended = service.reads.read_inline(|view| {
        Ok(view.is_push_token_taken(user, device, &record)?
            || judge.standing(view, user, device)? == Standing::Revoked)
    })?;
    let command = renewed.command((user, device), record.clone())?;
    Ok((!has_ended).then(|| command.only_if(Condition::Metadata { about, value: Some(record) })))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_does_not_change() {
        let text = r#"{"issued":{"by":{"keys":[1],"issuers":[[2,3]]},"at_ms":4},"is_user_token":true,"is_providers":false,"ends_ms":5}"#;
        assert_eq!(encode(&serde_json::from_str::<PushAccess>(text).unwrap()).unwrap(), text);
    }
}
