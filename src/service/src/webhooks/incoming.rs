//! Incoming webhooks: secret URLs that take what programs send to Slack's, and post it to one conversation as a bot.
//!
//! A URL ends with the webhook's ID and a random secret, of which only the hash is stored.

use std::collections::HashMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use roost_api::incoming::{
    BOT_KEY, HOOK_PATH, IncomingWebhook, IncomingWebhooks, NewIncomingWebhook,
};
use roost_api::{Deleted, usage};
use roost_protocol::limits::{MAX_MENTIONS, MAX_NAME_BYTES};
use roost_protocol::{ErrorBody, ErrorCode, Profile, SendMessage, Target, build};
use roost_storage::Fault;
use roost_storage::bots::FullAnswer;
use roost_storage::command::{Attempt, Command, Condition, Rejection};
use roost_storage::messages::{self, PostRequest};
use roost_storage::model::{ConversationId, UserId, WebhookId};
use roost_storage::store::{MetadataKey, View};
use roost_storage::users::UserKind;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, error, field, submit_error};
use crate::limits::check_text;
use crate::policies::rates::{Allowance, Allowances};
use crate::profiles::stored::encode_profile;
use crate::requests::backend::unique_key;
use crate::requests::caller::Caller;
use crate::settings::{active, decode, metadata_command};
use crate::{Admin, Service, profiles};

/// The stored record.
#[derive(Serialize, Deserialize)]
struct Stored {
    conversation: ConversationId,
    created_at_ms: u64,
    secret_hash: String,
    /// At a site, which creates no users: the person as whom it posts, and its own name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    person: Option<(UserId, String)>,
}

/// Why a post is refused.
#[derive(Debug)]
pub enum Refusal {
    /// The URL is wrong, or was revoked.
    UnknownUrl,
    InvalidPayload,
    NoText,
    Other(ErrorBody),
}

impl From<ErrorBody> for Refusal {
    fn from(why: ErrorBody) -> Self {
        Self::Other(why)
    }
}

/// A webhook whose secret a request has shown.
pub struct Opened {
    bot: UserId,
    conversation: ConversationId,
    person: Option<(UserId, String)>,
    /// That it was not revoked since.
    condition: Condition,
}

fn hash(secret: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(secret))
}

fn described(view: &View<'_>, id: &WebhookId, stored: &Stored) -> Result<IncomingWebhook, Fault> {
    let profile = id.as_str().parse().map_or(Ok(None), |bot| profiles::shown(view, &bot))?;
    let (user, name) = stored.person.clone().unzip();
    Ok(IncomingWebhook {
        user: user.map(|it| it.to_string()),
        id: id.to_string(),
        conversation_name: view.conversation(&stored.conversation)?.and_then(|it| it.name),
        conversation: stored.conversation.to_string(),
        name: name.or(profile.and_then(|it| it.name).map(Into::into)).unwrap_or_default(),
        created_at_ms: stored.created_at_ms,
        url: None,
    })
}

impl Service {
    /// All incoming webhooks, without their secrets.
    pub async fn incoming_webhooks(&self, _: &Admin) -> Result<IncomingWebhooks, ErrorBody> {
        self.read_barrier().await?;
        let found = self.reads.view(|view| {
            let all = view.incoming_webhooks(None, usize::MAX)?.into_iter();
            all.filter_map(|(id, record)| Some(described(view, &id, &decode(Some(&record))?)))
                .collect()
        });
        Ok(IncomingWebhooks { webhooks: found.await? })
    }

    /// Creates an incoming webhook with its bot. `default_url` applies if no address for sign-ins is configured.
    pub async fn create_incoming_webhook(
        &self,
        _: &Admin,
        request: NewIncomingWebhook,
        default_url: String,
    ) -> Result<IncomingWebhook, ErrorBody> {
        let conversation = field("conversation", conversation_id(&request.conversation))?;
        let name = request.name.trim();
        check_text("name", Some(name), MAX_NAME_BYTES)?;
        if !roost_search::is_visible_name(name) {
            return Err(bad_request("`name` is empty"));
        }
        self.read_barrier().await?;
        let record = self.reads.read_inline(|view| view.conversation(&conversation))?;
        let Some(record) = record.filter(|_| !conversation.is_direct()) else {
            return Err(error(ErrorCode::NotFound, "group or channel not found"));
        };
        let person = self.person_for_hook(request.user.as_deref(), &conversation)?;
        let id = format!("hook-{:012x}", rand::random::<u64>() >> 16);
        let (bot, hook) =
            (UserId::new(&id).expect("a short ID"), WebhookId::new(&id).expect("a short ID"));
        let secret = URL_SAFE_NO_PAD.encode(rand::random::<[u8; 24]>());
        let person = person.map(|user| (user, name.to_owned()));
        let stored = Stored {
            conversation,
            created_at_ms: self.unix_ms(),
            secret_hash: hash(&secret),
            person,
        };
        let profile = encode_profile(&build!(Profile { name: Some(name.into()) }));
        // First, since the limit may refuse it. Nobody knows the secret before the bot exists.
        self.commit(metadata_command(MetadataKey::IncomingWebhook(hook), Some(&stored))?).await?;
        if stored.person.is_none() {
            self.commit(Command::SetKind { user: bot.clone(), kind: Some(UserKind::Bot) }).await?;
            self.commit(Command::SetMetadata {
                about: MetadataKey::User(bot),
                value: Some(profile),
            })
            .await?;
        }
        let base = active::load(self)?.sign_in_url.clone().unwrap_or(default_url);
        Ok(IncomingWebhook {
            url: Some(base + &HOOK_PATH.fill([&format!("{id}.{secret}")])),
            id,
            conversation: request.conversation,
            conversation_name: record.name,
            name: name.to_owned(),
            user: request.user,
            created_at_ms: stored.created_at_ms,
        })
    }

    /// The person as whom a new webhook posts; `None` unless this cluster is a site.
    fn person_for_hook(
        &self,
        user: Option<&str>,
        id: &ConversationId,
    ) -> Result<Option<UserId>, ErrorBody> {
        let user = field("user", user.map(user_id).transpose())?;
        let problem = self.reads.read_inline(|view| {
            Ok(match (&user, view.is_site()?) {
                (None, false) => None,
                (Some(_), false) => Some("only a site's webhook posts as a `user`"),
                (None, true) => {
                    Some("a site's webhook posts as a member; name that `user` with `--as`")
                }
                (Some(user), true) if view.is_stranger(user)? => {
                    Some("this user is not one of the site's people")
                }
                (Some(user), true) => {
                    view.role_of(user, id)?.is_none().then_some("this user is not a member")
                }
            })
        })?;
        problem.map_or(Ok(user), |problem| Err(bad_request(problem)))
    }

    /// Revokes an incoming webhook. Its messages keep their name.
    pub async fn revoke_incoming_webhook(&self, _: &Admin, id: &str) -> Result<Deleted, ErrorBody> {
        let missing = || error(ErrorCode::NotFound, "incoming webhook not found");
        let about = MetadataKey::IncomingWebhook(id.parse().map_err(|_| missing())?);
        self.read_barrier().await?;
        self.reads.metadata(&about)?.ok_or_else(missing)?;
        let applied = self.commit(Command::SetMetadata { about, value: None }).await?.index;
        Ok(Deleted { deleted: true, applied })
    }

    /// Checks the last part of a webhook's URL and its rate, before the body is read.
    pub async fn open_hook(&self, token: &str) -> Result<Opened, Refusal> {
        let (id, secret) = token.split_once('.').ok_or(Refusal::UnknownUrl)?;
        let (Ok(bot), Ok(id)) = (UserId::new(id), WebhookId::new(id)) else {
            return Err(Refusal::UnknownUrl);
        };
        let about = MetadataKey::IncomingWebhook(id);
        self.await_start().await;
        if self.reads.metadata(&about)?.is_none() {
            // It may have been created at another node.
            self.read_barrier().await?;
        }
        let value: Option<Bytes> = self.reads.metadata(&about)?;
        let stored = decode::<Stored>(value.as_ref()).filter(|it| it.secret_hash == hash(secret));
        let Stored { conversation, person, created_at_ms, .. } =
            stored.ok_or(Refusal::UnknownUrl)?;
        let sender = person.as_ref().map_or(&bot, |(user, _)| user);
        let is_stopped = self.reads.read_inline(|view| {
            Ok(view.access(sender)?.is_locked_out(self.unix_ms())
                || view.deleted_to_ms(sender)? >= Some(created_at_ms)
                || view.is_stranger(sender)?)
        })?;
        if is_stopped {
            return Err(Refusal::UnknownUrl);
        }
        self.rate_limiters.take_fixed(&bot, Allowance::HookPosts)?;
        Ok(Opened { bot, conversation, person, condition: Condition::Metadata { about, value } })
    }

    /// Posts a payload in Slack's format. It cannot choose another conversation, name or picture.
    pub async fn post_to_hook(&self, hook: Opened, payload: &str) -> Result<(), Refusal> {
        let payload = roost_slack::parse(payload)
            .ok()
            .filter(Value::is_object)
            .ok_or(Refusal::InvalidPayload)?;
        let text = roost_slack::text_of(&payload, true, &HashMap::new());
        if text.body.trim().is_empty() {
            return Err(Refusal::NoText);
        }
        let demand = Allowance::HookBytes.times(text.body.len() as u64);
        self.rate_limiters.take(
            (&hook.bot, &mut Allowances::default()),
            &usage::UserLimits::default(),
            &[demand],
            Instant::now(),
        )?;
        let mentions = text.mentions.iter().filter(|id| UserId::new(id).is_ok()).take(MAX_MENTIONS);
        let (person, name) = hook.person.unzip();
        let send = build!(SendMessage {
            target: Target::Conversation(hook.conversation.as_str().into()),
            client_id: unique_key(),
            mentions: mentions.map(Into::into).collect(),
            mention_all: text.mentions_all,
            content_type: text.content_type().map(Into::into),
            body: text.body.into()
        });
        let (caller, settings) = (Caller::Backend { is_privileged: true }, active::load(self)?);
        let (user, target) = match person {
            Some(user) => (user, messages::Target::Conversation(hook.conversation)),
            None => (hook.bot, messages::Target::Announcement(hook.conversation)),
        };
        let FullAnswer { answer, mut extras } =
            self.check_send(caller, &user, send, &settings).await?;
        extras.data.extend(name.map(|name| (BOT_KEY.into(), name.into())));
        let attempt = Attempt(rand::random());
        let payload = PostRequest::Message {
            target,
            body: answer.body,
            content_type: answer.content_type,
            ttl_ms: None,
            extras,
        };
        let post =
            Command::Post { user, client_id: answer.client_id, attempt, asked: None, payload };
        match self.submit(post.only_if(hook.condition), self.deadline()).await {
            Ok(_) => Ok(()),
            Err(roost_cluster::SubmitError::Rejected(Rejection::Changed)) => {
                Err(Refusal::UnknownUrl)
            }
            Err(why) => Err(submit_error(&why).into()),
        }
    }
}
