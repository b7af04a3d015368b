//! Web Push: RFC 8030, with the encryption of RFC 8291 and the VAPID tokens of RFC 8292.
//!
//! Users choose the endpoints, so each is checked when it is registered and again before every request.

use quick_cache::sync::Cache;
use reqwest::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE};
use reqwest::{StatusCode, Url};
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::agreement::{ECDH_P256, EphemeralPrivateKey, UnparsedPublicKey, agree_ephemeral};
use ring::hmac;
use ring::rand::SystemRandom;
use roost_cluster::host::unix_ms;
use roost_outbound::{Profile, Reach, Scope, post};
use serde_json::{Value, json};

use super::keys::decode;
use super::notification::Notification;
use super::settings::WebPush;
use super::transport::{Failure, classify, describe, unusable_token};
use crate::PushSenders;
use crate::needs::EdgeOptions;
use crate::needs::outbound::{self, STALL_TIMEOUT, vendors};

/// The push services of Chrome, Firefox, Safari and Edge.
pub(super) const HOSTS: [&str; 5] = [
    "fcm.googleapis.com",
    "jmt17.google.com",
    "updates.push.services.mozilla.com",
    "*.push.apple.com",
    "*.notify.windows.com",
];
/// The largest payload of one 4,096-byte record.
const MAX_PAYLOAD_BYTES: usize = 3_993;
const RECORD_BYTES: u32 = 4_096;
/// How long a VAPID token is valid, in seconds. It is used for half of that; Apple wants a new one at most hourly.
const VAPID_LIFETIME_S: u64 = 12 * 60 * 60;
/// Maximum origins whose tokens are kept.
const MAX_ORIGINS: usize = 1_024;

/// A browser's `PushSubscription`.
struct Subscription {
    endpoint: Url,
    /// An uncompressed P-256 point.
    key: Vec<u8>,
    auth: Vec<u8>,
}

impl Subscription {
    fn parse(token: &str, hosts: &[String], reach: &Reach) -> Result<Self, String> {
        let json: Value =
            serde_json::from_str(token).map_err(|_| "not the JSON of a PushSubscription")?;
        let endpoint = json["endpoint"].as_str().and_then(|url| Url::parse(url).ok());
        let is_https = |url: &Url| {
            url.scheme() == "https" && url.username().is_empty() && url.password().is_none()
        };
        let endpoint = endpoint
            .filter(is_https)
            .ok_or("`endpoint` must be an https URL without credentials")?;
        if !hosts.iter().any(|pattern| is_host_of(pattern, &endpoint)) {
            return Err("the host of `endpoint` is not among this sender's `hosts`".to_owned());
        }
        if reach.check(&endpoint).is_err() {
            return Err(
                "`endpoint` has a private address; see this sender's `allow_private`".to_owned()
            );
        }
        let [key, auth] =
            ["p256dh", "auth"].map(|name| json["keys"][name].as_str().and_then(decode));
        let key =
            key.filter(|key| key.len() == 65 && p256::PublicKey::from_sec1_bytes(key).is_ok());
        Ok(Self {
            endpoint,
            key: key.ok_or("`keys.p256dh` is not an uncompressed P-256 public key")?,
            auth: auth
                .filter(|auth| auth.len() == 16)
                .ok_or("`keys.auth` is not 16 bytes in base64url")?,
        })
    }

    /// The body of a request, under a new key and salt.
    fn encrypt(&self, plain: &[u8]) -> Option<Vec<u8>> {
        let private = EphemeralPrivateKey::generate(&ECDH_P256, &SystemRandom::new()).ok()?;
        let (public, peer) =
            (private.compute_public_key().ok()?, UnparsedPublicKey::new(&ECDH_P256, &self.key));
        agree_ephemeral(private, &peer, |secret| {
            self.seal(secret, public.as_ref(), rand::random(), plain)
        })
        .ok()?
    }

    /// RFC 8291, section 3.4.
    fn seal(&self, secret: &[u8], public: &[u8], salt: [u8; 16], plain: &[u8]) -> Option<Vec<u8>> {
        let mac =
            |key: &[u8], data: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), data);
        let info = [b"WebPush: info\0", &self.key[..], public, &[1]].concat();
        let prk = mac(&salt, mac(mac(&self.auth, secret).as_ref(), &info).as_ref());
        let key = mac(prk.as_ref(), b"Content-Encoding: aes128gcm\0\x01");
        let nonce = mac(prk.as_ref(), b"Content-Encoding: nonce\0\x01");
        let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key.as_ref()[..16]).ok()?);
        let nonce = Nonce::try_assume_unique_for_key(&nonce.as_ref()[..12]).ok()?;
        let mut record = [plain, &[2]].concat();
        key.seal_in_place_append_tag(nonce, Aad::empty(), &mut record).ok()?;
        Some(
            [&salt[..], &RECORD_BYTES.to_be_bytes(), &[public.len() as u8], public, &record]
                .concat(),
        )
    }
}

/// Whether a URL has the host, and the port if there is one, of an entry of `hosts`.
fn is_host_of(pattern: &str, url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default();
    let with_port = format!("{host}:{}", url.port_or_known_default().unwrap_or_default());
    [host, &with_port].into_iter().any(|host| match pattern.strip_prefix('*') {
        Some(domain) => host.ends_with(domain),
        None => host == pattern,
    })
}

pub(super) fn check_token(
    options: &EdgeOptions,
    settings: &WebPush,
    token: &str,
) -> Result<(), String> {
    Subscription::parse(token, &settings.hosts(), &vendors(options, settings.allow_private))
        .map(drop)
}

pub(crate) struct Client {
    http: roost_outbound::Client,
    settings: WebPush,
    hosts: Vec<String>,
    reach: Reach,
    /// The `Authorization` for each origin, and when it was signed, in seconds since the Unix epoch.
    signed: Cache<String, (String, u64)>,
}

impl Client {
    pub(super) fn new(service: &PushSenders, settings: WebPush) -> Result<Self, String> {
        let reach = vendors(&service.options, settings.allow_private);
        let http = roost_outbound::Client::new(
            service.network(),
            Profile::vendor(reach.clone(), STALL_TIMEOUT),
        )?;
        Ok(Self { http, hosts: settings.hosts(), settings, reach, signed: Cache::new(MAX_ORIGINS) })
    }

    /// The entry of `hosts` that a subscription matches. Users choose the rest of the endpoint.
    pub(super) fn destination(&self, token: &str) -> String {
        let json: Value = serde_json::from_str(token).unwrap_or_default();
        let url = json["endpoint"].as_str().and_then(|url| Url::parse(url).ok());
        let host = url.and_then(|url| self.hosts.iter().find(|it| is_host_of(it, &url)));
        host.map_or("other hosts", String::as_str).to_owned()
    }

    fn authorization(&self, endpoint: &Url) -> Result<String, String> {
        let (origin, now_s) = (endpoint.origin().ascii_serialization(), unix_ms() / 1_000);
        if let Some((header, at_s)) = self.signed.get(&origin)
            && (at_s..at_s + VAPID_LIFETIME_S / 2).contains(&now_s)
        {
            return Ok(header);
        }
        let WebPush { key, subject, .. } = &self.settings;
        let claims = json!({ "aud": origin, "exp": now_s + VAPID_LIFETIME_S, "sub": subject });
        let token = key.sign(&json!({ "typ": "JWT", "alg": "ES256" }), &claims)?;
        let header = format!("vapid t={token}, k={}", key.public_text());
        self.signed.insert(origin, (header.clone(), now_s));
        Ok(header)
    }

    pub(super) async fn send(
        &self,
        token: &str,
        notification: &Notification,
    ) -> Result<(), Failure> {
        let to = Subscription::parse(token, &self.hosts, &self.reach).map_err(unusable_token)?;
        let payload = notification.encode_within(MAX_PAYLOAD_BYTES, |it| {
            let mut payload = it.alert();
            payload.as_object_mut().into_iter().for_each(|fields| fields.extend(it.fields.clone()));
            payload
        });
        let body = to.encrypt(payload.to_string().as_bytes());
        let request = post(to.endpoint.clone())
            .header(AUTHORIZATION, self.authorization(&to.endpoint)?)
            .header(CONTENT_ENCODING, "aes128gcm")
            .header(CONTENT_TYPE, "application/octet-stream")
            .header("ttl", notification.ttl_s)
            .header("urgency", "high")
            .header("topic", notification.collapse_key())
            .body(body.ok_or_else(|| "the notification could not be encrypted".to_owned())?);
        let answer = outbound::ask(&self.http, request).await?;
        let code = outbound::error_code(&answer.json["reason"]);
        if matches!(answer.status, StatusCode::NOT_FOUND | StatusCode::GONE) {
            return Err(Failure::InvalidToken(describe(&answer, code), None));
        }
        let mut result = classify(&answer, code);
        if let Err(Failure::Credentials(why)) = &mut result
            && code != "BadJwtToken"
        {
            why.scope = Scope::Device;
            why.remedy = "The subscriptions may be for another VAPID key: import it with --key, or have browsers subscribe again";
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str =
        "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";

    fn parse(endpoint: &str, key: &str) -> Result<Subscription, String> {
        let token = json!({ "endpoint": endpoint, "keys": { "p256dh": key, "auth": "BTBZMqHH6r4Tts7J_aSIgg" } });
        let hosts =
            ["push.example", "*.b.example", "c.example:8443", "127.0.0.1"].map(str::to_owned);
        let reach = vendors(&EdgeOptions::on(([127, 0, 0, 1], 0).into()), false);
        Subscription::parse(&token.to_string(), &hosts, &reach)
    }

    /// RFC 8291, section 5 and appendix A.
    #[test]
    fn the_example_of_the_specification_is_reproduced() {
        let secret = decode("kyrL1jIIOHEzg3sM2ZWRHDRB62YACZhhSlknJ672kSs").unwrap();
        let public = "BP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A8";
        let salt = decode("DGv6ra1nlYgDCS1FRnbzlw").unwrap().try_into().unwrap();
        let to = parse("https://push.example/a", KEY).unwrap();
        let body = to.seal(
            &secret,
            &decode(public).unwrap(),
            salt,
            b"When I grow up, I want to be a watermelon",
        );
        let expected = "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A_\
                        yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN";
        assert_eq!(body, decode(expected));
        assert_eq!(to.encrypt(&[b'x'; MAX_PAYLOAD_BYTES]).unwrap().len(), 4_096);
    }

    #[test]
    fn an_endpoint_must_be_https_at_an_allowed_host() {
        for url in ["https://PUSH.example/a", "https://x.y.b.example/a", "https://c.example:8443/"]
        {
            assert!(parse(url, KEY).is_ok(), "{url}");
        }
        let others = "http://push.example/ https://push.example.evil.example/ https://evilb.example/ https://b.example/ \
                      https://c.example/ https://push.example@evil.example/ https://a@push.example/ \
                      https://evil.example/.b.example https://evil.example\\.b.example https://127.0.0.1/ https://0x7f.1/";
        for url in others.split(' ') {
            assert!(parse(url, KEY).is_err_and(|why| why.contains("`endpoint`")), "{url}");
        }
        let off_the_curve = KEY.replace("Aiw4", "Aiw8");
        assert!(
            parse("https://push.example/", &off_the_curve).is_err_and(|why| why.contains("p256dh"))
        );
    }
}
