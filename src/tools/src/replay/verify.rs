//! Verifies a replay: waits for the nodes to converge, compares their state digests, and checks every queue against the
//! ledger of acknowledged sends.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::future::join_all;
use reqwest::Method;
use roost_api::queues::QUEUE_PATH;
use roost_storage::limits::MAX_PAGE;
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::check::{Content, Faults, QueueCheck, SeenItem};
use super::full_size::{Extras, Reaction};
use super::ledger::Ledger;
use super::text::Text;
use super::trace::Trace;
use crate::access::Access;
use crate::api::{Api, ApiError};
use crate::progress::Progress;
use crate::survey::{NodeStatus, ask_node};

/// Queues read at once.
const READERS: usize = 8;
/// Poll interval while the nodes converge.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The state that the nodes converged on.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct ConvergedState {
    /// The number of nodes queried.
    pub(crate) nodes: usize,
    /// The newest entry that all have applied.
    pub(crate) applied: u64,
    /// Their state's digest; none if they differ.
    pub(crate) digest: Option<String>,
}

/// The result of reading the queues.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct QueueStats {
    /// Queues read; one is counted for each node that it was read from.
    pub(crate) queues: u64,
    /// Queues without a gap.
    pub(crate) dense: u64,
    /// Items read.
    pub(crate) items: u64,
    /// The mismatches found.
    pub(crate) faults: Faults,
}

/// State shared by the tasks that read queues.
pub(crate) struct Reader {
    pub(crate) api: Api,
    pub(crate) trace: Arc<Trace>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) prefix: Arc<str>,
    /// Whose queues are read.
    pub(crate) users: Vec<u32>,
    /// Whether each queue is read from every node, or each from one of them in turn.
    pub(crate) all_nodes: bool,
    /// How long one page may take.
    pub(crate) timeout: Duration,
    pub(crate) progress: Progress,
    pub(crate) next: AtomicUsize,
}

/// Waits until all nodes have applied the same entries.
///
/// # Errors
/// On timeout, with each node's applied index.
pub(crate) async fn wait_for_convergence(
    addresses: &[String],
    access: &Access,
    timeout: Duration,
) -> anyhow::Result<ConvergedState> {
    let apis = addresses.iter().map(|address| Api::of_node(address, access));
    let apis = apis.collect::<anyhow::Result<Vec<_>>>()?;
    let deadline = Instant::now() + timeout;
    loop {
        let poll_deadline = Instant::now() + Duration::from_secs(5);
        let answers = join_all(apis.iter().map(|api| ask_node(api, poll_deadline))).await;
        if let Some(error) = answers.iter().find_map(permanent_error) {
            bail!("{error}");
        }
        let statuses: Vec<&NodeStatus> =
            answers.iter().filter_map(|answer| answer.as_ref().ok()).collect();
        if statuses.len() == apis.len()
            && let Some(settled) = settled(&statuses)
        {
            return Ok(settled);
        }
        if Instant::now() >= deadline {
            let positions = addresses.iter().zip(&answers).map(|(address, answer)| match answer {
                Ok(status) => format!("{address} is at {}", status.applied.unwrap_or(0)),
                Err(error) => error.to_string(),
            });
            bail!(
                "the nodes did not reach the same applied index: {}",
                positions.collect::<Vec<_>>().join(", ")
            );
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The response's error, if retrying cannot fix it.
fn permanent_error(answer: &Result<NodeStatus, ApiError>) -> Option<&ApiError> {
    answer.as_ref().err().filter(|error| !matches!(error, ApiError::NoAnswer(_)))
}

/// The nodes' state, if all have the same applied index.
fn settled(statuses: &[&NodeStatus]) -> Option<ConvergedState> {
    let applied = statuses.first()?.applied?;
    let at = |status: &&NodeStatus| {
        let digest = status.digest.as_ref()?;
        (status.applied == Some(applied) && digest.applied == Some(applied))
            .then(|| digest.value.clone())
    };
    let digests: Vec<String> = statuses.iter().map(at).collect::<Option<_>>()?;
    let first = digests.first()?.clone();
    let equal = digests.iter().all(|digest| *digest == first);
    Some(ConvergedState { nodes: statuses.len(), applied, digest: equal.then_some(first) })
}

/// The first `max` members of each day, in the order of the trace's users.
pub(crate) fn members(trace: &Trace, max: usize) -> Vec<u32> {
    let all = trace.days.iter().flat_map(|day| day.members.iter().take(max).copied());
    all.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Reads the reader's queues.
///
/// # Errors
/// A queue could not be read: that says nothing about its content.
pub(crate) async fn read_queues(reader: Arc<Reader>) -> anyhow::Result<QueueStats> {
    let mut tasks = JoinSet::new();
    for _ in 0..READERS {
        tasks.spawn(reader.clone().read_many());
    }
    let mut sum = QueueStats::default();
    while let Some(finished) = tasks.join_next().await {
        let read = finished.context("a reader has stopped")??;
        sum.queues += read.queues;
        sum.dense += read.dense;
        sum.items += read.items;
        sum.faults.add(read.faults);
    }
    reader.progress.finish();
    Ok(sum)
}

impl Reader {
    async fn read_many(self: Arc<Self>) -> anyhow::Result<QueueStats> {
        let mut sum = QueueStats::default();
        loop {
            let Some(&user) = self.users.get(self.next.fetch_add(1, Ordering::Relaxed)) else {
                return Ok(sum);
            };
            let nodes = if self.all_nodes { self.api.addresses().len() } else { 1 };
            for node in 0..nodes {
                let (items, faults) = self.read_one(user, user as usize + node).await?;
                sum.queues += 1;
                sum.dense += u64::from(faults.gaps == 0);
                sum.items += items;
                sum.faults.add(faults);
            }
        }
    }

    /// Reads one queue to its end, page by page.
    async fn read_one(&self, user: u32, node: usize) -> anyhow::Result<(u64, Faults)> {
        let name = &self.trace.users[user as usize];
        let mut check = QueueCheck::new(&self.trace, &self.ledger, &self.prefix, user);
        let mut after = 0;
        loop {
            let path = format!("{}?after={after}&limit={MAX_PAGE}", QUEUE_PATH.fill([&name]));
            let response =
                self.api.call(node, Method::GET, &path, None, Instant::now() + self.timeout).await;
            let response =
                response.with_context(|| format!("the queue of {name} cannot be read"))?;
            let page: QueuePage<'_> = self.api.decode(&response)?;
            for item in &page.items {
                check.item(item.seen());
            }
            let messages = page.items.iter().filter(|item| item.message.is_some());
            self.progress.add(messages.count() as u64);
            match page.items.last() {
                Some(last) if page.more && last.seq > after => after = last.seq,
                _ if page.more => {
                    bail!("the queue of {name} has more after {after}, but no page shows it")
                }
                _ => return Ok(check.finish(page.head, page.tail)),
            }
        }
    }
}

/// A page of a queue, borrowing its texts from the answer.
#[derive(Deserialize)]
struct QueuePage<'a> {
    #[serde(borrow)]
    items: Vec<QueueItem<'a>>,
    head: u64,
    tail: u64,
    more: bool,
}

#[derive(Deserialize)]
struct QueueItem<'a> {
    seq: u64,
    #[serde(borrow)]
    kind: Text<'a>,
    #[serde(borrow, default)]
    conversation: Option<Text<'a>>,
    #[serde(borrow, default)]
    message: Option<QueueMessage<'a>>,
    #[serde(borrow, default)]
    user: Option<Text<'a>>,
    #[serde(borrow, default)]
    change: Option<Text<'a>>,
    #[serde(borrow, default)]
    reaction: Option<QueueReaction<'a>>,
}

#[derive(Deserialize)]
struct QueueReaction<'a> {
    seq: u64,
    #[serde(borrow)]
    user: Text<'a>,
    #[serde(borrow)]
    text: Text<'a>,
    on: bool,
}

#[derive(Deserialize)]
struct QueueMessage<'a> {
    seq: u64,
    #[serde(borrow)]
    sender: Text<'a>,
    #[serde(borrow, default)]
    body: Option<Text<'a>>,
    #[serde(borrow, default)]
    client_id: Option<Text<'a>>,
    #[serde(borrow, default)]
    data: Option<BTreeMap<Text<'a>, Text<'a>>>,
    #[serde(borrow, default)]
    mentions: Vec<Text<'a>>,
    #[serde(borrow, default)]
    reactions: Vec<Reaction<'a>>,
}

impl QueueItem<'_> {
    fn seen(&self) -> SeenItem<'_> {
        let conversation = self.conversation.as_ref().map(Text::as_str);
        let content =
            match (self.kind.as_str(), conversation, &self.message, &self.user, &self.change) {
                ("message", Some(conversation), Some(message), _, _) => Content::Message {
                    conversation,
                    seq: message.seq,
                    sender: message.sender.as_str(),
                    body: message.body.as_ref().map_or("", Text::as_str),
                    client_id: message.client_id.as_ref().map_or("", Text::as_str),
                    extras: Extras {
                        data: message.data.as_ref(),
                        mentions: &message.mentions,
                        reactions: &message.reactions,
                    },
                },
                ("reaction", Some(conversation), ..) => match &self.reaction {
                    Some(QueueReaction { seq, user, text, on: true }) => Content::Reaction {
                        conversation,
                        seq: *seq,
                        user: user.as_str(),
                        text: text.as_str(),
                    },
                    _ => Content::Other { conversation: Some(conversation) },
                },
                ("member", Some(conversation), _, Some(user), Some(change))
                    if change.as_str() == "joined" =>
                {
                    Content::Joined { conversation, user: user.as_str() }
                }
                (_, conversation, ..) => Content::Other { conversation },
            };
        SeenItem { seq: self.seq, content }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_reads_as_the_protocol_writes_it() {
        let json = r#"{"items":[
            {"seq":1,"kind":"member","conversation":"g-0-1","user":"u1","change":"joined"},
            {"seq":2,"kind":"message","conversation":"g-0-1","message":{"seq":1,"sender":"u1","at_ms":7,"body":"a\nb","client_id":"p-1"}},
            {"seq":3,"kind":"expired"}],"head":1,"tail":3,"more":false,"applied":9}"#;
        let page: QueuePage<'_> = serde_json::from_str(json).unwrap();
        let seen: Vec<_> = page.items.iter().map(QueueItem::seen).collect();
        assert!(matches!(seen[0].content, Content::Joined { conversation: "g-0-1", user: "u1" }));
        assert!(matches!(
            seen[1].content,
            Content::Message { body: "a\nb", seq: 1, client_id: "p-1", .. }
        ));
        assert!(matches!(seen[2].content, Content::Other { conversation: None }));
    }

    fn status(applied: u64, at: u64, digest: &str) -> NodeStatus {
        serde_json::from_value(serde_json::json!({
            "node": 1, "role": "follower", "leader": 1, "term": 1, "last_log": 1, "committed": 1,
            "applied": applied, "checkpoint": 1, "digest": {"applied": at, "value": digest},
        }))
        .unwrap()
    }

    #[test]
    fn nodes_have_settled_when_all_are_at_one_point_equal_or_not() {
        let of = |statuses: &[NodeStatus]| settled(&statuses.iter().collect::<Vec<_>>());
        assert!(of(&[status(9, 9, "a"), status(8, 8, "b")]).is_none());
        assert!(of(&[status(9, 9, "a"), status(9, 8, "b")]).is_none());
        assert_eq!(of(&[status(9, 9, "a"), status(9, 9, "a")]).unwrap().digest.unwrap(), "a");
        assert_eq!(of(&[status(9, 9, "a"), status(9, 9, "b")]).unwrap().digest, None);
    }
}
