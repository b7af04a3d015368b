//! Nobody becomes a user whom somebody else has signed in as, without a confirmation that names that user.

use roost_storage::command::Command;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::mock::Provider;
use super::{connects, device_link, invite, name, redeem, token, try_invite};
use crate::bots::ask;
use crate::support::{DEADLINE, TestNode};

async fn start() -> (TestNode, Provider) {
    let provider = Provider::start().await;
    (provider.start_node().await, provider)
}

async fn release(node: &TestNode, user: &str) {
    node.admin_request("DELETE", &format!("/v1/sign-in/bindings/{user}"), None).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_account_gets_a_user_of_another_route_only_after_a_release_in_any_letter_case() {
    let (node, provider) = start().await;
    provider.configure(&node, json!({ "user_claim": "login" })).await;
    let user = async |sub: &str, login: &str| {
        provider.sign_in(&node, json!({ "sub": sub, "login": login })).await.1["user"].take()
    };
    let (_, guest) = redeem(&node, &invite(&node, "Jörg.Test").await, "phone").await;
    // A restore removes the records of invitations.
    node.node.cluster().submit(Command::Restored(1), Instant::now() + DEADLINE).await.unwrap();
    invite(&node, "open").await;
    drop(node.client("of-backend", "phone").await);
    for login in ["Jörg.Test", "jÖrg.test", "open", "OPEN", "of-backend"] {
        assert_eq!(user("1", login).await, Value::Null, "{login}");
    }
    release(&node, "J%C3%B6rg.Test").await;
    assert_eq!(user("1", "jörg.test").await, "Jörg.Test");
    assert!(!connects(&node, &guest, "phone").await);
    assert_eq!(user("2", "jörg.test").await, Value::Null);

    ask(&node, "Imported", "set_profile", json!({ "name": "Imported" })).await;
    assert_eq!(user("3", "imported").await, "Imported");
    ask(&node, "Imported", "send", json!({ "to": "NEW", "client_id": "1", "body": "hi" })).await;
    assert_eq!(user("4", "new").await, "new", "nobody blocks an ID by writing to its spellings");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_of_token_jwks_follows_bindings_and_the_sign_ins_groups() {
    let (node, provider) = start().await;
    let is_admitted = async |claims: Value| {
        let token = provider.bearer(claims);
        let over_http = node.http("GET", "/v1/files", Some(&token), None).await.0 == 200;
        assert_eq!(connects(&node, &json!({ "token": token }), "app").await, over_http);
        over_http
    };
    redeem(&node, &invite(&node, "guest").await, "phone").await;
    drop(node.client("of-backend", "phone").await);
    ask(&node, "imported", "set_profile", json!({ "name": "Imported" })).await;
    for (sub, expected) in
        [("guest", false), ("of-backend", false), ("imported", true), ("ann", true)]
    {
        assert_eq!(is_admitted(json!({ "sub": sub })).await, expected, "{sub}");
    }
    assert!(!is_admitted(json!({ "sub": "ann", "iss": "https://other.example" })).await);
    release(&node, "guest").await;
    assert!(is_admitted(json!({ "sub": "guest" })).await);
    let in_an_hour = roost_cluster::host::unix_ms() / 1_000 + 3_600;
    assert!(!is_admitted(json!({ "sub": "ann", "iat": in_an_hour })).await);

    provider.configure(&node, json!({ "user_claim": "login" })).await;
    provider.sign_in(&node, json!({ "sub": "7", "login": "carl" })).await;
    assert!(!is_admitted(json!({ "sub": "carl" })).await);
    assert!(is_admitted(json!({ "sub": "7" })).await, "one account may have a user on each route");
    for (group, expected) in [("staff", true), ("guests", false)] {
        let claims = json!({ "sub": "ann", "aud": "roost", "groups": [group] });
        assert_eq!(is_admitted(claims).await, expected, "{group}");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_list_needs_a_confirmation_of_each_existing_user() {
    let (node, _) = start().await;
    for user in ["carl", "dora"] {
        redeem(&node, &invite(&node, user).await, "phone").await;
    }
    let people =
        json!([{ "user": "carl" }, { "user": "emil" }, { "user": "dora", "name": "Newcomer" }]);
    let list = async |mut request: Value| {
        request["people"] = people.clone();
        try_invite(&node, request).await
    };
    for request in [json!({}), json!({ "existing": true }), json!({ "confirmed": ["carl"] })] {
        let (status, refusal) = list(request).await;
        let message = refusal["error"]["message"].as_str().unwrap();
        assert!(
            status == 409 && message.contains(r#""dora" (now "dora", invited as "Newcomer")"#),
            "{message}"
        );
    }
    let (status, checked) = list(json!({ "dry_run": true, "confirmed": ["carl"] })).await;
    let expected = json!([{ "user": "dora", "name": "dora", "new_name": "Newcomer" }]);
    assert_eq!((status, &checked["existing"]), (200, &expected));
    assert_eq!(name(&node, "emil").await, Value::Null);
    assert_eq!(list(json!({ "confirmed": ["carl", "dora"] })).await.0, 201);

    for users in [&["CARL"][..], &["Fay", "fay"]] {
        let people: Vec<_> = users.iter().map(|user| json!({ "user": user })).collect();
        let (status, refusal) =
            try_invite(&node, json!({ "people": people, "existing": true })).await;
        assert!(status == 400 && refusal.to_string().contains("letter case"), "{refusal}");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_that_never_connected_is_listed_and_stays_signed_out() {
    let (node, _) = start().await;
    let (_, phone) = redeem(&node, &invite(&node, "ann").await, "phone").await;
    let proof = json!({ "invitation": device_link(&node, &phone).await, "device": "tablet", "attempt": "1" });
    let accept = async || node.http("POST", "/v1/sign-in", None, Some(proof.clone())).await;
    let (_, tablet) = accept().await;
    let (_, listed) = node.http("GET", "/v1/sign-in/devices", Some(token(&phone)), None).await;
    assert_eq!([0, 1].map(|n| listed["devices"][n]["id"].clone()), ["phone", "tablet"]);
    node.http("DELETE", "/v1/sign-in/devices/tablet", Some(token(&phone)), None).await;
    assert_eq!(node.http("POST", "/v1/sign-in/renewal", Some(token(&tablet)), None).await.0, 401);
    assert_eq!(accept().await.0, 403, "a repeat of the attempt");
    node.node.shutdown().await;
}
