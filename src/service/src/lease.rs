//! Decides whether an access that a token has opened may go on.
//!
//! Every request, connection, feed, transfer and sign-in link holds a [`Lease`]. Its holder checks it after reading data
//! and before sending that: a node that shows a later log entry also shows the revocation.

use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use roost_config::auth::{Auth, AuthError, COMMAND_LINE, Credential, Identity, Rights};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::{DeviceId, UserId};
use tokio::time::sleep;

use crate::Service;
use crate::errors::error;
use crate::settings::active;

/// How often an access that waits checks its lease.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A credential in use.
#[derive(Debug)]
pub struct Lease {
    credential: Credential,
    /// The number of changes that could have revoked it, when it was last found valid.
    valid_at: AtomicU64,
}

impl Deref for Lease {
    type Target = Credential;

    fn deref(&self) -> &Credential {
        &self.credential
    }
}

impl Lease {
    pub(crate) fn new(credential: Credential) -> Self {
        Self { credential, valid_at: u64::MAX.into() }
    }

    /// Checks that the credential has neither expired nor been revoked, as far as this node knows.
    ///
    /// # Errors
    /// `unauthorized`, with the reason.
    pub fn check(&self, service: &Service) -> Result<(), ErrorBody> {
        if self.has_expired(service.unix_ms()) {
            return Err(error(ErrorCode::Unauthorized, AuthError::Expired.to_string()));
        }
        self.check_not_revoked(service)
    }

    /// [`Self::check`] for a request that ends within its timeout, and may therefore outlast its token.
    pub fn check_not_revoked(&self, service: &Service) -> Result<(), ErrorBody> {
        match self.check_as(service, None) {
            Err(why) if why.code == ErrorCode::Unauthorized => Err(why),
            // If the store is unavailable, any operation that needs it reports that.
            _ => Ok(()),
        }
    }

    /// Returns soon after [`Self::check`] begins to fail.
    pub(crate) async fn ended(&self, service: &Service) {
        while self.check(service).is_ok() {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Checks for a revocation. `connected` is a connection's device, and is the same in every call.
    ///
    /// # Errors
    /// `unauthorized` with the reason; others if the store cannot be read now.
    pub(crate) fn check_as(
        &self,
        service: &Service,
        connected: Option<&DeviceId>,
    ) -> Result<(), ErrorBody> {
        let verifier = &service.auth.verifier;
        // Each sign-out, suspension and retirement raises the settings version.
        let version = service.cluster.store().settings_version();
        let changes = version.unwrap_or(0) + verifier.withdrawals();
        if changes == self.valid_at.load(Ordering::Relaxed) {
            // A deletion does not. It ends connections by removing their devices.
            if connected.is_some() || self.is_command_line() {
                return Ok(());
            }
            return service.reads.deleted_user_error(self)?.map_or(Ok(()), Err);
        }
        let loaded = active::load(service);
        if !verifier.accepts_keys_of(self) {
            return Err(error(ErrorCode::Unauthorized, "the token's key is no longer accepted"));
        }
        service.check_name(self, connected)?;
        self.check_console(service)?;
        loaded?;
        self.valid_at.store(changes, Ordering::Relaxed);
        Ok(())
    }

    /// A sign-out or suspension of the command line's name ends the consoles that it has opened so far.
    fn check_console(&self, service: &Service) -> Result<(), ErrorBody> {
        let suffix = self.user.as_str().strip_prefix(COMMAND_LINE);
        if self.is_derived()
            && self.rights == Rights::Admin
            && suffix.is_some_and(|it| it.starts_with(':'))
        {
            let name = UserId::new(COMMAND_LINE).expect("a short name");
            let access = service.reads.read_inline(|view| view.access(&name))?;
            let revoked_ms = access.signed_out_ms.max(access.suspended_at_ms);
            if revoked_ms.is_some() && revoked_ms >= self.issued_at_ms {
                return Err(error(ErrorCode::Unauthorized, "this console's access was revoked"));
            }
        }
        Ok(())
    }

    /// The name of a console that this credential signs in. The command line's own name cannot be revoked.
    pub(crate) fn console_name(&self) -> UserId {
        if !self.is_command_line() {
            return self.user.clone();
        }
        UserId::new(format!("{COMMAND_LINE}:{:08x}", rand::random::<u32>())).expect("a short name")
    }
}

impl Service {
    /// Changes the accepted keys. If one is withdrawn, idle connections check their leases too.
    pub(crate) fn change_keys<T>(&self, change: impl FnOnce(&Auth) -> T) -> T {
        let before = self.auth.verifier.withdrawals();
        let result = change(&self.auth);
        if self.auth.verifier.withdrawals() != before {
            self.hub.recheck_sessions();
        }
        result
    }

    /// Refuses a token whose user was deleted, signed out or suspended.
    pub(crate) fn check_name(
        &self,
        token: &Identity,
        connected: Option<&DeviceId>,
    ) -> Result<(), ErrorBody> {
        if connected.is_none() && token.is_command_line() {
            return Ok(());
        }
        match (self.reads.deleted_user_error(token)?, connected) {
            (Some(rejection), _) => Err(rejection),
            (None, Some(_)) => self.reads.check_access(&token.user, connected, token.issued_at_ms),
            (None, None) => self.reads.check_token(token, None),
        }
    }
}
