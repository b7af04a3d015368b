//! Signs people in to the chat page and the console, through an OpenID Connect provider or an invitation.
//!
//! No node remembers a sign-in in progress, so it may end at another than it started at. It yields one of the cluster's own
//! tokens, so the provider is not needed afterwards.
//!
//! [`settings`] has the configuration, and [`discovery`] reads the provider's description. [`oidc`] talks to the provider,
//! [`claims`] reads what it says of an account, [`prompt`] decides whether it had to ask for credentials, and [`accounts`]
//! which user the account is. [`bearer`] does that for the tokens of `token_jwks`, both by the rules of [`binding`].
//! [`spelling`] finds an ID in another letter case. [`invitations`] makes and redeems links, also for a [`list`] with its
//! [`columns`]. [`newcomer`] gives a person a name and groups, and [`session`] serves one who has signed in. [`lookups`] tells
//! administrators who has an ID, and who is invited.

mod needs;
mod settings;
mod discovery;
mod oidc;
mod claims;
mod prompt;
mod binding;
mod accounts;
mod bearer;
mod spelling;
mod record;
mod invitations;
mod columns;
mod list;
mod newcomer;
mod session;
mod lookups;

use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_api::pages::WebPage;
use roost_api::policies::Directory;
use roost_api::sign_in::{SignInOptions, SignInProof, SignedIn};
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use roost_storage::model::UserId;
use sha2::{Digest as _, Sha256};
use tokio::sync::Semaphore;

use crate::needs::Core;
use crate::needs::convert::device_id;
use crate::needs::errors::{bad_request, error, field};
use crate::needs::policies::rates::{Allowance, RateLimiters};
use crate::needs::requests::shares::Shares;
use crate::needs::settings::active;

/// Signs people in at one node.
pub struct SignIn {
    core: Arc<Core>,
    /// Failed attempts, by client address.
    failures: RateLimiters,
    provider_calls: Semaphore,
    /// Each address's part of those calls.
    shares: Arc<Shares>,
    /// The way to send the client secret that the provider took last.
    secret_form: AtomicUsize,
    /// At a site: when the provider was last probed, and whether it was unreachable.
    provider_probe: tokio::sync::Mutex<Option<(tokio::time::Instant, bool)>>,
}

impl SignIn {
    /// It starts no job.
    pub fn new(core: Arc<Core>) -> Arc<Self> {
        let provider_calls = Semaphore::new(MAX_PROVIDER_CALLS);
        Arc::new(Self {
            core,
            failures: RateLimiters::default(),
            provider_calls,
            shares: Shares::fixed(),
            secret_form: 0.into(),
            provider_probe: None.into(),
        })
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
    /// Waits until this node serves clients, and returns the settings.
    async fn for_visitor(&self) -> Result<Option<settings::Stored>, ErrorBody> {
        self.await_start().await;
        self.check_fit()?;
        settings::fresh(self).await
    }

    /// Counts an attempt that has failed, and tells an address with too many to wait. A valid proof is never refused for
    /// that, since a whole office may share the address.
    ///
    /// # Errors
    /// The attempt's own, or `rate_limited`.
    pub fn count_failure<T>(
        &self,
        address: IpAddr,
        outcome: Result<T, ErrorBody>,
    ) -> Result<T, ErrorBody> {
        // The other refusals are of a real account, whose person must learn the reason.
        let is_guess = |why: &ErrorBody| {
            why.code == ErrorCode::Unauthorized
                && matches!(
                    why.reason,
                    None | Some(Reason::InvitationEnded | Reason::SignInUnconfirmed)
                )
        };
        if outcome.as_ref().is_err_and(is_guess) {
            let key = UserId::new(address.to_string()).expect("an address is short");
            self.failures.take_fixed(&key, Allowance::SignIns)?;
        }
        outcome
    }

    /// What a page needs before anybody has signed in.
    pub async fn sign_in_options(&self, nodes: Vec<String>) -> Result<SignInOptions, ErrorBody> {
        let settings = self.for_visitor().await?;
        Ok(SignInOptions {
            provider_pages: settings.as_ref().map(settings::Stored::pages).unwrap_or_default(),
            keeps_session: settings.as_ref().is_some_and(settings::Stored::keeps_session),
            url: settings.map(|it| it.settings.url),
            nodes,
            web_push: roost_push::web_push_sender(self)?,
            directory: active::load(self)?.policies.directory == Directory::Anyone,
        })
    }

    /// Exchanges a provider's code, or an invitation, for a token. `address` is the network that the request comes from.
    pub async fn sign_in(
        &self,
        address: IpAddr,
        proof: SignInProof,
    ) -> Result<SignedIn, ErrorBody> {
        let device = field("device", proof.device.as_deref().map(device_id).transpose())?;
        if proof.page == WebPage::Chat && device.is_none() {
            return Err(bad_request("the chat needs a `device`"));
        }
        self.await_start().await;
        let now_ms = self.unix_ms();
        let stored = self.for_visitor().await?;
        let outcome =
            match (&proof.invitation, proof.code.as_ref().zip(proof.verifier.as_ref()), device) {
                (Some(secret), None, Some(device)) if proof.page == WebPage::Chat => {
                    let given = (secret.as_str(), proof.attempt.as_deref());
                    invitations::redeem(self, stored, given, (device, now_ms)).await
                }
                (None, Some((code, verifier)), device) => {
                    let issuer = proof.issuer.as_deref();
                    let returned =
                        oidc::Return { page: proof.page, code, verifier, issuer, address };
                    Box::pin(accounts::sign_in(self, stored.as_ref(), returned, device)).await
                }
                _ => {
                    Err(bad_request("give `code` and `verifier`, or for the chat an `invitation`"))
                }
            };
        self.count_failure(address, outcome)
    }
}
