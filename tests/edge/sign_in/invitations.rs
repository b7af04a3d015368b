//! Invitations, and a person's own devices.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::join_all;
use roost_storage::command::Command;
use serde_json::{Value, json};
use tokio::time::Instant;
use tokio_tungstenite::connect_async;

use super::{URL, connects, device_link, invite, name, redeem, secret, token, try_invite};
use crate::bots::{ask, wait_for_newest_version};
use crate::cluster::Cluster;
use crate::support::{DEADLINE, TestNode, eventually};

async fn start() -> TestNode {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    node
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invitation_works_once_at_any_node() {
    let cluster = Cluster::start(3).await;
    wait_for_newest_version(cluster.node(0)).await;
    let link = invite(cluster.node(0), "ann").await;
    let attempts = (0..6).map(|n| redeem(cluster.node(n % 3), &link, "phone"));
    let mut results = join_all(attempts).await;
    results.sort_by_key(|(status, _)| *status);
    assert_eq!(results.iter().map(|it| it.0).collect::<Vec<_>>(), [200, 401, 401, 401, 401, 401]);
    assert!(connects(cluster.node(2), &results[0].1, "phone").await);

    // A response was lost.
    let link = invite(cluster.node(1), "ann").await;
    for (device, attempt, expected) in
        [("a", "1", 200), ("a", "2", 401), ("b", "1", 401), ("a", "1", 200)]
    {
        let proof = json!({ "invitation": link, "device": device, "attempt": attempt });
        assert_eq!(
            cluster.node(2).http("POST", "/v1/sign-in", None, Some(proof)).await.0,
            expected
        );
    }
    for wrong in ["", "x", ".", "YW5u.guess", "Ym9i.guess"] {
        assert_eq!(redeem(cluster.node(0), wrong, "phone").await.0, 401, "{wrong}");
    }
    let console = json!({ "invitation": invite(cluster.node(0), "ann").await, "page": "console" });
    assert_eq!(cluster.node(0).http("POST", "/v1/sign-in", None, Some(console)).await.0, 400);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_invitation_ends_with_every_revocation() {
    let node = start().await;
    for (user, method, path) in [
        ("a", "DELETE", "/v1/sign-in/invitations/a"),
        ("b", "POST", "/v1/users/b/sign-out"),
        ("c", "PUT", "/v1/users/c/suspension"),
        ("d", "DELETE", "/v1/users/d"),
        ("e", "POST", roost_api::access::REVOKE_USER_TOKENS_PATH),
        ("f", "POST", &roost_api::access::REVOKE_NAME_PATH.fill([&"root"])),
    ] {
        let link = invite(&node, user).await;
        node.admin_request(method, path, None).await;
        let (status, answer) = redeem(&node, &link, "phone").await;
        assert!([401, 403].contains(&status), "{path}: {answer}");
    }
    let link = invite(&node, "g").await;
    node.node.cluster().submit(Command::Restored(1), Instant::now() + DEADLINE).await.unwrap();
    assert_eq!(redeem(&node, &link, "phone").await.0, 401, "after a restore");

    let mut links = Vec::new();
    for _ in 0..=roost_service::limits::MAX_INVITATIONS_PER_USER {
        links.push(invite(&node, "h").await);
    }
    assert_eq!(
        (redeem(&node, &links[0], "a").await.0, redeem(&node, &links[1], "a").await.0),
        (401, 200)
    );
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_list_invites_all_or_nobody_and_takes_over_no_user() {
    let node = start().await;
    let list = async |csv: &str| {
        try_invite(&node, json!({ "csv_base64": STANDARD.encode(csv), "qr": true })).await
    };
    let crew = "\u{feff}ID;Name\r\nann;\"Lee; Ann\"\r\nbob;\r\n";
    assert_eq!(list(crew).await.0, 201);
    let (status, made) = list(crew).await;
    assert_eq!(status, 201, "a repeat, while nobody has signed in");
    assert!(made["invitations"][0]["qr"].as_str().unwrap().contains("<svg"));
    assert_eq!(
        (name(&node, "ann").await, name(&node, "bob").await),
        (json!("Lee; Ann"), json!("bob"))
    );

    assert_eq!(list("id,name\ncat,Cat\nann,Another Ann\n").await.0, 409);
    assert_eq!(list("id\ncat\ncat\n").await.0, 400);
    assert_eq!(list("id\ncat\nroost-cli\n").await.0, 400);
    ask(&node, "bob", "send", json!({ "to": "dora", "client_id": "1", "body": "hi" })).await;
    assert_eq!(list("id\ndora\n").await.0, 409, "she has only received a message");
    node.admin_request("PUT", "/v1/users/sue/suspension", None).await;
    assert_eq!(list("id\nsue\n").await.0, 400);
    let typo = node.http("DELETE", "/v1/sign-in/invitations/nna", Some(&node.admin()), None).await;
    assert_eq!(typo.0, 404);
    let too_many: String = (0..=roost_service::limits::MAX_INVITEES)
        .flat_map(|n| [n.to_string(), "\n".into()])
        .collect();
    assert_eq!(list(&format!("id\n{too_many}")).await.0, 413);
    assert_eq!(name(&node, "cat").await, Value::Null);
    assert_eq!(redeem(&node, &secret(&made["invitations"][0]), "phone").await.0, 200);
    assert_eq!(list(crew).await.0, 409, "Ann has signed in");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_person_adds_renews_and_signs_out_devices() {
    let node = start().await;
    let (_, phone) = redeem(&node, &invite(&node, "ann").await, "phone").await;
    let (_, tablet) = redeem(&node, &device_link(&node, &phone).await, "tablet").await;
    let (_, tablet) = node.http("POST", "/v1/sign-in/renewal", Some(token(&tablet)), None).await;
    assert!(connects(&node, &phone, "phone").await);
    let mut open = node.websocket().await;
    assert!(open.connect(token(&tablet), "tablet", json!({})).await["ok"].is_object());
    let (_, listed) = node.http("GET", "/v1/sign-in/devices", Some(token(&phone)), None).await;
    assert_eq!([0, 1].map(|n| listed["devices"][n]["id"].clone()), ["phone", "tablet"]);

    let (of_thief, of_admin) = (device_link(&node, &tablet).await, invite(&node, "ann").await);
    let sign_out = async |device: &str| {
        let path = format!("/v1/sign-in/devices/{device}");
        node.http("DELETE", &path, Some(token(&phone)), None).await.1["deleted"].take()
    };
    assert_eq!((sign_out("tablet").await, sign_out("unknown").await), (json!(true), json!(false)));
    assert_eq!(open.end().await.0, "unauthorized");
    assert_eq!(node.http("POST", "/v1/sign-in/renewal", Some(token(&tablet)), None).await.0, 401);
    assert_eq!(redeem(&node, &of_thief, "thief").await.0, 403);
    assert!(connects(&node, &redeem(&node, &of_admin, "tablet").await.1, "tablet").await);
    assert!(connects(&node, &phone, "phone").await);

    // The administrator's token has leaked, and so may have invited anybody.
    node.admin_request("POST", &roost_api::access::REVOKE_NAME_PATH.fill([&"root"]), None).await;
    assert!(!connects(&node, &phone, "phone").await);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_attempts_count_by_the_trusted_address_and_never_refuse_a_valid_proof() {
    let node =
        TestNode::start_with(|edge| edge.trusted_proxies = vec!["127.0.0.1/32".parse().unwrap()])
            .await;
    wait_for_newest_version(&node).await;
    let client = roost_outbound::builder().build().unwrap();
    let status = async |address: &str, secret: &str| {
        let request = client.post(format!("http://{}/v1/sign-in", node.address()));
        let proof = json!({ "invitation": secret, "device": "phone" }).to_string();
        let request = request.header("content-type", "application/json").body(proof);
        request.header("x-forwarded-for", address).send().await.unwrap().status()
    };
    let valid = invite(&node, "ann").await;
    eventually("the guesses are refused", async || {
        join_all((0..50).map(|_| status("192.0.2.2, 192.0.2.1", "x")))
            .await
            .iter()
            .any(|it| *it == 429)
    })
    .await;
    assert_eq!(status("192.0.2.1", &valid).await, 200);
    assert_eq!(status("192.0.2.2", "x").await, 401);
    assert_eq!(
        node.http("GET", "/metrics", None, None).await.0,
        401,
        "it may come through the proxy"
    );

    let guess = || node.http("POST", "/v1/session", None, Some(json!({ "secret": "x" })));
    eventually("guesses of a link are refused", async || {
        join_all((0..50).map(|_| guess())).await.iter().any(|(status, _)| *status == 429)
    })
    .await;
    assert_eq!(node.http("GET", "/v1/sign-in", None, None).await.0, 200);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_lists_show_only_invitations_and_devices_that_still_work() {
    let node = start().await;
    let mut secrets = Vec::new();
    for user in ["ann", "ben", "cat", "dan", "eve"] {
        secrets.push(invite(&node, user).await);
    }
    let (_, phone) = redeem(&node, &secrets[0], "phone").await;
    redeem(&node, &device_link(&node, &phone).await, "tablet").await;
    device_link(&node, &phone).await;
    node.admin_request("DELETE", "/v1/sign-in/invitations/ben", None).await;
    node.admin_request("POST", "/v1/users/cat/sign-out", None).await;
    let (mut open, mut after) = (Vec::new(), json!(""));
    while let Some(cursor) = after.as_str() {
        let mut page = node
            .admin_request("GET", &format!("/v1/sign-in/invitations?limit=1&after={cursor}"), None)
            .await;
        open.extend(page["invitations"].as_array().unwrap().iter().map(|it| it["user"].clone()));
        after = page["next"].take();
    }
    assert_eq!(open, ["dan", "eve"]);

    node.admin_request("POST", "/v1/users/ann/sign-out", None).await;
    let (_, phone) = redeem(&node, &invite(&node, "ann").await, "phone").await;
    for (path, token) in
        [("/v1/sign-in/devices", token(&phone)), ("/v1/users/ann/devices", &node.admin())]
    {
        let devices = node.http("GET", path, Some(token), None).await.1["devices"].take();
        let states = [0, 1]
            .map(|index| (devices[index]["id"].clone(), devices[index]["signed_out"].clone()));
        assert_eq!(json!(states), json!([["phone", false], ["tablet", true]]));
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_page_at_the_configured_address_may_connect_to_a_node() {
    let node = start().await;
    let is_allowed =
        async |origin| connect_async(node.handshake(&[("origin", origin)])).await.is_ok();
    assert!(!is_allowed(URL).await);
    let settings = json!({ "url": "HTTPS://Chat.example.org:443/chat" });
    node.admin_request("PUT", "/v1/sign-in/settings", Some(settings)).await;
    assert!(is_allowed(URL).await && !is_allowed("http://chat.example.org").await);
    let (_, made) = try_invite(&node, json!({ "people": [{ "user": "ann" }] })).await;
    assert!(made["invitations"][0]["url"].as_str().unwrap().starts_with(&format!("{URL}/chat#")));

    node.admin_request(
        "PUT",
        "/v1/sign-in/settings",
        Some(json!({ "url": format!("{URL}/team/") })),
    )
    .await;
    assert!(is_allowed(URL).await && !is_allowed("https://chat.example").await);
    let (_, made) = try_invite(&node, json!({ "people": [{ "user": "ben" }] })).await;
    assert!(
        made["invitations"][0]["url"].as_str().unwrap().starts_with(&format!("{URL}/team/chat#"))
    );
    node.node.shutdown().await;
}
