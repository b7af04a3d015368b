//! Logout without a token.
//!
//! A phone that logs out offline must not keep its user's token, yet the device has to be removed later. It keeps a logout
//! key instead, which names one registration of one device and can only remove that.

use roost_api::Deleted;
use roost_cluster::SubmitError;
use roost_config::auth::Credential;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::{Command, Condition, Ground, Rejection};
use roost_storage::model::{DeviceId, SettingId, UserId};
use roost_storage::store::MetadataKey;
use roost_storage::version;
use serde::{Deserialize, Serialize};

use crate::errors::{error, submit_error};
use crate::revocations::Issued;
use crate::settings::active;
use crate::settings::change::change_metadata;
use crate::signing::SigningKey;
use crate::{Service, settings};

/// What a logout key names. Clients store keys indefinitely, so this encoding must not change.
#[derive(Serialize, Deserialize)]
struct Registration {
    user: UserId,
    device: DeviceId,
    at_ms: u64,
}

/// Unlike the key of file URLs, this one survives a restore, as the devices do.
pub(crate) fn key_setting() -> MetadataKey {
    MetadataKey::Setting(SettingId::new("logout-key").expect("a short name"))
}

impl Service {
    /// `None` while the cluster cannot create its signing key. The device connects anyway, and asks again next time.
    pub(super) async fn logout_key(
        &self,
        token: &Credential,
        device: &DeviceId,
        has_leader: bool,
    ) -> Option<String> {
        let user = &token.user;
        let key = match has_leader {
            true => SigningKey::get_or_create(self, key_setting()).await.ok()?,
            false => settings::read(self, key_setting()).await.ok()??,
        };
        let at_ms = self.reads.device(user, device).ok()??.registered_at_ms;
        let registration = Registration { user: user.clone(), device: device.clone(), at_ms };
        // Earlier nodes refuse a key with more.
        if self.version() < version::SAFE_DEFAULTS {
            return Some(key.sign(&registration));
        }
        let mut issued = Issued::by(token, self.unix_ms());
        // Providers replace their keys as a routine, which must not undo a pending logout.
        if token.provider().is_some() {
            issued.by.keys.clear();
        }
        Some(key.sign(&(registration, issued)))
    }

    /// Removes the device that a logout key names. `deleted` is false if it was already gone.
    pub async fn logout(&self, key: &str) -> Result<Deleted, ErrorBody> {
        self.read_barrier().await?;
        let signer: Option<SigningKey> = settings::read(self, key_setting()).await?;
        let settings = active::load(self)?;
        let verify = |signer: SigningKey| match signer.verify::<(Registration, Issued)>(key) {
            Some((it, issued)) => issued.is_valid(self, &settings.revocations).then_some(it),
            None => signer.verify(key),
        };
        let Registration { user, device, at_ms } = signer.and_then(verify).ok_or_else(|| {
            error(
                ErrorCode::Forbidden,
                "this cluster did not issue this logout key, or has revoked it",
            )
        })?;
        let already_removed = || Ok(Deleted { deleted: false, applied: self.cluster.applied() });
        if self.reads.device(&user, &device)?.is_none_or(|it| it.registered_at_ms != at_ms) {
            return already_removed();
        }
        self.clear_superseded_push_tokens(&user, &device).await?;
        let command = Command::RemoveDevice { user: user.clone(), device: device.clone() };
        let grounds = vec![Ground::Registered(device, at_ms)];
        let command = command.only_if(Condition::Grounds { user, grounds });
        match self.submit(command, self.deadline()).await {
            Ok(committed) => Ok(Deleted { deleted: true, applied: committed.index }),
            Err(SubmitError::Rejected(Rejection::Changed | Rejection::NotFound(_))) => {
                already_removed()
            }
            Err(why) => Err(submit_error(&why)),
        }
    }

    /// Clears this device's push token from the user's earlier logins on the same phone, which would otherwise regain it.
    async fn clear_superseded_push_tokens(
        &self,
        user: &UserId,
        device: &DeviceId,
    ) -> Result<(), ErrorBody> {
        let (owner, device) = (user.clone(), device.clone());
        let superseded = self.reads.view(move |view| {
            let mut found = Vec::new();
            for (other, token) in view.device_metadata(&owner)? {
                if other != device
                    && view.push_token_holder(&owner, &token)?.as_ref() == Some(&device)
                {
                    found.push((other, token));
                }
            }
            Ok(found)
        });
        for (other, token) in superseded.await? {
            let key = MetadataKey::Device(user.clone(), other);
            change_metadata(self, key, |now| {
                Ok::<_, ErrorBody>((now.filter(|now| **now != token).cloned(), ()))
            })
            .await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_logout_key_stays_valid() {
        let signer: SigningKey = serde_json::from_value(vec![1; 32].into()).unwrap();
        let key = "AQNhbm4FcGhvbmUHJLXIlw2fDKDA9QZv7jEPd0TmyFUiaSIjiNJGy-DQulU";
        let Registration { user, device, at_ms } = signer.verify(key).unwrap();
        assert_eq!((user.as_str(), device.as_str(), at_ms), ("ann", "phone", 7));
    }
}
