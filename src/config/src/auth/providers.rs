//! Checks specific to identity providers' tokens: type, issuer, client, rights and unknown keys.

use jsonwebtoken::dangerous::insecure_decode;
use jsonwebtoken::{Algorithm, Header};
use serde_json::Value;

use super::claims::Claims;
use super::{AuthError, Holder, Rights, Verifier, VerifyingKey, identity};

/// Marks a logout token, whose `typ` is optional (OpenID Connect Back-Channel Logout, 2.4).
const LOGOUT_EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";
/// The types of tokens that report an event, and authenticate nobody.
const EVENT_TYPES: [&str; 2] = ["logout+jwt", "secevent+jwt"];

/// The operator's restrictions on identity providers' tokens.
#[derive(Default)]
pub(super) struct ProviderRules {
    /// The accepted values of `iss`; empty if it is not checked.
    issuers: Vec<String>,
    /// The accepted values of `client_id` in a token without `aud`; empty if it needs neither.
    pub(super) clients: Vec<String>,
    max_rights: Rights,
}

impl ProviderRules {
    /// The maximum rights of a token with these claims. Its issuer must match exactly (OpenID Connect Core, 3.1.3.7).
    pub(super) fn max_rights(&self, header: &Header, claims: &Claims) -> Result<Rights, AuthError> {
        let kind = header.typ.as_deref().unwrap_or_default().to_ascii_lowercase();
        if EVENT_TYPES.contains(&kind.trim_start_matches("application/"))
            || claims.events.as_ref().is_some_and(|events| events.get(LOGOUT_EVENT).is_some())
        {
            return Err(AuthError::Claim("typ"));
        }
        let issuer = claims.iss.as_ref().and_then(Value::as_str);
        let is_accepted =
            self.issuers.is_empty() || self.issuers.iter().any(|ours| Some(&**ours) == issuer);
        if !is_accepted {
            return Err(AuthError::Issuer);
        }
        let client = claims.client_id.as_ref().and_then(Value::as_str);
        let is_addressed = self.clients.is_empty()
            || claims.aud.is_some()
            || self.clients.iter().any(|ours| Some(&**ours) == client);
        if is_addressed { Ok(self.max_rights) } else { Err(AuthError::Claim("aud")) }
    }
}

impl Verifier {
    /// Accepts providers' tokens only from these issuers, if any are given, and lets them do no more than `max_rights`.
    pub fn limit_providers(&mut self, issuers: &[String], max_rights: Rights) {
        self.providers.issuers = issuers.to_vec();
        self.providers.max_rights = max_rights;
    }

    /// Whether `token_issuers` has this issuer.
    pub fn accepts_issuer(&self, issuer: &str) -> bool {
        self.providers.issuers.iter().any(|it| it == issuer)
    }

    /// Whether a token that was refused for `why` could be valid under a provider's key that this node lacks.
    /// `has_all_sets` is false while some key set has never been loaded.
    ///
    /// The claims are read without a signature, only to choose between a final and a retryable refusal.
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
            let is_cluster_key =
                |key: &VerifyingKey| key.holder == Holder::Cluster && key.kids.contains(kid);
            let names_clusters_key = self.retired.read().contains(kid)
                || self.keys.iter().any(is_cluster_key)
                || self.others.find(|key| is_cluster_key(key).then_some(())).is_some();
            if names_clusters_key || why == AuthError::Signature && has_all_sets {
                return false;
            }
        }
        let claims = data.claims;
        self.providers.max_rights(&data.header, &claims).is_ok()
            && claims.aud.as_ref().is_none_or(|audience| audience.includes(&self.audiences))
            && identity(&claims, Rights::User, now_ms).is_ok()
    }
}
