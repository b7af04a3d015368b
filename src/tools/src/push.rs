//! `roost push`: the built-in senders of push notifications.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand, ValueEnum};
use reqwest::Method;
use roost_api::Deleted;
use roost_api::push::{
    NewSender, Pause, PushTest, PushTested, SENDER_PATH, SENDER_PAUSE_PATH, SENDER_TEST_PATH,
    SENDERS_PATH, Sender, SenderKind, SenderSet, Senders,
};
use roost_config::{path_parser, read_text};
use serde_json::Value;

use super::output::{name, note, pretty_json, say, text};
use super::status::failures;
use super::survey::Answer;
use super::target::{Inquiry, Target};

/// Manage the senders of push notifications: Web Push, APNs and FCM
///
/// A sender notifies the devices whose push token names it as their `service`. Any node accepts these commands.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost push set web --kind web-push --subject mailto:ops@shop.example --preview
  roost push set ios --kind apns --key AuthKey_ABC123DEFG.p8 --key-id ABC123DEFG --team-id DEF123GHIJ --topic com.shop.app
  roost push set android --kind fcm --service-account service-account.json
  roost push test ios --user bob
  roost push status")]
pub struct Push {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create a sender, or replace its settings; a Web Push sender's public key is printed
    Set(Box<Set>),
    /// Send a test notification, and show what the push service answers
    Test {
        #[command(flatten)]
        sender: Named,
        /// Send it to this user's devices
        #[arg(long, value_name = "USER", required_unless_present = "push_token")]
        user: Option<String>,
        /// Only to this device
        #[arg(long, value_name = "DEVICE", requires = "user")]
        device: Option<String>,
        /// Send it to this push token instead
        #[arg(long, value_name = "TOKEN", conflicts_with = "user")]
        push_token: Option<String>,
    },
    /// Show the senders, with their progress and errors
    Status(Inquiry),
    /// Stop sending; notifications wait for up to an hour
    Pause(Named),
    /// Send again, also after a restore
    Resume(Named),
    /// Remove a sender with its credentials
    Remove(Named),
}

#[derive(Debug, Args)]
struct Named {
    /// The sender's name
    name: String,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Kind {
    /// Browsers
    #[value(alias = "web_push", alias = "webpush")]
    WebPush,
    /// Apple Push Notification service
    Apns,
    /// Firebase Cloud Messaging
    Fcm,
}

#[derive(Debug, Args)]
struct Set {
    #[command(flatten)]
    sender: Named,
    /// The push service
    #[arg(long)]
    kind: Kind,
    /// Show the names of the message's sender and conversation
    #[arg(long)]
    context: bool,
    /// Show these, and the start of the text
    #[arg(long)]
    preview: bool,
    /// What a notification says without a preview [default: New message]
    #[arg(long, value_name = "TEXT")]
    text: Option<String>,
    /// APNs: the .p8 file. Web Push: a VAPID private key in PEM or base64url [default: the sender's, or a new one]
    // A key in place of its file begins with hyphens, and would be printed as an unknown flag.
    #[arg(long, value_name = "FILE", value_parser = path_parser(), allow_hyphen_values = true)]
    key: Option<PathBuf>,
    /// Web Push: a mailto: or https: URL at which push services reach you
    #[arg(long, value_name = "URL")]
    subject: Option<String>,
    /// Web Push: the only hosts that subscriptions may name; *.example.com includes all below it [default: those of
    /// Chrome, Edge, Firefox and Safari]
    #[arg(long, value_name = "HOST,…", value_delimiter = ',')]
    hosts: Option<Vec<String>>,
    /// Web Push: let these hosts have private addresses
    #[arg(long)]
    allow_private: bool,
    /// APNs: the key's ID
    #[arg(long, value_name = "ID")]
    key_id: Option<String>,
    /// APNs: your team's ID
    #[arg(long, value_name = "ID")]
    team_id: Option<String>,
    /// APNs: the app's bundle ID
    #[arg(long, value_name = "ID")]
    topic: Option<String>,
    /// APNs: use the development environment
    #[arg(long)]
    sandbox: bool,
    /// FCM: the service account's JSON file
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    service_account: Option<PathBuf>,
    /// FCM: do not ask Google whether the credentials work
    #[arg(long)]
    skip_check: bool,
    /// APNs and FCM: another base URL than the vendor's
    #[arg(long, value_name = "URL")]
    url: Option<String>,
}

impl Push {
    /// Runs the command.
    pub async fn run(self) -> anyhow::Result<()> {
        match self.action {
            Action::Set(set) => set.run().await?,
            Action::Test { sender, user, device, push_token } => {
                let (api, test) =
                    (sender.target.api()?, PushTest { user, device, token: push_token });
                let PushTested { results } =
                    api.submit(Method::POST, &SENDER_TEST_PATH.fill([&sender.name]), &test).await?;
                for result in &results {
                    let device = result.device.as_deref().map(|id| format!("{}  ", name(id)));
                    let device = device.unwrap_or_default();
                    say!("{device}{}", text(result.error.as_deref().unwrap_or("accepted")));
                }
                if results.iter().any(|result| result.error.is_some()) {
                    bail!("the push service did not accept the notification");
                }
            }
            Action::Status(Inquiry { json, target }) => {
                let senders: Senders = target
                    .at_leader(SENDERS_PATH, |it: &Senders| it.leader == Some(it.node))
                    .await?;
                if json {
                    return pretty_json(&senders);
                }
                let answers = target.survey().await?;
                senders.senders.iter().for_each(|sender| show(sender, &answers));
            }
            Action::Pause(sender) => sender.pause(true).await?,
            Action::Resume(sender) => sender.pause(false).await?,
            Action::Remove(sender) => {
                let path = SENDER_PATH.fill([&sender.name]);
                sender.target.api()?.fetch::<Deleted>(Method::DELETE, &path).await?;
            }
        }
        Ok(())
    }
}

impl Named {
    async fn pause(&self, paused: bool) -> anyhow::Result<()> {
        let path = SENDER_PAUSE_PATH.fill([&self.name]);
        self.target.api()?.submit::<Pause>(Method::PUT, &path, &Pause { paused }).await.map(drop)
    }
}

impl Set {
    async fn run(self) -> anyhow::Result<()> {
        let read = |flag: &str, path: &Path| {
            // The path is not shown, in case the secret itself was passed by mistake.
            read_text(path)
                .map(|text| text.to_string())
                .with_context(|| format!("cannot read the file of --{flag}"))
        };
        let request = NewSender {
            kind: match self.kind {
                Kind::WebPush => SenderKind::WebPush,
                Kind::Apns => SenderKind::Apns,
                Kind::Fcm => SenderKind::Fcm,
            },
            context: self.context,
            preview: self.preview,
            text: self.text,
            key: self.key.map(|path| read("key", &path)).transpose()?,
            subject: self.subject,
            hosts: self.hosts,
            allow_private: self.allow_private,
            key_id: self.key_id,
            team_id: self.team_id,
            topic: self.topic,
            sandbox: self.sandbox,
            service_account: self
                .service_account
                .map(|path| read("service-account", &path))
                .transpose()?
                .map(Value::String),
            url: self.url,
            skip_check: self.skip_check,
        };
        let path = SENDER_PATH.fill([&self.sender.name]);
        let set: SenderSet = self.sender.target.api()?.submit(Method::PUT, &path, &request).await?;
        if let Some(why) = &set.unchecked {
            note!("the credentials are stored, but could not be checked: {}", text(why));
        }
        set.public_key.iter().for_each(|key| say!("{key}"));
        Ok(())
    }
}

fn show(sender: &Sender, answers: &[Answer]) {
    let failures = failures(answers, "push", &sender.name);
    let Sender { waiting, delivered, failed, dropped, removed, .. } = sender;
    let state = match (&sender.paused, sender.kind) {
        (Some(why), _) => format!("paused: {}", text(why)),
        (_, None) => "incomplete: set it again".to_owned(),
        _ if sender.credentials_rejected => "its credentials are rejected".to_owned(),
        _ if !failures.is_empty() => "failing".to_owned(),
        _ => "running".to_owned(),
    };
    say!("{}  {}  {state}", name(&sender.name), sender.kind.map_or("", SenderKind::as_str));
    say!(
        "  {delivered} delivered, {waiting} waiting, {failed} failed attempts, {dropped} dropped, {removed} dead tokens removed"
    );
    failures.iter().for_each(|failure| say!("  {failure}"));
    sender.last_error.iter().for_each(|why| say!("  last error: {}", text(why)));
    if let Some(key) = &sender.public_key {
        say!("  public key: {}\n  hosts: {}", name(key), text(&sender.hosts.join(",")));
    }
}
