//! Replays a trace with concurrent senders, each handling one day at a time.
//!
//! A day's messages are sent sequentially on behalf of their authors. Client IDs derive from the file and line, so
//! retries and repeated replays are deduplicated. A message that no node acknowledges in time ends the replay.
//!
//! It uses the admin HTTP API: a trace has thousands of users with few messages each, so a connection for each would
//! dominate the cost.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use reqwest::Method;
use roost_api::conversations::{
    CONVERSATIONS_PATH, CreateRequest, MEMBER_PATH, MESSAGES_PATH, SendRequest,
};
use roost_api::users::REQUESTS_PATH;
use roost_protocol::{ConversationKind, Created, Sent};
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::full_size::FullSizeFields;
use super::ledger::{Acknowledged, DayRecord};
use super::trace::{Day, Trace};
use crate::api::Api;
use crate::progress::Progress;

/// Members listed in a create request. The owner also counts towards the limit.
const MAX_INITIAL_MEMBERS: usize = MAX_MEMBERS_PER_COMMAND - 1;

/// A trace and its replay options.
pub(crate) struct Player {
    pub(crate) api: Api,
    pub(crate) trace: Arc<Trace>,
    /// The client ID prefix.
    pub(crate) prefix: Arc<str>,
    /// The speed-up relative to the trace's clock; `None` for full speed.
    pub(crate) speed: Option<f64>,
    /// How long a message may go without an acknowledgement.
    pub(crate) ack_timeout: Duration,
    /// When the replay began.
    pub(crate) started: Instant,
    /// Counts messages.
    pub(crate) progress: Progress,
    /// The days, in the order in which they are begun.
    pub(crate) order: Vec<usize>,
    /// The next day to begin, as an index into `order`.
    pub(crate) next: AtomicUsize,
    /// Attempts beyond each message's first.
    pub(crate) retries: AtomicU64,
    /// Sends that the server deduplicated, because an earlier replay or attempt had stored them.
    pub(crate) known: AtomicU64,
}

/// The result of a replay.
#[derive(Debug)]
pub(crate) struct PlayResult {
    /// One record per day, in the trace's order.
    pub(crate) day_records: Vec<DayRecord>,
    /// From first sending to acknowledgement, in microseconds, ascending.
    pub(crate) latencies_us: Vec<u32>,
    pub(crate) elapsed: Duration,
}

/// Orders days longest first, to balance the senders, or chronologically for a timed replay.
pub(crate) fn order(trace: &Trace, speed: Option<f64>) -> Vec<usize> {
    let mut order: Vec<_> = (0..trace.days.len()).collect();
    if speed.is_none() {
        order.sort_by_key(|day| std::cmp::Reverse(trace.days[*day].messages.len()));
    }
    order
}

/// Replays the whole trace with `senders` concurrent senders.
///
/// # Errors
/// A node refused something, or none answered until the player gave up.
pub(crate) async fn play(player: &Arc<Player>, senders: usize) -> anyhow::Result<PlayResult> {
    let mut tasks = JoinSet::new();
    for sender in 0..senders.min(player.trace.days.len()) {
        tasks.spawn(player.clone().send_days(sender));
    }
    let mut day_records = vec![DayRecord::default(); player.trace.days.len()];
    let mut latencies_us = Vec::with_capacity(player.trace.messages());
    while let Some(finished) = tasks.join_next().await {
        let (sent, latencies) = finished.context("a sender has stopped")??;
        latencies_us.extend(latencies);
        for (day, record) in sent {
            day_records[day] = record;
        }
    }
    player.progress.finish();
    latencies_us.sort_unstable();
    Ok(PlayResult { day_records, latencies_us, elapsed: player.started.elapsed() })
}

/// The records that a complete earlier replay would have produced. Only creates or looks up the groups.
///
/// # Errors
/// See [`play`].
pub(crate) async fn expected_records(player: &Player) -> anyhow::Result<Vec<DayRecord>> {
    let mut day_records = Vec::with_capacity(player.trace.days.len());
    for (index, day) in player.trace.days.iter().enumerate() {
        let conversation = player.create(0, index).await?;
        let entry = |message_index: u32| Acknowledged {
            seq: u64::from(message_index) + 1,
            message_index,
            started_us: 0,
            acknowledged_us: u64::MAX,
        };
        let acknowledged = (0..day.messages.len() as u32).map(entry).collect();
        day_records.push(DayRecord { conversation, acknowledged });
        player.progress.add(day.messages.len() as u64);
    }
    player.progress.finish();
    Ok(day_records)
}

impl Player {
    /// One sender's loop: replays days until none is left.
    async fn send_days(
        self: Arc<Self>,
        sender: usize,
    ) -> anyhow::Result<(Vec<(usize, DayRecord)>, Vec<u32>)> {
        let (mut day_records, mut latencies) = (Vec::new(), Vec::new());
        // This sender's current node, which changes on failover.
        let mut node = sender;
        while let Some(day) = self.order.get(self.next.fetch_add(1, Ordering::Relaxed)) {
            let conversation = self.create(node, *day).await?;
            let record = self.send_day(&mut node, *day, conversation, &mut latencies).await?;
            day_records.push((*day, record));
        }
        Ok((day_records, latencies))
    }

    async fn send_day(
        &self,
        node: &mut usize,
        day: usize,
        conversation: String,
        latencies_us: &mut Vec<u32>,
    ) -> anyhow::Result<DayRecord> {
        let messages = &self.trace.days[day].messages;
        let path = MESSAGES_PATH.fill([&conversation]);
        let begun = Instant::now();
        let mut acknowledged = Vec::with_capacity(messages.len());
        for (index, trace_message) in messages.iter().enumerate() {
            if let Some(speed) = self.speed {
                sleep_until(
                    begun + Duration::from_secs_f64(f64::from(trace_message.minute) * 60.0 / speed),
                )
                .await;
            }
            let client_id = format!("{}-{}", self.prefix, trace_message.line);
            let sender = &self.trace.users[trace_message.user as usize];
            let added = FullSizeFields::to(&self.trace, day, index);
            let json = json(&SendRequest {
                sender: Some(sender.as_str().into()),
                client_id: client_id.into(),
                body: Some(self.trace.text(trace_message).to_owned()),
                data: added
                    .data()
                    .into_iter()
                    .map(|(key, value)| (key.into(), value.into()))
                    .collect(),
                mentions: added.mentions().map(Into::into).collect(),
                ..SendRequest::default()
            })?;
            let started = Instant::now();
            let response = self
                .api
                .call(*node, Method::POST, &path, Some(json), started + self.ack_timeout)
                .await;
            let response = response
                .with_context(|| format!("line {} was not acknowledged", trace_message.line))?;
            let sent: Sent = self.api.decode(&response)?;
            let latency = started.elapsed();

            *node = response.node;
            latencies_us.push(u32::try_from(latency.as_micros()).unwrap_or(u32::MAX));
            self.retries.fetch_add(u64::from(response.attempts - 1), Ordering::Relaxed);
            self.known.fetch_add(u64::from(sent.duplicate), Ordering::Relaxed);
            self.progress.add(1);
            // A duplicate may have been stored by an earlier replay, at any time before.
            let started_us = if sent.duplicate { 0 } else { self.micros(started) };
            let acknowledged_us = self.micros(started + latency);
            acknowledged.push(Acknowledged {
                seq: sent.seq,
                message_index: index as u32,
                started_us,
                acknowledged_us,
            });
            let reacted = self.react(node, &conversation, sent.seq, added).await;
            reacted.with_context(|| {
                format!("a reaction to line {} was not acknowledged", trace_message.line)
            })?;
        }
        Ok(DayRecord { conversation, acknowledged })
    }

    /// Sends a message's reactions one after the other. Repeating one changes nothing.
    async fn react(
        &self,
        node: &mut usize,
        conversation: &str,
        seq: u64,
        added: FullSizeFields<'_>,
    ) -> anyhow::Result<()> {
        for (user, reaction) in added.reactions() {
            let path = REQUESTS_PATH.fill([&self.trace.users[user as usize]]);
            let request = json(&serde_json::json!({
                "react": { "conversation": conversation, "seq": seq, "reaction": reaction },
            }))?;
            let deadline = Instant::now() + self.ack_timeout;
            *node = self.api.call(*node, Method::POST, &path, Some(request), deadline).await?.node;
        }
        Ok(())
    }

    /// Creates a day's group, or reuses the one from an earlier replay.
    async fn create(&self, node: usize, index: usize) -> anyhow::Result<String> {
        let day = &self.trace.days[index];
        let created = self.create_group(node, index, day).await;
        created.with_context(|| format!("cannot create the group of {}", day.name))
    }

    async fn create_group(&self, node: usize, index: usize, day: &Day) -> anyhow::Result<String> {
        let mut names = day.members.iter().map(|user| self.trace.users[*user as usize].as_str());
        let owner = names.next().context("a day without speakers")?;
        let group = CreateRequest {
            owner: Some(owner.into()),
            kind: ConversationKind::Group,
            members: names.by_ref().take(MAX_INITIAL_MEMBERS).map(Into::into).collect(),
            name: Some(day.name.as_str().into()),
            client_id: Some(format!("{}-day-{index}", self.prefix).into()),
            ..CreateRequest::default()
        };
        let deadline = Instant::now() + self.ack_timeout;
        let path = CONVERSATIONS_PATH;
        let created: Created =
            self.api.ask(node, Method::POST, path, Some(json(&group)?), deadline).await?;
        for name in names {
            let path = MEMBER_PATH.fill([&created.conversation, &name]);
            self.api.call(node, Method::PUT, &path, None, deadline).await?;
        }
        Ok(created.conversation.into())
    }

    fn micros(&self, at: Instant) -> u64 {
        u64::try_from(at.duration_since(self.started).as_micros()).unwrap_or(u64::MAX)
    }
}

fn json(value: &impl Serialize) -> anyhow::Result<Bytes> {
    Ok(serde_json::to_vec(value)?.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_full_speed_the_longest_day_begins_first() {
        let text = "a\t00:00\tsay\tu\t1\nb\t00:00\tsay\tu\t2\nb\t00:00\tsay\tu\t3\n";
        let trace = Trace::parse(text.as_bytes(), 9).unwrap();
        assert_eq!(order(&trace, None), [1, 0]);
        assert_eq!(order(&trace, Some(1.0)), [0, 1]);
    }
}
