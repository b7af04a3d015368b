//! The HTTP client. A request may take any time, but fails once no byte moves for its caller's stall limit.

use std::path::PathBuf;
use std::pin::pin;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use http_body_util::BodyExt;
use parking_lot::Mutex;
use quick_cache::unsync::Cache;
use reqwest::header::{CONTENT_LENGTH, RETRY_AFTER};
use reqwest::{
    Body, Certificate, ClientBuilder, IntoUrl, NoProxy, Proxy, RequestBuilder, Url, redirect,
};
use roost_cluster::host::unix_ms;
use roost_config::quote::remote_error;
use roost_config::read_text;
use tokio::net::lookup_host;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use crate::reach::{Reach, Resolver, host, is_public};
use crate::retry::retry_after;
use crate::trust::{builder, public_roots};

/// A host's connections are replaced after this many requests in a row without a response.
const MAX_STALLS: u32 = 3;
/// An upload reports progress after each chunk of this size.
const CHUNK_BYTES: usize = 16 * 1024;
/// The lowest throughput that does not count as a stall, in bytes per second.
const MIN_BYTES_PER_SECOND: u64 = 8 * 1024;
/// How long the choice between the proxy and a direct connection holds for a host.
const ROUTE_TTL: Duration = Duration::from_secs(10);
/// Maximum hosts that a client remembers.
const MAX_HOSTS: usize = 1_024;

/// Only builds requests.
static BUILDER: LazyLock<reqwest::Client> =
    LazyLock::new(|| builder().no_proxy().build().expect("it reads nothing"));

/// Begins a request for [`Client::send`].
pub fn get(url: impl IntoUrl) -> RequestBuilder {
    BUILDER.get(url)
}

/// Begins a request for [`Client::send`].
pub fn post(url: impl IntoUrl) -> RequestBuilder {
    BUILDER.post(url)
}

/// Why a request has no usable response. It never shows a URL, which may hold a token.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// No byte moved for this time.
    #[error("the request timed out: no response within {} s", .0.as_secs())]
    Stall(Duration),
    /// The root cause, such as a refused connection or an unknown certificate.
    #[error("{0}")]
    Connection(String),
    /// The settings do not allow this address.
    #[error("{0}")]
    NotAllowed(&'static str),
    /// The response is past this limit.
    #[error("the response is longer than {0} bytes")]
    TooLong(usize),
}

impl From<reqwest::Error> for Error {
    fn from(why: reqwest::Error) -> Self {
        let why: &dyn std::error::Error = &why.without_url();
        let root = std::iter::successors(Some(why), |&cause| cause.source()).last().unwrap_or(why);
        root.downcast_ref()
            .cloned()
            .unwrap_or_else(|| Self::Connection(remote_error(&root.to_string())))
    }
}

/// The settings that apply to every call.
#[derive(Clone, Default)]
pub struct Network {
    proxy: Option<Url>,
    authorities: Vec<Certificate>,
}

impl Network {
    /// With this proxy, trusting the authorities in these PEM files besides the system's.
    ///
    /// # Errors
    /// Which file cannot be used, and why.
    pub fn new(proxy: Option<Url>, files: &[PathBuf]) -> Result<Self, String> {
        let mut authorities = Vec::new();
        for file in files {
            let pem = read_text(file).map_err(|why| format!("{}: {why}", file.display()))?;
            match Certificate::from_pem_bundle(pem.as_bytes()) {
                Ok(found) if !found.is_empty() => authorities.extend(found),
                _ => return Err(format!("{}: no certificate in PEM", file.display())),
            }
        }
        Ok(Self { proxy, authorities })
    }
}

/// How one caller's requests differ from another's.
pub struct Profile {
    reach: Reach,
    stall: Duration,
    /// Whether hosts with private addresses, and those in `NO_PROXY`, bypass the proxy.
    may_bypass_proxy: bool,
    /// Whether `HTTPS_PROXY` and the like apply in place of the [`Network`]'s proxy.
    pub has_system_proxy: bool,
    /// Whether a host's addresses are tried in random order.
    pub is_shuffled: bool,
    /// If set, only these authorities are trusted, and for any host name.
    pub pinned: Option<Vec<Certificate>>,
    /// Customizes the client builder. A proxy added here takes precedence.
    pub adapt: Box<dyn Fn(ClientBuilder) -> ClientBuilder + Send + Sync>,
}

impl Profile {
    /// For a service on the internet.
    pub fn vendor(reach: Reach, stall: Duration) -> Self {
        let adapt = Box::new(|it| it);
        Self {
            reach,
            stall,
            may_bypass_proxy: false,
            has_system_proxy: false,
            is_shuffled: false,
            pinned: None,
            adapt,
        }
    }

    /// For a service of the operator's, which may be on the local network.
    pub fn own(reach: Reach, stall: Duration) -> Self {
        Self { may_bypass_proxy: true, ..Self::vendor(reach, stall) }
    }
}

/// One caller's connections. It follows no redirects.
pub struct Client {
    network: Network,
    profile: Profile,
    /// The newest pools, by whether they use the proxy and whether they are [`Pool::Empty`].
    pools: Mutex<[[Option<reqwest::Client>; 2]; 2]>,
    /// Each origin's state, and when its route (proxy or direct) was chosen.
    hosts: Mutex<Cache<String, (Arc<Host>, Instant)>>,
    /// How often the upload stall timeout has doubled. A draining socket buffer shows no progress, which looks like a
    /// stall on a slow link.
    doublings: AtomicU32,
}

/// Which connections a request may use.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pool {
    Current,
    /// The current ones have stalled, and are replaced for all requests.
    Replaced,
    /// A new one, which is closed afterwards.
    Empty,
}

struct Host {
    pool: reqwest::Client,
    is_proxied: bool,
    stalls: AtomicU32,
}

/// Counts a request that was given up, by this client or by a caller with a deadline.
struct StallGuard<'a>(&'a Host);

impl Drop for StallGuard<'_> {
    fn drop(&mut self) {
        self.0.stalls.fetch_add(1, Relaxed);
    }
}

impl std::fmt::Debug for Client {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        to.write_str("Client")
    }
}

impl Client {
    /// A client without connections yet.
    ///
    /// # Errors
    /// Why an authority or the proxy cannot be used.
    pub fn new(network: &Network, profile: Profile) -> Result<Self, String> {
        let (mut network, (pools, doublings)) = (network.clone(), Default::default());
        let hosts = Mutex::new(Cache::new(MAX_HOSTS));
        network.proxy.take_if(|_| profile.has_system_proxy);
        let client = Self { network, profile, pools, hosts, doublings };
        client
            .pool(client.network.proxy.is_some(), Pool::Current)
            .map_err(|why| why.to_string())?;
        Ok(client)
    }

    fn pool(&self, is_proxied: bool, kind: Pool) -> Result<reqwest::Client, Error> {
        let (Self { network, profile, .. }, mut pools) = (self, self.pools.lock());
        let newest = &mut pools[usize::from(is_proxied)][usize::from(kind == Pool::Empty)];
        if let Some(pool) = newest.clone().filter(|_| kind != Pool::Replaced) {
            return Ok(pool);
        }
        let http = match profile.pinned.clone() {
            Some(only) => builder().tls_certs_merge(only).tls_danger_accept_invalid_hostnames(true),
            None => builder()
                .tls_certs_merge(public_roots())
                .tls_certs_merge(network.authorities.clone()),
        };
        let http = http
            .redirect(redirect::Policy::none())
            .connect_timeout(profile.stall.min(Duration::from_secs(10)))
            .user_agent(concat!("roost/", env!("CARGO_PKG_VERSION")));
        let http = (profile.adapt)(if profile.has_system_proxy { http } else { http.no_proxy() });
        let http = if kind == Pool::Empty { http.pool_max_idle_per_host(0) } else { http };
        let proxy = network.proxy.clone().filter(|_| is_proxied);
        let (reach, is_shuffled) = (profile.reach.clone(), profile.is_shuffled);
        let resolver = Resolver { reach, proxy: proxy.clone(), is_shuffled };
        let exempt = NoProxy::from_env().filter(|_| profile.may_bypass_proxy);
        let http = match proxy {
            Some(url) => http.proxy(Proxy::all(url)?.no_proxy(exempt)),
            None => http,
        };
        Ok(newest.insert(http.dns_resolver(Arc::new(resolver)).build()?).clone())
    }

    async fn is_proxied(&self, url: &Url) -> bool {
        let Profile { reach, stall, may_bypass_proxy, .. } = &self.profile;
        if self.network.proxy.is_none() || !may_bypass_proxy {
            return self.network.proxy.is_some();
        }
        match timeout(*stall, lookup_host((host(url), 0))).await {
            Ok(Ok(mut found)) => found.all(|it| is_public(it.ip()) && reach.includes(it.ip())),
            _ => self.is_left_to_proxy(url),
        }
    }

    /// Whether the proxy gets a name that this node cannot resolve. It would not keep to a list of networks, and must not
    /// get a local service's calls while DNS is down.
    fn is_left_to_proxy(&self, url: &Url) -> bool {
        let origin = url.origin().ascii_serialization();
        !matches!(&self.profile.reach, Reach::Within(networks) if !networks.is_empty())
            && self.hosts.lock().get(&origin).is_none_or(|(host, _)| host.is_proxied)
    }

    async fn host(&self, url: &Url) -> Result<Arc<Host>, Error> {
        self.profile.reach.check(url).map_err(Error::NotAllowed)?;
        let origin = url.origin().ascii_serialization();
        let is_healthy = |host: &Host| host.stalls.load(Relaxed) < MAX_STALLS;
        if let Some((host, at)) = self.hosts.lock().get(&origin)
            && is_healthy(host)
            && at.elapsed() < ROUTE_TTL
        {
            return Ok(Arc::clone(host));
        }
        let is_proxied = self.is_proxied(url).await;
        let mut hosts = self.hosts.lock();
        let host = match hosts
            .remove(&origin)
            .map(|(_, known)| known)
            .filter(|(host, _)| host.is_proxied == is_proxied)
        {
            Some((host, _)) if is_healthy(&host) => host,
            stalled => {
                let pool =
                    self.pool(is_proxied, stalled.map_or(Pool::Current, |_| Pool::Replaced))?;
                Arc::new(Host { pool, is_proxied, stalls: 0.into() })
            }
        };
        hosts.insert(origin, (Arc::clone(&host), Instant::now()));
        Ok(host)
    }

    /// Makes a request, once.
    ///
    /// # Errors
    /// Why there is no response.
    pub async fn send(&self, request: RequestBuilder) -> Result<Response, Error> {
        self.send_waiting(request, Duration::ZERO).await
    }

    /// [`Self::send`], where the response may begin so much later, as that of a long poll does.
    ///
    /// # Errors
    /// Why there is no response.
    pub async fn send_waiting(
        &self,
        request: RequestBuilder,
        extra_time: Duration,
    ) -> Result<Response, Error> {
        self.send_over(Pool::Current, request, extra_time).await
    }

    /// Makes a request, and repeats it over a new connection if its own fails: a server or a NAT router may have
    /// closed any of the idle ones.
    ///
    /// # Errors
    /// Why there is no response.
    pub async fn send_repeatable(&self, request: RequestBuilder) -> Result<Response, Error> {
        match (request.try_clone(), self.send(request).await) {
            (Some(second), Err(Error::Connection(_))) => {
                self.send_over(Pool::Empty, second, Duration::ZERO).await
            }
            (_, first) => first,
        }
    }

    async fn send_over(
        &self,
        kind: Pool,
        request: RequestBuilder,
        extra_time: Duration,
    ) -> Result<Response, Error> {
        let mut request = request.build()?;
        let host = self.host(request.url()).await?;
        let pool =
            if kind == Pool::Empty { self.pool(host.is_proxied, kind)? } else { host.pool.clone() };
        let (stall, progress) = (self.profile.stall, Arc::new(Notify::new()));
        let len = request.body().and_then(Body::as_bytes).map_or(0, <[u8]>::len);
        if let Some(body) = request.body_mut().take_if(|_| len > CHUNK_BYTES) {
            let (bytes, progress) = (body.collect().await?.to_bytes(), Arc::clone(&progress));
            let chunks = (0..len).step_by(CHUNK_BYTES).map(move |at| {
                progress.notify_one();
                Ok::<_, Error>(bytes.slice(at..len.min(at + CHUNK_BYTES)))
            });
            request.headers_mut().insert(CONTENT_LENGTH, len.into());
            *request.body_mut() = Some(Body::wrap_stream(stream::iter(chunks)));
        }
        let doublings = self.doublings.load(Relaxed).min(4);
        let buffered = Duration::from_secs(len as u64 / MIN_BYTES_PER_SECOND);
        let limit = stall.saturating_mul(1 << doublings).min(stall.saturating_add(buffered));
        let limit = limit.saturating_add(extra_time);
        let (mut sent, stall_guard) = (pin!(pool.execute(request)), StallGuard(&host));
        let head = loop {
            tokio::select! {
                biased;
                head = &mut sent => break head,
                () = progress.notified() => {}
                () = sleep(limit) => {
                    self.doublings.fetch_max(doublings + u32::from(len > CHUNK_BYTES), Relaxed);
                    return Err(Error::Stall(limit));
                }
            }
        };
        std::mem::forget(stall_guard);
        host.stalls.store(0, Relaxed);
        Ok(Response { head: head?, stall })
    }

    /// Sends a request that a library has built.
    ///
    /// # Errors
    /// Why there is no response.
    pub async fn forward(&self, request: http::Request<impl BodyExt>) -> Result<Response, Error> {
        let (head, body) = request.into_parts();
        let unreadable = |_| Error::Connection("the request cannot be read".to_owned());
        let body = body.collect().await.map_err(unreadable)?.to_bytes();
        let request = BUILDER.request(head.method, head.uri.to_string());
        self.send(request.headers(head.headers).body(body)).await
    }
}

/// A response whose body is still to be read.
#[derive(Debug)]
pub struct Response {
    /// Its status and headers.
    pub head: reqwest::Response,
    stall: Duration,
}

impl Response {
    /// The delay in its `Retry-After` header.
    pub fn retry_after(&self) -> Option<Duration> {
        retry_after(self.head.headers().get(RETRY_AFTER)?.to_str().ok()?, unix_ms())
    }

    /// Reads its body.
    ///
    /// # Errors
    /// If that stalls, breaks off, or has more than `max` bytes.
    pub async fn read(&mut self, max: usize) -> Result<Bytes, Error> {
        let declared = self.head.content_length().unwrap_or(0).min(max as u64) as usize;
        let (mut body, stall) = (Vec::with_capacity(declared), self.stall);
        while let Some(chunk) =
            timeout(stall, self.head.chunk()).await.or(Err(Error::Stall(stall)))??
        {
            if body.len() + chunk.len() > max {
                return Err(Error::TooLong(max));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body.into())
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    const STALL: Duration = Duration::from_secs(60);

    /// Only decides: nothing is connected to.
    #[tokio::test]
    async fn only_the_operators_local_services_bypass_the_proxy() {
        let network = Network::new("http://127.0.0.1:1".parse().ok(), &[]).unwrap();
        let listed = Reach::Within(["10.0.0.0/8".parse().unwrap()].into());
        for (profile, expected) in [
            (Profile::vendor(Reach::Any, STALL), [true, true, true]),
            (Profile::own(Reach::Any, STALL), [false, false, true]),
            (Profile::own(listed, STALL), [false, false, false]),
        ] {
            let client = Client::new(&network, profile).unwrap();
            for (host, expected) in ["localhost", "10.1.2.3", "17.0.0.1"].iter().zip(expected) {
                let url = format!("http://{host}/").parse().unwrap();
                assert_eq!(client.is_proxied(&url).await, expected, "{host}");
                client.host(&url).await.ok();
                assert_eq!(client.is_left_to_proxy(&url), expected, "{host} without DNS");
            }
        }
    }

    #[tokio::test]
    async fn a_public_host_is_asked_for_at_the_proxy_whose_own_address_is_not_restricted() {
        let proxy = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://localhost:{}", proxy.local_addr().unwrap().port());
        let network = Network::new(url.parse().ok(), &[]).unwrap();
        let client = Client::new(&network, Profile::vendor(Reach::Public, STALL)).unwrap();
        let serve = async {
            let ((mut stream, _), mut line) = (proxy.accept().await.unwrap(), [0; 24]);
            stream.read_exact(&mut line).await.unwrap();
            assert_eq!(&line, b"GET http://shop.invalid/");
            stream.write_all(b"HTTP/1.1 204 -\r\n\r\n").await.unwrap();
            Ok(stream)
        };
        let (response, _) =
            tokio::try_join!(client.send(get("http://shop.invalid/")), serve).unwrap();
        assert_eq!(response.head.status(), 204);
    }
}
