//! Puts the [shared client](roost_outbound) under `object_store`, whose own time limit covers a whole request.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use async_trait::async_trait;
use http_body_util::BodyExt as _;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use parking_lot::Mutex;
use reqwest::header::RANGE;
use reqwest::{Certificate, ClientBuilder, Method, NoProxy, Proxy, StatusCode, redirect};
use roost_outbound::{
    Client, Error, Monitor, Network, Problem, Profile, Reach, Scope, is_temporary,
};

use crate::limits::MAX_BUCKET_RESPONSE_BYTES;

static NETWORK: Mutex<Option<(Network, Arc<Monitor>)>> = Mutex::new(None);

/// Says how buckets are reached, and who is told of failures. Like the `AWS_*` variables, it holds for the whole process.
pub fn reach_buckets(network: Network, monitor: Arc<Monitor>) {
    *NETWORK.lock() = Some((network, monitor));
}

/// A failure that another attempt may not have.
#[derive(Debug, Clone, thiserror::Error)]
pub(super) enum Transient {
    #[error("the connection failed: {0}")]
    Connection(String),
    #[error("nothing was transferred for {}; AWS_TIMEOUT sets this limit", humantime::format_duration(*.0))]
    Stall(Duration),
    /// With its `Retry-After`.
    #[error("the server answered {0}")]
    Status(StatusCode, Duration),
}

impl Transient {
    /// Names the root cause.
    pub(super) fn connection(error: impl Into<anyhow::Error>) -> Self {
        Self::Connection(error.into().root_cause().to_string())
    }
}

impl From<Transient> for HttpError {
    fn from(why: Transient) -> Self {
        Self::new(HttpErrorKind::Unknown, why)
    }
}

/// Whether an option is on, as the library reads it.
pub(super) fn is_on(options: &ClientOptions, key: ClientConfigKey) -> bool {
    let value = options.get_config_value(&key).unwrap_or_default().to_lowercase();
    ["1", "true", "on", "yes", "y"].contains(&value.as_str())
}

/// Makes clients.
#[derive(Debug, Clone, Copy)]
pub(super) struct Connector {
    /// How long no byte may move.
    pub(super) stall: Duration,
    /// Whether the backups' monitor is told of each request.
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
        Ok(HttpClient::new(Transport { client, monitor }))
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
    let most_idle = number(Key::PoolMaxIdlePerHost).transpose()?;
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
        let http = authority.iter().cloned().fold(http, ClientBuilder::add_root_certificate);
        let http = agent.iter().fold(http, ClientBuilder::user_agent);
        let http = idle.into_iter().fold(http, ClientBuilder::pool_idle_timeout);
        let http = pong.into_iter().fold(http, ClientBuilder::http2_keep_alive_timeout);
        let http = if is_on(Key::Http1Only) { http.http1_only() } else { http };
        let http = if is_on(Key::Http2Only) { http.http2_prior_knowledge() } else { http };
        http.pool_max_idle_per_host(most_idle.map_or(usize::MAX, |it| it as usize))
            .http2_keep_alive_interval(ping)
            .http2_keep_alive_while_idle(is_on(Key::Http2KeepAliveWhileIdle))
            .http2_max_frame_size(frame)
            .tls_built_in_webpki_certs(true)
            .connect_timeout(connect.unwrap_or(stall))
            .redirect(redirect::Policy::default())
            .https_only(!is_on(Key::AllowHttp))
            .danger_accept_invalid_certs(is_on(Key::AllowInvalidCertificates))
    });
    Ok(profile)
}

#[derive(Debug)]
struct Transport {
    client: Client,
    monitor: Arc<Monitor>,
}

#[async_trait]
impl HttpService for Transport {
    /// Reads the whole answer, unless it is a download: the caller watches that one.
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let failed = |why: Error| {
            self.monitor.request("", Some(why.clone().into()));
            match why {
                Error::Stall(limit) => Transient::Stall(limit).into(),
                Error::Connection(why) => Transient::Connection(why).into(),
                why => HttpError::new(HttpErrorKind::Unknown, why),
            }
        };
        let is_download = request.headers().contains_key(RANGE);
        let may_be_refused =
            is_download || [Method::HEAD, Method::DELETE].contains(request.method());
        let mut answer = self.client.forward(request).await.map_err(failed)?;
        let status = answer.head.status();
        let has_failed = is_temporary(status) || !status.is_success() && !may_be_refused;
        let why = Transient::Status(status, answer.retry_after().unwrap_or_default());
        self.monitor.request(
            "",
            has_failed.then(|| Problem::of_status(Scope::Service, why.to_string(), status)),
        );
        if is_download && status.is_success() {
            return Ok(hyper::Response::from(answer.head).map(|body| {
                HttpResponseBody::new(body.map_err(|why| Transient::connection(why).into()))
            }));
        }
        let body = answer.read(MAX_BUCKET_RESPONSE_BYTES).await.map_err(failed)?;
        let names = |code| String::from_utf8_lossy(&body).contains(code);
        if is_temporary(status)
            || status == StatusCode::BAD_REQUEST
                && (names("RequestTimeout") || names("IncompleteBody"))
        {
            return Err(why.into());
        }
        Ok(hyper::Response::from(answer.head).map(|_| body.into()))
    }
}
