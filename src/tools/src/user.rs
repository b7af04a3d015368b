//! `roost user`: signs out, suspends, deletes and exports users.

use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand, ValueEnum};
use reqwest::Method;
use roost_api::access::{SIGN_OUT_PATH, SUSPENSION_PATH, Suspension};
use roost_api::accounts::{DELETION_PATH, Deletion, EXPORT_PATH, USER_PATH};
use roost_api::users::{DEVICE_PATH, DEVICES_PATH, Device, Devices};
use roost_storage::model::{DeviceId, UserId};
use serde_json::Value;
use tokio::time::sleep;

use super::api::Api;
use super::exit::{Cause, Failure};
use super::names::Named;
use super::output::{json_line, name, note, print_table, say, time};
use super::target::Target;
use super::{directory, files, invite, usage};

/// Poll interval of a deletion's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Invite, list, limit, sign out, suspend or delete users, and export their data
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost user invite ann --name \"Ann Lee\"     a link and a QR code for the chat page
  roost user list --name ann                 by any word of the name or ID
  roost user invitations                     the open ones
  roost user devices alice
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
    /// List the open invitations
    Invitations(directory::Listing),
    Guest(crate::guest::SetGuest),
    List(directory::Users),
    Devices(ListDevices),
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
    Suspend(OneUser),
    /// End a user's suspension
    Unsuspend(OneUser),
}

#[derive(Debug, Args)]
struct OneUser {
    /// The user ID
    user: UserId,
    #[command(flatten)]
    target: Target,
}

/// List a user's devices
///
/// Prints each device's ID and kind, when it was added and last used (to within a day), and whether it is signed out.
#[derive(Debug, Args)]
struct ListDevices {
    /// The user ID
    user: UserId,
    /// Print each device as one line of JSON
    #[arg(long)]
    json: bool,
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
    /// Sign out only this device, and remove it; `roost user devices` lists them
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
            UserCommand::Invitations(listing) => invite::list(&listing).await,
            UserCommand::Guest(guest) => guest.run().await,
            UserCommand::Devices(devices) => devices.run().await,
            UserCommand::List(list) => list.run().await,
            UserCommand::Presence(presence) => presence.run().await,
            UserCommand::Top(top) => top.run().await,
            UserCommand::Limits(limits) => limits.run().await,
            UserCommand::Delete(delete) => delete.run().await,
            UserCommand::Restore(restore) => restore.run().await,
            UserCommand::Export(export) => export.run().await,
            UserCommand::SignOut(sign_out) => sign_out.run().await,
            UserCommand::Suspend(user) => user.suspend().await,
            UserCommand::Unsuspend(user) => user.unsuspend().await,
        }
    }
}

impl Delete {
    async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let user = Named::checked(&api, &self.user).await?;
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
        say!("{} is deleted", user.label());
        Ok(())
    }
}

async fn devices_of(api: &Api, user: &UserId) -> anyhow::Result<Vec<Device>> {
    Ok(api.fetch::<Devices>(Method::GET, &DEVICES_PATH.fill([user])).await?.devices)
}

impl ListDevices {
    async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let user = Named::look_up(&api, &self.user).await?;
        if let Some(doubt) = user.doubt().filter(|_| user.is_unknown()) {
            return Err(Failure::new(Cause::Refused, doubt).into());
        }
        let devices = devices_of(&api, &self.user).await?;
        if self.json {
            return devices.iter().try_for_each(json_line);
        }
        let rows = devices.iter().map(|it| {
            let state = if it.signed_out { "signed-out" } else { "signed-in" };
            [
                name(&it.id).into_owned(),
                it.kind.to_string(),
                time(it.registered_at_ms),
                time(it.used_at_ms),
                state.to_owned(),
            ]
        });
        print_table(["device", "kind", "added", "used", "state"], rows);
        Ok(())
    }
}

impl SignOut {
    async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let user = Named::checked(&api, &self.user).await?;
        let Some(id) = self.device.as_ref().map(DeviceId::as_str) else {
            api.execute(Method::POST, &SIGN_OUT_PATH.fill([&self.user])).await?;
            if user.is_unknown() {
                note!(
                    "nobody known was signed out; any tokens in the name of {} are revoked",
                    user.label()
                );
            } else {
                say!("{} is signed out on all devices", user.label());
            }
            return Ok(());
        };
        let devices = devices_of(&api, &self.user).await.ok();
        api.execute(Method::DELETE, &(DEVICE_PATH.fill([&self.user, &id]) + "?revoke=true"))
            .await?;
        match devices.filter(|all| all.iter().all(|it| it.id != id)) {
            None => say!("{} is signed out on {}", user.label(), name(id)),
            Some(others) => {
                let others: Vec<_> =
                    others.iter().filter(|it| !it.signed_out).map(|it| name(&it.id)).collect();
                note!(
                    "warning: {} has no device {}; any tokens for that name are revoked",
                    user.label(),
                    name(id)
                );
                if !others.is_empty() {
                    note!("these stay signed in: {}", others.join(", "));
                }
            }
        }
        Ok(())
    }
}

impl OneUser {
    async fn suspend(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let user = Named::checked(&api, &self.user).await?;
        api.execute(Method::PUT, &SUSPENSION_PATH.fill([&self.user])).await?;
        if user.is_unknown() {
            note!(
                "nobody known was suspended; the ID stays blocked until `roost user unsuspend {}`",
                user.label()
            );
        } else {
            say!("{} is suspended", user.label());
        }
        Ok(())
    }

    async fn unsuspend(self) -> anyhow::Result<()> {
        let (api, path) = (self.target.api()?, SUSPENSION_PATH.fill([&self.user]));
        let user = Named::checked(&api, &self.user).await?;
        let before: Suspension = api.fetch(Method::GET, &path).await?;
        api.execute(Method::DELETE, &path).await?;
        if before.suspended {
            say!("{} may connect", user.label());
        } else {
            note!("{} was not suspended", user.label());
        }
        Ok(())
    }
}

impl Restore {
    async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?;
        let was_deleted = api.execute(Method::GET, &DELETION_PATH.fill([&self.user])).await;
        api.execute(Method::PUT, &USER_PATH.fill([&self.user])).await?;
        if was_deleted.is_err_and(|why| why.is_not_found()) {
            note!("{} was not deleted", Named::checked(&api, &self.user).await?.label());
        } else {
            say!("{} can be used again", name(self.user.as_str()));
        }
        Ok(())
    }
}

impl Export {
    async fn run(self) -> anyhow::Result<()> {
        let path = EXPORT_PATH.fill([&self.user]);
        let (api, mut is_whole, mut files) = (self.target.api()?, false, BTreeMap::new());
        Named::checked(&api, &self.user).await?;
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
