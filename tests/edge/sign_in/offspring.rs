//! All that a token can issue ends with its revocation or its key, and outlasts its expiry and its holder's sign-out.

use serde_json::{Value, json};

use super::mock::Provider;
use super::{connects, device_link, redeem, secret, token};
use crate::attachments::try_upload;
use crate::bots::{Hook, wait_for_newest_version};
use crate::concurrent::node_signed_token;
use crate::issuers::issue;
use crate::revocation::own_admin;
use crate::support::{TestNode, eventually};

async fn start() -> (TestNode, Hook) {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    node_signed_token(&node).await;
    let kinds = json!({ "kinds": ["push", "preview"] });
    let hook = Hook::set(&node, "push", kinds, |_| (200, String::new())).await;
    register_push(&node, &issue(&node, &own_admin(&node), "witness").await, "phone").await;
    (node, hook)
}

async fn administer(node: &TestNode, method: &str, path: &str, body: Option<Value>) -> Value {
    let (status, answer) = node.http(method, path, Some(&own_admin(node)), body).await;
    assert!(status < 300, "{method} {path}: {answer}");
    answer
}

/// Connects, sets a push token, and returns a logout key.
async fn register_push(node: &TestNode, token: &str, device: &str) -> Value {
    let mut client = node.websocket().await;
    let mut connected = client.connect(token, device, json!({ "logout_key": true })).await;
    let push = json!({ "token": rand::random::<u64>().to_string() });
    assert!(client.ask(2, "set_push", push).await["ok"].is_object());
    connected["ok"]["logout_key"].take()
}

/// The notification that a new message causes for each of these users; null for none.
async fn notifications(node: &TestNode, hook: &Hook, users: &[&str]) -> Vec<Value> {
    let (before, body) = (hook.events().len(), rand::random::<u64>().to_string());
    for user in users.iter().chain(&["witness"]) {
        let send =
            json!({ "send": { "to": user, "client_id": format!("{user}{body}"), "body": body } });
        administer(node, "POST", "/v1/users/writer/requests", Some(send)).await;
    }
    eventually("all are notified", async || {
        let hooks = administer(node, "GET", "/v1/webhooks", None).await;
        hooks["webhooks"][0]["lag"] == 0 && hook.events().iter().any(|it| it["preview"] == body)
    })
    .await;
    let events = hook.events().split_off(before);
    let of =
        |user: &&str| events.iter().find(|it| it["user"] == *user && it["withdrawn"].is_null());
    users.iter().map(|user| of(user).cloned().unwrap_or_default()).collect()
}

/// Lets an administrator's token issue everything, and returns which of that works after `end`.
async fn survivors(lifetime_s: i64, end: impl AsyncFnOnce(&TestNode, &str)) -> Vec<&'static str> {
    let (node, hook) = start().await;
    let file = try_upload(&node, "ann", "", vec![1]).await.1["file"]["id"].take();
    drop(node.client("dan", "phone").await);
    let exp = (roost_cluster::host::unix_ms() / 1_000).saturating_add_signed(lifetime_s);
    let boss = node.with_claims(&json!({ "sub": "boss", "admin": true, "exp": exp }));
    let post =
        async |token: &str, path: &str, body| node.http("POST", path, Some(token), body).await.1;

    let people = json!({ "people": [{ "user": "bob" }, { "user": "cat" }] });
    let made = post(&boss, "/v1/sign-in/invitations", Some(people)).await;
    let ann = issue(&node, &boss, "ann").await;
    let push = Some(json!({ "token": "of the backend" }));
    assert_eq!(
        node.http("PUT", "/v1/users/dan/devices/phone/push", Some(&boss), push).await.0,
        200
    );
    let urls = post(&ann, "/v1/file-urls", Some(json!({ "files": [{ "id": file }] }))).await;
    let logout_key = register_push(&node, &ann, "phone").await;
    let (_, phone) = redeem(&node, &secret(&made["invitations"][0]), "phone").await;
    let renewed = post(token(&phone), "/v1/sign-in/renewal", None).await;
    let (_, tablet) = redeem(&node, &device_link(&node, &renewed).await, "tablet").await;
    let link = device_link(&node, &tablet).await;

    end(&node, &boss).await;
    // A new token does not revive a registration, which may be a thief's.
    let again = issue(&node, &own_admin(&node), "ann").await;
    assert!(connects(&node, &json!({ "token": again }), "phone").await);
    let notified = notifications(&node, &hook, &["ann", "dan"]).await;
    let status = async |method, path: &str, body| node.http(method, path, None, body).await.0;
    let all = [
        ("user token", connects(&node, &json!({ "token": ann }), "phone").await),
        ("file URL", status("GET", urls["urls"][0].as_str().unwrap(), None).await == 200),
        ("device's push", !notified[0].is_null()),
        ("backend's push", !notified[1].is_null()),
        (
            "logout key",
            status("POST", "/v1/logout", Some(json!({ "key": logout_key }))).await == 200,
        ),
        ("invitation", redeem(&node, &secret(&made["invitations"][1]), "phone").await.0 == 200),
        ("invited device", connects(&node, &phone, "phone").await),
        ("renewed token", connects(&node, &renewed, "phone").await),
        ("added device", connects(&node, &tablet, "tablet").await),
        ("device link", redeem(&node, &link, "laptop").await.0 == 200),
    ];
    node.node.shutdown().await;
    all.into_iter().filter(|(_, works)| *works).map(|(what, _)| what).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revocation_ends_all_that_a_token_has_issued() {
    let left = survivors(3_600, async |node, _| {
        administer(node, "POST", "/v1/revocations/names/boss", None).await;
    });
    assert_eq!(left.await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retiring_its_key_ends_all_that_a_token_has_issued() {
    let left = survivors(3_600, async |node, _| {
        administer(node, "DELETE", &format!("/v1/token-keys/{}", node.keys.token.kid), None).await;
    });
    assert_eq!(left.await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn its_expiry_and_its_holders_sign_out_end_nothing_that_a_token_has_issued() {
    // It is accepted for ten more seconds.
    let left = survivors(0, async |node, boss| {
        eventually("it expires", async || {
            node.http("GET", "/v1/policies", Some(boss), None).await.0 == 401
        })
        .await;
        administer(node, "POST", "/v1/users/boss/sign-out", None).await;
    });
    let left = left.await;
    assert_eq!(left.len(), 10, "{left:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_in_that_has_run_out_gets_notices_without_content_until_the_next() {
    let ((node, hook), provider) = (start().await, Provider::start().await);
    provider.configure(&node, json!({ "session_s": 10 })).await;
    let (_, ann) = provider.sign_in(&node, json!({ "sub": "ann" })).await;
    register_push(&node, token(&ann), "laptop").await;
    register_push(&node, &node.short_token("bob", 5), "phone").await;
    eventually("the sign-in ends", async || {
        node.http("GET", "/v1/sign-in/devices", Some(token(&ann)), None).await.0 == 401
    })
    .await;
    let notified = notifications(&node, &hook, &["ann", "bob"]).await;
    let mut fields: Vec<_> = notified[0].as_object().unwrap().keys().collect();
    fields.sort_unstable();
    assert_eq!(fields, ["device", "id", "kind", "sign_in_required", "token", "user"]);
    assert!(notified[1]["preview"].is_string(), "a backend's token has merely expired");

    provider.configure(&node, json!({})).await;
    provider.sign_in(&node, json!({ "sub": "ann" })).await;
    assert!(notifications(&node, &hook, &["ann"]).await[0]["preview"].is_string());
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_withdrawn_key_of_a_provider_ends_file_urls_and_the_content_of_notifications() {
    let provider = Provider::start().await;
    let node = provider.start_node().await;
    node_signed_token(&node).await;
    let kinds = json!({ "kinds": ["push", "preview"] });
    let hook = Hook::set(&node, "push", kinds, |_| (200, String::new())).await;
    register_push(&node, &node.token("witness"), "phone").await;
    let file = try_upload(&node, "ann", "", vec![1]).await.1["file"]["id"].take();
    let ann = provider.bearer(json!({ "sub": "ann" }));
    register_push(&node, &ann, "phone").await;
    let wanted = Some(json!({ "files": [{ "id": file }] }));
    let urls = node.http("POST", "/v1/file-urls", Some(&ann), wanted).await.1;
    let download = async || node.http("GET", urls["urls"][0].as_str().unwrap(), None, None).await.0;
    assert_eq!(download().await, 200);

    provider.shared.lock().key = super::mock::Key::named("next");
    assert!(
        connects(&node, &json!({ "token": provider.bearer(json!({ "sub": "bob" })) }), "a").await
    );
    assert_eq!(download().await, 403);
    assert_eq!(notifications(&node, &hook, &["ann"]).await[0]["sign_in_required"], true);
    assert!(
        connects(&node, &json!({ "token": provider.bearer(json!({ "sub": "ann" })) }), "phone")
            .await
    );
    assert!(notifications(&node, &hook, &["ann"]).await[0]["preview"].is_string());
    node.node.shutdown().await;
}
