//! One "turn": sends a WeChat follower's pending replies, within WeChat's quota.
//!
//! A reply is read after a read barrier, sent, and then recorded together with the cursor. If the leader fails in
//! between, the next leader sends that reply again.

use std::sync::Arc;
use std::time::Duration;

use roost_api::wechat::Held;
use roost_cluster::SubmitError;
use roost_outbound::{MAX_ATTEMPTS, Monitor};
use roost_protocol::ErrorBody;
use roost_storage::command::{Command, Rejection};
use roost_storage::files::Holder;
use roost_storage::model::{ConversationId, DeviceId, UserId};
use roost_storage::wechat::{Link, Linking};
use serde_json::json;
use tokio::time::sleep;

use super::account::Account;
use super::compose::{Backlog, Reply, ReplyPart, placeholder};
use super::failure::Failure;
use super::follower::Follower;
use crate::WeChat;
use crate::needs::errors::submit_error;
use crate::needs::outbound::WECHAT;

/// How long an unsubscription is remembered, in milliseconds: longer than a callback's timestamp is accepted.
const TOMBSTONE_TTL_MS: u64 = 10 * 60 * 1_000;
/// Poll interval for a suspended user.
const SUSPENDED_POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Retry delay for recording a reply.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How often a picture is uploaded before its name is sent instead.
const MAX_UPLOAD_ATTEMPTS: u32 = 3;

/// When a follower needs another turn, besides when its link changes.
pub(super) enum Next {
    Nothing,
    /// After this time, or once its watched queue or one of these streams grows.
    After(Duration, Vec<ConversationId>),
    /// With backoff, and not before this pause; with the [strikes](Turn::strikes) so far.
    Failed(Duration, u32),
}

/// Takes a turn. `watched` is the user whose queue is watched for this device; returns the one that is afterwards.
pub(super) async fn take(
    service: Arc<WeChat>,
    account: Arc<Account>,
    device: DeviceId,
    watched: Option<UserId>,
    strikes: u32,
) -> (Option<UserId>, Next) {
    let monitor = service.health().of(WECHAT, &account.name);
    let mut turn =
        Turn { service: &service, account: &account, device: &device, watched, monitor, strikes };
    let next = turn.take().await.unwrap_or(Next::Failed(Duration::ZERO, turn.strikes));
    if matches!(next, Next::Nothing) {
        turn.watch(None);
    }
    (turn.watched, next)
}

struct Turn<'a> {
    service: &'a WeChat,
    account: &'a Account,
    device: &'a DeviceId,
    watched: Option<UserId>,
    monitor: Arc<Monitor>,
    /// Failed attempts that the next reply itself may have caused.
    strikes: u32,
}

impl Turn<'_> {
    fn watch(&mut self, user: Option<&UserId>) {
        let watches = &self.service.hub().wechat_watches;
        if let Some(old) = self.watched.take().filter(|old| Some(old) != user) {
            watches.unwatch(&old, self.device);
        }
        user.into_iter().for_each(|user| watches.watch(user, self.device));
        self.watched = user.cloned();
    }

    async fn link(&self) -> Result<Option<Link>, ErrorBody> {
        let device = self.device.clone();
        self.service.reads.view(move |view| view.link(&device)).await
    }

    async fn take(&mut self) -> Result<Next, ErrorBody> {
        let (service, name) = (self.service, &self.account.name);
        let (counters, mut is_fresh, mut joins) = (&service.metrics.outbound.wechat, false, true);
        loop {
            let (link, now_ms) = (self.link().await?, service.cluster().unix_ms());
            let follower = Follower::of(link.as_ref());
            let user = link.as_ref().and_then(|link| link.user.clone());
            let (Some(user), Some((_, until_ms))) = (user, follower.allowance(now_ms)) else {
                self.watch(None);
                return self.expire_tombstone(link, &follower, now_ms).await;
            };
            // Before the queue is read, so that nothing after that is missed.
            self.watch(Some(&user));
            let (reader, account, device) =
                (user.clone(), self.account.user.clone(), self.device.clone());
            let read = service.reads.view(move |view| {
                let is_suspended = view.access(&reader)?.suspended_at_ms.is_some();
                let Some(record) = view.device(&reader, &device)?.filter(|_| !is_suspended) else {
                    return Ok(None);
                };
                let backlog = Backlog::read(view, (&reader, &account), record.cursor, now_ms)?;
                Ok(Some((record.cursor, backlog, view.streams_of(&reader)?)))
            });
            let Some((cursor, backlog, streams)) = read.await? else {
                return Ok(Next::After(SUSPENDED_POLL_INTERVAL, Vec::new()));
            };
            let Some(reply) = backlog.next(follower.partial, joins) else {
                if backlog.last > cursor {
                    let (device, seq) = (self.device.clone(), backlog.last);
                    let done = service
                        .propose(Command::Acknowledge { user, device, seq }, service.deadline())
                        .await;
                    let index = done.map_err(|why| submit_error(&why))?.index;
                    service.reads.wait(index, service.deadline()).await?;
                }
                if backlog.more {
                    continue;
                }
                return Ok(Next::After(Duration::from_millis(until_ms - now_ms), streams));
            };
            // A recall, or a pause, that was acknowledged must count. A former leader stops here.
            if !std::mem::take(&mut is_fresh) {
                service.read_barrier().await?;
                if !service.leads()
                    || Account::read(service, name).ok().as_ref() != Some(self.account)
                {
                    return Ok(Next::Failed(Duration::ZERO, self.strikes));
                }
                is_fresh = true;
                continue;
            }
            let Reply { piece: chunk, is_joined, cursor, partial } = reply;
            let result = match &chunk {
                Some(chunk) => self.send(&user, chunk).await,
                None => Ok(()),
            };
            let (mut held, mut is_stuck) = (result.as_ref().err().and_then(Failure::holds), false);
            if chunk.is_some() {
                let failure =
                    result.as_ref().err().filter(|_| held.is_none_or(|it| it == Held::Unreachable));
                self.monitor.device("replies", self.device, failure.map(Failure::problem));
            }
            let outcome = match &result {
                Ok(()) if chunk.is_none() => {
                    *self.monitor.last_error.lock() =
                        Some("a message had neither text nor files".to_owned());
                    "dropped"
                }
                Ok(()) => "delivered",
                Err(_) if held.is_some() => "held",
                Err(why)
                    if why.is_transient()
                        || !why.is_content_error() && self.strikes + 1 < MAX_ATTEMPTS =>
                {
                    counters.add(name, "failed", 1);
                    return Ok(Next::Failed(
                        why.pause(),
                        self.strikes + u32::from(!why.is_transient()),
                    ));
                }
                // One refused text must not take the others with it.
                Err(_) if is_joined => {
                    joins = false;
                    continue;
                }
                Err(why) if why.is_content_error() || follower.is_stuck => {
                    joins = true;
                    "dropped"
                }
                Err(_) => {
                    (held, is_stuck) = (Some(Held::Unreachable), true);
                    "held"
                }
            };
            counters.add(name, outcome, 1);
            self.strikes = 0;
            let is_spent = result.is_ok() && chunk.is_some();
            let change = |now: &mut Follower, is_same_user: bool| {
                now.is_stuck = is_stuck && is_same_user;
                if let Some(why) = held {
                    // Otherwise the follower has written since, which WeChat may not have known yet.
                    if now.opened == follower.opened {
                        now.hold(why);
                    }
                    return 0;
                }
                if is_spent {
                    now.spend(now_ms);
                }
                now.partial = partial.filter(|_| is_same_user);
                if is_same_user { cursor } else { 0 }
            };
            self.record(&user, follower.recorded, change).await?;
        }
    }

    async fn send(&mut self, user: &UserId, chunk: &ReplyPart) -> Result<(), Failure> {
        let service = self.service;
        let api = service.api(self.account)?;
        let openid = self.account.openid(self.device).unwrap_or_default();
        let text = match chunk {
            ReplyPart::Text(text) => text.clone(),
            ReplyPart::Picture(file, conversation, seq) => {
                let permit = service.uploads.acquire_many(file.size as u32).await;
                let bytes = service
                    .read_file(user, file.id, Holder::Message(conversation.clone(), *seq))
                    .await;
                let uploaded = match bytes {
                    Ok(bytes) => api
                        .upload(file.content_type.trim_start_matches("image/"), &bytes)
                        .await
                        .map(Some),
                    Err(why) if why.retry => Err(Failure::of_cluster(why)),
                    Err(_) => Ok(None),
                };
                drop(permit);
                let problem = uploaded.as_ref().err().map(Failure::problem);
                self.monitor.device("uploads", self.device, problem);
                match uploaded {
                    Ok(Some(id)) => {
                        return api.send(openid, "image", json!({ "media_id": id })).await;
                    }
                    Err(why) if !why.pause().is_zero() => return Err(why),
                    Err(why)
                        if !why.is_content_error() && self.strikes + 1 < MAX_UPLOAD_ATTEMPTS =>
                    {
                        self.strikes += u32::from(why.is_transient());
                        return Err(why);
                    }
                    _ => placeholder(file),
                }
            }
        };
        api.send(openid, "text", json!({ "content": text })).await
    }

    /// Records the result of a reply to `user`, once, however the link has changed since. `change` returns the cursor.
    /// It insists while this node leads, since giving up means sending the reply again.
    async fn record(
        &self,
        user: &UserId,
        recorded: u64,
        change: impl Fn(&mut Follower, bool) -> u64,
    ) -> Result<(), ErrorBody> {
        let service = self.service;
        loop {
            let attempt = async {
                let expected = self.link().await?;
                let (mut follower, owner) = (
                    Follower::of(expected.as_ref()),
                    expected.as_ref().and_then(|it| it.user.clone()),
                );
                if owner.is_none() || follower.recorded != recorded {
                    return Ok(());
                }
                let cursor = change(&mut follower, owner.as_ref() == Some(user));
                follower.recorded += 1;
                self.swap(expected, Some(follower.link(owner)), cursor).await
            };
            match attempt.await {
                Err(why) if why.retry && service.leads() => {
                    if service.read_barrier().await.is_err() {
                        sleep(RETRY_DELAY).await;
                    }
                }
                result => return result,
            }
        }
    }

    /// Removes the link of one who has unsubscribed, once it is time.
    async fn expire_tombstone(
        &self,
        link: Option<Link>,
        follower: &Follower,
        now_ms: u64,
    ) -> Result<Next, ErrorBody> {
        match follower.left_at_ms.map(|at_ms| (at_ms + TOMBSTONE_TTL_MS).saturating_sub(now_ms)) {
            None => Ok(Next::Nothing),
            Some(0) => self.swap(link, None, 0).await.map(|()| Next::Nothing),
            Some(ms) => Ok(Next::After(Duration::from_millis(ms), Vec::new())),
        }
    }

    async fn swap(
        &self,
        expected: Option<Link>,
        link: Option<Link>,
        cursor: u64,
    ) -> Result<(), ErrorBody> {
        let (service, device) = (self.service, self.device.clone());
        let command =
            Command::Link(Box::new(Linking { device, expected, link, cursor, message: None }));
        match service.propose(command, service.deadline()).await {
            Ok(done) => service.reads.wait(done.index, service.deadline()).await,
            Err(why @ SubmitError::Rejected(Rejection::Changed)) => Err(submit_error(&why)),
            Err(why) => {
                sleep(RETRY_DELAY).await;
                Err(submit_error(&why))
            }
        }
    }
}
