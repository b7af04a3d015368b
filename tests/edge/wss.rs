//! The Rust client over `wss`, and its fallback from QUIC.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use roost_client::{
    Calls as _, Client, ClientOptions, ConnectOptions, Connection, Transport, Trust, Wss,
};
use roost_config::TlsFiles;
use roost_launcher::Relay;
use serde_json::json;
use tokio::net::{TcpListener, TcpStream, UdpSocket};

use crate::support::{TestNode, free_address};

/// The first byte of a TLS handshake.
const HANDSHAKE: u8 = 0x16;

fn cluster(node: &TestNode) -> Trust {
    let base64 = base64::Engine::encode(&base64::engine::general_purpose::STANDARD, &node.keys.ca);
    let pem = format!("-----BEGIN CERTIFICATE-----\n{base64}\n-----END CERTIFICATE-----\n");
    Trust::Authority(pem.as_bytes().into())
}

/// A mock firewall in front of a node. It drops UDP, and forwards TCP only if it is TLS.
struct Firewall {
    address: SocketAddr,
    connections: Arc<AtomicUsize>,
    _udp: UdpSocket,
}

impl Firewall {
    async fn in_front_of(node: SocketAddr) -> Self {
        let address = free_address();
        let (tcp, connections) = (TcpListener::bind(address).await.unwrap(), Arc::default());
        let counted: Arc<AtomicUsize> = Arc::clone(&connections);
        tokio::spawn(async move {
            while let Ok((client, _)) = tcp.accept().await {
                let mut first = [0];
                if client.peek(&mut first).await.is_ok() && first == [HANDSHAKE] {
                    counted.fetch_add(1, Ordering::Relaxed);
                    let node = TcpStream::connect(node).await.unwrap().into_std().unwrap();
                    Relay::default().splice(client.into_std().unwrap(), node).unwrap();
                }
            }
        });
        Self { address, connections, _udp: UdpSocket::bind(address).await.unwrap() }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn quic_is_used_where_it_works_and_wss_where_it_is_blocked() {
    let node = TestNode::start().await;
    let firewall = Firewall::in_front_of(node.address()).await;
    let to = |address: SocketAddr| {
        ConnectOptions::new(address.into(), cluster(&node), node.token("ann"), "a")
    };
    let mut slow_fallback = Wss::default();
    slow_fallback.fallback_after *= 20;
    let (direct, _pushes) =
        Connection::open_with(&to(node.address()), &slow_fallback).await.unwrap();
    assert_eq!(direct.transport(), Transport::Quic);

    let (blocked, _pushes) =
        Connection::open_with(&to(firewall.address), &Wss::default()).await.unwrap();
    assert_eq!(blocked.transport(), Transport::WebSocketMessagePack);
    blocked.ping().await.unwrap();

    let options =
        ClientOptions::new(vec![firewall.address.into()], cluster(&node), node.token("bob"), "b");
    let (_bob, mut items) = Client::connect_with(options, Wss::default()).await.unwrap();
    let long = "x".repeat(60_000);
    let message = json!({ "to": "bob", "client_id": "1", "body": long });
    node.client("eve", "e").await.ask(1, "send", message).await;
    assert_eq!(crate::restoring::next(&mut items, 1).await, [long]);
    assert!(firewall.connections.load(Ordering::Relaxed) >= 2);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_certificate_needs_the_right_authority_and_name() {
    let folder = tempfile::tempdir().unwrap();
    let own = rcgen::generate_simple_self_signed(["chat.example".to_owned()]).unwrap();
    let file = folder.path().join("chat.pem");
    std::fs::write(&file, own.cert.pem() + &own.signing_key.serialize_pem()).unwrap();
    let files = TlsFiles { certificate: file.clone(), key: file };
    let node = TestNode::start_with(|edge| edge.tls = Some(files)).await;
    let firewall = Firewall::in_front_of(node.address()).await;
    let private = Trust::Authority(own.cert.pem().as_bytes().into());
    let mut options =
        ConnectOptions::new(node.address().into(), cluster(&node), node.token("ann"), "a");
    options.transport = Transport::WebSocketJson;
    let open = async |options: &ConnectOptions, trust: &Trust, name: &str| {
        let mut wss = Wss::default();
        (wss.trust, wss.server_name) = (Some(trust.clone()), Some(name.to_owned()));
        wss.port = Some(firewall.address.port());
        Connection::open_with(options, &wss).await.map(drop).map_err(|why| why.to_string())
    };
    assert_eq!(open(&options, &private, "chat.example").await, Ok(()));
    let misnamed = open(&options, &private, "other.example").await.unwrap_err();
    assert!(misnamed.contains("not valid for name"), "{misnamed}");
    let unknown = open(&options, &Trust::public(), "chat.example").await.unwrap_err();
    assert!(unknown.contains("UnknownIssuer"), "{unknown}");

    // A refused certificate is reported although QUIC never answers, and nothing is tried in the clear.
    (options.endpoint, options.transport) = (firewall.address.into(), Transport::Quic);
    options.connect_timeout = std::time::Duration::from_secs(4);
    let both = open(&options, &Trust::public(), "chat.example").await.unwrap_err();
    assert!(both.contains("QUIC: timed out; wss: ") && both.contains("UnknownIssuer"), "{both}");

    // Public trust means TLS, also without `Wss`.
    (options.endpoint, options.transport) = (node.address().into(), Transport::WebSocketJson);
    options.trust = Trust::public();
    let public = Connection::open(&options).await.map(drop).unwrap_err().to_string();
    assert!(public.contains("UnknownIssuer"), "{public}");
    node.node.shutdown().await;
}
