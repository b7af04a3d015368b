//! The calls to an OpenID Connect provider: discovery, and the authorization code flow with PKCE.

use std::time::Duration;

use reqwest::RequestBuilder;
use roost_api::pages::WebPage;
use roost_api::sign_in::{NewSignIn, SignInProvider, StartedSignIn};
use roost_config::auth::{ExpectedIdToken, verify_id_token};
use roost_config::quote::excerpt;
use roost_outbound::{Client, Profile, get, post};
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tokio::time::timeout;
use url::{Url, form_urlencoded};

use super::settings::{self, Stored};
use super::{Visitor, hash_text, random_text, refuse};
use crate::SignIn;
use crate::needs::errors::{bad_request, error};
use crate::needs::outbound::{self, Answer, check_url, error_code};

/// How long all calls of one sign-in may take, which leaves time to respond.
const TIMEOUT: Duration = Duration::from_secs(8);

const TRY_LATER: &str = "The sign-in service does not respond. Try again in a few minutes.";
const START_AGAIN: &str = "The sign-in could not be completed. Start again, and tell your administrator if it fails again.";

/// What Roost uses of a provider's description.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Endpoints {
    authorization: String,
    token: String,
    keys: String,
    userinfo: Option<String>,
    /// Whether the client secret goes in the body, since the provider takes none in a header.
    posts_secret: bool,
}

/// What a page brings back from the provider.
#[derive(Clone, Copy)]
pub(super) struct Return<'a> {
    pub(super) page: WebPage,
    pub(super) code: &'a str,
    pub(super) verifier: &'a str,
    pub(super) issuer: Option<&'a str>,
}

fn client(service: &SignIn) -> Result<Client, ErrorBody> {
    let profile = Profile::own(outbound::receivers(&service.options), TIMEOUT / 2);
    Client::new(service.network(), profile).map_err(|why| error(ErrorCode::Internal, why))
}

/// Reads a provider's description, and completes its settings from that.
pub(super) async fn discover(
    service: &SignIn,
    provider: &mut SignInProvider,
) -> Result<Endpoints, ErrorBody> {
    const SUFFIX: &str = "/.well-known/openid-configuration";
    let given = provider.issuer.trim().trim_end_matches(SUFFIX);
    let base = outbound::base_url(&service.options, "issuer", given)?;
    let unusable = |why: &str| bad_request(format!("{}{SUFFIX} {why}", excerpt(&base)));
    let answer = outbound::ask(&client(service)?, get(format!("{base}{SUFFIX}"))).await;
    let Answer { status, json, .. } =
        answer.map_err(|why| unusable(&format!("does not respond: {why}")))?;
    if !status.is_success() {
        return Err(unusable(&format!("returned {status}")));
    }
    let text =
        |name: &str| json[name].as_str().ok_or_else(|| unusable(&format!("has no `{name}`")));
    let issuer = text("issuer")?;
    if issuer.trim_end_matches('/') != base {
        return Err(unusable(&format!("names another issuer: \"{}\"", excerpt(issuer))));
    }
    let url = |name: &str| {
        let url = text(name)?;
        check_url(&service.options, name, url).map(|()| url.to_owned())
    };
    let lists = |name: &str, value: &str| {
        json[name].as_array().is_some_and(|all| all.iter().any(|it| it == value))
    };
    let methods = "token_endpoint_auth_methods_supported";
    let endpoints = Endpoints {
        authorization: url("authorization_endpoint")?,
        token: url("token_endpoint")?,
        keys: url("jwks_uri")?,
        userinfo: json["userinfo_endpoint"]
            .is_string()
            .then(|| url("userinfo_endpoint"))
            .transpose()?,
        posts_secret: lists(methods, "client_secret_post")
            && !lists(methods, "client_secret_basic"),
    };
    issuer.clone_into(&mut provider.issuer);
    let mut scopes = vec!["openid"];
    if provider.scopes.is_empty() {
        scopes.push("profile");
        scopes.extend(lists("scopes_supported", "groups").then_some("groups"));
        scopes.extend((provider.user_claim.as_deref() == Some("email")).then_some("email"));
    }
    scopes.extend(provider.scopes.iter().flat_map(|it| it.split(' ')).filter(|it| *it != "openid"));
    provider.scopes = scopes.into_iter().map(str::to_owned).collect();
    Ok(endpoints)
}

/// The provider that signs people in to a page.
pub(super) fn provider_of(
    stored: Option<&Stored>,
    page: WebPage,
) -> Result<(&Stored, &SignInProvider, &Endpoints), ErrorBody> {
    let stored = stored.filter(|it| it.pages().contains(&page));
    let found =
        stored.and_then(|it| Some((it, it.settings.provider.as_ref()?, it.endpoints.as_ref()?)));
    found.ok_or_else(|| {
        error(
            ErrorCode::NotFound,
            "This page has no sign-in service. Ask your administrator for a link.",
        )
        .because(Reason::NoProvider)
    })
}

/// The nonce follows from the verifier, so that the page keeps only that.
fn nonce_of(verifier: &str) -> String {
    hash_text(&format!("nonce {verifier}"))
}

impl SignIn {
    /// The provider's address at which a person signs in, and what the page must keep meanwhile.
    pub async fn start_sign_in(
        &self,
        _: &Visitor,
        request: NewSignIn,
    ) -> Result<StartedSignIn, ErrorBody> {
        let stored = settings::fresh(self).await?;
        let (stored, provider, endpoints) = provider_of(stored.as_ref(), request.page)?;
        let (state, verifier) = (random_text(), random_text());
        let mut url = Url::parse(&endpoints.authorization)
            .map_err(|_| error(ErrorCode::Internal, "the provider's address is invalid"))?;
        url.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &provider.client_id),
            ("redirect_uri", &stored.redirect_url(request.page)),
            ("scope", &provider.scopes.join(" ")),
            ("state", &state),
            ("nonce", &nonce_of(&verifier)),
            ("code_challenge", &hash_text(&verifier)),
            ("code_challenge_method", "S256"),
        ]);
        if request.reauthenticate {
            url.query_pairs_mut().append_pair("prompt", "login");
        }
        Ok(StartedSignIn { url: url.into(), state, verifier })
    }
}

/// Redeems a code. Returns the claims of the ID token, and of `userinfo` if that is about the same account.
pub(super) async fn claims(
    service: &SignIn,
    stored: Option<&Stored>,
    returned: Return<'_>,
) -> Result<Map<String, Value>, ErrorBody> {
    let calls = async {
        let _permit = service.provider_calls.acquire().await;
        redeem(service, provider_of(stored, returned.page)?, returned).await
    };
    let late = |_| unavailable("the provider took too long");
    timeout(TIMEOUT, calls).await.map_err(late)?
}

fn invalid(why: &str) -> ErrorBody {
    refuse(ErrorCode::Unauthorized, why, START_AGAIN).because(Reason::SignInUnconfirmed)
}

fn unavailable(why: &str) -> ErrorBody {
    refuse(ErrorCode::NotAvailable, why, TRY_LATER).because(Reason::ProviderUnavailable)
}

async fn redeem(
    service: &SignIn,
    (stored, provider, endpoints): (&Stored, &SignInProvider, &Endpoints),
    returned: Return<'_>,
) -> Result<Map<String, Value>, ErrorBody> {
    // RFC 9207: the code must not go to another provider than the one that issued it.
    if returned.issuer.is_some_and(|it| it != provider.issuer) {
        return Err(invalid("the code comes from another issuer"));
    }
    let (http, redirect_url) = (client(service)?, stored.redirect_url(returned.page));
    let mut form = vec![
        ("grant_type", "authorization_code"),
        ("code", returned.code),
        ("code_verifier", returned.verifier),
        ("redirect_uri", &redirect_url),
    ];
    let mut request = post(&endpoints.token);
    match &provider.client_secret {
        Some(secret) if !endpoints.posts_secret => {
            // RFC 6749, section 2.3.1.
            let encode =
                |it: &str| String::from_iter(form_urlencoded::byte_serialize(it.as_bytes()));
            request = request.basic_auth(encode(&provider.client_id), Some(encode(secret)));
        }
        secret => {
            form.push(("client_id", &provider.client_id));
            form.extend(secret.as_deref().map(|secret| ("client_secret", secret)));
        }
    }
    let tokens = call(&http, "the token endpoint", request.form(&form)).await?;
    let id_token =
        tokens["id_token"].as_str().ok_or_else(|| invalid("the provider sent no ID token"))?;
    // Read each time, so that a rotation or a withdrawal counts at once.
    let keys = call(&http, "jwks_uri", get(&endpoints.keys)).await?.to_string();
    let expected = ExpectedIdToken {
        issuer: &provider.issuer,
        client_id: &provider.client_id,
        nonce: &nonce_of(returned.verifier),
        now_ms: service.unix_ms(),
    };
    let mut claims = verify_id_token(id_token, &keys, expected)
        .map_err(|why| invalid(&format!("the ID token {why}")))?;
    if let Some((url, token)) = endpoints.userinfo.as_ref().zip(tokens["access_token"].as_str()) {
        let groups = provider.groups_claim.as_deref().unwrap_or_default();
        match call(&http, "the userinfo endpoint", get(url).bearer_auth(token)).await {
            Ok(Value::Object(info)) if info.get("sub") != claims.get("sub") => {
                return Err(invalid("userinfo is about another `sub` than the ID token"));
            }
            Ok(Value::Object(info)) => info.into_iter().for_each(|(name, value)| {
                claims.entry(name).or_insert(value);
            }),
            // A person must not be told that they lack a group which only this call would have shown.
            Err(why) if why.retry && !claims.contains_key(groups) => return Err(why),
            _ => {}
        }
    }
    Ok(claims)
}

async fn call(http: &Client, what: &str, request: RequestBuilder) -> Result<Value, ErrorBody> {
    let answer = outbound::ask(http, request.header("accept", "application/json")).await;
    let Answer { status, json, .. } =
        answer.map_err(|why| unavailable(&format!("{what} does not respond: {why}")))?;
    let why = || format!("{what} returned {status} {}", error_code(&json["error"]));
    match status.as_u16() {
        200 => Ok(json),
        429 | 500.. => Err(unavailable(&why())),
        _ => Err(invalid(why().trim_end())),
    }
}
