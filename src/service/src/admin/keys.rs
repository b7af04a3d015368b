//! Rotating the cluster's CA, and retiring token keys.

use roost_api::authority::{Ca, TokenKey, TokenKeyRetired, TokenKeys};
use roost_protocol::ErrorBody;

use crate::revocations::Issued;
use crate::{Admin, Service, authority, signers};

impl Service {
    /// The cluster's CA, and the progress of its rotation.
    pub async fn ca(&self, _: &Admin) -> Result<Ca, ErrorBody> {
        authority::shown(self).await
    }

    /// Starts a rotation, unless one is in progress.
    pub async fn start_ca_rotation(&self, by: &Admin) -> Result<Ca, ErrorBody> {
        authority::start(self).await?;
        self.ca(by).await
    }

    /// Allows the switch to the new CA.
    pub async fn finish_ca_rotation(&self, by: &Admin) -> Result<Ca, ErrorBody> {
        authority::finish(self).await?;
        self.ca(by).await
    }

    /// Drops the new CA, unless nodes are switching to it.
    pub async fn cancel_ca_rotation(&self, by: &Admin) -> Result<Ca, ErrorBody> {
        authority::cancel(self).await?;
        self.ca(by).await
    }

    /// The keys with which nodes sign tokens, or did.
    pub async fn token_keys(&self, by: &Admin) -> Result<TokenKeys, ErrorBody> {
        let keys = signers::all(self).await?.keys().into_iter();
        let keys =
            keys.map(|(kid, key)| TokenKey { kid, retired: key.is_retired(), nodes: key.nodes });
        let provenance = serde_json::to_string(&Issued::by(by, self.unix_ms())).ok();
        Ok(TokenKeys { keys: keys.collect(), provenance })
    }

    /// Permanently refuses the tokens of a key.
    pub async fn retire_token_key(
        &self,
        _: &Admin,
        kid: String,
    ) -> Result<TokenKeyRetired, ErrorBody> {
        signers::retire(self, &kid).await?;
        Ok(TokenKeyRetired { retired: kid })
    }
}
