//! Sign-ins through a provider: what is refused, and which user an account is.

use jsonwebtoken::{EncodingKey, Header};
use serde_json::{Value, json};

use super::mock::{Key, Provider, finish, merged};
use super::{connects, device_link, invite, name, redeem, token};
use crate::bots::{Hook, ask, wait_for_newest_version};
use crate::cluster::Cluster;
use crate::support::{TestNode, eventually};

pub(super) async fn start(more: Value) -> (TestNode, Provider) {
    let (node, provider) = (TestNode::start().await, Provider::start().await);
    wait_for_newest_version(&node).await;
    provider.configure(&node, more).await;
    (node, provider)
}

async fn users(node: &TestNode) -> Value {
    node.admin_request("GET", "/v1/users", None).await["users"].take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_in_ends_at_another_node_and_outlasts_the_provider() {
    let (cluster, provider) = (Cluster::start(3).await, Provider::start().await);
    let (first, second) = (cluster.node(0), cluster.node(1));
    wait_for_newest_version(first).await;
    assert_eq!(first.http("GET", "/v1/sign-in", None, None).await.1["provider_pages"], json!([]));
    assert_eq!(first.http("POST", "/v1/sign-in/start", None, Some(json!({}))).await.0, 404);

    let status = provider.configure(second, json!({})).await;
    assert_eq!(status["redirect_urls"], json!(["https://chat.example.org/chat"]));
    assert_eq!(status["settings"]["provider"]["scopes"], json!(["openid", "profile"]));
    assert!(!status.to_string().contains("s3cret"));
    let proof =
        provider.authorize(first, "chat", json!({ "sub": "ann", "name": "Ann" }), Key::sign).await;
    let (_, ann) = finish(second, proof.clone()).await;
    assert_eq!((&ann["user"], &ann["renewable"]), (&json!("ann"), &json!(false)));
    assert_eq!(finish(second, proof).await.0, 401, "a code works once");

    provider.shared.lock().key = Key::new();
    assert_eq!(provider.sign_in(first, json!({ "sub": "bob" })).await.0, 200, "after a rotation");
    let late = provider.authorize(first, "chat", json!({ "sub": "cat" }), Key::sign).await;
    provider.server.abort();
    drop(provider.server.await);
    assert_eq!(finish(first, late).await.0, 503);
    assert!(connects(cluster.node(2), &ann, "laptop").await);
    assert!(!connects(cluster.node(2), &ann, "another").await);
    assert_eq!(first.http("GET", "/v1/users", Some(token(&ann)), None).await.0, 403);
    assert_eq!(name(first, "ann").await, "Ann");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_token_or_code_grants_nothing() {
    let (node, provider) = start(json!({})).await;
    for wrong in [
        json!({ "iss": "https://other.example" }),
        json!({ "iss": null }),
        json!({ "aud": "other" }),
        json!({ "aud": null }),
        json!({ "aud": ["other", "roost"] }),
        json!({ "azp": "other" }),
        json!({ "nonce": "other" }),
        json!({ "nonce": null }),
        json!({ "exp": 1_000 }),
        json!({ "exp": null }),
        json!({ "sub": "" }),
    ] {
        let mut claims = wrong.clone();
        claims.as_object_mut().unwrap().entry("sub").or_insert("ann".into());
        assert_eq!(provider.sign_in(&node, claims).await.0, 401, "{wrong}");
    }
    let signatures: [fn(&Key, &Value) -> String; 3] = [
        |_, claims| Key::new().sign(claims),
        |_, claims| {
            jsonwebtoken::encode(
                &Header::default(),
                claims,
                &EncodingKey::from_secret(b"s3cret:+/").unwrap(),
            )
            .unwrap()
        },
        // `{"alg":"none"}`
        |key, claims| {
            format!("eyJhbGciOiJub25lIn0.{}.", key.sign(claims).split('.').nth(1).unwrap())
        },
    ];
    for sign in signatures {
        let proof = provider.authorize(&node, "chat", json!({ "sub": "ann" }), sign).await;
        assert_eq!(finish(&node, proof).await.0, 401);
    }
    for wrong in [json!({ "verifier": "another" }), json!({ "issuer": "https://other.example" })] {
        let proof = provider.authorize(&node, "chat", json!({ "sub": "ann" }), Key::sign).await;
        assert_eq!(finish(&node, merged(proof, wrong)).await.0, 401);
    }
    provider.shared.lock().userinfo = Some(json!({ "sub": "bob", "groups": ["staff"] }));
    assert_eq!(provider.sign_in(&node, json!({ "sub": "ann" })).await.0, 401);
    assert_eq!(users(&node).await, json!([]));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn groups_decide_who_chats_and_who_opens_the_console() {
    let (node, provider) = start(json!({})).await;
    let console = Some(json!({ "page": "console" }));
    assert_eq!(node.http("POST", "/v1/sign-in/start", None, console).await.0, 404);
    provider.configure(&node, json!({ "admins": ["it"], "scopes": ["roles"] })).await;

    assert_eq!(provider.sign_in(&node, json!({ "sub": "ann", "groups": ["it"] })).await.0, 403);
    for missing in [json!({}), json!({ "_claim_names": { "groups": "src1" } })] {
        let mut claims = merged(json!({ "sub": "ann" }), missing);
        claims["groups"] = Value::Null;
        let (status, answer) = provider.sign_in(&node, claims).await;
        assert!(status == 403 && answer.to_string().contains("`groups`"), "{answer}");
    }
    assert_eq!(users(&node).await, json!([]));
    provider.shared.lock().userinfo =
        Some(json!({ "sub": "ann", "groups": ["staff"], "name": "Ann" }));
    assert_eq!(provider.sign_in(&node, json!({ "sub": "ann", "groups": null })).await.0, 200);
    assert_eq!(name(&node, "ann").await, "Ann");

    let open_console = async |groups: Value| {
        let claims = json!({ "sub": "ann", "groups": groups });
        finish(&node, provider.authorize(&node, "console", claims, Key::sign).await).await
    };
    assert_eq!(open_console(json!(["staff"])).await.0, 403);
    let (_, admin) = open_console(json!(["it"])).await;
    assert_eq!(node.http("GET", "/v1/cluster", Some(token(&admin)), None).await.0, 200);
    let settings = Some(provider.settings(json!({})));
    assert_eq!(
        node.http("PUT", "/v1/sign-in/settings", Some(token(&admin)), settings).await.0,
        403
    );

    node.admin_request("PUT", "/v1/users/ann/suspension", None).await;
    assert_eq!(node.http("GET", "/v1/cluster", Some(token(&admin)), None).await.0, 401);
    assert_eq!(open_console(json!(["it"])).await.0, 403);
    assert_eq!(provider.sign_in(&node, json!({ "sub": "ann" })).await.0, 403);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_renamed_or_reused_name_gets_no_other_history() {
    let (node, provider) = start(json!({ "user_claim": "login" })).await;
    let user = async |sub: &str, login: &str| {
        provider.sign_in(&node, json!({ "sub": sub, "login": login })).await.1["user"].take()
    };
    ask(&node, "imported", "set_profile", json!({ "name": "Imported" })).await;
    assert_eq!(user("1", "ann").await, "ann");
    assert_eq!(user("1", "imported").await, "ann", "a renamed account keeps its user");
    assert_eq!(user("2", "ann").await, Value::Null, "a reused name gets nothing");
    assert_eq!(user("3", "imported").await, "imported");
    assert_eq!(user("4", &"x".repeat(65)).await, Value::Null);

    let (_, former) = provider.sign_in(&node, json!({ "sub": "1", "login": "ann" })).await;
    node.admin_request("DELETE", "/v1/sign-in/bindings/ann", None).await;
    assert!(!connects(&node, &former, "laptop").await);
    assert_eq!(user("2", "ann").await, "ann");
    assert_eq!(user("1", "ann").await, Value::Null);

    node.admin_request("DELETE", "/v1/users/ann", None).await;
    assert_eq!(user("2", "ann").await, Value::Null, "a deleted user");
    let restore =
        async || node.http("PUT", "/v1/users/ann", Some(&node.admin()), None).await.0 == 200;
    eventually("the ID is free", restore).await;
    assert_eq!(user("5", "ann").await, "ann", "the deletion has removed the binding");

    // The same `sub` at another provider is another person.
    let other = Provider::start().await;
    let settings =
        merged(other.settings(json!({ "user_claim": "login" })), json!({ "accounts": "new" }));
    node.admin_request("PUT", "/v1/sign-in/settings", Some(settings)).await;
    assert_eq!(other.sign_in(&node, json!({ "sub": "5", "login": "ann" })).await.0, 403);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_subject_takes_over_no_user_that_is_in_use() {
    let (node, provider) = start(json!({})).await;
    invite(&node, "invited").await;
    drop(node.client("shop", "server").await);
    Hook::set(&node, "bot", json!({ "user": "bot" }), |_| (200, String::new())).await;
    ask(&node, "writer", "send", json!({ "to": "shop", "client_id": "1", "body": "hi" })).await;
    for sub in ["invited", "shop", "writer", "bot", "roost-cli", "roost-cli:1"] {
        assert_eq!(provider.sign_in(&node, json!({ "sub": sub })).await.0, 403, "{sub}");
    }
    node.admin_request("DELETE", "/v1/sign-in/bindings/invited", None).await;
    assert_eq!(provider.sign_in(&node, json!({ "sub": "invited" })).await.0, 200);

    // Nobody can block an ID by writing to it.
    ask(&node, "shop", "send", json!({ "to": "new", "client_id": "1", "body": "hi" })).await;
    assert_eq!(provider.sign_in(&node, json!({ "sub": "new" })).await.0, 200);
    let long =
        async || provider.sign_in(&node, json!({ "sub": "é".repeat(200) })).await.1["user"].take();
    let first = long().await;
    assert!(first.as_str().unwrap().starts_with("account-") && long().await == first);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_later_sign_in_undoes_nothing_that_the_person_or_a_moderator_chose() {
    let (node, provider) = start(json!({})).await;
    let sign_in = async |sub: &str, name: &str| {
        assert_eq!(provider.sign_in(&node, json!({ "sub": sub, "name": name })).await.0, 200);
        ask(&node, sub, "conversations", json!({})).await["conversations"][0].clone()
    };
    let group = sign_in("ann", "Ann").await;
    assert_eq!((&group["name"], &group["role"]), (&json!("everyone"), &json!("member")));
    let may = |action: &str| group["may"].as_array().unwrap().contains(&json!(action));
    assert_eq!(["write", "change", "add"].map(may), [true, false, false]);
    assert_eq!(sign_in("bob", "Bob").await["id"], group["id"]);
    ask(&node, "ann", "leave", json!({ "conversation": group["id"] })).await;
    ask(&node, "ann", "set_profile", json!({ "name": "Annie", "data": { "desk": "7" } })).await;
    for user in ["bob", "cat"] {
        let ban = format!("/v1/conversations/{}/banned/{user}", group["id"].as_str().unwrap());
        node.admin_request("PUT", &ban, None).await;
    }
    for user in ["ann", "bob", "cat"] {
        assert_eq!(sign_in(user, "Ann").await, Value::Null, "{user}");
    }
    assert_eq!(name(&node, "ann").await, "Annie");
    sign_in("ann", "Ann Lee").await;
    let profile = ask(&node, "ann", "profiles", json!({ "users": ["ann"] })).await["ann"].take();
    assert_eq!(profile, json!({ "name": "Ann Lee", "data": { "desk": "7" } }));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_token_outlasts_the_providers_sign_in() {
    let (node, provider) = start(json!({ "session_s": 3_600 })).await;
    let (_, laptop) = provider.sign_in(&node, json!({ "sub": "ann" })).await;
    let (_, phone) = redeem(&node, &device_link(&node, &laptop).await, "phone").await;
    assert!(phone["expires_at_ms"].as_u64() <= laptop["expires_at_ms"].as_u64());
    assert!(connects(&node, &phone, "phone").await);
    for token in [token(&laptop), token(&phone), &node.mint("ann", Some("phone"), false)] {
        assert_eq!(node.http("POST", "/v1/sign-in/renewal", Some(token), None).await.0, 403);
    }
    let of_backend = node.mint("ann", Some("phone"), false);
    assert_eq!(node.http("POST", "/v1/sign-in/devices", Some(&of_backend), None).await.0, 403);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_settings_are_refused() {
    let provider = Provider::start().await;
    let node = provider.start_node().await;
    for wrong in [
        json!({ "issuer": format!("{}/other", provider.issuer) }),
        json!({ "users": [] }),
        json!({ "admins": ["*"] }),
        json!({ "session_s": 31 * 86_400 }),
    ] {
        let settings = Some(provider.settings(wrong.clone()));
        let (status, _) =
            node.http("PUT", "/v1/sign-in/settings", Some(&node.admin()), settings).await;
        assert_eq!(status, 400, "{wrong}");
    }
    node.node.shutdown().await;
}
