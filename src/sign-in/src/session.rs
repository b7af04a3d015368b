//! The token of a person who has signed in, its renewal, and that person's devices.

use roost_api::Deleted;
use roost_api::sign_in::{OwnDevice, OwnDevices, SignedIn};
use roost_api::users::MAX_TOKEN_TTL_S;
use roost_config::auth::{Grant, Identity, KeyError, Provenance, Rights, SignInMethod};
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use roost_storage::command::Command;
use roost_storage::devices::DeviceKind;
use roost_storage::model::{DeviceId, UserId};

use super::settings::DEFAULT_SESSION_S;
use super::{binding, refuse};
use crate::SignIn;
use crate::needs::Authenticated;
use crate::needs::Lease;
use crate::needs::convert::device_id;
use crate::needs::devices::device_kind_out;
use crate::needs::errors::error;
use crate::needs::notifications;
use crate::needs::signers;

/// How long an invited device stays signed in without being used, in milliseconds.
pub(super) const INVITED_SESSION_MS: u64 = MAX_TOKEN_TTL_S * 1_000;

/// A sign-in to the chat.
pub(super) struct Session {
    pub(super) user: UserId,
    pub(super) device: DeviceId,
    pub(super) method: SignInMethod,
    pub(super) provenance: Provenance,
    pub(super) expires_at_ms: u64,
}

/// Checks whether a token that was issued at this time would be valid, by this node's state.
pub(super) fn check_access(
    service: &SignIn,
    (user, device): (&UserId, Option<&DeviceId>),
    rights: Rights,
    (issued_at_ms, provenance): (u64, Provenance),
) -> Result<Lease, ErrorBody> {
    let identity = Identity {
        user: user.clone(),
        device: device.cloned(),
        rights,
        expires_at_ms: u64::MAX,
        issued_at_ms: Some(issued_at_ms),
    };
    let lease = Lease::new(service.auth().verifier.vouch_for(identity, provenance));
    match lease.check_for_change(service) {
        Err(why) if why.code == ErrorCode::Unauthorized => {
            let why = format!("the user {:?}: {}", user.as_str(), why.message);
            Err(refuse(
                ErrorCode::Forbidden,
                &why,
                "Your access has ended. Ask your administrator for help.",
            )
            .because(Reason::AccessEnded))
        }
        checked => checked.map(|()| lease),
    }
}

fn signing_error(why: &KeyError) -> ErrorBody {
    tracing::error!(%why, "cannot sign a token");
    error(ErrorCode::Internal, "cannot sign a token")
}

impl Session {
    /// Registers the device, so that it can be signed out before it connects, and returns the token. A read barrier must have
    /// followed `now_ms`, so that no earlier sign-out is missed.
    pub(super) async fn sign(&self, service: &SignIn, now_ms: u64) -> Result<SignedIn, ErrorBody> {
        let Self { user, device, method, provenance, expires_at_ms } = self;
        check_access(service, (user, Some(device)), Rights::User, (now_ms, provenance.clone()))?;
        if *method == SignInMethod::Invitation {
            binding::bind_invited(service, user).await?;
        }
        if service.reads.device(user, device)?.is_none() {
            let (user, device, kind) = (user.clone(), device.clone(), DeviceKind::Web);
            service.commit(Command::RegisterDevice { user, device, kind }).await?;
        }
        let ttl_s = expires_at_ms.saturating_sub(now_ms) / 1_000;
        let grant =
            Grant { user: user.clone(), device: Some(device.clone()), rights: Rights::User, ttl_s };
        let signer = signers::signer(service).await?;
        let token = signer.mint_for_person(&grant, (*method, provenance.clone()), now_ms);
        let token = token.map_err(|why| signing_error(&why))?;
        if let Ok(credential) = service.auth().verifier.credential_at(&token, now_ms) {
            notifications::access::renew(service, &credential, device).await;
        }
        Ok(SignedIn {
            user: user.to_string(),
            token,
            expires_at_ms: (now_ms / 1_000 + ttl_s) * 1_000,
            renewable: *method == SignInMethod::Invitation,
        })
    }
}

/// An administrator's token which, like that of any console, cannot obtain a later one.
pub(super) async fn for_console(
    service: &SignIn,
    user: UserId,
    now_ms: u64,
) -> Result<SignedIn, ErrorBody> {
    let signer = signers::signer(service).await?;
    let parent =
        check_access(service, (&user, None), Rights::Admin, (now_ms, Provenance::default()))?;
    let grant = Grant { user, device: None, rights: Rights::Admin, ttl_s: DEFAULT_SESSION_S };
    Ok(SignedIn {
        user: grant.user.to_string(),
        token: signer.derive(&parent, &grant, now_ms).map_err(|why| signing_error(&why))?,
        expires_at_ms: (now_ms / 1_000 + DEFAULT_SESSION_S) * 1_000,
        ..Default::default()
    })
}

/// How the caller has signed in, and at which device. A backend's users are that backend's to manage.
pub(super) fn person(by: &Authenticated) -> Result<(SignInMethod, &DeviceId), ErrorBody> {
    let message = "only a person who has signed in to the chat page can do this";
    by.sign_in().zip(by.device.as_ref()).ok_or_else(|| error(ErrorCode::Forbidden, message))
}

impl SignIn {
    /// A later token for an invited device.
    pub async fn renew_sign_in(&self, by: &Authenticated) -> Result<SignedIn, ErrorBody> {
        let (method @ SignInMethod::Invitation, device) = person(by)? else {
            return Err(error(
                ErrorCode::Forbidden,
                "a provider's sign-in is renewed by signing in again",
            ));
        };
        let now_ms = self.unix_ms();
        self.read_barrier().await?;
        by.check_for_change(self)?;
        let (user, provenance) = (by.user.clone(), by.provenance(now_ms));
        let expires_at_ms = now_ms + INVITED_SESSION_MS;
        Session { user, device: device.clone(), method, provenance, expires_at_ms }
            .sign(self, now_ms)
            .await
    }

    /// The caller's devices.
    pub async fn own_devices(&self, by: &Authenticated) -> Result<OwnDevices, ErrorBody> {
        person(by)?;
        self.read_barrier().await?;
        let user = by.user.clone();
        let devices = self.reads.view(move |view| view.devices(&user)).await?;
        let devices = devices.into_iter().map(|(id, it)| OwnDevice {
            id: id.to_string(),
            kind: device_kind_out(it.kind),
            registered_at_ms: it.registered_at_ms,
            used_at_ms: it.used_at_ms,
        });
        Ok(OwnDevices { devices: devices.collect() })
    }

    /// Signs one of the caller's devices out.
    pub async fn sign_out_own_device(
        &self,
        by: &Authenticated,
        device: &str,
    ) -> Result<Deleted, ErrorBody> {
        let ((_, own), device) = (person(by)?, device_id(device)?);
        self.read_barrier().await?;
        by.check_for_change(self)?;
        // Each sign-out is stored, so it must concern a real device.
        if device != *own && self.reads.device(&by.user, &device)?.is_none() {
            return Ok(Deleted { deleted: false, applied: self.cluster().applied() });
        }
        let (_, applied) = self.revoke(by, by.user.clone(), Some(device)).await?;
        Ok(Deleted { deleted: true, applied })
    }
}
