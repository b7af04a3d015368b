//! The final read: after the faults, waits for convergence and reads everything from every node.

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use reqwest::{Method, StatusCode};
use roost_checker::{Answer, Op};
use roost_client::protocol::{History, HistoryPage, QueuePage, Response, build};
use roost_client::{Calls as _, Connection, Transport};
use serde_json::Value;

use crate::clients::{Shared, follower, operator};

/// The reader's process ID in the history.
const READER: u64 = 20_000;
/// Maximum attempts to read a node's queues without a concurrent change.
const MAX_READ_ATTEMPTS: usize = 5;

/// Waits for convergence, then reads all queues and conversations on every node.
pub(crate) async fn read_everything(
    shared: &Arc<Shared>,
    all_users: &[String],
) -> anyhow::Result<()> {
    shared.cluster.launch_all().await?;
    let mut all_users = [all_users, &operator::finish(shared).await?].concat();
    all_users.extend_from_slice(&shared.community.lock().all_users);
    shared.cluster.await_convergence().await?;
    for node in shared.cluster.numbers() {
        read_groups(shared, node).await?;
        let conversations = shared.community.lock().conversations.clone();
        for id in &conversations {
            read_history(shared, node, id).await.with_context(|| format!("reading {id}"))?;
        }
        read_queues(shared, node, &all_users).await?;
    }
    follower::finish(shared).await?;
    // The reads above may have been served from memory.
    shared.cluster.restart_verifying().await.context("over stores that are counted anew")
}

/// Reads all queues and the node's counts. Retries if a trim was still in flight when the limits were lifted.
async fn read_queues(shared: &Shared, node: u64, all_users: &[String]) -> anyhow::Result<()> {
    for _ in 0..MAX_READ_ATTEMPTS {
        let before = read_status(shared, node).await?;
        for user in all_users {
            read_queue(shared, node, user).await.with_context(|| format!("reading {user}"))?;
        }
        if read_status(shared, node).await? == before {
            return Ok(());
        }
    }
    anyhow::bail!("the queues of node {node} keep changing")
}

async fn read_queue(shared: &Shared, node: u64, user: &str) -> anyhow::Result<()> {
    let mut after = 0;
    loop {
        let name = user.to_owned();
        let op = Op::Pull { user: name, after, linearizable: false, applied: None, last: true };
        let ticket = shared.recorder.invoke(READER, node, op);
        let path = format!("/v1/users/{user}/queue?after={after}&limit=500&local=true");
        let page: QueuePage = serde_json::from_value(shared.cluster.get(node, &path).await?)?;
        let last = page.items.last().map(|item| item.seq).filter(|_| page.more);
        shared.recorder.ok(ticket, Answer::of(&Response::QueuePage(page)));
        let Some(last) = last else { return Ok(()) };
        after = last;
    }
}

/// Reads each group on this node as its first member.
async fn read_groups(shared: &Shared, node: u64) -> anyhow::Result<()> {
    for group in &shared.groups {
        let reader = shared.users.iter().find(|user| user.name == group.members[0]);
        let reader = reader.context("a group's members are users")?;
        let options = shared.cluster.options(node, Transport::Quic, &reader.token, "last")?;
        let (connection, _pushes) = Connection::open(&options).await?;
        let mut after = 0;
        loop {
            let op = Op::History {
                user: reader.name.clone(),
                conversation: group.id.clone(),
                after,
                last: true,
            };
            let ticket = shared.recorder.invoke(READER, node, op);
            let request = build!(History {
                conversation: group.id.as_str().into(),
                after: Some(after),
                limit: Some(500)
            });
            let page = connection.history(request).await?;
            let last = page.messages.last().map(|message| message.seq).filter(|_| page.more);
            shared.recorder.ok(ticket, Answer::of(&Response::HistoryPage(page)));
            let Some(last) = last else { break };
            after = last;
        }
    }
    Ok(())
}

/// Reads a conversation on this node as a backend.
async fn read_history(shared: &Shared, node: u64, id: &str) -> anyhow::Result<()> {
    let mut after = 0;
    loop {
        let op =
            Op::History { user: String::new(), conversation: id.to_owned(), after, last: true };
        let ticket = shared.recorder.invoke(READER, node, op);
        let path = format!("/v1/conversations/{id}/messages?after={after}&limit=500&local=true");
        let (status, page) = shared.cluster.request(node, Method::GET, &path, None).await?;
        let page = if status == StatusCode::NOT_FOUND {
            // Record an empty history; the checker then requires a cause.
            build!(HistoryPage { more: false, applied: 0 })
        } else {
            ensure!(status.is_success(), "{status}: {page}");
            serde_json::from_value(page)?
        };
        let last = page.messages.last().map(|message| message.seq).filter(|_| page.more);
        shared.recorder.ok(ticket, Answer::of(&Response::HistoryPage(page)));
        let Some(last) = last else { return Ok(()) };
        after = last;
    }
}

/// Records a node's digest and counts; gives the number of references.
async fn read_status(shared: &Shared, node: u64) -> anyhow::Result<u64> {
    let ticket = shared.recorder.invoke(READER, node, Op::Status {});
    let status = shared.cluster.status(node).await.context("a node without a status")?;
    let counts = &status["counts"];
    // Exclude the feed: clients read only user queues.
    let references = number(&counts["references"])?.saturating_sub(number(&counts["events"])?);
    let answer = Answer::Status {
        applied: number(&status["digest"]["applied"])?,
        digest: status["digest"]["value"].as_str().context("a digest is text")?.to_owned(),
        users: number(&counts["users"])?,
        conversations: number(&counts["conversations"])?,
        messages: number(&counts["messages"])?,
        references,
    };
    shared.recorder.ok(ticket, answer);
    Ok(references)
}

fn number(value: &Value) -> anyhow::Result<u64> {
    value.as_u64().with_context(|| format!("{value} is no number"))
}
