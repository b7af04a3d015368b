//! Checks specific to identity providers' tokens: issuer, rights and unknown keys.

use jsonwebtoken::Algorithm;
use jsonwebtoken::dangerous::insecure_decode;
use roost_cluster::host::unix_ms;

use super::checked::VerifiedToken;
use super::claims::Claims;
use super::{AuthError, Rights, Verifier, VerifyingKey, identity};

/// The operator's restrictions on identity providers' tokens.
pub(super) struct ProviderRules {
    /// The accepted values of `iss`; empty if it is not checked.
    issuers: Vec<String>,
    max_rights: Rights,
}

impl Default for ProviderRules {
    fn default() -> Self {
        Self { issuers: Vec::new(), max_rights: Rights::User }
    }
}

impl ProviderRules {
    /// The maximum rights of a token with these claims. Its issuer must match exactly (OpenID Connect Core, 3.1.3.7).
    pub(super) fn max_rights(&self, claims: &Claims) -> Result<Rights, AuthError> {
        let issuer = claims.iss.as_ref().and_then(serde_json::Value::as_str);
        let is_accepted =
            self.issuers.is_empty() || self.issuers.iter().any(|ours| Some(&**ours) == issuer);
        if is_accepted { Ok(self.max_rights) } else { Err(AuthError::Issuer) }
    }
}

impl Verifier {
    /// Accepts providers' tokens only from these issuers, if any are given, and lets them do no more than `max_rights`.
    pub fn limit_providers(&mut self, issuers: &[String], max_rights: Rights) {
        self.providers = ProviderRules { issuers: issuers.to_vec(), max_rights };
    }

    /// Whether a token that was refused for `why` could be valid under a provider's key that this node lacks.
    /// `has_all_sets` is false while some key set has never been loaded.
    ///
    /// The claims are read without a signature, only to choose between a final and a retryable refusal.
    pub fn may_need_provider_key(&self, token: &str, why: AuthError, has_all_sets: bool) -> bool {
        self.may_need_provider_key_at(token, why, has_all_sets, unix_ms())
    }

    /// [`Self::may_need_provider_key`] at a given time, in milliseconds since the Unix epoch.
    pub fn may_need_provider_key_at(
        &self,
        token: &str,
        why: AuthError,
        has_all_sets: bool,
        now_ms: u64,
    ) -> bool {
        if !matches!(why, AuthError::UnknownKey | AuthError::Signature) {
            return false;
        }
        let Ok(data) = insecure_decode::<Claims>(token) else { return false };
        if matches!(data.header.alg, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) {
            return false;
        }
        if let Some(kid) = &data.header.kid {
            let is_cluster_key = |key: &VerifyingKey| key.own && key.kids.contains(kid);
            let names_clusters_key = self.retired.read().contains(kid)
                || self.keys.iter().any(is_cluster_key)
                || self.others.find(|key| is_cluster_key(key).then_some(())).is_some();
            if names_clusters_key || why == AuthError::Signature && has_all_sets {
                return false;
            }
        }
        let claims = data.claims;
        self.providers.max_rights(&claims).is_ok()
            && claims.aud.as_ref().is_none_or(|audience| audience.includes(&self.audiences))
            && identity(&VerifiedToken { claims, rights: Rights::User }, now_ms).is_ok()
    }
}
