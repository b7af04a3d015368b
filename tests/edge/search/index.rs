//! Tests of the search index across restarts, corruption, snapshots and deletions.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use roost_cluster::Observer as _;
use roost_search::{FOLDER, stored_terms};
use serde_json::json;

use super::{search_bodies, start, start_with, status, switch, wait_for_index_state, write};
use crate::applications::{delete_user, group, message_fields, recall, unique_id};
use crate::bots::ask;
use crate::support::{TestNode, eventually, free_address};

/// A modification of an index folder.
type Change = fn(&Path);

/// Stops a node, modifies its index directory, and restarts it.
async fn restart(node: TestNode, modify: Change) -> TestNode {
    let (data, keys) = node.stop().await;
    modify(&data.path().join(FOLDER));
    let node = TestNode::start_on(data, keys, free_address(), BTreeMap::new(), |_| {}).await;
    node.ready().await;
    node
}

fn damage_segments(folder: &Path) {
    let entries = |folder: &Path| fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    for segment in entries(folder).filter(|path| path.is_dir()) {
        fs::write(segment.join("meta.json"), "{}").unwrap();
    }
}

fn change_version(folder: &Path) {
    let manifest = fs::read_to_string(folder.join("manifest")).unwrap();
    let json = manifest.split_once('\n').unwrap().1.replace("\"format\":\"", "\"format\":\"9");
    let checksum = xxhash_rust::xxh3::xxh3_64(json.as_bytes());
    fs::write(folder.join("manifest"), format!("{checksum:016x}\n{json}")).unwrap();
}

/// Waits until the files have all of some terms, or none of them.
async fn wait_for_terms(node: &TestNode, terms: &[&str], are_stored: bool) {
    eventually(&format!("{terms:?} stored: {are_stored}"), async || {
        // It fails while a segment is being written or removed.
        let stored = stored_terms(&node.data().join(FOLDER));
        stored.is_ok_and(|stored| terms.iter().all(|term| stored.contains(*term) == are_stored))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_index_that_is_missing_corrupt_or_of_another_version_is_rebuilt() {
    let mut node = start().await;
    let id = group(&node, &["ann"], json!({})).await;
    let cases: [(Change, bool); 4] = [
        (|folder| assert!(stored_terms(folder).unwrap().contains("word")), false),
        (|folder| fs::remove_dir_all(folder).unwrap(), false),
        (damage_segments, true),
        (change_version, true),
    ];
    for (count, (modify, is_repaired)) in (1..).zip(cases) {
        write(&node, "ann", &id, "word").await;
        wait_for_index_state(&node, "ready").await;
        node = restart(node, modify).await;
        assert_eq!(search_bodies(&node, "ann", "word").await.len(), count);
        assert_eq!(node.metric("roost_search_index_repairs_total").await > 0.0, is_repaired);
        assert_eq!(node.metric("roost_search_index_messages").await, count as f64);
    }

    // The node's own check verifies the index too, and passes.
    damage_segments(&node.data().join(FOLDER));
    node.admin_request("GET", "/v1/check", None).await;
    let is_repaired = async || node.metric("roost_search_index_repairs_total").await > 1.0;
    eventually("the damage is found", is_repaired).await;
    wait_for_index_state(&node, "ready").await;
    assert_eq!(search_bodies(&node, "ann", "word").await.len(), cases.len());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_words_and_names_leave_every_segment() {
    let node = start_with(|options| {
        (options.search.purge_after, options.search.save_every) =
            (Duration::from_millis(100), Duration::ZERO);
    })
    .await;
    let (id, other) =
        (group(&node, &["ann", "zed"], json!({})).await, group(&node, &["ann"], json!({})).await);
    write(&node, "ann", &id, "stays").await;
    let recalled = write(&node, "ann", &id, "recalled 秘密").await;
    let edited = write(&node, "ann", &id, "edited").await;
    write(&node, "zed", &id, "erased").await;
    write(&node, "ann", &other, "disbanded").await;
    let store = node.node.cluster().store().clone();
    tokio::task::spawn_blocking(move || store.checkpoint()).await.unwrap().unwrap();
    let deleted = ["recalled", "秘密", "秘", "edited", "erased", "zed", "disbanded"];
    wait_for_terms(&node, &deleted, true).await;

    recall(&node, "ann", &id, recalled).await;
    ask(
        &node,
        "ann",
        "edit",
        message_fields(&id, edited, json!({ "client_id": unique_id(), "body": "new" })),
    )
    .await;
    delete_user(&node, "zed").await;
    node.admin_request("DELETE", &format!("/v1/conversations/{other}"), None).await;
    wait_for_terms(&node, &deleted, false).await;
    wait_for_terms(&node, &["stays", "ann"], true).await;
    eventually("no purge is pending", async || status(&node).await["purge_age_ms"] == 0).await;
    assert_eq!(node.metric("roost_search_index_repairs_total").await, 0.0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disabling_deletes_the_index_and_what_changes_meanwhile_is_found_later() {
    let node = start().await;
    let id = group(&node, &["ann"], json!({})).await;
    let first = write(&node, "ann", &id, "word one").await;
    assert_eq!(search_bodies(&node, "ann", "word").await, ["word one"]);
    switch(&node, false).await;
    wait_for_index_state(&node, "off").await;
    assert!(!node.data().join(FOLDER).exists());

    recall(&node, "ann", &id, first).await;
    write(&node, "ann", &id, "word two").await;
    switch(&node, true).await;
    assert_eq!(search_bodies(&node, "ann", "word").await, ["word two"]);
    node.admin_request("POST", "/v1/search/rebuild", None).await;
    wait_for_index_state(&node, "ready").await;
    let status = status(&node).await;
    assert_eq!((&status["messages"], &status["percent"]), (&json!(1), &json!(100)));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_snapshot_the_index_has_the_installed_messages() {
    let node = start().await;
    let id = group(&node, &["ann"], json!({})).await;
    // As for the entries of a snapshot.
    node.node.cluster().store().report_message_changes(false);
    write(&node, "ann", &id, "word").await;
    assert_eq!(search_bodies(&node, "ann", "word").await, [""; 0]);
    node.node.hub().state_replaced();
    eventually("it is found", async || search_bodies(&node, "ann", "word").await == ["word"]).await;
    node.stop().await;
}
