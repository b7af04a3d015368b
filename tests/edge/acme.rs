//! ACME failure handling. `tests/processes/acme.rs` has a real server that validates names.

mod authority;

use std::collections::BTreeMap;

use bytes::Bytes;
use roost_storage::command::Command;
use roost_storage::store::MetadataKey;
use serde_json::Value;
use tokio::time::Instant;

use self::authority::{Authority, Fault};
use crate::support::{DEADLINE, TestNode, eventually};

const DOMAIN: &str = "chat.example.test";
const EXPIRY: &str = "roost_certificate_expiry_timestamp_seconds{source=\"acme\"}";

fn acme_options(authority: &Authority) -> impl FnOnce(&mut roost_edge::EdgeOptions) {
    let directory = authority.directory();
    move |edge| (edge.acme_domains, edge.acme_directory) = (vec![DOMAIN.to_owned()], directory)
}

async fn restart(node: TestNode, authority: &Authority) -> TestNode {
    let status = node.node.cluster().status();
    let peer = status.nodes[&status.node].peer_addr.parse().unwrap();
    let (data, keys) = node.stop().await;
    let node = TestNode::start_on(data, keys, peer, BTreeMap::new(), acme_options(authority)).await;
    node.ready().await;
    node
}

/// Waits until a client that trusts only this authority accepts the node.
async fn await_trusted(node: &TestNode, authority: &Authority) {
    let browser = roost_outbound::builder()
        .no_proxy()
        .add_root_certificate(reqwest::Certificate::from_der(authority.root()).unwrap())
        .resolve(DOMAIN, node.address())
        .build()
        .unwrap();
    let url = format!("https://{DOMAIN}:{}/healthz", node.address().port());
    eventually("the certificate is served", async || browser.get(&url).send().await.is_ok()).await;
}

async fn warnings(node: &TestNode) -> Value {
    node.admin_request("GET", "/v1/cluster", None).await["warnings"].take()
}

async fn await_warning(node: &TestNode, words: &str) {
    eventually(words, async || warnings(node).await.to_string().contains(words)).await;
}

/// Sets or removes a setting. Returns whether the cluster accepted the change.
async fn set_metadata(node: &TestNode, name: &str, value: Option<Bytes>) -> bool {
    let command =
        Command::SetMetadata { about: MetadataKey::Setting(name.parse().unwrap()), value };
    node.node.cluster().submit(command, Instant::now() + DEADLINE).await.is_ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_order_outlasts_a_failed_download_a_restart_and_failed_writes() {
    let authority = Authority::start().await;
    authority.state().fault = Fault::NoDownload;
    let node = TestNode::start_with(acme_options(&authority)).await;
    await_warning(&node, "502").await;
    assert_eq!(warnings(&node).await[0]["unhealthy"], true);
    assert_eq!(node.metric(EXPIRY).await, 0.0);

    let mut fillers = 0;
    while set_metadata(&node, &format!("filler-{fillers}"), Some("1".into())).await {
        fillers += 1;
    }
    authority.state().fault = Fault::None;
    let node = restart(node, &authority).await;
    await_warning(&node, "cannot be stored").await;
    for filler in 0..fillers {
        assert!(set_metadata(&node, &format!("filler-{filler}"), None).await);
    }
    await_trusted(&node, &authority).await;
    assert!(node.metric(EXPIRY).await > 2e9);

    let node = restart(node, &authority).await;
    await_trusted(&node, &authority).await;
    assert_eq!(warnings(&node).await, serde_json::json!([]));
    assert_eq!(authority.state().orders, 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_directory_gets_an_order_and_only_a_working_certificate_replaces_the_old_one() {
    let staging = Authority::start().await;
    let mut node = TestNode::start_with(acme_options(&staging)).await;
    await_trusted(&node, &staging).await;
    for (fault, cause) in [
        (Fault::Expired, "it expired on 2001"),
        (Fault::OtherName, "lacks some of the names"),
        (Fault::OtherKey, "KeyMismatch"),
        (Fault::RateLimit, "too many"),
    ] {
        let broken = Authority::start().await;
        broken.state().fault = fault;
        node = restart(node, &broken).await;
        await_warning(&node, cause).await;
        if fault == Fault::RateLimit {
            // The backoff is replicated, so neither a restart nor a leader change shortens it.
            node = restart(node, &broken).await;
            await_warning(&node, "the next attempt is at").await;
        }
        await_trusted(&node, &staging).await;
        assert_eq!(broken.state().orders, 1, "{cause}");
    }
    let production = Authority::start().await;
    let node = restart(node, &production).await;
    await_trusted(&node, &production).await;
    assert_eq!((staging.state().orders, production.state().orders), (1, 1));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_older_versions_certificate_stays_until_the_directory_changes() {
    use base64::Engine as _;
    let base64 = |der: &[u8]| base64::engine::general_purpose::STANDARD.encode(der);
    let (staging, production) = (Authority::start().await, Authority::start().await);
    let node = TestNode::start().await;
    let old = rcgen::generate_simple_self_signed([DOMAIN.to_owned()]).unwrap();
    let (chain, key) = (base64(old.cert.der()), base64(&old.signing_key.serialize_der()));
    for (name, value) in [
        ("acme-certificate", serde_json::json!({ "chain": [chain], "key": key })),
        (
            "acme-account",
            serde_json::json!({ "directory": staging.directory(), "credentials": {} }),
        ),
        ("acme-proofs", serde_json::json!({})),
    ] {
        assert!(set_metadata(&node, name, Some(value.to_string().into())).await);
    }
    let node = restart(node, &staging).await;
    let proofs = MetadataKey::Setting("acme-proofs".parse().unwrap());
    let left = || node.node.cluster().store().view(|view| view.metadata(&proofs)).unwrap();
    eventually("the leader finds nothing to order, and cleans up", async || left().is_none()).await;
    eventually("it is served", async || node.metric(EXPIRY).await > 2e9).await;
    assert_eq!(staging.state().orders, 0);

    let node = restart(node, &production).await;
    await_trusted(&node, &production).await;
    node.stop().await;
}
