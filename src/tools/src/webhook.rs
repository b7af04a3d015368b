//! `roost webhook`: manages webhooks, and shows their delivery status.

use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use reqwest::Method;
use roost_api::Deleted;
use roost_api::webhooks::{
    NewWebhook, WEBHOOK_PATH, WEBHOOK_REPLAY_PATH, WEBHOOK_SECRET_PATH, WEBHOOKS_PATH,
    WebhookDrops, WebhookReplay, WebhookReplaying, WebhookSecret, WebhookSet, Webhooks,
};
use roost_cluster::host::unix_ms;
use serde_json::{Value, json};

use super::output::{name, pretty_json, say, text};
use super::target::{Inquiry, Target};

/// Manage webhooks, which deliver events to your backend or post to a conversation
///
/// Requests are signed according to the Standard Webhooks specification, arrive in order, and are retried until
/// they are accepted. Any node accepts these commands.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost webhook set shop https://shop.example/roost
  roost webhook set push http://10.0.0.9:8080/push --kinds message,recall
  roost webhook set helpdesk http://127.0.0.1:5000/bot --user helpdesk
  roost webhook status
  roost webhook replay shop
  roost webhook incoming create g-0-1 --name Monitoring")]
pub struct Webhook {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create or change a webhook; a new webhook's secret is printed once
    Set {
        /// The webhook's name
        id: String,
        /// The URL to deliver events to
        url: String,
        /// Make the webhook a bot: deliver what this user receives, and send its replies as this user
        #[arg(long, value_name = "USER")]
        user: Option<String>,
        /// The kinds of events to deliver [default: all]
        #[arg(long, value_name = "KIND,…", value_delimiter = ',')]
        kinds: Vec<String>,
        /// Pause delivery until the webhook is set again without this flag
        #[arg(long)]
        paused: bool,
        /// Drop this bot's replies to other bots once a chain of bot replies reaches this length; 0 for no limit
        /// [default: unchanged, initially 100]
        #[arg(long, value_name = "COUNT")]
        max_bot_chain: Option<u32>,
        #[command(flatten)]
        target: Target,
    },
    /// Show the webhooks, with their delivery progress and errors
    Status(Inquiry),
    /// Rotate a webhook's secret; requests are also signed with the previous one
    Secret {
        /// The webhook's name
        id: String,
        #[command(flatten)]
        target: Target,
    },
    /// Deliver all retained events again, or those after a feed cursor
    Replay {
        /// The webhook's name
        id: String,
        /// Start after this feed cursor, as returned by `GET /v1/events`
        #[arg(long, value_name = "PLACE")]
        after: Option<String>,
        #[command(flatten)]
        target: Target,
    },
    /// Manage secret URLs that post to a conversation, and take what programs send to Slack's
    #[command(subcommand)]
    Incoming(crate::incoming::Incoming),
    /// Remove a webhook
    Remove {
        /// The webhook's name
        id: String,
        #[command(flatten)]
        target: Target,
    },
}

impl Webhook {
    pub async fn run(self) -> anyhow::Result<()> {
        match self.action {
            Action::Set { id, url, user, kinds, paused, max_bot_chain, target } => {
                let request = NewWebhook { url, user, kinds, paused, max_bot_chain };
                let set: WebhookSet =
                    target.api()?.submit(Method::PUT, &WEBHOOK_PATH.fill([&id]), &request).await?;
                set.secret.iter().for_each(|secret| say!("{secret}"));
            }
            Action::Secret { id, target } => {
                let WebhookSecret { secret, .. } =
                    target.api()?.fetch(Method::POST, &WEBHOOK_SECRET_PATH.fill([&id])).await?;
                say!("{secret}");
            }
            Action::Replay { id, after, target } => {
                let (path, request) = (WEBHOOK_REPLAY_PATH.fill([&id]), WebhookReplay { after });
                target.api()?.submit::<WebhookReplaying>(Method::POST, &path, &request).await?;
            }
            Action::Remove { id, target } => {
                target.api()?.fetch::<Deleted>(Method::DELETE, &WEBHOOK_PATH.fill([&id])).await?;
            }
            Action::Incoming(incoming) => incoming.run().await?,
            Action::Status(Inquiry { json, target }) => status(&target, json).await?,
        }
        Ok(())
    }
}

/// Shows the webhooks from the leader, or from another node if it does not respond.
async fn status(target: &Target, as_json: bool) -> anyhow::Result<()> {
    let is_from_leader = |sent: &Value| sent["called_by"] == sent["node"];
    let mut sent = target.at_leader(WEBHOOKS_PATH, is_from_leader).await?;
    for hook in sent.get_mut("webhooks").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(Value::String(url)) = hook.get_mut("url") {
            *url = without_credentials(url);
        }
    }
    if as_json {
        // With exactly the fields that the node sent, whatever its release.
        return pretty_json(
            &json!({ "webhooks": sent["webhooks"], "called_by": sent["called_by"] }),
        );
    }
    let Webhooks { webhooks, .. } =
        serde_json::from_value(sent).context("invalid response from the node")?;
    for hook in webhooks {
        let behind = match hook.lag {
            Some(0) => "caught up".to_owned(),
            Some(lag) => format!("{lag} events behind"),
            None => "the node is installing a snapshot".to_owned(),
        };
        let seconds = hook.next_try_ms.map(|ms| ms.saturating_sub(unix_ms()).div_ceil(1_000));
        let [paused, error] = [&hook.paused, &hook.last_error].map(|why| why.as_deref().map(name));
        let state = match (paused, error, seconds) {
            (Some(why), ..) => format!("paused: {why}"),
            (_, Some(why), Some(seconds)) => format!("failing: {why}; next try in {seconds} s"),
            (_, Some(why), None) => format!("{behind}; {why}"),
            _ => behind,
        };
        say!("{}  {}  {state}", name(&hook.id), name(&hook.url));
        if let Some(WebhookDrops { count, last, at_ms }) = hook.dropped {
            let ago = Duration::from_secs(unix_ms().saturating_sub(at_ms) / 1_000);
            let last = text(&last);
            say!("  {count} dropped; the last {} ago: {last}", humantime::format_duration(ago));
        }
    }
    Ok(())
}

/// A receiver's URL for display. A user name without a password is usually a secret itself.
pub(crate) fn without_credentials(text: &str) -> String {
    let Ok(mut url) = reqwest::Url::parse(text) else { return text.to_owned() };
    let hidden = match (url.username(), url.password()) {
        (_, Some(_)) => url.set_password(Some("***")),
        ("", None) => Err(()),
        (_, None) => url.set_username("***"),
    };
    if hidden.is_ok() { url.into() } else { text.to_owned() }
}
