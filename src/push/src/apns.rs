//! The Apple Push Notification service, over HTTP/2 with a provider token.

use std::time::Duration;

use parking_lot::Mutex;
use reqwest::StatusCode;
use roost_cluster::host::unix_ms;
use roost_outbound::{Profile, post};
use serde_json::{Value, json};

use super::notification::Notification;
use super::settings::Apns;
use super::transport::{Failure, classify, describe, problem, unusable_token};
use crate::PushSenders;
use crate::needs::outbound::{self, STALL_TIMEOUT, vendors};

pub(super) const URL: &str = "https://api.push.apple.com";
pub(super) const SANDBOX_URL: &str = "https://api.sandbox.push.apple.com";
const MAX_PAYLOAD_BYTES: usize = 4_096;
/// How long a provider token is used, in seconds. Apple allows 20 to 60 minutes.
const TOKEN_LIFETIME_S: u64 = 40 * 60;
/// How long a token is kept that replaced an expired one, in seconds.
const REPLACEMENT_S: u64 = 20 * 60;
/// The pause that Apple asks for before a notification is repeated after a server error.
const SERVER_ERROR_DELAY: Duration = Duration::from_secs(15 * 60);

pub(super) fn check_token(token: &str) -> Result<(), String> {
    let is_hex = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hex.then_some(()).ok_or_else(|| "an APNs device token is hexadecimal".to_owned())
}

/// The `aps` dictionary. FCM forwards it too.
pub(super) fn aps(notification: &Notification) -> Value {
    let mut aps = match notification.is_update() {
        true => json!({}),
        false => json!({ "alert": notification.alert(), "sound": "default", "mutable-content": 1 }),
    };
    if let Some(badge) = notification.badge() {
        aps["badge"] = badge.into();
    }
    if let Some(id) = notification.fields.get("conversation").filter(|_| !notification.is_update())
    {
        aps["thread-id"] = id.clone();
    }
    aps
}

/// The headers that depend on a notification. FCM forwards them too.
pub(super) fn headers(notification: &Notification) -> Vec<(&'static str, String)> {
    // 0 asks for one attempt.
    let expires_s =
        if notification.ttl_s == 0 { 0 } else { unix_ms() / 1_000 + notification.ttl_s };
    let mut headers =
        vec![("apns-push-type", "alert".to_owned()), ("apns-expiration", expires_s.to_string())];
    match notification.is_update() {
        true => headers.push(("apns-priority", "5".to_owned())),
        false => headers.extend([
            ("apns-priority", "10".to_owned()),
            ("apns-collapse-id", notification.collapse_key()),
        ]),
    }
    headers
}

pub(crate) struct Client {
    http: roost_outbound::Client,
    settings: Apns,
    /// The provider token, when it was signed, in seconds since the Unix epoch, and whether it replaced an expired one.
    signed: Mutex<Option<(String, u64, bool)>>,
}

impl Client {
    pub(super) fn new(service: &PushSenders, settings: Apns) -> Result<Self, String> {
        let mut profile = Profile::vendor(vendors(&service.options, true), STALL_TIMEOUT);
        // Apple treats frequent reconnecting as an attack.
        profile.adapt = Box::new(|http| {
            http.http2_prior_knowledge()
                .pool_idle_timeout(None)
                .http2_keep_alive_interval(Duration::from_secs(5 * 60))
                .http2_keep_alive_while_idle(true)
        });
        let http = roost_outbound::Client::new(service.network(), profile)?;
        Ok(Self { http, settings, signed: Mutex::default() })
    }

    /// The current token, unless that is the `expired` one.
    fn provider_token(&self, expired: Option<&str>) -> Result<String, String> {
        let (mut signed, now_s) = (self.signed.lock(), unix_ms() / 1_000);
        if let Some((token, at_s, is_replacement)) = &*signed
            && (*at_s..at_s + TOKEN_LIFETIME_S).contains(&now_s)
            && (expired != Some(token)
                || *at_s == now_s
                || *is_replacement && now_s < at_s + REPLACEMENT_S)
        {
            return Ok(token.clone());
        }
        let Apns { key, key_id, team_id, .. } = &self.settings;
        let token = key.sign(
            &json!({ "alg": "ES256", "kid": key_id }),
            &json!({ "iss": team_id, "iat": now_s }),
        )?;
        *signed = Some((token.clone(), now_s, expired.is_some()));
        Ok(token)
    }

    pub(super) async fn send(
        &self,
        token: &str,
        notification: &Notification,
    ) -> Result<(), Failure> {
        check_token(token).map_err(unusable_token)?;
        let payload = notification
            .encode_within(MAX_PAYLOAD_BYTES, |it| json!({ "aps": aps(it), "roost": it.data() }));
        let (url, signed) =
            (format!("{}/3/device/{token}", self.settings.url), self.provider_token(None)?);
        let request = post(url).bearer_auth(&signed).header("apns-topic", &self.settings.topic);
        let request = headers(notification)
            .into_iter()
            .fold(request, |request, (name, value)| request.header(name, value));
        let answer = outbound::ask(&self.http, request.json(&payload)).await?;
        let code = outbound::error_code(&answer.json["reason"]);
        if code == "ExpiredProviderToken" {
            self.provider_token(Some(&signed))?;
        }
        match (answer.status, code) {
            (StatusCode::GONE, _) => Err(Failure::InvalidToken(
                describe(&answer, code),
                answer.json["timestamp"].as_u64(),
            )),
            // Apple's own errors have a reason, unlike a gateway's.
            (status, _)
                if status.is_server_error() && !code.is_empty() && answer.retry_after.is_none() =>
            {
                Err(Failure::Deferred(problem(&answer, code), SERVER_ERROR_DELAY))
            }
            // `BadDeviceToken` is also what a mix-up of the two environments gives, so it removes nothing.
            _ => classify(&answer, code),
        }
    }
}
