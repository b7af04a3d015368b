//! Which conversations and messages an export has.

use std::collections::BTreeMap;

use clap::Args;
use futures_util::stream::{self, StreamExt as _};
use roost_api::conversations::CONVERSATIONS_PATH;
use roost_api::directory::{ConversationEntries, ConversationEntry};
use roost_api::imports::{ExportedMessage, TAKEN_PART_PATH, TakenPart, export_key};
use roost_protocol::ConversationKind;
use roost_storage::limits::MAX_ID_BYTES;
use roost_storage::model::{ConversationId, UserId};

use super::CONCURRENCY;
use crate::exit::{Cause, Failure};
use crate::import::nodes::Nodes;
use crate::import::spool::Sorter;
use crate::moment::{since, until};
use crate::names::Named;
use crate::output::name;

#[derive(Debug, Args)]
pub(super) struct Choice {
    /// The conversations' IDs or keys [default: all]
    #[arg(value_name = "CONVERSATION")]
    conversations: Vec<String>,
    /// All conversations in which this user is or was a member; may be repeated
    #[arg(long = "user", value_name = "USER")]
    users: Vec<UserId>,
    /// Only messages sent from this day on, in UTC; or a time, or a duration such as 7d
    #[arg(long, value_name = "DATE", value_parser = since)]
    since: Option<u64>,
    /// Only messages sent up to the end of this day
    #[arg(long, value_name = "DATE", value_parser = until)]
    until: Option<u64>,
}

impl Choice {
    pub(super) fn has_all_conversations(&self) -> bool {
        self.conversations.is_empty() && self.users.is_empty()
    }

    /// A message from another place counts both when it was written and when it arrived.
    pub(super) fn has_time(&self, it: &ExportedMessage) -> bool {
        let range = self.since.unwrap_or(0)..=self.until.unwrap_or(u64::MAX);
        it.written_at_ms.iter().chain([&it.message.at_ms]).any(|ms| range.contains(ms))
    }

    /// Lists the conversations, sorted by exported ID, and estimates their total message count.
    pub(super) async fn list(&self, nodes: &Nodes) -> anyhow::Result<(Sorter, u64)> {
        if self.until.is_some() && self.since > self.until {
            return Err(Failure::new(Cause::Usage, "--since is after --until").into());
        }
        let (mut sorter, mut messages, mut after) = (Sorter::new()?, 0, None);
        loop {
            let mut entries = self.named(nodes).await?;
            if self.has_all_conversations() {
                let page: ConversationEntries =
                    nodes.page(CONVERSATIONS_PATH, &[("after", after.as_deref())]).await?;
                (entries, after) = (page.conversations, page.next);
            }
            let mut keys = stream::iter(&entries)
                .map(async |it| (it, exported_id(nodes, it).await))
                .buffered(CONCURRENCY);
            while let Some((entry, key)) = keys.next().await {
                let key = key?;
                sorter.push(&[key.as_bytes()], &(&entry.id, &key))?;
                messages += entry.tail;
            }
            if after.is_none() {
                return Ok((sorter, messages));
            }
        }
    }

    /// The conversations that are named, and those of the users, each once.
    async fn named(&self, nodes: &Nodes) -> anyhow::Result<Vec<ConversationEntry>> {
        let mut all = Vec::new();
        for wanted in &self.conversations {
            all.push(find(nodes, wanted).await?);
        }
        for user in &self.users {
            let named = Named::look_up(&nodes.api, user).await?;
            if let Some(doubt) = named.doubt().filter(|_| named.is_unknown()) {
                return Err(Failure::new(Cause::Refused, doubt).into());
            }
            let (path, mut after) = (TAKEN_PART_PATH.fill([user]), None);
            loop {
                let page: TakenPart = nodes.page(&path, &[("after", after.as_deref())]).await?;
                all.extend(page.conversations);
                after = page.next;
                if after.is_none() {
                    break;
                }
            }
        }
        Ok(BTreeMap::from_iter(all.into_iter().map(|it| (it.id.clone(), it)))
            .into_values()
            .collect())
    }
}

async fn find(nodes: &Nodes, wanted: &str) -> anyhow::Result<ConversationEntry> {
    for filter in ["prefix", "key"].into_iter().skip(usize::from(wanted.len() > MAX_ID_BYTES)) {
        let page: ConversationEntries =
            nodes.page(CONVERSATIONS_PATH, &[(filter, Some(wanted))]).await?;
        if let Some(entry) =
            page.conversations.into_iter().find(|it| it.id == wanted || filter == "key")
        {
            return Ok(entry);
        }
    }
    Err(Failure::new(Cause::Refused, format!("no conversation has the ID or key {}", name(wanted)))
        .into())
}

/// A conversation's ID in the export. For a direct conversation it is recomputed, because the
/// stored ID may derive from users who have since been deleted.
async fn exported_id(nodes: &Nodes, entry: &ConversationEntry) -> anyhow::Result<String> {
    if entry.kind != ConversationKind::Direct || entry.key.is_some() {
        return Ok(entry
            .key
            .as_deref()
            .map_or_else(|| export_key(&entry.id, entry.created_at_ms), str::to_owned));
    }
    match nodes.source(&entry.id).await?.as_ref().map(|source| &source.users[..]) {
        Some([a, b]) => Ok(ConversationId::direct(&a.parse()?, &b.parse()?).to_string()),
        _ => Ok(entry.id.to_string()),
    }
}
