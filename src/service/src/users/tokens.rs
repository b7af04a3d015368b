//! Issues user tokens, and checks whether a sign-out, suspension or deletion has revoked one.

use roost_api::users::{DEFAULT_TOKEN_TTL_S, MAX_TOKEN_TTL_S, NewToken, Token};
use roost_config::auth::{COMMAND_LINE, Grant, Identity, Rights};
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use roost_storage::model::{DeviceId, UserId};
use roost_storage::users::AdminAccess;

use crate::convert::{device_id, user_id};
use crate::errors::{bad_request, error, field};
use crate::reads::Reads;
use crate::reads::shown_ms;
use crate::{Backend, Service, signers};

/// The refusal of a revoked token.
pub(crate) fn revoked(message: &str) -> ErrorBody {
    error(ErrorCode::Unauthorized, message).because(Reason::SignedOut)
}

fn refuse(message: &str) -> Result<(), ErrorBody> {
    Err(revoked(message))
}

fn suspended() -> ErrorBody {
    error(ErrorCode::Unauthorized, "this user is suspended").because(Reason::Suspended)
}

fn deleted(message: &str) -> ErrorBody {
    error(ErrorCode::Unauthorized, message).because(Reason::AccountDeleted)
}

impl Service {
    /// Issues a token for a user.
    pub async fn create_token(&self, by: &Backend, request: &NewToken) -> Result<Token, ErrorBody> {
        let ttl_s = request.ttl_s.unwrap_or(DEFAULT_TOKEN_TTL_S);
        if !(1..=MAX_TOKEN_TTL_S).contains(&ttl_s) {
            return Err(bad_request(format!("`ttl_s` must be between 1 and {MAX_TOKEN_TTL_S}")));
        }
        let user = field("user", user_id(&request.user))?;
        let device = field("device", request.device.as_deref().map(device_id).transpose())?;
        let signer = signers::signer(self).await?;
        let (grant, now_ms) = (Grant { user, device, rights: Rights::User, ttl_s }, self.unix_ms());
        let token = signer.issue(by, &grant, now_ms);
        let token =
            token.map_err(|_| error(ErrorCode::Internal, "the token could not be signed"))?;
        Ok(Token { token, expires_at_ms: now_ms + ttl_s * 1_000 })
    }
}

/// Checks a token against the revocations that only administrators have made.
fn check_admin(token: &Identity, access: AdminAccess) -> Result<(), ErrorBody> {
    let of_device = token.device.as_ref().and(access.devices_revoked_to_ms);
    let revoked_ms = access.revoked_to_ms.max(of_device);
    if access.is_deleted {
        Err(deleted("this user was deleted"))
    } else if access.suspended_at_ms.is_some() {
        Err(suspended())
    } else {
        check_issued_after(revoked_ms, token.issued_at_ms)
    }
}

fn check_issued_after(revoked_ms: Option<u64>, issued_at_ms: Option<u64>) -> Result<(), ErrorBody> {
    match (revoked_ms, issued_at_ms) {
        (None, _) => Ok(()),
        (Some(to_ms), Some(issued_at_ms)) if issued_at_ms > to_ms => Ok(()),
        (Some(_), Some(_)) => refuse("the token was revoked by a sign-out"),
        (Some(_), None) => refuse(
            "there was a sign-out, so the token needs an `iat` claim that is not ahead of the cluster's clock",
        ),
    }
}

impl Reads {
    /// Refuses a token whose name was deleted, signed out or suspended. `connected` is a connection's device.
    pub(crate) fn check_name(
        &self,
        token: &Identity,
        connected: Option<&DeviceId>,
    ) -> Result<(), ErrorBody> {
        if connected.is_none() && token.is_command_line() {
            return Ok(());
        }
        let as_user = match (self.deleted_user_error(token)?, connected) {
            (Some(rejection), _) => Err(rejection),
            (None, Some(_)) => self.check_access(&token.user, connected, token.issued_at_ms),
            (None, None) => self.check_token(token, None),
        };
        let acts_as_user = connected.is_some() || token.rights == Rights::User;
        if acts_as_user && self.read_inline(|view| view.is_stranger(&token.user))? {
            let stranger = error(ErrorCode::Unauthorized, "this user does not belong to this site");
            return Err(stranger.because(Reason::AccessEnded));
        }
        if token.rights < Rights::Admin {
            return as_user;
        }
        match self.read_inline(|view| view.admin_access(&token.user))? {
            // On a connection, an administrator is a user too.
            Some(access) if connected.is_none() => check_admin(token, access)?,
            Some(access) => as_user.and(check_admin(token, access))?,
            None => as_user?,
        }
        self.check_console(token)
    }

    /// An administrator's sign-out or suspension of the command line's name ends the consoles that it has opened so far.
    fn check_console(&self, token: &Identity) -> Result<(), ErrorBody> {
        if !token.user.as_str().strip_prefix(COMMAND_LINE).is_some_and(|it| it.starts_with(':')) {
            return Ok(());
        }
        let name = UserId::new(COMMAND_LINE).expect("a short name");
        let revoked_ms = self.read_inline(|view| {
            let of_user = view.access(&name)?;
            Ok(match view.admin_access(&name)? {
                Some(access) => access.revoked_to_ms.max(access.suspended_at_ms),
                None => of_user.signed_out_ms.max(of_user.suspended_at_ms),
            })
        })?;
        check_issued_after(revoked_ms, token.issued_at_ms)
            .or_else(|_| refuse("this console's access was revoked"))
    }

    /// Why a token is refused, if it is that of a user who was deleted.
    fn deleted_user_error(&self, token: &Identity) -> Result<Option<ErrorBody>, ErrorBody> {
        let deleted_to_ms = self.read_inline(|view| view.deleted_to_ms(&token.user))?;
        let message = match (deleted_to_ms, token.issued_at_ms) {
            (None, _) => return Ok(None),
            (Some(u64::MAX), _) => "this user was deleted",
            (Some(to_ms), Some(issued_at_ms)) if issued_at_ms > to_ms => return Ok(None),
            (Some(_), Some(_)) => {
                "the token was issued to an earlier user of this name, who was deleted"
            }
            (Some(_), None) => {
                "an earlier user of this name was deleted, so the token needs an `iat` claim"
            }
        };
        Ok(Some(deleted(message)))
    }

    /// Checks a token that was issued at this time, in milliseconds since the Unix epoch, for a user's device.
    ///
    /// # Errors
    /// `unauthorized` with the reason; others if the store cannot be read now.
    fn check_access(
        &self,
        user: &UserId,
        device: Option<&DeviceId>,
        issued_at_ms: Option<u64>,
    ) -> Result<(), ErrorBody> {
        let (access, of_device, now_ms) = self.read_inline(|view| {
            // In this order: a sign-out of all devices is noted before those of single ones are forgotten.
            let of_device = device.map(|device| view.signed_out_ms(user, device)).transpose()?;
            Ok((view.access(user)?, of_device.flatten(), shown_ms(view, self.cluster.unix_ms())))
        })?;
        if access.suspended_at_ms.is_some() {
            return Err(suspended());
        }
        if access.is_locked_out(now_ms) {
            let ended = error(ErrorCode::Unauthorized, "this guest's access has ended");
            return Err(ended.because(Reason::AccessEnded));
        }
        check_issued_after(access.signed_out_ms.max(of_device), issued_at_ms)
    }

    /// Like [`Self::check_access`], for a token that is presented now, with the connecting device, if any.
    ///
    /// A token that names no device may belong to a signed-out one, so it opens nothing after that. The other devices'
    /// connections stay open.
    pub(crate) fn check_token(
        &self,
        token: &Identity,
        device: Option<&DeviceId>,
    ) -> Result<(), ErrorBody> {
        let Identity { user, issued_at_ms, .. } = token;
        self.check_access(user, device.or(token.device.as_ref()), *issued_at_ms)?;
        let is_user_token = device.is_some() || token.rights == Rights::User;
        if !is_user_token || token.device.is_some() {
            return Ok(());
        }
        let signed_out_ms = self.read_inline(|view| view.access(user))?.device_signed_out_ms;
        check_issued_after(signed_out_ms, *issued_at_ms).or_else(|_| {
            refuse("a device was signed out, so a token without `device` needs a later `iat`")
        })
    }
}
