//! Filtered streaming replies: members see only approved text, and moderators get that same text.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use axum::routing::post;
use axum::{Json, Router};
use futures_util::future::join_all;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::Barrier;
use tokio::time::{Instant, sleep};

use super::stops::{edit, newest, stop};
use super::streaming::{append_fields, start_stream};
use super::{cluster, group, history, message, message_fields, node, send_message, unique_id};
use crate::bots::ask;
use crate::cluster::Cluster;
use crate::support::{JsonClient, TestNode, code, eventually};

/// The texts that the filter approved or produced, as (conversation, text, is streaming).
type ApprovedTexts = Arc<Mutex<BTreeSet<(String, String, bool)>>>;

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Sets a filter that refuses `badword`, refuses `late` in finished texts, and rewrites `damn`. It answers texts
/// that start with `+` in pairs, and a number with that status.
async fn set_filter(node: &TestNode) -> ApprovedTexts {
    let (passed, pair) = (ApprovedTexts::default(), Arc::new(Barrier::new(2)));
    let record = Arc::clone(&passed);
    let filter = move |Json(filter_request): Json<Value>| async move {
        let (body, is_streaming) =
            (text(&filter_request["body"]), filter_request["streaming"] == true);
        if let Ok(status) = body.parse::<StatusCode>() {
            return Err(status);
        }
        if body.starts_with('+') && is_streaming {
            pair.wait().await;
        }
        sleep(Duration::from_millis(body.len() as u64 % 7 * 4)).await;
        if body.contains("badword") || body.contains("late") && !is_streaming {
            return Ok(Json(json!({ "refuse": "no" })));
        }
        let clean = body.replace("damn", "****");
        record.lock().insert((text(&filter_request["conversation"]), clean.clone(), is_streaming));
        Ok(Json(if clean == body { json!({}) } else { json!({ "body": clean }) }))
    };
    serve_filter(node, Router::new().route("/", post(filter))).await;
    passed
}

async fn serve_filter(node: &TestNode, filter: Router) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, filter).await });
    node.admin_request("PUT", "/v1/filter", Some(json!({ "url": url, "timeout_ms": 5_000 }))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_user_neither_floods_the_filter_nor_turns_it_off_for_others() {
    let node = node().await;
    let id = group(&node, &["ann", "bot"], json!({})).await;
    set_filter(&node).await;
    let (mut ann, mut bot) =
        (node.client("ann", "phone").await, node.client("bot", "server").await);
    let (seq, began) = (start_stream(&node, &id, "").await, Instant::now());
    for offset in 0..25 {
        assert_eq!(
            bot.ask(2, "append", append_fields(&id, seq, offset, "x")).await["ok"]["offset"],
            offset + 1
        );
    }
    assert!(began.elapsed() >= Duration::from_millis(1_500));
    for (status, is_bypassed) in [("429", false), ("500", true)] {
        for _ in 0..5 {
            bot.ask(3, "send", message(&id, json!({ "body": status }))).await;
        }
        assert_eq!(node.admin_request("GET", "/v1/filter", None).await["resting"], is_bypassed);
        assert_eq!(
            code(&ann.ask(2, "send", message(&id, json!({ "body": "badword" }))).await),
            "forbidden"
        );
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_connections_form_no_text_that_the_filter_has_not_seen() {
    let (cluster, [leader, follower_a, follower_b]) = cluster().await;
    let node = cluster.node(follower_a);
    let id = group(node, &["ann", "bot"], json!({})).await;
    set_filter(node).await;
    let mut first = node.client("bot", "first").await;
    for index in [follower_a, follower_b, leader] {
        let mut second = cluster.node(index).client("bot", &unique_id()).await;
        let seq = start_stream(node, &id, "").await;
        tokio::join!(
            first.ask(2, "append", append_fields(&id, seq, 0, "+xxxxbad")),
            second.ask(2, "append", append_fields(&id, seq, 0, "+xxxxxxxword")),
        );
        let partial = async |at| {
            text(
                &ask(cluster.node(at), "ann", "partial", message_fields(&id, seq, json!({}))).await
                    ["body"],
            )
        };
        let shown = partial(follower_a).await;
        assert!(["+xxxxbad", "+xxxxxxxword"].contains(&shown.as_str()), "{shown}");
        assert_eq!(partial(index).await, shown);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_chunk_that_waits_for_the_filter_does_not_pass_a_mute() {
    let node = node().await;
    let id = group(&node, &["ann", "bot"], json!({})).await;
    let seq = start_stream(&node, &id, "").await;
    let gate = Arc::new(Barrier::new(2));
    let waiting = Arc::clone(&gate);
    let filter = move || async move {
        waiting.wait().await;
        waiting.wait().await;
        Json(json!({}))
    };
    serve_filter(&node, Router::new().route("/", post(filter))).await;
    let mut bot = node.client("bot", "server").await;
    let mute = async {
        gate.wait().await;
        ask(&node, "ann", "mute", json!({ "conversation": id, "user": "bot" })).await;
        gate.wait().await;
    };
    let (answer, ()) = tokio::join!(bot.ask(2, "append", append_fields(&id, seq, 0, "late")), mute);
    assert_eq!(code(&answer), "forbidden");
    assert_eq!(
        text(&ask(&node, "ann", "partial", message_fields(&id, seq, json!({}))).await["body"]),
        ""
    );
    node.node.shutdown().await;
}

async fn pause(rng: &mut StdRng, max_ms: u64) {
    sleep(Duration::from_millis(rng.random_range(0..max_ms))).await;
}

/// One of a sender's connections. It appends at random, and then either finishes the message or disconnects.
async fn write(mut client: JsonClient, id: &str, mut rng: StdRng) {
    let mut offset = 0;
    for _ in 0..6 {
        pause(&mut rng, 80).await;
        let word =
            *["bad", "word", "xxxword", "da", "mn", "é ", "la", "te"].choose(&mut rng).unwrap();
        let response = client.ask(2, "append", append_fields(id, 1, offset, word)).await;
        offset = response["ok"]["offset"].as_u64().map_or(offset, |it| it as usize);
        if rng.random_bool(0.07) {
            let so_far = text(
                &client.ask(3, "partial", message_fields(id, 1, json!({}))).await["ok"]["body"],
            );
            let ends = [
                json!({ "body": so_far + word }),
                json!({ "body": word }),
                json!({ "interrupted": true }),
            ];
            client.ask(4, "edit", edit(id, 1, ends.choose(&mut rng).unwrap().clone())).await;
        }
    }
}

/// Every text that a member's device shows, until the message ends.
async fn watch(mut client: JsonClient) -> Vec<String> {
    let mut shown = vec![String::new()];
    loop {
        let push = client.push().await;
        if let Some(offset) = push["piece"]["offset"].as_u64() {
            shown.push(
                shown.last().unwrap()[..offset as usize].to_owned() + &text(&push["piece"]["body"]),
            );
        }
        if push["items"]["items"]
            .as_array()
            .is_some_and(|items| items.iter().any(|it| it["kind"] == "edit"))
        {
            return shown;
        }
    }
}

/// Reports the message and checks the report's copy. Sometimes also stops the message, and returns the result.
async fn moderate(node: &TestNode, user: &str, id: &str, mut rng: StdRng) -> Option<Value> {
    let partial = async || ask(node, user, "partial", message_fields(id, 1, json!({}))).await;
    pause(&mut rng, 600).await;
    let seen = text(&partial().await["body"]);
    ask(node, user, "report", message_fields(id, 1, json!({}))).await;
    let is_streaming = partial().await["streaming"] == true;
    let all = node.admin_request("GET", "/v1/reports?limit=500", None).await;
    let copy = &all["reports"]
        .as_array()
        .unwrap()
        .iter()
        .find(|it| it["reporter"] == user)
        .unwrap()["message"];
    assert!(
        text(&copy["body"]).starts_with(&seen) || !is_streaming && copy["edited_at_ms"].is_u64(),
        "{user} saw {seen:?}: {copy}"
    );
    if rng.random_bool(0.6) {
        return None;
    }
    let request = json!({ "edit": edit(id, 1, stop()) });
    let (status, _) = node
        .http(
            "POST",
            &format!("/v1/users/{user}/requests"),
            Some(&node.backend_token()),
            Some(request),
        )
        .await;
    (status == 200).then_some(newest(node, id).await)
}

async fn interleave(cluster: &Cluster, passed: &ApprovedTexts, seed: u64) -> usize {
    let (sender, reader) = (format!("sender-{seed}"), format!("reader-{seed}"));
    let (node, mut rng) = (cluster.node(seed as usize % 3), StdRng::seed_from_u64(seed));
    let id = group(node, &[&reader, &sender, "ann"], json!({})).await;
    let (mut writers, mut watchers) = (Vec::new(), Vec::new());
    for node in (0..3).map(|index| cluster.node(index)) {
        writers.push(write(
            node.client(&sender, &unique_id()).await,
            &id,
            StdRng::from_rng(&mut rng),
        ));
        watchers.push(watch(node.client(&reader, &unique_id()).await));
    }
    send_message(node, &sender, &id, json!({ "streaming": true, "body": "" })).await;
    let (_, shown, stopped) =
        tokio::join!(join_all(writers), join_all(watchers), moderate(node, &reader, &id, rng));

    let (end, shown) = (newest(node, &id).await, shown.concat());
    let has_passed = |text: &str, streaming| {
        text.is_empty() || passed.lock().contains(&(id.clone(), text.to_owned(), streaming))
    };
    assert!(has_passed(&text(&end[0]), false), "seed {seed}: {end} is stored");
    for seen in &shown {
        assert!(has_passed(seen, true), "seed {seed}: {seen:?} was shown");
        assert!(
            text(&end[0]).starts_with(seen) || end[2] == true,
            "seed {seed}: {seen:?} became {end}"
        );
    }
    assert!(stopped.is_none_or(|left| left == end), "seed {seed}: {end} after a stop");
    shown.iter().filter(|text| !text.is_empty()).count()
}

/// The sender disconnects after streaming a text that the filter rejects once it is final.
async fn abandon(node: &TestNode) {
    let id = group(node, &["ann", "bot"], json!({})).await;
    let seq = start_stream(node, &id, "").await;
    node.client("bot", "server")
        .await
        .ask(2, "append", append_fields(&id, seq, 0, "too late"))
        .await;
    eventually("the interruption", async || {
        history(node, "ann", &id, json!({})).await[0]["interrupted"] == true
    })
    .await;
    assert_eq!(newest(node, &id).await, json!(["", true, true]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_members_saw_has_passed_the_filter_and_leaves_a_trace_in_any_interleaving() {
    let (cluster, [_, follower_a, _]) = cluster().await;
    let passed = set_filter(cluster.node(follower_a)).await;
    let cases = (0..32).map(async |seed| {
        sleep(Duration::from_millis(seed * 150)).await;
        Box::pin(interleave(&cluster, &passed, seed)).await
    });
    let (shown, ()) = tokio::join!(join_all(cases), Box::pin(abandon(cluster.node(follower_a))));
    assert!(shown.iter().sum::<usize>() > 0);
}
