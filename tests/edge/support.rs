//! An in-process node, and raw clients that can send both valid and invalid requests.

use std::collections::{BTreeMap, HashMap};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{SinkExt as _, StreamExt as _};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use roost_cluster::Timing;
use roost_config::auth::{Grant, Rights, SigningKey};
use roost_config::keys::{ClusterKeys, NodeKeys};
use roost_config::{LogFormat, NodeConfig, PlainHttp};
use roost_edge::EdgeOptions;
pub(crate) use roost_launcher::nonblocking::{eventually, within};
pub(crate) use roost_launcher::{DEADLINE, free_address};
use roost_launcher::{Load, POLL, peer_latency, take_turn};
use roost_node::Node;
use roost_storage::engine::EngineKind;
use roost_storage::model::{DeviceId, UserId};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;
use tokio_tungstenite::tungstenite::handshake::client::Request;
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async};

use crate::applied::Applied;
use crate::openapi_check;

/// A timeout so long that it cannot affect a test.
pub(crate) const NEVER: Duration = Duration::from_secs(3_600);

/// An in-process node, by default a single-node cluster.
pub(crate) struct TestNode {
    pub(crate) node: Node,
    pub(crate) keys: NodeKeys,
    /// Set if it is one of several nodes.
    pub(crate) applied: Option<Applied>,
    data: TempDir,
}

impl TestNode {
    /// Starts a node and waits until it can serve.
    pub(crate) async fn start() -> Self {
        Self::start_with(|_| {}).await
    }

    /// Starts a node with custom edge limits and timeouts.
    pub(crate) async fn start_with(configure: impl FnOnce(&mut EdgeOptions)) -> Self {
        take_turn(Load::Light);
        let data = tempfile::tempdir().unwrap();
        let cluster_keys = ClusterKeys::open_or_create(&data.path().join("keys")).unwrap();
        let keys = cluster_keys.issue_node(1, &["127.0.0.1".to_owned()]).unwrap();
        let peer_listen = free_address();
        let node = Self::start_on(data, keys, peer_listen, BTreeMap::new(), configure).await;
        node.ready().await;
        node
    }

    /// Starts the node that the keys name, perhaps one of several.
    pub(crate) async fn start_on(
        data: TempDir,
        keys: NodeKeys,
        peer_listen: SocketAddr,
        peers: BTreeMap<u64, String>,
        configure: impl FnOnce(&mut EdgeOptions),
    ) -> Self {
        // As `roost serve` does: the usual limit is too low for several nodes.
        roost_config::open_files::raise_limit();
        let config = Self::config(data.path(), &keys, peer_listen, peers);
        let mut edge = EdgeOptions::from(&config);
        // A test whose subject is a timeout sets it.
        (edge.connect_timeout, edge.idle_timeout, edge.write_timeout) = (NEVER, NEVER, NEVER);
        edge.request_timeout = DEADLINE / 2;
        // Likewise for the default limits.
        edge.raises_default_limits = true;
        configure(&mut edge);
        Self::start_configured(data, keys, &config, edge).await
    }

    /// Starts a node with exactly these settings.
    pub(crate) async fn start_configured(
        data: TempDir,
        keys: NodeKeys,
        config: &NodeConfig,
        edge: EdgeOptions,
    ) -> Self {
        // A node that has just stopped may still hold its store and its ports.
        let deadline = Instant::now() + DEADLINE;
        let node = loop {
            match Node::start(config, keys.clone(), edge.clone()).await {
                Ok(node) => break node,
                Err(why) => assert!(Instant::now() < deadline, "the node does not start: {why}"),
            }
            sleep(POLL).await;
        };
        Self { node, keys, applied: None, data }
    }

    /// A node's configuration, with a free port for clients.
    pub(crate) fn config(
        data: &Path,
        keys: &NodeKeys,
        peer_listen: SocketAddr,
        peers: BTreeMap<u64, String>,
    ) -> NodeConfig {
        NodeConfig {
            otlp: None,
            data: data.to_owned(),
            node_id: keys.node_id,
            listen: free_address(),
            peer_listen,
            advertise: None,
            tls_certificate: None,
            tls_key: None,
            acme_domains: Vec::new(),
            acme_directory: String::new(),
            plain_http: PlainHttp::Anywhere,
            peers,
            found_cluster: true,
            rejoin: false,
            peer_latency: Timing::new(peer_latency()).unwrap(),
            avoid_leading: false,
            keys: None,
            // All sled databases in a process share one lock: one node's checkpoint would block every other test's reads.
            engine: std::env::var_os("ROOST_TEST_SLED").map(|_| EngineKind::Sled),
            verify_store: None,
            max_connections: None,
            memory: roost_config::MemoryBudget::default(),
            dirty_bytes: 64 * 1024 * 1024,
            log_keep_entries: 1_000,
            max_file_size: 100 << 20,
            file_quota: 1 << 30,
            max_disk: None,
            min_free: None,
            token_public_keys: Vec::new(),
            token_secrets: Vec::new(),
            token_jwks: Vec::new(),
            token_issuers: Vec::new(),
            token_provider_rights: Rights::Admin,
            outbound_proxy: None,
            token_audiences: Vec::new(),
            token_rights: Rights::Admin,
            metrics_listen: None,
            require_encryption: None,
            raises_default_limits: false,
            allowed_origins: vec!["https://app.example".to_owned()],
            trusted_proxies: Vec::new(),
            webhook_networks: Vec::new(),
            webhook_authorities: Vec::new(),
            log: "warn".to_owned(),
            log_format: LogFormat::Text,
        }
    }

    /// Waits until the node can serve.
    pub(crate) async fn ready(&self) {
        eventually("the node is ready", async || {
            self.http("GET", "/readyz", None, None).await.0 == 200
        })
        .await;
    }

    /// Stops the node. Pass the result to [`TestNode::start_on`] to restart it.
    pub(crate) async fn stop(self) -> (TempDir, NodeKeys) {
        self.node.shutdown().await;
        (self.data, self.keys)
    }

    /// Stops the node, and waits until its engine has closed and no longer changes files.
    pub(crate) async fn close(self) -> (TempDir, NodeKeys) {
        self.node.shutdown_for_restart().await;
        (self.data, self.keys)
    }

    /// The node's data folder.
    pub(crate) fn data(&self) -> &Path {
        self.data.path()
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.node.client_addr()
    }

    pub(crate) fn token(&self, user: &str) -> String {
        self.mint(user, None, false)
    }

    pub(crate) fn admin(&self) -> String {
        self.mint("root", None, true)
    }

    /// A token of the application's backend.
    pub(crate) fn backend_token(&self) -> String {
        let (user, rights) = (UserId::new("shop").unwrap(), Rights::Backend);
        self.sign(&Grant { user, device: None, rights, ttl_s: 3_600 })
    }

    pub(crate) fn mint(&self, user: &str, device: Option<&str>, admin: bool) -> String {
        self.sign(&Grant {
            user: UserId::new(user).unwrap(),
            device: device.map(|device| DeviceId::new(device).unwrap()),
            rights: if admin { Rights::Admin } else { Rights::User },
            ttl_s: 3_600,
        })
    }

    /// A user's token that is valid for `ttl_s` seconds.
    pub(crate) fn short_token(&self, user: &str, ttl_s: u64) -> String {
        self.sign(&Grant {
            user: UserId::new(user).unwrap(),
            device: None,
            rights: Rights::User,
            ttl_s,
        })
    }

    /// A token with any claims. Unless they say otherwise, it is issued now and valid for an hour.
    pub(crate) fn with_claims(&self, claims: &Value) -> String {
        let now_ms = roost_cluster::host::unix_ms();
        let mut all =
            json!({ "iat": now_ms / 1_000, "roost_iat_ms": now_ms, "exp": now_ms / 1_000 + 3_600 });
        all.as_object_mut().unwrap().extend(claims.as_object().unwrap().clone());
        let key = EncodingKey::from_ed_pem(self.keys.token.private_pem.as_bytes()).unwrap();
        let header =
            Header { kid: Some(self.keys.token.kid.clone()), ..Header::new(Algorithm::EdDSA) };
        jsonwebtoken::encode(&header, &all, &key).unwrap()
    }

    fn sign(&self, grant: &Grant) -> String {
        SigningKey::new(&self.keys.token).unwrap().mint(grant).unwrap()
    }

    /// The value of a line of `/metrics`.
    pub(crate) async fn metric(&self, name: &str) -> f64 {
        let Value::String(metrics) = self.http("GET", "/metrics", None, None).await.1 else {
            panic!("no text")
        };
        let value = metrics.lines().find_map(|line| line.strip_prefix(&format!("{name} ")));
        value.unwrap_or_else(|| panic!("no {name}\n{metrics}")).parse().unwrap()
    }

    /// One HTTP request: status, and the body as JSON (or as a JSON string).
    pub(crate) async fn http(
        &self,
        method: &str,
        path: &str,
        token: Option<&str>,
        body: Option<Value>,
    ) -> (u16, Value) {
        let url = format!("http://{}{path}", self.address());
        let verb = reqwest::Method::from_bytes(method.as_bytes()).unwrap();
        // Reading the system's certificates takes longer than the request.
        let client = roost_outbound::builder().build().unwrap();
        let mut request = client.request(verb, url).timeout(DEADLINE);
        if let Some(token) = token {
            request = request.bearer_auth(token);
        }
        if let Some(body) = &body {
            request = request.json(body);
        }
        let response = request.send().await.unwrap();
        let status = response.status().as_u16();
        let text = response.text().await.unwrap();
        let answer = serde_json::from_str(&text).unwrap_or(Value::String(text));
        openapi_check::check(method, path, body.as_ref(), status, &answer);
        self.applied.clone().unwrap_or_default().observe(&answer);
        (status, answer)
    }

    /// Makes an admin HTTP request that must succeed, and returns the response body.
    pub(crate) async fn admin_request(
        &self,
        method: &str,
        path: &str,
        body: Option<Value>,
    ) -> Value {
        let (status, response) = self.http(method, path, Some(&self.admin()), body).await;
        assert!(status < 300, "{method} {path}: {status} {response}");
        response
    }

    /// A WebSocket handshake with these headers.
    pub(crate) fn handshake(&self, headers: &[(&'static str, &str)]) -> Request {
        let url = format!("ws://{}/v1/ws", self.address());
        let mut request = url.into_client_request().unwrap();
        for (name, value) in headers {
            request.headers_mut().insert(*name, value.parse().unwrap());
        }
        request
    }

    /// A WebSocket with JSON.
    pub(crate) async fn websocket(&self) -> JsonClient {
        let (socket, _) = connect_async(self.handshake(&[])).await.unwrap();
        JsonClient {
            applied: self.applied.clone().unwrap_or_default(),
            ..JsonClient::from_socket(socket)
        }
    }

    /// A connected client.
    pub(crate) async fn client(&self, user: &str, device: &str) -> JsonClient {
        let mut client = self.websocket().await;
        let reply = client.connect(&self.token(user), device, json!({})).await;
        assert!(reply.get("ok").is_some(), "{reply}");
        client
    }

    /// A QUIC connection with the protocol's ALPN.
    pub(crate) async fn quic(&self) -> quinn::Connection {
        timeout(DEADLINE, self.connecting(&Self::endpoint(&self.keys))).await.unwrap().unwrap()
    }

    /// Starts connecting from a shared endpoint, without waiting.
    pub(crate) fn connecting(&self, endpoint: &quinn::Endpoint) -> quinn::Connecting {
        endpoint.connect(self.address(), roost_config::keys::CLUSTER_NAME).unwrap()
    }

    /// An endpoint that trusts a cluster's nodes.
    pub(crate) fn endpoint(keys: &NodeKeys) -> quinn::Endpoint {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(keys.ca.clone()).unwrap();
        let provider = Arc::new(roost_cluster::crypto_provider());
        let mut tls = rustls::ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        tls.alpn_protocols = vec![roost_protocol::ALPN.to_vec()];
        let tls = quinn::crypto::rustls::QuicClientConfig::try_from(tls).unwrap();
        let mut endpoint = quinn::Endpoint::client((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        endpoint.set_default_client_config(quinn::ClientConfig::new(Arc::new(tls)));
        endpoint
    }
}

/// A client that speaks JSON over a WebSocket.
pub(crate) struct JsonClient {
    pub(crate) socket: WebSocketStream<MaybeTlsStream<TcpStream>>,
    /// Pushes received while awaiting a reply.
    pushed: Vec<Value>,
    /// Responses that arrived before they were awaited.
    early_responses: HashMap<u64, Value>,
    applied: Applied,
}

impl JsonClient {
    pub(crate) fn from_socket(socket: WebSocketStream<MaybeTlsStream<TcpStream>>) -> Self {
        Self {
            socket,
            pushed: Vec::new(),
            early_responses: HashMap::new(),
            applied: Applied::default(),
        }
    }

    pub(crate) async fn send(&mut self, message: Message) {
        self.socket.send(message).await.unwrap();
    }

    /// The next envelope; none at the end.
    pub(crate) async fn next(&mut self) -> Option<Value> {
        loop {
            let message = timeout(DEADLINE, self.socket.next()).await.expect("an envelope in time");
            match message {
                Some(Ok(Message::Text(text))) => {
                    let envelope = serde_json::from_str(&text).unwrap();
                    self.applied.observe(&envelope);
                    return Some(envelope);
                }
                Some(Ok(Message::Close(_)) | Err(_)) | None => return None,
                Some(Ok(_)) => {}
            }
        }
    }

    /// Sends a request without waiting for its answer.
    pub(crate) async fn request(&mut self, id: u64, operation: &str, mut fields: Value) {
        self.applied.add_to(operation, &mut fields);
        let request = json!({ "id": id, operation: fields });
        self.send(Message::text(request.to_string())).await;
    }

    /// Sends a request, and waits for its response.
    pub(crate) async fn ask(&mut self, id: u64, operation: &str, fields: Value) -> Value {
        self.request(id, operation, fields).await;
        self.answer(id).await
    }

    /// Waits for the response to an earlier request.
    pub(crate) async fn answer(&mut self, id: u64) -> Value {
        loop {
            if let Some(answer) = self.early_responses.remove(&id) {
                return answer;
            }
            let envelope = self.next().await.expect("an answer before the end");
            match envelope["id"].as_u64() {
                Some(id) => {
                    assert_eq!(self.early_responses.insert(id, envelope), None, "answered twice");
                }
                None => self.pushed.push(envelope),
            }
        }
    }

    pub(crate) async fn connect(&mut self, token: &str, device: &str, more: Value) -> Value {
        let mut fields = json!({ "token": token, "device": { "id": device, "kind": "app" } });
        let Value::Object(more) = more else { panic!("an object") };
        fields.as_object_mut().unwrap().extend(more);
        self.ask(1, "connect", fields).await
    }

    /// The next push.
    pub(crate) async fn push(&mut self) -> Value {
        if !self.pushed.is_empty() {
            return self.pushed.remove(0);
        }
        self.next().await.expect("a push before the end")
    }

    /// The next push of this kind, skipping others.
    pub(crate) async fn next_push_of(&mut self, kind: &str) -> Value {
        loop {
            if let Some(push) = self.push().await.get_mut(kind) {
                return push.take();
            }
        }
    }

    /// The number of pushes of this kind received while awaiting responses.
    pub(crate) fn pushed(&self, kind: &str) -> usize {
        self.pushed.iter().filter(|push| push.get(kind).is_some()).count()
    }

    /// The next `count` pushed items; they may come in several pushes.
    pub(crate) async fn items(&mut self, count: usize) -> Vec<Value> {
        let mut items = Vec::new();
        while items.len() < count {
            let push = self.push().await;
            items.extend(push["items"]["items"].as_array().expect("items").iter().cloned());
        }
        items
    }

    /// Waits for the connection to close. Returns the `closing` push's code and the WebSocket close code.
    pub(crate) async fn end(&mut self) -> (String, u16) {
        let mut code = String::new();
        loop {
            let message = timeout(DEADLINE, self.socket.next()).await.expect("the end in time");
            match message.expect("a close frame before the end").expect("a close frame") {
                Message::Text(text) => {
                    let envelope: Value = serde_json::from_str(&text).unwrap();
                    if let Some(closing) = envelope.get("closing") {
                        code = closing["code"].as_str().unwrap().to_owned();
                    }
                }
                Message::Close(frame) => return (code, frame.expect("a code").code.into()),
                _ => {}
            }
        }
    }
}

/// The error code of an answer.
pub(crate) fn code(answer: &Value) -> &str {
    answer["error"]["code"].as_str().unwrap_or_else(|| panic!("no error: {answer}"))
}

/// The bodies of items that are messages, in order.
pub(crate) fn bodies(items: &[Value]) -> Vec<&str> {
    items.iter().filter_map(|item| item["message"]["body"].as_str()).collect()
}

/// The sequences of items.
pub(crate) fn seqs(items: &[Value]) -> Vec<u64> {
    items.iter().map(|item| item["seq"].as_u64().unwrap()).collect()
}
