//! Incremental backups under load. They are restored into a new cluster, which must match the old one for everything
//! acknowledged before the last backup.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use rand::RngExt as _;
use rand::rngs::StdRng;
use roost_checker::{Answer, History, Op};
use roost_client::protocol::{Item, ItemContent, QueuePage};
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep};

use super::{Cluster, POLL, TIMEOUT, retry};
use crate::network::{self, CLIENT_PORT, PEER_PORT};
use crate::recorder::Recorder;
use crate::shell::sh;

/// The address of the restored single-node cluster, in the clients' network.
const RESTORED_ADDRESS: &str = "127.0.77.200";
/// The window for killing the node: roughly a backup's duration.
const KILL_WINDOW: Duration = Duration::from_millis(400);
/// For how long that node stays down.
const DOWNTIME: Duration = Duration::from_millis(1_500);

/// The process ID of the restored cluster's reader.
const READER: u64 = 21_000;

/// A queue's pages, each with the sequence after which it was asked for.
type Pages = Vec<(u64, QueuePage)>;

/// A completed backup.
pub(crate) struct CompletedBackup {
    started_at: Instant,
}

impl Cluster {
    /// Interrupts one backup by killing its node, then completes one at any available node.
    pub(crate) async fn back_up(self: Arc<Self>, node: u64, mut rng: StdRng) -> anyhow::Result<()> {
        let interrupted = self.take_backup(node);
        let killed = async {
            sleep(KILL_WINDOW.mul_f64(rng.random())).await;
            self.hold_down(node).await?;
            sleep(DOWNTIME).await;
            self.release(node)
        };
        let (interrupted, killed) = tokio::join!(interrupted, killed);
        killed?;
        if let Ok(backup) = interrupted {
            self.record_backup(backup);
        }
        let deadline = Instant::now() + TIMEOUT;
        loop {
            for node in self.numbers() {
                match self.take_backup(node).await {
                    Ok(backup) => {
                        self.record_backup(backup);
                        return Ok(());
                    }
                    Err(error) if Instant::now() > deadline => return Err(error),
                    Err(_) => sleep(POLL).await,
                }
            }
        }
    }

    fn backups(&self) -> PathBuf {
        self.folder.join("backups")
    }

    fn record_backup(&self, backup: CompletedBackup) {
        *self.backup.lock() = Some(backup);
    }

    async fn take_backup(&self, node: u64) -> anyhow::Result<CompletedBackup> {
        let (roost, keys) = (self.binary.display(), self.keys());
        let started_at = Instant::now();
        let (to, address) = (self.backups(), network::address(node));
        let (to, keys) = (to.display(), keys.display());
        let at = format!("--addr {address}:{CLIENT_PORT} --keys {keys}");
        sh(&format!("{roost} backup {to} --since-last {at}")).await?;
        Ok(CompletedBackup { started_at })
    }

    /// Verifies the last backup, if any. The queues of `all_users` never change, and are compared here. Those of
    /// `members` are recorded as a lagging node's reads, for the checker.
    pub(crate) async fn verify_restore(
        &self,
        all_users: &[String],
        members: &[String],
        recorder: &Recorder,
    ) -> anyhow::Result<Vec<String>> {
        let Some(CompletedBackup { started_at }) = self.backup.lock().take() else {
            return Ok(Vec::new());
        };
        let (roost, data) = (self.binary.display(), self.folder.join("restored"));
        let backups = self.backups();
        sh(&format!("{roost} restore {} --data {}", backups.display(), data.display())).await?;
        let _node = self.serve(&data)?;
        // Its first start makes its keys.
        let mint = format!("{roost} token --admin --data {}", data.display());
        let output = retry(|| sh(&mint)).await?;
        let token = output.lines().last().context("no token")?;
        let mut problems = Vec::new();
        let mut restored_positions = HashSet::new();
        for user in all_users {
            let old = items(self.read_queue(&network::address(1), &self.admin, user).await?);
            let new = items(self.read_queue(RESTORED_ADDRESS, token, user).await?);
            if !old.starts_with(&new) {
                problems
                    .push(format!("the restored queue of {user} is no beginning of the old one"));
            }
            restored_positions.extend(new.into_iter().filter_map(position));
        }
        let acknowledged = acknowledged(&recorder.history()?, recorder.at(started_at));
        let immutable = acknowledged.iter().filter(|(_, sender)| all_users.contains(sender));
        let mut lost: Vec<_> = immutable
            .map(|(message, _)| message.clone())
            .filter(|it| !restored_positions.contains(it))
            .collect();
        for user in members {
            let old = items(self.read_queue(&network::address(1), &self.admin, user).await?);
            let new = self.read_queue(RESTORED_ADDRESS, token, user).await?;
            let tail = new.last().map_or(0, |(_, page)| page.tail);
            let after_backup = old.into_iter().filter(|item| item.seq > tail).filter_map(position);
            lost.extend(after_backup.filter(|message| acknowledged.contains_key(message)));
            record_restored_queue(recorder, user, new);
        }
        lost.sort_unstable();
        lost.dedup();
        if let Some((conversation, seq)) = lost.first() {
            let count = lost.len();
            problems.push(format!(
                "the backup lacks {count} messages that were acknowledged before it, such as {seq} of {conversation}"
            ));
        }
        Ok(problems)
    }

    fn serve(&self, data: &std::path::Path) -> anyhow::Result<Child> {
        let child = Command::new(&self.binary)
            .args(["serve", "--listen", &format!("{RESTORED_ADDRESS}:{CLIENT_PORT}")])
            .env("ROOST_RAISE_DEFAULT_LIMITS", "true")
            .args(["--peer-listen", &format!("{RESTORED_ADDRESS}:{PEER_PORT}")])
            .arg("--data")
            .arg(data)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn();
        child.context("cannot start the restored node")
    }

    /// Reads a user's whole queue from a node that may still be starting.
    async fn read_queue(&self, address: &str, token: &str, user: &str) -> anyhow::Result<Pages> {
        let mut pages = Pages::new();
        let mut after = 0;
        loop {
            let path = format!("/v1/users/{user}/queue?after={after}&limit=500");
            let url = format!("http://{address}:{CLIENT_PORT}{path}");
            let ask = || async {
                Ok(self.http.get(&url).bearer_auth(token).send().await?.error_for_status()?)
            };
            let answer = retry(ask).await.with_context(|| format!("{user}'s queue"))?;
            let page: QueuePage = answer.json().await?;
            let next = page.items.last().map(|item| item.seq).filter(|_| page.more);
            pages.push((after, page));
            let Some(next) = next else { return Ok(pages) };
            after = next;
        }
    }
}

fn items(pages: Pages) -> Vec<Item> {
    pages.into_iter().flat_map(|(_, page)| page.items).collect()
}

fn position(item: Item) -> Option<(String, u64)> {
    match item.content {
        ItemContent::Message { conversation, message } => Some((conversation.into(), message.seq)),
        _ => None,
    }
}

/// Records a restored queue up to its last message. Later items may stem from a user deletion, which the restored
/// cluster continues in a different order.
fn record_restored_queue(recorder: &Recorder, user: &str, pages: Pages) {
    let mut all = pages.iter().flat_map(|(_, page)| &page.items);
    let newest = all.rfind(|item| matches!(item.content, ItemContent::Message { .. }));
    let newest = newest.map_or(0, |item| item.seq);
    for (after, QueuePage { mut items, head, tail, .. }) in pages {
        items.retain(|item| item.seq <= newest);
        if !items.is_empty() {
            let user = user.to_owned();
            let op = Op::Pull { user, after, linearizable: false, applied: None, last: false };
            // Its applied indexes are those of another log.
            let answer = Answer::Items { items, head, tail, more: true, applied: 0 };
            recorder.ok(recorder.invoke(READER, 0, op), answer);
        }
    }
}

/// The messages acknowledged before `before_ns`, with their senders.
fn acknowledged(history: &History, before_ns: u64) -> HashMap<(String, u64), String> {
    let mut senders = HashMap::new();
    let mut sent = HashMap::new();
    for event in history.events.iter().take_while(|event| event.time_ns < before_ns) {
        if let Some(Op::Send { user, .. }) = &event.op {
            senders.insert(event.call, user.clone());
        }
        if let Some(Answer::Sent { conversation, seq, .. }) = &event.answer
            && let Some(sender) = senders.remove(&event.call)
        {
            sent.insert((conversation.clone(), *seq), sender);
        }
    }
    sent
}
