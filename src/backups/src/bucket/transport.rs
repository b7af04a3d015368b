//! An HTTP connector that makes `object_store` use the [shared client](roost_outbound), which has a stall timeout
//! instead of a timeout for the whole request.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use anyhow::Context as _;
use async_trait::async_trait;
use http_body_util::BodyExt as _;
use md5::{Digest as _, Md5};
use object_store::aws::{AwsAuthorizer, AwsCredentialProvider};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use parking_lot::Mutex;
use reqwest::header::{AUTHORIZATION, RANGE};
use reqwest::{Certificate, ClientBuilder, Method, NoProxy, Proxy, StatusCode, redirect};
use roost_outbound::{
    Client, Error, Monitor, Network, Problem, Profile, Reach, Scope, is_temporary,
};

use super::errors::{element, quote};
use crate::limits::MAX_BUCKET_RESPONSE_BYTES;

/// The longest `Retry-After` that a request for a file waits for.
const MAX_FILE_WAIT: Duration = Duration::from_secs(60);

static NETWORK: Mutex<Option<(Network, Arc<Monitor>)>> = Mutex::new(None);

/// Sets the network options and health monitor for buckets. Like the `AWS_*` variables, they are process-wide.
pub fn reach_buckets(network: Network, monitor: Arc<Monitor>) {
    *NETWORK.lock() = Some((network, monitor));
}

/// A retryable failure.
#[derive(Debug, Clone, thiserror::Error)]
pub(super) enum TransientError {
    #[error("the connection failed: {0}")]
    Connection(String),
    #[error("nothing was transferred for {}; AWS_TIMEOUT sets this limit", humantime::format_duration(*.0))]
    Stall(Duration),
    /// Includes the service's error message, which the library would drop.
    #[error("the server answered {0}{1}")]
    Status(StatusCode, String),
}

impl TransientError {
    /// Names the root cause.
    pub(super) fn connection(error: impl Into<anyhow::Error>) -> Self {
        Self::Connection(error.into().root_cause().to_string())
    }
}

impl From<TransientError> for HttpError {
    fn from(why: TransientError) -> Self {
        Self::new(HttpErrorKind::Unknown, why)
    }
}

/// Whether an option is on, as the library reads it.
pub(super) fn is_on(options: &ClientOptions, key: ClientConfigKey) -> bool {
    options.get_config_value(&key).is_some_and(|value| is_true(&value))
}

pub(super) fn is_true(value: &str) -> bool {
    ["1", "true", "on", "yes", "y"].contains(&value.to_lowercase().as_str())
}

/// Signs a request again. The library signs it once, before its retries, and Amazon refuses headers that were added later.
#[derive(Debug)]
pub(super) struct Signer {
    pub(super) credentials: AwsCredentialProvider,
    pub(super) region: String,
}

impl Signer {
    async fn sign(&self, request: &mut HttpRequest) -> Result<(), HttpError> {
        let headers = request.headers();
        // Anonymous requests have no signature, and S3 Express has its own credentials.
        if !headers.contains_key(AUTHORIZATION) || headers.contains_key("x-amz-s3session-token") {
            return Ok(());
        }
        let Some(digest) = headers.get("x-amz-content-sha256") else { return Ok(()) };
        let signs_payload = digest != "UNSIGNED-PAYLOAD";
        let credential = self.credentials.get_credential().await;
        let credential = credential.map_err(|why| HttpError::new(HttpErrorKind::Request, why))?;
        AwsAuthorizer::new(&credential, "s3", &self.region)
            .with_sign_payload(signs_payload)
            .try_authorize(request, None)
            .map_err(|why| HttpError::new(HttpErrorKind::Request, why))
    }
}

impl Connector {
    pub(super) fn new(stall: Duration, is_for_backups: bool) -> Self {
        Self { signer: Weak::new(), stall, is_for_backups }
    }
}

/// Creates HTTP clients for `object_store`.
#[derive(Debug, Clone)]
pub(super) struct Connector {
    /// Weak, since the provider of credentials has a client of this connector.
    pub(super) signer: Weak<OnceLock<Signer>>,
    /// The stall timeout.
    pub(super) stall: Duration,
    /// Whether the backups' monitor is notified of each request.
    pub(super) is_for_backups: bool,
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let (network, monitor) = NETWORK.lock().clone().unwrap_or_default();
        let monitor = if self.is_for_backups { monitor } else { Arc::default() };
        let client = profile(options, self.stall)
            .map_err(|why| format!("{why:#}"))
            .and_then(|profile| Client::new(&network, profile))
            .map_err(|why| object_store::Error::Generic { store: "S3", source: why.into() })?;
        Ok(HttpClient::new(Transport {
            client,
            monitor,
            allows_long_waits: self.is_for_backups,
            needs_checksum: false.into(),
            has_waited: false.into(),
            signer: self.signer.clone(),
        }))
    }
}

/// Applies the library's client options, which the `AWS_*` variables set.
fn profile(options: &ClientOptions, stall: Duration) -> anyhow::Result<Profile> {
    use ClientConfigKey as Key;
    let option = |key| options.get_config_value(&key);
    let excludes = option(Key::ProxyExcludes).and_then(|it| NoProxy::from_string(&it));
    let proxy = option(Key::ProxyUrl).map(Proxy::all).transpose()?.map(|it| it.no_proxy(excludes));
    let authority = option(Key::ProxyCaCertificate)
        .map(|pem| Certificate::from_pem(pem.as_bytes()))
        .transpose()?;
    let name = |key: Key| format!("AWS_{}", key.as_ref().to_uppercase());
    let time = |key| option(key).map(|it| humantime::parse_duration(&it).context(name(key)));
    let number = |key| option(key).map(|it| it.parse::<u32>().context(name(key)));
    let connect = time(Key::ConnectTimeout).transpose()?;
    let idle = time(Key::PoolIdleTimeout).transpose()?;
    let ping = time(Key::Http2KeepAliveInterval).transpose()?;
    let pong = time(Key::Http2KeepAliveTimeout).transpose()?;
    let max_idle = number(Key::PoolMaxIdlePerHost).transpose()?;
    let frame = number(Key::Http2MaxFrameSize).transpose()?;
    let agent = option(Key::UserAgent);
    let is_set = |name| std::env::var_os(name).is_some_and(|it| !it.is_empty());
    let mut variables =
        "HTTPS_PROXY https_proxy HTTP_PROXY http_proxy ALL_PROXY all_proxy".split(' ');
    let mut profile = Profile::own(Reach::Any, stall);
    profile.has_system_proxy = proxy.is_some() || variables.any(is_set);
    profile.is_shuffled = is_on(options, Key::RandomizeAddresses);
    let options = options.clone();
    profile.adapt = Box::new(move |http| {
        let is_on = |key| is_on(&options, key);
        let http = proxy.iter().cloned().fold(http, ClientBuilder::proxy);
        let http = agent.iter().fold(http, ClientBuilder::user_agent);
        let http = idle.into_iter().fold(http, ClientBuilder::pool_idle_timeout);
        let http = pong.into_iter().fold(http, ClientBuilder::http2_keep_alive_timeout);
        let http = if is_on(Key::Http1Only) { http.http1_only() } else { http };
        let http = if is_on(Key::Http2Only) { http.http2_prior_knowledge() } else { http };
        http.pool_max_idle_per_host(max_idle.map_or(usize::MAX, |it| it as usize))
            .http2_keep_alive_interval(ping)
            .http2_keep_alive_while_idle(is_on(Key::Http2KeepAliveWhileIdle))
            .http2_max_frame_size(frame)
            .tls_certs_merge(roost_outbound::bundled_roots().chain(authority.clone()))
            .connect_timeout(connect.unwrap_or(stall))
            .redirect(redirect::Policy::default())
            .https_only(!is_on(Key::AllowHttp))
            .tls_danger_accept_invalid_certs(is_on(Key::AllowInvalidCertificates))
    });
    Ok(profile)
}

#[derive(Debug)]
struct Transport {
    client: Client,
    monitor: Arc<Monitor>,
    allows_long_waits: bool,
    /// Whether the service has asked for checksums, as Amazon does with Object Lock.
    needs_checksum: AtomicBool,
    /// Whether a `Retry-After` was awaited, during which a signature may expire.
    has_waited: AtomicBool,
    signer: Weak<OnceLock<Signer>>,
}

#[async_trait]
impl HttpService for Transport {
    /// Reads the whole answer, unless it is a download: the caller watches that one.
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let failed = |why: Error| {
            self.monitor.request("", Some(why.clone().into()));
            match why {
                Error::Stall(limit) => TransientError::Stall(limit).into(),
                Error::Connection(why) => TransientError::Connection(why).into(),
                why => HttpError::new(HttpErrorKind::Unknown, why),
            }
        };
        let is_download = request.headers().contains_key(RANGE);
        let may_be_refused =
            is_download || [Method::HEAD, Method::DELETE].contains(request.method());
        let is_listing = request.uri().query().is_some_and(|query| query.contains("list-type="));
        let mut lacks_checksum = request.method() == Method::PUT;
        if lacks_checksum && self.needs_checksum.load(Ordering::Relaxed) {
            let digest = Md5::digest(request.body().clone().collect().await?.to_bytes());
            request.headers_mut().insert(
                "content-md5",
                data_encoding::BASE64.encode(&digest).parse().expect("Base64 is ASCII"),
            );
            lacks_checksum = false;
        }
        if (request.headers().contains_key("content-md5")
            || self.has_waited.load(Ordering::Relaxed))
            && let Some(signer) = self.signer.upgrade().as_deref().and_then(OnceLock::get)
        {
            signer.sign(&mut request).await?;
        }
        let mut response = self.client.forward(request).await.map_err(failed)?;
        let status = response.head.status();
        let has_failed = is_temporary(status) || !status.is_success() && !may_be_refused;
        let (why, wait) = (
            TransientError::Status(status, String::new()),
            response.retry_after().unwrap_or_default(),
        );
        self.monitor.request(
            "",
            has_failed.then(|| Problem::of_status(Scope::Service, why.to_string(), status)),
        );
        if is_download && status.is_success() {
            return Ok(hyper::Response::from(response.head).map(|body| {
                HttpResponseBody::new(body.map_err(|why| TransientError::connection(why).into()))
            }));
        }
        let body = response.read(MAX_BUCKET_RESPONSE_BYTES).await.map_err(failed)?;
        if status.is_success() {
            let body = if is_listing {
                mark_archived(&String::from_utf8_lossy(&body)).into()
            } else {
                body.into()
            };
            return Ok(hyper::Response::from(response.head).map(|_| body));
        }
        let text = String::from_utf8_lossy(&body);
        let mentions =
            |word| status == StatusCode::BAD_REQUEST && text.to_lowercase().contains(word);
        let wants_checksum = lacks_checksum && (mentions("checksum") || mentions("content-md5"));
        self.needs_checksum.fetch_or(wants_checksum, Ordering::Relaxed);
        if is_temporary(status)
            || wants_checksum
            || mentions("requesttimeout")
            || mentions("incompletebody")
        {
            let why = TransientError::Status(status, quote(&text));
            if wait > MAX_FILE_WAIT && !self.allows_long_waits {
                return Err(why.into());
            }
            // The library retries errors of this kind, but does not read `Retry-After`.
            self.has_waited.fetch_or(!wait.is_zero(), Ordering::Relaxed);
            tokio::time::sleep(wait).await;
            return Err(HttpError::new(HttpErrorKind::Request, why));
        }
        Ok(hyper::Response::from(response.head).map(|_| body.into()))
    }
}

/// Gives archived objects a length of 0, so that nothing counts on them. The library does not pass the storage class on.
fn mark_archived(listing: &str) -> String {
    const CLASSES: [&str; 5] =
        ["glacier", "deep_archive", "archive", "coldarchive", "deepcoldarchive"];
    let mark = |object: &str| match element(object, "StorageClass").zip(element(object, "Size")) {
        Some((class, size)) if CLASSES.contains(&class.to_lowercase().as_str()) => {
            object.replace(&format!("<Size>{size}<"), "<Size>0<")
        }
        _ => object.to_owned(),
    };
    listing.split_inclusive("</Contents>").map(mark).collect()
}
