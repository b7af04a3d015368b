//! Incoming webhooks take what programs send to Slack's, and answer as Slack does.

use futures_util::future::{join_all, ready};
use futures_util::{StreamExt as _, stream};
use roost_storage::webhooks::MAX_INCOMING_WEBHOOKS;
use serde_json::json;

use super::{Person, column, start};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_incoming_webhook_posts_to_its_conversation_until_it_is_revoked() {
    let node = start().await;
    let [mut ann] = Person::all(&node, ["ann"]).await;
    let id = ann.create("Ops", &[], json!({})).await;
    let hook = node
        .admin_request(
            "POST",
            "/v1/incoming-webhooks",
            Some(json!({ "conversation": id, "name": "Alerts" })),
        )
        .await;
    let (bot, secret) =
        (hook["id"].as_str().unwrap(), hook["url"].as_str().unwrap().rsplit('/').next().unwrap());
    let client = roost_outbound::builder().no_proxy().build().unwrap();
    let post = async |secret: &str, body: &str| {
        let url = format!("http://{}/v1/hooks/{secret}", node.address());
        let response = client.post(url).body(body.to_owned()).send().await.unwrap();
        format!("{} {}", response.status().as_u16(), response.text().await.unwrap())
    };
    let alert = json!({ "channel": "#other", "username": "Ann", "attachments": [{ "title": "Disk", "title_link": "https://example.org/1", "text": "*full*" }] });
    for (body, expected) in [
        (alert.to_string(), "200 ok"),
        ("payload=%7B%22text%22%3A%22a+%3C%40ann%3E%22%7D".to_owned(), "200 ok"),
        ("{}".to_owned(), "400 no_text"),
        ("{text".to_owned(), "400 invalid_payload"),
        (json!({ "text": "x".repeat(70_000) }).to_string(), "413 msg_too_long"),
    ] {
        assert_eq!(post(secret, &body).await, expected);
    }
    let (text, messages) = (r#"{"text":"hi"}"#, ann.history(&id).await);
    assert_eq!(
        column(&messages, "body"),
        json!(["[Disk](https://example.org/1)\n**full**", "a @ann"])
    );
    assert_eq!(column(&messages, "sender"), json!([bot, bot]));
    assert_eq!(
        (&messages[0]["content_type"], &messages[1]["mentions"]),
        (&json!("text/markdown"), &json!(["ann"]))
    );
    let profile = ann.ok("profiles", json!({ "users": [bot] })).await[bot].take();
    assert_eq!([&profile["name"], &profile["kind"]], ["Alerts", "bot"]);
    let listed = node.admin_request("GET", "/v1/incoming-webhooks", None).await;
    assert!(listed["webhooks"][0]["id"] == bot && !listed.to_string().contains(secret), "{listed}");

    assert_eq!(post(&format!("{secret}x"), text).await, "404 no_service");
    ann.ok("change_conversation", json!({ "conversation": id, "terms": { "archived": true } }))
        .await;
    assert_eq!(post(secret, text).await, "410 channel_is_archived");
    let mut attempts = 0;
    while post(secret, "{}").await != "429 rate_limited" {
        attempts += 1;
        assert!(attempts < 2_000, "it has no rate limit");
    }
    node.admin_request("DELETE", &format!("/v1/incoming-webhooks/{bot}"), None).await;
    assert_eq!(post(secret, text).await, "404 no_service");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_requests_do_not_pass_the_limit_of_incoming_webhooks() {
    let node = start().await;
    let [mut ann] = Person::all(&node, ["ann"]).await;
    let hook = json!({ "conversation": ann.create("Ops", &[], json!({})).await, "name": "Alerts" });
    let (client, token) = (roost_outbound::builder().build().unwrap(), node.admin());
    let create = async |_| {
        let post = client.post(format!("http://{}/v1/incoming-webhooks", node.address()));
        post.bearer_auth(&token).json(&hook).send().await.unwrap().status() == 201
    };
    let attempts = stream::iter(0..MAX_INCOMING_WEBHOOKS - 1).map(create).buffer_unordered(32);
    assert!(attempts.all(ready).await);
    let created = join_all((0..8).map(create)).await.into_iter().filter(|it| *it).count();
    let listed = node.admin_request("GET", "/v1/incoming-webhooks", None).await;
    assert_eq!(created, 1);
    assert_eq!(listed["webhooks"].as_array().unwrap().len(), MAX_INCOMING_WEBHOOKS);
    node.node.shutdown().await;
}
