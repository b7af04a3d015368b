//! A backend that follows the feed on any node.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use rand::rngs::StdRng;
use roost_checker::{Answer, Op};
use serde_json::Value;

use super::Shared;
use crate::tried;

/// Its process ID in the history.
const PROCESS: u64 = 30_000;

pub(crate) async fn run(shared: Arc<Shared>, mut rng: StdRng) {
    while shared.is_running() {
        let node = shared.cluster.any_node(&mut rng);
        if read_page(&shared, node, false).await.is_err() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

/// Drains the feed once the cluster is idle.
pub(crate) async fn finish(shared: &Shared) -> anyhow::Result<()> {
    while read_page(shared, 1, true).await.context("reading the feed")? {}
    Ok(())
}

/// Reads the next page; returns whether it had events.
async fn read_page(shared: &Shared, node: u64, last: bool) -> anyhow::Result<bool> {
    let position = shared.feed_position.lock().clone();
    let path = match &position {
        Some(position) => format!("/v1/events?after={position}&wait=1s&limit=500"),
        None => "/v1/events".to_owned(),
    };
    let ticket = shared.recorder.invoke(PROCESS, node, Op::Follow {});
    let page = match shared.cluster.get(node, &path).await {
        Ok(page) => page,
        Err(error) => {
            let status = error.downcast_ref().and_then(reqwest::Error::status);
            let why = match status {
                Some(reqwest::StatusCode::NOT_FOUND) => "not_found".to_owned(),
                _ => error.to_string(),
            };
            shared.recorder.no_answer(ticket, &why);
            return Err(error);
        }
    };
    shared.tried.record_outcome(tried::FOLLOW, true);
    let events = page["events"].as_array().context("a page has events")?;
    let messages = events.iter().filter(|event| event["kind"] == "message").map(message);
    let messages: Vec<(String, u64)> =
        messages.collect::<Option<_>>().context("a message has its place")?;
    *shared.feed_position.lock() =
        Some(page["next"].as_str().context("a page has its end")?.to_owned());
    let is_drained = events.is_empty() && position.is_some();
    shared.recorder.ok(ticket, Answer::Heard { messages, last: last && is_drained });
    Ok(!is_drained)
}

fn message(event: &Value) -> Option<(String, u64)> {
    Some((event["conversation"].as_str()?.to_owned(), event["message"]["seq"].as_u64()?))
}
