//! Signs people in to the chat page and the console, through an OpenID Connect provider or an invitation.
//!
//! No node remembers a sign-in in progress, so it may end at another than it started at. It yields one of the cluster's own
//! tokens, so the provider is not needed afterwards.
//!
//! [`settings`] has the configuration, [`oidc`] talks to the provider, and [`accounts`] decides which user its account is.
//! [`bearer`] does that for the tokens of `token_jwks`, both by the rules of [`binding`]. [`spelling`] finds an ID in another letter case.
//! [`invitations`] makes and redeems links, also for a [`list`]. [`newcomer`] gives a person a name and groups, and [`session`]
//! serves one who has signed in.

mod needs;
mod settings;
mod oidc;
mod binding;
mod accounts;
mod bearer;
mod spelling;
mod record;
mod invitations;
mod list;
mod newcomer;
mod session;

use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_api::pages::WebPage;
use roost_api::sign_in::{SignInOptions, SignInProof, SignedIn};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::UserId;
use sha2::{Digest as _, Sha256};
use tokio::sync::Semaphore;

use crate::needs::Core;
use crate::needs::convert::device_id;
use crate::needs::errors::{bad_request, error, field};
use crate::needs::policies::rates::{Allowance, RateLimiters};

/// Signs people in at one node.
pub struct SignIn {
    core: Arc<Core>,
    /// By client address.
    rate_limiters: RateLimiters,
    provider_calls: Semaphore,
}

impl SignIn {
    /// It starts no job.
    pub fn new(core: Arc<Core>) -> Arc<Self> {
        let provider_calls = Semaphore::new(MAX_PROVIDER_CALLS);
        Arc::new(Self { core, rate_limiters: RateLimiters::default(), provider_calls })
    }
}

impl Deref for SignIn {
    type Target = Core;

    fn deref(&self) -> &Core {
        &self.core
    }
}

/// Sign-ins that call the provider at a time. Others wait.
const MAX_PROVIDER_CALLS: usize = 32;

/// Shows that a request without a token is within its address's rate.
pub struct Visitor(());

/// Logs why a sign-in failed, and returns what to tell the person.
fn refuse(code: ErrorCode, why: &str, advice: &str) -> ErrorBody {
    tracing::warn!(why, "a sign-in was refused");
    error(code, advice)
}

fn random_text() -> String {
    URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>())
}

fn hash_text(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(text))
}

impl SignIn {
    /// Counts a request without a token.
    ///
    /// # Errors
    /// `rate_limited`; `not_available` if this node does not serve clients.
    pub async fn admit_visitor(&self, address: IpAddr) -> Result<Visitor, ErrorBody> {
        let key = UserId::new(address.to_string()).expect("an address is short");
        self.rate_limiters.take_fixed(&key, Allowance::SignIns)?;
        self.await_start().await;
        self.check_fit().map(Visitor)
    }

    /// What a page needs before anybody has signed in.
    pub async fn sign_in_options(
        &self,
        _: &Visitor,
        nodes: Vec<String>,
    ) -> Result<SignInOptions, ErrorBody> {
        let settings = settings::fresh(self).await?;
        let web_push = roost_push::web_push_sender(self)?;
        let provider_pages = settings.as_ref().map(settings::Stored::pages).unwrap_or_default();
        let url = settings.map(|it| it.settings.url);
        Ok(SignInOptions { url, provider_pages, nodes, web_push })
    }

    /// Exchanges a provider's code, or an invitation, for a token.
    pub async fn sign_in(&self, _: &Visitor, proof: SignInProof) -> Result<SignedIn, ErrorBody> {
        let device = match (proof.page, &proof.device) {
            (WebPage::Console, _) => None,
            (WebPage::Chat, Some(id)) => Some(field("device", device_id(id))?),
            (WebPage::Chat, None) => return Err(bad_request("the chat needs a `device`")),
        };
        match (&proof.invitation, proof.code.as_ref().zip(proof.verifier.as_ref()), device) {
            (Some(secret), None, Some(device)) => {
                invitations::redeem(self, secret, proof.attempt.as_deref(), device).await
            }
            (None, Some((code, verifier)), device) => {
                let returned = oidc::Return {
                    page: proof.page,
                    code,
                    verifier,
                    issuer: proof.issuer.as_deref(),
                };
                Box::pin(accounts::sign_in(self, returned, device)).await
            }
            _ => Err(bad_request("give `code` and `verifier`, or for the chat an `invitation`")),
        }
    }
}
