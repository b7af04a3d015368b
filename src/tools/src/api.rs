//! The commands' HTTP client. It fails over between nodes, and retries temporary errors until a deadline.
//!
//! Calls must be idempotent: reads, or changes with a `client_id`.

mod state;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use reqwest::header::{ACCEPT_ENCODING, CONTENT_ENCODING, HeaderMap, HeaderValue, IF_MATCH};
use reqwest::{Method, RequestBuilder, Response, StatusCode};
use roost_config::host_of;
use roost_config::quote::remote_error;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout_at};

use super::access::Access;
use super::connect::{CALL_TIMEOUT, DOWN_FOR};
use super::limits::{append_response, inflate_response, read_response};

/// How long a node may be silent in one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of a health probe, which a node answers within a second.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// The delay between attempts starts here, and doubles up to the maximum.
const INITIAL_BACKOFF: Duration = Duration::from_millis(20);
const MAX_BACKOFF: Duration = Duration::from_millis(500);

/// Probes `/healthz` or `/readyz`; the error says why the probe failed.
pub(crate) async fn probe_health(address: &str, path: &str, access: &Access) -> Result<(), String> {
    let api = Api::of_node(address, access).map_err(|error| error.to_string())?;
    match api.attempt(0, Method::GET, path, None, Instant::now() + PROBE_TIMEOUT).await {
        Ok(Attempt::Success(..)) => Ok(()),
        Ok(Attempt::Retry(retry)) => Err(retry.reason),
        Err(error) => Err(format!("{address}: {error}")),
    }
}

/// A failed API call.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// A node rejected the request permanently.
    #[error("{message} ({code})")]
    Refused {
        /// The protocol error code.
        code: String,
        /// The node's error message.
        message: String,
    },
    /// The setting has changed since it was read.
    #[error("the setting has changed since it was read")]
    Changed,
    /// No node responded in time, or each refused for now; holds the last error.
    #[error("no node can serve this now: {0}")]
    NoAnswer(String),
    /// A response does not match the API.
    #[error("unexpected response from {address}: {reason}")]
    Unexpected {
        /// The node's address.
        address: String,
        /// The mismatch.
        reason: String,
    },
}

impl ApiError {
    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, Self::Refused { code, .. } if code == "not_found")
    }
}

/// A successful response, and the node that sent it.
#[derive(Debug)]
pub(crate) struct Answer {
    /// Which node answered, as an index into the addresses.
    pub(crate) node: usize,
    /// How many attempts it took.
    pub(crate) attempts: u32,
    pub(crate) body: Bytes,
    pub(crate) headers: HeaderMap,
}

/// The outcome of an attempt that no node refused for good.
enum Attempt {
    Success(Bytes, HeaderMap),
    Retry(Retry),
}

/// A temporary failure.
#[derive(Default)]
struct Retry {
    reason: String,
    /// The delay that the node asks for.
    after: Option<Duration>,
    /// Whether the node accepts no connection.
    down: bool,
}

#[derive(Deserialize)]
struct ErrorResponse {
    error: ErrorBody,
}

#[derive(Deserialize)]
struct ErrorBody {
    code: String,
    #[serde(default)]
    message: String,
    #[serde(default)]
    retry: bool,
    #[serde(default)]
    retry_after_ms: Option<u64>,
}

/// Handle to the API of all nodes; cheap to clone.
#[derive(Clone)]
pub struct Api {
    http: reqwest::Client,
    addresses: Arc<[String]>,
    token: Arc<str>,
    /// Whether remote nodes are called over HTTPS when their address has no scheme.
    prefers_https: bool,
    /// Whether any node ever answered.
    has_connected: Arc<AtomicBool>,
    /// Sent with each call.
    headers: HeaderMap,
    /// Response timeout for one node.
    timeout: Duration,
    /// A call fails if a node asks for a longer pause.
    max_retry_after: Duration,
}

impl Api {
    /// Creates a client for these `host:port` addresses, each with an optional `https://` or `http://` prefix.
    pub fn new(addresses: &[String], access: &Access) -> anyhow::Result<Self> {
        let http = roost_outbound::builder()
            .no_proxy()
            .tls_backend_preconfigured(access.tls()?)
            .connect_timeout(Duration::from_secs(2))
            .tcp_nodelay(true)
            .pool_idle_timeout(Duration::from_secs(30))
            .build()?;
        Ok(Self {
            http,
            addresses: addresses.into(),
            token: access.token.clone(),
            prefers_https: !access.authorities.is_empty(),
            has_connected: Arc::default(),
            headers: HeaderMap::new(),
            timeout: ATTEMPT_TIMEOUT,
            max_retry_after: Duration::MAX,
        })
    }

    /// Creates a client for one node.
    pub(crate) fn of_node(address: &str, access: &Access) -> anyhow::Result<Self> {
        Self::new(&[address.to_owned()], access)
    }

    /// A handle whose changes are conditional on this `ETag`. Older nodes give none.
    pub(crate) fn if_match(&self, tag: Option<HeaderValue>) -> Self {
        self.with_headers(tag.map(|tag| (IF_MATCH, tag)).into_iter().collect())
    }

    /// A handle that adds these headers to each call. They may override the content type.
    pub(crate) fn with_headers(&self, headers: HeaderMap) -> Self {
        Self { headers, ..self.clone() }
    }

    /// A handle whose calls fail at once if a node asks for a delay of seconds, as with a full disk.
    pub(crate) fn failing_fast(&self) -> Self {
        Self { max_retry_after: Duration::from_secs(2), ..self.clone() }
    }

    /// Sets the timeout of each attempt.
    #[must_use]
    pub fn waiting(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// The nodes' addresses.
    pub(crate) fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Calls until a node answers, starting with node `first`, at most until `deadline`.
    pub(crate) async fn call(
        &self,
        first: usize,
        method: Method,
        path: &str,
        json: Option<Bytes>,
        deadline: Instant,
    ) -> Result<Answer, ApiError> {
        check_path(path)?;
        let started = Instant::now();
        let mut pause = INITIAL_BACKOFF;
        let mut attempts = 0;
        let mut all_down = true;
        loop {
            let node = (first + attempts as usize) % self.addresses.len();
            attempts += 1;
            let attempt = self.attempt(node, method.clone(), path, json.clone(), deadline).await?;
            let Retry { reason, after, down } = match attempt {
                Attempt::Success(body, headers) => {
                    self.has_connected.store(true, Ordering::Relaxed);
                    return Ok(Answer { node, attempts, body, headers });
                }
                Attempt::Retry(retry) => retry,
            };
            all_down &= down;
            // Try all other nodes before backing off.
            let round_is_over = (attempts as usize).is_multiple_of(self.addresses.len());
            let wait = after.unwrap_or(if round_is_over { pause } else { Duration::ZERO });
            // Nodes that answered before may return; if none ever did, give up early.
            let never_reachable = all_down
                && !self.has_connected.load(Ordering::Relaxed)
                && started.elapsed() >= DOWN_FOR;
            if never_reachable || wait > self.max_retry_after || Instant::now() + wait >= deadline {
                return Err(ApiError::NoAnswer(reason));
            }
            sleep(wait).await;
            if round_is_over {
                pause = (pause * 2).min(MAX_BACKOFF);
            }
        }
    }

    /// [`Api::call`] with the answer decoded.
    pub async fn ask<T: DeserializeOwned>(
        &self,
        first: usize,
        method: Method,
        path: &str,
        json: Option<Bytes>,
        deadline: Instant,
    ) -> Result<T, ApiError> {
        let response = self.call(first, method, path, json, deadline).await?;
        self.decode(&response)
    }

    /// Makes a request without a body, with the default deadline.
    pub async fn fetch<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
    ) -> Result<T, ApiError> {
        self.ask(0, method, path, None, Instant::now() + CALL_TIMEOUT).await
    }

    /// Makes a request without a body, with the default deadline, and ignores the response.
    pub(crate) async fn execute(&self, method: Method, path: &str) -> Result<(), ApiError> {
        self.call(0, method, path, None, Instant::now() + CALL_TIMEOUT).await.map(drop)
    }

    /// Makes a request with a JSON body, with the default deadline.
    pub(crate) async fn submit<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: &impl Serialize,
    ) -> anyhow::Result<T> {
        let body = Some(serde_json::to_vec(body)?.into());
        Ok(self.ask(0, method, path, body, Instant::now() + CALL_TIMEOUT).await?)
    }

    /// Decodes a response, borrowing where possible.
    pub(crate) fn decode<'a, T: Deserialize<'a>>(&self, answer: &'a Answer) -> Result<T, ApiError> {
        let address = &self.addresses[answer.node];
        serde_json::from_slice(&answer.body).map_err(|error| unexpected(address, &error))
    }

    /// Streams a response line by line, from the first node that responds.
    pub(crate) async fn each_line(
        &self,
        path: &str,
        mut each: impl FnMut(&str) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let mut rest = Vec::new();
        self.each_part(path, |part| {
            for piece in part.split_inclusive(|byte| *byte == b'\n') {
                append_response(&mut rest, piece)?;
                if let Some(line) = rest.strip_suffix(b"\n") {
                    each(std::str::from_utf8(line)?)?;
                    rest.clear();
                }
            }
            Ok(())
        })
        .await
    }

    /// Streams a response in chunks, from the first node that responds.
    pub async fn each_part(
        &self,
        path: &str,
        mut each: impl FnMut(&[u8]) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let (_, mut answer) = self.begin_download(&self.addresses, path).await?;
        while let Some(part) = answer.chunk().await? {
            each(&part)?;
        }
        Ok(())
    }

    /// The first of these nodes to start a response, with that response.
    async fn begin_download<'a>(
        &self,
        addresses: &'a [String],
        path: &str,
    ) -> anyhow::Result<(&'a String, Response)> {
        check_path(path)?;
        // The error to return if no node starts a response.
        let mut reason = "there is none".to_owned();
        for address in addresses {
            let request = self.send(address, |url| self.http.get(format!("{url}{path}")));
            reason = match timeout_at(Instant::now() + self.timeout, request).await {
                Ok(Ok(answer)) if answer.status().is_success() => return Ok((address, answer)),
                Ok(Ok(answer)) => {
                    let status = answer.status();
                    let body = read_response(answer).await.unwrap_or_default();
                    classify_error(address, status, &body)?.reason
                }
                Ok(Err(error)) => format!("{address}: {}", root_cause(&error)),
                Err(_) => format!("{address}: no answer in time"),
            };
        }
        Err(ApiError::NoAnswer(reason).into())
    }

    /// Sends a request. A remote node is called by HTTPS if its certificate can be verified, unless it or its proxy
    /// supports only HTTP.
    async fn send(
        &self,
        address: &str,
        request: impl Fn(&str) -> RequestBuilder,
    ) -> Result<Response, reqwest::Error> {
        let send = |url: &str| request(url).bearer_auth(&self.token).send();
        if address.contains("://") {
            return send(address).await;
        }
        if self.prefers_https && !is_loopback(address) {
            match send(&format!("https://{address}")).await {
                Err(error) if is_plaintext_server(&error) => {}
                answer => return answer,
            }
        }
        send(&format!("http://{address}")).await
    }

    async fn attempt(
        &self,
        node: usize,
        method: Method,
        path: &str,
        json: Option<Bytes>,
        deadline: Instant,
    ) -> Result<Attempt, ApiError> {
        let address = &self.addresses[node];
        let request = |url: &str| {
            let request = self.http.request(method.clone(), format!("{url}{path}"));
            let request = match &json {
                Some(json) => request.header("content-type", "application/json").body(json.clone()),
                None => request,
            };
            request.header(ACCEPT_ENCODING, "gzip").headers(self.headers.clone())
        };
        // On a slow link a long response takes longer than the timeout, so only silence ends it.
        let until = || deadline.min(Instant::now() + self.timeout);
        let exchange = async {
            let mut response = timeout_at(until(), self.send(address, request)).await??;
            let (headers, mut body) = (response.headers().clone(), Vec::new());
            while let Some(part) = timeout_at(until(), response.chunk()).await?? {
                append_response(&mut body, &part)?;
            }
            if headers.get(CONTENT_ENCODING).is_some_and(|it| it == "gzip") {
                body = inflate_response(&body)?;
            }
            anyhow::Ok((response.status(), headers, Bytes::from(body)))
        };
        let retry = match exchange.await {
            Ok((status, headers, body)) if status.is_success() => {
                return Ok(Attempt::Success(body, headers));
            }
            Ok((StatusCode::PRECONDITION_FAILED, ..)) => return Err(ApiError::Changed),
            Ok((status, _, body)) => classify_error(address, status, &body)?,
            Err(error) if error.is::<Elapsed>() => {
                Retry { reason: format!("{address}: no answer in time"), ..Retry::default() }
            }
            Err(error) => {
                let error: reqwest::Error =
                    error.downcast().map_err(|why| unexpected(address, &why))?;
                let reason = format!("{address}: {}", root_cause(&error));
                Retry { reason, after: None, down: error.is_connect() }
            }
        };
        Ok(Attempt::Retry(retry))
    }
}

pub(crate) fn is_loopback(address: &str) -> bool {
    host_of(address).is_some_and(|host| {
        host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    })
}

/// Whether the server answered the TLS handshake in another protocol.
fn is_plaintext_server(error: &reqwest::Error) -> bool {
    let cause = root_cause(error);
    cause.contains("corrupt message") || cause.contains("handshake eof")
}

/// Classifies an error response: a temporary failure, or else the error that ends the call.
fn classify_error(address: &str, status: StatusCode, body: &[u8]) -> Result<Retry, ApiError> {
    match serde_json::from_slice(body).map(|ErrorResponse { error }| error) {
        Ok(error) if error.retry => Ok(Retry {
            reason: remote_error(&format!("{address}: {} ({})", error.message, error.code)),
            after: error.retry_after_ms.map(Duration::from_millis),
            down: false,
        }),
        Ok(ErrorBody { code, message, .. }) => Err(ApiError::Refused { code, message }),
        Err(_) if status.is_server_error() => {
            Ok(Retry { reason: format!("{address}: {status}"), ..Retry::default() })
        }
        Err(_) => Err(unexpected(address, &status)),
    }
}

fn unexpected(address: &str, reason: &impl ToString) -> ApiError {
    ApiError::Unexpected { address: address.to_owned(), reason: reason.to_string() }
}

/// The innermost reason: "connection refused" rather than "error sending request".
fn root_cause(error: &dyn std::error::Error) -> String {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

/// Refuses the IDs `.` and `..`. A URL's parser resolves them even if they are escaped, so the request would reach another route.
fn check_path(path: &str) -> Result<(), ApiError> {
    if !path.split(['/', '?']).any(|segment| matches!(segment, "%2E" | "%2E%2E")) {
        return Ok(());
    }
    let message =
        "the IDs `.` and `..` cannot be part of a URL; use `curl --path-as-is`".to_owned();
    Err(ApiError::Refused { code: "bad_request".to_owned(), message })
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Read as _, Write as _};
    use std::net::TcpListener;

    use flate2::Compression;
    use flate2::read::GzEncoder;

    use super::*;

    fn classify(status: u16, body: &str) -> Result<Retry, ApiError> {
        classify_error("a:1", StatusCode::from_u16(status).unwrap(), body.as_bytes())
    }

    #[tokio::test]
    async fn a_compressed_response_may_take_longer_than_the_timeout_while_it_arrives() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let node = std::thread::spawn(move || {
            let mut socket = listener.accept().unwrap().0;
            let head = BufReader::new(&socket).lines().map(Result::unwrap);
            let head: Vec<_> = head.take_while(|line| !line.is_empty()).collect();
            assert!(head.contains(&"accept-encoding: gzip".to_owned()), "{head:?}");
            socket.write_all(b"HTTP/1.1 200 OK\r\ncontent-encoding: gzip\r\n\r\n").unwrap();
            for byte in BufReader::new(GzEncoder::new(&b"[1,2]"[..], Compression::fast())).bytes() {
                std::thread::sleep(Duration::from_millis(150));
                socket.write_all(&[byte.unwrap()]).unwrap();
            }
        });
        let access = Access::default();
        let api = Api::of_node(&address, &access).unwrap().waiting(Duration::from_secs(3));
        assert_eq!(api.fetch::<Vec<u8>>(Method::GET, "/").await.unwrap(), [1, 2]);
        node.join().unwrap();
    }

    #[test]
    fn retryable_errors_are_distinguished_from_permanent_ones() {
        let later = r#"{"error":{"code":"not_available","message":"no leader","retry":true,"retry_after_ms":7}}"#;
        assert!(
            matches!(classify(503, later), Ok(Retry { after: Some(after), .. }) if after.as_millis() == 7)
        );
        let never =
            r#"{"error":{"code":"not_found","message":"conversation not found","retry":false}}"#;
        assert!(
            matches!(classify(404, never), Err(ApiError::Refused { code, .. }) if code == "not_found")
        );
        assert!(matches!(classify(502, "<html>"), Ok(Retry { .. })));
        assert!(matches!(classify(404, "<html>"), Err(ApiError::Unexpected { .. })));
    }

    #[tokio::test]
    async fn a_node_that_is_down_is_passed_over_until_the_deadline() {
        let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let api = Api::new(&[closed.to_string()], &Access::default()).unwrap();
        let deadline = Instant::now() + Duration::from_millis(100);
        let error = api.call(0, Method::GET, "/healthz", None, deadline).await.unwrap_err();
        assert!(matches!(error, ApiError::NoAnswer(_)), "{error}");
    }
}
