//! Web pages and sign-in links.

use crate::cluster::Cluster;
use crate::support::{DEADLINE, TestNode, bodies, code};
use reqwest::header::{
    ACCESS_CONTROL_ALLOW_ORIGIN, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, HeaderMap,
    IF_NONE_MATCH, ORIGIN,
};
use reqwest::{Method, Response};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_tungstenite::connect_async;

async fn get(node: &TestNode, path: &str, headers: &[(&str, &str)]) -> Response {
    let mut request =
        roost_outbound::builder().build().unwrap().get(format!("http://{}{path}", node.address()));
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    request.send().await.unwrap()
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).map_or("", |value| value.to_str().unwrap())
}

/// Redeems the secret in a link's URL fragment, as the page does.
pub(crate) async fn redeem_link(node: &TestNode, url: &str) -> (u16, Value) {
    let (_, secret) = url.split_once("#k=").expect("a link with a secret");
    node.http("POST", "/v1/session", None, Some(json!({ "secret": secret }))).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_and_their_assets_are_in_the_binary() {
    let node = TestNode::start().await;
    for path in
        ["/", "/console", "/console/", "/api", "/web/demo/index.html", "/web/console/index%2Ehtml"]
    {
        let page = get(&node, path, &[]).await;
        assert_eq!(page.status(), 200, "{path}");
        let policy = header(page.headers(), CONTENT_SECURITY_POLICY.as_str()).to_owned();
        assert!(policy.starts_with("default-src 'none'; script-src 'self';"), "{policy}");
        assert!(policy.contains(&format!("ws://{}", node.address())), "{policy}");
        assert!(!policy.contains("unsafe"), "{policy}");
        let text = page.text().await.unwrap();
        let files =
            text.split('"').filter(|part| part.starts_with("web/") || part.starts_with("sdk/"));
        let mut count = 0;
        for file in files {
            assert_eq!(
                get(&node, &format!("/{file}"), &[]).await.status(),
                200,
                "{path} asks for {file}"
            );
            count += 1;
        }
        assert!(count > 1, "{path} asks for nothing");
    }
    let script = get(&node, "/sdk/index.js", &[]).await;
    assert_eq!(header(script.headers(), CONTENT_TYPE.as_str()), "text/javascript; charset=utf-8");
    let tag = header(script.headers(), ETAG.as_str()).to_owned();
    let again = get(&node, "/sdk/index.js", &[(IF_NONE_MATCH.as_str(), &tag)]).await;
    assert_eq!(again.status(), 304);
    for missing in ["/web/package.json", "/web/test/x.js", "/web/../Cargo.toml", "/sdk/%2e%2e/x"] {
        assert_eq!(get(&node, missing, &[]).await.status(), 404, "{missing}");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_chats_script_has_the_smallest_encoding_that_is_accepted() {
    let node = TestNode::start().await;
    let mut previous = usize::MAX;
    for (accepted, encoding) in [("br;q=0", None), ("gzip", Some("gzip")), ("gzip, br", Some("br"))]
    {
        let script = get(&node, "/web/bundle/team.any.js", &[("accept-encoding", accepted)]).await;
        assert_eq!(
            script.headers().get("content-encoding").map(|it| it.to_str().unwrap()),
            encoding
        );
        let bytes = script.bytes().await.unwrap().len();
        assert!(bytes < previous, "{accepted}: {bytes}");
        previous = bytes;
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bundle_is_immutable_only_under_its_own_hash() {
    let node = TestNode::start().await;
    for path in ["/", "/chat", "/console", "/api"] {
        let text = get(&node, path, &[]).await.text().await.unwrap();
        let bundles: Vec<_> =
            text.split('"').filter(|part| part.starts_with("web/bundle/")).collect();
        assert_eq!(bundles.len(), 2, "{path}");
        for bundle in bundles {
            let own = get(&node, &format!("/{bundle}"), &[]).await;
            assert!(header(own.headers(), "cache-control").ends_with("immutable"), "{bundle}");
            let other = get(&node, &format!("/{}", bundle.replacen('.', ".other", 1)), &[]).await;
            assert_eq!(header(other.headers(), "cache-control"), "no-store", "{bundle}");
            assert_eq!(other.text().await.unwrap(), own.text().await.unwrap(), "{bundle}");
        }
    }
    for missing in ["/web/bundle/team.js", "/web/bundle/none.hash.js"] {
        assert_eq!(get(&node, missing, &[]).await.status(), 404, "{missing}");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_signs_in_its_two_demo_users_once() {
    let node = TestNode::start().await;
    let request = Some(json!({ "page": "chat" }));
    let (status, link) = node.http("POST", "/v1/links", Some(&node.admin()), request).await;
    let url = link["url"].as_str().unwrap();
    assert_eq!(status, 201);
    assert!(url.starts_with(&format!("http://{}/#k=", node.address())), "{url}");

    let (status, session) = redeem_link(&node, url).await;
    assert_eq!((status, &session["page"], &session["dev"]), (200, &json!("chat"), &json!(false)));
    assert_eq!(session["nodes"], json!([node.address().to_string()]));
    let (status, refused) = redeem_link(&node, url).await;
    assert_eq!((status, code(&refused)), (401, "unauthorized"));

    let person =
        |index: usize, field: &str| session["people"][index][field].as_str().unwrap().to_owned();
    let mut ada = node.websocket().await;
    let connected = ada.connect(&person(0, "token"), "tab", json!({})).await;
    assert_eq!(connected["ok"]["user"], person(0, "user"));
    let mut bo = node.websocket().await;
    bo.connect(&person(1, "token"), "tab", json!({})).await;
    let hello = json!({ "to": person(1, "user"), "client_id": "1", "body": "hello" });
    ada.ask(2, "send", hello).await;
    assert_eq!(bodies(&bo.items(1).await), ["hello"]);
    // A demo user's token opens nothing else.
    let token = person(0, "token");
    for path in ["/v1/cluster", "/v1/users/alice/queue"] {
        assert_eq!(node.http("GET", path, Some(&token), None).await.0, 403, "{path}");
    }
    assert_eq!(node.http("POST", "/v1/links", Some(&token), Some(json!({}))).await.0, 403);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_to_the_console_signs_in_who_asked_for_it() {
    let node = TestNode::start().await;
    let request = Some(json!({ "page": "console" }));
    let (_, link) = node.http("POST", "/v1/links", Some(&node.admin()), request.clone()).await;
    let url = link["url"].as_str().unwrap();
    assert!(url.contains("/console#k="), "{url}");
    let (_, session) = redeem_link(&node, url).await;
    assert_eq!((&session["page"], &session["user"]), (&json!("console"), &json!("root")));
    let token = session["token"].as_str().unwrap();
    assert_eq!(node.http("GET", "/v1/cluster", Some(token), None).await.0, 200);
    assert_eq!(node.http("POST", "/v1/links", Some(&node.backend_token()), request).await.0, 403);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_opens_once_at_any_node_and_a_sign_out_ends_only_its_console() {
    let cluster = Cluster::start(2).await;
    let (here, there) = (cluster.node(0), cluster.node(1));
    crate::bots::wait_for_newest_version(there).await;
    let mut tokens = Vec::new();
    for _ in 0..2 {
        let link =
            here.admin_request("POST", "/v1/links", Some(json!({ "page": "console" }))).await;
        let url = link["url"].as_str().unwrap();
        tokens.push(redeem_link(there, url).await.1["token"].as_str().unwrap().to_owned());
        assert_eq!((redeem_link(here, url).await.0, redeem_link(there, url).await.0), (401, 401));
    }
    assert_eq!(there.http("DELETE", "/v1/session", Some(&tokens[0]), None).await.0, 200);
    let (_, refusal) = there.http("GET", "/v1/users", Some(&tokens[0]), None).await;
    assert_eq!(refusal["error"]["reason"], "signed_out");
    for other in [&tokens[1], &here.admin()] {
        assert_eq!(there.http("GET", "/v1/users", Some(other), None).await.0, 200);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_phone_continues_as_the_same_person_where_it_can_reach_the_node() {
    let node = TestNode::start_with(|edge| edge.listen.set_ip([0, 0, 0, 0].into())).await;
    let (_, link) = node.http("POST", "/v1/links", Some(&node.admin()), Some(json!({}))).await;
    let (_, session) = redeem_link(&node, link["url"].as_str().unwrap()).await;
    let (user, token) = (&session["people"][1]["user"], session["people"][1]["token"].as_str());

    // Simulates a request from another machine, or through a proxy.
    let phone = roost_outbound::builder()
        .build()
        .unwrap()
        .post(format!("http://{}/v1/links/phone", node.address()))
        .bearer_auth(token.unwrap())
        .header("x-forwarded-host", "chat.example")
        .header("x-forwarded-proto", "https");
    let phone: Value = phone.send().await.unwrap().json().await.unwrap();
    let url = phone["url"].as_str().unwrap();
    assert!(url.starts_with("https://chat.example/#k="), "{url}");
    assert!(phone["qr"].as_str().unwrap().contains("<svg"), "{phone}");
    let (_, there) = redeem_link(&node, url).await;
    assert_eq!(there["people"].as_array().unwrap().len(), 1);
    assert_eq!(&there["people"][0]["user"], user);
    assert!(there["expires_at_ms"].as_u64() <= session["expires_at_ms"].as_u64());

    let alice = node.token("alice");
    let (status, refused) = node.http("POST", "/v1/links/phone", Some(&alice), None).await;
    assert_eq!((status, code(&refused)), (403, "forbidden"), "a real user gets no link");
    node.node.shutdown().await;

    let alone = TestNode::start().await;
    let (_, link) = alone.http("POST", "/v1/links", Some(&alone.admin()), Some(json!({}))).await;
    let (_, session) = redeem_link(&alone, link["url"].as_str().unwrap()).await;
    let token = session["people"][0]["token"].as_str().unwrap();
    assert_eq!(alone.http("POST", "/v1/links/phone", Some(token), None).await.0, 404);
    alone.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_page_of_one_node_continues_at_the_next() {
    let cluster = Cluster::start(2).await;
    let (here, there) = (cluster.node(0), cluster.node(1));
    let port = here.address().port();
    let own = [format!("http://{}", here.address()), format!("http://localhost:{port}")];
    for origin in &own {
        let response = get(there, "/healthz", &[(ORIGIN.as_str(), origin)]).await;
        assert_eq!(header(response.headers(), ACCESS_CONTROL_ALLOW_ORIGIN.as_str()), origin);
        assert!(connect_async(there.handshake(&[("origin", origin)])).await.is_ok(), "{origin}");
    }
    for method in ["GET", "PATCH"] {
        let asked = roost_outbound::builder()
            .build()
            .unwrap()
            .request(Method::OPTIONS, format!("http://{}/v1/conversations/g", there.address()))
            .header(ORIGIN, &own[0])
            .header("access-control-request-method", method)
            .header("access-control-request-headers", "authorization");
        let allowed = asked.send().await.unwrap();
        assert_eq!(allowed.status(), 200);
        let header = |name| header(allowed.headers(), name);
        assert_eq!(header("access-control-allow-methods"), method);
        assert_eq!(
            header("access-control-allow-headers"),
            "authorization,content-type,if-match,if-none-match,if-range,range,\
             tus-resumable,upload-length,upload-offset,upload-metadata,x-http-method-override"
        );
    }

    for origin in ["http://evil.example", "http://localhost:1", "null"] {
        let response = get(there, "/healthz", &[(ORIGIN.as_str(), origin)]).await;
        assert_eq!(response.headers().get(ACCESS_CONTROL_ALLOW_ORIGIN), None, "{origin}");
        assert!(connect_async(there.handshake(&[("origin", origin)])).await.is_err(), "{origin}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_roost_dev_node_accepts_kill_requests() {
    let node = TestNode::start().await;
    let alice = node.token("alice");
    assert_eq!(node.http("GET", "/v1/dev", Some(&alice), None).await.0, 404);
    let kill = Some(json!({ "node": 1 }));
    assert_eq!(node.http("POST", "/v1/dev/kill", Some(&alice), kill.clone()).await.0, 404);
    node.node.shutdown().await;

    let (supervisor, mut preferences) = mpsc::unbounded_channel();
    let node = TestNode::start_with(|edge| edge.supervisor = Some(supervisor)).await;
    let alice = node.token("alice");
    let (status, shown) = node.http("GET", "/v1/dev", Some(&alice), None).await;
    assert_eq!((status, &shown["nodes"][0]["leads"]), (200, &json!(true)));
    assert_eq!(node.http("POST", "/v1/dev/kill", Some(&alice), kill).await.0, 202);
    assert_eq!(timeout(DEADLINE, preferences.recv()).await.unwrap(), Some(1));
    let nobody = Some(json!({ "node": 9 }));
    assert_eq!(node.http("POST", "/v1/dev/kill", Some(&alice), nobody).await.0, 404);
    node.node.shutdown().await;
}
