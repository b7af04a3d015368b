//! Operator actions during the workload: limiting queues, placing holds, and deleting conversations and short-lived users ("guests").

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, IteratorRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use reqwest::{Method, StatusCode};
use roost_checker::{Answer, Op};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{Shared, member};
use crate::cluster::retry;
use crate::tried;

/// Its process ID in the history. Guests' IDs follow it.
const PROCESS: u64 = 40_000;
/// The members whose queues are limited.
const LIMITED_USERS: [&str; 2] = ["m0", "m1"];
/// The prefix of guest names.
const GUEST: &str = "guest";
/// Groups and channels beyond which the oldest one is deleted.
const MAX_GROUPS: usize = 10;
/// Maximum attempts per request.
const ATTEMPTS: usize = 20;
const POLL: Duration = Duration::from_millis(100);

/// Limits queues and deletes conversations.
pub(super) async fn run(shared: Arc<Shared>, mut rng: StdRng) {
    let mut turn = 0;
    while pause(&shared, Duration::from_millis(rng.random_range(500..2_000))).await {
        turn += 1;
        if turn % 3 == 1 {
            limit_queue(&shared, &mut rng, turn % 2 == 1).await;
            continue;
        }
        let conversation = {
            let mut community = shared.community.lock();
            let chosen = match community.groups.len() > MAX_GROUPS {
                true => community.groups.first().cloned(),
                // A direct conversation is recreated by its next message.
                false if turn % 3 == 0 => community.conversations.iter().choose(&mut rng).cloned(),
                false => None,
            };
            community.groups.retain(|group| Some(group) != chosen.as_ref());
            chosen
        };
        if let Some(conversation) = conversation {
            let path = format!("/v1/conversations/{conversation}");
            let op = Op::DeleteConversation { conversation: conversation.into() };
            let request = (Method::DELETE, path.as_str(), None);
            issue(&shared, &mut rng, tried::DELETE_CONVERSATION, op, request).await;
        }
    }
}

/// Keeps one conversation at a time under a legal hold, which must change nothing that its members see.
pub(super) async fn place_holds(shared: Arc<Shared>, mut rng: StdRng) {
    while pause(&shared, POLL).await {
        let chosen = shared.community.lock().conversations.iter().choose(&mut rng).cloned();
        let Some(conversation) = chosen else { continue };
        let path = format!("/v1/holds/conversations/{conversation}");
        let steps = [
            (tried::PLACE_HOLD, Method::PUT, Some(json!({}))),
            (tried::LIFT_HOLD, Method::DELETE, None),
        ];
        for (name, method, body) in steps {
            let op = Op::Other { name: name.to_owned() };
            issue(&shared, &mut rng, name, op, (method, &path, body)).await;
            pause(&shared, Duration::from_millis(rng.random_range(1_000..4_000))).await;
        }
    }
}

/// Turns search on, as soon as the nodes have it.
pub(super) async fn enable_search(shared: Arc<Shared>) {
    for node in shared.cluster.numbers().into_iter().cycle() {
        if !pause(&shared, POLL).await {
            return;
        }
        let body = Some(json!({ "enabled": true }));
        let answer = shared.cluster.request(node, Method::PUT, "/v1/search/settings", body).await;
        if answer.is_ok_and(|(status, _)| status.is_success()) {
            return;
        }
    }
}

async fn limit_queue(shared: &Shared, rng: &mut StdRng, by_items: bool) {
    let (name, items, ms) = match by_items {
        true => (tried::LIMIT_QUEUE_ITEMS, Some(rng.random_range(100..400)), None),
        false => (tried::LIMIT_QUEUE_TIME, None, Some(rng.random_range(5_000..20_000))),
    };
    let user = LIMITED_USERS[usize::from(by_items)];
    let op = Op::LimitQueue { user: Some(user.to_owned()), items, ms };
    let (path, body) = (format!("/v1/users/{user}/queue"), json!({ "items": items, "ms": ms }));
    issue(shared, rng, name, op, (Method::PUT, &path, Some(body))).await;
}

/// Runs guests one at a time: each acts as a member for a while, and is then deleted.
pub(super) async fn host_guests(shared: Arc<Shared>, mut rng: StdRng) {
    let mut keeps_messages: bool = rng.random();
    let mut number = 0;
    while pause(&shared, POLL).await {
        number += 1;
        let Ok(user) = super::user(&shared.cluster, &format!("{GUEST}{number}")).await else {
            continue;
        };
        let name = user.name.clone();
        shared.community.lock().add(&name);
        let until = Instant::now() + Duration::from_millis(rng.random_range(4_000..9_000));
        let guest_rng = StdRng::seed_from_u64(rng.random());
        member::run(shared.clone(), user, PROCESS + number, guest_rng, Some(until)).await;
        keeps_messages = !keeps_messages;
        let (operation_name, messages) = match keeps_messages {
            true => (tried::DELETE_USER, "keep"),
            false => (tried::DELETE_USER_AND_MESSAGES, "remove"),
        };
        let path = format!("/v1/users/{name}?messages={messages}");
        let op = Op::DeleteUser { user: name.clone(), keeps_messages };
        issue(&shared, &mut rng, operation_name, op, (Method::DELETE, &path, None)).await;
        shared.community.lock().present.retain(|user| *user != name);
    }
}

/// Sleeps, then waits until every node has all features. Returns whether the workload is still running.
async fn pause(shared: &Shared, time: Duration) -> bool {
    let until = Instant::now() + time;
    while shared.is_running() && Instant::now() < until {
        sleep(POLL).await;
    }
    shared.is_running()
}

/// Makes a request at any node until it is carried out or refused, and records each attempt.
async fn issue(
    shared: &Shared,
    rng: &mut StdRng,
    name: &'static str,
    op: Op,
    (method, path, body): (Method, &str, Option<Value>),
) {
    let Shared { cluster, recorder, .. } = shared;
    for _ in 0..ATTEMPTS {
        let numbers = cluster.numbers();
        let Some(&node) = numbers.choose(rng).filter(|_| shared.is_running()) else { return };
        let ticket = recorder.invoke(PROCESS, node, op.clone());
        match cluster.request(node, method.clone(), path, body.clone()).await {
            Ok((status, _)) if status.is_success() => {
                shared.tried.record_outcome(name, true);
                return recorder.ok(ticket, Answer::Done { applied: 0 });
            }
            Ok((status, _)) if status.is_client_error() => {
                shared.tried.record_outcome(name, false);
                return recorder.refused(ticket, status.as_str());
            }
            Ok((status, _)) => {
                shared.tried.record_outcome(name, false);
                recorder.no_answer(ticket, status.as_str());
            }
            Err(error) => recorder.no_answer(ticket, &error.to_string()),
        }
        sleep(3 * POLL).await;
    }
}

/// After the faults, removes queue limits and waits for guest deletions. Returns the placeholder users that replaced the
/// guests in direct conversations.
pub(crate) async fn finish(shared: &Shared) -> anyhow::Result<Vec<String>> {
    let mut successors = Vec::new();
    for user in LIMITED_USERS {
        let path = format!("/v1/users/{user}/queue");
        poll_until(shared, Method::DELETE, &path, |_| true).await?;
    }
    let all_users = shared.community.lock().all_users.clone();
    for guest in all_users.iter().filter(|user| user.starts_with(GUEST)) {
        let path = format!("/v1/users/{guest}/deletion");
        let is_done = |deletion: &Value| deletion["done"] == true;
        let Some(deletion) = poll_until(shared, Method::GET, &path, is_done).await? else {
            continue;
        };
        let successor = deletion["successor"].as_str().context("a deletion has a successor")?;
        let path = format!("/v1/users/{successor}/queue?limit=1");
        let page = poll_until(shared, Method::GET, &path, |_| true).await?;
        if page.is_some_and(|page| page["tail"] != 0) {
            successors.push(successor.to_owned());
        }
    }
    Ok(successors)
}

/// Retries a request until it gets the expected response; `None` if the resource does not exist.
async fn poll_until(
    shared: &Shared,
    method: Method,
    path: &str,
    is_expected: impl Fn(&Value) -> bool,
) -> anyhow::Result<Option<Value>> {
    retry(|| async {
        match shared.cluster.request(1, method.clone(), path, None).await {
            Ok((StatusCode::NOT_FOUND, _)) => Ok(None),
            Ok((status, body)) if status.is_success() && is_expected(&body) => Ok(Some(body)),
            other => bail!("{method} {path}: {other:?}"),
        }
    })
    .await
}
