//! TLS and plain HTTP on one port.

use std::sync::Arc;

use roost_config::TlsFiles;
use roost_protocol::WEBSOCKET_PATH;
use rustls::crypto::ring::kx_group::SECP384R1;
use rustls::{ClientConfig, HandshakeKind, RootCertStore};
use serde_json::json;
use tokio::net::TcpStream;
use tokio_tungstenite::{Connector, MaybeTlsStream, client_async_tls_with_config};

use crate::support::{JsonClient, TestNode, bodies};

/// An HTTPS client that trusts only the cluster's CA.
pub(crate) fn https_client(node: &TestNode) -> reqwest::Client {
    let authority = reqwest::Certificate::from_der(&node.keys.ca).unwrap();
    let client = roost_outbound::builder().add_root_certificate(authority);
    client.build().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn https_websockets_in_tls_and_plain_ones_share_a_port() {
    let node = TestNode::start().await;
    let https = https_client(&node);
    let url = format!("https://{}/readyz", node.address());
    assert_eq!(https.get(&url).send().await.unwrap().status(), 200);
    assert!(
        roost_outbound::builder().build().unwrap().get(&url).send().await.is_err(),
        "its authority is the cluster's own"
    );
    assert_eq!(node.http("GET", "/readyz", None, None).await.0, 200);

    let mut roots = RootCertStore::empty();
    roots.add(node.keys.ca.clone()).unwrap();
    // Android 5 to 9 have no later version.
    let config = ClientConfig::builder_with_provider(Arc::new(roost_cluster::crypto_provider()))
        .with_protocol_versions(&[&rustls::version::TLS12])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let stream = TcpStream::connect(node.address()).await.unwrap();
    let url = format!("wss://{}{WEBSOCKET_PATH}", node.address());
    let connector = Some(Connector::Rustls(Arc::new(config)));
    let (socket, _) = client_async_tls_with_config(url, stream, None, connector).await.unwrap();
    let mut alice = JsonClient::from_socket(socket);
    alice.connect(&node.token("alice"), "phone", json!({})).await;
    let mut bob = node.client("bob", "laptop").await;
    // Longer than a TLS record and a single socket write.
    let long = "x".repeat(60_000);
    for n in 0..40 {
        let message = json!({ "to": "bob", "client_id": n.to_string(), "body": long });
        assert_eq!(alice.ask(10 + n, "send", message).await["ok"]["seq"], n + 1);
    }
    for client in [&mut alice, &mut bob] {
        assert_eq!(bodies(&client.items(40).await), vec![long.as_str(); 40]);
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_server_name_selects_the_configured_certificate() {
    let folder = tempfile::tempdir().unwrap();
    let own = rcgen::generate_simple_self_signed(["chat.example".to_owned()]).unwrap();
    let file = folder.path().join("chat.pem");
    let both = own.cert.pem() + &own.signing_key.serialize_pem();
    std::fs::write(&file, both).unwrap();
    let files = TlsFiles { certificate: file.clone(), key: file };
    let node = TestNode::start_with(|edge| edge.tls = Some(files)).await;

    let authority = reqwest::Certificate::from_pem(own.cert.pem().as_bytes()).unwrap();
    let client = roost_outbound::builder()
        .add_root_certificate(authority)
        .resolve("chat.example", node.address())
        .build()
        .unwrap();
    let url = format!("https://chat.example:{}/healthz", node.address().port());
    assert_eq!(client.get(url).send().await.unwrap().status(), 200);
    let expiry = node.metric("roost_certificate_expiry_timestamp_seconds{source=\"file\"}").await;
    assert_eq!(expiry, rcgen::CertificateParams::default().not_after.unix_timestamp() as f64);
    let by_address = format!("https://{}/healthz", node.address());
    let cluster = https_client(&node);
    assert_eq!(cluster.get(by_address).send().await.unwrap().status(), 200);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_browsers_handshake_takes_one_round_trip() {
    let node = TestNode::start().await;
    let mut roots = RootCertStore::empty();
    roots.add(node.keys.ca.clone()).unwrap();
    // Browsers begin with X25519, and list P-384 too.
    let mut provider = roost_cluster::crypto_provider();
    provider.kx_groups.push(SECP384R1);
    let config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let stream = TcpStream::connect(node.address()).await.unwrap();
    let url = format!("wss://{}{WEBSOCKET_PATH}", node.address());
    let connector = Some(Connector::Rustls(Arc::new(config)));
    let (socket, _) = client_async_tls_with_config(url, stream, None, connector).await.unwrap();
    let MaybeTlsStream::Rustls(tls) = socket.get_ref() else { panic!("no TLS") };
    assert_eq!(tls.get_ref().1.handshake_kind(), Some(HandshakeKind::Full));
    drop(socket);
    node.node.shutdown().await;
}
