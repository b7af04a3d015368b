//! The authorization code flow with PKCE, at an OpenID Connect provider.

use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use reqwest::header::DATE;
use reqwest::{RequestBuilder, StatusCode};
use roost_api::pages::WebPage;
use roost_api::sign_in::{NewSignIn, SignInProvider, StartedSignIn};
use roost_config::auth::{ExpectedIdToken, verify_id_token, verify_userinfo};
use roost_outbound::{Client, Profile, get, post};
use roost_protocol::{ErrorBody, ErrorCode, Reason};
use serde_json::{Map, Value};
use tokio::time::{Instant, timeout};
use url::{Url, form_urlencoded};

use super::claims::Claims;
use super::discovery::Endpoints;
use super::prompt::Attempt;
use super::settings::Stored;
use super::{hash_text, random_text, refuse};
use crate::SignIn;
use crate::needs::errors::error;
use crate::needs::outbound::{self, error_code};
use crate::needs::requests::shares::Sender;

/// How long all calls of one sign-in may take, which leaves time to respond.
const TIMEOUT: Duration = Duration::from_secs(8);
/// The least time between two calls that only ask whether the provider responds.
const PROBE_INTERVAL: Duration = Duration::from_secs(10);
/// The longest response of a provider. It holds some thousand groups.
const MAX_RESPONSE_BYTES: usize = 512 * 1024;

const TRY_LATER: &str = "The sign-in service does not respond. Try again in a few minutes.";
const START_AGAIN: &str = "The sign-in could not be completed. Start again, and tell your administrator if it fails again.";

/// What a page brings back from the provider.
#[derive(Clone, Copy)]
pub(super) struct Return<'a> {
    pub(super) page: WebPage,
    pub(super) code: &'a str,
    pub(super) verifier: &'a str,
    pub(super) issuer: Option<&'a str>,
    /// The network that the page is in.
    pub(super) address: IpAddr,
}

pub(super) fn client(service: &SignIn) -> Result<Client, ErrorBody> {
    let profile = Profile::own(outbound::receivers(&service.options), TIMEOUT / 2);
    Client::new(service.network(), profile).map_err(|why| error(ErrorCode::Internal, why))
}

/// Whether the provider's keys cannot be read now. A finding lasts a while, so renewals cause few calls.
pub(super) async fn is_unreachable(
    service: &SignIn,
    endpoints: &Endpoints,
) -> Result<bool, ErrorBody> {
    let mut last = service.provider_probe.lock().await;
    if let Some((_, is_unreachable)) = last.filter(|(at, _)| at.elapsed() < PROBE_INTERVAL) {
        return Ok(is_unreachable);
    }
    // Whatever answers in the provider's place, such as a ship's portal, signs nobody in.
    let keys =
        call(&client(service)?, "jwks_uri", get(&endpoints.keys)).await.and_then(Reply::successful);
    let is_unreachable = !keys.is_ok_and(|keys| serde_json::from_slice::<Value>(&keys).is_ok());
    *last = Some((Instant::now(), is_unreachable));
    Ok(is_unreachable)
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
    pub async fn start_sign_in(&self, request: NewSignIn) -> Result<StartedSignIn, ErrorBody> {
        let stored = self.for_visitor().await?;
        let (stored, provider, endpoints) = provider_of(stored.as_ref(), request.page)?;
        let attempt = Attempt::new(&request, endpoints, self.unix_ms());
        let (state, verifier) = (random_text(), attempt.new_verifier());
        let mut url = Url::parse(&endpoints.authorization)
            .map_err(|_| error(ErrorCode::Internal, "the provider's address is invalid"))?;
        url.query_pairs_mut()
            .extend_pairs([
                ("response_type", "code"),
                ("client_id", &provider.client_id),
                ("redirect_uri", &stored.redirect_url(request.page)),
                ("scope", &provider.scopes.join(" ")),
                ("state", &state),
                ("nonce", &nonce_of(&verifier)),
                ("code_challenge", &hash_text(&verifier)),
                ("code_challenge_method", "S256"),
            ])
            .extend_pairs(attempt.parameters(endpoints));
        Ok(StartedSignIn { url: url.into(), state, verifier })
    }
}

/// Redeems a code. Returns the claims of the ID token, and of `userinfo` if that is about the same account.
pub(super) async fn claims(
    service: &SignIn,
    stored: Option<&Stored>,
    returned: Return<'_>,
) -> Result<Claims, ErrorBody> {
    let provider = provider_of(stored, returned.page)?;
    let deadline = service.deadline();
    let calls = async {
        // Only the provider can tell a guess from a valid code, so one address cannot have all calls.
        let _share = service.shares.wait(Sender::SignIns(returned.address), 1, deadline).await;
        let _permit = service.provider_calls.acquire().await;
        redeem(service, provider, returned).await
    };
    timeout(TIMEOUT, calls).await.map_err(|_| unavailable("the provider took too long"))?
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
) -> Result<Claims, ErrorBody> {
    // RFC 9207: the code must not go to another provider than the one that issued it.
    match returned.issuer {
        Some(issuer) if issuer != provider.issuer => {
            return Err(invalid("the code comes from another issuer"));
        }
        None if endpoints.returns_issuer => {
            return Err(invalid("the code came without `iss`, which the provider announces"));
        }
        _ => {}
    }
    let (http, redirect_url) = (client(service)?, stored.redirect_url(returned.page));
    let form = [
        ("grant_type", "authorization_code"),
        ("code", returned.code),
        ("code_verifier", returned.verifier),
        ("redirect_uri", &redirect_url),
    ];
    let answer = exchange_code(service, &http, (provider, endpoints), &form).await?;
    let now_ms = service.unix_ms();
    let clock_ahead_s = answer.date_s.map_or(0, |date_s| date_s - (now_ms / 1_000) as i64);
    let tokens: Value = serde_json::from_slice(&answer.successful()?).unwrap_or_default();
    let id_token =
        tokens["id_token"].as_str().ok_or_else(|| invalid("the provider sent no ID token"))?;
    // Read each time, so that a rotation or a withdrawal counts at once.
    let keys = call(&http, "jwks_uri", get(&endpoints.keys)).await?.successful()?;
    let keys = String::from_utf8_lossy(&keys);
    let nonce = nonce_of(returned.verifier);
    let expected = ExpectedIdToken {
        issuer: &provider.issuer,
        client_id: &provider.client_id,
        nonce: &nonce,
        now_ms,
    };
    let token = verify_id_token(id_token, &keys, expected)
        .map_err(|why| invalid(&format!("the ID token {why}")))?;
    let mut claims = Claims::new(token, &provider.issuer);
    claims.clock_ahead_s = clock_ahead_s;
    if let Some((url, token)) = endpoints.userinfo.as_ref().zip(tokens["access_token"].as_str()) {
        match userinfo(&http, get(url).bearer_auth(token), &keys, expected).await {
            Ok(info) if info.get("sub").and_then(Value::as_str) != Some(claims.sub()) => {
                return Err(invalid("userinfo is about another `sub` than the ID token"));
            }
            Ok(info) => claims.add(info),
            Err(problem) => claims.userinfo_problem = Some(problem),
        }
    }
    Ok(claims)
}

/// Calls the token endpoint. How the secret is sent belongs to the client's registration, which no description tells, and some
/// providers do not unescape the header. So each form is tried while the client is refused, which leaves the code unused.
async fn exchange_code(
    service: &SignIn,
    http: &Client,
    (provider, endpoints): (&SignInProvider, &Endpoints),
    form: &[(&str, &str)],
) -> Result<Reply, Problem> {
    let (id, secret) = (provider.client_id.as_str(), provider.client_secret.as_deref());
    let mut with_client = [form, &[("client_id", id)]].concat();
    with_client.extend(secret.map(|secret| ("client_secret", secret)));
    let mut requests = vec![post(&endpoints.token).form(&with_client)];
    if let Some(secret) = secret {
        // RFC 6749, section 2.3.1.
        let escape = |it: &str| String::from_iter(form_urlencoded::byte_serialize(it.as_bytes()));
        let basic =
            |id: &str, secret: &str| post(&endpoints.token).basic_auth(id, Some(secret)).form(form);
        requests.insert(usize::from(endpoints.posts_secret), basic(&escape(id), &escape(secret)));
        requests.extend((escape(id) != id || escape(secret) != secret).then(|| basic(id, secret)));
    }
    let mut requests: Vec<_> = requests.into_iter().enumerate().collect();
    let last_taken = service.secret_form.load(Ordering::Relaxed);
    requests.sort_by_key(|(index, _)| *index != last_taken);
    let mut requests = requests.into_iter().peekable();
    loop {
        let (index, request) = requests.next().expect("there is one, and the last ends the loop");
        let reply = call(http, "the token endpoint", request).await?;
        if reply.status.is_success() {
            service.secret_form.store(index, Ordering::Relaxed);
        }
        let refuses_client = matches!(reply.status.as_u16(), 401 | 403)
            || ["invalid_client", "unauthorized_client"].contains(&reply.error_code().as_str());
        if !refuses_client || requests.peek().is_none() {
            return Ok(reply);
        }
    }
}

/// The response is JSON, or else a JWT.
async fn userinfo(
    http: &Client,
    request: RequestBuilder,
    keys: &str,
    expected: ExpectedIdToken<'_>,
) -> Result<Map<String, Value>, Problem> {
    let body = call(http, "the userinfo endpoint", request).await?.successful()?;
    serde_json::from_slice(&body).or_else(|_| {
        verify_userinfo(String::from_utf8_lossy(&body).trim(), keys, expected).map_err(|why| {
            Problem { why: format!("the response of userinfo {why}"), may_pass: false }
        })
    })
}

/// Why a call of the provider gave nothing.
pub(super) struct Problem {
    pub(super) why: String,
    /// Whether a later attempt may succeed.
    pub(super) may_pass: bool,
}

impl From<&Problem> for ErrorBody {
    fn from(Problem { why, may_pass }: &Problem) -> Self {
        if *may_pass { unavailable(why) } else { invalid(why) }
    }
}

impl From<Problem> for ErrorBody {
    fn from(problem: Problem) -> Self {
        Self::from(&problem)
    }
}

/// A provider's response.
struct Reply {
    what: &'static str,
    status: StatusCode,
    body: Bytes,
    /// The provider's clock, in seconds since the Unix epoch.
    date_s: Option<i64>,
}

impl Reply {
    fn error_code(&self) -> String {
        let json: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        error_code(&json["error"]).to_owned()
    }

    fn successful(self) -> Result<Bytes, Problem> {
        if self.status == StatusCode::OK {
            return Ok(self.body);
        }
        let why = format!("{} returned {} {}", self.what, self.status, self.error_code());
        let may_pass = matches!(self.status.as_u16(), 429 | 500..);
        Err(Problem { why: why.trim_end().to_owned(), may_pass })
    }
}

async fn call(
    http: &Client,
    what: &'static str,
    request: RequestBuilder,
) -> Result<Reply, Problem> {
    let failed = |why| match why {
        roost_outbound::Error::TooLong(max) => {
            Problem { why: format!("{what} returned more than {max} bytes"), may_pass: false }
        }
        why => Problem { why: format!("{what} does not respond: {why}"), may_pass: true },
    };
    let request = request.header("accept", "application/json, application/jwt");
    let mut response = http.send(request).await.map_err(failed)?;
    let body = response.read(MAX_RESPONSE_BYTES).await.map_err(failed)?;
    let date = response.head.headers().get(DATE).and_then(|date| {
        httpdate::parse_http_date(date.to_str().ok()?).ok()?.duration_since(UNIX_EPOCH).ok()
    });
    Ok(Reply {
        what,
        status: response.head.status(),
        body,
        date_s: date.map(|it| it.as_secs() as i64),
    })
}
