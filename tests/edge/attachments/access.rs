//! A file is readable by exactly those who can see a reference to it, and is deleted with its last reference.

use reqwest::Method;
use serde_json::{Value, json};

use super::{
    content, download_status, parts, request, send, start, try_upload, upload, wait_for_no_parts,
};
use crate::bots::ask;
use crate::support::{TestNode, code, eventually};

pub(super) async fn group(node: &TestNode, mut fields: Value) -> Value {
    (fields["kind"], fields["client_id"]) =
        ("group".into(), rand::random::<u64>().to_string().into());
    ask(node, "alice", "create_conversation", fields).await["conversation"].take()
}

pub(super) async fn recall(node: &TestNode, user: &str, mut message: Value) {
    message["client_id"] = rand::random::<u64>().to_string().into();
    ask(node, user, "recall", message).await;
}

/// The error code of a user's send to carol with these files.
async fn send_error(node: &TestNode, user: &str, files: Value) -> String {
    let fields = json!({ "to": "carol", "client_id": "refused", "files": files });
    code(&node.client(user, "laptop").await.ask(2, "send", fields).await).to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forwarded_file_is_stored_once_and_is_deleted_with_its_last_message() {
    let node = start().await;
    let mut bob = node.client("bob", "phone").await;
    let id = upload(&node, "alice").await;
    assert_eq!(
        [
            download_status(&node, "alice", &id, "").await,
            download_status(&node, "bob", &id, "").await
        ],
        [200, 404]
    );
    assert_eq!(send_error(&node, "bob", json!([id])).await, "not_found");

    let (first, in_first) =
        send(&node, "alice", json!([id]), json!({ "to": "bob", "body": "look" })).await;
    let file = json!({ "id": id, "name": "a.txt", "content_type": "application/octet-stream", "size": 100 });
    assert_eq!(bob.items(1).await[0]["message"]["files"], json!([file]));
    assert_eq!(
        [
            download_status(&node, "bob", &id, &in_first).await,
            download_status(&node, "carol", &id, &in_first).await
        ],
        [200, 404]
    );

    let mut edit = first.clone();
    (edit["client_id"], edit["body"]) = ("edit".into(), "look again".into());
    ask(&node, "alice", "edit", edit).await;
    assert_eq!(bob.items(1).await[0]["message"]["files"], json!([file]));

    let mut forwarded = first.clone();
    forwarded["id"] = id.clone().into();
    assert_eq!(send_error(&node, "dave", json!([forwarded])).await, "not_found");
    let (second, in_second) =
        send(&node, "bob", json!([forwarded]), json!({ "to": "carol" })).await;
    recall(&node, "alice", first).await;
    assert_eq!(
        [
            download_status(&node, "bob", &id, &in_first).await,
            download_status(&node, "carol", &id, &in_second).await
        ],
        [404, 200]
    );
    assert_eq!(download_status(&node, "alice", &id, "").await, 404);
    assert_eq!(parts(&node).len(), 1);
    recall(&node, "bob", second).await;
    assert_eq!(download_status(&node, "carol", &id, &in_second).await, 404);
    wait_for_no_parts(&node).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_signed_url_ends_with_its_readers_membership_or_token() {
    let node = start().await;
    let conversation = group(&node, json!({ "members": ["bob", "dave"] })).await;
    let hidden = json!({ "conversation": conversation, "terms": { "history": "joined" } });
    ask(&node, "alice", "change_conversation", hidden).await;
    let id = upload(&node, "alice").await;
    let (mut request, query) =
        send(&node, "alice", json!([id]), json!({ "conversation": conversation })).await;
    ask(
        &node,
        "alice",
        "add_members",
        json!({ "conversation": conversation, "members": ["carol"] }),
    )
    .await;
    request["id"] = id.clone().into();
    let url_of = async |user: &str| {
        let body = Some(json!({ "files": [request] }));
        node.http("POST", "/v1/file-urls", Some(&node.token(user)), body).await.1["urls"][0]
            .as_str()
            .map(str::to_owned)
    };
    let signed = async |url: &str| {
        roost_outbound::builder()
            .build()
            .unwrap()
            .get(format!("http://{}{url}", node.address()))
            .send()
            .await
            .unwrap()
            .status()
            .as_u16()
    };
    assert_eq!(
        (url_of("carol").await, download_status(&node, "carol", &id, &query).await),
        (None, 404)
    );

    let (bobs, daves) = (url_of("bob").await.unwrap(), url_of("dave").await.unwrap());
    assert_eq!([signed(&bobs).await, signed(&daves).await], [200, 200]);
    let other = upload(&node, "alice").await;
    for forged in [
        bobs.replace(&id, &other),
        bobs.replace("grant=", "grant=AAAA"),
        bobs[..bobs.len() - 4].to_owned(),
    ] {
        assert_eq!(signed(&forged).await, 403, "{forged}");
    }
    ask(&node, "bob", "leave", json!({ "conversation": conversation })).await;
    node.admin_request("PUT", "/v1/users/dave/suspension", None).await;
    assert_eq!([signed(&bobs).await, signed(&daves).await], [404, 403]);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn access_ends_with_a_messages_lifetime() {
    let node = start().await;
    let id = upload(&node, "alice").await;
    let (_, query) = send(&node, "alice", json!([id]), json!({ "to": "bob", "ttl_ms": 1 })).await;
    eventually("the file is out of sight", async || {
        download_status(&node, "bob", &id, &query).await == 404
    })
    .await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_conversations_only_message_releases_its_file_with_a_deletion_or_its_retention() {
    let node = start().await;
    let mut ids = Vec::new();
    for _ in 0..2 {
        let id = group(&node, json!({ "members": ["bob"] })).await;
        send(&node, "alice", json!([upload(&node, "alice").await]), json!({ "conversation": id }))
            .await;
        ids.push(format!("/v1/conversations/{}", id.as_str().unwrap()));
    }
    node.admin_request("DELETE", &ids[0], None).await;
    let (retention, messages) = (format!("{}/retention", ids[1]), format!("{}/messages", ids[1]));
    node.admin_request("PUT", &retention, Some(json!({ "retention": { "ttl_ms": 1_000 } }))).await;
    let has_ended =
        async || node.admin_request("GET", &messages, None).await["messages"] == json!([]);
    eventually("the message has expired", has_ended).await;
    node.admin_request("PUT", &retention, Some(json!({ "retention": "forever" }))).await;
    wait_for_no_parts(&node).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pictures_hold_their_files_until_they_are_replaced_or_deleted() {
    let node = start().await;
    let conversation = group(&node, json!({ "members": ["bob"] })).await;
    let (own, groups) = (upload(&node, "alice").await, upload(&node, "alice").await);
    ask(&node, "alice", "set_profile", json!({ "picture": format!("roost-file:{own}") })).await;
    let change = json!({ "conversation": conversation, "picture": format!("roost-file:{groups}") });
    ask(&node, "alice", "change_conversation", change).await;
    let of_group = format!("conversation={}", conversation.as_str().unwrap());
    assert_eq!(download_status(&node, "carol", &own, "profile=alice").await, 200);
    assert_eq!(download_status(&node, "carol", &groups, "profile=alice").await, 404);
    assert_eq!(
        [
            download_status(&node, "bob", &groups, &of_group).await,
            download_status(&node, "carol", &groups, &of_group).await
        ],
        [200, 404]
    );
    let stolen = json!({ "picture": format!("roost-file:{groups}") });
    assert_eq!(
        code(&node.client("bob", "phone").await.ask(2, "set_profile", stolen).await),
        "not_found"
    );

    ask(&node, "alice", "set_profile", json!({ "name": "Alice" })).await;
    node.admin_request(
        "DELETE",
        &format!("/v1/conversations/{}", conversation.as_str().unwrap()),
        None,
    )
    .await;
    wait_for_no_parts(&node).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_a_user_deletes_its_files_unless_its_messages_stay() {
    let node = start().await;
    let mut sent = Vec::new();
    for (user, messages) in [("alice", "keep"), ("dave", "remove")] {
        let conversation = group(&node, json!({ "members": ["bob", "dave"] })).await;
        sent.push((user, messages, conversation));
    }
    let mut kept = Vec::new();
    for (user, messages, conversation) in sent {
        let (id, _unsent) = (upload(&node, user).await, upload(&node, user).await);
        let (_, query) =
            send(&node, user, json!([id]), json!({ "conversation": conversation })).await;
        node.admin_request("DELETE", &format!("/v1/users/{user}?messages={messages}"), None).await;
        kept.push((id, query));
    }
    eventually("one file is left", async || parts(&node).len() == 1).await;
    assert_eq!(
        [
            download_status(&node, "bob", &kept[0].0, &kept[0].1).await,
            download_status(&node, "bob", &kept[1].0, &kept[1].1).await
        ],
        [200, 404]
    );
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thumbnail_is_read_and_deleted_with_its_file() {
    let node = start().await;
    let small = upload(&node, "alice").await;
    let query = format!("thumbnail={small}&width=640&height=480");
    let file = try_upload(&node, "alice", &query, content(5_000)).await.1["file"].take();
    assert_eq!(
        [&file["thumbnail"], &file["width"], &file["height"]],
        [&json!(true), &json!(640), &json!(480)]
    );
    let (message, query) = send(&node, "alice", json!([file["id"]]), json!({ "to": "bob" })).await;
    let path = format!("/v1/files/{}?{query}&thumbnail=true", file["id"].as_str().unwrap());
    let response = request(&node, "bob", Method::GET, &path).send().await.unwrap();
    assert_eq!(response.bytes().await.unwrap(), content(100));
    recall(&node, "alice", message).await;
    wait_for_no_parts(&node).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_has_at_most_ten_different_files() {
    let node = start().await;
    let mut ids = Vec::new();
    for _ in 0..11 {
        ids.push(upload(&node, "alice").await);
    }
    for (files, expected) in [
        (json!(ids), "too_large"),
        (json!([ids[0], ids[0]]), "bad_request"),
        (json!(["a.txt"]), "bad_request"),
        (json!([{ "id": ids[0], "seq": 1 }]), "bad_request"),
        (json!(["0".repeat(32)]), "not_found"),
    ] {
        assert_eq!(send_error(&node, "alice", files.clone()).await, expected, "{files}");
    }
    send(&node, "alice", json!(ids[1..]), json!({ "to": "bob" })).await;
    node.node.shutdown().await;
}

#[tokio::test]
async fn a_sender_who_cannot_recall_a_file_cannot_remove_it() {
    let node = start().await;
    let id = group(&node, json!({ "members": ["bob"], "terms": { "recall": "admins" } })).await;
    for (user, status) in [("alice", 200), ("bob", 403)] {
        let file = upload(&node, user).await;
        send(&node, user, json!([file]), json!({ "conversation": id })).await;
        let path = format!("/v1/files/{file}");
        assert_eq!(node.http("DELETE", &path, Some(&node.token(user)), None).await.0, status);
        if status == 403 {
            node.admin_request("DELETE", &path, None).await;
        }
    }
    node.node.shutdown().await;
}
