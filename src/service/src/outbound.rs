//! This node's use of [`roost_outbound`]: its callers, their warnings, and the JSON responses of vendors.

use std::error::Error;
use std::time::Duration;

use reqwest::{RequestBuilder, StatusCode};
use roost_api::Warning;
use roost_cluster::jobs::{self, Job};
use roost_config::quote::remote_error;
use roost_outbound::{Client, Finding, Reach};
use roost_protocol::ErrorBody;
use roost_storage::webhooks::MAX_URL_BYTES;
use serde_json::Value;

use crate::errors::{bad_request, field};
use crate::limits::{MAX_VENDOR_RESPONSE_BYTES, check_bytes};
use crate::{EdgeOptions, Service};

/// Default timeout for a stalled transfer.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(10);

// The kinds of callers, as metrics and warnings name them.
pub(crate) const WEBHOOK: &str = "webhook";
pub(crate) const FILTER: &str = "filter";
pub const PUSH: &str = "push";
pub const WECHAT: &str = "wechat";
pub const BUCKET: &str = "bucket";
pub(crate) const FILE_BUCKET: &str = "file_bucket";
pub(crate) const TRACES: &str = "traces";
pub const ACME: &str = "acme";
pub(crate) const JWKS: &str = "jwks";

pub(crate) fn job() -> Job {
    Job::every("outbound_health", Duration::from_secs(1)).when_idle(Duration::from_secs(10))
}

/// Reviews each caller's health.
pub(crate) async fn follow(service: &Service) {
    while jobs::tick().await {
        for ((caller, name), monitor) in service.health.all() {
            monitor.review(caller, &name);
        }
    }
}

/// A warning for each lasting failure. Certificates and key sets have their own, which say what is at stake.
pub(crate) fn warnings(service: &Service) -> Vec<Warning> {
    let mut all = Vec::new();
    for ((caller, name), monitor) in service.health.all() {
        let (who, unit) = match caller {
            ACME | JWKS => continue,
            PUSH => (format!("the push sender `{name}`"), "devices"),
            WECHAT => (format!("the WeChat bridge `{name}`"), "followers or callbacks"),
            WEBHOOK => (format!("the webhook `{name}`"), "requests"),
            FILE_BUCKET => ("the bucket for files".to_owned(), "attempts"),
            TRACES => ("the export of traces".to_owned(), "requests"),
            _ => (format!("the {caller}"), "requests"),
        };
        for Finding { destination, problem, share: (failed, of), .. } in monitor.findings() {
            let (code, what) = match problem.is_rejection && [PUSH, WECHAT].contains(&caller) {
                true => ("rejected", format!("the credentials of `{name}` are rejected")),
                false => ("failing", format!("{who} is failing")),
            };
            let location = if destination.is_empty() { destination } else { destination + ", " };
            let message = format!("{what}: {problem} ({location}{failed} of {of} recent {unit})");
            let mut warning =
                Warning::new(&format!("{caller}_{code}"), message, problem.remedy, false);
            warning.name = Some(name.clone()).filter(|it| !it.is_empty());
            all.push(warning);
        }
    }
    all
}

/// The networks allowed for webhooks and the filter.
pub fn receivers(options: &EdgeOptions) -> Reach {
    Reach::Within(options.webhook_networks.as_slice().into())
}

/// The addresses allowed for a vendor: public ones, and optionally those allowed for webhooks.
pub fn vendors(options: &EdgeOptions, allows_private: bool) -> Reach {
    if allows_private {
        Reach::PublicOr(options.webhook_networks.as_slice().into())
    } else {
        Reach::Public
    }
}

/// Refuses a URL that an administrator may not have this node call.
pub fn check_url(options: &EdgeOptions, name: &str, url: &str) -> Result<(), ErrorBody> {
    let checked =
        url.parse().or(Err("not a valid URL")).and_then(|url| receivers(options).check(&url));
    field(name, checked.map_err(bad_request))
}

/// Checks a base URL that an administrator gave, and returns it without a final slash.
pub fn base_url(options: &EdgeOptions, name: &str, url: &str) -> Result<String, ErrorBody> {
    check_bytes(name, url.len(), MAX_URL_BYTES / 8)?;
    check_url(options, name, url)?;
    Ok(url.trim().trim_end_matches('/').to_owned())
}

/// A vendor's response.
pub struct Answer {
    pub status: StatusCode,
    pub retry_after: Option<Duration>,
    /// `null` if the body is not JSON.
    pub json: Value,
}

/// Makes a request to a vendor.
pub async fn ask(http: &Client, request: RequestBuilder) -> Result<Answer, roost_outbound::Error> {
    let mut response = http.send(request).await?;
    // The status counts, also if the body breaks off.
    let body = response.read(MAX_VENDOR_RESPONSE_BYTES).await.unwrap_or_default();
    let json = serde_json::from_slice(&body).unwrap_or_default();
    Ok(Answer { status: response.head.status(), retry_after: response.retry_after(), json })
}

/// Another service's name for an error, if it looks like one. Its free text is never shown: that may repeat a secret.
pub fn error_code(value: &Value) -> &str {
    let is_code = |code: &&str| {
        code.len() <= 40 && code.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'_')
    };
    value.as_str().filter(is_code).unwrap_or_default()
}

/// An error with its root cause, which is the part that names a refused connection or an unknown certificate.
/// It may repeat the other side's words, so it is escaped and shortened.
pub fn with_cause(error: &(dyn Error + 'static)) -> String {
    remote_error(&match std::iter::successors(error.source(), |&cause| cause.source()).last() {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    })
}
