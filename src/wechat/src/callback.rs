//! WeChat's callbacks: each is stored once, as a direct message from the follower's user to the account's.
//!
//! A retry may reach any node, also after the follower was bound to another user. So the message is sent in the command
//! that records the callback in the follower's link, on the condition that the link is the one that was read.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use data_encoding::HEXLOWER;
use roost_api::wechat::WeChatQuery;
use roost_cluster::{SubmitError, host};
use roost_outbound::{Problem, Scope};
use roost_protocol::{ErrorBody, ErrorCode, SendMessage, Target, build};
use roost_storage::bots::FullAnswer;
use roost_storage::command::{Attempt, Command, Condition, Rejection, Reply};
use roost_storage::model::{DeviceId, UserId};
use roost_storage::wechat::{Link, Linking, Relayed};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, sleep_until};

use super::account::Account;
use super::fields::Fields;
use super::follower::{Follower, ReplyTrigger};
use super::media::Source;
use super::{compose, envelope};
use crate::WeChat;
use crate::needs::errors::{bad_request, error, submit_error};
use crate::needs::messages::send::validate;
use crate::needs::outbound::WECHAT;
use crate::needs::requests::caller::Caller;
use crate::needs::requests::shares::Sender;
use crate::needs::settings::active::{self, Active};

/// The media type of a message whose body is a callback's fields.
const CONTENT_TYPE: &str = "application/vnd.wechat+json";
/// WeChat retries a callback that has no response after five seconds, and no other.
const RETRIED_AFTER: Duration = Duration::from_millis(5_500);
/// How long to retry a callback that the cluster rejects.
const RETRY_TIMEOUT: Duration = Duration::from_secs(4);
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// The fields that every ID covers, or that say nothing of the event.
const COMMON_FIELDS: [&str; 7] =
    ["ToUserName", "FromUserName", "CreateTime", "MsgType", "Event", "EventKey", "Encrypt"];

/// A callback that was verified.
struct Callback {
    device: DeviceId,
    /// The follower's user unless another is bound.
    own: UserId,
    /// Stable across retries.
    id: [u8; 16],
    /// When it happened, in seconds by WeChat's clock.
    created_s: u64,
    kind: String,
    /// The name of an event, in lower case; empty for a message.
    event: String,
    fields: Fields,
}

impl Callback {
    fn of(account: &Account, fields: Fields) -> Result<Self, ErrorBody> {
        let text = |name| fields.text(name).map(|text| text.trim().to_owned());
        let required =
            |name| text(name).ok_or_else(|| bad_request(format!("the callback has no `{name}`")));
        let (device, own) = account.follower(&required("FromUserName")?)?;
        let (kind, created) = (required("MsgType")?, required("CreateTime")?);
        let created_s = created.parse().map_err(|_| bad_request("`CreateTime` is not a number"))?;
        let event =
            if kind == "event" { required("Event")?.to_ascii_lowercase() } else { String::new() };
        // A `MsgId` is not unique among followers, and several events may share a second.
        let names = match text("MsgId") {
            Some(id) if event.is_empty() => json!([device, id]),
            id => {
                let names =
                    json!([device, id, created, kind, event, text("EventKey"), text("MsgID")]);
                // Without other fields, nodes of earlier releases derive the same ID.
                let rest =
                    fields.0.iter().filter(|(name, _)| !COMMON_FIELDS.contains(&name.as_str()));
                let rest: BTreeMap<_, _> = rest.collect();
                if rest.is_empty() { names } else { json!([names, rest]) }
            }
        };
        let id = Sha256::digest(names.to_string()).first_chunk().copied().unwrap_or_default();
        Ok(Self { device, own, id, created_s, kind, event, fields })
    }

    fn short_id(&self) -> u64 {
        u128::from_be_bytes(self.id) as u64
    }

    /// Whether the follower has unsubscribed. The backend must learn of that, since it must delete their data.
    fn is_unsubscribe(&self) -> bool {
        self.event == "unsubscribe"
    }

    fn trigger(&self) -> Option<ReplyTrigger> {
        match self.event.as_str() {
            "" => Some(ReplyTrigger::Message),
            "subscribe" | "scan" | "click" | "scancode_push" | "scancode_waitmsg" => {
                Some(ReplyTrigger::Event)
            }
            _ => None,
        }
    }

    /// The follower's link record after this callback. WeChat's retries arrive in any order.
    fn applied_to(&self, link: Option<&Link>, now_ms: u64) -> Option<Link> {
        let (mut follower, mut user) =
            (Follower::of(link), link.and_then(|link| link.user.clone()));
        follower.remember(self.short_id());
        let is_late = self.created_s < follower.changed_s;
        match self.trigger() {
            None if self.is_unsubscribe() && !is_late => {
                return Some(follower.left(self.created_s, now_ms).link(None));
            }
            Some(trigger) if user.is_some() || !is_late => {
                follower.open(trigger, now_ms);
                follower.left_at_ms = None;
                if self.event == "subscribe" {
                    follower.changed_s = follower.changed_s.max(self.created_s);
                }
                user.get_or_insert_with(|| self.own.clone());
            }
            // A first event that opens no window. Replies to it wait in the new device's queue.
            None if link.is_none() => user = Some(self.own.clone()),
            _ => drop(link?),
        }
        Some(follower.link(user))
    }
}

impl WeChat {
    /// Whether a request has WeChat's recent signature, as far as this node knows the account.
    pub fn is_from_wechat(&self, name: &str, query: &WeChatQuery) -> bool {
        Account::read(self, name)
            .and_then(|account| envelope::verify_query(&account, query, self.cluster().unix_ms()))
            .is_ok()
    }

    /// Tells the operator that a signed callback is lost.
    pub fn report_lost_callback(&self, name: &str, why: &str) {
        let remedy = "Compare the EncodingAESKey, AppID and mode with WeChat's console, and check the bridge's user and this node's clock";
        tracing::warn!(account = name, why, "a signed WeChat callback was refused");
        let problem =
            Problem::new(Scope::Settings, format!("a callback was refused: {why}"), remedy);
        self.health().of(WECHAT, name).request("callbacks", Some(problem));
    }

    /// Answers the request with which WeChat checks a callback URL.
    ///
    /// # Errors
    /// `not_found` for an unknown account, and `forbidden` for a wrong signature or timestamp.
    pub async fn echo_wechat(&self, name: &str, query: &WeChatQuery) -> Result<String, ErrorBody> {
        self.verified(name, |account| {
            envelope::verify_query(account, query, self.cluster().unix_ms())
        })
        .await?;
        query.echostr.clone().ok_or_else(|| bad_request("`echostr` is missing"))
    }

    /// Stores a callback. Success means that it is committed, or never will be.
    ///
    /// # Errors
    /// As [`echo_wechat`](Self::echo_wechat), and `bad_request` for what cannot be read. Any other error comes only after
    /// WeChat has stopped waiting, so that it retries.
    pub async fn receive_wechat(
        self: &Arc<Self>,
        name: &str,
        query: &WeChatQuery,
        body: &[u8],
    ) -> Result<(), ErrorBody> {
        let (started, counts) = (Instant::now(), &self.metrics.outbound.callbacks);
        let open = |account: &Account| {
            Callback::of(account, envelope::open(account, query, body, self.cluster().unix_ms())?)
        };
        let result = match self.verified(name, open).await {
            Ok(callback) => {
                // A task, since WeChat may close this request first.
                let (service, name, (sender, receiver)) =
                    (Arc::clone(self), name.to_owned(), oneshot::channel());
                host::spawn(
                    async move { drop(sender.send(store(&service, &name, &callback).await)) },
                );
                receiver.await.unwrap_or_else(|_| Err(submit_error(&SubmitError::Stopped)))
            }
            Err(why) if why.retry => Err(why),
            Err(why) => {
                // Unknown account names must not become metric labels.
                if why.code != ErrorCode::NotFound {
                    counts.add(name, "invalid", 1);
                    if envelope::was_signed(query, body, &why) {
                        self.report_lost_callback(name, &why.message);
                    }
                }
                return Err(why);
            }
        };
        if result.is_err() {
            sleep_until(started + RETRIED_AFTER).await;
        }
        result
    }

    /// Checks a request with an account's settings; with the newest ones, if this node's refuse it.
    async fn verified<T>(
        &self,
        name: &str,
        check: impl Fn(&Account) -> Result<T, ErrorBody>,
    ) -> Result<T, ErrorBody> {
        if let Ok(passed) = Account::read(self, name).and_then(|account| check(&account)) {
            return Ok(passed);
        }
        self.read_barrier().await?;
        check(&Account::read(self, name)?)
    }
}

/// Stores a callback, and counts the outcome.
async fn store(service: &Arc<WeChat>, name: &str, callback: &Callback) -> Result<(), ErrorBody> {
    let mut storing = CallbackWriter { service, name, callback, is_fresh: false, message: None };
    let mut retry_until = None;
    let result = loop {
        match storing.attempt().await {
            Ok(Some(outcome)) => break Ok(outcome),
            Ok(None) => {}
            Err(why)
                if why.retry
                    && Instant::now()
                        < *retry_until.get_or_insert(Instant::now() + RETRY_TIMEOUT) =>
            {
                sleep(RETRY_DELAY).await;
            }
            Err(why) => break Err(why),
        }
        if let Err(why) = service.read_barrier().await {
            break Err(why);
        }
        storing.is_fresh = true;
    };
    // Prometheus sees no increase in a series that begins with one.
    service.metrics.outbound.callbacks.add(name, "uncommitted", 0);
    service.metrics.outbound.callbacks.add(
        name,
        result.as_ref().map_or("uncommitted", |outcome| outcome),
        1,
    );
    if result != Ok("refused") {
        let uncommitted = |why: &ErrorBody| {
            let why = format!("a callback was not committed: {}", why.message);
            Problem::new(
                Scope::Request,
                why,
                "See the cluster's other warnings. WeChat retries only three times",
            )
        };
        service
            .health()
            .of(WECHAT, name)
            .request("callbacks", result.as_ref().err().map(uncommitted));
    }
    if let Err(why) = &result {
        tracing::warn!(account = name, why = why.message, "a WeChat callback was not committed");
    }
    result.map(drop)
}

/// A sender, and a version of the settings.
type PreparedFor = (UserId, Option<u64>);

struct CallbackWriter<'a> {
    service: &'a Arc<WeChat>,
    name: &'a str,
    callback: &'a Callback,
    /// Whether this node has had a read barrier since the callback came.
    is_fresh: bool,
    /// The message, once it is prepared; `None` inside if it was refused.
    message: Option<(PreparedFor, Option<Relayed>)>,
}

impl CallbackWriter<'_> {
    /// The outcome; `None` to decide again on the newest state.
    async fn attempt(&mut self) -> Result<Option<&'static str>, ErrorBody> {
        let Self { service, callback, .. } = *self;
        let active = active::load(service)?;
        let account = Account::read(service, self.name)?;
        let (device, own, now_ms) =
            (callback.device.clone(), callback.own.clone(), service.cluster().unix_ms());
        let read = service.reads.view(move |view| {
            let link = view.link(&device)?;
            let user = link.as_ref().and_then(|link| link.user.clone());
            let is_deleted = user.is_none() && view.deletion(&own)?.is_some();
            let cursor =
                if user.is_none() { compose::first_cursor(view, &own, now_ms)? } else { 0 };
            let sender = user.unwrap_or(own);
            Ok((link, is_deleted, cursor, view.access(&sender)?.suspended_at_ms.is_some(), sender))
        });
        let (expected, is_deleted, cursor, is_suspended, sender) = read.await?;
        if Follower::of(expected.as_ref()).knows(callback.short_id()) {
            return Ok(Some("repeated"));
        }
        let is_ignored =
            (is_deleted || expected == Some(Link::default())) && callback.event != "subscribe";
        if is_ignored || is_suspended && !callback.is_unsubscribe() {
            return Ok(self.is_fresh.then_some("ignored"));
        }
        if is_deleted {
            // Refused while the deletion is under way.
            let restored = service.commit(Command::RestoreUser { user: sender }).await;
            return restored
                .map(|_| None)
                .map_err(|why| error(ErrorCode::NotAvailable, why.message));
        }
        let key = (sender, active.version);
        let message = match self.message.take().filter(|(known, _)| *known == key) {
            Some((_, message)) => message,
            None => self.prepare(&account, &active, &key.0).await?,
        };
        self.message = Some((key, message.clone()));
        let link = callback.applied_to(expected.as_ref(), service.cluster().unix_ms());
        let has_message = message.is_some();
        let is_to_other = message.as_ref().is_some_and(|it| it.sender != it.recipient);
        let linking = Linking { device: callback.device.clone(), expected, link, cursor, message };
        let command = match self.source().filter(|_| has_message) {
            Some(source) => Command::LinkWithMedia {
                linking: Box::new(linking),
                source: json!(source).to_string(),
            },
            None => Command::Link(Box::new(linking)),
        };
        let command = command.only_if(Condition::Settings(active.version.unwrap_or(0)));
        let (cost, deadline) = (service.cost(&command), service.share_deadline());
        let charge = service.budget().shares.wait(Sender::WeChat, cost, deadline).await;
        let _charge = charge.map_err(|why| submit_error(&why))?;
        match service.submit(command, service.deadline()).await.map(|done| done.reply) {
            Ok(Reply::Sent { duplicate, .. }) => {
                Ok(Some(if duplicate { "repeated" } else { "stored" }))
            }
            Ok(_) => Ok(Some("refused")),
            Err(SubmitError::Rejected(Rejection::Changed)) => Ok(None),
            Err(SubmitError::Rejected(_)) if !self.is_fresh => Ok(None),
            Err(SubmitError::Rejected(_)) if is_to_other && callback.is_unsubscribe() => {
                // The follower is blocked, so the account's user gets the event as a note to self.
                if let Some((_, Some(message))) = &mut self.message {
                    message.sender = message.recipient.clone();
                }
                Ok(None)
            }
            Err(SubmitError::Rejected(why)) if has_message => {
                // The follower is blocked, or the account's user deleted. WeChat's window opens all the same.
                if matches!(why, Rejection::Blocked(_)) {
                    let why = format!("a follower's message was refused: {why}");
                    *service.health().of(WECHAT, self.name).last_error.lock() = Some(why);
                } else {
                    service.report_lost_callback(self.name, &why.to_string());
                }
                self.message.iter_mut().for_each(|(_, message)| *message = None);
                Ok(None)
            }
            Err(why) => Err(submit_error(&why)),
        }
    }

    /// The callback as a message, after the filter; `None` if that refuses it.
    async fn prepare(
        &self,
        account: &Account,
        active: &Active,
        sender: &UserId,
    ) -> Result<Option<Relayed>, ErrorBody> {
        let Callback { id, kind, event, fields, .. } = self.callback;
        let (body, content_type) = match fields.text("Content").filter(|_| kind == "text") {
            Some(text) => (Bytes::from(text), None),
            None => (Value::from(fields.0.clone()).to_string().into(), Some(CONTENT_TYPE.into())),
        };
        let is_event = !event.is_empty();
        let send = build!(SendMessage {
            target: Target::User(account.user.clone().into()),
            client_id: format!("wx-{}", HEXLOWER.encode(id)).into(),
            body: body.into(),
            content_type,
            silent: is_event
        });
        if let Err(why) = validate(&send) {
            self.service.report_lost_callback(self.name, &why.message);
            return Ok(None);
        }
        match self.service.check_send(Caller::Bridge { is_event }, sender, send, active).await {
            Ok(FullAnswer { answer, extras }) => Ok(Some(Relayed {
                sender: sender.clone(),
                recipient: account.user.clone(),
                client_id: answer.client_id,
                attempt: Attempt(rand::random()),
                body: answer.body,
                content_type: answer.content_type,
                extras,
            })),
            Err(why) if why.retry => Err(why),
            Err(_) => Ok(None),
        }
    }

    fn source(&self) -> Option<Source> {
        Source::of(self.name, &self.callback.fields)
            .filter(|_| self.service.options.max_file_bytes > 0)
    }
}
