//! The cluster's sign-in settings, with the provider's endpoints as they were when it was set.

use roost_api::Removed;
use roost_api::pages::WebPage;
use roost_api::policies::Directory;
use roost_api::sign_in::{SignInProvider, SignInSettings, SignInStatus};
use roost_api::users::MAX_TOKEN_TTL_S;
use roost_protocol::limits::MAX_CONVERSATION_KEY_BYTES;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::conversations::ConversationKind;
use serde::{Deserialize, Serialize};
use url::Url;

use super::oidc::{self, Endpoints};
use crate::SignIn;
use crate::needs::Admin;
use crate::needs::errors::{bad_request, error};
use crate::needs::limits::{MAX_JOINED_GROUPS, check_count, check_text};
use crate::needs::providers::unencrypted_host;
use crate::needs::settings::change::{change, change_metadata};
use crate::needs::settings::{active, stored};
pub(super) use crate::needs::users::providers::DEFAULT_SESSION_S;
use crate::needs::users::providers::settings_key;

/// The shortest sign-in, in seconds.
const MIN_SESSION_S: u64 = 10;

/// The stored setting.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Stored {
    pub(super) settings: SignInSettings,
    pub(super) endpoints: Option<Endpoints>,
}

/// The settings with every change that was acknowledged at any node.
pub(super) async fn fresh(service: &SignIn) -> Result<Option<Stored>, ErrorBody> {
    service.read_barrier().await?;
    stored(service, &settings_key())
}

impl Stored {
    /// The pages that the provider signs people in to.
    pub(super) fn pages(&self) -> Vec<WebPage> {
        match &self.settings.provider {
            None => Vec::new(),
            Some(provider) if provider.admins.is_empty() => vec![WebPage::Chat],
            Some(_) => vec![WebPage::Chat, WebPage::Console],
        }
    }

    /// Where the provider returns to. It never depends on a request's `Host`, which a proxy may have changed.
    pub(super) fn redirect_url(&self, page: WebPage) -> String {
        let path = if page == WebPage::Chat { "chat" } else { "console" };
        format!("{}/{path}", self.settings.url)
    }

    fn status(mut self, service: &SignIn) -> Result<SignInStatus, ErrorBody> {
        let redirect_urls = self.pages().into_iter().map(|page| self.redirect_url(page)).collect();
        let mut advice = advice_for(service, &self.settings.url)?;
        if let Some(provider) = &mut self.settings.provider {
            provider.client_secret = None;
            advice.extend(unencrypted_host(&provider.issuer).map(|host| {
                format!("{host} is reached without TLS, so whoever can change that traffic can sign in as anybody")
            }));
        }
        Ok(SignInStatus { settings: self.settings, redirect_urls, advice })
    }
}

/// What limits the chat at this address.
pub(super) fn advice_for(service: &SignIn, url: &str) -> Result<Vec<String>, ErrorBody> {
    let plain = unencrypted_host(url).map(|_| {
        format!("{url} has no TLS, so others on the network can read messages and take over sign-ins, and browsers show no notifications")
    });
    let is_off = active::load(service)?.policies.directory != Directory::Anyone;
    let directory =
        "people cannot find each other by name until you run `roost policy directory=anyone`";
    Ok(plain.into_iter().chain(is_off.then(|| directory.to_owned())).collect())
}

/// An address as a browser's origin.
fn origin_of(url: &str) -> Result<String, ErrorBody> {
    let is_origin = |url: &Url| {
        matches!(url.scheme(), "http" | "https")
            && ["/", "/chat", "/chat/"].contains(&url.path())
            && url.username().is_empty()
            && url.query().or(url.fragment()).is_none()
    };
    let url = Url::parse(url.trim()).ok().filter(is_origin);
    let invalid =
        || bad_request("`url` must be an address without a path, such as https://chat.example.org");
    Ok(url.ok_or_else(invalid)?.origin().ascii_serialization())
}

fn check_provider(provider: &mut SignInProvider) -> Result<(), ErrorBody> {
    for list in [&mut provider.users, &mut provider.admins, &mut provider.scopes] {
        *list = list.iter().map(|it| it.trim().to_owned()).filter(|it| !it.is_empty()).collect();
    }
    for text in [&mut provider.client_secret, &mut provider.user_claim, &mut provider.groups_claim]
    {
        *text = text.as_deref().map(str::trim).filter(|it| !it.is_empty()).map(str::to_owned);
    }
    provider.groups_claim.get_or_insert_with(|| "groups".to_owned());
    let session_s = *provider.session_s.get_or_insert(DEFAULT_SESSION_S);
    let problem = if provider.client_id.is_empty() {
        "`client_id` is empty"
    } else if provider.users.is_empty() {
        "`users` must name the provider's groups that may chat, or `*` for every account"
    } else if provider.admins.iter().any(|group| group == "*") {
        "`admins` must name groups; `*` would make everybody an administrator"
    } else if !(MIN_SESSION_S..=MAX_TOKEN_TTL_S).contains(&session_s) {
        "a sign-in must last between 10 seconds and 30 days"
    } else {
        return Ok(());
    };
    Err(bad_request(problem))
}

impl SignIn {
    /// Whether a browser's origin is the configured address. A page from there fails over to the nodes' own addresses.
    pub fn is_sign_in_origin(&self, origin: &[u8]) -> bool {
        self.settings().get().sign_in_url.as_ref().is_some_and(|url| url.as_bytes() == origin)
    }

    /// Replaces the sign-in settings, after reading the provider's description.
    pub async fn set_sign_in(
        &self,
        by: &Admin,
        mut settings: SignInSettings,
    ) -> Result<SignInStatus, ErrorBody> {
        if by.is_derived() {
            // It could name a provider that signs it in again.
            let message = "a console cannot change how people sign in; use `roost sign-in set`";
            return Err(error(ErrorCode::Forbidden, message));
        }
        settings.url = origin_of(&settings.url)?;
        check_count("join", settings.join.len(), MAX_JOINED_GROUPS)?;
        self.read_barrier().await?;
        for key in &settings.join {
            check_text("join", Some(key), MAX_CONVERSATION_KEY_BYTES)?;
            let found = self.reads.read_inline(|view| {
                view.keyed(key)?.map_or(Ok(None), |id| view.conversation(&id))
            })?;
            if key.is_empty() || found.is_some_and(|it| it.kind == ConversationKind::Direct) {
                return Err(bad_request("`join` must have the keys of groups or channels"));
            }
        }
        let mut endpoints = None;
        if let Some(provider) = &mut settings.provider {
            check_provider(provider)?;
            endpoints = Some(oidc::discover(self, provider).await?);
        }
        let new = Stored { settings, endpoints };
        change(self, settings_key(), |it| {
            *it = Some(new.clone());
            Ok::<_, ErrorBody>(())
        })
        .await?;
        new.status(self)
    }

    /// The sign-in settings, without the client secret.
    pub async fn sign_in_settings(&self, _: &Admin) -> Result<SignInStatus, ErrorBody> {
        let missing =
            || error(ErrorCode::NotFound, "sign-in is not set up; see `roost sign-in set --help`");
        fresh(self).await?.ok_or_else(missing)?.status(self)
    }

    /// Removes the sign-in settings. Those who have signed in stay so.
    pub async fn remove_sign_in(&self, _: &Admin) -> Result<Removed, ErrorBody> {
        change_metadata(self, settings_key(), |_| Ok((None, Removed { deleted: true }))).await
    }
}
