//! Each background job of a real node hangs and panics in turn.

use std::collections::BTreeSet;

use roost_cluster::jobs::Injected;
use serde_json::json;
use tokio::time::timeout;

use crate::support::{DEADLINE, TestNode, eventually, free_address};

/// While this job hangs, the status cannot be requested. The node-down alert covers that case.
const LISTENER: &str = "http_listener";
/// These end when their work is done.
const ONE_SHOT_JOBS: [&str; 2] = ["bootstrap", "reclaim"];

/// A node that also has the jobs of a webhook and of search.
async fn node() -> TestNode {
    let node = TestNode::start().await;
    let webhook = json!({ "url": format!("http://{}/", free_address()) });
    let (status, response) =
        node.http("PUT", "/v1/webhooks/crm", Some(&node.admin()), Some(webhook)).await;
    assert!(status < 300, "{response}");
    node.admin_request("PUT", "/v1/search/settings", Some(json!({ "enabled": true }))).await;
    let jobs = node.node.cluster().jobs();
    eventually("their jobs run", async || jobs.has("webhook:crm") && jobs.has("search_merge"))
        .await;
    node
}

fn names(node: &TestNode, are_critical: bool) -> BTreeSet<String> {
    let jobs = node.node.cluster().jobs().status().into_iter();
    let chosen =
        jobs.filter(|it| it.is_critical == are_critical && !ONE_SHOT_JOBS.contains(&&*it.name));
    chosen.map(|it| it.name).collect()
}

/// Whether the status, which `roost status` and the console show, has this warning about the job.
async fn has_warning(node: &TestNode, code: &str, job: &str) -> bool {
    let status = node.admin_request("GET", "/v1/cluster", None).await;
    let mut warnings = status["warnings"].as_array().into_iter().flatten();
    warnings.any(|it| it["code"] == code && it["name"] == job)
}

async fn wait_for_warning(node: &TestNode, code: &str, job: &str) {
    eventually(&format!("{code}: {job}"), async || has_warning(node, code, job).await).await;
    assert!(node.metric(&format!("roost_job_unhealthy{{name=\"{job}\"}}")).await > 0.0, "{job}");
}

async fn assert_delivers(node: &TestNode) {
    node.ready().await;
    let (mut alice, mut bob) =
        (node.client("alice", "phone").await, node.client("bob", "phone").await);
    alice.ask(2, "send", json!({ "to": "bob", "client_id": "1", "body": "hi" })).await;
    assert_eq!(bob.items(1).await.len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_job_that_hangs_is_reported_until_it_resumes() {
    let node = node().await;
    let (jobs, all) = (node.node.cluster().jobs(), &names(&node, true) | &names(&node, false));
    assert!(all.len() > 50, "{all:?}");
    for job in all.iter().filter(|job| *job != LISTENER) {
        jobs.inject(job, Some(Injected::Hang));
        wait_for_warning(&node, "job_overdue", job).await;
        jobs.inject(job, None);
        eventually(job, async || !has_warning(&node, "job_overdue", job).await).await;
    }
    Box::pin(assert_delivers(&node)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_job_that_keeps_panicking_is_restarted_and_reported() {
    let node = node().await;
    let jobs = node.node.cluster().jobs();
    for job in names(&node, false) {
        jobs.inject(&job, Some(Injected::Panic));
        wait_for_warning(&node, "job_failing", &job).await;
        jobs.inject(&job, None);
    }
    Box::pin(assert_delivers(&node)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_critical_job_that_panics_stops_the_node() {
    let first = TestNode::start().await;
    let critical = names(&first, true);
    first.stop().await;
    assert!(critical.contains(LISTENER) && critical.contains("log_writer"), "{critical:?}");
    for job in critical {
        let node = TestNode::start().await;
        node.node.cluster().jobs().inject(&job, Some(Injected::Panic));
        let reason = timeout(DEADLINE, node.node.failed()).await.expect(&job);
        assert!(reason.contains(&job), "{job}: {reason}");
        timeout(DEADLINE, node.stop()).await.expect(&job);
    }
}
