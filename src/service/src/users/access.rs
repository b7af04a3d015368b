//! Signing devices and users out, and suspending users.

use std::time::Duration;

use roost_api::Freshness;
use roost_api::access::{SignedOut, Suspension};
use roost_protocol::ErrorBody;
use roost_storage::command::Command;
use roost_storage::model::{DeviceId, UserId};
use tokio::time::sleep;

use crate::convert::user_id;
use crate::{Backend, Service};

impl Service {
    /// Revokes the tokens that were issued until now; returns that time and the log index.
    ///
    /// `iat` counts whole seconds, so it returns in the next one: a token that is issued afterwards is valid.
    pub(crate) async fn revoke(
        &self,
        user: UserId,
        device: Option<DeviceId>,
    ) -> Result<(u64, u64), ErrorBody> {
        let at_ms = self.cluster.unix_ms();
        let done = self.commit(Command::SignOut { user, device, at_ms }).await?;
        let left_ms = (at_ms / 1_000 * 1_000 + 1_000).saturating_sub(self.cluster.unix_ms());
        sleep(Duration::from_millis(left_ms.min(1_000))).await;
        Ok((at_ms, done.index))
    }

    /// Signs a user out on all devices.
    pub async fn sign_out(&self, by: &Backend, user: &str) -> Result<SignedOut, ErrorBody> {
        let (signed_out_at_ms, _) = self.revoke(user_id(user)?, None).await?;
        tracing::info!(by = by.user.as_str(), user, "signed a user out");
        Ok(SignedOut { user: user.to_owned(), signed_out_at_ms })
    }

    /// Suspends a user, or ends the suspension.
    pub async fn set_suspension(
        &self,
        by: &Backend,
        user: &str,
        on: bool,
    ) -> Result<Suspension, ErrorBody> {
        self.commit(Command::Suspend { user: user_id(user)?, on }).await?;
        tracing::info!(by = by.user.as_str(), user, on, "changed a user's suspension");
        self.suspension(by, user, Freshness::default()).await
    }

    /// Whether a user is suspended.
    pub async fn suspension(
        &self,
        _: &Backend,
        user: &str,
        freshness: Freshness,
    ) -> Result<Suspension, ErrorBody> {
        let id = user_id(user)?;
        self.read_barrier_unless(freshness.local).await?;
        let since_ms = self.reads.view(move |view| view.access(&id)).await?.suspended_at_ms;
        Ok(Suspension { user: user.to_owned(), suspended: since_ms.is_some(), since_ms })
    }
}
