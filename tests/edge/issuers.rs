//! Revoking a name ends what its tokens have issued, and only administrators end an administrator's access.

use std::time::Duration;

use roost_storage::command::Command;
use roost_storage::store::MetadataKey;
use serde_json::json;
use tokio::time::sleep;

use crate::attachments::try_upload;
use crate::bots::{Hook, wait_for_newest_version};
use crate::concurrent::connect;
use crate::revocation::{console, is_signed_in};
use crate::support::{DEADLINE, TestNode, eventually};

fn backend(node: &TestNode, name: &str) -> String {
    node.with_claims(&json!({ "sub": name, "backend": true }))
}

pub(crate) async fn issue(node: &TestNode, by: &str, user: &str) -> String {
    let (_, issued) =
        node.http("POST", "/v1/tokens", Some(by), Some(json!({ "user": user }))).await;
    issued["token"].as_str().unwrap().to_owned()
}

async fn status(node: &TestNode, path: &str, token: &str) -> u16 {
    node.http("GET", path, Some(token), None).await.0
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revocation_ends_the_tokens_and_urls_of_one_issuer_also_after_a_restart() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let file = try_upload(&node, "ann", "", vec![1]).await.1["file"]["id"].take();
    let url_of = async |node: &TestNode, token: &str| {
        let payload = Some(json!({ "files": [{ "id": file }] }));
        node.http("POST", "/v1/file-urls", Some(token), payload).await.1["urls"][0]
            .as_str()
            .unwrap()
            .to_owned()
    };
    // A backend's token, a user's token that it issued, and a URL of each.
    let obtain = async |node: &TestNode, name: &str| {
        let own = backend(node, name);
        let user = issue(node, &own, "ann").await;
        [url_of(node, &own).await, url_of(node, &user).await, own, user]
    };
    let statuses = async |node: &TestNode, [own_url, user_url, own, user]: &[String; 4]| {
        let of_urls = [status(node, own_url, "").await, status(node, user_url, "").await];
        (of_urls, [status(node, "/v1/files", own).await, status(node, "/v1/files", user).await])
    };
    let (leaked, other) = (obtain(&node, "shop").await, obtain(&node, "other").await);
    assert_eq!(obtain(&node, "shop").await[1], leaked[1], "later tokens get the same URL");
    let mut thief = node.websocket().await;
    thief.connect(&leaked[3], "phone", json!({})).await;
    node.admin_request("POST", "/v1/revocations/names/shop", None).await;
    assert_eq!(thief.end().await.0, "unauthorized");
    let renewed = obtain(&node, "shop").await;

    let peer = node.node.cluster().status().nodes[&1].peer_addr.parse().unwrap();
    let (data, keys) = node.close().await;
    let node = TestNode::start_on(data, keys, peer, Default::default(), |_| {}).await;
    node.ready().await;
    assert_eq!(statuses(&node, &leaked).await, ([403; 2], [401; 2]));
    for valid in [&other, &renewed] {
        assert_eq!(statuses(&node, valid).await, ([200; 2], [200; 2]));
    }
    node.admin_request("POST", "/v1/revocations/user-tokens", None).await;
    assert_eq!(statuses(&node, &other).await, ([403; 2], [200, 401]));
    assert!(connect(&node, &issue(&node, &other[2], "ann").await).await["ok"].is_object());
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_administrator_locks_an_administrator_out() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let shop = node.backend_token();
    let own_console = console(&node, &node.mint("roost-cli", None, true)).await;
    for (name, method, rest) in [
        ("a", "PUT", "/suspension"),
        ("b", "POST", "/sign-out"),
        ("c", "DELETE", ""),
        ("d", "DELETE", "/devices/phone?revoke=true"),
    ] {
        let (admin, user) =
            (node.mint(name, Some("phone"), true), node.mint(name, Some("phone"), false));
        assert!(connect(&node, &user).await["ok"].is_object());
        for name in [name, "roost-cli", own_console["user"].as_str().unwrap()] {
            node.http(method, &format!("/v1/users/{name}{rest}"), Some(&shop), None).await;
        }
        assert_eq!(status(&node, "/v1/files", &user).await, 401, "{rest}");
        assert_eq!(status(&node, "/v1/policies", &admin).await, 200, "{rest}");
        assert!(is_signed_in(&node, &own_console).await, "{rest}");

        // Nor does a backend undo what an administrator did.
        node.admin_request("PUT", &format!("/v1/users/{name}/suspension"), None).await;
        node.http("DELETE", &format!("/v1/users/{name}/suspension"), Some(&shop), None).await;
        let shown = node.admin_request("GET", &format!("/v1/users/{name}/suspension"), None).await;
        assert_eq!(shown["suspended"], true, "{rest}");
        sleep(Duration::from_millis(2)).await;
        assert_eq!(
            status(&node, "/v1/policies", &node.mint(name, None, true)).await,
            401,
            "{rest}"
        );
        node.admin_request("DELETE", &format!("/v1/users/{name}/suspension"), None).await;
        assert_eq!(status(&node, "/v1/policies", &admin).await, 200, "{rest}");
        node.admin_request("POST", &format!("/v1/revocations/names/{name}"), None).await;
        assert_eq!(status(&node, "/v1/policies", &admin).await, 401, "{rest}");
    }
    node.admin_request("POST", "/v1/revocations/names/roost-cli", None).await;
    assert!(!is_signed_in(&node, &own_console).await);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_url_that_a_backend_requested_for_a_user_ends_with_that_users_sign_out() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let file = try_upload(&node, "ann", "", vec![1]).await.1["file"]["id"].take();
    for _ in 0..2 {
        let payload = Some(json!({ "files": [{ "id": file, "user": "ann" }] }));
        let signed = node.admin_request("POST", "/v1/file-urls", payload).await;
        let url = signed["urls"][0].as_str().unwrap();
        assert_eq!(status(&node, url, "").await, 200);
        node.admin_request("POST", "/v1/users/ann/sign-out", None).await;
        assert_eq!(status(&node, url, "").await, 403);
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_issuers_fast_clock_does_not_save_what_it_has_issued() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let ahead_ms = roost_cluster::host::unix_ms() + 1_000_000;
    let by = node.with_claims(&json!({ "sub": "shop", "backend": true, "roost_iat_ms": ahead_ms }));
    let token = issue(&node, &by, "ann").await;
    node.admin_request("POST", "/v1/revocations/names/shop", None).await;
    assert_eq!(status(&node, "/v1/files", &token).await, 401);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_cannot_read_its_store_shows_only_its_status() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let (admin, command_line) = (node.admin(), node.mint("roost-cli", None, true));
    node.node.cluster().store().fail(&roost_storage::Fault::corrupt("a test"));
    assert_eq!(status(&node, "/v1/cluster", &admin).await, 200);
    assert_eq!(status(&node, "/v1/usage", &command_line).await, 200);
    let usage = roost_outbound::builder()
        .build()
        .unwrap()
        .get(format!("http://{}/v1/usage", node.address()));
    assert_eq!(usage.bearer_auth(admin).send().await.unwrap().status(), 500);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_push_registration_without_an_issuer_gets_no_content_after_any_revocation() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    drop(node.client("ann", "phone").await);
    // As 0.1.5 registered it.
    let about = MetadataKey::Device("ann".parse().unwrap(), "phone".parse().unwrap());
    let value = Some(json!({ "token": "t" }).to_string().into());
    let deadline = tokio::time::Instant::now() + DEADLINE;
    node.node.cluster().submit(Command::SetMetadata { about, value }, deadline).await.unwrap();
    let settings = json!({ "kinds": ["push", "preview"] });
    let hook = Hook::set(&node, "push", settings, |_| (200, String::new())).await;
    let notice = async |number: usize| {
        let send = json!({ "to": "ann", "client_id": number.to_string(), "body": "secret" });
        node.admin_request("POST", "/v1/users/bob/requests", Some(json!({ "send": send }))).await;
        eventually("a notice", async || hook.events().len() > number).await;
        hook.events().remove(number)
    };
    assert!(notice(0).await.to_string().contains("secret"));
    node.admin_request("POST", "/v1/revocations/names/shop", None).await;
    let bare = notice(1).await;
    assert!(bare["sign_in_required"] == true && !bare.to_string().contains("secret"), "{bare}");
    drop(node.client("ann", "phone").await);
    assert!(notice(2).await.to_string().contains("secret"), "a valid token renews it");
}
