//! Search rejections and page limits.

use futures_util::future::join_all;
use roost_protocol::limits::MAX_BODY_BYTES;
use serde_json::{Value, json};

use super::{page, search, search_bodies, start, switch, write};
use crate::applications::{group, merge, node};
use crate::support::{NEVER, TestNode, code, eventually};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_query_past_a_limit_is_refused_without_being_quoted() {
    let node = start().await;
    let id = group(&node, &["ann"], json!({})).await;
    let words: Vec<_> = (0..=1_000).map(|n| format!("zq{n}")).collect();
    write(&node, "ann", &id, &words.join(" ")).await;
    assert_eq!(search_bodies(&node, "ann", "zq99*").await.len(), 1);

    let mut ann = node.client("ann", "phone").await;
    for (fields, expected, reason) in [
        (json!({ "text": "zq".repeat(128) }), "ok", ""),
        (json!({ "text": "zq".repeat(128) + "z" }), "too_large", "256"),
        (json!({ "text": "zq ".repeat(16) }), "ok", ""),
        (json!({ "text": "zq ".repeat(17) }), "too_large", "16 terms"),
        (json!({ "text": "" }), "bad_request", "text"),
        (json!({ "text": "?! \"\" *" }), "bad_request", "no letter"),
        (json!({ "text": "zq z*" }), "bad_request", "longer"),
        (json!({ "text": "zq*" }), "ok", ""),
        (json!({ "text": "\"zq OR (sender:[a TO z] /.+/ ~2" }), "ok", ""),
        (json!({ "limit": 100 }), "ok", ""),
        (json!({ "limit": 0 }), "bad_request", "limit"),
        (json!({ "limit": 101 }), "bad_request", "limit"),
        (json!({ "from_ms": 2, "to_ms": 1 }), "bad_request", "from_ms"),
        (json!({ "after": "17" }), "bad_request", "after"),
        (json!({ "after": "1.x.g-0-1" }), "bad_request", "after"),
        (json!({ "after": "1".repeat(1_000) }), "bad_request", "after"),
        (json!({ "after": format!("{0}.{0}.g-0-9", u64::MAX) }), "ok", ""),
    ] {
        let fields = merge(json!({ "text": "zq1" }), fields);
        let answers =
            [ann.ask(2, "search", fields.clone()).await, search(&node, fields.clone()).await.1];
        for answer in answers {
            let error = |field: &str, or| answer["error"][field].as_str().unwrap_or(or);
            assert_eq!(error("code", "ok"), expected, "{fields}: {answer}");
            let message = error("message", "");
            assert!(message.contains(reason) && !message.contains("zq"), "{fields}: {message}");
        }
    }
    // The elements of 0.1.5 read these words.
    for (fields, reason, words) in [
        (json!({ "text": "?!" }), Some("search_no_word"), "`text`"),
        (json!({ "text": "z*" }), Some("search_short_prefix"), "prefix"),
        (json!({ "text": "zq", "from_ms": 2, "to_ms": 1 }), Some("search_dates"), "`from_ms`"),
        (json!({ "text": "zq", "sender": "" }), None, "sender"),
    ] {
        let error = ann.ask(2, "search", fields).await["error"].take();
        assert_eq!(error["reason"].as_str(), reason, "{error}");
        assert!(error["message"].as_str().unwrap().contains(words), "{error}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn search_needs_its_setting_and_each_route_its_rights() {
    let node = node().await;
    let request = json!({ "text": "word" });
    let asked = node.client("ann", "phone").await.ask(2, "search", request.clone()).await;
    let rebuilt = node.http("POST", "/v1/search/rebuild", Some(&node.admin()), None).await.1;
    for answer in [asked, search(&node, request.clone()).await.1, rebuilt] {
        assert_eq!(code(&answer), "forbidden");
        assert!(answer.to_string().contains("roost search enable"), "{answer}");
    }
    switch(&node, true).await;
    for (method, path, token, body) in [
        ("POST", "/v1/search", node.token("ann"), Some(request)),
        ("PUT", "/v1/search/settings", node.backend_token(), Some(json!({ "enabled": false }))),
        ("GET", "/v1/search/status", node.backend_token(), None),
        ("POST", "/v1/search/rebuild", node.backend_token(), None),
    ] {
        assert_eq!(node.http(method, path, Some(&token), body).await.0, 403, "{path}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_has_120_searches_a_minute_on_all_its_devices() {
    let node = start().await;
    let request = || json!({ "text": "word" });
    let mut phone = node.client("ann", "phone").await;
    let started = std::time::Instant::now();
    for id in 2..122 {
        phone.request(id, "search", request()).await;
    }
    for id in 2..122 {
        assert!(phone.answer(id).await["ok"].is_object());
    }
    let (mut laptop, mut extra) = (node.client("ann", "laptop").await, 0);
    let refused = loop {
        let answer = laptop.ask(2, "search", request()).await;
        if !answer["ok"].is_object() {
            break answer;
        }
        // The allowance grows by one search in half a second.
        extra += 1;
        assert!(extra <= started.elapsed().as_millis() / 500, "{extra} searches beyond the limit");
    };
    assert_eq!(code(&refused), "rate_limited");
    assert!((1..=60_001).contains(&refused["error"]["retry_after_ms"].as_u64().unwrap()));
    assert!(node.client("bob", "phone").await.ask(2, "search", request()).await["ok"].is_object());
    assert_eq!(search_bodies(&node, "ann", "word").await, [""; 0], "a backend has no limit");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn searches_that_time_out_are_incomplete_and_too_many_are_refused() {
    // Without a data directory it keeps no index, so every search waits until its timeout.
    let node =
        TestNode::start_with(|options| (options.data, options.idle_timeout) = (None, NEVER)).await;
    switch(&node, true).await;
    let mut clients =
        join_all((0..40).map(async |n| node.client(&format!("u{n}"), "phone").await)).await;
    eventually("a search is refused", async || {
        let asking =
            clients.iter_mut().map(|client| client.ask(2, "search", json!({ "text": "word" })));
        let (answered, refused): (Vec<Value>, _) =
            join_all(asking).await.into_iter().partition(|answer| answer["ok"].is_object());
        assert!(answered.len() >= 34 && answered.iter().all(|it| it["ok"]["complete"] == false));
        assert!(refused.iter().all(|it| code(it) == "overloaded" && it["error"]["retry"] == true));
        !refused.is_empty()
    })
    .await;
    assert!(node.metric("roost_searches_incomplete_total").await >= 34.0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_user_cannot_fill_a_nodes_slots() {
    // As above, every search waits until its timeout.
    let node =
        TestNode::start_with(|options| (options.data, options.idle_timeout) = (None, NEVER)).await;
    switch(&node, true).await;
    let mut devices =
        join_all((0..40).map(async |n| node.client("ann", &format!("d{n}")).await)).await;
    devices.push(node.client("bob", "phone").await);
    let asking = devices.iter_mut().map(|it| it.ask(2, "search", json!({ "text": "word" })));
    let mut answers = join_all(asking).await;
    assert!(answers.pop().unwrap()["ok"].is_object());
    for answer in answers {
        assert!(
            answer["ok"].is_object() || answer.to_string().contains("of this user"),
            "{answer}"
        );
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_null_misspelled_or_misplaced_user_is_refused() {
    let node = start().await;
    for (path, fields, reason) in [
        ("/v1/search", json!({ "user": null }), "`user` is not a string"),
        ("/v1/search", json!({ "user": "" }), "user"),
        ("/v1/search", json!({ "user_id": "bob" }), "`user_id` is not a known field"),
        ("/v1/search?user=bob", json!({}), "in the body"),
    ] {
        let body = merge(json!({ "text": "word" }), fields);
        let (status, response) =
            node.http("POST", path, Some(&node.backend_token()), Some(body)).await;
        assert!(status == 400 && response.to_string().contains(reason), "{response}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_page_of_long_messages_fits_a_frame() {
    let node = start().await;
    let id = group(&node, &["ann"], json!({})).await;
    // JSON takes six bytes for each of these characters.
    let body = format!("word {}", "\u{1}".repeat(MAX_BODY_BYTES - 5));
    for _ in 0..5 {
        write(&node, "ann", &id, &body).await;
    }
    let mut request = json!({ "text": "word" });
    page(&node, request.clone()).await;
    let (mut ann, mut seqs) = (node.websocket().await, Vec::new());
    ann.connect(&node.token("ann"), "phone", json!({ "window": 0 })).await;
    loop {
        let mut page = ann.ask(2, "search", request.clone()).await["ok"].take();
        assert!(page.to_string().len() < roost_protocol::limits::MAX_FRAME_BYTES);
        seqs.extend(
            page["hits"].as_array().unwrap().iter().map(|hit| hit["message"]["seq"].clone()),
        );
        if page["more"] == false {
            break;
        }
        request["after"] = page["next"].take();
    }
    assert!(request["after"].is_string());
    assert_eq!(seqs, [5, 4, 3, 2, 1]);
    node.stop().await;
}
