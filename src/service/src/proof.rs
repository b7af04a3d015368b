//! Proofs of a caller's rights. An operation takes the one that it needs, and only [`Service::authenticate`] leads to one.
//!
//! Each dereferences to the next weaker one, and finally to the token's [`Lease`] and [`Identity`].

use std::ops::Deref;
use std::sync::Arc;

use roost_cluster::SubmitError;
use roost_config::auth::{Identity, Rights};
use roost_protocol::{ErrorBody, ErrorCode};

use crate::errors::{error, submit_error};
use crate::{Lease, Service, providers};

/// The holder of any valid token.
#[derive(Debug, Clone)]
pub struct Authenticated(Arc<Lease>);

/// The application's backend, or an administrator.
#[derive(Debug, Clone)]
pub struct Backend(Authenticated);

/// An administrator.
#[derive(Debug, Clone)]
pub struct Admin(Backend);

/// Shows that a caller has some rights.
pub trait Proof: Sized {
    /// The rights that it proves.
    const RIGHTS: Rights;

    /// The proof for a caller.
    ///
    /// # Errors
    /// `forbidden` if the caller has lesser rights.
    fn of(caller: Authenticated) -> Result<Self, ErrorBody>;
}

impl Proof for Authenticated {
    const RIGHTS: Rights = Rights::User;

    fn of(caller: Self) -> Result<Self, ErrorBody> {
        Ok(caller)
    }
}

impl Proof for Backend {
    const RIGHTS: Rights = Rights::Backend;

    fn of(caller: Authenticated) -> Result<Self, ErrorBody> {
        require(&caller, Self::RIGHTS).map(|()| Self(caller))
    }
}

impl Proof for Admin {
    const RIGHTS: Rights = Rights::Admin;

    fn of(caller: Authenticated) -> Result<Self, ErrorBody> {
        require(&caller, Self::RIGHTS).map(|()| Self(Backend(caller)))
    }
}

macro_rules! implies {
    ($($proof:ty => $weaker:ty),*) => {$(
        impl Deref for $proof {
            type Target = $weaker;

            fn deref(&self) -> &$weaker {
                &self.0
            }
        }
    )*};
}

implies! { Admin => Backend, Backend => Authenticated, Authenticated => Lease }

fn require(identity: &Identity, needed: Rights) -> Result<(), ErrorBody> {
    let message = match identity.rights {
        rights if rights >= needed => return Ok(()),
        Rights::Backend => "this operation requires an administrator token, not a backend token",
        _ if needed == Rights::Backend => {
            "this operation requires an administrator token or a backend token"
        }
        _ => "this operation requires an administrator token",
    };
    Err(error(ErrorCode::Forbidden, message))
}

impl Service {
    /// Refuses clients while this node is cut off, cannot keep up, or has not [started](roost_cluster::Cluster::has_started).
    ///
    /// # Errors
    /// `not_available`, with the reason.
    pub fn check_fit(&self) -> Result<(), ErrorBody> {
        let why = match self.cluster.unfit() {
            Some(why) => why.to_string(),
            None if self.cluster.has_started() => return Ok(()),
            None if self.has_stopped() => return Err(submit_error(&SubmitError::Stopped)),
            None if self.cluster.awaits_upgrade() => {
                "this cluster's upgrade is not finished".to_owned()
            }
            None => "this node has not reached a leader since it started".to_owned(),
        };
        Err(error(ErrorCode::NotAvailable, format!("{why}; use another node")))
    }

    /// Whether this node has stopped, at a fault or because it was removed.
    pub(crate) fn has_stopped(&self) -> bool {
        self.cluster.removed().is_some() || self.hub.stopped().borrow().is_some()
    }

    /// Lets a request that arrives right after a start wait briefly for its end.
    pub async fn await_start(&self) {
        if !self.cluster.has_started() && self.cluster.unfit().is_none() && !self.has_stopped() {
            let started =
                tokio::time::timeout(self.options.barrier_timeout, self.cluster.started());
            drop(Box::pin(started).await);
        }
    }

    /// Checks a token for an operation that needs these rights.
    ///
    /// # Errors
    /// `unauthorized` for a token that is invalid or revoked, `forbidden` for one with lesser rights, and `not_available` if
    /// only an identity provider that cannot be reached could tell, or this node serves only administration now.
    pub async fn authenticate(
        &self,
        token: &str,
        needed: Rights,
    ) -> Result<Authenticated, ErrorBody> {
        let caller = self.authenticate_read(token, needed, false).await?;
        caller.check_for_change(self)?;
        Ok(caller)
    }

    /// [`Self::authenticate`] for a request that changes nothing. While the store cannot be read, an operator needs the node's
    /// status: it then admits the command line, which no stored sign-out ends, and for a request that `is_status` any token.
    pub async fn authenticate_read(
        &self,
        token: &str,
        needed: Rights,
        is_status: bool,
    ) -> Result<Authenticated, ErrorBody> {
        if needed < Rights::Admin {
            self.await_start().await;
        }
        let mut lease = Lease::new(providers::verify(self, token).await?);
        lease.survives_fault = is_status || lease.is_command_line();
        require(&lease, needed)?;
        if needed < Rights::Admin {
            self.check_fit()?;
        }
        if let Err(why) = lease.check_not_revoked(self) {
            if why.code != ErrorCode::Unauthorized {
                // This waits out a short rebuild of the store.
                Box::pin(self.reads.view(|_| Ok(()))).await?;
            }
            // A suspension may have ended, or a deleted user's name may be in use again.
            if !Box::pin(providers::catch_up(self)).await {
                return Err(providers::not_caught_up());
            }
            lease.check_not_revoked(self)?;
        }
        self.admit_account(&lease, token).await?;
        Ok(Authenticated(Arc::new(lease)))
    }
}

impl From<Authenticated> for Arc<Lease> {
    fn from(caller: Authenticated) -> Self {
        caller.0
    }
}
