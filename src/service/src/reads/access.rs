//! Whether a token still counts after its user's sign-outs and suspension.

use roost_config::auth::{Identity, Rights};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::{DeviceId, UserId};

use super::Reads;
use crate::errors::error;

fn refuse(message: &str) -> Result<(), ErrorBody> {
    Err(error(ErrorCode::Unauthorized, message))
}

impl Reads {
    /// Checks a token that was issued at this time, in milliseconds since the Unix epoch, for a user's device.
    ///
    /// # Errors
    /// `unauthorized` with the reason; others if the store cannot be read now.
    pub(crate) fn check_access(
        &self,
        user: &UserId,
        device: Option<&DeviceId>,
        issued_at_ms: Option<u64>,
    ) -> Result<(), ErrorBody> {
        let (access, of_device) = self.look(|view| {
            // In this order: a sign-out of all devices is noted before those of single ones are forgotten.
            let of_device = device.map(|device| view.signed_out_ms(user, device)).transpose()?;
            Ok((view.access(user)?, of_device.flatten()))
        })?;
        if access.suspended_at_ms.is_some() {
            return refuse("this user is suspended");
        }
        match (access.signed_out_ms.max(of_device), issued_at_ms) {
            (None, _) => Ok(()),
            (Some(to_ms), Some(issued_at_ms)) if issued_at_ms > to_ms => Ok(()),
            (Some(_), Some(_)) => refuse("the token was revoked by a sign-out"),
            (Some(_), None) => refuse("there was a sign-out, so the token needs an `iat` claim"),
        }
    }

    /// The same for a token that is presented now, with the device that connects, if any.
    ///
    /// A token that names no device may be the one of a device that was signed out, so it goes on working only where
    /// it may be in use already: on registered devices.
    pub(crate) fn check_token(
        &self,
        token: &Identity,
        device: Option<&DeviceId>,
    ) -> Result<(), ErrorBody> {
        let Identity { user, issued_at_ms, .. } = token;
        self.check_access(user, device.or(token.device.as_ref()), *issued_at_ms)?;
        let is_users = device.is_some() || token.rights == Rights::User;
        let Some(issued_at_ms) = issued_at_ms.filter(|_| is_users && token.device.is_none()) else {
            return Ok(());
        };
        let signed_out_ms = self.look(|view| view.access(user))?.device_signed_out_ms;
        if signed_out_ms.is_some_and(|to_ms| issued_at_ms <= to_ms)
            && device.map(|device| self.device(user, device)).transpose()?.flatten().is_none()
        {
            return refuse("a device was signed out, so a new device needs a new token");
        }
        Ok(())
    }
}
