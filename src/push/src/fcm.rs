//! Firebase Cloud Messaging, HTTP v1, with the access token of a service account.

use std::time::Duration;

use reqwest::StatusCode;
use roost_cluster::host::unix_ms;
use roost_outbound::{Problem, Profile, Scope, post};
use serde_json::{Map, Value, json};

use super::apns;
use super::notification::Notification;
use super::settings::Fcm;
use super::transport::{Failure, classify, describe};
use crate::PushSenders;
use crate::needs::access_token::AccessToken;
use crate::needs::outbound::{self, Answer, STALL_TIMEOUT, vendors};

pub(super) const URL: &str = "https://fcm.googleapis.com";
/// Also the audience of every assertion, wherever it is sent.
pub(super) const TOKEN_URL: &str = "https://oauth2.googleapis.com/token";
const SCOPE: &str = "https://www.googleapis.com/auth/firebase.messaging";
const MAX_PAYLOAD_BYTES: usize = 4_096;
/// The pauses that Google asks for where it sends no `Retry-After`: after 429, and after its other errors.
const QUOTA_DELAY: Duration = Duration::from_secs(60);
const ERROR_DELAY: Duration = Duration::from_secs(10);

/// A message without its token.
fn message(notification: &Notification) -> Value {
    let as_text = |(name, value): (String, Value)| match value {
        Value::String(_) => (name, value),
        value => (name, value.to_string().into()),
    };
    let data: Map<_, _> = notification.data().into_iter().map(as_text).collect();
    let headers = apns::headers(notification)
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value.into()));
    let mut aps = apns::aps(notification);
    aps.as_object_mut().and_then(|aps| aps.remove("alert"));
    let mut message = json!({
        "data": data,
        "android": { "priority": "normal", "ttl": format!("{}s", notification.ttl_s) },
        "apns": { "headers": headers.collect::<Map<_, _>>(), "payload": { "aps": aps } },
    });
    if !notification.is_update() {
        let key = notification.collapse_key();
        message["notification"] = notification.alert();
        message["android"]["priority"] = "high".into();
        // The tag collapses them on the device's screen.
        message["android"]["notification"] = json!({ "tag": key });
        message["android"]["collapse_key"] = key.into();
    }
    message
}

/// FCM's own code, or else Google's general one.
fn code_of(answer: &Answer) -> &str {
    let error = &answer.json["error"];
    let own = error["details"].as_array().into_iter().flatten().find_map(|it| it.get("errorCode"));
    outbound::error_code(own.unwrap_or(&error["status"]))
}

pub(crate) struct Client {
    http: roost_outbound::Client,
    settings: Fcm,
    token: AccessToken<Failure>,
}

impl Client {
    pub(super) fn new(service: &PushSenders, settings: Fcm) -> Result<Self, String> {
        let profile = Profile::vendor(vendors(&service.options, true), STALL_TIMEOUT);
        let http = roost_outbound::Client::new(service.network(), profile)?;
        Ok(Self { http, settings, token: AccessToken::default() })
    }

    /// The access token, unless that is the `rejected` one.
    pub(super) async fn access_token(&self, rejected: Option<&str>) -> Result<String, Failure> {
        self.token.get(rejected, self.fetch_token()).await
    }

    async fn fetch_token(&self) -> Result<(String, Duration), Failure> {
        let Fcm { key, key_id, email, token_url, .. } = &self.settings;
        let mut header = json!({ "alg": "RS256", "typ": "JWT" });
        if let Some(id) = key_id {
            header["kid"] = id.as_str().into();
        }
        let now_s = unix_ms() / 1_000;
        let claims = json!({ "iss": email, "scope": SCOPE, "aud": TOKEN_URL, "iat": now_s, "exp": now_s + 3_600 });
        let form = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer"),
            ("assertion", &key.sign(&header, &claims)?),
        ];
        let answer = outbound::ask(&self.http, post(token_url).form(&form)).await?;
        if let Some(token) = answer.json["access_token"].as_str() {
            return Ok((
                token.to_owned(),
                Duration::from_secs(answer.json["expires_in"].as_u64().unwrap_or(3_600)),
            ));
        }
        let code = outbound::error_code(&answer.json["error"]);
        let why = format!("the token service returned {} {code}", answer.status.as_u16());
        let mut why = Problem::of_status(Scope::Service, why, answer.status);
        let is_temporary =
            ["", "internal_failure", "server_error", "temporarily_unavailable"].contains(&code);
        match answer.status.as_u16() {
            400 | 401 | 403 if !is_temporary => {
                (why.scope, why.is_rejection) = (Scope::Settings, true);
                why.remedy = "Check the service account's key and this node's clock, and run `roost push set` again";
                Err(Failure::Credentials(why))
            }
            _ => Err(Failure::Temporary(why, answer.retry_after.unwrap_or_default())),
        }
    }

    pub(super) async fn send(
        &self,
        token: &str,
        notification: &Notification,
    ) -> Result<(), Failure> {
        let mut body = json!({ "message": notification.encode_within(MAX_PAYLOAD_BYTES, message) });
        body["message"]["token"] = token.into();
        let url =
            format!("{}/v1/projects/{}/messages:send", self.settings.url, self.settings.project);
        let post =
            |access: &str| outbound::ask(&self.http, post(&url).bearer_auth(access).json(&body));
        let access = self.access_token(None).await?;
        let mut answer = post(&access).await?;
        if answer.status == StatusCode::UNAUTHORIZED && code_of(&answer) != "THIRD_PARTY_AUTH_ERROR"
        {
            answer = post(&self.access_token(Some(&access)).await?).await?;
        }
        if answer.status == StatusCode::TOO_MANY_REQUESTS {
            answer.retry_after.get_or_insert(QUOTA_DELAY);
        } else if !code_of(&answer).is_empty() {
            answer.retry_after.get_or_insert(ERROR_DELAY);
        }
        match code_of(&answer) {
            code @ "UNREGISTERED" => Err(Failure::InvalidToken(describe(&answer, code), None)),
            code => classify(&answer, code),
        }
    }
}
