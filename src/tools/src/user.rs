//! `roost user`: signs out, suspends, deletes and exports users.

use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand, ValueEnum};
use reqwest::Method;
use roost_api::access::{SIGN_OUT_PATH, SUSPENSION_PATH};
use roost_api::accounts::{DELETION_PATH, Deletion, EXPORT_PATH, USER_PATH};
use roost_api::users::DEVICE_PATH;
use roost_storage::model::{DeviceId, UserId};
use serde_json::Value;
use tokio::time::sleep;

use super::output::{json_line, name, note, say};
use super::target::Target;
use super::{directory, files, invite, usage};

/// Poll interval of a deletion's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Invite, list, limit, sign out, suspend or delete users, and export their data
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost user invite ann --name \"Ann Lee\"     a link and a QR code for the chat page
  roost user list --name ann                 those whose name begins so
  roost user presence alice                  online, or when last seen
  roost user top                             those who cost most
  roost user limits alice user_rate=6000     more than the policy allows
  roost user sign-out alice --device phone   a lost phone
  roost user sign-out alice                  on all devices
  roost user suspend alice                   until `roost user unsuspend alice`
  roost user export alice > alice.jsonl      all that alice has or wrote
  roost user delete alice                    her messages stay, without her name
  roost user delete alice --messages remove
  roost user restore alice                   allow this user ID again")]
pub struct User {
    #[command(subcommand)]
    command: UserCommand,
}

#[derive(Debug, Subcommand)]
enum UserCommand {
    Invite(invite::Invite),
    List(directory::Users),
    Presence(directory::Presence),
    Top(usage::Top),
    Limits(usage::Limits),
    Delete(Delete),
    Restore(Restore),
    Export(Export),
    SignOut(SignOut),
    /// Suspend a user, which prevents them from connecting
    ///
    /// The user's connections are closed, and they get no notifications. Messages to them are kept.
    Suspend(Named),
    /// End a user's suspension
    Unsuspend(Named),
}

#[derive(Debug, Args)]
struct Named {
    /// The user ID
    user: UserId,
    #[command(flatten)]
    target: Target,
}

/// Revoke a user's tokens, on all devices or on one
///
/// Connections are closed and push tokens are removed. Tokens issued afterwards are valid.
#[derive(Debug, Args)]
struct SignOut {
    /// The user ID
    user: UserId,
    /// Sign out only this device, and remove it
    #[arg(long)]
    device: Option<DeviceId>,
    #[command(flatten)]
    target: Target,
}

/// Delete a user
///
/// Removes the user from all conversations, and deletes their devices, relations and queue. Their tokens are
/// refused from then on. The command waits for completion; if you interrupt it, the cluster finishes the deletion.
#[derive(Debug, Args)]
struct Delete {
    /// The user ID
    user: UserId,
    /// What happens to the user's messages
    #[arg(long, value_enum, default_value = "keep")]
    messages: Messages,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Messages {
    /// Keep them, without the user's name
    Keep,
    /// Recall them
    Remove,
}

/// Allow a deleted user's ID to be used again
///
/// No data is restored: the user starts empty.
#[derive(Debug, Args)]
struct Restore {
    /// The user ID
    user: UserId,
    #[command(flatten)]
    target: Target,
}

/// Export everything that a user has or wrote
///
/// Prints one JSON object per line, with a `kind`: user, device, relation, conversation, message, reactions, report.
#[derive(Debug, Args)]
struct Export {
    /// The user ID
    user: UserId,
    /// Also save the files of the user's messages and profile in this directory, each as ID-NAME
    #[arg(long, value_name = "DIR", value_parser = roost_config::path_parser())]
    files: Option<std::path::PathBuf>,
    #[command(flatten)]
    target: Target,
}

impl User {
    pub async fn run(self) -> anyhow::Result<()> {
        match self.command {
            UserCommand::Invite(invite) => invite.run().await,
            UserCommand::List(list) => list.run().await,
            UserCommand::Presence(presence) => presence.run().await,
            UserCommand::Top(top) => top.run().await,
            UserCommand::Limits(limits) => limits.run().await,
            UserCommand::Delete(delete) => delete.run().await,
            UserCommand::Restore(restore) => restore.run().await,
            UserCommand::Export(export) => export.run().await,
            UserCommand::SignOut(sign_out) => sign_out.run().await,
            UserCommand::Suspend(named) => named.suspension(Method::PUT, "is suspended").await,
            UserCommand::Unsuspend(named) => named.suspension(Method::DELETE, "may connect").await,
        }
    }
}

impl Delete {
    async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let fate = match self.messages {
            Messages::Keep => "keep",
            Messages::Remove => "remove",
        };
        let path = format!("{}?messages={fate}", USER_PATH.fill([&self.user]));
        let mut deletion: Deletion = api.fetch(Method::DELETE, &path).await?;
        let mut shown = None;
        while !deletion.done {
            if let Some(step) = deletion.step.filter(|step| shown.as_ref() != Some(step)) {
                note!("{step} …");
                shown = Some(step);
            }
            sleep(POLL_INTERVAL).await;
            deletion = api.fetch(Method::GET, &DELETION_PATH.fill([&self.user])).await?;
        }
        say!("{} is deleted", name(self.user.as_str()));
        Ok(())
    }
}

impl SignOut {
    async fn run(self) -> anyhow::Result<()> {
        let (method, path, location) = match self.device.as_ref().map(DeviceId::as_str) {
            Some(id) => {
                (Method::DELETE, DEVICE_PATH.fill([&self.user, &id]) + "?revoke=true", name(id))
            }
            None => (Method::POST, SIGN_OUT_PATH.fill([&self.user]), "all devices".into()),
        };
        self.target.api()?.execute(method, &path).await?;
        say!("{} is signed out on {location}", name(self.user.as_str()));
        Ok(())
    }
}

impl Named {
    async fn suspension(self, method: Method, result: &str) -> anyhow::Result<()> {
        self.target.api()?.execute(method, &SUSPENSION_PATH.fill([&self.user])).await?;
        say!("{} {result}", name(self.user.as_str()));
        Ok(())
    }
}

impl Restore {
    async fn run(self) -> anyhow::Result<()> {
        self.target.api()?.execute(Method::PUT, &USER_PATH.fill([&self.user])).await?;
        say!("{} can be used again", name(self.user.as_str()));
        Ok(())
    }
}

impl Export {
    async fn run(self) -> anyhow::Result<()> {
        let path = EXPORT_PATH.fill([&self.user]);
        let (api, mut is_whole, mut files) = (self.target.api()?, false, BTreeMap::new());
        api.each_line(&path, |line| {
            // Untyped, so that fields of newer nodes are exported too.
            let line: Value =
                serde_json::from_str(line).context("invalid response from the node")?;
            is_whole = line["kind"] == "end";
            if self.files.is_some() {
                files.extend(files::referenced_files(&line)?);
            }
            if is_whole { Ok(()) } else { json_line(&line) }
        })
        .await?;
        if !is_whole {
            bail!("the export is incomplete: the node did not finish it");
        }
        let Some(folder) = &self.files else { return Ok(()) };
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)
            .with_context(|| format!("cannot create {}", folder.display()))?;
        for (id, name) in files {
            if !files::save(&api, (id, &name), folder).await? {
                note!("file {id} was deleted meanwhile");
            }
        }
        Ok(())
    }
}
