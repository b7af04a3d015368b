//! Tests of the HTTP API against in-process nodes.

use crate::cluster::Cluster;
use crate::support::{TestNode, bodies, code, eventually};
use serde_json::{Value, json};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backend_runs_a_conversation() {
    let node = TestNode::start().await;
    let admin = node.admin();
    let call = async |method: &str, path: &str, body: Option<Value>| {
        node.http(method, path, Some(&admin), body).await
    };

    let request = json!({ "owner": "alice", "kind": "group", "members": ["bob"], "name": "Lunch",
        "retention": { "ttl_ms": 60_000 }, "client_id": "g1" });
    let (status, created) = call("POST", "/v1/conversations", Some(request.clone())).await;
    assert_eq!((status, &created["duplicate"]), (201, &json!(false)), "{created}");
    let (status, again) = call("POST", "/v1/conversations", Some(request)).await;
    assert_eq!((status, &again["conversation"]), (200, &created["conversation"]));
    let path = format!("/v1/conversations/{}", created["conversation"].as_str().unwrap());

    let (status, members) = call("PUT", &format!("{path}/members/carol"), None).await;
    assert_eq!((status, &members["members"]), (200, &json!(3)));
    let (status, members) = call("DELETE", &format!("{path}/members/bob"), None).await;
    assert_eq!((status, &members["members"]), (200, &json!(2)));
    let (status, shown) = call("GET", &path, None).await;
    assert_eq!((status, &shown["kind"], &shown["name"]), (200, &json!("group"), &json!("Lunch")));
    assert_eq!(shown["retention"], json!({ "ttl_ms": 60_000 }));
    let users: Vec<_> =
        shown["members"].as_array().unwrap().iter().map(|member| &member["user"]).collect();
    assert_eq!(users, ["alice", "carol"]);

    let messages = format!("{path}/messages");
    let message = json!({ "sender": "alice", "client_id": "m1", "body": "hi" });
    assert_eq!(call("POST", &messages, Some(message.clone())).await.0, 201);
    let (status, sent) = call("POST", &messages, Some(message)).await;
    assert_eq!((status, &sent["duplicate"]), (200, &json!(true)));
    let other = json!({ "sender": "alice", "client_id": "m1", "body": "ho" });
    let (status, refused) = call("POST", &messages, Some(other)).await;
    assert_eq!((status, code(&refused)), (409, "client_id_reused"));
    let bytes = json!({ "sender": "alice", "client_id": "m2", "body_base64": "/w==" });
    assert_eq!(call("POST", &messages, Some(bytes)).await.0, 201);
    let stranger = json!({ "sender": "bob", "client_id": "m3", "body": "hi" });
    let (status, refused) = call("POST", &messages, Some(stranger)).await;
    assert_eq!((status, code(&refused)), (403, "not_a_member"));

    let (status, page) = call("GET", "/v1/users/carol/queue?after=0&limit=100", None).await;
    let items = page["items"].as_array().unwrap();
    assert_eq!((status, bodies(items)), (200, vec!["hi"]));
    assert_eq!(items.last().unwrap()["message"]["body_base64"], "/w==");
    let local = call("GET", "/v1/users/carol/queue?local=true", None).await.1;
    assert_eq!(local["tail"], page["tail"]);
    let (status, listed) =
        call("GET", "/v1/users/carol/conversations?order=activity&limit=1", None).await;
    assert_eq!((status, &listed["conversations"][0]["id"]), (200, &created["conversation"]));

    let passing = json!({ "sender": "carol", "client_id": "m4", "body": "oops" });
    assert_eq!(call("POST", &messages, Some(passing)).await.1["seq"], 3);
    for status in [200, 404] {
        assert_eq!(call("DELETE", &format!("{messages}/3"), None).await.0, status);
    }
    let (_, left) = call("GET", &messages, None).await;
    assert_eq!(left["messages"].as_array().unwrap().len(), 2);

    let (status, gone) = call("DELETE", &path, None).await;
    assert_eq!((status, &gone["deleted"]), (200, &json!(true)));
    assert_eq!(call("GET", &path, None).await.0, 404);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_from_the_api_lets_its_user_in() {
    let node = TestNode::start().await;
    let request = json!({ "user": "alice", "device": "phone", "ttl_s": 60 });
    let (status, token) = node.http("POST", "/v1/tokens", Some(&node.admin()), Some(request)).await;
    assert_eq!(status, 201);
    let mut client = node.websocket().await;
    let reply = client.connect(token["token"].as_str().unwrap(), "phone", json!({})).await;
    assert_eq!(reply["ok"]["user"], "alice");
    let (status, devices) =
        node.http("GET", "/v1/users/alice/devices", Some(&node.admin()), None).await;
    assert_eq!(status, 200);
    assert_eq!(devices["devices"][0]["id"], "phone");
    assert_eq!(devices["devices"][0]["kind"], "app");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_that_is_removed_is_disconnected_and_comes_back_as_a_new_one() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut other = node.client("alice", "laptop").await;
    alice.ask(2, "send", json!({ "to": "alice", "client_id": "1", "body": "note" })).await;
    assert_eq!(alice.ask(3, "ack", json!({ "seq": 1 })).await["ok"]["cursor"], 1);
    let (path, admin) = ("/v1/users/alice/devices/phone", node.admin());
    let (status, removed) = node.http("DELETE", path, Some(&admin), None).await;
    assert_eq!((status, &removed["deleted"]), (200, &json!(true)));
    assert_eq!(alice.end().await, ("unauthorized".to_owned(), 4001));
    assert!(other.ask(2, "ping", json!({})).await.get("ok").is_some());
    let (status, missing) = node.http("DELETE", path, Some(&admin), None).await;
    assert_eq!((status, code(&missing)), (404, "not_found"));
    let mut again = node.websocket().await;
    let connected = again.connect(&node.token("alice"), "phone", json!({})).await;
    assert_eq!(connected["ok"]["cursor"], 0);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_shows_what_any_other_node_has_just_answered() {
    let cluster = Cluster::start(3).await;
    let admin = cluster.node(0).admin();
    let request = json!({ "owner": "alice", "kind": "group", "client_id": "g" });
    let created =
        cluster.node(0).http("POST", "/v1/conversations", Some(&admin), Some(request)).await;
    let path = format!("/v1/conversations/{}", created.1["conversation"].as_str().unwrap());
    for round in 0..60 {
        let member = format!("{path}/members/user-{round}");
        let asked = cluster.node(round % 3);
        assert_eq!(asked.http("PUT", &member, Some(&admin), None).await.0, 200);
        for other in [(round + 1) % 3, (round + 2) % 3] {
            let shown = cluster.node(other).http("GET", &path, Some(&admin), None).await.1;
            let members = shown["members"].as_array().unwrap().len();
            assert_eq!(members, round + 2, "node {} is behind", other + 1);
            let page = format!("{path}/members?limit=100");
            let shown = cluster.node(other).http("GET", &page, Some(&admin), None).await.1;
            let members = shown["members"].as_array().unwrap().len();
            assert_eq!(members, round + 2, "node {} has an old page", other + 1);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_node_accepts_a_leadership_transfer() {
    let cluster = Cluster::start(3).await;
    let admin = cluster.node(0).admin();
    for (asked, leader) in [(0, 2), (1, 3), (2, 1), (0, 1)] {
        let request = Some(json!({ "node": leader }));
        let node = cluster.node(asked);
        let (status, moved) = node.http("POST", "/v1/cluster/leader", Some(&admin), request).await;
        assert_eq!((status, &moved["leader"]), (200, &json!(leader)), "{moved}");
        // The former leader answers, perhaps before this node has heard from the new one.
        eventually("the node knows the new leader", async || {
            node.http("GET", "/v1/cluster", Some(&admin), None).await.1["leader"] == leader
        })
        .await;
    }
    let request = Some(json!({ "node": 4 }));
    let refused = cluster.node(0).http("POST", "/v1/cluster/leader", Some(&admin), request).await;
    assert_eq!((refused.0, code(&refused.1)), (400, "bad_request"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_lost_is_replaced_by_a_new_one() {
    let mut cluster = Cluster::start(3).await;
    let admin = cluster.node(0).admin();
    let mut alice = cluster.node(0).client("alice", "phone").await;
    let to_bob =
        |n: u64| json!({ "to": "bob", "client_id": format!("{n}"), "body": format!("{n}") });
    for n in 1..=20 {
        assert_eq!(alice.ask(10 + n, "send", to_bob(n)).await["ok"]["seq"], n);
    }
    cluster
        .node(0)
        .http("POST", "/v1/cluster/leader", Some(&admin), Some(json!({"node": 1})))
        .await;
    cluster.kill(2);
    let call = async |cluster: &Cluster, method: &str, path: &str, body: Option<Value>| {
        // The second node is a follower, and forwards this.
        cluster.node(1).http(method, path, Some(&admin), body).await
    };
    let (status, gone) = call(&cluster, "DELETE", "/v1/cluster/nodes/3", None).await;
    assert_eq!((status, &gone["removed"]), (200, &json!(3)), "{gone}");
    assert_eq!(call(&cluster, "DELETE", "/v1/cluster/nodes/3", None).await.0, 404);

    let peer_addr = cluster.start_another(4).await;
    let new = Some(json!({ "node": 4, "peer_addr": peer_addr }));
    let joined = loop {
        let (status, joined) = call(&cluster, "POST", "/v1/cluster/nodes", new.clone()).await;
        assert!(status == 200 || status == 202, "{joined}");
        if status == 200 {
            break joined;
        }
    };
    assert_eq!(joined, json!({ "node": 4, "voter": true }));
    cluster.node(3).ready().await;

    // Two of three are a majority again, the new one among them.
    cluster.kill(1);
    assert_eq!(alice.ask(50, "send", to_bob(21)).await["ok"]["seq"], 21);
    let mut bob = cluster.node(3).client("bob", "phone").await;
    let due: Vec<String> = (1..=21).map(|n| n.to_string()).collect();
    assert_eq!(bodies(&bob.items(21).await), due);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_removed_hands_over_first() {
    let cluster = Cluster::start(3).await;
    let admin = cluster.node(0).admin();
    for (asked, leader) in [(0, 1), (2, 2)] {
        // At the leader itself, then at another node.
        let lead = Some(json!({ "node": leader }));
        let led = cluster.node(asked).http("POST", "/v1/cluster/leader", Some(&admin), lead).await;
        assert_eq!(led.0, 200, "{}", led.1);
        let path = format!("/v1/cluster/nodes/{leader}");
        loop {
            let (status, gone) =
                cluster.node(asked).http("DELETE", &path, Some(&admin), None).await;
            match status {
                200 => break,
                // The former leader has stepped down, and does not know its successor yet.
                503 => {}
                _ => panic!("{status}: {gone}"),
            }
        }
        let (_, status) = cluster.node(2).http("GET", "/v1/cluster", Some(&admin), None).await;
        assert!(status["nodes"].get(leader.to_string()).is_none(), "{status}");
    }
    let (status, last) =
        cluster.node(2).http("DELETE", "/v1/cluster/nodes/3", Some(&admin), None).await;
    assert_eq!((status, code(&last)), (400, "bad_request"), "{last}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_of_another_cluster_or_with_an_old_id_cannot_join() {
    let cluster = Cluster::start(3).await;
    let other = TestNode::start().await;
    let admin = cluster.node(0).admin();
    let add = async |node: u64, peer_addr: &str| {
        let request = Some(json!({ "node": node, "peer_addr": peer_addr }));
        let (status, refused) =
            cluster.node(0).http("POST", "/v1/cluster/nodes", Some(&admin), request).await;
        assert_eq!((status, code(&refused)), (400, "bad_request"), "{refused}");
    };
    add(0, "127.0.0.1:1").await;
    add(4, "127.0.0.1:1").await;
    let status = other.http("GET", "/v1/cluster", Some(&other.admin()), None).await.1;
    add(4, status["nodes"]["1"]["peer_addr"].as_str().unwrap()).await;
    other.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_administrators_are_served() {
    let node = TestNode::start().await;
    let user = node.token("alice");
    for (method, path) in [
        ("GET", "/v1/cluster"),
        ("POST", "/v1/tokens"),
        ("GET", "/v1/users/alice/queue"),
        ("DELETE", "/v1/conversations/g-0-1"),
    ] {
        for (token, status, expected) in [
            (None, 401, "unauthorized"),
            (Some("nonsense"), 401, "unauthorized"),
            (Some(&*user), 403, "forbidden"),
        ] {
            let (found, answer) = node.http(method, path, token, None).await;
            assert_eq!((found, code(&answer)), (status, expected), "{method} {path}");
        }
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backend_may_use_all_routes_except_cluster_administration() {
    let node = TestNode::start().await;
    let backend = node.backend_token();
    for (method, path, status) in [
        ("GET", "/v1/users/alice/devices", 200),
        ("POST", "/v1/tokens", 400),
        ("GET", "/v1/cluster", 403),
        ("POST", "/v1/cluster/leader", 403),
        ("DELETE", "/v1/cluster/nodes/1", 403),
    ] {
        let (found, answer) = node.http(method, path, Some(&backend), None).await;
        assert_eq!(found, status, "{method} {path}: {answer}");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unknown_request_fields_are_named_in_the_response() {
    let node = TestNode::start().await;
    let admin = node.admin();
    let call = async |method: &str, path: &str, body: Option<Value>| {
        let (status, response) = node.http(method, path, Some(&admin), body).await;
        assert!(status < 300, "{response}");
        response
    };
    let request = json!({ "kind": "group", "members": ["alice"], "nmae": "Lunch" });
    let created = call("POST", "/v1/conversations", Some(request)).await;
    assert_eq!(created["warnings"], json!(["`nmae` is unknown and was ignored"]));
    let bob =
        format!("/v1/conversations/{}/members/bob", created["conversation"].as_str().unwrap());
    let added = call("PUT", &bob, Some(json!({ "role": "admin" }))).await;
    assert_eq!((&added["members"], added["warnings"].as_array().unwrap().len()), (&json!(2), 1));
    for (query, unknown) in [("limt=1", true), ("limit=1", false)] {
        let page = call("GET", &format!("/v1/users/bob/queue?{query}"), None).await;
        assert_eq!(page.get("warnings").is_some(), unknown, "{page}");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_errors_are_reported_in_json() {
    let node = TestNode::start().await;
    let admin = node.admin();
    let large = "x".repeat(64 * 1024 + 1);
    let huge = "x".repeat(1024 * 1024 + 1);
    let message = |body: &str| Some(json!({ "sender": "a", "client_id": "1", "body": body }));
    for (method, path, body, status, expected) in [
        ("GET", "/nothing", None, 404, "not_found"),
        ("GET", "/v1/nothing", None, 404, "not_found"),
        ("PATCH", "/v1/cluster", None, 405, "bad_request"),
        ("GET", "/v1/conversations/g-none", None, 404, "not_found"),
        ("POST", "/v1/tokens", Some(json!({})), 400, "bad_request"),
        ("POST", "/v1/tokens", Some(json!({ "user": "a", "ttl_s": 0 })), 400, "bad_request"),
        ("POST", "/v1/tokens", Some(json!({ "user": "" })), 400, "bad_request"),
        ("GET", "/v1/users/alice/queue?limit=501", None, 400, "bad_request"),
        ("GET", "/v1/users/alice/queue?limit=x", None, 400, "bad_request"),
        ("POST", "/v1/conversations/g-none/messages", message("hi"), 404, "not_found"),
        ("POST", "/v1/conversations/g-none/messages", message(&large), 413, "too_large"),
        ("POST", "/v1/conversations/g-none/messages", message(&huge), 413, "too_large"),
    ] {
        let (found, answer) = node.http(method, path, Some(&admin), body).await;
        assert_eq!((found, code(&answer)), (status, expected), "{method} {path}");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_node_shows_its_health_and_metrics() {
    let node = TestNode::start().await;
    assert_eq!(node.http("GET", "/healthz", None, None).await.0, 200);
    assert_eq!(node.http("GET", "/openapi.json", None, None).await.1["openapi"], "3.1.0");
    let mut alice = node.client("alice", "phone").await;
    alice.ask(2, "send", json!({ "to": "bob", "client_id": "1", "body": "hi" })).await;

    let (status, cluster) = node.http("GET", "/v1/cluster", Some(&node.admin()), None).await;
    assert_eq!((status, &cluster["role"], &cluster["leader"]), (200, &json!("leader"), &json!(1)));
    assert_eq!(cluster["counts"]["messages"], 1);
    // The two are read one after the other, and a new node writes entries of its own.
    assert!(cluster["digest"]["applied"].as_u64().unwrap() >= cluster["applied"].as_u64().unwrap());
    assert_eq!(cluster["connected_devices"], 1);

    let Value::String(metrics) = node.http("GET", "/metrics", None, None).await.1 else {
        panic!("no text")
    };
    for line in [
        r#"roost_requests_total{operation="send",code="ok"} 1"#,
        r#"roost_sessions{transport="websocket"} 1"#,
        r#"roost_stored{kind="messages"} 1"#,
        "roost_is_leader 1",
        "# TYPE roost_requests_total counter",
    ] {
        assert!(metrics.lines().any(|found| found == line), "{line}\n{metrics}");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_lists_are_compressed_on_request_but_no_response_with_a_secret() {
    let node = TestNode::start().await;
    let members: Vec<_> = (0..300).map(|number| format!("user{number}")).collect();
    let group = json!({ "kind": "group", "members": members });
    node.admin_request("POST", "/v1/conversations", Some(group)).await;
    let (client, base) = (roost_outbound::builder().build().unwrap(), node.address());
    let fetch = async |request: reqwest::RequestBuilder, accepted: &str| {
        let request = request.bearer_auth(node.admin()).header("accept-encoding", accepted);
        let response = request.send().await.unwrap().error_for_status().unwrap();
        let is_gzip = response.headers().get("content-encoding").is_some_and(|it| it == "gzip");
        (is_gzip, response.bytes().await.unwrap())
    };
    let get = |path: &str| client.get(format!("http://{base}{path}"));

    let path = "/v1/users?limit=500&typo=1";
    let (is_gzip, plain) = fetch(get(path), "gzip;q=0").await;
    assert!(!is_gzip && String::from_utf8_lossy(&plain).contains("typo"));
    let (is_gzip, compressed) = fetch(get(path), "br, gzip").await;
    assert!(is_gzip && compressed.len() < plain.len() / 3);
    let text = std::io::read_to_string(flate2::read::GzDecoder::new(&compressed[..])).unwrap();
    // `applied` may differ, since a new node writes entries of its own.
    let users = |text: &[u8]| serde_json::from_slice::<Value>(text).unwrap()["users"].take();
    assert_eq!(users(&plain).as_array().unwrap().len(), 300);
    assert_eq!(users(text.as_bytes()), users(&plain));
    assert!(fetch(get("/metrics"), "gzip").await.0);
    let compressed = fetch(get("/openapi.json"), "gzip").await.1;
    let text = std::io::read_to_string(flate2::read::GzDecoder::new(&compressed[..])).unwrap();
    assert!(text == fetch(get("/openapi.json"), "identity").await.1);
    assert!(!fetch(get("/v1/users?limit=1"), "gzip").await.0);

    let people: Vec<_> = (0..200).map(|it| json!({ "user": format!("new{it}") })).collect();
    let invite = client.post(format!("http://{base}/v1/sign-in/invitations"));
    let (is_gzip, links) = fetch(invite.json(&json!({ "people": people })), "gzip").await;
    assert!(!is_gzip && links.len() > 10_000);
}
