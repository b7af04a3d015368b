//! Invitations, a person's own devices, and finding people.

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
async fn one_address_cannot_use_up_the_sign_ins_of_others() {
    let node = start().await;
    let client = reqwest::Client::builder().tls_built_in_root_certs(false).build().unwrap();
    let status = async |address: &str| {
        let request = client.get(format!("http://{}/v1/sign-in", node.address()));
        request.header("x-forwarded-for", address).send().await.unwrap().status()
    };
    eventually("the flood is refused", async || {
        join_all((0..50).map(|_| status("192.0.2.1"))).await.iter().any(|it| *it == 429)
    })
    .await;
    assert_eq!(status("192.0.2.2").await, 200);

    let guess = || node.http("POST", "/v1/session", None, Some(json!({ "secret": "x" })));
    eventually("guesses of a link are refused", async || {
        join_all((0..50).map(|_| guess())).await.iter().any(|(status, _)| *status == 429)
    })
    .await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_are_found_by_any_word_of_their_name_if_the_policy_allows_it() {
    let node = start().await;
    for (user, name) in
        [("a", "Ann Lée"), ("b", "Bob Smith-Lee"), ("c", "Caleen"), ("d", "Lee"), ("e", "Leeds")]
    {
        ask(&node, user, "set_profile", json!({ "name": name })).await;
    }
    node.admin_request("PUT", "/v1/users/e/suspension", None).await;
    let find = async |query: &str| {
        node.http("GET", &format!("/v1/people?{query}"), Some(&node.token("a")), None).await
    };
    let users = |page: &Value| -> String {
        page["people"].as_array().unwrap().iter().map(|it| it["user"].as_str().unwrap()).collect()
    };
    eventually("names are indexed", async || find("name=lee").await.0 == 403).await;
    node.admin_request("PUT", "/v1/policies", Some(json!({ "directory": "anyone" }))).await;
    assert_eq!(users(&find("name=lee").await.1), "abd");
    assert_eq!(users(&find("name=ann+l").await.1), "a");
    let (_, first) = find("limit=3").await;
    let (_, second) = find(&format!("after={}", first["next"].as_str().unwrap())).await;
    assert_eq!((users(&first), users(&second)), ("abc".into(), "d".into()));

    let hiding = json!({ "directory": "anyone", "profile_readers": "shared" });
    node.admin_request("PUT", "/v1/policies", Some(hiding)).await;
    ask(&node, "d", "send", json!({ "to": "a", "client_id": "1", "body": "hi" })).await;
    assert_eq!(users(&find("name=lee").await.1), "ad");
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
    node.node.shutdown().await;
}
