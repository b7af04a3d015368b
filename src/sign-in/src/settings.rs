//! The cluster's sign-in settings, with the provider's endpoints as they were when it was set.

use roost_api::Removed;
use roost_api::pages::WebPage;
use roost_api::policies::Directory;
use roost_api::sign_in::{AccountsChange, SignInProvider, SignInSettings, SignInStatus};
use roost_api::users::MAX_TOKEN_TTL_S;
use roost_config::auth::GOOGLE_ISSUER;
use roost_protocol::limits::MAX_CONVERSATION_KEY_BYTES;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::conversations::ConversationKind;
use roost_storage::limits::MAX_PAGE;
use roost_storage::version;
use serde::{Deserialize, Serialize};
use url::Url;

use super::discovery::{Endpoints, discover};
use crate::SignIn;
use crate::needs::Admin;
use crate::needs::errors::{bad_request, error};
use crate::needs::limits::{MAX_JOINED_GROUPS, check_count, check_text};
use crate::needs::providers::unencrypted_host;
use crate::needs::settings::change::{change, change_metadata};
use crate::needs::settings::{active, stored};
pub(super) use crate::needs::users::providers::DEFAULT_SESSION_S;
use crate::needs::users::providers::{
    Accounts, Naming, accounts_key, invited_account, settings_key,
};

/// The shortest sign-in, in seconds.
const MIN_SESSION_S: u64 = 10;
/// How often a provider can move.
const MAX_NAMINGS: usize = 16;
/// The tenant of all personal Microsoft accounts.
const PERSONAL_TENANT: &str = "9188040d-6c67-4c5b-b112-36a304b66dad";

/// The stored setting.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Stored {
    pub(super) settings: SignInSettings,
    pub(super) endpoints: Option<Endpoints>,
    /// Whether the provider was told to ask for credentials, and did not confirm that.
    #[serde(default)]
    has_kept_session: bool,
}

/// The settings with every change that was acknowledged at any node.
pub(super) async fn fresh(service: &SignIn) -> Result<Option<Stored>, ErrorBody> {
    service.read_barrier().await?;
    stored(service, &settings_key())
}

/// Records that the provider has not asked for credentials, for `roost sign-in status` and the pages.
pub(super) async fn record_kept_session(service: &SignIn) -> Result<(), ErrorBody> {
    change(service, settings_key(), |stored: &mut Option<Stored>| {
        stored.iter_mut().for_each(|it| it.has_kept_session = true);
        Ok(())
    })
    .await
}

/// The namings under which accounts may be bound, the latest last.
pub(super) fn namings(service: &SignIn) -> Result<Accounts, ErrorBody> {
    let mut all: Accounts = stored(service, &accounts_key())?.unwrap_or_default();
    let settings: Option<Stored> = stored(service, &settings_key())?;
    // The record is written only when the settings change.
    let present = settings.and_then(|it| it.settings.provider).map(|it| Naming::of(&it));
    if let Some(present) = present.filter(|it| !all.contains(it)) {
        all = vec![present];
    }
    Ok(all)
}

/// The other namings of the same accounts as those of this one.
pub(super) fn former_namings(service: &SignIn, naming: &Naming) -> Result<Accounts, ErrorBody> {
    let all = namings(service)?;
    Ok(if all.contains(naming) {
        all.into_iter().filter(|it| it != naming).collect()
    } else {
        Vec::new()
    })
}

/// The users who are bound to an account at a provider.
async fn count_bound(service: &SignIn) -> Result<usize, ErrorBody> {
    let count = service.reads.view(|view| {
        let (mut count, mut after) = (0, None);
        loop {
            let mut page = view.bindings_after(after.as_ref(), MAX_PAGE)?;
            count +=
                page.iter().filter(|(user, account)| *account != invited_account(user)).count();
            let Some((last, _)) = page.pop() else { return Ok(count) };
            after = Some(last);
        }
    });
    count.await
}

/// Stores the namings for a change of the settings. It refuses one that could part accounts from their users, unless that is
/// confirmed.
async fn keep_namings(
    service: &SignIn,
    provider: Option<&SignInProvider>,
    confirmed: Option<AccountsChange>,
) -> Result<(), ErrorBody> {
    let mut all = namings(service)?;
    if let Some(new) = provider.map(Naming::of).filter(|new| all.last() != Some(new)) {
        let affected =
            if all.is_empty() || confirmed.is_some() { 0 } else { count_bound(service).await? };
        if affected > 0 {
            let message = format!(
                "another issuer, client ID or account claim can give accounts other identities, which concerns {affected} \
                 user(s). If the provider has kept each account's `{}`, as after a move, repeat this with `--accounts same`: they \
                 all keep their users. With `--accounts new`, each needs `roost sign-in release`",
                all.last().map_or("sub", |it| &it.claim)
            );
            return Err(error(ErrorCode::AlreadyExists, message));
        }
        all.retain(|it| confirmed == Some(AccountsChange::Same) && *it != new);
        all.push(new);
        check_count("moves of the provider", all.len(), MAX_NAMINGS)?;
    }
    change(service, accounts_key(), |it| {
        *it = Some(all.clone()).filter(|all| !all.is_empty());
        Ok(())
    })
    .await
}

impl Stored {
    /// Whether the provider is known to keep a browser signed in, although it is told to ask for credentials.
    pub(super) fn keeps_session(&self) -> bool {
        self.has_kept_session
            || self.endpoints.as_ref().is_some_and(|it| it.asks_credentials == Some(false))
    }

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
        advice.extend(self.keeps_session().then(|| {
            "after a sign-out, the provider does not confirm that it asks for credentials again, so it is asked for an account \
             instead; on a shared computer, people must also sign out there"
                .to_owned()
        }));
        if let Some(provider) = &mut self.settings.provider {
            provider.client_secret = None;
            advice.extend(admits_all(provider).then(|| {
                "`--users '*'` admits every account of the provider, also guests and those that anybody can register, and each sees \
                 the history of the `--join` groups"
                    .to_owned()
            }));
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
    let place = if service.is_site()? { " at the hub" } else { "" };
    let directory = format!(
        "people cannot find each other by name until you run `roost policy directory=anyone`{place}"
    );
    Ok(plain.into_iter().chain(is_off.then_some(directory)).collect())
}

/// An address without a page's name or a final slash.
fn base_of(url: &str) -> Result<String, ErrorBody> {
    let base = Url::parse(url.trim()).ok().and_then(|url| {
        let path = url.path().trim_end_matches('/');
        let path = path.strip_suffix("/chat").unwrap_or(path);
        let is_plain = matches!(url.scheme(), "http" | "https")
            && url.username().is_empty()
            && url.query().or(url.fragment()).is_none()
            && roost_config::is_path_prefix(path);
        is_plain.then(|| url.origin().ascii_serialization() + path)
    });
    base.ok_or_else(|| {
        bad_request(
            "`url` must be an address such as https://chat.example.org or https://example.org/team",
        )
    })
}

fn admits_all(provider: &SignInProvider) -> bool {
    provider.users.iter().any(|group| group == "*")
}

fn check_provider(provider: &mut SignInProvider) -> Result<(), ErrorBody> {
    for list in [&mut provider.users, &mut provider.admins, &mut provider.scopes] {
        *list = list.iter().map(|it| it.trim().to_owned()).filter(|it| !it.is_empty()).collect();
    }
    for text in [
        &mut provider.client_secret,
        &mut provider.user_claim,
        &mut provider.groups_claim,
        &mut provider.admins_claim,
        &mut provider.account_claim,
    ] {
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
    pub(super) fn is_site(&self) -> Result<bool, ErrorBody> {
        self.reads.read_inline(|view| view.is_site())
    }

    /// Whether a browser's origin is the configured address. A page from there fails over to the nodes' own addresses.
    pub fn is_sign_in_origin(&self, origin: &[u8]) -> bool {
        let settings = self.settings().get();
        let path =
            settings.sign_in_url.as_ref().and_then(|url| url.as_bytes().strip_prefix(origin));
        origin.contains(&b'/')
            && !origin.ends_with(b"/")
            && path.is_some_and(|path| path.is_empty() || path[0] == b'/')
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
        settings.url = base_of(&settings.url)?;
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
            if self.is_site()? {
                provider.session_s.get_or_insert(MAX_TOKEN_TTL_S);
            }
            check_provider(provider)?;
            endpoints = Some(discover(self, provider).await?);
            if admits_all(provider)
                && (provider.issuer == GOOGLE_ISSUER || provider.issuer.contains(PERSONAL_TENANT))
            {
                return Err(bad_request(
                    "anybody can get an account at this provider, so `*` would admit the world; at Google, name your domain with \
                     `--groups-claim hd --users example.org`",
                ));
            }
            // A node of the previous release would ignore these.
            if provider.admins_claim.is_some()
                || provider.account_claim.is_some()
                || settings.accounts.is_some()
            {
                self.require_version(version::SAFE_DEFAULTS)?;
            }
        }
        let confirmed = settings.accounts.take();
        keep_namings(self, settings.provider.as_ref(), confirmed).await?;
        let new = Stored { settings, endpoints, has_kept_session: false };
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
        self.read_barrier().await?;
        keep_namings(self, None, None).await?;
        change_metadata(self, settings_key(), |_| Ok((None, Removed { deleted: true }))).await
    }
}
