//! An identity provider as an operator sets it up: the issuer, the audience, the rights, a proxy and an outage.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Router;
use axum::http::StatusCode;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use roost_client::protocol::ErrorCode;
use roost_client::{Client, ClientOptions, Link, Transport};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

use crate::harness::{Cluster, eventually, output_text, within_deadline};
use crate::programs::{failure, run};

const ISSUER: &str = "https://id.example/ours";

/// Serves one key at every path, so it also stands in for a proxy.
struct Provider {
    url: String,
    key: EncodingKey,
    is_down: Arc<AtomicBool>,
    _runtime: Runtime,
}

impl Provider {
    fn start() -> Self {
        let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
        let x = URL_SAFE_NO_PAD.encode(pair.public_key_raw());
        let set = json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "kid": "one", "x": x }] });
        let (runtime, is_down) = (Runtime::new().unwrap(), Arc::new(AtomicBool::new(false)));
        let down = Arc::clone(&is_down);
        let routes = Router::new().fallback(move || async move {
            let is_down = down.load(Ordering::Relaxed);
            if is_down { Err(StatusCode::SERVICE_UNAVAILABLE) } else { Ok(set.to_string()) }
        });
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        runtime.spawn(async { axum::serve(listener, routes).await });
        let key = EncodingKey::from_ed_pem(pair.serialize_pem().as_bytes()).unwrap();
        Self { url, key, is_down, _runtime: runtime }
    }

    /// A token that claims to be an administrator's.
    fn token(&self, kid: &str, issuer: &str) -> String {
        let header = Header { kid: Some(kid.to_owned()), ..Header::new(Algorithm::EdDSA) };
        let claims = json!({ "sub": "alice", "exp": 4_000_000_000_u64, "iss": issuer, "aud": "chat", "admin": true });
        jsonwebtoken::encode(&header, &claims, &self.key).unwrap()
    }
}

/// What an administrator's request with this token gets: the status and the error.
fn admin_request(cluster: &Cluster, token: &str) -> (u16, Value) {
    cluster.run(async {
        let url = format!("http://{}/v1/cluster", cluster.address(0));
        let response = roost_outbound::builder()
            .build()
            .unwrap()
            .get(url)
            .bearer_auth(token)
            .send()
            .await
            .unwrap();
        (response.status().as_u16(), response.json::<Value>().await.unwrap()["error"].take())
    })
}

fn await_status(cluster: &Cluster, token: &str, status: u16) {
    eventually(&format!("the answer is {status}"), || {
        (admin_request(cluster, token).0 == status).then_some(())
    });
}

#[test]
fn a_provider_needs_issuers_and_audiences_and_its_administrators_an_operators_choice() {
    let provider = Provider::start();
    let folder = tempfile::tempdir().unwrap();
    let refusal =
        failure(&run(folder.path(), &["serve", "--check", "--token-jwks", &provider.url]));
    for setting in ["token_issuers", "token_audiences", "token_provider_rights"] {
        assert!(refusal.contains(setting), "{refusal}");
    }
    let settings = [
        "--token-jwks",
        &provider.url,
        "--token-issuers",
        ISSUER,
        "--token-audiences=chat",
        "--token-provider-rights=admin",
    ];
    let cluster = Cluster::start(1, &settings);
    await_status(&cluster, &provider.token("one", ISSUER), 200);
    // The node has not noticed the outage when the first token with a new key arrives.
    provider.is_down.store(true, Ordering::Relaxed);
    assert_eq!(admin_request(&cluster, &provider.token("two", ISSUER)).0, 503);
    assert_eq!(admin_request(&cluster, &provider.token("one", ISSUER)).0, 200);
}

#[test]
fn clients_wait_out_an_outage_and_then_have_user_rights() {
    let provider = Provider::start();
    provider.is_down.store(true, Ordering::Relaxed);
    // Nothing listens at the key set's own address: only the proxy leads there.
    let closed = roost_launcher::free_address();
    let jwks = format!("http://{closed}/jwks");
    let settings = [
        "--token-jwks",
        &jwks,
        "--token-issuers",
        ISSUER,
        "--token-audiences=chat",
        "--outbound-proxy",
        &provider.url,
    ];
    let cluster = Cluster::start(1, &settings);
    let (ours, theirs) = (provider.token("one", ISSUER), provider.token("one", "another tenant"));
    let (status, error) = admin_request(&cluster, &ours);
    assert_eq!(
        (status, &error["code"], &error["retry"]),
        (503, &json!("not_available"), &json!(true))
    );
    assert_eq!(admin_request(&cluster, &theirs).0, 401);
    let status = cluster.command("status").output().unwrap();
    assert!(
        status.status.code() == Some(7) && output_text(&status).contains("returned 503"),
        "{}",
        output_text(&status)
    );

    let trust = cluster.options(0, "nobody", "none").trust;
    cluster.run(async {
        let mut clients = Vec::new();
        for (device, transport) in [("phone", Transport::Quic), ("browser", Transport::WebSocketJson)] {
            let nodes = vec![cluster.address(0).into()];
            let mut options = ClientOptions::new(nodes, trust.clone(), ours.clone(), device);
            options.transport = transport;
            let (client, items) = Client::start(options).unwrap();
            let is_reported = |link: &Link| {
                matches!(link, Link::Connecting(Some(why)) if why.code() == Some(ErrorCode::NotAvailable))
            };
            within_deadline("the refusal", client.link().wait_for(is_reported)).await.unwrap();
            clients.push((client, items));
        }
        provider.is_down.store(false, Ordering::Relaxed);
        for (client, _) in &clients {
            let is_up = |link: &Link| matches!(link, Link::Up(_));
            within_deadline("the connection", client.link().wait_for(is_up)).await.unwrap();
        }
    });
    assert_eq!(admin_request(&cluster, &ours).0, 403);
    let (status, error) = admin_request(&cluster, &theirs);
    assert!(status == 401 && error.to_string().contains("token_issuers"), "{status} {error}");
    assert_eq!(cluster.status(0).unwrap()["warnings"], json!([]));
}
