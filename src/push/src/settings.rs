//! A sender's settings: validated when they are set, and stored as JSON in its webhook's metadata record.
//!
//! These types hold secrets, so none implements `Debug`, and no error quotes a value.

use roost_api::push::{NewSender, SenderKind};
use roost_protocol::ErrorBody;
use roost_storage::limits::MAX_METADATA_BYTES;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::{Host, Url};

use super::keys::{EcKey, RsaKey};
use super::{apns, fcm, web};
use crate::needs::EdgeOptions;
use crate::needs::errors::bad_request;
use crate::needs::limits::{
    MAX_PUSH_HOSTS, MAX_PUSH_TEXT_BYTES, check_bytes, check_count, check_text,
};
use crate::needs::outbound;

/// A push sender's content settings and credentials.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Settings {
    pub(crate) context: bool,
    pub(crate) preview: bool,
    /// The notification text without a preview.
    pub(crate) text: String,
    pub(crate) credentials: Credentials,
}

/// The push service.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Credentials {
    WebPush(WebPush),
    Apns(Apns),
    Fcm(Fcm),
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WebPush {
    pub(crate) key: EcKey,
    pub(crate) subject: String,
    /// The allowed push hosts; `None` for the major browsers' services, which a later release may extend.
    hosts: Option<Vec<String>>,
    pub(crate) allow_private: bool,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Apns {
    pub(crate) key: EcKey,
    pub(crate) key_id: String,
    pub(crate) team_id: String,
    pub(crate) topic: String,
    pub(crate) url: String,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fcm {
    pub(crate) key: RsaKey,
    pub(crate) key_id: Option<String>,
    pub(crate) email: String,
    pub(crate) project: String,
    pub(crate) token_url: String,
    pub(crate) url: String,
}

impl Settings {
    /// Validates the request. A Web Push sender without a key keeps the one that it has.
    pub(crate) fn new(
        options: &EdgeOptions,
        request: &NewSender,
        existing: Option<&Self>,
    ) -> Result<Self, ErrorBody> {
        refuse_foreign_fields(request)?;
        check_text("text", request.text.as_deref(), MAX_PUSH_TEXT_BYTES)?;
        check_text("key", request.key.as_deref(), MAX_METADATA_BYTES)?;
        let url = request
            .url
            .as_deref()
            .map(|url| outbound::base_url(options, "url", url))
            .transpose()?;
        let (credentials, largest_field) = match request.kind {
            SenderKind::Apns => (Credentials::Apns(Apns::new(request, url)?), "text"),
            SenderKind::Fcm => {
                (Credentials::Fcm(Fcm::new(options, request, url)?), "service_account")
            }
            _ => (
                Credentials::WebPush(WebPush::new(request, existing.and_then(Self::web_push))?),
                "hosts",
            ),
        };
        let text = request.text.clone().filter(|text| !text.trim().is_empty());
        let settings = Self {
            context: request.context || request.preview,
            preview: request.preview,
            text: text.unwrap_or_else(|| "New message".to_owned()),
            credentials,
        };
        check_bytes(
            largest_field,
            crate::needs::settings::change::encode(&settings)?.len(),
            MAX_METADATA_BYTES,
        )?;
        Ok(settings)
    }

    pub(crate) fn kind(&self) -> SenderKind {
        match self.credentials {
            Credentials::WebPush(_) => SenderKind::WebPush,
            Credentials::Apns(_) => SenderKind::Apns,
            Credentials::Fcm(_) => SenderKind::Fcm,
        }
    }

    pub(crate) fn web_push(&self) -> Option<&WebPush> {
        if let Credentials::WebPush(web) = &self.credentials { Some(web) } else { None }
    }
}

/// A field of another service is a mistake, and ignoring `hosts` or `sandbox` would hide it.
fn refuse_foreign_fields(request: &NewSender) -> Result<(), ErrorBody> {
    use SenderKind::{Apns, Fcm, WebPush};
    let fields: [(&str, bool, &[SenderKind]); 10] = [
        ("key", request.key.is_some(), &[WebPush, Apns]),
        ("subject", request.subject.is_some(), &[WebPush]),
        ("hosts", request.hosts.is_some(), &[WebPush]),
        ("allow_private", request.allow_private, &[WebPush]),
        ("key_id", request.key_id.is_some(), &[Apns]),
        ("team_id", request.team_id.is_some(), &[Apns]),
        ("topic", request.topic.is_some(), &[Apns]),
        ("sandbox", request.sandbox, &[Apns]),
        ("service_account", request.service_account.is_some(), &[Fcm]),
        ("url", request.url.is_some(), &[Apns, Fcm]),
    ];
    match fields.iter().find(|(_, is_set, kinds)| *is_set && !kinds.contains(&request.kind)) {
        Some((name, ..)) => {
            Err(invalid_field(name, &format!("is not a setting of {}", request.kind.as_str())))
        }
        None => Ok(()),
    }
}

fn invalid_field(name: &str, why: &str) -> ErrorBody {
    bad_request(format!("`{name}` {why}"))
}

/// A required field, without the spaces that were copied with it.
fn required(
    name: &str,
    value: Option<&str>,
    form: &str,
    has_form: impl Fn(&str) -> bool,
) -> Result<String, ErrorBody> {
    let value = value.map(str::trim).ok_or_else(|| invalid_field(name, "is missing"))?;
    check_bytes(name, value.len(), MAX_PUSH_TEXT_BYTES)?;
    let is_valid = !value.is_empty() && has_form(value);
    is_valid
        .then(|| value.to_owned())
        .ok_or_else(|| invalid_field(name, &format!("must be {form}")))
}

fn consists_of(text: &str, others: &str) -> bool {
    text.chars().all(|it| it.is_ascii_alphanumeric() || others.contains(it))
}

impl WebPush {
    fn new(request: &NewSender, existing: Option<&Self>) -> Result<Self, ErrorBody> {
        let is_contact = |text: &str| {
            Url::parse(text).is_ok_and(|url| match url.scheme() {
                "mailto" => url.path().contains('@') && !text.contains(' '),
                scheme => scheme == "https",
            })
        };
        let subject =
            required("subject", request.subject.as_deref(), "a mailto: or https: URL", is_contact)?;
        let key = match &request.key {
            Some(key) => EcKey::parse(key).ok_or_else(|| {
                invalid_field("key", "must be a P-256 private key, in PEM or base64url")
            })?,
            None => existing.map_or_else(EcKey::generate, |existing| existing.key.clone()),
        };
        check_count("hosts", request.hosts.as_ref().map_or(0, Vec::len), MAX_PUSH_HOSTS)?;
        let hosts =
            request.hosts.as_ref().map(|all| all.iter().map(|it| host_pattern(it)).collect());
        Ok(Self { key, subject, hosts: hosts.transpose()?, allow_private: request.allow_private })
    }

    /// The hosts that subscriptions may name.
    pub(crate) fn hosts(&self) -> Vec<String> {
        self.hosts.clone().unwrap_or_else(|| web::HOSTS.map(str::to_owned).into())
    }
}

/// `host`, `host:port` or `*.domain`, as URLs spell it.
fn host_pattern(text: &str) -> Result<String, ErrorBody> {
    let text = text.trim();
    let (star, rest) = text.strip_prefix("*.").map_or(("", text), |rest| ("*.", rest));
    let (host, port) = match rest.rsplit_once(':').map(|(host, port)| (host, port.parse::<u16>())) {
        Some((host, Ok(port))) => (host, format!(":{port}")),
        _ => (rest, String::new()),
    };
    match Host::parse(host) {
        Ok(host) if !rest.contains('*') && (star.is_empty() || matches!(host, Host::Domain(_))) => {
            Ok(format!("{star}{host}{port}"))
        }
        _ => Err(invalid_field(
            "hosts",
            "must have host names such as push.example or *.push.example, and no URLs",
        )),
    }
}

impl Apns {
    fn new(request: &NewSender, url: Option<String>) -> Result<Self, ErrorBody> {
        let key =
            EcKey::parse(request.key.as_deref().ok_or_else(|| invalid_field("key", "is missing"))?);
        let id = |name, value: &Option<String>| {
            let is_id = |text: &str| text.len() == 10 && consists_of(text, "");
            required(name, value.as_deref(), "10 letters or digits", is_id)
        };
        let default_url = if request.sandbox { apns::SANDBOX_URL } else { apns::URL };
        Ok(Self {
            key: key.ok_or_else(|| {
                invalid_field(
                    "key",
                    "must be the contents of a .p8 file: a P-256 private key in PEM",
                )
            })?,
            key_id: id("key_id", &request.key_id)?,
            team_id: id("team_id", &request.team_id)?,
            topic: required("topic", request.topic.as_deref(), "the app's bundle ID", |it| {
                consists_of(it, ".-_")
            })?,
            url: url.unwrap_or_else(|| default_url.to_owned()),
        })
    }
}

impl Fcm {
    fn new(
        options: &EdgeOptions,
        request: &NewSender,
        url: Option<String>,
    ) -> Result<Self, ErrorBody> {
        let account = request
            .service_account
            .as_ref()
            .ok_or_else(|| invalid_field("service_account", "is missing"))?;
        let account = match account {
            Value::String(text) => {
                serde_json::from_str(text.trim_start_matches('\u{feff}')).unwrap_or_default()
            }
            account => account.clone(),
        };
        check_bytes("service_account", account.to_string().len(), MAX_METADATA_BYTES)?;
        if account["type"] != "service_account" {
            return Err(invalid_field(
                "service_account",
                "must be a service account's JSON key, whose `type` is `service_account`",
            ));
        }
        let text = |name: &str, form: &str, has_form: fn(&str) -> bool| {
            required(&format!("service_account.{name}"), account[name].as_str(), form, has_form)
        };
        let key = account["private_key"].as_str().and_then(RsaKey::parse);
        let token_url = account["token_uri"].as_str().filter(|url| *url != fcm::TOKEN_URL);
        let token_url =
            token_url.map(|url| outbound::base_url(options, "service_account.token_uri", url));
        Ok(Self {
            key: key.ok_or_else(|| {
                invalid_field(
                    "service_account.private_key",
                    "must be an RSA private key in PEM, of 2,048 bits or more",
                )
            })?,
            key_id: text("private_key_id", "", |_| true).ok(),
            email: text("client_email", "an email address", |it| it.contains('@'))?,
            project: text("project_id", "a project's ID", |it| {
                consists_of(it, ".-_:") && !it.starts_with('.')
            })?,
            token_url: token_url.transpose()?.unwrap_or_else(|| fcm::TOKEN_URL.to_owned()),
            url: url.unwrap_or_else(|| fcm::URL.to_owned()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_spelled_as_in_urls() {
        let good = [
            (" Push.Example ", "push.example"),
            ("*.b.example:8443", "*.b.example:8443"),
            ("[::1]", "[::1]"),
            ("bücher.example", "xn--bcher-kva.example"),
        ];
        for (text, pattern) in good {
            assert_eq!(host_pattern(text).unwrap(), pattern);
        }
        for text in
            ["", "*", "a.*.example", "*.10.0.0.1", "https://a.example", "a.example/path", "a@b"]
        {
            assert!(host_pattern(text).is_err(), "{text}");
        }
    }

    #[test]
    fn the_stored_form_does_not_change() {
        let all = [
            r#"{"web_push":{"key":"k","subject":"s","hosts":["h"],"allow_private":true}}"#,
            r#"{"apns":{"key":"k","key_id":"i","team_id":"t","topic":"b","url":"u"}}"#,
            r#"{"fcm":{"key":"k","key_id":null,"email":"e","project":"p","token_url":"t","url":"u"}}"#,
        ];
        for credentials in all {
            let record = format!(
                r#"{{"context":true,"preview":false,"text":"t","credentials":{credentials}}}"#
            );
            let settings: Settings = serde_json::from_str(&record).unwrap();
            assert_eq!(serde_json::to_string(&settings).unwrap(), record);
        }
    }
}
