//! `roost token`: a token for a user, alone on the last line of stdout.

use std::time::Duration;

use anyhow::bail;
use clap::Args;
use roost_storage::model::{DeviceId, UserId};

use super::output::say;
use super::target::{ADMIN, Folders};
use crate::auth::{Grant, Rights};

/// Print a token for a user
///
/// It is signed with the key in the data folder, and stands alone on the last line.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost token alice
  roost token --admin --ttl 1h
  roost token shop --backend --ttl 30d
  roost token bob --device phone --data ./roost-data")]
pub(crate) struct Token {
    /// The user; an administrator's or a back end's token need not name one
    #[arg(required_unless_present_any = ["admin", "backend"])]
    user: Option<UserId>,
    /// Make an administrator's token, for all of the HTTP API
    #[arg(long)]
    admin: bool,
    /// Make a token for the application's back end: the HTTP API without the cluster's calls
    #[arg(long, conflicts_with = "admin")]
    backend: bool,
    /// How long it is valid
    #[arg(long, default_value = "24h", value_name = "TIME", value_parser = crate::config::duration::parse)]
    ttl: Duration,
    /// The only device that may use it
    #[arg(long, value_name = "ID")]
    device: Option<DeviceId>,
    #[command(flatten)]
    folders: Folders,
}

impl Token {
    /// Prints the token.
    pub(crate) fn run(self) -> anyhow::Result<()> {
        if self.ttl < Duration::from_secs(1) {
            bail!("--ttl: a token lives for a second at least");
        }
        let key = self.folders.signing_key()?;
        let Self { user, admin, backend, device, ttl, .. } = self;
        let rights = match (admin, backend) {
            (true, _) => Rights::Admin,
            (false, true) => Rights::Backend,
            (false, false) => Rights::User,
        };
        let user = user.map_or_else(|| UserId::new(ADMIN), Ok)?;
        say!("{}", key.mint(&Grant { user, device, rights, ttl_s: ttl.as_secs() })?);
        Ok(())
    }
}
