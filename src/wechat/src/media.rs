//! Downloads the pictures, recordings and videos that WeChat followers send. The store lists the messages that await
//! media, and the leader fetches each.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use roost_cluster::jobs::{self, Job};
use roost_outbound::MAX_ATTEMPTS;
use roost_protocol::{ErrorBody, FileRef, SendMessage, Target, build};
use roost_storage::command::{Command, Condition};
use roost_storage::files::FileId;
use roost_storage::messages::Message;
use roost_storage::model::{ConversationId, UserId};
use serde::{Deserialize, Serialize};
use tokio::task::{Id, JoinSet};
use tokio::time::Instant;

use super::account::Account;
use super::failure::Failure;
use super::fields::Fields;
use super::replies::BACKOFF;
use crate::WeChat;
use crate::needs::outbound::WECHAT;
use crate::needs::requests::caller::Caller;
use crate::needs::settings::active;

/// Maximum concurrent downloads. Retries may use half of them, as may a single follower.
pub(super) const MAX_DOWNLOADS: usize = 8;
/// Poll interval for pending media.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Pending messages read per scan.
const PAGE: usize = 500;
/// How long WeChat keeps media, in milliseconds.
const MEDIA_TTL_MS: u64 = 3 * 24 * 60 * 60 * 1_000;
/// Longest media ID. Its source fits in the store even if every byte is escaped.
const MAX_ID_BYTES: usize = 400;

/// A message.
type MessageRef = (ConversationId, u64);

/// Where a message's media is, stored as JSON.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Source {
    account: String,
    /// The callback's type, which names the file.
    kind: String,
    id: String,
}

impl Source {
    pub(super) fn of(account: &str, fields: &Fields) -> Option<Self> {
        let id = fields.text("MediaId")?.trim().to_owned();
        let kind =
            fields.text("MsgType")?.chars().filter(char::is_ascii_alphabetic).take(16).collect();
        let is_id = (1..=MAX_ID_BYTES).contains(&id.len()) && !id.contains(char::is_control);
        is_id.then(|| Self { account: account.to_owned(), kind, id })
    }

    /// Downloads it, and stores it as a file.
    pub(super) async fn store(
        &self,
        service: &Arc<WeChat>,
        owner: &UserId,
    ) -> Result<FileId, Failure> {
        let account = Account::read(service, &self.account).map_err(Failure::of_cluster)?;
        let monitor = service.health().of(WECHAT, &self.account);
        let _permit = service.downloads.acquire().await;
        let stored = async {
            let media = service.api(&account)?.download(&self.id).await?;
            let content_type = media.content_type.as_deref();
            let format = content_type.and_then(|it| it.split_once('/'));
            let extension = format.map(|(_, it)| it).filter(|it| it.len() <= 4).unwrap_or("bin");
            let name = format!("{}.{extension}", self.kind);
            service
                .store_file(owner, (&name, content_type), media.bytes)
                .await
                .map_err(Failure::of_cluster)
        };
        let stored = stored.await;
        monitor.device("downloads", owner, stored.as_ref().err().map(Failure::problem));
        stored
    }

    /// Asks the filter again, since it has not seen the file.
    async fn passes_filter(
        &self,
        service: &WeChat,
        message: &Message,
        file: FileId,
    ) -> Result<bool, ErrorBody> {
        let send = build!(SendMessage {
            target: Target::User(Account::read(service, &self.account)?.user.into()),
            // With the message's own ID it would be a retry, which skips the filter.
            client_id: format!("{:032x}", rand::random::<u128>()).into(),
            body: message.body.clone().into(),
            content_type: message.content_type.clone(),
            files: vec![FileRef::uploaded(file.to_string())]
        });
        let (caller, active) = (Caller::Bridge { is_event: false }, active::load(service)?);
        match service.check_send(caller, &message.sender, send, &active).await {
            Err(why) if why.retry => Err(why),
            checked => Ok(checked.is_ok()),
        }
    }
}

/// Ends a message's wait for its media, attaching the file unless `should_give_up` is set or it is no longer needed.
/// Giving up is conditional on this `settings` version, since a change may have fixed the bridge or the filter.
async fn finish_media(
    service: Arc<WeChat>,
    (conversation, seq): MessageRef,
    source: Source,
    should_give_up: bool,
    settings: u64,
) -> Result<(), Failure> {
    let (id, now_ms) = (conversation.clone(), service.cluster().unix_ms());
    let message = service.reads.view(move |view| match view.message(&id, None, seq, now_ms)? {
        // A deleted user can own no file.
        Some(message) if view.deletion(&message.sender)?.is_none() => Ok(Some(message)),
        _ => Ok(None),
    });
    let attach = async |file: Option<FileId>| {
        let mut command = Command::AttachMedia { conversation, seq, file };
        if file.is_none() {
            command = command.only_if(Condition::Settings(settings));
        }
        service.commit(command).await?;
        service.read_barrier().await
    };
    let attached = match message.await.map_err(Failure::of_cluster)? {
        None => attach(None).await,
        Some(message) if should_give_up || now_ms.saturating_sub(message.at_ms) > MEDIA_TTL_MS => {
            tracing::warn!(
                account = source.account,
                seq,
                "a follower's message stays without its media"
            );
            attach(None).await
        }
        Some(message) => {
            let id = source.store(&service, &message.sender).await?;
            let (is_wanted, attached) = match source.passes_filter(&service, &message, id).await {
                Ok(passes) => (passes, attach(passes.then_some(id)).await),
                Err(why) => (false, Err(why)),
            };
            if !is_wanted || attached.is_err() {
                // Refused if the message holds it. If this fails, the file expires unsent.
                drop(service.commit(Command::CancelFile { owner: message.sender, id }).await);
            }
            attached
        }
    };
    attached.map_err(Failure::of_cluster)
}

/// The failures of one download.
#[derive(Clone, Copy, Default)]
struct Failures {
    failures: u32,
    /// The failures that may be permanent.
    strikes: u32,
    retry_at: Option<Instant>,
}

/// The leader's in-memory download state. A new leader starts without it.
#[derive(Default)]
struct Downloads {
    /// Where the next scan begins.
    after: Option<MessageRef>,
    /// Whether nothing waited at the last one.
    is_idle: bool,
    tried: HashMap<MessageRef, Failures>,
    tasks: JoinSet<Result<(), Failure>>,
    running: HashMap<Id, MessageRef>,
}

impl Downloads {
    async fn poll(&mut self, service: &Arc<WeChat>, settings: u64) {
        let after = self.after.clone();
        let Ok(page) =
            service.reads.view(move |view| view.awaited_media(after.as_ref(), PAGE)).await
        else {
            return;
        };
        self.is_idle = page.is_empty() && self.after.is_none();
        if self.is_idle {
            self.tried.clear();
        }
        self.after = page.get(PAGE - 1).map(|(id, seq, _)| (id.clone(), *seq));
        // Those that were tried least come first, and among them each follower's oldest.
        let by_follower = page.chunk_by(|a, b| a.0 == b.0).flat_map(|own| own.iter().enumerate());
        let ranked = by_follower.map(|(rank, (id, seq, source))| {
            let key = (id.clone(), *seq);
            let busy = self.running.values().filter(|it| it.0 == *id).count();
            (self.tried.get(&key).copied().unwrap_or_default(), rank + busy, key, source)
        });
        let mut ranked: Vec<_> = ranked.collect();
        ranked.sort_by_key(|(tried, rank, ..)| (tried.failures, *rank));
        for (tried, _, key, source) in ranked {
            let max = if tried.failures == 0 { MAX_DOWNLOADS } else { MAX_DOWNLOADS / 2 };
            if self.running.len() < max
                && tried.retry_at <= Some(Instant::now())
                && self.running.values().all(|it| *it != key)
                && self.running.values().filter(|it| it.0 == key.0).count() < MAX_DOWNLOADS / 2
            {
                let source = serde_json::from_str(source).unwrap_or_default();
                let task = finish_media(
                    Arc::clone(service),
                    key.clone(),
                    source,
                    tried.strikes >= MAX_ATTEMPTS,
                    settings,
                );
                self.running.insert(self.tasks.spawn(task).id(), key);
            }
        }
    }

    fn end(&mut self, (id, result): (Id, Result<(), Failure>)) {
        let Some(key) = self.running.remove(&id) else { return };
        let Failures { failures, strikes, .. } = self.tried.remove(&key).unwrap_or_default();
        if let Err(why) = result {
            let retry_at = Some(Instant::now() + BACKOFF.pause(failures, why.pause()));
            let strikes = strikes + u32::from(!why.is_transient());
            self.tried.insert(key, Failures { failures: failures + 1, strikes, retry_at });
        }
    }
}

pub(crate) fn job() -> Job {
    Job::every("wechat_media", POLL_INTERVAL).sleeps_when_idle()
}

pub(crate) async fn run(service: &Arc<WeChat>) {
    let (mut downloads, mut accounts, mut version) = (Downloads::default(), Vec::new(), None);
    loop {
        let newest = service.cluster().store().settings_version();
        if newest != version
            && let Ok(all) = service.reads.read_inline(Account::all)
        {
            // Every node receives callbacks, so each resets its health records when the settings change.
            for changed in accounts.iter().filter(|it| !all.contains(it)) {
                service.health().forget(WECHAT, &changed.name);
                downloads.tried.clear();
            }
            (accounts, version, downloads.is_idle) = (all, newest, false);
        }
        if !service.leads() {
            downloads = Downloads::default();
        } else if !(accounts.is_empty() && downloads.is_idle) {
            downloads.poll(service, version.unwrap_or(0)).await;
        }
        tokio::select! {
            Some(ended) = downloads.tasks.join_next_with_id() => {
                downloads.end(ended.unwrap_or_else(|why| (why.id(), Err(why.to_string().into()))));
            }
            // Failed downloads are retried by time.
            _ = if accounts.is_empty() { jobs::tick() } else { jobs::tick_after(POLL_INTERVAL) } => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_does_not_change_and_fits() {
        let stored = |id: &str| {
            let callback = serde_json::json!({ "MsgType": "image", "MediaId": id }).to_string();
            serde_json::to_string(
                &Source::of("shop", &Fields::parse(callback.as_bytes()).unwrap()).unwrap(),
            )
            .unwrap()
        };
        assert_eq!(stored("m"), r#"{"account":"shop","kind":"image","id":"m"}"#);
        assert!(
            stored(&"\\".repeat(MAX_ID_BYTES)).len() + 64 < roost_storage::wechat::MAX_LINK_BYTES
        );
    }
}
