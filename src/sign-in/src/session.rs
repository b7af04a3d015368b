//! The token of a person who has signed in, its renewal, and that person's devices.

use roost_api::Deleted;
use roost_api::sign_in::{OwnDevice, OwnDevices, SignedIn};
use roost_api::users::MAX_TOKEN_TTL_S;
use roost_config::auth::{Grant, Identity, KeyError, Provenance, Rights, SignInMethod};
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use roost_storage::command::Command;
use roost_storage::devices::DeviceKind;
use roost_storage::model::{DeviceId, UserId};

use super::oidc;
use super::settings::{self, DEFAULT_SESSION_S};
use super::{binding, refuse};
use crate::SignIn;
use crate::needs::Authenticated;
use crate::needs::Lease;
use crate::needs::admin::console_device;
use crate::needs::convert::device_id;
use crate::needs::devices::device_kind_out;
use crate::needs::errors::error;
use crate::needs::notifications;
use crate::needs::signers;
use roost_api::pages::WebPage;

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

/// The lease of a token that was issued at this time.
pub(super) fn lease_of(
    service: &SignIn,
    (user, device): (&UserId, Option<&DeviceId>),
    rights: Rights,
    (issued_at_ms, provenance): (u64, Provenance),
) -> Lease {
    let identity = Identity {
        user: user.clone(),
        device: device.cloned(),
        rights,
        expires_at_ms: u64::MAX,
        issued_at_ms: Some(issued_at_ms),
    };
    Lease::new(service.auth().verifier.vouch_for(identity, provenance))
}

/// Checks whether a token that was issued at this time would be valid, by this node's state.
pub(super) fn check_access(
    service: &SignIn,
    (user, device): (&UserId, Option<&DeviceId>),
    rights: Rights,
    issued: (u64, Provenance),
) -> Result<Lease, ErrorBody> {
    let lease = lease_of(service, (user, device), rights, issued);
    match lease.check_for_change(service) {
        Err(why) if why.code == ErrorCode::Unauthorized => {
            let reason =
                why.reason.filter(|it| *it == Reason::Suspended).unwrap_or(Reason::AccessEnded);
            let why = format!("the user {:?}: {}", user.as_str(), why.message);
            let advice = "Your access has ended. Ask your administrator for help.";
            Err(refuse(ErrorCode::Forbidden, &why, advice).because(reason))
        }
        checked => checked.map(|()| lease),
    }
}

fn signing_error(why: &KeyError) -> ErrorBody {
    tracing::error!(%why, "cannot sign a token");
    error(ErrorCode::Internal, "cannot sign a token")
}

/// Registers a device, so that it is listed as signed in, and can be signed out before it connects.
async fn register(service: &SignIn, user: &UserId, device: &DeviceId) -> Result<(), ErrorBody> {
    let access = service.reads.read_inline(|view| view.access(user))?;
    let known = service.reads.device(user, device)?;
    if known.is_none_or(|it| access.has_signed_out(&it)) {
        let kind = known.map_or(DeviceKind::Web, |it| it.kind);
        service
            .commit(Command::RegisterDevice { user: user.clone(), device: device.clone(), kind })
            .await?;
    }
    Ok(())
}

impl Session {
    /// Registers the device, and returns the token. A read barrier must have
    /// followed `now_ms`, so that no earlier sign-out is missed.
    pub(super) async fn sign(&self, service: &SignIn, now_ms: u64) -> Result<SignedIn, ErrorBody> {
        let Self { user, device, method, provenance, expires_at_ms } = self;
        check_access(service, (user, Some(device)), Rights::User, (now_ms, provenance.clone()))?;
        if *method == SignInMethod::Invitation {
            binding::bind_invited(service, user).await?;
        }
        register(service, user, device).await?;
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
            renewable_offline: *method == SignInMethod::Provider && service.is_site()?,
            credentials_not_asked: false,
        })
    }
}

/// An administrator's token which, like that of any console, cannot obtain a later one.
pub(super) async fn for_console(
    service: &SignIn,
    user: UserId,
    browser: Option<DeviceId>,
    now_ms: u64,
) -> Result<SignedIn, ErrorBody> {
    let signer = signers::signer(service).await?;
    let device = browser.clone().unwrap_or_else(console_device);
    let parent = check_access(
        service,
        (&user, Some(&device)),
        Rights::Admin,
        (now_ms, Provenance::default()),
    )?;
    if let Some(device) = &browser {
        register(service, &user, device).await?;
    }
    let grant =
        Grant { user, device: Some(device), rights: Rights::Admin, ttl_s: DEFAULT_SESSION_S };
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
    /// How long a provider's sign-in is renewed for, in milliseconds: only at a site, and while nobody can sign in again.
    async fn offline_session_ms(&self) -> Result<u64, ErrorBody> {
        let stored = settings::fresh(self).await?.filter(|_| self.is_site().unwrap_or(false));
        if let Ok((_, provider, endpoints)) = oidc::provider_of(stored.as_ref(), WebPage::Chat)
            && oidc::is_unreachable(self, endpoints).await?
        {
            return Ok(provider.session_s.unwrap_or(DEFAULT_SESSION_S) * 1_000);
        }
        Err(error(ErrorCode::Forbidden, "a provider's sign-in is renewed by signing in again"))
    }

    /// A later token for an invited device, or at a site whose provider is unreachable.
    pub async fn renew_sign_in(&self, by: &Authenticated) -> Result<SignedIn, ErrorBody> {
        let (method, device) = person(by)?;
        let session_ms = match method {
            SignInMethod::Invitation => INVITED_SESSION_MS,
            _ => self.offline_session_ms().await?,
        };
        let now_ms = self.unix_ms();
        self.read_barrier().await?;
        by.check_for_change(self)?;
        let (user, provenance) = (by.user.clone(), by.provenance(now_ms));
        let expires_at_ms = now_ms + session_ms;
        Session { user, device: device.clone(), method, provenance, expires_at_ms }
            .sign(self, now_ms)
            .await
    }

    /// The caller's devices.
    pub async fn own_devices(&self, by: &Authenticated) -> Result<OwnDevices, ErrorBody> {
        person(by)?;
        self.read_barrier().await?;
        let user = by.user.clone();
        let read = self.reads.view(move |view| Ok((view.devices(&user)?, view.access(&user)?)));
        let (devices, access) = read.await?;
        let devices = devices.into_iter().map(|(id, it)| OwnDevice {
            id: id.to_string(),
            kind: device_kind_out(it.kind),
            registered_at_ms: it.registered_at_ms,
            used_at_ms: it.used_at_ms,
            signed_out: access.has_signed_out(&it),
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
